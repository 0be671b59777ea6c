package machine

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// disk is an ext4 file system that outlives the processes of a machine. Its image is in memory. It is mounted in a separate
// namespace, so that the host never has to unmount it.
type disk struct {
	t         testing.TB
	namespace string // the path of the mount namespace
	folder    string // contains the image and its mount point
	isOff     bool
}

// mountImage keeps the image sparse.
const mountImage = "mount -o loop,discard,noinit_itable image files"

func newDisk(t testing.TB) *disk {
	t.Helper()
	for _, program := range []string{"mkfs.ext4", "xfs_io"} {
		if _, err := exec.LookPath(program); err != nil {
			hosttest.Need(t, program+" (.ci/setup)")
		}
	}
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
	d := &disk{t: t, namespace: fmt.Sprintf("/proc/%d/ns/mnt", holder.Process.Pid), folder: folder}
	d.run("mkdir files; truncate --size=16G image; mkfs.ext4 -q -m 0 -J size=32 -E lazy_itable_init,lazy_journal_init image; " + mountImage)
	return d
}

// files returns the root of the file system in the disk's namespace.
func (d *disk) files() string { return filepath.Join(d.folder, "files") }

func (d *disk) run(script string) {
	d.t.Helper()
	if output, err := exec.Command("nsenter", "--mount="+d.namespace, "sh", "-ec", `cd "$0"; `+script, d.folder).CombinedOutput(); err != nil {
		d.t.Fatalf("%s: %v: %s", script, err, output)
	}
}

func (d *disk) sync() { d.run("sync --file-system files") }

// cutPower stops the file system without writing its cache or its journal.
func (d *disk) cutPower() {
	if !d.isOff {
		d.run("mountpoint --quiet files; xfs_io -x -c shutdown files")
		d.isOff = true
	}
}

// restorePower mounts a copy of the image, because the kernel can release the stopped file system later than its last process.
func (d *disk) restorePower() {
	if d.isOff {
		d.run("umount --lazy files; cp --sparse=always image next; mv next image; " + mountImage)
		d.isOff = false
	}
}
