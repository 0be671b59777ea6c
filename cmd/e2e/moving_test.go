package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// site is a cluster with a certain type of storage. All of them are on the same machine, with the same agent.
type site struct {
	masters []*daemon
	place   string // value of --master
	// restore contains the flags for each required call of `troupe restore`.
	restore [][]string
	// kept is the location of Marathon's state, as in `troupe move`, and marathon the corresponding flag; empty for the
	// default.
	kept, marathon string
}

func (s *site) start() {
	for _, master := range s.masters {
		master.restart()
	}
}

func (s *site) stop() {
	for _, master := range s.masters {
		master.kill(syscall.SIGTERM)
	}
}

// mover is a cluster with a Marathon app whose tasks must not be affected by a move.
type mover struct {
	t                 *testing.T
	dir               string
	at                *site
	agent, marathon   *daemon
	agentFlags        []string
	tasks, agents     []string
	framework, backup string
}

func atPort(t *testing.T, name string, args ...string) *daemon {
	port := freePort(t)
	d := asDaemon(t, name, append([]string{name, "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port}, args...))
	d.address = "127.0.0.1:" + port
	return d
}

func newMover(t *testing.T, dir string, at *site) *mover {
	m := &mover{t: t, dir: dir, at: at}
	m.agent = atPort(t, "agent", "--work_dir="+filepath.Join(dir, "agent"), "--registration_backoff_factor=10ms")
	m.agentFlags = m.agent.args
	at.start()
	m.run()
	m.marathon.request("POST", "/v2/apps", `{"id": "/web", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": 2}`, http.StatusCreated, nil)
	m.tasks, m.framework, m.agents = settled(t, m.marathon, "/web", 2).taskIDs(), frameworkOf(t, m.marathon), agentIDs(t, m.leader())
	return m
}

func (m *mover) leader() *daemon {
	m.t.Helper()
	return (&electorate{t: m.t, masters: m.at.masters}).leader()
}

// run starts the agent and Marathon.
func (m *mover) run() {
	m.t.Helper()
	m.agent.args = append(slices.Clone(m.agentFlags), "--master="+m.at.place)
	m.agent.restart()
	(&electorate{t: m.t, masters: m.at.masters}).awaitAgents(1)
	args := []string{"--master=" + m.at.place}
	if m.at.marathon != "" {
		args = append(args, m.at.marathon)
	}
	m.marathon = atPort(m.t, "marathon", args...)
	m.marathon.restart()
}

func (m *mover) must(args ...string) {
	m.t.Helper()
	if got := troupe(m.t, nil, args...); got.status != 0 {
		m.t.Fatalf("troupe %s: %s", strings.Join(args, " "), got)
	}
}

// move follows the steps in docs/mesos/zookeeper.md.
func (m *mover) move(to *site) {
	m.t.Helper()
	file := m.backUp()
	m.marathon.kill(syscall.SIGTERM)
	if m.at.kept != m.at.place { // Masters that store the state must be running.
		m.at.stop()
	}
	for _, flags := range to.restore {
		m.must(append([]string{"restore", file, "--force"}, flags...)...)
	}
	if m.at.kept == m.at.place {
		m.must("move", "marathon", "--from="+m.at.kept, "--to="+to.kept)
		m.at.stop()
	}
	to.start()
	if m.at.kept != m.at.place {
		(&electorate{t: m.t, masters: to.masters}).leader()
		m.must("move", "marathon", "--from="+m.at.kept, "--to="+to.kept)
	}
	m.goOn(to)
}

func (m *mover) backUp() (file string) {
	m.t.Helper()
	m.backup += "+"
	file = filepath.Join(m.dir, "backup"+m.backup)
	m.must("backup", file, "--master="+m.at.place)
	return file
}

// loseMasters simulates the loss of all masters' disks. Only a backup remains. partial is a backup that lacks Marathon's state.
func (m *mover) loseMasters(partial string) {
	m.t.Helper()
	file := m.backUp()
	m.marathon.kill(syscall.SIGKILL)
	m.at.stop()
	if got := troupe(m.t, nil, append([]string{"restore", partial, "--dry_run"}, m.at.restore[0]...)...); !strings.Contains(got.stdout, "erases these apps: /web") {
		m.t.Errorf("restore of a stopped master: %v", got)
	}
	for _, flags := range m.at.restore {
		workDir := strings.TrimPrefix(flags[len(flags)-1], "--work_dir=")
		if err := os.RemoveAll(workDir); err != nil {
			m.t.Fatal(err)
		}
		m.must(append([]string{"restore", file}, flags...)...)
	}
	m.at.start()
	m.goOn(m.at)
}

// restoreWithoutMarathon restores a backup that lacks Marathon's state. The masters keep that state.
func (m *mover) restoreWithoutMarathon(file string) {
	m.t.Helper()
	m.marathon.kill(syscall.SIGTERM)
	for _, flag := range []string{"--dry_run", "--force"} {
		got := troupe(m.t, nil, "restore", file, "--masters="+m.at.place, flag)
		if got.status != 0 || !strings.Contains(got.stdout+got.stderr, "marathon, which keeps its present state") {
			m.t.Errorf("restore %s: %v", flag, got)
		}
	}
	m.goOn(m.at)
}

// goOn restarts the agent and Marathon with these masters. The tasks must be unchanged.
func (m *mover) goOn(at *site) {
	m.t.Helper()
	m.at = at
	m.agent.kill(syscall.SIGTERM)
	m.run()
	if now := settled(m.t, m.marathon, "/web", 2).taskIDs(); !slices.Equal(now, m.tasks) {
		m.t.Errorf("the tasks are %v, and were %v", now, m.tasks)
	}
	if now := frameworkOf(m.t, m.marathon); now != m.framework {
		m.t.Errorf("Marathon is the framework %s, and was %s", now, m.framework)
	}
	if now := agentIDs(m.t, m.leader()); !slices.Equal(now, m.agents) {
		m.t.Errorf("the agents are %v, and were %v", now, m.agents)
	}
}

// amongThemselves returns a site with three masters that use the built-in quorum.
func amongThemselves(t *testing.T, dir string) *site {
	s := &site{}
	var addresses []string
	for i := range 3 {
		workDir := filepath.Join(dir, fmt.Sprintf("member-%d", i))
		master := atPort(t, "master", "--allocation_interval=10ms", "--work_dir="+workDir)
		s.masters, addresses = append(s.masters, master), append(addresses, master.address)
		s.restore = append(s.restore, []string{"--quorum", "--work_dir=" + workDir})
	}
	s.place = strings.Join(addresses, ",")
	s.kept = s.place
	for _, master := range s.masters {
		master.args = append(master.args, "--masters="+s.place)
	}
	return s
}

// A cluster moves from ZooKeeper to the built-in quorum and back while tasks are running.
func TestMigrateFromZooKeeperAndBack(t *testing.T) {
	hosttest.Slow(t, "mesos")
	t.Parallel()
	dir, servers := processtest.TempDir(t), zktest.Start(t, 1)
	withZooKeeper := &site{
		place: servers.URL("/mesos"), kept: servers.URL("/marathon"), marathon: "--zk=" + servers.URL("/marathon"),
		restore: [][]string{{"--zk=" + servers.URL("/mesos")}},
	}
	for i := range 2 {
		withZooKeeper.masters = append(withZooKeeper.masters, atPort(t, "master", "--allocation_interval=10ms", "--zk="+withZooKeeper.place, "--quorum=1",
			"--work_dir="+filepath.Join(dir, fmt.Sprintf("master-%d", i))))
	}
	m := newMover(t, dir, withZooKeeper)
	m.move(amongThemselves(t, dir))
	m.move(withZooKeeper)
}

// A single master and a Marathon with a local directory are replaced by three masters that store the state of both.
func TestMigrateFromOneMasterToThree(t *testing.T) {
	t.Parallel()
	dir := processtest.TempDir(t)
	alone := atPort(t, "master", "--allocation_interval=10ms", "--work_dir="+filepath.Join(dir, "master"))
	folder := filepath.Join(dir, "marathon")
	m := newMover(t, dir, &site{masters: []*daemon{alone}, place: alone.address, kept: folder, marathon: "--work_dir=" + folder})
	daily := filepath.Join(dir, "daily.backup")
	m.must("backup", daily, "--only_masters", "--master="+alone.address)
	m.move(amongThemselves(t, dir))
	m.restoreWithoutMarathon(daily)
	m.loseMasters(daily)
}
