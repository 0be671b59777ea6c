package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// A daemon without --ip listens only on loopback, and refuses to start if that would cut it off from its peers.
func TestDaemonsDefaultToLoopback(t *testing.T) {
	t.Parallel()
	dir := processtest.TempDir(t)
	refused := func(cause string, args ...string) {
		t.Helper()
		got := troupe(t, nil, append(args, "--work_dir="+filepath.Join(dir, args[0]))...)
		if got.status == 0 || !strings.Contains(got.stderr, "--ip is required") || !strings.Contains(got.stderr, cause) {
			t.Errorf("%v: %v", args, got)
		}
	}
	// No connection is opened before the refusal.
	refused("192.0.2.1:5050", "master", "--masters=192.0.2.1:5050,192.0.2.2:5050,192.0.2.3:5050")
	refused("ZooKeeper", "master", "--zk=zk://127.0.0.1:1/mesos", "--quorum=1")
	refused("192.0.2.1:5050", "agent", "--master=192.0.2.1:5050")
	refused("192.0.2.1:5050", "marathon", "--master=192.0.2.1:5050")

	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"))
	agent := start(t, "agent", "--master="+master.address, "--work_dir="+filepath.Join(dir, "agent"), "--registration_backoff_factor=10ms")
	c := &volumeCluster{t: t, master: master}
	c.await("active", "agents")
	agent.kill(syscall.SIGTERM)
	master.kill(syscall.SIGTERM)
	refused("may have listened on another address", "master")
	refused("may have listened on another address", "agent", "--master="+master.address)

	// The state of a daemon that has only used the default is no obstacle.
	for _, d := range []*daemon{master, agent} {
		d.args = slices.DeleteFunc(d.args, func(arg string) bool { return strings.HasPrefix(arg, "--ip=") })
		d.args = append(d.args, "--work_dir="+filepath.Join(dir, "other-"+d.name))
	}
	for range 2 {
		master.restart()
		agent.restart()
		c.await("active", "agents")
		var state struct{ PID string }
		if err := master.get("/state", &state); err != nil || state.PID != "master@"+master.address {
			t.Errorf("the master advertises %s: %v", state.PID, err)
		}
		agent.kill(syscall.SIGTERM)
		master.kill(syscall.SIGTERM)
	}
}
