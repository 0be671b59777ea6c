package container

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// The exit status of a container that mesos-agent started is in a file of mesos-containerizer. All its processes are
// killed.
func TestTakeOver(t *testing.T) {
	for id, test := range map[string]struct {
		leaves    string // commands of mesos-containerizer before it exits
		hasNoFile bool
		want      int32
	}{
		"exited":                       {leaves: "echo 768 > status", want: 3 << 8},
		"killed":                       {leaves: "> status", want: int32(syscall.SIGKILL)},
		"of-an-agent-before-Mesos-1.2": {leaves: "true", hasNoFile: true, want: unknownStatus},
	} {
		h := newTestHost(t)
		sandbox := h.sandbox(id)
		if err := os.MkdirAll(sandbox, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := syscall.Mkfifo(filepath.Join(sandbox, "fifo"), 0o600); err != nil {
			t.Fatal(err)
		}
		launcher := exec.Command("/bin/sh", "-c", "sleep 1000 & echo $! > left; read end < fifo; "+test.leaves)
		launcher.Dir, launcher.SysProcAttr = sandbox, &syscall.SysProcAttr{Setsid: true}
		if err := launcher.Start(); err != nil {
			t.Fatal(err)
		}
		status := filepath.Join(sandbox, "status")
		if test.hasNoFile {
			status = ""
		}
		order := &local.LaunchContainer{ContainerId: parseID(id), Command: &mesos.CommandInfo{}, Sandbox: sandbox, Checkpoint: true}
		if err := h.TakeOverProcess(order, launcher.Process.Pid, status); err != nil {
			t.Fatal(err)
		}
		h.recover(id)
		ended := h.wait(id)
		h.sendSpec(id, "")
		if got := receive(t, ended, "the end of "+id).GetWaitStatus(); got != test.want {
			t.Errorf("%s: exit status %#x, want %#x", id, got, test.want)
		}
		text, err := os.ReadFile(filepath.Join(sandbox, "left"))
		if err != nil {
			t.Fatal(err)
		}
		left, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			t.Fatal(err)
		}
		gone(t, uint32(left))
		launcher.Wait()
	}
}

// With the filesystem/linux isolator, mesos-agent mounts persistent volumes in the sandbox. The container keeps them
// when its executor gets another task.
func TestTakeOverWithMountedVolume(t *testing.T) {
	hosttest.NeedRoot(t, "to mount a volume")
	h := newTestHost(t)
	order, volume := h.shell("c", "sleep 1000"), h.persistent("v1", "data")
	mounted := filepath.Join(order.GetSandbox(), "data")
	if err := os.MkdirAll(mounted, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount(filepath.Join(h.work, "volumes/roles/dev/v1"), mounted, "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	defer syscall.Unmount(mounted, syscall.MNT_DETACH)
	executor := exec.Command("sleep", "1000")
	executor.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := executor.Start(); err != nil {
		t.Fatal(err)
	}
	defer executor.Wait()
	defer executor.Process.Kill()
	if err := h.TakeOverProcess(order, executor.Process.Pid, ""); err != nil {
		t.Fatal(err)
	}
	h.recover("c")
	ended := h.wait("c")

	if err := h.Update(t.Context(), &local.UpdateContainer{ContainerId: parseID("c"), Resources: []*mesos.Resource{volume}}); err != nil {
		t.Error(err)
	}
	executor.Process.Kill()
	if end := receive(t, ended, "the end of the container"); len(end.GetReasons()) > 0 {
		t.Errorf("the container was destroyed: %v", end)
	}
}
