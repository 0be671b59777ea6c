package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/outputfiles"
	"github.com/troupe-project/troupe/messages/rights"
)

// ErrNotFound means that the virtual path doesn't exist.
var ErrNotFound = errors.New("no such file")

// ErrIsDirectory means that a directory was read like a file.
var ErrIsDirectory = errors.New("is a directory")

// Attachments maps virtual paths to files and directories. Its methods can be called concurrently.
type Attachments interface {
	// Attached returns the real path for exactly this virtual path.
	Attached(virtual string) (real string, found bool)
	// Volume returns the real path of a volume that a sandbox has at this virtual path, outside of its directory. The path is
	// empty for a file that only the container has, such as a secret. The empty file that it covers counts as missing.
	Volume(virtual string) (real string, found bool)
	// All returns the real paths by virtual path, without volumes.
	All() map[string]string
	// Shows reports whether a reader may view a virtual path.
	Shows(who rights.Set, virtual string) bool
}

// Fixed contains constant attachments, such as logs.
type Fixed map[string]string

func (f Fixed) Attached(virtual string) (string, bool) { real, found := f[virtual]; return real, found }

func (f Fixed) Volume(string) (string, bool) { return "", false }

func (f Fixed) All() map[string]string { return f }

func (f Fixed) Shows(who rights.Set, _ string) bool { return who.SeesAll(rights.AccessMesosLog) }

// Tree provides access to the files below virtual paths.
type Tree struct {
	attachments Attachments
	who         rights.Set
	// Redirect opens a file that only appears to be in an attached directory, and returns nil for other paths; optional.
	Redirect func(virtual string) (*os.File, error)
}

// NewTree returns a Tree with these attachments.
func NewTree(attachments Attachments) *Tree { return &Tree{attachments: attachments} }

// To returns the tree for a reader with the given permissions. Other files are reported as forbidden, not as missing.
func (t *Tree) To(who rights.Set) *Tree { return &Tree{t.attachments, who, t.Redirect} }

// open opens a virtual path for reading. The caller must close it.
func (t *Tree) open(virtual string) (*os.File, error) {
	virtual = path.Clean("/" + virtual)
	for prefix := virtual; ; prefix = path.Dir(prefix) {
		real, found := t.attachments.Attached(prefix)
		if !found {
			real, found = t.attachments.Volume(prefix)
		}
		if found && !t.attachments.Shows(t.who, virtual) {
			return nil, fs.ErrPermission
		}
		if found && t.Redirect != nil {
			if file, err := t.Redirect(virtual); file != nil || err != nil {
				return orNotFound(file, err)
			}
		}
		if found && real != "" {
			return t.openAttached(prefix, real, strings.TrimPrefix(virtual[len(prefix):], "/"))
		}
		if found || prefix == "/" {
			return nil, fmt.Errorf("%w: %s", ErrNotFound, virtual)
		}
	}
}

// openAttached opens a path below an attachment. A reader who may see only some files, such as the output of a task, must
// also be allowed to see the target of a link.
func (t *Tree) openAttached(virtual, real, rest string) (*os.File, error) {
	if rest != "" && !t.who.SeesAll(rights.AccessSandbox) {
		if target, found := resolve(real, rest); found && target != rest && !t.attachments.Shows(t.who, path.Join(virtual, target)) {
			return nil, fs.ErrPermission
		}
	}
	return openBelow(real, rest)
}

func openBelow(real, rest string) (*os.File, error) {
	if rest == "" {
		return orNotFound(os.OpenFile(real, openFlags, 0))
	}
	root, err := os.OpenRoot(real)
	if err != nil {
		return orNotFound(nil, err)
	}
	defer root.Close()
	file, err := root.OpenFile(rest, openFlags, 0)
	if err == nil || errors.Is(err, fs.ErrNotExist) { // An absolute link causes another error.
		return orNotFound(file, err)
	}
	if inside, found := resolve(real, rest); found {
		return orNotFound(root.OpenFile(inside, openFlags, 0))
	}
	return orNotFound(nil, err)
}

// resolve follows links with absolute targets that lead back into the directory, such as the agent's link from a task's
// ID to its container. os.Root rejects all absolute links. The result is still opened through the root, in case a link
// changes in the meantime.
func resolve(real, rest string) (inside string, found bool) {
	base, err := filepath.EvalSymlinks(real)
	if err != nil {
		return "", false
	}
	target, err := filepath.EvalSymlinks(filepath.Join(base, rest))
	if err != nil {
		return "", false
	}
	inside, err = filepath.Rel(base, target)
	return inside, err == nil && filepath.IsLocal(inside)
}

// orNotFound reports every failure except missing permission as not found, so that paths outside the sandbox stay hidden.
func orNotFound(file *os.File, err error) (*os.File, error) {
	if err == nil || errors.Is(err, fs.ErrPermission) {
		return file, err
	}
	return nil, fmt.Errorf("%w: %w", ErrNotFound, err)
}

// Info is an entry of a directory.
type Info struct {
	// Path is the virtual path.
	Path string
	fs.FileInfo
}

// List lists a directory, sorted by name. Files have no entries.
func (t *Tree) List(virtual string) ([]Info, error) {
	dir, err := t.open(virtual)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	entries, err := dir.ReadDir(-1)
	if err != nil {
		return nil, nil
	}
	list := make([]Info, 0, len(entries))
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil || outputfiles.IsTimesName(entry.Name()) {
			continue // deleted in the meantime, or only for the agent
		}
		at := path.Join(virtual, entry.Name())
		if info.Mode()&fs.ModeSymlink != 0 {
			info = t.follow(at, info)
		}
		if info.Size() > 0 || !t.isCovered(at) {
			list = append(list, Info{at, info})
		}
	}
	slices.SortFunc(list, func(a, b Info) int { return strings.Compare(a.Path, b.Path) })
	return list, nil
}

// isCovered reports whether the container has another file at a virtual path.
func (t *Tree) isCovered(virtual string) bool {
	real, found := t.attachments.Volume(path.Clean("/" + virtual))
	return found && real == ""
}

// follow returns the target of a link, so that a web UI can open it as a directory. If the target doesn't exist or is
// outside of the directory, it returns the link itself.
func (t *Tree) follow(virtual string, link fs.FileInfo) fs.FileInfo {
	target, err := t.open(virtual)
	if err != nil {
		return link
	}
	defer target.Close()
	if info, err := target.Stat(); err == nil {
		return info
	}
	return link
}

// ReadLimit is the maximum size that Read returns: sixteen pages, as in Mesos.
const ReadLimit = 16 * 4096

// Read reads a part of a file. With offset -1, it returns only the size. With length -1, it reads as much as possible.
// at is the offset of the data, or the size of the file for offset -1.
func (t *Tree) Read(virtual string, offset, length int64) (data []byte, at, size int64, err error) {
	file, info, err := t.openFile(virtual)
	if err != nil {
		return nil, 0, 0, err
	}
	defer file.Close()
	size = info.Size()
	if offset < 0 {
		return nil, size, size, nil
	}
	if length < 0 || length > ReadLimit {
		length = ReadLimit
	}
	data = make([]byte, max(0, min(length, size-offset)))
	n, err := file.ReadAt(data, offset)
	if err != nil && err != io.EOF { // the file may have become shorter
		return nil, 0, 0, fmt.Errorf("read %s: %w", virtual, err)
	}
	return data[:n], offset, size, nil
}

// openFile opens a regular file. Reading pipes or devices, which a task can create in its sandbox, could block.
func (t *Tree) openFile(virtual string) (*os.File, fs.FileInfo, error) {
	file, err := t.open(virtual)
	if err != nil {
		return nil, nil, err
	}
	info, err := file.Stat()
	switch {
	case err != nil:
	case info.IsDir():
		err = ErrIsDirectory
	case !info.Mode().IsRegular():
		err = fmt.Errorf("%w: %s is not a regular file", ErrNotFound, virtual)
	default:
		return file, info, nil
	}
	file.Close()
	return nil, nil, err
}

// Join combines attachments. If both contain a path, the first has precedence.
func Join(first, second Attachments) Attachments { return joined{first, second} }

type joined struct{ first, second Attachments }

func (j joined) Attached(virtual string) (string, bool) {
	if real, found := j.first.Attached(virtual); found {
		return real, true
	}
	return j.second.Attached(virtual)
}

func (j joined) Volume(virtual string) (string, bool) {
	if real, found := j.first.Volume(virtual); found {
		return real, true
	}
	return j.second.Volume(virtual)
}

func (j joined) Shows(who rights.Set, virtual string) bool {
	if _, found := j.second.Attached(virtual); found {
		return j.second.Shows(who, virtual)
	}
	return j.first.Shows(who, virtual)
}

func (j joined) All() map[string]string {
	all := map[string]string{}
	maps.Copy(all, j.second.All())
	maps.Copy(all, j.first.All())
	return all
}
