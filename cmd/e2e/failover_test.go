package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/cmd/node"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// electorate contains masters that elect a leader with ZooKeeper or the built-in quorum, and their agents.
type electorate struct {
	t *testing.T
	// zk is the value of --master: a ZooKeeper URL or the masters' addresses.
	zk      string
	masters []*daemon
	agents  []*daemon
}

// elect starts them. The masters' sessions last as long as a test: a killed leader is replaced immediately, and no
// other master loses its session even on a busy machine. Agents only look for the leader again.
func elect(t *testing.T, servers *zktest.Ensemble, masters, agents int, masterArgs ...string) *electorate {
	t.Helper()
	return electFor(t, "60secs", servers, masters, agents, masterArgs...)
}

// short is a session timeout that can expire during a test, but doesn't on a busy machine. Tests that wait for it run
// in parallel.
const short = "10secs"

func electFor(t *testing.T, session string, servers *zktest.Ensemble, masters, agents int, masterArgs ...string) *electorate {
	t.Helper()
	dir := processtest.TempDir(t)
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	e := startCandidates(t, dir, session, servers, masters, masterArgs...)
	e.startAgents(dir, agents)
	return e
}

// startCandidates starts masters with ZooKeeper, and doesn't wait for their election.
func startCandidates(t *testing.T, dir, session string, servers *zktest.Ensemble, masters int, masterArgs ...string) *electorate {
	t.Helper()
	e := &electorate{t: t, zk: servers.URL("/mesos")}
	for i := range masters {
		e.masters = append(e.masters, start(t, "master", append(masterArgs, "--zk="+e.zk, fmt.Sprintf("--quorum=%d", masters/2+1),
			"--zk_session_timeout="+session, "--work_dir="+filepath.Join(dir, fmt.Sprintf("master-%d", i)), "--allocation_interval=10ms")...))
	}
	return e
}

func (e *electorate) startAgents(dir string, n int) {
	e.t.Helper()
	for i := range n {
		e.agents = append(e.agents, start(e.t, "agent", "--master="+e.zk, "--zk_session_timeout=2secs", "--work_dir="+filepath.Join(dir, fmt.Sprintf("agent-%d", i)),
			"--resources=cpus:4;mem:1024;disk:1024;ports:[31000-31100]", "--registration_backoff_factor=10ms"))
	}
	e.awaitAgents(float64(n))
	awaitStoredIDs(e.t, e.agents...)
}

// leader waits until the running masters agree on a leader that handles requests.
func (e *electorate) leader() *daemon {
	e.t.Helper()
	return e.awaitLeader("a master is leading", func(*daemon) error { return nil })
}

// awaitAgents waits until a leader has n active agents, and returns it.
func (e *electorate) awaitAgents(n float64) *daemon {
	e.t.Helper()
	return e.awaitLeader("all agents are registered with a leader", func(leader *daemon) error { return leader.checkAgents(n) })
}

// awaitLeader waits for a leader that handles requests and passes a check. One election can directly follow another, and a
// master that loses its leadership redirects the request, so the masters are asked before and after it.
func (e *electorate) awaitLeader(what string, check func(leader *daemon) error) (leader *daemon) {
	e.t.Helper()
	eventually(e.t, what, func() (err error) {
		if leader, err = e.agreedLeader(); err != nil {
			return err
		}
		if err := errors.Join(leader.get("/state-summary", &struct{}{}), check(leader)); err != nil {
			return err
		}
		if now, err := e.agreedLeader(); now != leader {
			return errors.Join(fmt.Errorf("%s lost leadership", leader.address), err)
		}
		return nil
	})
	return leader
}

// agreedLeader returns the master that all running masters name as their leader.
func (e *electorate) agreedLeader() (leader *daemon, err error) {
	for _, master := range e.masters {
		if master.command == nil {
			continue
		}
		address, err := redirect(master)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(e.masters, func(m *daemon) bool { return m.address == address })
		if i < 0 || leader != nil && e.masters[i] != leader {
			return nil, fmt.Errorf("according to %s, the leader is %s", master.address, address)
		}
		leader = e.masters[i]
	}
	if leader == nil || leader.command == nil {
		return nil, errors.New("the leader does not run")
	}
	return leader, nil
}

// redirect returns the leader's address according to a master.
func redirect(master *daemon) (string, error) {
	client := *master.client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	response, err := client.Get(master.scheme + "://" + master.address + "/master/redirect")
	if err != nil {
		return "", err
	}
	response.Body.Close()
	location := strings.TrimPrefix(response.Header.Get("Location"), "//")
	if location == "" {
		return "", fmt.Errorf("%s answers %s", master.address, response.Status)
	}
	return location, nil
}

// runUntilReleased runs a task until the test releases it, in a framework that finds the masters in ZooKeeper.
func (e *electorate) runUntilReleased() (w *witness, release func(), outcome <-chan string) {
	file := filepath.Join(e.t.TempDir(), "release")
	w = newWitness(&single{task: framework.Command("t", "echo begun; until [ -e "+file+" ]; do sleep 0.05; done", "cpus:0.1;mem:32")})
	done := make(chan string, 1)
	go func() {
		done <- runFramework(e.t, node.FrameworkOptions{Info: info("survivor", true), Wire: e.zk}, w)
	}()
	awaitState(e.t, w, mesos.TaskState_TASK_RUNNING)
	return w, func() {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			e.t.Fatal(err)
		}
	}, done
}

// The leader is killed twice while a task is running: another master becomes the leader, agents keep their IDs, and the
// framework is notified of the task's end once. A restarted master becomes a standby.
func TestKilledLeader(t *testing.T) {
	t.Parallel()
	killLeaders(t, elect(t, zktest.Start(t, 1), 3, 2))
}

func killLeaders(t *testing.T, e *electorate) {
	before := agentIDs(t, e.leader())
	w, release, outcome := e.runUntilReleased()
	for range 2 {
		killed := e.leader()
		killed.kill(syscall.SIGKILL)
		next := e.awaitAgents(2)
		if after := agentIDs(t, next); !slices.Equal(before, after) {
			t.Errorf("agents after the failover: %v, before: %v", after, before)
		}
		killed.restart()
		if now := e.leader(); now != next {
			t.Errorf("the leader is %s, want %s", now.address, next.address)
		}
	}
	release()
	if got := <-outcome; got != "TASK_FINISHED: Command exited with status 0" {
		t.Errorf("the task ended as %s", got)
	}
	w.ended(t)
}

// The leader is suspended for longer than its session timeout, and another one takes over. When the former leader
// continues, it detects this, ignores calls, and becomes a standby.
func TestFrozenLeader(t *testing.T) {
	t.Parallel()
	freezeLeader(t, electFor(t, short, zktest.Start(t, 1), 3, 1))
}

func freezeLeader(t *testing.T, e *electorate) {
	w, release, outcome := e.runUntilReleased()
	frozen := e.leader()
	process := frozen.command
	process.Process.Signal(syscall.SIGSTOP)
	frozen.command = nil // it can't answer requests
	next := e.awaitAgents(1)
	frozen.command = process
	process.Process.Signal(syscall.SIGCONT)
	if now := e.leader(); now != next {
		t.Errorf("the leader is %s, want %s", now.address, next.address)
	}
	release()
	if got := <-outcome; got != "TASK_FINISHED: Command exited with status 0" {
		t.Errorf("the task ended as %s", got)
	}
	w.ended(t)
}

// ZooKeeper is completely down for longer than the session timeout and then returns. The masters have not exited, and
// the task has continued.
func TestZooKeeperOutage(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	e := electFor(t, short, servers, 2, 1)
	w, release, outcome := e.runUntilReleased()
	servers.Kill(0)
	eventually(t, "no master leads", func() error {
		for _, master := range e.masters {
			if address, err := redirect(master); err == nil {
				return fmt.Errorf("according to %s, the leader is %s", master.address, address)
			}
		}
		return nil
	})
	servers.Restart(0)
	servers.Await(0)
	e.awaitAgents(1)
	release()
	if got := <-outcome; got != "TASK_FINISHED: Command exited with status 0" {
		t.Errorf("the task ended as %s", got)
	}
	w.ended(t)
}

// ZooKeeper returns without its data and restarts its counters. After the registry is restored from a backup, all nodes
// continue: agents and frameworks accept the next leader, although they know higher epochs.
func TestZooKeeperDataLoss(t *testing.T) {
	hosttest.Slow(t, "mesos")
	t.Parallel()
	servers := zktest.Start(t, 1)
	session, ensemble := openZooKeeper(t, servers.URL("/others"))
	for i := range 100 { // to increase the counters
		if err := session.MakePath(ensemble.Join(strconv.Itoa(i))); err != nil {
			t.Fatal(err)
		}
	}
	e := elect(t, servers, 2, 1)
	before := agentIDs(t, e.leader())
	w, release, outcome := e.runUntilReleased()
	file := backUp(t, e.zk)
	servers.Kill(0)
	if err := servers.Wipe(0); err != nil {
		t.Fatal(err)
	}
	for _, master := range e.masters {
		master.kill(syscall.SIGTERM)
	}
	servers.Restart(0)
	servers.Await(0)
	if got := troupe(t, nil, "restore", file, "--zk="+e.zk); got.status != 0 {
		t.Fatalf("restore: %v", got)
	}
	for _, master := range e.masters {
		master.restart()
	}
	e.awaitAgents(1)
	if after := agentIDs(t, e.leader()); !slices.Equal(before, after) {
		t.Errorf("agents: %v, before: %v", after, before)
	}
	release()
	if got := <-outcome; got != "TASK_FINISHED: Command exited with status 0" {
		t.Errorf("the task ended as %s", got)
	}
	w.ended(t)
}

// Without a majority, masters don't handle requests.
func TestLostQuorum(t *testing.T) {
	t.Parallel()
	e := elect(t, zktest.Start(t, 1), 3, 1)
	last := e.leader()
	for _, master := range e.masters {
		if master != last {
			master.kill(syscall.SIGTERM)
		}
	}
	eventually(t, "the last master is on standby", func() error {
		if err := last.get("/slaves", &struct{}{}); err == nil {
			return errors.New("it serves")
		}
		if address, err := redirect(last); err == nil {
			return fmt.Errorf("it redirects readers to %s", address)
		}
		return nil
	})
	for _, master := range e.masters {
		if master != last {
			master.restart()
			break
		}
	}
	e.awaitAgents(1)
}

// Commands find the leader with every supported type of address.
func TestToolsFindTheLeader(t *testing.T) {
	t.Parallel()
	e := elect(t, zktest.Start(t, 1), 2, 1)
	leader := e.leader()
	file := filepath.Join(t.TempDir(), "masters")
	if err := os.WriteFile(file, []byte(e.zk+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, master := range []string{e.zk, "file://" + file, e.masters[0].address + "," + e.masters[1].address} {
		if got := troupe(t, nil, "resolve", master); got.status != 0 || strings.TrimSpace(got.stdout) != leader.address {
			t.Errorf("resolve %s: %+v, want %s", master, got, leader.address)
		}
		if got := troupe(t, nil, "execute", "--master="+master, "--name=t", "--command=exit 0"); got.status != 0 {
			t.Errorf("execute --master=%s: %+v", master, got)
		}
	}
	if got := troupe(t, nil, "resolve", strings.Replace(e.zk, "/mesos", "/nobody", 1)); got.status != 1 || !strings.Contains(got.stderr, "no leading master found") {
		t.Errorf("resolve without masters: %+v", got)
	}
}

// A master that listens on all addresses advertises one of them, and agents accept it at each of its addresses.
func TestListeningOnAllAddresses(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	dir := processtest.TempDir(t)
	master := start(t, "master", "--ip=0.0.0.0", "--zk="+url, "--quorum=1", "--work_dir="+filepath.Join(dir, "master"))
	got := troupe(t, nil, "resolve", url)
	address := strings.TrimSpace(got.stdout)
	if got.status != 0 || strings.HasPrefix(address, "0.0.0.0") {
		t.Fatalf("the master is found like this: %v", got)
	}
	for i, source := range []string{url, address, master.address} {
		start(t, "agent", "--ip=0.0.0.0", "--master="+source, "--work_dir="+filepath.Join(dir, fmt.Sprintf("agent-%d", i)),
			"--resources=cpus:1;mem:64;disk:64", "--registration_backoff_factor=10ms")
	}
	master.awaitAgents(3)
}

// The next master knows a framework that has not reconnected yet. A framework that was torn down may not return.
func TestFrameworksAfterFailover(t *testing.T) {
	t.Parallel()
	e := elect(t, zktest.Start(t, 1), 3, 1)
	first := e.leader()
	info := devInfo("survivor")
	info.FailoverTimeout = new(3600.0)
	ended := subscribe(t, first, inJSON, info)
	ended.simple(schedulerv1.Call_TEARDOWN)
	absent := subscribe(t, first, inJSON, info)
	first.kill(syscall.SIGKILL)

	next := e.awaitAgents(1)
	known := frameworks(t, next)
	if len(known.Frameworks) != 1 || known.Frameworks[0].ID != absent.id.GetValue() || !known.Frameworks[0].Recovered {
		t.Errorf("frameworks after the failover: %+v, want %s, recovered", known.Frameworks, absent.id.GetValue())
	}
	if len(known.Completed) != 1 || known.Completed[0].ID != ended.id.GetValue() {
		t.Errorf("completed frameworks after the failover: %+v, want %s", known.Completed, ended.id.GetValue())
	}
	info.Id = ended.id
	call := &schedulerv1.Call{
		Type: schedulerv1.Call_SUBSCRIBE.Enum(), FrameworkId: info.Id, Subscribe: &schedulerv1.Call_Subscribe{FrameworkInfo: info},
	}
	url := "http://" + next.address + "/api/v1/scheduler"
	if status, text := post(t, url, inJSON, encode(t, inJSON, call)); status != http.StatusOK || !strings.Contains(text, "Framework has been removed") {
		t.Errorf("the framework that was torn down subscribes: %d %s", status, text)
	}
	info.Id = absent.id
	if again := subscribe(t, next, inJSON, info); again.id.GetValue() != absent.id.GetValue() {
		t.Errorf("framework %v, was %v", again.id, absent.id)
	}
	eventually(t, "the state shows that it has returned", func() error {
		if known := frameworks(t, next); len(known.Frameworks) != 1 || known.Frameworks[0].Recovered {
			return fmt.Errorf("frameworks: %+v", known.Frameworks)
		}
		return nil
	})
}
