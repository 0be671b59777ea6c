// Package rotate writes the output of tasks to files of limited size. When the file stdout is full, it becomes
// stdout.1, stdout.1 becomes stdout.2, and so on. The oldest file is removed.
//
// Shims import this package, which therefore imports almost nothing; see package shim. It also allocates no memory
// after New, because shims run without garbage collection.
package rotate

import (
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// Limits are the limits of an output file.
type Limits struct {
	// Size is the maximum size of each file in bytes. If it is 0, the file is never rotated.
	Size int
	// Files is the maximum number of files, including the current one; at most outputfiles.MaxFiles.
	Files int
}

// File is an output file that is rotated.
type File struct {
	limits Limits
	folder int
	fd     int
	// written is the size of the current file. It is 0 after a failed rotation, so that the next attempt follows after
	// another limits.Size bytes.
	written int
	midLine bool
	// names are the names of all files as C strings, newest first. The new file is called fresh until it replaces the
	// current one.
	names []*byte
	fresh *byte
	times times
}

// New returns a File that continues an open file with the given name in a folder. The file must be open for appending.
// Close closes both descriptors.
func New(folder, fd int, name string, limits Limits) *File {
	f := &File{limits: limits, folder: folder, fd: fd, fresh: terminated(name + ".0")}
	f.names = append(f.names, terminated(name))
	for n := 1; n < limits.Files; n++ {
		f.names = append(f.names, terminated(name+"."+plain.Int(n)))
	}
	var status syscall.Stat_t
	if syscall.Fstat(fd, &status) == nil {
		f.written = int(status.Size)
	}
	f.times.open(folder, name)
	return f
}

func terminated(name string) *byte { return &append([]byte(name), 0)[0] }

// Close closes the file and its folder.
func (f *File) Close() {
	f.times.close()
	syscall.Close(f.fd)
	syscall.Close(f.folder)
}

// Write appends output. If the disk is full, the output is lost, because the task must not wait for space. A line is
// split between two files only if it is longer than a file, or if its beginning was written by an earlier call.
func (f *File) Write(content []byte) {
	for f.limits.Size > 0 && f.written+len(content) > f.limits.Size {
		room := max(f.limits.Size-f.written, 0)
		end := min(room, len(content))
		for end > 0 && content[end-1] != '\n' {
			end--
		}
		if end == 0 && (f.midLine || len(content) > f.limits.Size) {
			end = room
		}
		f.append(content[:end])
		content = content[end:]
		f.written = 0
		f.rotate()
	}
	f.append(content)
}

func (f *File) append(content []byte) {
	if len(content) > 0 {
		f.midLine = content[len(content)-1] != '\n'
		f.times.mark(f.fd)
	}
	for len(content) > 0 {
		n, err := syscall.Write(f.fd, content)
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			return
		}
		f.written += n
		content = content[n:]
	}
}

// rotate replaces the current file with an empty one. A file with the current name exists at all times. If this fails,
// the current file continues to grow.
func (f *File) rotate() {
	f.unlink(f.fresh)
	fd, ok := f.create()
	if !ok {
		return
	}
	last := len(f.names) - 1
	if last > 0 {
		f.unlink(f.names[last])
		for n := last; n > 1; n-- {
			f.rename(f.names[n-1], f.names[n])
		}
		if !f.link(f.names[0], f.names[1]) { // Some file systems don't support hard links.
			f.rename(f.names[0], f.names[1])
		}
	}
	if !f.rename(f.fresh, f.names[0]) {
		syscall.Close(fd)
		return
	}
	syscall.Close(f.fd)
	f.fd = fd
}

// create creates the new file with the owner and mode of the current one. The folder belongs to the task, which can
// have placed a link there.
func (f *File) create() (fd int, ok bool) {
	var status syscall.Stat_t
	if err := syscall.Fstat(f.fd, &status); err != nil {
		return 0, false
	}
	const flags = syscall.O_WRONLY | syscall.O_APPEND | syscall.O_CREAT | syscall.O_EXCL | syscall.O_NOFOLLOW | syscall.O_CLOEXEC
	opened, _, errno := syscall.Syscall6(syscall.SYS_OPENAT, uintptr(f.folder), address(f.fresh), flags, 0o600, 0, 0)
	if errno != 0 {
		return 0, false
	}
	fd = int(opened)
	if syscall.Fchown(fd, int(status.Uid), int(status.Gid)) != nil || syscall.Fchmod(fd, status.Mode&0o777) != nil {
		syscall.Close(fd)
		return 0, false
	}
	return fd, true
}

func (f *File) unlink(name *byte) {
	syscall.Syscall(syscall.SYS_UNLINKAT, uintptr(f.folder), address(name), 0)
}

func (f *File) rename(from, to *byte) bool {
	_, _, errno := syscall.Syscall6(syscall.SYS_RENAMEAT, uintptr(f.folder), address(from), uintptr(f.folder), address(to), 0, 0)
	return errno == 0
}

func (f *File) link(from, to *byte) bool {
	_, _, errno := syscall.Syscall6(syscall.SYS_LINKAT, uintptr(f.folder), address(from), uintptr(f.folder), address(to), 0, 0)
	return errno == 0
}

// address returns the address of a name, which File keeps reachable.
func address(name *byte) uintptr { return uintptr(unsafe.Pointer(name)) }
