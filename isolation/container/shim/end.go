package shim

import (
	"sync/atomic"
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/process"
)

// When a container is stopped, each process gets SIGTERM once, and SIGKILL after the grace period. The grace period
// doesn't end with the first process. A shell, for example, exits immediately, while the server that it started needs
// time to finish. Spec.StopSignal and Spec.StopsFirstOnly change the first signal and its receivers.
//
//	the agent stops the container    the agent sends SIGTERM, and SIGKILL after the grace period (Orders.Stage)
//	the first process exits          the shim sends the signals that the agent hasn't sent to the remaining processes (see Spec.Lingers)
//	the agent exits                  the shim waits for another agent until the recovery timeout, and then sends all signals
//	mesos-agent takes over           it can't recover the container and marks it as completed; the shim sends all signals

// defaultRecoveryTimeout applies if the agent exited before it wrote any orders. Mesos has the same default.
const defaultRecoveryTimeout = 900e9

// ending controls the termination of a container from its shim.
type ending struct {
	directory    string
	dieWithAgent bool
	// stopSignal is Spec.StopSignal. If first isn't 0, only this process receives it.
	stopSignal syscall.Signal
	first      int
	// subreaper is the process ID of the command's subreaper, or 0. It must outlive the processes below it.
	subreaper int

	// pause is set if the container consists only of a PID namespace. Its processes belong to other containers.
	pause *pids

	// terminated means that all processes have received SIGTERM. killed means that the grace period has expired.
	terminated, killed atomic.Bool
	// decided is set by the container or the agent, whichever exits first. The exit of the other is then ignored.
	decided atomic.Bool
	// agentLost means that the agent has exited, and no other agent has taken over before the recovery timeout.
	agentLost atomic.Bool
	// lastOrders are the orders that were read last. They remain valid if the container's directory is removed.
	lastOrders atomic.Pointer[Orders]
	// agentDone is closed when outliveAgent no longer uses the socket to the agent.
	agentDone chan struct{}
}

func (e *ending) orders() Orders {
	orders, err := ReadOrders(e.directory)
	if last := e.lastOrders.Load(); err == nil {
		e.lastOrders.Store(&orders)
	} else if last != nil {
		orders = *last
	} else {
		orders = Orders{Grace: DefaultGrace, RecoveryTimeout: defaultRecoveryTimeout}
	}
	if e.dieWithAgent {
		orders.RecoveryTimeout = 0
	}
	return orders
}

// stop asks a running container to exit, unless the agent has done so.
func (e *ending) stop() {
	signal := e.stopSignal
	if signal == 0 {
		signal = syscall.SIGTERM
	}
	if e.first == 0 {
		e.terminate(signal)
	} else if e.orders().Stage < FirstSignaled {
		syscall.Kill(e.first, signal)
	}
}

// terminate sends a signal to all processes, unless the agent has done so. Many programs interpret a second SIGTERM as a
// request to abort their cleanup.
func (e *ending) terminate(signal syscall.Signal) {
	if e.terminated.Swap(true) || e.orders().Stage >= AllSignaled {
		return
	}
	// Signal parents first, so that a shell doesn't start its next command. SIGCONT lets stopped processes handle
	// the signal.
	signalAll(signal, syscall.SIGCONT)
}

// kill sends SIGKILL to all processes after a delay in nanoseconds. It wakes up the shim's main goroutine, which waits
// for the processes.
func (e *ending) kill(after int64) {
	sleep(after)
	e.killed.Store(true)
	if e.subreaper != 0 {
		signalBelow(e.subreaper, syscall.SIGKILL)
		return
	}
	signalAll(syscall.SIGKILL)
}

// stopRemaining stops the processes that remain after the first process has exited, and waits for them. It returns true
// if there were none.
func (e *ending) stopRemaining() (alone bool) {
	if _, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); err == syscall.ECHILD {
		return true
	}
	if orders := e.orders(); orders.Stage < Killed {
		e.terminate(syscall.SIGTERM)
		if orders.Stage == Wanted {
			go e.kill(orders.Grace)
		}
	}
	// After sending SIGKILL, killed or Killed is set, and at least one child exits, which ends the wait.
	for !e.killed.Load() && e.orders().Stage < Killed {
		if _, err := syscall.Wait4(-1, nil, 0, nil); err == syscall.ECHILD {
			return false
		}
	}
	killAll()
	return false
}

// outliveAgent stops the container if its agent has exited and no other agent takes over before the recovery timeout.
func (e *ending) outliveAgent() {
	defer close(e.agentDone)
	awaitAgent(0) // A closed socket is reported as an error condition.
	if e.decided.Swap(true) {
		return
	}
	for orders := e.orders(); orders.RecoveryTimeout > 0; {
		awaitProcess(orders.AgentPID, orders.AgentStart)
		former := orders
		if orders = e.awaitNextAgent(former); orders.AgentPID == former.AgentPID && orders.AgentStart == former.AgentStart {
			break
		}
	}
	e.agentLost.Store(true)
	if e.pause != nil {
		e.pause.release()
		return
	}
	e.stop()
	e.kill(e.orders().Grace)
}

// awaitNextAgent returns the orders of the next agent, or those of the lost one if no other takes over within its recovery timeout, or if
// mesos-agent has completed the container. The timeout of an agent that takes over and is lost, too, begins with its own end: therefore the orders
// are read several times.
func (e *ending) awaitNextAgent(lost Orders) Orders {
	step := min(max(lost.RecoveryTimeout/32, 10e6), 1e9)
	for waited := int64(0); ; waited += step {
		orders := e.orders()
		if orders.AgentPID != lost.AgentPID || orders.AgentStart != lost.AgentStart {
			return orders
		}
		completed := syscall.Access(e.directory+"/"+CompletedFile, 0) == nil
		if completed || waited >= lost.RecoveryTimeout && !locked(lost.Lock) {
			return orders
		}
		sleep(step)
	}
}

// stopSession stops the remaining processes of a container in a shared PID namespace. Orphans in this namespace are
// reparented to its process 1 instead of the shim. Processes in other sessions are killed through the cgroup, if there
// is one.
func (e *ending) stopSession(session int) {
	const interval = 10e6
	var left []int
	for waited := int64(0); ; waited += interval {
		orders := e.orders()
		kill := orders.Stage == Killed || waited >= orders.Grace
		left = process.StillInSession(session, left)
		// Reading all processes of the host takes long. It is only necessary when all known processes have exited.
		if kill || len(left) == 0 {
			left = process.ReadTable().InSession(session)
		}
		if len(left) == 0 {
			return
		}
		for _, pid := range left {
			switch {
			case kill:
				syscall.Kill(pid, syscall.SIGKILL)
			case waited == 0 && orders.Stage < AllSignaled:
				syscall.Kill(pid, syscall.SIGTERM)
				syscall.Kill(pid, syscall.SIGCONT)
			}
		}
		sleep(interval)
	}
}

// signalAll sends each signal to all processes of the container before it sends the next one.
func signalAll(signals ...syscall.Signal) { signalBelow(syscall.Getpid(), signals...) }

func signalBelow(ancestor int, signals ...syscall.Signal) {
	descendants := process.Descendants(ancestor)
	for _, signal := range signals {
		for _, pid := range descendants {
			syscall.Kill(pid, signal)
		}
	}
}

// killAll kills and reaps all descendants. Orphans are reparented to the shim, so that no descendants remain when it
// has no children.
func killAll() {
	for {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if err == syscall.ECHILD {
			return
		}
		if pid > 0 || err != nil {
			continue
		}
		// Stop all processes before killing them, because a process that forks quickly could otherwise escape.
		signalAll(syscall.SIGSTOP, syscall.SIGKILL)
		syscall.Wait4(-1, nil, 0, nil)
	}
}

func sleep(nanoseconds int64) {
	for left := syscall.NsecToTimespec(nanoseconds); syscall.Nanosleep(&left, &left) == syscall.EINTR; {
	}
}

// awaitProcess blocks until the process with the given ID and start time has exited.
func awaitProcess(pid int, start uint64) {
	const pidfdOpen = 434 // since Linux 5.3; the number is the same on all architectures
	fd, _, errno := syscall.Syscall(pidfdOpen, uintptr(pid), 0, 0)
	if errno != 0 {
		return
	}
	defer syscall.Close(int(fd))
	// The process ID can't be reused while the descriptor is open. Therefore compare the start time after opening it.
	if stat, err := process.ReadStat(pid); err == nil && stat.StartTime == start {
		awaitEvent(int(fd), pollIn, forever)
	}
}

const pollIn = 1

// forever is a timeout for events, in nanoseconds.
const forever = 1 << 62

// awaitEvent blocks until a file descriptor has one of the events or an error condition, or until a timeout in
// nanoseconds. It reports whether there was an event.
func awaitEvent(fd int, events int16, nanoseconds int64) bool {
	return poll([]pollFD{{fd: int32(fd), events: events}}, nanoseconds)
}

// pollFD is the kernel's struct pollfd.
type pollFD struct {
	fd              int32
	events, revents int16
}

// poll blocks until one of the file descriptors has an event, which it sets in revents. It reports whether there was
// one before the timeout.
func poll(fds []pollFD, nanoseconds int64) bool {
	// The kernel updates it to the remaining time, so that an interrupted call can be continued.
	left := syscall.NsecToTimespec(nanoseconds)
	for {
		n, _, errno := syscall.Syscall6(syscall.SYS_PPOLL, uintptr(unsafe.Pointer(&fds[0])), uintptr(len(fds)), uintptr(unsafe.Pointer(&left)), 0, 0, 0)
		if errno != syscall.EINTR {
			return errno == 0 && n > 0
		}
	}
}

// locked reports whether another process has locked a file.
func locked(path string) bool {
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer syscall.Close(fd)
	return syscall.Flock(fd, syscall.LOCK_SH|syscall.LOCK_NB) == syscall.EWOULDBLOCK
}
