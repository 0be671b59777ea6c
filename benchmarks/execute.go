package main

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

const (
	executions = 20
	burst      = 300 // tasks in one ACCEPT
)

func measureExecute(ctx context.Context, e *environment) []report.Measurement {
	master, _, stop := e.startCluster(ctx)
	defer stop()
	measured := e.timeCommandLine(ctx, master)
	for _, checkpoint := range []bool{false, true} {
		measured = append(measured, timeTasks(ctx, master, checkpoint)...)
	}
	return append(measured, timeBursts(ctx, master))
}

// timeCommandLine runs `troupe execute`, `troupe version` and /bin/true in turn.
func (e *environment) timeCommandLine(ctx context.Context, master *daemon) []report.Measurement {
	var times [3][]time.Duration
	for i := range executions + 1 {
		for j, command := range [3]*exec.Cmd{
			exec.CommandContext(ctx, e.troupe, "execute", "--master="+master.address, fmt.Sprintf("--name=execute-%d", i), "--command=true"),
			exec.CommandContext(ctx, e.troupe, "version"),
			exec.CommandContext(ctx, "/bin/true"),
		} {
			took := timed(func() { run(command) })
			if i > 0 { // The first execution is a warm-up.
				times[j] = append(times[j], took)
			}
		}
	}
	const baseline = "fork and exec of /bin/true"
	fork := report.Milliseconds(times[2]).Median()
	return []report.Measurement{
		report.Median("`troupe execute --command=true`", "ms", report.Milliseconds(times[0])).Over(baseline, fork).Within(50),
		report.Median("`troupe version`", "ms", report.Milliseconds(times[1])).Over(baseline, fork).Within(20),
	}
}

// timeTasks runs `true` as a task, using the v1 scheduler API without an SDK.
func timeTasks(ctx context.Context, master *daemon, checkpoint bool) []report.Measurement {
	s := subscribe(ctx, master.address, checkpoint)
	defer s.close()
	var running, finished []time.Duration
	for i := range executions + 1 {
		accepted := s.launch(ctx, "true", fmt.Sprintf("task-%d", i))
		s.await(ctx, 1, mesos.TaskState_TASK_RUNNING)
		started := time.Since(accepted)
		s.await(ctx, 1, mesos.TaskState_TASK_FINISHED)
		if i > 0 { // The first task is a warm-up.
			running, finished = append(running, started), append(finished, time.Since(accepted))
		}
	}
	name := ""
	if checkpoint {
		name = ", with checkpointing"
	}
	return []report.Measurement{
		report.Median("`ACCEPT` to `TASK_RUNNING`"+name, "ms", report.Milliseconds(running)).Within(10),
		report.Median("`ACCEPT` to `TASK_FINISHED` of `true`"+name, "ms", report.Milliseconds(finished)).Within(20),
	}
}

// timeBursts launches many tasks with one call and waits until all are finished.
func timeBursts(ctx context.Context, master *daemon) report.Measurement {
	var each []time.Duration
	for range 5 {
		s := subscribe(ctx, master.address, false)
		accepted := s.launchMany(ctx, "true", burst, mesos.TaskState_TASK_FINISHED)
		each = append(each, time.Since(accepted)/burst)
		s.teardown(ctx)
		s.close()
	}
	return report.Median(fmt.Sprintf("%d concurrent tasks to the last `TASK_FINISHED`, per task", burst), "ms", report.Milliseconds(each)).Within(12)
}
