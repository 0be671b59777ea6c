package shim

import (
	"runtime"
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/internal/plain"
	"github.com/troupe-project/troupe/isolation/process"
)

// The shim keeps Spec.Memo in a file that exists only in memory, at a file descriptor with a fixed number.

// fdMemo is above the numbers of the shim's other files. Shims of older versions don't use it.
const fdMemo = 63

// keepMemo returns the file descriptor, or -1 if there is no memo.
func (s *Spec) keepMemo() (int, error) {
	if s.Memo == "" {
		return -1, nil
	}
	const closeOnExec = 1
	fd, _, errno := syscall.RawSyscall(memfdCreate(), uintptr(unsafe.Pointer(unsafe.StringData("memo\x00"))), closeOnExec, 0)
	if errno != 0 {
		return -1, errno
	}
	defer syscall.Close(int(fd))
	if err := writeAll(int(fd), []byte(s.Memo)); err != nil {
		return -1, err
	}
	return fdMemo, syscall.Dup3(int(fd), fdMemo, syscall.O_CLOEXEC)
}

// memfdCreate returns the number of the system call, which package syscall has only for some processors.
func memfdCreate() uintptr {
	switch runtime.GOARCH {
	case "amd64":
		return 319
	case "386":
		return 356
	case "arm":
		return 385
	case "ppc64le":
		return 360
	case "s390x":
		return 350
	}
	return 279 // in the generic table of arm64 and newer processors
}

// ReadMemo returns the Memo of the container that a shim is running, or nil if there is none.
func ReadMemo(shimPID int) []byte {
	path, target := "/proc/"+plain.Int(shimPID)+"/fd/"+plain.Int(fdMemo), make([]byte, 32)
	if n, err := syscall.Readlink(path, target); err != nil || string(target[:n]) != "/memfd:memo (deleted)" {
		return nil
	}
	content, _ := process.ReadFile(path)
	return content
}
