package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

// The output of 20 finished tasks, each with as much as the logger keeps by default.
const (
	loggingTasks = 20
	outputSize   = 50_000_000
)

// measureLogs searches 1 GB of output with `troupe app logs`, and the same files with grep.
func measureLogs(ctx context.Context, e *environment) (measured []report.Measurement) {
	dir := e.folder("logs")
	master, _, stop := e.startCluster(ctx, "--work_dir="+filepath.Join(dir, "agent"), "--container_logger=rotate", "--container_log_max_files=6")
	defer stop()
	defer os.RemoveAll(dir)
	sample := filepath.Join(dir, "sample")
	check(os.WriteFile(sample, accessLog(), 0o644))
	for i := range loggingTasks {
		run(exec.CommandContext(ctx, e.troupe, "execute", "--master="+master.address, fmt.Sprintf("--name=web.instance-%d", i), "--checkpoint",
			"--command=cat "+sample))
	}
	files := must(filepath.Glob(filepath.Join(dir, "agent/slaves/*-S*/frameworks/*/executors/*/runs/*-*/stdout*")))
	for _, pattern := range []struct{ name, ours, flags, grep string }{
		{"a word", "ERROR", "-hE", "ERROR"},
		{"one of two words", "ERROR|FATAL", "-hE", "ERROR|FATAL"},
		{"a word in any case", "(?i)error", "-hiE", "error"},
		{"a word and digits", "status=5[0-9]+", "-hE", "status=5[0-9]+"},
	} {
		var times [2][]time.Duration
		for round := range 4 {
			var lines [2]int
			for i, command := range [2]*exec.Cmd{
				exec.CommandContext(ctx, e.troupe, "app", "logs", "web", "--master="+master.address, "--since=1d", "--grep="+pattern.ours),
				exec.CommandContext(ctx, "grep", append([]string{pattern.flags, pattern.grep}, files...)...),
			} {
				command.Env = append(os.Environ(), "LC_ALL=C")
				took := timed(func() { lines[i] = bytes.Count(must(command.Output()), []byte{'\n'}) })
				if round > 0 { // The first round fills the page cache.
					times[i] = append(times[i], took)
				}
			}
			if lines[0] != lines[1] {
				check(fmt.Errorf("the search for %s finds %d lines, and grep %d", pattern.ours, lines[0], lines[1]))
			}
		}
		search := report.Median(pattern.name, "ms", report.Milliseconds(times[0])).Over("grep", report.Milliseconds(times[1]).Median())
		search.GoalRatio = 3
		measured = append(measured, search)
	}
	return measured
}

// accessLog returns the output of a web server, in which one of 1,000 requests fails.
func accessLog() []byte {
	text := make([]byte, 0, outputSize+200)
	for i := 0; len(text) < outputSize; i++ {
		level, status := "INFO", 200
		if i%1000 == 0 {
			level, status = "ERROR", 503
		}
		text = fmt.Appendf(text, "2026-01-31T02:%02d:%02d.%03dZ %s GET /orders/%d status=%d client=10.0.%d.%d request=%016x\n",
			i/60_000%60, i/1000%60, i%1000, level, i*7919%1_000_000, status, i%251, i%241, uint64(i)*0x9e3779b97f4a7c15)
	}
	return text
}
