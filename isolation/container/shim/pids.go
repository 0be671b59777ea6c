package shim

import (
	"errors"
	"runtime"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// Process 1 of a PID namespace is special: it must reap orphans, it ignores signals without a handler, and all other
// processes are killed when it exits. Ordinary commands are not prepared for this. Therefore a container with a PID
// namespace has a separate init process, which is a sibling of the command. The command handles signals as usual, and
// its parent, the shim, gets the exit status. Programs of images can expect to be process 1 (Spec.FirstIsInit); then
// there is no such process.
//
//	shim                                     init (process 1)                  first process
//	fork into a new PID namespace      ->
//	                                   <-    ready: signals are ignored; sends a /proc
//	fork into the same namespace       ----------------------------------->    execute the command
//	report the container, wait               the kernel reaps orphans    <-    exits
//	shut down the socket               ->    check for remaining processes
//	                                   <-    report them, and wait until they have exited
//	                                   <-    exit

// fdShim is the file descriptor of the socket in the init process.
const fdShim = 0

// pids is the PID namespace of a container. The zero value means the shim's namespace.
type pids struct {
	namespace int // file descriptor of the namespace, or 0
	init      int // ID of process 1, or 0 if another container started it
	channel   int // file descriptor of the socket to process 1
	proc      int // file descriptor of an unmounted /proc file system of the namespace, or 0
	// shared means that the namespace belongs to another container.
	shared bool
}

// enterPIDs opens or creates the container's PID namespace.
func (s *Spec) enterPIDs() (pids, error) {
	for _, path := range s.Enter {
		fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
		if err != nil {
			return pids{}, errors.New("open namespace " + path + ": " + err.Error())
		}
		if namespaceType(fd) == syscall.CLONE_NEWPID {
			return pids{namespace: fd, shared: true}, nil
		}
		syscall.Close(fd)
	}
	if s.Namespaces&syscall.CLONE_NEWPID == 0 || s.FirstIsInit {
		return pids{}, nil
	}
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return pids{}, err
	}
	// Process 1 belongs to the shim's session. The container's first process leads its own session, which distinguishes
	// it.
	runtime.LockOSThread() // forkInit blocks signals for this thread only.
	pid, errno := forkInit(uintptr(ends[1]), s.Path == "", s.Rights.Bounding != nil, s.DistinctPIDs)
	runtime.UnlockOSThread()
	syscall.Close(ends[1])
	if errno != 0 {
		syscall.Close(ends[0])
		return pids{}, errors.New("start process 1 of a PID namespace: " + errno.Error())
	}
	namespace, err := syscall.Open("/proc/"+plain.Int(int(pid))+"/ns/pid", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		syscall.Close(ends[0])
		return pids{}, err
	}
	p := pids{namespace: namespace, init: int(pid), channel: ends[0]}
	if s.DistinctPIDs {
		writeAll(p.channel, []byte(plain.Uint(firstPID(uint64(pid), pidLimit())-1)))
	}
	greeting := make([]byte, 1)
	if _, files := receive(p.channel, greeting); len(files) > 0 {
		p.proc = files[0]
	}
	if greeting[0] == notDistinct {
		writeAll(s.standard[2], []byte("warning: other tasks on this host have the same process IDs, because kernel.ns_last_pid can't be set\n"))
	}
	return p, nil
}

// reservedPIDs is the ID at which Linux continues when it has reached its limit.
const reservedPIDs = 300

// firstPID returns the ID of the command in a new namespace. init is the ID that the namespace's process 1 has on the host. Different
// values of init give different results. The command's descendants get the following IDs, so the results should be far apart.
// Multiples of the golden ratio achieve this: with 4 million IDs, values of init that are up to 100 apart give results that differ by
// more than 10,000.
func firstPID(init, limit uint64) uint64 {
	count := limit - reservedPIDs
	step := count * 618_033_989 / 1e9
	for commonDivisor(step, count) != 1 {
		step++
	}
	return reservedPIDs + init*step%count
}

func commonDivisor(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// pidLimit returns kernel.pid_max, or its default.
func pidLimit() uint64 {
	if fd, err := syscall.Open("/proc/sys/kernel/pid_max", syscall.O_RDONLY|syscall.O_CLOEXEC, 0); err == nil {
		defer syscall.Close(fd)
		digits := make([]byte, maxPIDDigits)
		n, _ := syscall.Read(fd, digits)
		if limit, err := plain.ParseUint(view(digits[:max(n-1, 0)]), 10); err == nil {
			return limit
		}
	}
	return 32768
}

// fork calls start. Its child process is created in the namespace.
func (p pids) fork(start func() (int, error)) (int, error) {
	if p.namespace == 0 {
		return start()
	}
	// The change affects only children of this thread. Until it is reverted, the thread can't start other threads. The
	// runtime doesn't use locked threads for this.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := syscall.Open("/proc/self/ns/pid", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	defer syscall.Close(own)
	if err := p.enter(); err != nil {
		return 0, err
	}
	defer enterNamespace(own, syscall.CLONE_NEWPID)
	return start()
}

// enter sets the namespace for future child processes of this thread.
func (p pids) enter() error {
	if p.namespace == 0 {
		return nil
	}
	if err := enterNamespace(p.namespace, syscall.CLONE_NEWPID); err != nil {
		return errors.New("join the PID namespace: " + err.Error())
	}
	return nil
}

// close closes the files that are only needed to start the container.
func (p *pids) close() {
	for _, fd := range []*int{&p.namespace, &p.proc} {
		if *fd != 0 {
			syscall.Close(*fd)
			*fd = 0
		}
	}
}

// startPause creates a PID namespace that contains only process 1, which is also the container's first process. The
// namespace exists until it is killed.
func (s *Spec) startPause() (pid int, err error) {
	if s.pids, err = s.enterPIDs(); err != nil {
		return 0, err
	}
	s.pids.close()
	if s.pids.init == 0 {
		return 0, errMalformedSpec
	}
	return s.pids.init, nil
}

// release lets process 1 exit as soon as the namespace contains no other processes.
func (p pids) release() { syscall.Shutdown(p.channel, syscall.SHUT_WR) }

// leave notifies process 1 that the first process has exited. It returns when process 1 has exited or has reported
// remaining processes.
func (p pids) leave() {
	if p.init == 0 {
		return
	}
	p.release()
	if said, _ := receive(p.channel, make([]byte, 1)); said == 0 {
		for {
			if _, err := syscall.Wait4(p.init, nil, 0, nil); err != syscall.EINTR {
				break
			}
		}
	}
	syscall.Close(p.channel)
}

// namespaceType returns the CLONE_NEW… flag of an open namespace, or 0 for other files.
func namespaceType(fd int) uintptr {
	const getType = 0xb703 // NS_GET_NSTYPE
	kind, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), getType, 0)
	if errno != 0 {
		return 0
	}
	return kind
}

// enterNamespace moves this thread to an open namespace. A PID namespace applies only to its future child processes.
func enterNamespace(fd int, kind uintptr) error {
	_, _, errno := syscall.RawSyscall(setns, uintptr(fd), kind, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// enterNamespaces moves this process to the namespaces in Enter. The mount namespace is last, because the paths refer
// to the host.
func (s *Spec) enterNamespaces() error {
	mounts := -1
	for _, path := range s.Enter {
		fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
		if err != nil {
			return errors.New(path + ": " + err.Error())
		}
		switch kind := namespaceType(fd); kind {
		case syscall.CLONE_NEWPID: // The process was created in this namespace.
		case syscall.CLONE_NEWNS:
			mounts = fd
			continue
		default:
			if err := enterNamespace(fd, kind); err != nil {
				return errors.New(path + ": " + err.Error())
			}
		}
		syscall.Close(fd)
	}
	if mounts < 0 {
		return nil
	}
	defer syscall.Close(mounts)
	// The threads of a process share their root directory, and therefore can't join another mount namespace separately.
	if err := syscall.Unshare(syscall.CLONE_FS); err != nil {
		return err
	}
	return enterNamespace(mounts, syscall.CLONE_NEWNS)
}
