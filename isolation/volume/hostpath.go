package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/durable"
)

// This file captures and restores paths of the host. It follows no link, because a task may have created it, and stays on the file
// system of each path.

// HostPaths is what CapturePaths provides.
type HostPaths struct {
	// Paths are absolute. Each one is a folder or a single file.
	Paths []string
	// Containers are the IDs of the outermost containers that write to them.
	Containers []string
	// ExpectedSize is the space that a copy probably needs; 0 if it is unknown.
	ExpectedSize int64
}

// hostSource is an open path of the host.
type hostSource struct {
	path string
	// directory is the path itself, or the parent of a single file with the name file.
	directory *os.File
	file      string
	// isSpecial means that it is a socket, a device or a pipe, which has no content.
	isSpecial bool
	device    uint64
	// copies is Mounts.CopiesDir, which a path can contain.
	copies  inode
	omitted []string
}

// maxOmitted limits the list of other file systems, which is stored with a snapshot.
const maxOmitted = 100

// CapturePaths is like Capture for paths of the host. These can be much larger than the disk of the volumes, and processes of the host
// can write to them. If no copy of one moment is possible, it therefore provides the files in place, and sets Moment.LiveReason.
func (m *Mounts) CapturePaths(ctx context.Context, request HostPaths, options CaptureOptions,
	use func(context.Context, *Moment) error) error {
	var sources []*hostSource
	for _, path := range request.Paths {
		source, err := openHostSource(path)
		if err != nil {
			return err
		}
		defer source.directory.Close()
		sources = append(sources, source)
	}
	moment := &Moment{}
	if !options.Live || slices.ContainsFunc(sources, func(s *hostSource) bool { return s.isSpecial }) {
		isCopied := false
		err := m.withCopy(ctx, func(ctx context.Context, directory string) error {
			return m.copyPaths(ctx, moment, sources, request, directory, options.pauseLimit())
		}, func(ctx context.Context) error {
			isCopied = true
			return use(ctx, moment)
		})
		if isCopied || !errors.Is(err, ErrSpace) && !errors.Is(err, ErrPause) && !errors.Is(err, errChanged) {
			return err
		}
		moment = &Moment{LiveReason: err.Error()}
	}
	for _, source := range sources {
		if err := source.findOtherFileSystems(ctx); err != nil {
			return err
		}
		moment.Volumes = append(moment.Volumes, Captured{ID: source.path, Files: source.path, Omitted: source.omitted})
	}
	moment.Time, moment.Live = time.Now(), true
	return use(ctx, moment)
}

// openWithoutLinks returns a descriptor that identifies a path of the host.
func openWithoutLinks(path string) (*os.File, error) {
	found, err := taskfiles.Find("/", path, inroot.How{Links: inroot.Refuse})
	switch {
	case errors.Is(err, inroot.ErrLink):
		resolved, _ := filepath.EvalSymlinks(path) // Only advice depends on the result.
		return nil, conflict(fmt.Sprintf("%s contains a symbolic link, which isn't followed; use %s instead", path, cmp.Or(resolved, "the real path")))
	case errors.Is(err, fs.ErrNotExist):
		return nil, conflict(path + " doesn't exist; it was removed, or its disk is not mounted")
	}
	return found, err
}

func openHostSource(path string) (*hostSource, error) {
	found, err := openWithoutLinks(path)
	if err != nil {
		return nil, err
	}
	defer found.Close()
	var stat unix.Stat_t
	if err := unix.Fstat(int(found.Fd()), &stat); err != nil {
		return nil, err
	}
	source, folder := &hostSource{path: path, device: uint64(stat.Dev)}, path
	if kind := stat.Mode & unix.S_IFMT; kind != unix.S_IFDIR {
		folder, source.file, source.isSpecial = filepath.Dir(path), filepath.Base(path), kind != unix.S_IFREG
	}
	source.directory, err = taskfiles.OpenDirectory("/", folder, inroot.How{Links: inroot.Refuse})
	return source, err
}

// omits reports whether the content of a directory is left out of the copy. The source is nil for a volume.
func (s *hostSource) omits(name string, stat *unix.Stat_t) bool {
	switch {
	case s == nil:
		return false
	case uint64(stat.Dev) != s.device:
		s.noteOmitted(filepath.Join(s.path, name))
		return true
	}
	return inode{uint64(stat.Dev), stat.Ino} == s.copies
}

func (s *hostSource) noteOmitted(path string) {
	if len(s.omitted) < maxOmitted {
		s.omitted = append(s.omitted, path)
	}
}

// findOtherFileSystems lists what a program that stays on one file system leaves out. That program reports unreadable entries.
func (s *hostSource) findOtherFileSystems(ctx context.Context) error {
	s.omitted = nil
	return filepath.WalkDir(s.path, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return context.Cause(ctx)
		}
		if info, err := entry.Info(); err == nil && uint64(info.Sys().(*syscall.Stat_t).Dev) != s.device {
			if s.noteOmitted(path); entry.IsDir() {
				return fs.SkipDir
			}
		}
		return context.Cause(ctx)
	})
}

// updateFromHost is update for a mirror of a host path. The copy of a single file is a folder that contains it.
func (m *mirror) updateFromHost(ctx context.Context, pausedAt time.Time) error {
	s := m.ofHost
	root, err := os.Open(taskfiles.Path(s.directory)) // Each pass reads the entries from the beginning.
	if err != nil {
		return err
	}
	defer root.Close()
	s.omitted = nil
	return m.passOver(root, pausedAt, func() error {
		if s.file == "" {
			return m.visitDirectory(ctx, root, ".")
		}
		if err := m.visit(ctx, int(root.Fd()), s.file, s.file); err != nil {
			return err
		}
		return m.list(entry{name: "."}, &unix.Stat_t{Mode: unix.S_IFDIR | 0o700})
	})
}

// copyPaths adds copies of the sources in a directory to a moment.
func (m *Mounts) copyPaths(ctx context.Context, moment *Moment, sources []*hostSource, request HostPaths, directory string,
	limit time.Duration) (err error) {
	var copies unix.Stat_t
	if err := cmp.Or(checkSpace(directory, request.ExpectedSize), unix.Stat(m.CopiesDir, &copies)); err != nil {
		return err
	}
	mirrors := make([]*mirror, len(sources))
	for i, source := range sources {
		mirrors[i], err = newMirror(filepath.Join(directory, fmt.Sprint(i)), func(size int64) error { return checkSpace(directory, size) })
		if err != nil {
			return err
		}
		mirrors[i].ofHost, source.copies = source, inode{uint64(copies.Dev), copies.Ino}
	}
	pass := func(ctx context.Context, pausedAt time.Time) error {
		for _, one := range mirrors {
			if err := one.updateFromHost(ctx, pausedAt); err != nil {
				return err
			}
		}
		return nil
	}
	containers := slices.Compact(slices.Sorted(slices.Values(request.Containers)))
	err = settle(ctx, moment, limit, pass, func(work func(context.Context) error) (time.Duration, error) {
		return m.pauseContainers(ctx, containers, limit, work)
	})
	if err != nil {
		return err
	}
	for _, source := range sources {
		moment.Volumes = append(moment.Volumes, Captured{ID: source.path, Omitted: source.omitted})
	}
	return moment.build(ctx, mirrors)
}

// FillFolder is like Fill for a new folder of the host, whose parent exists and can't be changed by tasks. The folder appears only when
// it is complete. If write creates a single file under the name root, the folder contains that file.
func FillFolder(folder, root string, size int64, write func(directory string) error) error {
	if !filepath.IsLocal(root) {
		return conflict("the snapshot has an invalid name of its folder")
	}
	parent, err := openWithoutLinks(filepath.Dir(folder))
	if err != nil {
		return err
	}
	parent.Close()
	exists := conflict(folder + " already exists; a restore only creates a new folder")
	if _, err := os.Lstat(folder); err == nil {
		return exists
	}
	if err := checkRoom(filepath.Dir(folder), size, 0, "free some space, or choose another folder or --host"); err != nil {
		return err
	}
	staging, err := os.MkdirTemp(filepath.Dir(folder), "."+filepath.Base(folder)+".partial-")
	if err != nil {
		return err
	}
	defer removeCopies(staging) // A failure leaves a hidden folder.
	opened, err := os.Open(staging)
	if err != nil {
		return err
	}
	defer opened.Close()
	if err := cmp.Or(write(staging), unix.Syncfs(int(opened.Fd()))); err != nil {
		return err
	}
	restored := filepath.Join(staging, root)
	if info, err := os.Lstat(restored); err != nil {
		return err
	} else if !info.IsDir() {
		restored = staging
	}
	if err := durable.Rename(restored, folder); errors.Is(err, fs.ErrExist) {
		return exists
	} else if err != nil {
		return fmt.Errorf("create %s: %w", folder, err)
	}
	return nil
}
