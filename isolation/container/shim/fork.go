package shim

import (
	"syscall"
	"unsafe"
)

// Numbers of the system calls for creating a file system before it is mounted. They are the same on all architectures,
// and exist since Linux 5.2.
const (
	moveMount = 429
	fsopen    = 430
	fsconfig  = 431
	fsmount   = 432
)

const (
	fsCreate                       = 6       // of fsconfig
	noSUID, noDevices, noExecution = 2, 4, 8 // of fsmount
)

// Values of the first byte that process 1 sends.
const initReady, notDistinct = 1, 2

// maxPIDDigits is enough for the highest pid_max.
const maxPIDDigits = 8

// maxFrames is more than the size of the stack that a nosplit function can use.
const maxFrames = 2048

// forkInit starts process 1 of a new PID namespace. The process consists only of the code in this function. Starting
// the binary again would take more CPU time than everything else that a container needs, and memory as long as the
// container is running.
//
// The child process is a copy of the shim without a working Go runtime: it has no other threads and no scheduler.
// Therefore it may only make system calls, and its stack can't grow. Package syscall does the same between fork and
// exec.
//
// The process sends one byte to the shim when it ignores signals. With it, it sends a /proc file system, because only
// processes in the namespace can create one. If other processes remain after the first process has exited, it sends a
// second byte. If pause is true, the namespace exists for other containers, and the process waits until they have
// terminated. If confine is true, the process gives up its capabilities and the host's files. If distinct is true, it first
// reads the ID after which the namespace continues; only processes in the namespace can set it.
//
//go:norace
//go:nosplit
//go:noinline
func forkInit(socket uintptr, pause, confine, distinct bool) (pid uintptr, errno syscall.Errno) {
	action, letter := signalAction{handler: ignored}, [1]byte{initReady}
	fileSystem := [5]byte{'p', 'r', 'o', 'c'}
	part := syscall.Iovec{Base: &letter[0], Len: 1}
	file := struct {
		header syscall.Cmsghdr
		number int32
	}{header: syscall.Cmsghdr{Level: syscall.SOL_SOCKET, Type: syscall.SCM_RIGHTS, Len: syscall.SizeofCmsghdr + 4}}
	greeting := syscall.Msghdr{Iov: &part, Iovlen: 1}
	page := uintptr(syscall.Getpagesize())
	// The child inherits the runtime's signal handlers, which wouldn't work. Block all signals until they are removed.
	const setMask = 2
	all, former := ^uint64(0), uint64(0)
	syscall.RawSyscall6(syscall.SYS_RT_SIGPROCMASK, setMask, uintptr(unsafe.Pointer(&all)), uintptr(unsafe.Pointer(&former)), maskSize, 0, 0)
	pid, _, errno = syscall.RawSyscall6(syscall.SYS_CLONE, syscall.CLONE_NEWPID|uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0)
	if errno != 0 || pid != 0 {
		syscall.RawSyscall6(syscall.SYS_RT_SIGPROCMASK, setMask, uintptr(unsafe.Pointer(&former)), 0, maskSize, 0, 0)
		return pid, errno
	}
	// Ignore all signals that processes of the container send. If SIGCHLD is ignored, the kernel reaps the child
	// processes.
	for signal := uintptr(1); signal <= lastSignal; signal++ {
		syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, signal, uintptr(unsafe.Pointer(&action)), 0, maskSize, 0, 0)
	}
	// Otherwise the shim's files would stay open and locked.
	syscall.RawSyscall(syscall.SYS_DUP3, socket, fdShim, 0)
	if _, _, errno = syscall.RawSyscall(closeRange, fdShim+1, uintptr(^uint32(0)), 0); errno != 0 {
		for fd := uintptr(fdShim + 1); fd < 1024; fd++ { // A shim opens fewer files.
			syscall.RawSyscall(syscall.SYS_CLOSE, fd, 0, 0)
		}
	}
	if context, _, errno := syscall.RawSyscall(fsopen, uintptr(unsafe.Pointer(&fileSystem)), 0, 0); errno == 0 {
		syscall.RawSyscall6(fsconfig, context, fsCreate, 0, 0, 0, 0)
		if proc, _, errno := syscall.RawSyscall(fsmount, context, 0, noSUID|noDevices|noExecution); errno == 0 {
			file.number = int32(proc)
			greeting.Control, greeting.Controllen = (*byte)(unsafe.Pointer(&file)), file.header.Len
		}
	}
	if distinct {
		var digits [maxPIDDigits]byte
		n, _, _ := syscall.RawSyscall(syscall.SYS_READ, fdShim, uintptr(unsafe.Pointer(&digits)), maxPIDDigits)
		path := "/proc/sys/kernel/ns_last_pid\x00"
		if greeting.Control != nil { // The host's /proc/sys can be read-only.
			path = "sys/kernel/ns_last_pid\x00"
		}
		setting, _, _ := syscall.RawSyscall(syscall.SYS_OPENAT, uintptr(file.number), uintptr(unsafe.Pointer(unsafe.StringData(path))), syscall.O_WRONLY)
		if _, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, setting, uintptr(unsafe.Pointer(&digits)), n); errno != 0 {
			letter[0] = notDistinct
		}
		syscall.RawSyscall(syscall.SYS_CLOSE, setting, 0, 0)
	}
	if confine {
		// The container's root could otherwise use the process, and reach the host's files through /proc/1/root.
		syscall.RawSyscall(syscall.SYS_CHDIR, uintptr(unsafe.Pointer(unsafe.StringData("/proc/self/fdinfo\x00"))), 0, 0)
		syscall.RawSyscall(syscall.SYS_CHROOT, uintptr(unsafe.Pointer(unsafe.StringData(".\x00"))), 0, 0)
		syscall.RawSyscall(syscall.SYS_PRCTL, prSetDumpable, 0, 0)
		for capability := uintptr(0); capability <= lastCapability; capability++ {
			syscall.RawSyscall(syscall.SYS_PRCTL, prDropBounding, capability, 0)
		}
		header, none := capabilityHeader{version: capabilityVersion}, capabilitySets{}
		syscall.RawSyscall(syscall.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&none)), 0)
	}
	syscall.RawSyscall(syscall.SYS_SENDMSG, fdShim, uintptr(unsafe.Pointer(&greeting)), 0)
	syscall.RawSyscall(syscall.SYS_CLOSE, fdShim+1, 0, 0)
	syscall.RawSyscall(syscall.SYS_CLOSE, fdShim+2, 0, 0)
	// Free the copy of the shim's memory, except the stack frames that are in use. This saves 0.3 MB.
	if frame := uintptr(unsafe.Pointer(&page)); !hasLibc {
		syscall.RawSyscall(syscall.SYS_MADVISE, 0, (frame-maxFrames)&^(page-1), syscall.MADV_DONTNEED)
		syscall.RawSyscall(syscall.SYS_MADVISE, (frame+maxFrames+page)&^(page-1), ^uintptr(0)>>2, syscall.MADV_DONTNEED)
	}
	for { // until the shim shuts down the socket
		n, _, errno := syscall.RawSyscall(syscall.SYS_READ, fdShim, uintptr(unsafe.Pointer(&letter)), 1)
		if n == 0 || errno != 0 && errno != syscall.EINTR {
			break
		}
	}
	everybody := ^uintptr(0)
	for moment := (syscall.Timespec{Nsec: 10e6}); pause; {
		if _, _, errno := syscall.RawSyscall(syscall.SYS_KILL, everybody, 0, 0); errno == syscall.ESRCH {
			break
		}
		syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&moment)), 0, 0)
	}
	if _, _, errno := syscall.RawSyscall6(syscall.SYS_WAIT4, everybody, 0, syscall.WNOHANG, 0, 0, 0); errno == 0 {
		syscall.RawSyscall(syscall.SYS_WRITE, fdShim, uintptr(unsafe.Pointer(&letter)), 1)
		syscall.RawSyscall6(syscall.SYS_WAIT4, everybody, 0, 0, 0, 0, 0) // Returns after all processes have exited.
	}
	for {
		syscall.RawSyscall(syscall.SYS_EXIT_GROUP, 0, 0, 0)
	}
}
