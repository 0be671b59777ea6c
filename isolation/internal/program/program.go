// Package program opens the running program for processes that enter a container. Such a process can be made to execute
// /proc/self/exe, by a script of the image that names it as its interpreter. The container's root could then keep the file
// open, and overwrite it on the host when no process runs it (CVE-2019-5736 of runc). The shim uses this package.
package program

import (
	"syscall"
	"unsafe"
)

const self = "/proc/self/exe"

// ShimName is the name of the program in the process list while it runs as a shim.
const ShimName = "troupe-shim"

// Open returns a descriptor of the program that can be executed. It is on a read-only mount of its own, unless the file was
// deleted, this process can't mount, or Linux is older than 5.12.
func Open() (fd int, err error) {
	if fd, ok := openReadOnly(); ok {
		return fd, nil
	}
	const pathOnly = 0x200000
	return syscall.Open(self, pathOnly|syscall.O_CLOEXEC, 0)
}

// openReadOnly uses the program's path, because its own mount can belong to another namespace, and then can't be cloned.
func openReadOnly() (fd int, ok bool) {
	const openTree, clone, mountSetattr, atEmptyPath, readOnly = 428, 0x1, 442, 0x1000, 0x1
	var path [4096]byte
	if _, err := syscall.Readlink(self, path[:len(path)-1]); err != nil {
		return -1, false
	}
	tree, _, errno := syscall.Syscall(openTree, 0, uintptr(unsafe.Pointer(&path)), clone|syscall.O_CLOEXEC)
	if errno != 0 {
		return -1, false
	}
	empty, attributes := [1]byte{}, struct{ set, clear, propagation, userns uint64 }{set: readOnly}
	_, _, errno = syscall.Syscall6(mountSetattr, tree, uintptr(unsafe.Pointer(&empty)), atEmptyPath, uintptr(unsafe.Pointer(&attributes)), unsafe.Sizeof(attributes), 0)
	var running, opened syscall.Stat_t
	if errno != 0 || syscall.Stat(self, &running) != nil || syscall.Fstat(int(tree), &opened) != nil || running.Dev != opened.Dev || running.Ino != opened.Ino {
		syscall.Close(int(tree))
		return -1, false
	}
	return int(tree), true
}
