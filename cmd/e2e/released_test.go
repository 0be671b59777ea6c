package e2e

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// The IDs in testdata/released/data.tar.gz, which is from commit da6e818 and must never change. It has the
// work_dir of a master and an agent, a backup and a
// recording. When the machine stopped, the framework's task "done" had finished, and "web" was running with a
// persistent volume.
const (
	releasedAgent     = "f1abcec6-d80b-455f-8c06-a8e6949bf67c-S0"
	releasedFramework = "f1abcec6-d80b-455f-8c06-a8e6949bf67c-0000"
)

func unpackReleased(t *testing.T) (dir string) {
	t.Helper()
	dir = processtest.TempDir(t)
	if output, err := exec.Command("tar", "-xzf", "testdata/released/data.tar.gz", "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return dir
}

func startReleasedAgent(t *testing.T, master *daemon, dir string) {
	t.Helper()
	// The agent must have the same port as before, since the port is part of its identity.
	const port = "15051"
	free, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err) // Otherwise the test would wait for the wrong agent.
	}
	free.Close()
	agent := asDaemon(t, "agent", []string{
		"agent", "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port, "--master=" + master.address, "--work_dir=" + filepath.Join(dir, "agent"),
		"--registration_backoff_factor=10ms", "--resources=cpus:4;mem:1024;disk:1024;ports:[31000-31100]", "--attributes=rack:r7",
	})
	agent.address = "127.0.0.1:" + port
	agent.restart()
	master.awaitAgents(1)
	if ids := agentIDs(t, master); !slices.Equal(ids, []string{releasedAgent}) {
		t.Errorf("the agent is registered as %v, and was %s", ids, releasedAgent)
	}
}

// A cluster restarts with the existing work directories: the agent, framework, reservation and volume exist, and the
// framework is notified of its task's end.
func TestReleasedWorkDirectories(t *testing.T) {
	// Not parallel, since the recorded agent has a fixed port.
	dir := unpackReleased(t)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--allocation_interval=10ms", "--cluster=released")
	startReleasedAgent(t, master, dir)

	info := devInfo("keeper")
	info.Id = &mesos.FrameworkID{Value: new(releasedFramework)}
	info.Roles, info.Principal, info.Checkpoint, info.FailoverTimeout = []string{"web"}, new("keeper"), new(true), new(3600.0)
	info.Capabilities = []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}}
	s := subscribe(t, master, inJSON, info)
	if status := s.update("web"); !status.GetState().IsTerminal() {
		t.Errorf("the task that was running when the machine was shut down: %v", status)
	}
	// The task's resources may be in a separate offer.
	isVolume := func(r *mesos.Resource) bool { return r.GetDisk().GetPersistence().GetId() == "data" }
	for !slices.ContainsFunc(s.offer().GetResources(), isVolume) {
	}
	if kept, err := os.ReadFile(filepath.Join(dir, "agent/volumes/roles/web/data/kept")); err != nil || string(kept) != "kept\n" {
		t.Errorf("the volume holds %q, %v", kept, err)
	}
}

// The backup can be restored to a new master's registry.
func TestReleasedBackup(t *testing.T) {
	// Not parallel, since the recorded agent has a fixed port.
	dir := unpackReleased(t)
	workDir := filepath.Join(dir, "restored")
	if got := troupe(t, nil, "restore", filepath.Join(dir, "registry.backup"), "--work_dir="+workDir); got.status != 0 {
		t.Fatalf("restore: %v", got)
	}
	master := start(t, "master", "--work_dir="+workDir)
	startReleasedAgent(t, master, dir)
	if known := frameworks(t, master); len(known.Frameworks) != 1 || !known.Frameworks[0].Recovered {
		t.Errorf("frameworks after the restore: %+v", known.Frameworks)
	}
}

// The recording of a master is readable, and replay prints the build that can replay it.
func TestReleasedRecording(t *testing.T) {
	t.Parallel()
	recording := filepath.Join(unpackReleased(t), "recording")
	if got := troupe(t, nil, "trace", "show", recording, "--task=web"); got.status != 0 || !strings.Contains(got.stdout, "TASK_RUNNING") {
		t.Errorf("trace show: %v", got)
	}
	if got := troupe(t, nil, "trace", "replay", recording); got.status != 1 || !strings.Contains(got.stdout, "cmd/troupe@da6e818 trace replay "+recording) {
		t.Errorf("trace replay: %v", got)
	}
}
