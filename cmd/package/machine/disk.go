package machine

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// disk is a file system in memory that outlives the processes of a machine. It is mounted in a separate namespace, so
// that the host never has to unmount it.
type disk struct {
	namespace string // the path of the mount namespace
	folder    string
}

func newDisk(t testing.TB) disk {
	t.Helper()
	folder := t.TempDir()
	holder := exec.Command("/bin/sh", "-ec", `mount --make-rprivate /; mount -t tmpfs tmpfs "$0"; echo; exec sleep infinity`, folder)
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	holder.Stderr = os.Stderr
	mounted, err := holder.StdoutPipe()
	if err == nil {
		err = holder.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		holder.Process.Kill()
		holder.Wait()
	})
	if _, err := mounted.Read(make([]byte, 1)); err != nil {
		t.Fatalf("mount the disk of a machine: %v", err)
	}
	return disk{fmt.Sprintf("/proc/%d/ns/mnt", holder.Process.Pid), folder}
}
