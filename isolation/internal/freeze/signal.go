package freeze

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/troupe-project/troupe/isolation/process"
)

// stopProcesses sends SIGSTOP to the descendants of the shims. A parent stops before its children and continues after them, so a
// shell doesn't notice that its jobs were stopped, and a parent in vfork(2) doesn't wait for a stopped child.
func (p *pause) stopProcesses(ctx context.Context) error {
	p.processes = map[int]bool{}
	var stopping []int
	settle := func() error {
		return await(ctx, func() bool {
			stopping = slices.DeleteFunc(stopping, isStopped)
			return len(stopping) == 0
		})
	}
	for again := true; again; { // Until all have stopped, they can fork.
		again = false
		for _, container := range p.shims {
			if shim, err := process.ReadStat(container.Shim); err != nil || shim.StartTime != container.ShimStart {
				continue
			}
			for _, pid := range process.Descendants(container.Shim) {
				if p.processes[pid] {
					continue
				}
				again = true
				stat, err := process.ReadStat(pid)
				if err != nil || stat.Parent != container.Shim && !p.processes[stat.Parent] { // It has exited, and its ID may be reused.
					continue
				}
				if slices.Contains(stopping, stat.Parent) {
					if err := settle(); err != nil {
						return err
					}
				}
				if p.processes[pid] = true; isStopped(pid) {
					continue
				}
				if _, err := fmt.Fprintf(p.record, processLine, pid, stat.StartTime); err != nil {
					return err
				}
				if err := send(pid, stat.StartTime, syscall.SIGSTOP); err != nil {
					return fmt.Errorf("stop process %d: %w", pid, err)
				}
				stopping = append(stopping, pid)
			}
		}
		if err := errors.Join(settle(), context.Cause(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// isStopped reports whether all threads of a process have stopped or exited. A thread stops after its present system call.
func isStopped(pid int) bool {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if stat, err := process.ReadStat(id); err == nil && !strings.ContainsRune("TtZX", rune(stat.State)) {
			return false
		}
	}
	return err == nil || errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH)
}

// send sends a signal to the process with an ID and a start time, unless it has exited.
func send(pid int, start uint64, signal syscall.Signal) error {
	target, err := os.FindProcess(pid) // From now on, the handle refers to the same process.
	if err != nil {
		return err
	}
	defer target.Release()
	if stat, err := process.ReadStat(pid); err != nil || stat.StartTime != start {
		return nil
	}
	if err := target.Signal(signal); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}
