package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/messages/wire"
)

// A mirror copies a directory in several passes, each of which updates only the files that have changed. It keeps the content of
// each inode in a numbered file, so renames, links and removals cost nothing. The last pass, during the pause, also lists the
// entries in memory. The tree is built from this list after the pause.
//
// Like an archive, the copy has neither sockets nor devices, and only portable extended attributes.
type mirror struct {
	// directory contains the folder contents, and finally the folder Data.
	directory string
	// room returns an error unless so many bytes may be written.
	room func(size int64) error
	// sender is set if the contents are on another host; see transfer.go.
	sender *Sender
	// ofHost is set for a path of the host; see hostpath.go.
	ofHost *hostSource

	files   map[inode]*mirroredFile
	entries []entry
	// pass is the number of the present pass, and lastID that of the last file in contents.
	pass, lastID int
	// pausedAt is zero except in the last pass.
	pausedAt time.Time
	// exactTimes means that the file system changes the times of a file with every write; see isSettled.
	exactTimes bool
	memory     int
	buffers    [2][]byte
}

const contents = "contents"

type inode struct{ device, number uint64 }

// entry is a name in the source.
type entry struct {
	name           string
	mode, uid, gid uint32
	modified       unix.Timespec
	target         string            // of a symbolic link
	attributes     map[string]string // as returned by attributesOf
	file           *mirroredFile     // of a regular file
}

const (
	// mirrorMemory limits the memory for the list of a volume, which a task could otherwise make arbitrarily long.
	mirrorMemory = 512 << 20
	entryMemory  = 400
)

var (
	errChanged = errors.New("it changed during the pause")
	errTooMany = problem{ErrPause, "the volume has too many files to be copied during a pause; the limit is about a million"}
)

func newMirror(directory string, room func(int64) error) (*mirror, error) {
	m := &mirror{directory: directory, room: room, files: map[inode]*mirroredFile{}, buffers: [2][]byte{make([]byte, chunkSize), make([]byte, chunkSize)}}
	return m, os.MkdirAll(filepath.Join(directory, contents), 0o700)
}

// update makes a pass over a directory. With a time, it is the last one: it then fails with errChanged unless the copy has the state
// of that time. This notices writers that weren't paused, such as a process on the host.
func (m *mirror) update(ctx context.Context, source string, pausedAt time.Time) error {
	root, err := os.OpenFile(source, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer root.Close()
	return m.passOver(root, pausedAt, func() error { return m.visitDirectory(ctx, root, ".") })
}

// passOver is update with a function that visits the entries of an open directory.
func (m *mirror) passOver(root *os.File, pausedAt time.Time, visit func() error) error {
	m.pass, m.pausedAt, m.entries, m.memory, m.exactTimes = m.pass+1, pausedAt, m.entries[:0], 0, hasExactTimes(root)
	if err := visit(); err != nil || m.isLast() {
		return err
	}
	for key, file := range m.files {
		if file.pass == m.pass {
			continue
		}
		if delete(m.files, key); m.sender == nil {
			os.Remove(m.contentOf(file)) // Otherwise it is removed with the copy.
		} else if file.id != 0 {
			m.sender.out.write(&wire.TransferFrame{Kind: wire.TransferFrame_REMOVE, File: int64(file.id)}, nil) // The next write returns the error.
		}
	}
	return nil
}

func (m *mirror) isLast() bool { return !m.pausedAt.IsZero() }

func (m *mirror) contentOf(file *mirroredFile) string {
	return filepath.Join(m.directory, contents, strconv.Itoa(file.id))
}

func (m *mirror) visitDirectory(ctx context.Context, directory *os.File, name string) error {
	attributes, err := attributesOf(directory)
	for err == nil {
		var children []string
		if children, err = directory.Readdirnames(1024); len(children) == 0 {
			break
		}
		for _, child := range children {
			if err := m.visit(ctx, int(directory.Fd()), child, path.Join(name, child)); err != nil {
				return err
			}
		}
	}
	var stat unix.Stat_t
	if err = cmp.Or(ignoreEOF(err), unix.Fstat(int(directory.Fd()), &stat)); err == nil {
		err = m.list(entry{name: name, attributes: attributes}, &stat)
	}
	return m.explain(name, err)
}

// visit copies an entry of a directory. A task can replace it at any time, so links are never followed.
func (m *mirror) visit(ctx context.Context, parent int, base, name string) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if len(m.directory)+len(name) >= unix.PathMax-len("/"+Data+"/") {
		return m.explain(name, unix.ENAMETOOLONG)
	}
	var stat unix.Stat_t
	err := unix.Fstatat(parent, base, &stat, unix.AT_SYMLINK_NOFOLLOW)
	found := entry{name: name}
	switch kind := stat.Mode & unix.S_IFMT; {
	case err != nil:
	case kind == unix.S_IFDIR && m.ofHost.omits(name, &stat):
	case kind == unix.S_IFDIR:
		var directory *os.File
		if directory, err = openEntry(parent, base, &stat); err == nil {
			defer directory.Close()
			return m.visitDirectory(ctx, directory, name)
		}
	case kind == unix.S_IFREG:
		if found.file, err = m.updateFile(ctx, parent, base, &stat); err == nil {
			found.attributes = found.file.attributes
		}
	case kind == unix.S_IFLNK:
		var size int
		if size, err = unix.Readlinkat(parent, base, m.buffers[0]); err == nil {
			found.target = string(m.buffers[0][:size])
		} else if err == unix.EINVAL { // It is no longer a link.
			err = errChanged
		}
	case kind != unix.S_IFIFO:
		return nil
	}
	if err == nil {
		err = m.list(found, &stat)
	}
	return m.explain(name, err)
}

// openEntry opens the file or directory that stat describes, and updates stat. It never opens a device or a pipe instead.
func openEntry(parent int, base string, stat *unix.Stat_t) (*os.File, error) {
	found, err := unix.Openat(parent, base, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(found)
	expected := *stat
	if err := unix.Fstat(found, stat); err != nil {
		return nil, err
	}
	if stat.Dev != expected.Dev || stat.Ino != expected.Ino || (stat.Mode^expected.Mode)&unix.S_IFMT != 0 {
		return nil, errChanged
	}
	fd, err := unix.Open(inroot.Path(found), unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0) // A lease of a task must not block the agent.
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), base), nil
}

// explain adds the name of an entry to an error. An entry that was removed or replaced is left to the next pass, if there is one.
func (m *mirror) explain(name string, err error) error {
	if err == nil || errors.Is(err, ErrPause) || errors.Is(err, ErrSpace) {
		return err
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errChanged) {
		if err = errChanged; !m.isLast() {
			return nil
		}
	}
	return fmt.Errorf("copy %.200q: %w", name, err)
}

// list adds an entry. stat must have been read after its content.
func (m *mirror) list(found entry, stat *unix.Stat_t) error {
	m.memory += entryMemory + len(found.name) + len(found.target)
	for name, value := range found.attributes {
		m.memory += entryMemory + len(name) + len(value)
	}
	if m.memory > mirrorMemory {
		return errTooMany
	}
	if !m.isLast() {
		return nil
	}
	// A time in the future is from before the clock was set back.
	if changed := time.Unix(stat.Ctim.Unix()); changed.After(m.pausedAt) && !changed.After(time.Now()) {
		return errChanged
	}
	found.mode, found.uid, found.gid, found.modified = stat.Mode, stat.Uid, stat.Gid, stat.Mtim
	m.entries = append(m.entries, found)
	return nil
}

// build creates the tree of the last pass. It returns its path, and the size of its files.
func (m *mirror) build(ctx context.Context) (root string, size int64, err error) {
	root = filepath.Join(m.directory, Data)
	for _, e := range slices.Backward(m.entries) { // A directory is listed after its entries.
		name := filepath.Join(root, e.name)
		switch kind := e.mode & unix.S_IFMT; {
		case kind == unix.S_IFDIR:
			err = os.Mkdir(name, 0o700)
		case kind == unix.S_IFLNK:
			err = os.Symlink(e.target, name)
		case kind == unix.S_IFIFO:
			err = unix.Mkfifo(name, 0o600)
		case e.file.linkedAs != "":
			err = os.Link(filepath.Join(root, e.file.linkedAs), name)
		default:
			e.file.linkedAs, size = e.name, size+e.file.version.size
			err = unix.Rename(m.contentOf(e.file), name)
		}
		if err := cmp.Or(err, context.Cause(ctx)); err != nil {
			return "", 0, err
		}
	}
	for _, e := range m.entries {
		if err := e.setAttributes(filepath.Join(root, e.name)); err != nil {
			return "", 0, fmt.Errorf("set the attributes of %.200q: %w", e.name, err)
		}
	}
	m.entries, m.files = nil, nil
	return root, size, os.RemoveAll(filepath.Join(m.directory, contents))
}

func (e entry) setAttributes(name string) (err error) {
	if os.Geteuid() == 0 { // first, because it clears setuid bits and capabilities
		err = os.Lchown(name, int(e.uid), int(e.gid))
	}
	for key, value := range e.attributes {
		err = cmp.Or(err, unix.Lsetxattr(name, strings.TrimPrefix(key, xattrPrefix), []byte(value), 0))
	}
	if e.mode&unix.S_IFMT != unix.S_IFLNK {
		err = cmp.Or(err, unix.Chmod(name, e.mode&0o7777))
	}
	return cmp.Or(err, unix.UtimesNanoAt(unix.AT_FDCWD, name, []unix.Timespec{e.modified, e.modified}, unix.AT_SYMLINK_NOFOLLOW))
}

// removeCopies removes a directory, even if the modes of the copied directories forbid it.
func removeCopies(directory string) error {
	if os.RemoveAll(directory) == nil {
		return nil
	}
	filepath.WalkDir(directory, func(name string, found fs.DirEntry, _ error) error {
		if found != nil && found.IsDir() {
			os.Chmod(name, 0o700) // RemoveAll reports what remains.
		}
		return nil
	})
	return os.RemoveAll(directory)
}
