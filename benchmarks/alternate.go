package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

const (
	alternatingRuns = 10
	// cpuTolerance is the goal for the CPU time of a benchmark, relative to the former version.
	cpuTolerance = 1.05
)

// compareVersions runs a benchmark with the measured and the former binary in turn. It returns the median of each
// measurement, and of the CPU time of all processes.
func (e *environment) compareVersions(ctx context.Context, name string) []report.Measurement {
	check(unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)) // Shims outlive their agents.
	binaries := [2]string{e.troupe, e.former}
	var runs [2][][]report.Measurement
	for round := range cmp.Or(e.rounds, alternatingRuns) {
		for turn := range binaries {
			i := (round + turn) % len(binaries)
			runs[i] = append(runs[i], e.runApart(ctx, name, binaries[i]))
		}
	}
	return medians(runs[0], runs[1])
}

// medians combines runs of the same benchmark. Names can repeat, so rows are matched by their positions.
func medians(runs, formerRuns [][]report.Measurement) (combined []report.Measurement) {
	sample := func(runs [][]report.Measurement, row int) (values report.Sample) {
		for _, run := range runs {
			if row < len(run) {
				values = append(values, run[row].Value)
			}
		}
		return values
	}
	for row, first := range runs[0] {
		combined = append(combined, report.Median(first.Name, first.Unit, sample(runs, row)).Over(formerName, sample(formerRuns, row).Median()))
		combined[row].Rate = first.Rate
	}
	combined[0].GoalRatio = cpuTolerance
	if len(runs) > 1 {
		ratio, standardError := ratioPerRound(sample(runs, 0), sample(formerRuns, 0))
		combined[0].Note += fmt.Sprintf("; ratio per round %.2f ± %.2f", ratio, standardError)
	}
	return combined
}

// ratioPerRound returns the geometric mean of the ratios of at least two rounds, and its standard error. The speed of a
// virtual machine changes from minute to minute. This affects the medians more than two consecutive runs.
func ratioPerRound(values, former report.Sample) (ratio, standardError float64) {
	rounds := float64(len(values))
	var mean, variance float64
	for i := range values {
		mean += math.Log(values[i]/former[i]) / rounds
	}
	for i := range values {
		deviation := math.Log(values[i]/former[i]) - mean
		variance += deviation * deviation / (rounds - 1)
	}
	ratio = math.Exp(mean)
	return ratio, ratio * math.Sqrt(variance/rounds)
}

// runApart runs a benchmark in a new process. The first measurement is the CPU time. It is divided by the
// number of operations if the benchmark runs for a fixed time.
func (e *environment) runApart(ctx context.Context, name, binary string) []report.Measurement {
	command := exec.CommandContext(ctx, must(os.Executable()), name, "--json", "--binary="+binary,
		fmt.Sprint("--agents=", e.agents), fmt.Sprint("--tasks=", e.tasks), fmt.Sprint("--image_size=", e.imageSize), fmt.Sprint("--brief=", e.brief))
	var output bytes.Buffer
	command.Stdout, command.Stderr = &output, os.Stderr
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) }
	before := childrenTime()
	if err := command.Run(); err != nil {
		check(fmt.Errorf("run with %s: %w", binary, err))
	}
	reapOrphans(ctx)
	cpu := report.Measurement{Name: "CPU time of all processes", Unit: "s", Value: (childrenTime() - before).Seconds()}
	var runs []report.Run
	check(json.Unmarshal(output.Bytes(), &runs))
	var operations int64
	for _, m := range runs[0].Measurements {
		operations += m.Operations
	}
	if operations > 0 {
		cpu.Name, cpu.Unit, cpu.Value = cpu.Name+", per operation", "µs", cpu.Value*1e6/float64(operations)
	}
	return append([]report.Measurement{cpu}, runs[0].Measurements...)
}

// reapOrphans waits for the processes that a run has left, so that their CPU time counts for this run.
func reapOrphans(ctx context.Context) {
	check(eventually(ctx, 10*time.Millisecond, "the end of all processes", func() error {
		for {
			switch pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); {
			case errors.Is(err, syscall.ECHILD):
				return nil
			case pid <= 0:
				return cmp.Or(err, errors.New("a process of the benchmark is still running"))
			}
		}
	}))
}

// childrenTime returns the CPU time of all reaped descendants.
func childrenTime() time.Duration {
	var used syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_CHILDREN, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
