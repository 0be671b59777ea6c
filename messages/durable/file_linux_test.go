package durable

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// wantOnly checks the content of a file, and that its folder has no others.
func wantOnly(t *testing.T, path, want string) {
	t.Helper()
	entries, _ := os.ReadDir(filepath.Dir(path))
	if got, err := os.ReadFile(path); string(got) != want || len(entries) != 1 {
		t.Errorf("got %q, %v in a folder with %v; want only %q", got, err, entries, want)
	}
}

func TestFailedWritesChangeNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	faster := func(*os.File) error { return WriteFile(path, []byte("first"), 0o600) }
	for _, test := range []struct{ got, want error }{
		{File{Path: path, Mode: 0o600, Existing: Refuse}.Stream(faster), fs.ErrExist},
		{File{Path: path, Mode: 0o600, Existing: Refuse}.Write(nil), fs.ErrExist},
		{File{Path: path, Mode: 0o600}.Stream(func(*os.File) error { return syscall.ENOSPC }), syscall.ENOSPC},
		{WriteFile(path+".d/file", nil, 0o600), fs.ErrNotExist},
	} {
		if !errors.Is(test.got, test.want) {
			t.Errorf("got %v, want %v", test.got, test.want)
		}
	}
	wantOnly(t, path, "first")
}

func TestRemainsOfCrashAreRemoved(t *testing.T) {
	folder := t.TempDir()
	must(t, os.WriteFile(folder+"/part", []byte("remains"), 0o600), File{Path: folder + "/file", Mode: 0o600, Temporary: "part"}.Write([]byte("new")))
	wantOnly(t, folder+"/file", "new")
}

func TestUpdateKeepsLinkAndPermissions(t *testing.T) {
	hosttest.NeedRoot(t, "to change the owner of a file")
	path, link := t.TempDir()+"/file", t.TempDir()+"/link"
	must(t, os.WriteFile(path, nil, 0o600), os.Chmod(path, 0o660), os.Chown(path, 12, 34), os.Symlink(path, link))
	var stat syscall.Stat_t
	must(t, File{Path: link, Mode: 0o644, Existing: Update}.Write([]byte("new")), syscall.Stat(path, &stat))
	if wantOnly(t, path, "new"); stat.Uid != 12 || stat.Gid != 34 || stat.Mode&0o777 != 0o660 {
		t.Errorf("the file belongs to %d:%d, and has the mode %o", stat.Uid, stat.Gid, stat.Mode)
	}
}

// Each change has its own power cut, because a later sync would also save the earlier ones.
func TestChangesSurvivePowerCut(t *testing.T) {
	hosttest.Long(t)
	hosttest.NeedRoot(t, "to mount a disk")
	if _, err := exec.LookPath("xfs_io"); err != nil {
		hosttest.Need(t, "xfs_io (.ci/setup)")
	}
	t.Chdir(t.TempDir())
	run := func(script string) {
		t.Helper()
		if output, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, output)
		}
	}
	run("mkdir disk; truncate --size=16M image; mkfs.ext4 -q image; mount -o loop image disk")
	defer syscall.Unmount("disk", syscall.MNT_DETACH)
	survives := func(err error, check string) {
		t.Helper()
		must(t, err)
		run("mountpoint disk; xfs_io -x -c shutdown disk; umount --lazy disk; cp image next; mv next image; mount -o loop image disk; " + check)
	}
	survives(File{Path: "disk/a/b/file", Mode: 0o600, FolderMode: 0o700}.Write([]byte("first")), "grep first disk/a/b/file")
	survives(WriteFile("disk/a/b/file", []byte("second"), 0o600), "grep second disk/a/b/file")
	survives(File{Path: "disk/new", Mode: 0o600, Existing: Refuse}.Write([]byte("third")), "grep third disk/new")
	survives(MkdirAll("disk/c/d", 0o700), "test -d disk/c/d")
	survives(Rename("disk/new", "disk/c/moved"), "grep third disk/c/moved")
	survives(Remove("disk/c/moved"), "test ! -e disk/c/moved")
}
