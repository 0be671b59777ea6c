package e2e

import (
	"errors"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// An instance with a persistent volume waits for its lost host, and all commands name this reason.
func TestVolumeOnLostHost(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--work_dir="+processtest.TempDir(t), "--allocation_interval=10ms", "--agent_ping_timeout=1secs", "--max_agent_ping_timeouts=3")
	agent := start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--hostname=localhost",
		"--resources=cpus:1;mem:256;disk:256", "--registration_backoff_factor=10ms")
	marathon := startMarathon(t, master, "--mesos_role=db", "--mesos_authentication_principal=marathon")
	marathon.request("POST", "/v2/apps", `{"id": "db", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "portDefinitions": [],
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "persistent": {"size": 8}}]}}`, http.StatusCreated, nil)
	settled(t, marathon, "/db", 1)

	agent.kill(syscall.SIGKILL)
	const reason = "for the unreachable host localhost, which has its persistent volumes"
	for _, command := range []string{"trouble", "why /db", "app show /db", "app list"} {
		eventually(t, "troupe "+command+" names the lost host", func() error {
			if got := troupe(t, []string{"MESOS_MASTER=" + master.address}, strings.Fields(command)...); !strings.Contains(got.stdout, reason) {
				return errors.New(got.stdout + got.stderr)
			}
			return nil
		})
	}

	agent.restart()
	settled(t, marathon, "/db", 1)
}

// Marking a host as gone names its volume, and asks on a terminal. The volume can then be removed from the list, and the command
// reports this as a success.
func TestVolumeOnGoneHostIsRemoved(t *testing.T) {
	t.Parallel()
	c := startVolumeCluster(t)
	c.succeeds("ready on host1", "volume", "create", "data", "--host=host1")
	user := sitDown(t, "drain", "--mark_gone", "host1", "--master="+c.master.address)
	user.sees("the volume /data (the only copy) is left behind on host1")
	user.sees("Continue? [y/N]")
	user.types("n\n")
	user.leavesWith(1)
	c.succeeds("host1 +active", "agents")

	c.hosts["host1"].kill(syscall.SIGKILL)
	c.succeeds("agent host1: gone", "drain", "--mark_gone", "host1", "--accept=leave-data:/data")
	c.await("/data +unavailable", "volume", "list")
	c.succeeds("/data: deleted from the list; its files were not found, and are deleted if they return to host1", "volume", "delete", "data", "--yes")
	c.succeeds("^VOLUME .*\n$", "volume", "list")
}

// An instance doesn't continue on a copy of its volume on another host, unless a person chooses it.
func TestCopyOfVolumeWithoutName(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startVolumeCluster(t)
	c.succeeds("", "drain", "host2")
	c.marathon.request("POST", "/v2/apps", `{"id": "/own", "cmd": "printf x >> files/rows; exec sleep 1000", "cpus": 0.1, "mem": 32, "portDefinitions": [],
		"container": {"volumes": [{"containerPath": "files", "persistent": {"size": 8}}]}}`, http.StatusCreated, nil)
	c.await("^x", "exec", "own", "--", "cat", "files/rows")
	c.succeeds("", "reactivate", "host2")
	c.hosts["host2"].kill(syscall.SIGTERM)
	if output, err := exec.Command("cp", "-a", filepath.Join(c.workDirs["host1"], "volumes"), c.workDirs["host2"]).CombinedOutput(); err != nil {
		t.Fatal(err, string(output))
	}
	c.hosts["host2"].restart()
	c.await("orphaned +host2", "volume", "list")
	name := strings.TrimSpace(troupe(t, []string{"MESOS_MASTER=" + c.master.address}, "volume", "list", "-o", "name").stdout)
	c.await("warning: .*its volume on host1 has the copy "+name+" on host2, which may be older", "trouble")
	c.fails("runs on another copy", "volume", "use", name, "--host=host2")

	c.hosts["host1"].kill(syscall.SIGKILL) // Its task keeps running.
	c.await("unreachable host host1", "why", "/own")
	c.await("troupe volume use "+name+" --host=host2", "trouble")
	c.marathon.request("PUT", "/v2/apps/own", `{"instances": 0}`, http.StatusOK, nil)
	c.succeeds(name+" is kept", "volume", "prune", "--yes")
	c.succeeds("given back to its app", "volume", "use", name, "--host=host2")
	c.succeeds("", "app", "scale", "own", "1", "--force")
	c.await("_app.2 +TASK_RUNNING +host2", "app", "show", "own")
	c.await("^xx", "exec", "own", "--", "cat", "files/rows")
	c.hosts["host1"].restart()
	c.await("orphaned +host1 .*\n[^/]", "volume", "list")
}
