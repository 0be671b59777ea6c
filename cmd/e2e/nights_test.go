package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// soon is the expected time until a problem is reported. Longer times are only logged here, since tests run in
// parallel.
const soon = 10 * time.Second

// night is a cluster with simulated problems.
type night struct {
	t   *testing.T
	env []string
}

func (n night) troupe(args ...string) result {
	n.t.Helper()
	return troupe(n.t, n.env, args...)
}

// tells waits until the first reported problem contains all these words, and then runs its suggested command, whose
// output must contain the last word.
func (n night) tells(words ...string) {
	n.t.Helper()
	n.tellsAfter("", words...)
}

// tellsAfter is like tells, but a problem that begins with earlier may come before the expected one.
func (n night) tellsAfter(earlier string, words ...string) {
	n.t.Helper()
	last := words[len(words)-1]
	words = words[:len(words)-1]
	begun, before := time.Now(), "" // the last report without all words
	var next string
	eventually(n.t, "the first problem has "+strings.Join(words, ", "), func() (err error) {
		defer func() {
			if err != nil {
				before = err.Error()
			}
		}()
		answer := n.troupe("trouble", "--output=json")
		var found struct{ Troubles []struct{ Text, Next string } }
		if err := json.Unmarshal([]byte(answer.stdout), &found); err != nil {
			return fmt.Errorf("%w: %v", err, answer)
		}
		if earlier != "" && len(found.Troubles) > 1 && strings.HasPrefix(found.Troubles[0].Text, earlier) {
			found.Troubles = found.Troubles[1:]
		}
		if len(found.Troubles) == 0 {
			return fmt.Errorf("there are no problems")
		}
		for _, word := range words {
			if !strings.Contains(found.Troubles[0].Text, word) {
				return fmt.Errorf("problems: %v", found.Troubles)
			}
		}
		next = found.Troubles[0].Next
		return nil
	})
	if took := time.Since(begun); took > soon {
		n.t.Logf("%v: reported after %v; before: %s", words, took, before)
	}
	command, isOurs := strings.CutPrefix(next, "troupe ")
	if !isOurs {
		if !strings.Contains(next, last) {
			n.t.Errorf("%v: next is %q, and has no %q", words, next, last)
		}
		return
	}
	eventually(n.t, next+" is still leading", func() error {
		if answer := run(n.t, "sh", append([]string{"TROUPE=" + binary}, n.env...), "-c", `"$TROUPE" `+command); !strings.Contains(answer.stdout, last) {
			return fmt.Errorf("%v has no %q", answer, last)
		}
		return nil
	})
}

// quiet waits until no problems are reported.
func (n night) quiet() {
	n.t.Helper()
	eventually(n.t, "there are no problems any more", func() error {
		if answer := n.troupe("trouble"); answer.stdout != "all is well\n" {
			return fmt.Errorf("%v", answer)
		}
		return nil
	})
}

// The report contains the cause in one line, and a command that helps.
func TestTroubleFrameworks(t *testing.T) {
	hosttest.Slow(t, "failures")
	t.Parallel()
	master, agents := cluster(t, 2)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"), "--mesos_role=shop")
	n := night{t, []string{"MESOS_MASTER=" + master.address, "MARATHON_URL=" + marathon.address}}
	app := func(definition string) {
		t.Helper()
		marathon.request("POST", "/v2/apps", definition, 201, nil)
	}
	remove := func(id string) {
		t.Helper()
		marathon.request("DELETE", "/v2/apps/"+id+"?force=true", "", 200, nil)
		n.quiet()
	}
	n.quiet()

	app(`{"id": "/ill", "cmd": "echo no such table >&2; exit 3", "cpus": 0.1, "mem": 32, "backoffSeconds": 0.2}`)
	n.tells("/ill fails", "status 3", "no such table")
	remove("ill")

	app(`{"id": "/fat", "cmd": "sleep 1000", "cpus": 99, "mem": 32}`)
	n.tells("/fat is waiting", "enough free CPUs", "deployment", "too few CPUs")
	remove("fat")

	if set := n.troupe("quota", "set", "shop", "--limit=cpus:0.5"); set.status != 0 {
		t.Fatal(set)
	}
	app(`{"id": "/web", "cmd": "sleep 1000", "cpus": 1, "mem": 32}`)
	n.tells("/web is waiting", "the quota of role shop has a limit of cpus:0.5", "cpus:0.5")
	if removed := n.troupe("quota", "remove", "shop"); removed.status != 0 {
		t.Fatal(removed)
	}
	settled(t, marathon, "/web", 1)
	n.quiet()

	// The guarantee can't be satisfied, so other roles get less.
	if set := n.troupe("quota", "set", "dream", "--guarantee=cpus:100", "--force"); set.status != 0 {
		t.Fatal(set)
	}
	app(`{"id": "/awake", "cmd": "sleep 1000", "cpus": 1, "mem": 32}`)
	n.tells("/awake is waiting", "kept for role dream", "cpus:100")
	if removed := n.troupe("quota", "remove", "dream"); removed.status != 0 {
		t.Fatal(removed)
	}
	remove("awake")

	// A framework keeps all offers without answering them.
	greedy := subscribe(t, master, inProtobuf, devInfo("hoarder"))
	greedy.offer()
	greedy.offer()
	app(`{"id": "/poor", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32}`)
	n.tells("/poor is waiting", "have unanswered offers, most of them hoarder", "--offer_timeout")
	greedy.simple(schedulerv1.Call_TEARDOWN)
	remove("poor")

	// There are free resources, but they are reserved for others.
	for _, id := range agentIDs(t, master) {
		if reserved := n.troupe("reserve", "--role=db", id, "cpus:3"); reserved.status != 0 {
			t.Fatal(reserved)
		}
	}
	app(`{"id": "/shelf", "cmd": "sleep 1000", "cpus": 2, "mem": 32}`)
	n.tells("/shelf is waiting", "enough free CPUs", "cpus:3 free, which is reserved for role db", "DYNAMIC,db")
	remove("shelf")

	app(`{"id": "/deaf", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32, "portDefinitions": [{"port": 0}], "healthChecks": [{"protocol": "TCP",
		"portIndex": 0, "gracePeriodSeconds": 0, "intervalSeconds": 1, "timeoutSeconds": 1, "maxConsecutiveFailures": 1}]}`)
	n.tells("/deaf fails", "health check failed", "refused", "refused")
	remove("deaf")

	// By default, failures of a health check only count after some minutes.
	app(`{"id": "/lost", "cmd": "python3 -m http.server $PORT0", "cpus": 0.1, "mem": 32, "healthChecks": [{"protocol": "MESOS_HTTP", "path": "/nowhere", "delaySeconds": 0}]}`)
	n.tells("/lost has 0 of 1 instances ready", "health check fails: 404", "404")
	remove("lost")

	for _, agent := range agents { // The host is off, so connections neither succeed nor are rejected.
		agent.command.Process.Signal(syscall.SIGSTOP)
	}
	n.tells("127.0.0.1 doesn't respond", "journalctl")
	for _, agent := range agents {
		agent.command.Process.Signal(syscall.SIGCONT)
	}
	n.quiet()

	marathon.kill(syscall.SIGKILL)
	n.tells("marathon is disconnected", "marathon")
	marathon.restart()
	n.quiet()

	if drained := n.troupe("drain", "127.0.0.1"); drained.status == 0 {
		t.Errorf("both agents of a host are drained without a confirmation: %v", drained)
	}
}

// Problems that only agents can detect on their hosts.
func TestTroubleHosts(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t, 8)
	master, _ := cluster(t, 1, "--work_dir="+disk)
	n := night{t, []string{"MESOS_MASTER=" + master.address}}
	n.quiet()
	free := fillUp(t, disk)
	if ran := n.troupe("execute", "--name=x", "--command=true"); ran.status == 0 {
		t.Errorf("a task on a full disk: %v", ran)
	}
	n.tells("can't launch tasks", "no space left", "df -h")
	free()
	n.quiet()

	start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--containerizers=docker,mesos", "--docker_socket=/nowhere.sock")
	n.tells("Docker", "/nowhere.sock", "docker")
}

// A missing backup should be reported.
func TestTroubleJobs(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "chronos"))
	n := night{t, []string{"MESOS_MASTER=" + master.address, "CHRONOS_URL=" + chronos.address}}
	n.quiet()
	for _, job := range []struct {
		definition string
		words      []string
	}{
		{`{"name": "backup", "command": "echo no such volume >&2; exit 4", "retries": 0}`, []string{"job backup has failed", "status 4", "status 4"}},
		{`{"name": "fat", "command": "true", "cpus": 99}`, []string{"job fat is due but waiting", "not enough CPUs", "not enough CPUs"}},
		{`{"name": "pinned", "command": "true", "cpus": 99, "constraints": [["hostname", "LIKE", ".*"]]}`, []string{"job pinned is due but waiting", "not enough CPUs on", "in total"}},
	} {
		name := strings.Split(job.definition, `"`)[3]
		chronos.request("POST", "/v1/scheduler/iso8601", strings.Replace(job.definition, "}", `, "schedule": "R1//PT24H"}`, 1), 204, nil)
		n.tells(job.words...)
		for severity, want := range map[string]int{"notice": 2, "warning": 2, "critical": 0, "severe": 1} {
			if got := n.troupe("trouble", "--fail_on="+severity); got.status != want {
				t.Errorf("--fail_on=%s: %v, want status %d", severity, got, want)
			}
		}
		chronos.request("DELETE", "/v1/scheduler/job/"+name, "", 204, nil)
		n.quiet()
	}
}

// The package with network plugins was removed from a host.
func TestTroublePlugins(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to make networks")
	master := start(t, "master", "--work_dir="+processtest.TempDir(t))
	networks, plugins := t.TempDir(), t.TempDir()
	n := night{t, []string{"MESOS_MASTER=" + master.address}}
	for path, content := range map[string]string{
		filepath.Join(networks, "blue.conf"): `{"cniVersion": "0.3.1", "name": "blue", "type": "wire"}`, filepath.Join(plugins, "wire"): "#!/bin/sh\n",
	} {
		if err := os.WriteFile(path, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--isolation=network/cni",
		"--network_cni_config_dir="+networks, "--network_cni_plugins_dir="+plugins)
	master.awaitAgents(1)
	n.quiet()
	if err := os.Remove(filepath.Join(plugins, "wire")); err != nil {
		t.Fatal(err)
	}
	n.tells("tasks in the network blue fail on that host", "wire is not in", plugins)
}

// Too many clients block connections of agents and frameworks.
func TestTroubleConnections(t *testing.T) {
	t.Parallel()
	master := asDaemon(t, "master", nil)
	port := freePort(t)
	master.address, master.program = "127.0.0.1:"+port, "prlimit"
	master.args = []string{"--nofile=128", binary, "master", "--ip=127.0.0.1", "--port=" + port, "--work_dir=" + processtest.TempDir(t)}
	master.restart()
	n := night{t, []string{"MESOS_MASTER=" + master.address}}
	n.quiet()
	for range 81 { // Of 96 connections, six are reserved for agents, and six for commands.
		answer, err := http.Post("http://"+master.address+"/api/v1", "application/json", strings.NewReader(`{"type": "SUBSCRIBE"}`))
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
	}
	n.tells("only 3 more connections of at most 96", "LimitNOFILE")
}

// A name server is neither a framework nor a task, but its failure is reported.
func TestTroubleNameServers(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--work_dir="+processtest.TempDir(t))
	names := startDNS(t, master.address, "--listener=127.0.0.1", "--port="+freePort(t))
	n := night{t, []string{"MESOS_MASTER=" + master.address}}
	n.quiet()
	names.kill(syscall.SIGKILL)
	n.tells("DNS server", "is disconnected", "systemctl status troupe-dns")
	names.restart()
	n.quiet()
	names.kill(syscall.SIGKILL)
	n.forget("dns")
}

// forget ends the problem of a missing service with the command in its text, which then has nothing to remove.
func (n night) forget(service string) {
	n.t.Helper()
	n.tells("troupe forget "+service, "ssh")
	command := strings.Fields(regexp.MustCompile("`troupe (forget .*)`").FindStringSubmatch(n.troupe("trouble").stdout)[1])
	for _, want := range []int{0, 3} {
		if got := n.troupe(command...); got.status != want {
			n.t.Errorf("%v: %v", command, got)
		}
	}
	n.quiet()
}

// HAProxy continues without the balancer, which hides that for a while. Without HAProxy, all apps behind it are
// unreachable.
func TestTroubleBalancers(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon, lb, front := balanceOn(t, master)
	marathon.request("POST", "/v2/apps", `{"id": "/shop", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32, "labels": {"HAPROXY_GROUP": "external"}}`, 201, nil)
	settled(t, marathon, "/shop", 1)
	n := night{t, []string{"MESOS_MASTER=" + master.address}}
	n.quiet()
	lb.kill(syscall.SIGKILL)
	n.tells("load balancer on", "is disconnected", "journalctl")
	lb.log = &log{}
	lb.restart()
	lb.awaitLogged("balancer started") // Its health page is that of the former HAProxy.
	n.quiet()
	lb.kill(syscall.SIGTERM)
	n.tells("load balancer on", "port "+front+" doesn't accept connections", "journalctl")
	if shown := n.troupe("trouble"); !strings.Contains(shown.stdout, "hits: app /shop") {
		t.Errorf("the affected apps are missing: %v", shown)
	}
	n.forget("lb")
}

// Certificates expire.
func TestTroubleCertificates(t *testing.T) {
	t.Parallel()
	authority := newAuthority(t)
	flags := authority.flags("master")
	if made := troupe(t, nil, "cert", "--dir="+authority.dir, "--validity=100hrs", "master,127.0.0.1"); made.status != 0 {
		t.Fatal(made)
	}
	master := startTLS(t, authority.client(""), "master", append(flags, "--work_dir="+t.TempDir())...)
	n := night{t, []string{"MESOS_MASTER=" + master.address, "LIBPROCESS_SSL_CA_FILE=" + authority.path("ca", "crt")}}
	n.tells("certificate", "expires at", "openssl")
}

// A lost DNS server and a lost standby of Marathon are reported, also by the next leading master, which neither of them
// has ever contacted.
func TestTroubleLostServices(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	e := electFor(t, short, servers, 3, 0)
	names := startDNS(t, e.zk, "--listener=127.0.0.1", "--port="+freePort(t))
	var instances marathons
	for range 2 {
		instances = append(instances, start(t, "marathon", "--master="+e.zk, "--zk="+servers.URL("/marathon")))
	}
	missing := func(master *daemon) {
		t.Helper()
		eventually(t, "both services are missing", func() error {
			var found struct{ Troubles []struct{ Kind, Next string } }
			if err := master.get("/trouble", &found); err != nil {
				return err
			}
			kinds := fmt.Sprint(found.Troubles)
			if !strings.Contains(kinds, "dns_gone") || !strings.Contains(kinds, "instance_missing") || !strings.Contains(kinds, "systemctl status troupe-marathon") {
				return errors.New(kinds)
			}
			return nil
		})
	}
	standby := instances.standby(t)
	former := e.leader()
	eventually(t, "the master knows all services", func() error {
		response, err := http.Get("http://" + former.address + "/registry/backup")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		content, err := io.ReadAll(response.Body)
		if bytes.Count(content, []byte("instance marathon ")) != 2 || !bytes.Contains(content, []byte("dns ")) {
			return fmt.Errorf("the registry is %q, %w", content, err)
		}
		return nil
	})
	names.kill(syscall.SIGKILL)
	standby.kill(syscall.SIGKILL)
	missing(former)
	former.kill(syscall.SIGKILL)
	former.restart()
	missing(e.leader())
	names.restart()
	standby.restart()
	night{t, []string{"MESOS_MASTER=" + e.zk}}.quiet()
}

// Without a majority of ZooKeeper servers, there is no leader, but masters still report this. Before that, each missing
// server and master is reported.
func TestTroubleMasters(t *testing.T) {
	hosttest.Slow(t, "failures")
	t.Parallel()
	servers := zktest.Start(t, 3)
	e := electFor(t, short, servers, 3, 0)
	list := ""
	for _, master := range e.masters {
		list += "," + master.address
	}
	n := night{t, []string{"MESOS_MASTER=" + list[1:]}}
	n.quiet()
	leader := servers.Leader()
	servers.Kill((leader + 1) % 3)
	n.tells("1 of 3 ZooKeeper servers", "zookeeper")
	servers.Restart((leader + 1) % 3)
	n.quiet()
	e.leader().kill(syscall.SIGTERM)
	n.tells("2 of 3 masters", "is missing")
	servers.Kill((leader + 1) % 3)
	servers.Kill((leader + 2) % 3)
	// The current leader continues until its session expires, which can happen before the servers are checked again.
	n.tellsAfter("no master leads", "3 of 3 ZooKeeper servers", "no master can lead", "zookeeper")
	n.tells("no master leads", "ZooKeeper", "")
}

// A machine with the ID of another agent is reported even if it has no volumes, until it has its own ID.
func TestTroubleClonedHost(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--work_dir="+processtest.TempDir(t), "--agent_ping_timeout=1secs", "--max_agent_ping_timeouts=30")
	original := start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--hostname=attic", "--registration_backoff_factor=10ms")
	awaitStoredIDs(t, original)
	n := night{t, []string{"MESOS_MASTER=" + master.address}}
	n.quiet()

	disk := processtest.TempDir(t)
	if err := os.CopyFS(filepath.Join(disk, "meta"), os.DirFS(filepath.Join(workDirOf(t, original), "meta"))); err != nil {
		t.Fatal(err)
	}
	clone := asDaemon(t, "agent", original.args)
	clone.replaceArg("--ip", "127.0.0.2")
	clone.replaceArg("--work_dir", disk)
	clone.address = strings.Replace(original.address, "127.0.0.1", "127.0.0.2", 1)
	clone.restart()
	n.tells("the machine at 127.0.0.2 gets no tasks: it has the ID of this agent at 127.0.0.1", "attic")

	clone.kill(syscall.SIGKILL)
	if err := os.Remove(filepath.Join(disk, "meta/slaves/latest")); err != nil {
		t.Fatal(err)
	}
	clone.restart()
	n.quiet()
}

// A failed host is reported by name, and a drained agent that was forgotten is reported as well.
func TestTroubleLostHosts(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--work_dir="+processtest.TempDir(t), "--agent_ping_timeout=1secs", "--max_agent_ping_timeouts=3")
	agent := start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--hostname=attic", "--registration_backoff_factor=10ms")
	awaitStoredIDs(t, agent)
	n := night{t, []string{"MESOS_MASTER=" + master.address}}
	n.quiet()

	agent.kill(syscall.SIGKILL)
	n.tells("agent attic is unreachable", "attic")
	if listed := n.troupe("agents", "--state=unreachable"); !strings.Contains(listed.stdout, "attic   unreachable (") {
		t.Errorf("the lost agent is not listed: %v", listed)
	}
	agent.restart()
	n.quiet()

	// The host is installed again. The advice removes only its former agent.
	former := agentID(t, master)
	agent.kill(syscall.SIGKILL)
	n.tells("agent attic is unreachable", "attic")
	agent.replaceArg("--work_dir", processtest.TempDir(t))
	agent.restart()
	n.tells("its host has registered with another ID", "troupe drain --mark_gone "+former)
	if removed := n.troupe("drain", "--mark_gone", former); removed.status != 0 {
		t.Fatal(removed)
	}
	n.quiet()

	if drained := n.troupe("drain", "attic"); drained.status != 0 {
		t.Fatal(drained)
	}
	n.tells("agent attic is drained", "active")
	n.quiet()
}

// A lost host can be given up at any time: before and after the master marks it unreachable.
func TestDrainLostHost(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		state  string
		signal syscall.Signal
		pings  string
	}{{"disconnected", syscall.SIGKILL, "1000"}, {"unreachable", syscall.SIGKILL, "5"}, {"active", syscall.SIGSTOP, "5"}} {
		t.Run(c.state, func(t *testing.T) {
			t.Parallel()
			master := start(t, "master", "--work_dir="+processtest.TempDir(t), "--agent_ping_timeout=1secs", "--max_agent_ping_timeouts="+c.pings)
			agent := start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--hostname=attic")
			master.awaitAgents(1)
			s := subscribe(t, master, inProtobuf, devInfo("a framework"))
			s.launch(s.offer(), shellTask(t, "waits", "mkfifo never; read x < never"))
			n := night{t, []string{"MESOS_MASTER=" + master.address}}
			listed := func(flags ...string) bool {
				return strings.Contains(n.troupe(append([]string{"agents"}, flags...)...).stdout, "attic")
			}
			agent.command.Process.Signal(c.signal)
			defer agent.command.Process.Signal(syscall.SIGKILL)
			eventually(t, "the agent is "+c.state, func() error {
				if c.state != "active" && !listed("--state="+c.state) { // An active one doesn't last.
					return errors.New("it is not listed")
				}
				return nil
			})
			if drained := n.troupe("drain", "--mark_gone", "attic"); drained.status != 0 || drained.stdout != "agent attic: gone\n" || listed() {
				t.Errorf("the agent was not removed: %v", drained)
			}
		})
	}
}

// A drained host is still booting when the operator reactivates it. The command waits for its agent.
func TestReactivateDuringBoot(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--work_dir="+processtest.TempDir(t), "--agent_ping_timeout=1secs", "--max_agent_ping_timeouts=3")
	agent := start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--hostname=attic")
	master.awaitAgents(1)
	awaitStoredIDs(t, agent)
	n := night{t, []string{"MESOS_MASTER=" + master.address}}
	if drained := n.troupe("drain", "attic"); drained.status != 0 {
		t.Fatal(drained)
	}
	agent.kill(syscall.SIGKILL)
	eventually(t, "the agent is unreachable", func() error {
		if !strings.Contains(n.troupe("agents", "--state=unreachable").stdout, "attic") {
			return errors.New("it is not listed")
		}
		return nil
	})
	var reactivating sync.WaitGroup
	reactivating.Go(func() {
		if got := n.troupe("reactivate", "attic"); got.status != 0 || !strings.Contains(n.troupe("agents", "--state=active").stdout, "attic") {
			t.Errorf("the agent is not active: %v", got)
		}
	})
	defer reactivating.Wait()
	agent.restart()
}
