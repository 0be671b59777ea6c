package checkpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// trashFolder contains directories that are being deleted. Moving a directory there is fast, and happens in the order
// of the requests, so that later data at the same path is kept. The actual deletion runs in the background. Each
// directory in the work directory has its own trash, because operators can mount disks at `slaves` and `volumes`, and
// files can't be moved between disks.
const trashFolder = ".removed"

// ErrOutside means that a path to remove is not inside the work directory.
var ErrOutside = errors.New("not below work_dir")

// remove deletes a directory tree. If it doesn't exist, remove succeeds.
func (s *Store) remove(messenger actors.Messenger, from actors.PID, msg *local.RemovePath) {
	s.enqueue(&operation{write: func(*batch, *operation) {
		trash, err := "", s.refuseStranded(msg.GetPath())
		if err == nil {
			trash, err = s.moveToTrash(msg.GetPath())
		}
		go func() {
			if err == nil {
				err = s.empty(trash)
			}
			messenger.Send(from, &local.PathRemoved{Correlation: msg.GetCorrelation(), Error: text(err)})
		}()
	}})
}

// moveToTrash moves a path in the work directory to the trash. Links in parent directories are followed only within the
// first directory of the path, and links in a sandbox only within this sandbox, because tasks can create them. If the
// path itself is a link, only the link is removed. Mount points, directories on a disk that is mounted deeper, and
// directories on a disk without space for the trash can't be moved. They are deleted immediately, and trash is empty.
func (s *Store) moveToTrash(path string) (trash string, err error) {
	relative, err := filepath.Rel(s.workDir, path)
	if err != nil || !filepath.IsAbs(path) || !filepath.IsLocal(relative) || relative == "." || relative == metaFolder ||
		strings.HasPrefix(relative, trashFolder) {
		return "", fmt.Errorf("remove '%s': %w", path, ErrOutside)
	}
	folder, rest, found := strings.Cut(relative, "/")
	if !found {
		folder, rest = ".", relative
	}
	root, err := os.OpenRoot(filepath.Join(s.workDir, folder))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer root.Close()
	name := filepath.Base(rest)
	parent, err := openParent(root, rest)
	if err == nil {
		defer parent.Close()
		_, err = parent.Lstat(name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	target, err := s.newTrashPath(root)
	if err == nil {
		err = moveBetween(parent, name, root, target)
	}
	if canDeleteInPlace(err) {
		if err = unmountBelowIn(parent, name); err == nil {
			err = ignoreBusy(parent.RemoveAll(name))
		}
		return "", err
	}
	return filepath.Join(s.workDir, folder, target), err
}

// openParent opens the parent directory of a path. In a sandbox, it doesn't follow links to other directories.
func openParent(root *os.Root, path string) (*os.Root, error) {
	names := strings.Split(path, "/")
	depth := strings.Count(run{}.path(), "/") // of a sandbox below the first directory of the path
	if len(names) <= depth {
		return taskfiles.OpenRoot(root.Name(), filepath.Dir(path), inroot.Beneath)
	}
	sandbox, err := taskfiles.OpenDirectory(root.Name(), filepath.Join(names[:depth]...), inroot.How{Links: inroot.Beneath})
	if err != nil {
		return nil, err
	}
	defer sandbox.Close()
	return taskfiles.OpenRoot(taskfiles.Path(sandbox), filepath.Dir(filepath.Join(names[depth:]...)), inroot.Beneath)
}

// moveBetween moves a file to another directory on the same disk.
func moveBetween(from *os.Root, name string, to *os.Root, target string) error {
	source, err := from.Open(".")
	if err != nil {
		return err
	}
	defer source.Close()
	folder, err := to.Open(filepath.Dir(target))
	if err != nil {
		return err
	}
	defer folder.Close()
	if err := unix.Renameat(int(source.Fd()), name, int(folder.Fd()), filepath.Base(target)); err != nil {
		return fmt.Errorf("move '%s' to '%s': %w", name, target, err)
	}
	return nil
}

func canDeleteInPlace(err error) bool {
	for _, reason := range []error{syscall.EXDEV, syscall.EBUSY, syscall.ENOSPC, syscall.EDQUOT} {
		if errors.Is(err, reason) {
			return true
		}
	}
	return false
}

// newTrashPath returns an unused path in the trash. Earlier deletions can have failed and left files.
func (s *Store) newTrashPath(root *os.Root) (string, error) {
	if err := root.MkdirAll(trashFolder, 0o700); err != nil {
		return "", err
	}
	for {
		s.temporaries++
		target := filepath.Join(trashFolder, strconv.FormatUint(s.temporaries, 10))
		if _, err := root.Lstat(target); err != nil {
			return target, nil
		}
	}
}

// maxDeletions limits how many directory trees are deleted in parallel. When a disk is nearly full, an agent removes
// thousands of sandboxes. Deleting all of them at once would slow down the disk for tasks, and use one thread for each.
const maxDeletions = 4

// empty deletes a directory in the trash. It waits if too many deletions are in progress.
func (s *Store) empty(trash string) error {
	s.deleting <- struct{}{}
	defer func() { <-s.deleting }()
	return deleteTree(trash)
}

// emptyTrash completes deletions that were interrupted by the agent's exit. Errors don't prevent the start.
func (s *Store) emptyTrash() {
	for _, pattern := range []string{trashFolder, "*/" + trashFolder} {
		for _, trash := range host.Glob(s.workDir, pattern) {
			if err := deleteTree(trash); err != nil {
				s.log.Warn().Err(err).Msg("failed to delete a removed directory; retrying at the next start")
			}
		}
	}
}

// deleteTree deletes a directory. A mount point is emptied but kept.
func deleteTree(path string) error {
	if path == "" {
		return nil
	}
	if err := unmountBelow(path); err != nil {
		return err
	}
	return ignoreBusy(os.RemoveAll(path))
}

// ignoreBusy ignores the error EBUSY, which means that a mount point was emptied but can't be removed.
func ignoreBusy(err error) error {
	if errors.Is(err, syscall.EBUSY) {
		return nil
	}
	return err
}

// unmountBelowIn is like unmountBelow for a path in an open directory, which can have been moved.
func unmountBelowIn(parent *os.Root, name string) error {
	folder, err := parent.Open(".")
	if err != nil {
		return err
	}
	defer folder.Close()
	path, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", folder.Fd()))
	if err != nil {
		return err
	}
	return unmountBelow(filepath.Join(path, name))
}

// unmountBelow unmounts all file systems inside a directory that is to be deleted. A task may have mounted a host
// directory in its sandbox, whose files must not be deleted.
func unmountBelow(path string) error {
	folder, err := filepath.EvalSymlinks(filepath.Dir(path))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	path = filepath.Join(folder, filepath.Base(path)) + "/"
	mounts, err := mountinfo.GetMounts(func(mount *mountinfo.Info) (skip, stop bool) {
		return !strings.HasPrefix(mount.Mountpoint, path), false
	})
	if err != nil {
		return err
	}
	for _, mount := range slices.Backward(mounts) { // Later mounts can cover earlier ones.
		if err := unix.Unmount(mount.Mountpoint, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil && !errors.Is(err, unix.EINVAL) {
			return fmt.Errorf("unmount '%s' before deleting its parent directory: %w", mount.Mountpoint, err)
		}
	}
	return nil
}

// Frameworks without checkpointing leave sandboxes that the next agent doesn't know and would never delete. Each of
// them gets a minimal checkpoint that marks it as completed, because its processes exited with the agent. The time of
// this mark determines when the sandbox is deleted. Later restarts don't change it.

// maxAbandonedRuns limits the number of open files.
const maxAbandonedRuns = 256

// closeAbandoned marks runs with a sandbox but without a checkpoint as completed. After an error, the next start
// retries.
func (l *loading) closeAbandoned(at run) {
	s := l.store
	var abandoned []run
	for _, at.framework = range l.list(s.sandbox(at.agentPath(), frameworksFolder)) {
		for _, at.executor = range l.list(s.sandbox(at.frameworkPath(), executorsFolder)) {
			for _, at.container = range l.list(s.sandbox(at.executorPath(), runsFolder)) {
				if !exists(s.meta(at.path())) {
					abandoned = append(abandoned, at)
				}
			}
		}
	}
	for some := range slices.Chunk(abandoned, maxAbandonedRuns) {
		err := s.describe(some)
		// Mark the runs last, because runs with a directory below meta are skipped next time.
		for _, run := range some {
			if err == nil {
				err = errors.Join(os.MkdirAll(s.meta(run.path()), 0o755), os.WriteFile(s.meta(run.path(), sentinelFile), nil, 0o600))
			}
		}
		if err != nil {
			s.log.Warn().Err(err).Msg("failed to mark sandboxes as abandoned; they won't be deleted before the next start")
			return
		}
	}
}

// describe creates the missing descriptions of frameworks and executors. They contain only the IDs from the paths.
func (s *Store) describe(runs []run) error {
	return s.writeNow(func(b *batch, op *operation) {
		written := map[string]bool{}
		write := func(folder, file string, message proto.Message) {
			path := s.meta(folder, file)
			if !written[path] && !exists(path) {
				b.makeFolder(op, s.meta(folder))
				b.replaceMessage(op, path, message)
			}
			written[path] = true
		}
		for _, run := range runs {
			framework := &mesos.FrameworkID{Value: &run.framework}
			write(run.frameworkPath(), frameworkInfoFile,
				&mesos.FrameworkInfo{Id: framework, User: new(""), Name: new(""), Checkpoint: new(true)})
			write(run.executorPath(), executorInfoFile,
				&mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: &run.executor}, FrameworkId: framework})
		}
	})
}
