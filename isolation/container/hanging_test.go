package container

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/messages/local"
)

// mountSilentServer gives the host a file system whose server reads no requests. Other processes don't see it.
func (h *testHost) mountSilentServer() (directory string) {
	server, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		hosttest.Need(h.t, "/dev/fuse")
	}
	directory, mounted := h.t.TempDir(), make(chan error)
	go host.RunInThread(func() error {
		err := unix.Unshare(unix.CLONE_NEWNS)
		if err == nil {
			err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, "")
		}
		if err == nil {
			err = unix.Mount("nas:/export", directory, "fuse.silent", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", server))
		}
		h.queries.hostProcess = fmt.Sprint("/proc/self/task/", unix.Gettid())
		mounted <- err
		<-h.t.Context().Done()
		return unix.Close(server)
	})
	if err := <-mounted; err != nil {
		h.t.Fatal(err)
	}
	h.queries.types, h.queries.timeout = []string{"fuse.silent"}, 50*time.Millisecond
	return directory
}

// While a file server hangs, a killed container ends although the kernel keeps one of its processes. Here a frozen disk does
// that. TestNFS in cmd/package has a real server.
func TestContainerEndsWhileFileServerHangs(t *testing.T) {
	hosttest.Long(t)
	disk, freeze, thaw := hosttest.FreezableDisk(t, 8)
	h := newTestHost(t)
	mount := h.mountSilentServer()
	freeze()
	l := h.run(h.shell("writer", "sleep 1000 & echo $! > child; echo data > "+disk+"/file"))
	defer thaw()
	var child int
	hosttest.Eventually(t, "the blocked write", func() error {
		content, _ := os.ReadFile(filepath.Join(h.sandbox("writer"), "child"))
		fmt.Sscan(string(content), &child)
		if call, _ := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", l.pid)); child == 0 || !strings.HasPrefix(string(call), fmt.Sprint(unix.SYS_OPENAT, " ")) {
			return fmt.Errorf("the process is in the system call %s", call)
		}
		return nil
	})
	if err := h.Kill(l.order.ContainerId, syscall.SIGKILL, true); err != nil {
		t.Fatal(err)
	}
	if end := receive(t, l.ended, "the end"); !strings.Contains(end.Message, "the file server nas doesn't respond") {
		t.Errorf("the container ended with %v", end)
	}
	hosttest.Eventually(t, "the end of the other process", func() error {
		if stat, _ := process.ReadStat(child); stat.Alive() {
			return errors.New("it is running")
		}
		return nil
	})
	again := make(chan *local.ContainerTerminated, 1)
	h.Wait(l.order.ContainerId, func(end *local.ContainerTerminated) { again <- end })
	receive(t, again, "the end for a later waiter")
	if found := h.MountTroubles(t.Context()); len(found) != 1 || found[0].Text != "tasks hang when they use "+mount+": the file server nas doesn't respond" {
		t.Errorf("the problems are %v", found)
	}
}
