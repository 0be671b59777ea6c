package shim

import (
	"syscall"
	"unsafe"
)

// defaultSlack is the default timer slack of threads, in nanoseconds.
const defaultSlack = 50e3

// closeRange is the number of the system call close_range(2) on all architectures. It exists since Linux 5.9.
const closeRange = 436

// setCloseOnExec sets the close-on-exec flag of all files that the shim has inherited from the agent, except the first
// three, which are replaced with the container's files.
func setCloseOnExec() {
	const closeRangeCloexec = 4 // since Linux 5.11
	syscall.RawSyscall(closeRange, 3, uintptr(^uint32(0)), closeRangeCloexec)
}

// Values of signalAction.handler.
const defaultAction, ignored = 0, 1

// Arguments of rt_sigaction(2).
const lastSignal, maskSize = 64, 8

// signalAction is the kernel's struct sigaction.
type signalAction struct {
	handler, flags, restorer uintptr
	mask                     [2]uint64
}

// resetSignals resets ignored signals to their default action. An agent that was started with nohup, or in the
// background of a script, ignores SIGHUP and SIGINT. Its tasks would inherit this, and couldn't be stopped with these
// signals.
func resetSignals() {
	for signal := uintptr(1); signal <= lastSignal; signal++ {
		var action signalAction
		_, _, errno := syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, signal, 0, uintptr(unsafe.Pointer(&action)), maskSize, 0, 0)
		if errno == 0 && action.handler == ignored {
			setAction(syscall.Signal(signal), defaultAction)
		}
	}
}

// setAction sets the action of a signal to defaultAction or ignored.
func setAction(signal syscall.Signal, handler uintptr) {
	action := signalAction{handler: handler}
	syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(signal), uintptr(unsafe.Pointer(&action)), 0, maskSize, 0, 0)
}

// replaceFile writes a temporary file and renames it to path.
func replaceFile(path string, content []byte) error {
	temporary := path + ".tmp"
	fd, err := syscall.Open(temporary, syscall.O_WRONLY|syscall.O_CREAT|syscall.O_TRUNC|syscall.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}
	err = writeAll(fd, content)
	syscall.Close(fd)
	if err != nil {
		return err
	}
	return syscall.Rename(temporary, path)
}

// changeFile is like replaceFile for content that differs little from the file's. If it is one byte, the file is
// overwritten: readers still get the old or the new content, and it takes neither a new file nor space on the disk.
func changeFile(path string, content []byte) error {
	fd, err := syscall.Open(path, syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		return replaceFile(path, content)
	}
	defer syscall.Close(fd)
	former := make([]byte, len(content)+1)
	if n, _ := syscall.Read(fd, former); n == len(content) && differences(former[:n], content) <= 1 {
		if written, _ := syscall.Pwrite(fd, content, 0); written == n {
			return nil
		}
	}
	return replaceFile(path, content)
}

// differences counts the different bytes in slices of the same length.
func differences(a, b []byte) (n int) {
	for i := range a {
		if a[i] != b[i] {
			n++
		}
	}
	return n
}

func writeAll(fd int, content []byte) error {
	for len(content) > 0 {
		n, err := syscall.Write(fd, content)
		if err != nil && err != syscall.EINTR {
			return err
		}
		content = content[max(n, 0):]
	}
	return nil
}

// readAll reads until the end or the first error. For pipes, both mean the same.
func readAll(fd int) []byte {
	var content []byte
	for {
		content = withRoom(content)
		n, err := syscall.Read(fd, content[len(content):cap(content)])
		if err == syscall.EINTR {
			continue
		}
		if err != nil || n == 0 {
			return content
		}
		content = content[:len(content)+n]
	}
}

// withRoom returns a buffer with free capacity. The first one is enough for most specifications. Unused pages take no
// memory.
func withRoom(buffer []byte) []byte {
	if len(buffer) < cap(buffer) {
		return buffer
	}
	return append(make([]byte, 0, max(2*len(buffer), 64<<10)), buffer...)
}

// receiveAll reads a socket until the end, and returns the data and the received files. The files have the
// close-on-exec flag.
func receiveAll(fd int) (content []byte, files []int) {
	for {
		content = withRoom(content)
		n, received := receive(fd, content[len(content):cap(content)])
		if n == 0 {
			return content, files
		}
		content, files = content[:len(content)+n], append(files, received...)
	}
}

// receive reads once from a socket. It returns 0 at the end or after an error.
func receive(fd int, buffer []byte) (n int, files []int) {
	control := make([]byte, 64)
	for {
		n, controlled, _, _, err := syscall.Recvmsg(fd, buffer, control, syscall.MSG_CMSG_CLOEXEC)
		if err == syscall.EINTR {
			continue
		}
		if err != nil || n == 0 {
			return 0, nil
		}
		messages, _ := syscall.ParseSocketControlMessage(control[:controlled])
		for _, message := range messages {
			received, _ := syscall.ParseUnixRights(&message)
			files = append(files, received...)
		}
		return n, files
	}
}
