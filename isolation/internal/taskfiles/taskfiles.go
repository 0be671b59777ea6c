// Package taskfiles opens files in the roots, volumes and sandboxes of containers for the agent. All paths are resolved by
// package inroot.
//
//	sandbox, err := taskfiles.OpenSandbox(order.GetSandbox())
//	passwd, err := taskfiles.OpenRegular(layer, "/etc/passwd", inroot.Follow)
//
// The first argument of the functions is a folder with a path that tasks can't change. For work on many files, they return
// an os.Root, which can't leave its directory either.
package taskfiles

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/inroot"
)

// Find returns a file that only identifies what is at a path. It can't be read or changed, but is a start for Path.
func Find(folder, path string, how inroot.How) (*os.File, error) {
	fd, err := inroot.OpenIn(folder, path, how)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

// Path returns a path of an open file that tasks can't change. It is valid until the file is closed.
func Path(file *os.File) string { return inroot.Path(int(file.Fd())) }

// OpenDirectory opens a directory for reading, and for changes of its owner and mode.
func OpenDirectory(folder, path string, how inroot.How) (*os.File, error) {
	found, err := Find(folder, path, how)
	if err != nil {
		return nil, err
	}
	defer found.Close()
	return reopen(found, syscall.O_DIRECTORY)
}

// OpenRegular opens a regular file for reading. It doesn't open pipes, which would block, and devices, which would be the
// host's. Neither does it open the files of the kernel, whose content depends on the privileges of the reader.
func OpenRegular(folder, path string, links inroot.Links) (*os.File, error) {
	found, err := Find(folder, path, inroot.How{Links: links})
	if err != nil {
		return nil, err
	}
	defer found.Close()
	var system syscall.Statfs_t
	info, err := found.Stat()
	if err := errors.Join(err, syscall.Fstatfs(int(found.Fd()), &system)); err != nil {
		return nil, err
	}
	const proc, sysfs = 0x9fa0, 0x62656572
	if !info.Mode().IsRegular() || system.Type == proc || system.Type == sysfs {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return reopen(found, syscall.O_NONBLOCK) // A lease of a task must not block the agent.
}

func reopen(found *os.File, flags int) (*os.File, error) {
	fd, err := syscall.Open(Path(found), flags|syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: found.Name(), Err: err}
	}
	return os.NewFile(uintptr(fd), found.Name()), nil
}

// OpenRoot opens a directory for work on the files in it.
func OpenRoot(folder, path string, links inroot.Links) (*os.Root, error) {
	directory, err := OpenDirectory(folder, path, inroot.How{Links: links})
	if err != nil {
		return nil, err
	}
	defer directory.Close()
	return os.OpenRoot(Path(directory))
}

// Outermost splits the path of a sandbox. The sandbox of a nested container is at containers/ID in that of its parent, whose
// tasks can replace both names with links. For other sandboxes, nested is ".".
func Outermost(sandbox string) (outermost, nested string) {
	outermost, nested = filepath.Clean(sandbox), "."
	for parent := filepath.Dir(outermost); filepath.Base(parent) == "containers"; parent = filepath.Dir(outermost) {
		outermost, nested = filepath.Dir(parent), filepath.Join("containers", filepath.Base(outermost), nested)
	}
	return outermost, nested
}

// OpenSandboxDirectory is like OpenDirectory for the sandbox of any container.
func OpenSandboxDirectory(sandbox string) (*os.File, error) {
	if sandbox == "" {
		return nil, fmt.Errorf("the container's sandbox is unknown: %w", os.ErrNotExist)
	}
	outermost, nested := Outermost(sandbox)
	directory, err := OpenDirectory(outermost, nested, inroot.How{Links: inroot.Refuse})
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		failed.Path = sandbox
	}
	return directory, err
}

// OpenSandbox is like OpenRoot for the sandbox of any container. The name of the result is the sandbox's path.
func OpenSandbox(sandbox string) (*os.Root, error) {
	if _, nested := Outermost(sandbox); nested == "." {
		return os.OpenRoot(sandbox)
	}
	directory, err := OpenSandboxDirectory(sandbox)
	if err != nil {
		return nil, err
	}
	defer directory.Close()
	root, err := os.OpenRoot(sandbox + "/") // The slash keeps it from opening anything but a directory.
	if err != nil {
		return nil, err
	}
	resolved, _ := directory.Stat()
	if opened, _ := root.Stat("."); !os.SameFile(resolved, opened) {
		root.Close()
		return nil, fmt.Errorf("the sandbox %s was replaced", sandbox)
	}
	return root, nil
}
