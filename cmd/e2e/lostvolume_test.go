package e2e

import (
	"errors"
	"net/http"
	"strings"
	"syscall"
	"testing"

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

// The volume of a host that is gone can be removed from the list, and the command reports this as a success.
func TestVolumeOnGoneHostIsRemoved(t *testing.T) {
	t.Parallel()
	c := startVolumeCluster(t)
	c.succeeds("ready on host1", "volume", "create", "data", "--host=host1")
	c.hosts["host1"].kill(syscall.SIGKILL)
	c.succeeds("gone", "drain", "--mark_gone", "host1")
	c.await("/data +unavailable", "volume", "list")
	c.succeeds("/data: deleted from the list", "volume", "delete", "data")
	c.succeeds("APPS\n$", "volume", "list")
}
