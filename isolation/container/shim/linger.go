package shim

import (
	"slices"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/plain"
	"github.com/troupe-project/troupe/isolation/process"
)

// A shell doesn't wait for the filter in `exec > >(tee FILE)`. The end of its input arrives only when the shell exits, so stopping
// the remaining processes at once would cut off the output. Timers and daemons aren't filters, and cause no delay.

// linger waits up to ten seconds for the remaining filters, unless the container is being stopped. It writes a warning to the
// container's standard error if that time was too short, and closes it. In a shared PID namespace, the container consists of a session.
func (e *ending) linger(session int, shared bool, stderr int) {
	defer syscall.Close(stderr)
	const interval, limit = 20e6, 10e9
	var left []int
	for waited := int64(0); waited < limit; waited += interval {
		// Finding the processes takes long. It is only necessary when the known ones have finished.
		if !slices.ContainsFunc(left, isFinishing) {
			if left = remaining(session, shared); !slices.ContainsFunc(left, isFinishing) {
				return
			}
		}
		if e.agentLost.Load() || e.orders().Stage != Wanted {
			return
		}
		sleep(interval)
	}
	setAction(syscall.SIGPIPE, ignored)
	defer setAction(syscall.SIGPIPE, defaultAction)
	writeAll(stderr, []byte("troupe: stopping background processes that still run ten seconds after the command has exited\n"))
}

func remaining(session int, shared bool) []int {
	if shared {
		return process.ReadTable().InSession(session)
	}
	if hasChildren := (&reaper{command: session}).reap(); !hasChildren {
		return nil
	}
	return process.Descendants(syscall.Getpid())
}

// isFinishing reports whether a process reads a pipe or is busy. A filter that was just started is busy until it has its input.
func isFinishing(pid int) bool {
	stat, err := process.ReadStat(pid)
	if err != nil {
		return false
	}
	var input [len("pipe:")]byte // The link is read instead of followed, because the file system of another file could hang.
	_, err = syscall.Readlink("/proc/"+plain.Int(pid)+"/fd/0", input[:])
	return stat.State == 'R' || stat.State == 'D' || err == nil && string(input[:]) == "pipe:"
}
