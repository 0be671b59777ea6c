package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/internal/dockerrun"
	"github.com/troupe-project/troupe/isolation/process"
	"golang.org/x/sys/unix"
)

// unknownStatus is the wait status of containers whose real status is unknown.
const unknownStatus = -1

// running represents the shim of a running container.
type running struct {
	shim.State
	directory directory
	orders    orders
	// docker is nil unless the container has the type DOCKER.
	docker *dockerrun.Record
	// adopted means that a previous agent started the shim.
	adopted bool
	// ended blocks until all processes of the container have exited. If the shim was killed, processes can remain.
	ended         func()
	cpuTimeBefore cpuTime

	// mu is locked while signals are sent to the shim's descendants.
	mu sync.Mutex
	// over means that the shim's descendants may belong to another container.
	over bool
}

// release marks the shim as available for another container.
func (r *running) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.over = true
}

// errNotRunning means that the shim of a recovered container has exited.
var errNotRunning = errors.New("the container's shim is not running")

// checkKernel returns an error if adoptShim can't work. After a restart, the agent would take running containers for ended
// ones, and kill their processes. Distributions add the system call to older kernels, so the version doesn't decide.
func checkKernel() error {
	fd, err := unix.PidfdOpen(os.Getpid(), 0)
	if err != nil {
		return fmt.Errorf("the agent requires Linux 5.3 or later, and a seccomp profile that allows pidfd_open: %w", err)
	}
	return unix.Close(fd)
}

// adoptShim connects to the running shim that a state file describes.
func adoptShim(state shim.State, bootID string, in directory) (*running, error) {
	if state.BootID != bootID {
		return nil, errNotRunning
	}
	fd, err := unix.PidfdOpen(state.ShimPID, 0) // PIDFD_NONBLOCK requires Linux 5.10.
	if err != nil {
		return nil, errNotRunning
	}
	unix.SetNonblock(fd, true) // It can't fail for an open descriptor.
	// The process ID can't be reused while the descriptor is open. Therefore compare the start time after opening it.
	if stat, err := process.ReadStat(state.ShimPID); err != nil || stat.StartTime != state.ShimStart || !stat.Alive() {
		unix.Close(fd)
		return nil, errNotRunning
	}
	handle := os.NewFile(uintptr(fd), "pidfd")
	connection, err := handle.SyscallConn()
	if err != nil {
		handle.Close()
		return nil, fmt.Errorf("watch the container's shim: %w", err)
	}
	ended := func() {
		connection.Read(func(fd uintptr) bool { return readable(int(fd)) })
		handle.Close()
	}
	former, _ := shim.ReadOrders(string(in)) // The file is missing if the previous agent exited early or had an older version.
	cpuTimeBefore, _ := in.cpuTimeBefore()   // Without this file, the reported CPU time is too high.
	return &running{
		State: state, directory: in, orders: orders{last: former}, adopted: true, ended: ended, cpuTimeBefore: cpuTimeBefore,
		docker: dockerrun.ParseRecord(shim.ReadMemo(state.ShimPID)),
	}, nil
}

// readable reports whether the process of a pidfd has exited.
func readable(pidfd int) bool {
	fds := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}
	for {
		n, err := unix.Poll(fds, 0)
		if !errors.Is(err, unix.EINTR) {
			return n > 0 || err != nil
		}
	}
}

// wait blocks until all processes of the container have exited, and returns the raw wait status of the first process.
func (r *running) wait() int32 {
	r.ended()
	status, known := r.directory.exit()
	if !known && r.FirstPID != 0 && !r.isFromMesos() { // cleanUp kills the processes of Mesos.
		r.killOrphans()
	}
	switch {
	case known:
		return status
	case r.isFromMesos() && r.directory.has(shim.ExitFile):
		return int32(syscall.SIGKILL) // The process was killed before it could write the status.
	}
	return unknownStatus
}

// isFromMesos reports whether mesos-agent started the container, so that it has no shim; see TakeOver.
func (r *running) isFromMesos() bool { return r.FirstPID != 0 && r.ShimPID == r.FirstPID }

// killOrphans kills the remaining processes of a killed shim. They were reparented to init, but still belong to their
// session.
func (r *running) killOrphans() {
	for {
		table := process.ReadTable()
		if first := table[r.FirstPID]; first.Alive() && first.StartTime != r.FirstStart {
			return // Another process reuses the ID, so the session has no processes left.
		}
		members := table.InSession(r.FirstPID)
		if len(members) == 0 {
			return
		}
		for _, pid := range members {
			for _, descendant := range append(table.Descendants(pid), pid) {
				signalProcess(descendant, table[descendant].StartTime, syscall.SIGKILL)
			}
		}
		time.Sleep(time.Millisecond) // Wait for the killed processes.
	}
}

// signalFirst sends a signal to the first process.
func (r *running) signalFirst(signal syscall.Signal) error {
	return r.signal(signal, shim.FirstSignaled, func() error { return signalProcess(r.FirstPID, r.FirstStart, signal) })
}

// signalTree sends a signal to every process of the container. It then sends SIGCONT, because stopped processes
// wouldn't handle the signal.
func (r *running) signalTree(signal syscall.Signal) error {
	return r.signal(signal, shim.AllSignaled, func() error { return r.signalAll(signal, syscall.SIGCONT) })
}

// signal also stores what the signal means for the remaining processes, for the shim. After SIGTERM they get the grace
// period, even if the first process exits earlier. After SIGKILL they are killed.
func (r *running) signal(signal syscall.Signal, stage shim.Stage, send func() error) error {
	switch signal {
	case syscall.SIGKILL:
		return r.kill()
	case syscall.SIGTERM:
		return errors.Join(r.setStage(stage), send())
	}
	return send()
}

// signalAll sends the signals one after the other. Parents get each signal before their children, so that a shell
// doesn't start its next command when the current one exits.
func (r *running) signalAll(signals ...syscall.Signal) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.over {
		return nil
	}
	if shim, err := process.ReadStat(r.ShimPID); err != nil || shim.StartTime != r.ShimStart {
		return nil
	}
	// Reading only the shim's descendants is much faster than reading all processes. This matters if a thousand tasks
	// are stopped at once, because the last ones would get the signal after their grace period.
	members := process.Descendants(r.ShimPID)
	isMember := func(stat process.Stat) bool { return stat.Parent == r.ShimPID || slices.Contains(members, stat.Parent) }
	var errs []error
	for _, signal := range signals {
		for _, pid := range members {
			errs = append(errs, signalIf(pid, isMember, signal))
		}
	}
	return errors.Join(errs...)
}

// signalProcess sends a signal to the process with the given ID and start time. It does nothing if the process has
// exited.
func signalProcess(pid int, start uint64, signal syscall.Signal) error {
	return signalIf(pid, func(stat process.Stat) bool { return stat.StartTime == start }, signal)
}

// signalIf sends a signal to a process if meant returns true. The signal can't reach another process that reuses the
// ID.
func signalIf(pid int, meant func(process.Stat) bool, signal syscall.Signal) error {
	handle, err := os.FindProcess(pid)
	if err != nil {
		return nil
	}
	defer handle.Release()
	if stat, err := process.ReadStat(pid); err != nil || !meant(stat) {
		return nil
	}
	if err := handle.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("send signal %d to process %d: %w", signal, pid, err)
	}
	return nil
}

// watchLimitations calls exceeded for limitations that isolators report before ctx is done.
func watchLimitations(ctx context.Context, channels []<-chan *Limitation, exceeded func(*Limitation)) {
	for _, channel := range channels {
		if channel == nil {
			continue
		}
		go func() {
			select {
			case limitation := <-channel:
				exceeded(limitation)
			case <-ctx.Done():
			}
		}()
	}
}
