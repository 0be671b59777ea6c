package shim

import (
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/process"
)

// If the program of an image is process 1, it inherits all orphans of its PID namespace, and usually doesn't reap them.
// Health checks and debug sessions would fill the container with zombies. The kernel accepts only a subreaper in the same
// namespace, so the process of setup.go stays there as the command's parent:
//
//	agent or shim                       subreaper                               command
//	                                    fork and exec                     ->
//	signals                       ------------------------------------------>
//	                                    reap orphans                      <-    exits
//	                                    stop and reap remaining processes
//	                              <-    exit with the status of the command
//
// The subreaper itself must not be killed, because its children would become zombies. With Spec.DieWithParent, it stops
// the command when the other end of fdSetupFailed is closed.

// runBelowSubreaper runs the command as a child of this process. It returns only if the command wasn't executed.
func (s *Spec) runBelowSubreaper() error {
	prctl(prSetDumpable, 0, 0) // The container's processes must not reach the agent's binary through /proc.
	prctl(prSetChildSubreaper, 1, 0)
	exited := -1
	command, err := syscall.ForkExec(s.Path, s.Arguments, &syscall.ProcAttr{
		Env: s.Environment, Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setsid: true, Setctty: s.Terminal, PidFD: &exited},
	})
	if err != nil {
		return s.notExecuted(err)
	}
	for _, signal := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM} {
		setAction(signal, ignored)
	}
	s.dropPrivileges()
	events := []pollFD{{fd: int32(exited), events: pollIn}, {fd: fdSetupFailed}}
	if !s.DieWithParent {
		syscall.Close(fdSetupFailed)
		events[1].fd = -1
	}
	children := reaper{command: command, status: syscall.WaitStatus(syscall.SIGKILL)}
	for children.reap() && !children.commandExited && events[1].revents == 0 {
		poll(events, 1e9) // Orphans that exit are reaped after the timeout.
	}
	children.stop()
	exitLike(children.status)
	return nil
}

// dropPrivileges leaves root only the capability to send signals, if the command has it too. Unlike the rights of the
// command, this applies to all threads.
func (s *Spec) dropPrivileges() {
	if syscall.Getuid() != 0 {
		return
	}
	kept := uint32(1 << 5) // CAP_KILL
	for _, set := range []*uint64{s.Rights.Bounding, s.Rights.Effective} {
		if set != nil {
			kept &= uint32(*set)
		}
	}
	header, sets := capabilityHeader{version: capabilityVersion}, capabilitySets{{effective: kept, permitted: kept}}
	syscall.AllThreadsSyscall6(syscall.SYS_PRCTL, prSetNoNewPrivs, 1, 0, 0, 0, 0)
	syscall.AllThreadsSyscall(syscall.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&sets)), 0)
}

// reaper waits for the children of this process.
type reaper struct {
	command       int
	commandExited bool
	status        syscall.WaitStatus
}

// reap reaps the children that have exited, and reports whether others remain.
func (r *reaper) reap() bool {
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil); {
		case pid == r.command:
			r.commandExited, r.status = true, status
		case pid == 0 || err == syscall.ECHILD:
			return pid == 0
		}
	}
}

// stop sends SIGTERM to all descendants, and SIGKILL after the grace period.
func (r *reaper) stop() {
	if !r.reap() {
		return
	}
	signalAll(syscall.SIGTERM, syscall.SIGCONT)
	const interval = 5e6
	for waited := int64(0); waited < DefaultGrace && r.reap(); waited += interval {
		sleep(interval)
	}
	killAll()
}

// exitLike ends this process with a wait status.
func exitLike(status syscall.WaitStatus) {
	if status.Signaled() {
		setAction(status.Signal(), defaultAction)
		syscall.Tgkill(syscall.Getpid(), syscall.Gettid(), status.Signal())
		syscall.Exit(128 + int(status.Signal()))
	}
	syscall.Exit(status.ExitStatus())
}

// commandBelow returns the process ID and start time of a subreaper's command, which is the one that receives the
// agent's signals. If the command has already exited, it returns the subreaper's.
func commandBelow(subreaper int, start uint64) (int, uint64) {
	for _, pid := range process.Descendants(subreaper) {
		if stat, err := process.ReadStat(pid); err == nil {
			return pid, stat.StartTime
		}
	}
	return subreaper, start
}
