package volume_test

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/volume"
)

// capturePath calls check with the moment of one host path.
func capturePath(t *testing.T, a *agent, request volume.HostPaths, check func(*volume.Moment, volume.Captured)) error {
	return a.CapturePaths(t.Context(), request, volume.CaptureOptions{}, func(_ context.Context, moment *volume.Moment) error {
		check(moment, moment.Volumes[0])
		return nil
	})
}

func TestCaptureOfHostPath(t *testing.T) {
	folder := t.TempDir()
	a, _ := newCapturingAgent(t, func() { shell(t, folder, "echo late >> uploads/file") })
	shell(t, folder, "mkdir uploads private; echo early > uploads/file; echo key > private/key; ln -s ../private uploads/link; ln -s uploads link")
	a.CopiesDir = filepath.Join(folder, "uploads", "copies") // The copy must not contain itself.
	for name, script := range map[string]string{
		"uploads":      `test -L link; test ! -e link/key; test "$(tail -1 file)" = late; test -z "$(ls copies)"`,
		"uploads/file": `test "$(ls)" = file; grep early file`,
	} {
		request := volume.HostPaths{Paths: []string{filepath.Join(folder, name)}, Containers: []string{"task"}}
		must(t, capturePath(t, a, request, func(moment *volume.Moment, captured volume.Captured) {
			if shell(t, captured.Files, script); moment.Live || captured.Omitted != nil {
				t.Errorf("%s: the moment is %+v", name, moment)
			}
		}))
	}
	for name, want := range map[string]string{"link": "symbolic link", "uploads/link/key": "symbolic link", "missing": "doesn't exist"} {
		err := capturePath(t, a, volume.HostPaths{Paths: []string{filepath.Join(folder, name)}}, func(*volume.Moment, volume.Captured) {})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

// Both the copy and the files in place name the other file systems. The latter are provided if there is no space for a copy.
func TestHostPathStaysOnItsFileSystem(t *testing.T) {
	hosttest.NeedRoot(t, "to mount a file system")
	a, _ := newCapturingAgent(t, func() {})
	folder := t.TempDir()
	other := filepath.Join(folder, "other")
	must(t, os.Mkdir(other, 0o755))
	must(t, unix.Mount("tmpfs", other, "tmpfs", 0, "size=64k"))
	defer unix.Unmount(other, unix.MNT_DETACH)
	shell(t, folder, "touch own other/foreign")
	for size, script := range map[int64]string{0: "test -e own; test ! -e other/foreign", math.MaxInt64 / 2: "test -e other/foreign"} {
		request := volume.HostPaths{Paths: []string{folder}, ExpectedSize: size}
		must(t, capturePath(t, a, request, func(moment *volume.Moment, captured volume.Captured) {
			shell(t, captured.Files, script)
			isLive := size > 0
			if moment.Live != isLive || (moment.LiveReason != "") != isLive || !slices.Equal(captured.Omitted, []string{other}) {
				t.Errorf("with %d bytes, the moment is %+v", size, moment)
			}
		}))
	}
}

func TestFillFolderOnlyCreates(t *testing.T) {
	folder := t.TempDir()
	shell(t, folder, "mkdir existing; ln -s existing link")
	fill := func(name, script string, result error) error {
		return volume.FillFolder(filepath.Join(folder, name), "data", 1, func(directory string) error {
			shell(t, directory, script)
			return result
		})
	}
	for _, name := range []string{"existing", "link", "link/new", "missing/new"} {
		if fill(name, "mkdir data", nil) == nil {
			t.Errorf("%s was filled", name)
		}
	}
	if fill("incomplete", "mkdir data", os.ErrDeadlineExceeded) == nil {
		t.Error("a failed restore has succeeded")
	}
	must(t, fill("new", "mkdir data; touch data/file", nil))
	must(t, fill("single", "touch data", nil))
	shell(t, folder, `test "$(echo $(ls -A . existing))" = ".: existing link new single existing:"; test -f new/file; test -f single/data`)
}
