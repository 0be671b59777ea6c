package rotate

import (
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/messages/outputfiles"
)

// times writes the marks of an output.
type times struct {
	fd    int // -1: there is no file
	count int
	next  outputfiles.Mark
	// The shim must not allocate memory for these.
	now    syscall.Timeval
	status syscall.Stat_t
}

// open opens the file, which already exists if the agent has been restarted.
func (t *times) open(folder int, name string) {
	path := terminated(outputfiles.TimesName(name))
	const flags = syscall.O_RDWR | syscall.O_NOFOLLOW | syscall.O_NONBLOCK | syscall.O_CLOEXEC
	open := func(flags uintptr) int {
		fd, _, errno := syscall.Syscall6(syscall.SYS_OPENAT, uintptr(folder), address(path), flags, 0o644, 0, 0)
		if errno != 0 {
			return -1
		}
		return int(fd)
	}
	if t.fd = open(flags); t.fd >= 0 {
		// The folder belongs to the task, which can have created a link to another file.
		if syscall.Fstat(t.fd, &t.status) == nil && t.status.Mode&syscall.S_IFMT == syscall.S_IFREG && t.status.Nlink == 1 {
			t.count = min(int(t.status.Size)/outputfiles.MarkSize, outputfiles.MarkLimit) // The task can have extended it.
			return
		}
		syscall.Close(t.fd)
		syscall.Syscall(syscall.SYS_UNLINKAT, uintptr(folder), address(path), 0)
	}
	t.fd = open(flags | syscall.O_CREAT | syscall.O_EXCL)
}

// mark records the current time for what is about to be written to an open output file.
func (t *times) mark(output int) {
	if t.fd < 0 || syscall.Gettimeofday(&t.now) != nil || int64(t.now.Sec) == t.next.Time || syscall.Fstat(output, &t.status) != nil {
		return
	}
	t.next = outputfiles.Mark{Time: int64(t.now.Sec), Inode: t.status.Ino, Offset: t.status.Size}
	if t.count >= outputfiles.MarkLimit {
		t.thin()
	}
	if t.write(t.count, &t.next) {
		t.count++
	}
}

// thin makes room for new marks. Each pass halves the precision of the previous one.
func (t *times) thin() {
	for precision := int64(outputfiles.MarkLimit / 8); t.count > outputfiles.MarkLimit*7/8; precision /= 2 {
		t.thinTo(precision)
	}
}

// thinTo keeps the marks whose distance from the previous one is more than their age divided by precision. With
// precision 0, it keeps none: a task can have filled the file with any times.
func (t *times) thinTo(precision int64) {
	var moved outputfiles.Mark
	kept, previous := 0, int64(0)
	for i := range t.count {
		if precision == 0 || !t.read(i, &moved) || kept > 0 && moved.Time-previous <= (t.next.Time-moved.Time)/precision {
			continue
		}
		if i == kept || t.write(kept, &moved) {
			kept, previous = kept+1, moved.Time
		}
	}
	t.count = kept
	syscall.Ftruncate(t.fd, int64(kept*outputfiles.MarkSize))
}

func (t *times) read(index int, into *outputfiles.Mark) bool {
	n, err := syscall.Pread(t.fd, unsafe.Slice((*byte)(unsafe.Pointer(into)), outputfiles.MarkSize), int64(index*outputfiles.MarkSize))
	return err == nil && n == outputfiles.MarkSize
}

func (t *times) write(index int, from *outputfiles.Mark) bool {
	n, err := syscall.Pwrite(t.fd, unsafe.Slice((*byte)(unsafe.Pointer(from)), outputfiles.MarkSize), int64(index*outputfiles.MarkSize))
	return err == nil && n == outputfiles.MarkSize
}

func (t *times) close() {
	if t.fd >= 0 {
		syscall.Close(t.fd)
	}
}
