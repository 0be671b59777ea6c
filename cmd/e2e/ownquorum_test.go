package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// electThemselves starts masters with a built-in quorum, each with the same list.
func electThemselves(t *testing.T, masters, agents int) *electorate {
	t.Helper()
	dir := processtest.TempDir(t)
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	var workDirs []string
	for i := range masters {
		workDirs = append(workDirs, filepath.Join(dir, fmt.Sprintf("master-%d", i)))
	}
	e := electThemselvesIn(t, workDirs)
	e.startAgents(dir, agents)
	return e
}

// electThemselvesIn starts a master in each of these directories.
func electThemselvesIn(t *testing.T, workDirs []string, args ...string) *electorate {
	t.Helper()
	first, _ := strconv.Atoi(freePorts(t, len(workDirs)))
	var addresses []string
	for i := range workDirs {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", first+i))
	}
	e := &electorate{t: t, zk: strings.Join(addresses, ",")}
	for i, address := range addresses {
		d := asDaemon(t, "master", append([]string{"master", "--masters=" + e.zk, "--ip=127.0.0.1", "--hostname=127.0.0.1", fmt.Sprintf("--port=%d", first+i),
			"--work_dir=" + workDirs[i], "--allocation_interval=10ms", "--service_principals=ops"}, args...))
		d.address = address
		d.restart()
		e.masters = append(e.masters, d)
	}
	return e
}

func TestKilledLeaderOfQuorum(t *testing.T) {
	t.Parallel()
	killLeaders(t, electThemselves(t, 3, 2))
}

func TestFrozenLeaderOfQuorum(t *testing.T) {
	t.Parallel()
	freezeLeader(t, electThemselves(t, 3, 1))
}

// `troupe logs --follow` continues after a failover, until the task ends.
func TestFollowedLogsAfterFailover(t *testing.T) {
	t.Parallel()
	e := electThemselves(t, 3, 1)
	_, release, outcome := e.runUntilReleased()
	command := exec.Command(binary, "logs", "--follow", "--master="+e.zk, "t")
	told := &log{}
	command.Stdout, command.Stderr = told, told
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	eventually(t, "the output is followed", func() error {
		if !strings.Contains(told.String(), "begun") {
			return errors.New(told.String())
		}
		return nil
	})
	e.leader().kill(syscall.SIGKILL)
	e.awaitAgents(1)
	select {
	case err := <-ended:
		t.Fatalf("it ended with the leader: %v, %s", err, told)
	default:
	}
	release()
	if err := <-ended; err != nil {
		t.Errorf("%v: %s", err, told)
	}
	<-outcome
}

// A single one of three masters can't know whether the other two are still running. It rejects requests with the
// reason.
func TestMinorityRejectsRequests(t *testing.T) {
	t.Parallel()
	e := electThemselves(t, 3, 0)
	last := e.masters[0]
	for _, master := range e.masters[1:] {
		master.kill(syscall.SIGKILL)
	}
	eventually(t, "the last one rejects requests", func() error {
		response, err := http.Get("http://" + last.address + "/master/redirect")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer := make([]byte, 1000)
		n, _ := response.Body.Read(answer)
		if response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(answer[:n]), "2 of 3 masters are required") {
			return fmt.Errorf("%s: %s", response.Status, answer[:n])
		}
		return nil
	})
	e.masters[1].restart()
	e.leader()
}

// Two masters are added to a single one, and one of them then replaces a failed master while a task is running.
func TestAddAndRemoveMasters(t *testing.T) {
	t.Parallel()
	e := electThemselves(t, 1, 0)
	dir, list, ports := processtest.TempDir(t), []string{e.masters[0].address}, []string{}
	for range 3 { // Agents and frameworks may know the addresses of all future masters.
		ports = append(ports, freePort(t))
		e.zk += ",127.0.0.1:" + ports[len(ports)-1]
	}
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	e.startAgents(dir, 1)
	w, release, outcome := e.runUntilReleased()
	change := func(status int, says string, args ...string) {
		t.Helper()
		got := troupe(t, nil, append([]string{"masters", "--master=" + strings.Join(list, ",")}, args...)...)
		if got.status != status || !strings.Contains(got.stdout+got.stderr, says) {
			t.Fatalf("troupe masters %v: %+v, want %q", args, got, says)
		}
	}
	add := func() *daemon {
		t.Helper()
		port := ports[0]
		ports = ports[1:]
		address := "127.0.0.1:" + port
		list = append(list, address)
		d := asDaemon(t, "master", []string{"master", "--masters=" + strings.Join(list, ","), "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port,
			"--work_dir=" + filepath.Join(dir, port), "--allocation_interval=10ms"})
		d.address = address
		list = list[:len(list)-1]
		change(0, address+" will join when it is started", "add", address)
		change(5, address+" is already one of the masters", "add", address)
		list = append(list, address)
		d.restart()
		e.masters = append(e.masters, d)
		eventually(t, "the new master has the log and is a member", func() error {
			got := troupe(t, nil, "masters", "--master="+list[0])
			if strings.Count(got.stdout, "follows") != len(list)-1 {
				return fmt.Errorf("%+v", got)
			}
			return nil
		})
		return d
	}
	add()
	add()

	dead := e.leader()
	dead.kill(syscall.SIGKILL)
	next := e.awaitAgents(1)
	other := list[0]
	for _, master := range e.masters {
		if master != dead && master != next {
			other = master.address
		}
	}
	eventually(t, "the leader reports the missing master", func() error {
		if got := troupe(t, nil, "masters", "--master="+next.address); !strings.Contains(got.stdout, "is missing") {
			return fmt.Errorf("%+v", got)
		}
		return nil
	})
	change(5, "no master could lead", "remove", other)
	change(0, dead.address+" was removed", "remove", dead.address)
	list = slices.DeleteFunc(list, func(address string) bool { return address == dead.address })
	e.masters = slices.DeleteFunc(e.masters, func(d *daemon) bool { return d == dead })
	add()
	release()
	if got := <-outcome; got != "TASK_FINISHED: Command exited with status 0" {
		t.Errorf("the task ended as %s", got)
	}
	w.ended(t)
}

// With certificates and credentials, masters only accept messages from each other, and Marathon authenticates like any
// framework.
func TestMastersAuthenticate(t *testing.T) {
	t.Parallel()
	a, dir := newAuthority(t), processtest.TempDir(t)
	known, own := filepath.Join(dir, "credentials"), filepath.Join(dir, "credential")
	write(t, known, `{"credentials": [{"principal": "masters", "secret": "s1"}, {"principal": "marathon", "secret": "s2"}]}`)
	write(t, own, "masters s1\n")
	first, _ := strconv.Atoi(freePorts(t, 3))
	e := &electorate{t: t, zk: fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", first, first+1, first+2)}
	for i, address := range strings.Split(e.zk, ",") {
		d := asDaemon(t, "master", slices.Concat(a.flags(fmt.Sprint("master-", i)), []string{
			"--masters=" + e.zk, "--ip=127.0.0.1", "--hostname=127.0.0.1", fmt.Sprintf("--port=%d", first+i), "--allocation_interval=10ms",
			"--work_dir=" + filepath.Join(dir, fmt.Sprintf("master-%d", i)), "--credentials=" + known, "--credential=" + own,
			"--admins=masters,marathon", "--authenticate_agents", "--authenticate_frameworks", "--authenticate_http_frameworks"}))
		d.args = append([]string{"master"}, d.args...)
		d.address, d.scheme, d.client = address, "https", a.client("")
		d.restart()
		e.masters = append(e.masters, d)
	}
	leader := e.leader()
	marathon := func(args ...string) *daemon {
		return start(t, "marathon", slices.Concat([]string{"--master=" + e.zk, "--ssl_ca_file=" + a.path("ca", "crt")}, args)...)
	}
	frameworkOf(t, marathon("--mesos_authentication_principal=marathon", "--mesos_authentication_secret=s2"))
	stranger := marathon("--framework_name=stranger")
	eventually(t, "a Marathon instance without a credential logs why it is waiting", func() error {
		if !strings.Contains(stranger.log.String(), "waiting for a master that can store state") {
			return errors.New("it is not")
		}
		return nil
	})

	// A process with the address of a master but without the credentials.
	impostor := e.masters[0]
	if impostor == leader {
		impostor = e.masters[1]
	}
	impostor.kill(syscall.SIGKILL)
	impostor.args = slices.DeleteFunc(impostor.args, func(arg string) bool {
		return arg == "--credential="+own || strings.HasPrefix(arg, "--authenticate")
	})
	before := len(leader.log.String())
	impostor.restart()
	eventually(t, "the leader rejects the invalid master", func() error {
		if said := leader.log.String()[before:]; !strings.Contains(said, "use the same --credential for all masters") {
			return errors.New(said)
		}
		return nil
	})
}
