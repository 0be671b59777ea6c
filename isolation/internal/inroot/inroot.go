// Package inroot resolves paths in a folder whose content a task or an image controls: the root of a container, a volume or
// a sandbox. The result is a file descriptor, so a link that is exchanged afterwards has no effect.
//
//	target, err := inroot.Open(root, "/var/run/secrets/db", inroot.How{Create: inroot.File})
//	syscall.Mount(source, inroot.Path(target), "", syscall.MS_BIND, "")
//
// Neither ".." nor a symbolic link leads out of the folder, even while other processes change it. The links in /proc to the
// open files and directories of processes don't either.
//
// The shim uses this package, so it can import almost nothing. That excludes github.com/cyphar/filepath-securejoin. Package
// taskfiles provides the results as types of package os.
package inroot

import (
	"errors"
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// How contains the options of Open.
type How struct {
	Links  Links
	Create Kind
}

// Links determines the meaning of symbolic links.
type Links int

const (
	// Follow resolves links as for a process whose root directory is the folder.
	Follow Links = iota
	// Beneath follows relative links. Absolute paths, and those that would leave the folder, fail with ErrOutside.
	Beneath
	// Refuse fails with ErrLink at the first link.
	Refuse
)

// Kind is the kind of file that Open creates if it is missing, together with its parent directories. For a dangling link,
// it creates the destination. The modes are 0755 and 0644, without the umask.
type Kind int

const (
	Nothing Kind = iota
	Directory
	File
)

var (
	ErrLink    = errors.New("the path contains a symbolic link, which isn't followed here")
	ErrOutside = errors.New("the path leads out of its folder")
)

// pathOnly are the flags of descriptors that only identify a file (O_PATH). Opening them has no effect on devices and pipes.
const pathOnly = 0x200000 | syscall.O_CLOEXEC

// Open returns a descriptor that identifies the file at a path in the open directory root. The caller must close it.
func Open(root int, path string, how How) (fd int, err error) {
	if path == "" {
		path = "."
	}
	fd, err = openat2(root, path, how.Links)
	switch {
	case err == syscall.ENOSYS, err == syscall.EPERM: // Linux before 5.6, or a seccomp filter that doesn't know the call
	case err == syscall.EAGAIN: // Any rename or mount on the host can interrupt a path with "..".
	case err == syscall.ENOENT && how.Create != Nothing:
	case err == syscall.ELOOP && how.Links == Refuse:
		return -1, ErrLink
	case err == syscall.EXDEV:
		return -1, ErrOutside
	default:
		return fd, err
	}
	return walk(root, path, how)
}

// OpenIn is like Open for a folder with a path that tasks can't change.
func OpenIn(folder, path string, how How) (fd int, err error) {
	root, err := syscall.Open(folder, pathOnly|syscall.O_DIRECTORY, 0)
	if err != nil {
		return -1, err
	}
	defer syscall.Close(root)
	return Open(root, path, how)
}

// Path returns a path for system calls that accept no descriptor. It requires the host's /proc.
func Path(fd int) string { return "/proc/self/fd/" + plain.Int(fd) }

func openat2(root int, path string, links Links) (int, error) {
	const number, noMagicLinks, noSymlinks, beneath, inRoot = 437, 0x2, 0x4, 0x8, 0x10
	name, err := syscall.BytePtrFromString(path)
	if err != nil {
		return -1, err
	}
	resolve := [...]uint64{Follow: inRoot, Beneath: beneath, Refuse: inRoot | noSymlinks}[links]
	how := struct{ flags, mode, resolve uint64 }{flags: pathOnly, resolve: resolve | noMagicLinks}
	for {
		fd, _, errno := syscall.Syscall6(number, uintptr(root), uintptr(unsafe.Pointer(name)), uintptr(unsafe.Pointer(&how)), unsafe.Sizeof(how), 0, 0)
		if errno == 0 {
			return int(fd), nil
		}
		if errno != syscall.EINTR {
			return -1, errno
		}
	}
}
