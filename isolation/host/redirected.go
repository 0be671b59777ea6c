package host

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/hosttask"
)

// OpenRedirected opens a file to which a task on the hosts' file system has redirected its output. The submitter controls the path and its
// links, and the agent sees more than the task. The file must therefore be a regular one of the task's user, outside of /proc and workDir.
func OpenRedirected(path, user string, isRestricted bool, workDir string) (*os.File, error) {
	account, err := LookUp(user)
	if err == nil && isRestricted {
		err = account.checkOrdinary(user) // A task that the agent has refused still has a sandbox.
	}
	if err != nil {
		return nil, err
	}
	var file *os.File
	err = account.Do(func() error {
		how := &unix.OpenHow{Flags: unix.O_RDONLY | unix.O_CLOEXEC | unix.O_NONBLOCK | unix.O_NOCTTY, Resolve: unix.RESOLVE_NO_MAGICLINKS}
		fd, err := unix.Openat2(unix.AT_FDCWD, path, how)
		if err == nil {
			file = os.NewFile(uintptr(fd), path)
		}
		return err
	})
	if err == nil {
		err = account.checkOutput(file, workDir)
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return file, nil
}

func (a *Account) checkOrdinary(name string) error {
	if a == nil {
		return errors.New("a restricted task can't have the agent's user")
	}
	groups, err := a.GroupNames()
	if err != nil {
		return err
	}
	return hosttask.CheckAccount(name, a.UID, groups)
}

func (a *Account) checkOutput(file *os.File, workDir string) error {
	var status unix.Stat_t
	var system unix.Statfs_t
	fd := int(file.Fd())
	real, linkErr := os.Readlink(fmt.Sprint("/proc/self/fd/", fd))
	workDir, absErr := filepath.Abs(workDir)
	workDir, dirErr := filepath.EvalSymlinks(workDir)
	if err := errors.Join(linkErr, absErr, dirErr, unix.Fstat(fd, &status), unix.Fstatfs(fd, &system)); err != nil {
		return err
	}
	owner := uint32(os.Geteuid())
	if a != nil {
		owner = a.UID
	}
	isOwn := status.Mode&unix.S_IFMT == unix.S_IFREG && status.Uid == owner
	if !isOwn || system.Type == unix.PROC_SUPER_MAGIC || strings.HasPrefix(real, workDir+"/") {
		return errors.New("it is not an output file of the task's user")
	}
	return nil
}
