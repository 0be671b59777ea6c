package inroot

import (
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

const (
	maxLinks = 40  // as in the kernel
	maxDepth = 256 // Each directory of the path takes a descriptor.
	maxPath  = 4096
)

// walk does the work of openat2(2) one name at a time, and can create missing files. The kernel never sees ".." and follows
// no link: walk returns to the descriptor of the previous directory, and continues with the text of a link.
func walk(root int, path string, how How) (int, error) {
	w := walker{root: root, how: how}
	defer w.returnTo(0)
	if err := w.begin(path); err != nil {
		return -1, err
	}
	for w.rest != "" {
		if err := w.step(); err != nil {
			return -1, err
		}
	}
	if len(w.opened) == 0 {
		return openName(root, ".")
	}
	last := w.current()
	w.opened = w.opened[:len(w.opened)-1]
	return last, nil
}

type walker struct {
	root   int
	how    How
	opened []int  // the files from below root to the current one
	rest   string // the path from the current file
	links  int
}

func (w *walker) current() int {
	if len(w.opened) == 0 {
		return w.root
	}
	return w.opened[len(w.opened)-1]
}

func (w *walker) returnTo(depth int) {
	for _, fd := range w.opened[depth:] {
		syscall.Close(fd)
	}
	w.opened = w.opened[:depth]
}

// begin puts a path before the rest, which is empty or starts with a slash.
func (w *walker) begin(path string) error {
	if path != "" && path[0] == '/' {
		if w.how.Links == Beneath {
			return ErrOutside
		}
		w.returnTo(0)
	}
	w.rest = path + w.rest
	return nil
}

// step resolves the next name.
func (w *walker) step() error {
	end := plain.Index(w.rest, '/')
	if end == 0 {
		w.rest = w.rest[1:]
		return nil
	}
	if end < 0 {
		end = len(w.rest)
	}
	name := w.rest[:end]
	w.rest = w.rest[end:]
	switch {
	case name == ".":
		return nil
	case name == ".." && len(w.opened) == 0 && w.how.Links == Beneath:
		return ErrOutside
	case name == "..":
		w.returnTo(max(0, len(w.opened)-1))
		return nil
	case len(w.opened) == maxDepth:
		return syscall.ENAMETOOLONG
	}
	fd, err := w.openOrCreate(name)
	if err != nil {
		return err
	}
	w.opened = append(w.opened, fd)
	var status syscall.Stat_t
	if err := syscall.Fstat(fd, &status); err != nil {
		return err
	}
	switch kind := status.Mode & syscall.S_IFMT; {
	case kind == syscall.S_IFLNK:
		return w.follow()
	case kind != syscall.S_IFDIR && w.rest != "":
		return syscall.ENOTDIR
	}
	return nil
}

func (w *walker) openOrCreate(name string) (int, error) {
	fd, err := openName(w.current(), name)
	if err != syscall.ENOENT || w.how.Create == Nothing {
		return fd, err
	}
	if w.how.Create == File && w.rest == "" { // Neither call follows a link.
		err = syscall.Mknodat(w.current(), name, syscall.S_IFREG|0o644, 0)
	} else {
		err = syscall.Mkdirat(w.current(), name, 0o755)
	}
	if err != nil && err != syscall.EEXIST {
		return -1, err
	}
	return openName(w.current(), name)
}

// follow replaces the current file, which is a link, with its text.
func (w *walker) follow() error {
	if w.how.Links == Refuse {
		return ErrLink
	}
	if w.links++; w.links > maxLinks {
		return syscall.ELOOP
	}
	var text [maxPath]byte
	empty := [1]byte{}
	n, _, errno := syscall.Syscall6(syscall.SYS_READLINKAT, uintptr(w.current()), uintptr(unsafe.Pointer(&empty)), uintptr(unsafe.Pointer(&text)), maxPath, 0, 0)
	if errno != 0 {
		return errno
	}
	w.returnTo(len(w.opened) - 1)
	return w.begin(string(text[:n]))
}

func openName(directory int, name string) (int, error) {
	for {
		if fd, err := syscall.Openat(directory, name, pathOnly|syscall.O_NOFOLLOW, 0); err != syscall.EINTR {
			return fd, err
		}
	}
}
