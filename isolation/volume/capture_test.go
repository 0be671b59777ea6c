package volume_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/internal/freeze"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// newCapturingAgent returns an agent whose volume "a" is in use, and the folder of its files. beforePause runs between the passes.
func newCapturingAgent(t *testing.T, beforePause func()) (*agent, string) {
	a := newAgent(t)
	a.CopiesDir = filepath.Join(a.directory, "copies")
	a.Processes = func(*mesos.ContainerID) []freeze.Container {
		beforePause()
		return nil
	}
	must(t, a.attach(t.Context(), "task", namedvolume.Mount{ID: "a"}, nil, func(*os.Root) error { return nil }))
	return a, filepath.Join(a.directory, "a", volume.Data)
}

func shell(t *testing.T, directory, script string) {
	t.Helper()
	command := exec.Command("sh", "-ec", script)
	command.Dir = directory
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, output)
	}
}

func TestCaptureHasChangesBetweenPasses(t *testing.T) {
	var data string
	var mapped []byte
	a, data := newCapturingAgent(t, func() {
		mapped[1] = 2 // The page is already dirty.
		shell(t, data, `mv folder renamed; rm removed kind; mkdir kind; ln linked kind/link; truncate -s 5 shrunk; echo more >> grown
			fallocate --punch-hole --length=300K punched; chmod 500 kind; ln -sfn /etc symlink; echo new > new`)
	})
	shell(t, data, `mkdir folder; for f in folder/file removed kind linked shrunk grown punched mapped; do seq 100000 > $f; done
		truncate -s 10M sparse; echo end >> sparse; mkfifo pipe; ln -s missing symlink; chmod 4750 linked`)
	t.Cleanup(func() { os.Chmod(filepath.Join(data, "kind"), 0o700) })
	file, err := os.OpenFile(filepath.Join(data, "mapped"), os.O_RDWR, 0)
	must(t, err)
	defer file.Close()
	mapped, err = unix.Mmap(int(file.Fd()), 0, 4096, unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	defer unix.Munmap(mapped)
	mapped[0] = 1

	var copied, original bytes.Buffer
	must(t, a.BackupInUse(t.Context(), "a", 0, &copied, func(time.Duration) {}))
	a.running.Clear()
	must(t, a.Backup(t.Context(), "a", &original))
	if !bytes.Equal(copied.Bytes(), original.Bytes()) {
		t.Error("the copy differs from the volume")
	}
	if left, _ := os.ReadDir(a.CopiesDir); len(left) > 0 {
		t.Errorf("the copies %v remain", left)
	}
	if err := a.Capture(t.Context(), []string{"a", "b"}, volume.CaptureOptions{}, nil); !errors.Is(err, volume.ErrNoFiles) {
		t.Errorf("got %v for an unused volume", err)
	}
}

// The first pass trusts the times of an old file. A later write to a mapped page must change them, although the page was dirty.
func TestCaptureNoticesMappedWrite(t *testing.T) {
	hosttest.Long(t)
	var mapped []byte
	a, data := newCapturingAgent(t, func() { mapped[0] = 'b' })
	file, err := os.Create(filepath.Join(data, "mapped"))
	must(t, err, file.Truncate(1))
	defer file.Close()
	mapped, err = unix.Mmap(int(file.Fd()), 0, 1, unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	defer unix.Munmap(mapped)
	mapped[0] = 'a'
	written := time.Now()
	hosttest.Eventually(t, "the file is old", func() error {
		if time.Since(written) < 1100*time.Millisecond {
			return errors.New("it is new")
		}
		return nil
	})
	must(t, a.Capture(t.Context(), []string{"a"}, volume.CaptureOptions{}, func(_ context.Context, moment *volume.Moment) error {
		content, err := os.ReadFile(filepath.Join(moment.Volumes[0].Files, "mapped"))
		if string(content) != "b" {
			t.Errorf("the copy contains %q", content)
		}
		return err
	}))
}

func TestCaptureKeepsReserve(t *testing.T) {
	a, data := newCapturingAgent(t, func() {})
	a.CopiesDir = hosttest.SmallDisk(t, 10<<10)
	shell(t, data, "head -c 5M /dev/urandom > first")
	err := a.Capture(t.Context(), []string{"a"}, volume.CaptureOptions{}, func(ctx context.Context, _ *volume.Moment) error {
		shell(t, a.CopiesDir, "head -c 4500K /dev/urandom > other")
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, volume.ErrSpace) {
		t.Errorf("got %v after the disk has filled up", err)
	}
	if err := a.Capture(t.Context(), []string{"a"}, volume.CaptureOptions{}, nil); !errors.Is(err, volume.ErrSpace) {
		t.Errorf("got %v without space for the copy", err)
	}
}
