package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// usage has amounts by the names of programs. The functions of this file see all processes of a machine.
type usage map[string]float64

func (u usage) total() (sum float64) {
	for _, amount := range u {
		sum += amount
	}
	return sum
}

// since returns the differences. The time of a process that has exited moves to its parent, so only the total is exact.
func (u usage) since(before usage) usage {
	difference := maps.Clone(u)
	for name, amount := range before {
		difference[name] -= amount
	}
	return difference
}

// String lists the amounts, the largest first.
func (u usage) String() string {
	var parts []string
	for _, name := range slices.SortedFunc(maps.Keys(u), func(a, b string) int { return cmp.Compare(u[b], u[a]) }) {
		if u[name] >= 0.5 {
			parts = append(parts, fmt.Sprintf("%s %.0f", name, u[name]))
		}
	}
	return strings.Join(parts, ", ")
}

// process is a process of a machine.
type process struct {
	procfs.Proc
	line []string
}

func processes(filter func(process) bool) (found []process) {
	for _, proc := range must(procfs.AllProcs()) {
		line, _ := proc.CmdLine() // empty if the process has exited
		if p := (process{proc, line}); filter(p) {
			found = append(found, p)
		}
	}
	return found
}

// name returns the name of the program, or that of a daemon of Troupe.
func (p process) name() string {
	switch {
	case len(p.line) == 0:
		return "exited"
	case len(p.line) > 1 && isDaemon(p.line[1]):
		return p.line[1]
	}
	return filepath.Base(p.line[0])
}

func isDaemon(command string) bool {
	return slices.Contains([]string{"master", "agent", "marathon", "chronos", "batch", "lb"}, command)
}

// ownTime returns the CPU time without children. The clock of a process is more precise than its times in /proc. Its ID is that of
// clock_getcpuclockid.
func (p process) ownTime() (time.Duration, error) {
	var own unix.Timespec
	err := unix.ClockGettime(int32(^p.PID<<3|2), &own)
	return time.Duration(own.Nano()), err
}

func isMeasured(process) bool { return true }

// isOverhead selects daemons and shims.
func isOverhead(p process) bool {
	return p.PID != 1 && p.PID != os.Getpid() && !p.isInstance() && p.name() != "busybox"
}

func (p process) isInstance() bool { return len(p.line) == 3 && p.line[2] == serverScript }

func instanceProcesses() []process { return processes(process.isInstance) }

// instanceProcess returns the main process of the only instance.
func instanceProcess() int {
	found := instanceProcesses()
	if len(found) != 1 {
		check(fmt.Errorf("found %d instances, expected 1", len(found)))
	}
	return found[0].PID
}

// cpuUsage returns the CPU time in ms of processes and of their reaped children. It omits the client's own time.
func cpuUsage(filter func(process) bool) usage {
	used := usage{}
	for _, p := range processes(filter) {
		stat, err := p.Stat()
		var own time.Duration
		if err == nil && p.PID != os.Getpid() {
			own, err = p.ownTime()
		}
		if err != nil {
			continue // The process has exited.
		}
		used[p.name()] += (own + time.Duration(stat.CUTime+stat.CSTime)*tick).Seconds() * 1000
	}
	return used
}

// memoryUsage returns the PSS of processes in MB.
func memoryUsage(filter func(process) bool) usage {
	used := usage{}
	for _, p := range processes(filter) {
		if rollup, err := p.ProcSMapsRollup(); err == nil {
			used[p.name()] += float64(rollup.Pss) / mb
		}
	}
	return used
}
