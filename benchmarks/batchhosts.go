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
	"github.com/troupe-project/troupe/cluster/slurmtest"
)

// Troupe and Slurm each get these hosts on this machine.
const (
	batchHosts     = 2
	batchCPUs      = 8
	batchMegabytes = 8192
	batchItems     = 2000
)

// eagerSlurm makes Slurm schedule after each event, instead of collecting events.
const eagerSlurm = "SchedulerParameters=batch_sched_delay=0,sched_min_interval=0,sched_interval=1"

func (e *environment) measureBatchOnHosts(ctx context.Context) []report.Measurement {
	slurmRate, slurmDelay := e.measureSlurm(ctx)

	master := e.startMaster(ctx, trustQueue)
	defer master.stop()
	for range batchHosts {
		defer e.start(ctx, "agent", "--master="+master.address, "--work_dir="+e.folder("agent"), "--registration_backoff_factor=10ms",
			fmt.Sprintf("--resources=cpus:%d;mem:%d", batchCPUs, batchMegabytes)).leave()
	}
	check(master.awaitGauge(ctx, "master/slaves_active", batchHosts))
	q := e.startQueue(ctx, master)
	defer q.stop()
	delay := report.Median("submit until the start", "ms", e.timeStarts(ctx, `"$0" batch submit -- sh -c `, func(dir, script string) *exec.Cmd {
		shell := exec.CommandContext(ctx, "sh", "-c", script, e.troupe)
		shell.Dir, shell.Env = dir, q.environment()
		return shell
	}))
	took := timed(func() {
		id := q.submit(ctx, fmt.Sprint("--array=1-", batchItems), "true")
		awaitCount(ctx, "succeeded items", batchItems, func() int { return q.items(ctx, id).Succeeded })
	})
	rate := report.Measurement{Name: "2,000 items of `true`", Unit: "items/s", Rate: true, Value: batchItems / took.Seconds()}
	rate.GoalRatio, delay.GoalRatio = 10, 0.1
	return []report.Measurement{rate.Over("Slurm", slurmRate), delay.Over("Slurm", slurmDelay), e.measurePreemption(ctx, master, q)}
}

// measureSlurm returns items per second, and the median time until a start in milliseconds. It doesn't wait for the end of a slow array.
func (e *environment) measureSlurm(ctx context.Context) (rate, delay float64) {
	folder := e.folder("slurm")
	slurm := must(slurmtest.Start(folder, slurmtest.Config{
		Nodes: batchHosts, CPUs: batchCPUs, Megabytes: batchMegabytes,
		Settings: []string{eagerSlurm, fmt.Sprint("MaxArraySize=", batchItems+1)},
	}))
	defer slurm.Stop()
	delay = e.timeStarts(ctx, "sbatch --wrap=", func(dir, script string) *exec.Cmd { return slurm.Command(ctx, dir, "sh", "-c", script) }).Median()
	began, completed := time.Now(), 0
	run(slurm.Command(ctx, folder, "sbatch", fmt.Sprint("--array=1-", batchItems), "--job-name=array", "--wrap=true"))
	for time.Since(began) < e.lasting(15*time.Second)+idle && completed < batchItems {
		check(pause(ctx, time.Second))
		lines := must(slurm.Command(ctx, folder, "squeue", "--noheader", "--array", "--name=array", "--states=COMPLETED", "--format=%i").Output())
		completed = bytes.Count(lines, []byte("\n"))
	}
	if completed == 0 {
		check(fmt.Errorf("no item has completed in Slurm: %s", slurm.Logs()))
	}
	return float64(completed) / time.Since(began).Seconds(), delay
}

// timeStarts submits single jobs with the beginning of a shell line. The shell and the job each write the time to a file.
func (e *environment) timeStarts(ctx context.Context, submit string, shell func(dir, script string) *exec.Cmd) report.Sample {
	var times []time.Duration
	for i := range e.times(9) + 1 {
		dir := e.folder("job")
		run(shell(dir, "date +%s%N > submitted; exec "+submit+"'date +%s%N > started'"))
		times = append(times, awaitTime(ctx, dir, "started").Sub(awaitTime(ctx, dir, "submitted")))
		check(pause(ctx, time.Duration(i+1)*130*time.Millisecond)) // Submissions meet the schedulers' timers in different phases.
	}
	return report.Milliseconds(times[1:])
}

// awaitTime returns the output of `date +%s%N` in a file.
func awaitTime(ctx context.Context, dir, name string) time.Time {
	var nanoseconds int64
	check(eventually(ctx, 20*time.Millisecond, "the file "+name, func() error {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			_, err = fmt.Sscan(string(content), &nanoseconds)
		}
		return err
	}))
	return time.Unix(0, nanoseconds)
}

func awaitCount(ctx context.Context, what string, want int, count func() int) {
	check(eventually(ctx, 50*time.Millisecond, what, func() error {
		if got := count(); got != want {
			return fmt.Errorf("%d of %d", got, want)
		}
		return nil
	}))
}

// measurePreemption starts apps while tasks that ignore SIGTERM have all CPUs.
func (e *environment) measurePreemption(ctx context.Context, master *daemon, q batchQueue) report.Measurement {
	const grace = 2 * time.Second
	m, dir := e.startMarathon(ctx, master, "--work_dir="+e.folder("marathon")), e.folder("job")
	defer m.stop()
	q.submit(ctx, "--array=1-1000", "--grace="+grace.String(), "--directory="+dir, "--", "sh", "-c", "trap '' TERM; touch $TROUPE_BATCH_INDEX; exec sleep 1000")
	awaitCount(ctx, "running items", batchHosts*batchCPUs, func() int { return len(must(os.ReadDir(dir))) })
	var times []time.Duration
	for i := range e.times(5) {
		name, began := fmt.Sprint("app-", i), time.Now()
		m.deploy(ctx, fmt.Sprintf(`{"id": %q, "cmd": "date +%%s%%N > %s/%[1]s; exec sleep 1000", "cpus": 2, "mem": 32}`, name, dir))
		times = append(times, awaitTime(ctx, dir, name).Sub(began)-grace)
	}
	return report.Median("preemption for an app, minus the grace period", "ms", report.Milliseconds(times)).Within(2000)
}
