package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

const (
	starts = 10
	// idle is the time between the start of a daemon and the measurement of its memory.
	idle = 5 * time.Second
	// spareShims is the number of shims that an agent keeps for its next tasks.
	spareShims = 2
)

func measureFootprint(ctx context.Context, e *environment) []report.Measurement {
	var masters, agents []time.Duration
	for range starts {
		master, agent, stop := e.startCluster(ctx)
		stop()
		masters, agents = append(masters, master.startup), append(agents, agent.startup)
	}
	measured := []report.Measurement{
		report.Median("start of a master until `/health` responds", "ms", report.Milliseconds(masters)).Within(60),
		report.Median("start of an agent until `/health` responds", "ms", report.Milliseconds(agents)).Within(60),
	}
	master, agent, stop := e.startCluster(ctx)
	defer stop()
	check(pause(ctx, idle))
	for _, d := range []struct {
		name   string
		daemon *daemon
	}{{"idle master", master}, {"idle agent", agent}} {
		usage := must(memory(d.daemon.pid()))
		m := report.Measurement{Name: d.name + ", RSS", Unit: "MB", Value: float64(usage.Rss) / mb}
		m.Note = fmt.Sprintf("private %.1f MB", float64(usage.Anonymous)/mb)
		measured = append(measured, m.Within(40))
	}
	s := subscribe(ctx, master.address, false)
	defer s.close()
	s.launchMany(ctx, "exec sleep 1000", 50, mesos.TaskState_TASK_RUNNING)
	check(pause(ctx, time.Second))
	return append(measured, e.shimMemory(50, master, agent))
}

// shims returns all processes of the measured program except the daemons.
func (e *environment) shims(daemons ...*daemon) []int {
	return slices.DeleteFunc(processesOf(e.troupe), func(pid int) bool {
		return slices.ContainsFunc(daemons, func(d *daemon) bool { return d.pid() == pid })
	})
}

// shimMemory measures the shims of n running tasks. Pages that several processes share are divided among them.
func (e *environment) shimMemory(n int, daemons ...*daemon) report.Measurement {
	var total float64
	shims := e.shims(daemons...)
	for _, pid := range shims {
		usage, err := memory(pid)
		if !errors.Is(err, syscall.ESRCH) && !errors.Is(err, os.ErrNotExist) { // A spare shim can exit at any time.
			check(err)
		}
		total += float64(usage.Pss) / mb
	}
	m := report.Measurement{Name: fmt.Sprintf("shim of each of %d tasks, PSS", n), Unit: "MB", Value: total / float64(n)}
	m.Note = fmt.Sprintf("%d processes", len(shims))
	return m.Within(4)
}

// mb is the unit of memory in results.
const mb = 1 << 20

// memory returns the memory usage of a process.
func memory(pid int) (procfs.ProcSMapsRollup, error) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return procfs.ProcSMapsRollup{}, err
	}
	return process.ProcSMapsRollup()
}

// rss returns the resident memory of a process in MB.
func rss(pid int) float64 {
	usage := must(memory(pid))
	return float64(usage.Rss) / mb
}

// processesOf returns the processes that execute a program.
func processesOf(program string) (pids []int) {
	for _, link := range must(filepath.Glob("/proc/[0-9]*/exe")) {
		if target, err := os.Readlink(link); err == nil && target == program { // the process may have exited
			pids = append(pids, must(strconv.Atoi(filepath.Base(filepath.Dir(link)))))
		}
	}
	return pids
}

// tick is the unit of times in /proc. USER_HZ is 100 on every Linux.
const tick = time.Second / 100

// cpuTime returns the CPU time that a process has used.
func cpuTime(pid int) time.Duration {
	process := must(procfs.NewProc(pid))
	stat := must(process.Stat())
	return time.Duration(stat.UTime+stat.STime) * tick
}

// raiseFileLimit allows this process and its children to open n files each. Above the hard limit, this requires root.
func raiseFileLimit(n uint64) {
	var limit syscall.Rlimit
	check(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	// The limit is also set if it is sufficient, because children don't inherit the limit that the Go runtime sets.
	limit.Cur, limit.Max = max(limit.Cur, n), max(limit.Max, n)
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		check(fmt.Errorf("raise the limit of open files to %d: %w", n, err))
	}
}
