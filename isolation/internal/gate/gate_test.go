package gate

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

var ann, bob, eve = &host.Account{UID: 4713, GID: 4720}, &host.Account{UID: 4712, GID: 4721}, &host.Account{UID: 4711, GID: 4720}

func TestOnlyAdmittedUsersPass(t *testing.T) {
	hosttest.NeedRoot(t, "to act as other users")
	directory := t.TempDir()
	hosttest.LetOthersIn(t, directory)
	expect := func(changed error, want string) {
		t.Helper()
		got := ""
		for _, who := range []*host.Account{ann, bob, eve} {
			got += fmt.Sprint(who.Do(func() error { _, err := os.Stat(directory + "/."); return err }) == nil, " ")
		}
		if changed != nil || got != want {
			t.Errorf("ann, bob and eve pass: %s; want %s; error %v", got, want, changed)
		}
	}
	expect(Admit(directory, ann), "true true true ")
	expect(Close(directory), "true false false ")
	expect(errors.Join(Admit(directory, bob), Admit(directory, bob), Close(directory)), "true true false ")
	if !IsClosed(directory) {
		t.Error("the directory is not recognized as closed")
	}
}

func TestFileSystemWithoutACLs(t *testing.T) {
	hosttest.NeedRoot(t, "to mount a file system")
	directory := t.TempDir()
	err := host.RunInThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return err
		}
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
			return err
		}
		if err := unix.Mount("ramfs", directory, "ramfs", 0, ""); err != nil {
			return err
		}
		defer unix.Unmount(directory, unix.MNT_DETACH)
		var status unix.Stat_t
		if err := errors.Join(Admit(directory, ann), Close(directory), Admit(directory, eve), unix.Stat(directory, &status)); err != nil {
			return err
		}
		if status.Mode&0o777 != 0o750 || status.Uid != 0 || status.Gid != ann.GID {
			t.Errorf("mode %o, owner %d:%d", status.Mode, status.Uid, status.Gid)
		}
		return Admit(directory, bob)
	})
	if err == nil || !strings.Contains(err.Error(), "POSIX ACLs") {
		t.Errorf("a user of another group: error %v", err)
	}
}
