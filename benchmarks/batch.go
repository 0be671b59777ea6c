package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cmd/loadgen"
)

// trustQueue lets a master forward requests to the queue.
const trustQueue = "--service_principals=batch"

// batchQueue is the queue of a master.
type batchQueue struct {
	*daemon
	troupe, master string
}

func (e *environment) startQueue(ctx context.Context, master *daemon) batchQueue {
	q := batchQueue{e.start(ctx, "batch-queue", "--master="+master.address, "--work_dir="+e.folder("batch"), "--mesos_authentication_principal=batch"), e.troupe, master.address}
	run(q.command(ctx, "list")) // It waits for the subscription.
	return q
}

// command returns a subcommand of `troupe batch`. Jobs inherit its environment, which is therefore the same on all machines.
func (q batchQueue) command(ctx context.Context, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, q.troupe, append([]string{"batch"}, args...)...)
	command.Env = q.environment()
	return command
}

func (q batchQueue) environment() []string {
	return []string{"MESOS_MASTER=" + q.master, "PATH=/usr/bin:/bin"}
}

func (q batchQueue) submit(ctx context.Context, args ...string) (id string) {
	return strings.TrimSpace(string(must(q.command(ctx, append([]string{"submit"}, args...)...).Output())))
}

// items returns the numbers of a job's items. A failed one ends the benchmark.
func (q batchQueue) items(ctx context.Context, id string) (counts struct{ Running, Succeeded, Failed int }) {
	var body bytes.Buffer
	must(get(ctx, http.DefaultClient, "http://"+q.address+"/v1/jobs/"+id, &body))
	if check(json.Unmarshal(body.Bytes(), &counts)); counts.Failed > 0 {
		check(fmt.Errorf("items have failed: %.2000s", must(q.command(ctx, "show", id).Output())))
	}
	return counts
}

func measureBatch(ctx context.Context, e *environment) []report.Measurement {
	return append(e.measureBatchOnHosts(ctx), append(e.measureLargeArray(ctx), e.measureLongQueue(ctx)...)...)
}

func (e *environment) measureLargeArray(ctx context.Context) []report.Measurement {
	c := e.simulate(ctx, loadgen.Fleet{Agents: taskAgents}, trustQueue)
	defer c.stop()
	q := e.startQueue(ctx, c.master)
	defer q.stop()
	const items = 1_000_000
	var id string
	accepted := timed(func() { id = q.submit(ctx, fmt.Sprint("--array=1-", items), "true") })
	began, succeeded := time.Now(), 0
	var memory report.Sample
	for time.Since(began) < e.lasting(25*time.Second)+idle && succeeded < items {
		check(pause(ctx, 250*time.Millisecond))
		succeeded, memory = q.items(ctx, id).Succeeded, append(memory, rss(q.pid()))
	}
	early, late := memory[:len(memory)/2].Percentile(100), memory[len(memory)/2:].Percentile(100)
	return []report.Measurement{
		{Name: "`batch submit` of 1,000,000 items", Unit: "ms", Value: accepted.Seconds() * 1000, Goal: 1000},
		{
			Name: "these items on 1,000 simulated agents", Unit: "items/s", Rate: true, Goal: 5000,
			Value: float64(succeeded) / time.Since(began).Seconds(), Note: fmt.Sprint(succeeded, " items"),
		},
		report.Measurement{Name: "the queue's highest RSS, second half", Unit: "MB", Value: late, GoalRatio: 1.2}.Over("the first half", early),
	}
}

// measureLongQueue lists jobs that wait because the cluster has no agents.
func (e *environment) measureLongQueue(ctx context.Context) []report.Measurement {
	master := e.startMaster(ctx, trustQueue)
	defer master.stop()
	q := e.startQueue(ctx, master)
	defer q.stop()
	const clients = 64
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	defer client.CloseIdleConnections()
	var submitting errgroup.Group
	submitting.SetLimit(clients)
	for range e.tasks {
		submitting.Go(func() error {
			_, err := send(ctx, client, http.MethodPost, "http://"+q.address+"/v1/jobs", `{"command": ["true"], "image": "busybox"}`, io.Discard)
			return err
		})
	}
	check(submitting.Wait())
	list := func(count int, args ...string) report.Sample {
		var times []time.Duration
		for range e.times(count) {
			times = append(times, timed(func() { run(q.command(ctx, args...)) }))
		}
		return report.Milliseconds(times)
	}
	return []report.Measurement{
		report.Median(fmt.Sprintf("`batch list` with %d waiting jobs", e.tasks), "ms", list(repetitions, "list")).Within(100),
		report.Median("the same with `--all`", "ms", list(3, "list", "--all")),
	}
}
