package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/actors/simulation/jobs"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/chaos/internal/ledger"
	"github.com/troupe-project/troupe/cmd/chaos/internal/world"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

const (
	chronosPort = "8080"
	// retryJobs is the delay before a failed job is retried.
	retryJobs = 5 * time.Second
	// jobsRecover is the time after the recovery of the cluster until jobs must run normally again.
	jobsRecover = 20 * time.Second
	// askForJobs is the interval between requests for new jobs.
	askForJobs = 3 * time.Second
)

// chronoses contains the history of several instances of Chronos, which run instead of the other frameworks.
type chronoses struct {
	cluster *cluster
	// began is the time at which the machine started. The current time is derived from it, because faults can change
	// the clock.
	began time.Time

	mu      sync.Mutex
	history jobs.History
	misled  []jobs.Span // periods with a wrong clock
}

func newChronoses(c *cluster) *chronoses {
	return &chronoses{
		cluster: c, began: time.Now().Add(-ledger.Now().Sub(time.Unix(0, 0))), history: jobs.History{Jobs: map[string]*jobs.Job{}, Recovery: c.patience + jobsRecover},
	}
}

func (c *cluster) chronosLine(binary string, host *world.Host) []string {
	line := []string{
		binary, "chronos", "--master=" + c.url(), "--http_address=" + host.Address, "--http_port=" + chronosPort, "--hostname=" + host.Address,
		fmt.Sprintf("--failure_retry=%d", retryJobs.Milliseconds()), "--decline_offer_duration=1000", "--job_history_limit=1000",
		"--trace=" + filepath.Join(c.dir, host.Name+".trace"), "--trace_max_size=200MB",
	}
	if c.zk == nil {
		return line // The masters store the jobs.
	}
	return append(line, "--zk_hosts="+strings.TrimSuffix(strings.TrimPrefix(c.url(), "zk://"), "/mesos"), "--zk_path=/chronos",
		fmt.Sprintf("--zk_session_timeout=%d", sessionTimeout.Milliseconds()))
}

// now returns the correct time, even if the clock is wrong.
func (c *chronoses) now() time.Time { return c.began.Add(ledger.Now().Sub(time.Unix(0, 0))) }

// runs returns the path of the file in which jobs record their start and end.
func (c *chronoses) runs() string { return filepath.Join(c.cluster.dir, "runs") }

// ask creates jobs until ctx ends, each through a random instance.
func (c *chronoses) ask(ctx context.Context) {
	for i := 1; ctx.Err() == nil; i++ {
		job := jobs.Draw(dice{}, fmt.Sprintf("job-%d", i), c.now())
		c.mu.Lock()
		c.history.Jobs[job.Name] = job
		c.mu.Unlock()
		instance := c.cluster.frameworks[rand.IntN(len(c.cluster.frameworks))]
		go func() {
			if c.put(ctx, instance, job) {
				c.mu.Lock()
				defer c.mu.Unlock()
				job.Acknowledged = c.now()
			}
		}()
		sleep.For(ctx, askForJobs)
	}
}

// dice provides random numbers for clients. They don't depend on the seed, which only determines the faults.
type dice struct{}

func (dice) Intn(n int) int { return rand.IntN(n) }

// put requests a job from an instance, and reports whether the job was acknowledged.
func (c *chronoses) put(ctx context.Context, instance *process, job *jobs.Job) bool {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	say := func(event string) string {
		return fmt.Sprintf(`read -r now rest < /proc/uptime; echo %s $CHRONOS_JOB_RUN_TIME $MESOS_TASK_ID %s $now >> %s`, job.Name, event, c.runs())
	}
	body, err := protojson.Marshal(job.Request(fmt.Sprintf("%s; sleep %d; %s", say(ledger.Began), job.Duration/time.Second, say(ledger.Ended))))
	if err != nil {
		panic(err) // The request was created here, so it is valid.
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+instance.host.Address+":"+chronosPort+"/v1/scheduler/iso8601", bytes.NewReader(body))
	if err != nil {
		return false
	}
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusNoContent
}

// trouble records a fault that lasted until now. clock means that it changed the clock.
func (c *chronoses) trouble(since time.Time, clock bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	span := jobs.Span{From: since, Until: c.now()}
	c.history.Troubles = append(c.history.Troubles, span)
	if clock {
		c.misled = append(c.misled, span)
	}
}

// checkConsistency returns an error unless all instances respond, agree on the leader, and have all acknowledged jobs.
func (c *chronoses) checkConsistency(ctx context.Context) error {
	var leader string
	var known []string
	var asked time.Time
	for i, instance := range c.cluster.frameworks {
		var answer struct{ Leader string }
		if err := instance.ask(ctx, "leader", &answer); err != nil {
			return err
		}
		asked = c.now()
		var found []struct{ Name string }
		if err := instance.ask(ctx, "jobs", &found); err != nil {
			return err
		}
		var names []string
		for _, job := range found {
			names = append(names, job.Name)
		}
		if i > 0 && answer.Leader != leader {
			return fmt.Errorf("%s reports %s as the leader, but others report %s", instance.name, answer.Leader, leader)
		}
		if i > 0 && len(names) < len(known) { // Jobs are continuously added.
			return fmt.Errorf("%s has %d jobs, but others have %d", instance.name, len(names), len(known))
		}
		leader, known = answer.Leader, names
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, job := range c.history.Jobs {
		if !job.Acknowledged.IsZero() && job.Acknowledged.Before(asked) && !slices.Contains(known, name) {
			return fmt.Errorf("%s was acknowledged, but doesn't exist", name)
		}
	}
	return nil
}

// patient is like observer with a longer timeout, because the history of half an hour is large.
var patient = &http.Client{Timeout: startTimeout, Transport: observer.Transport}

// ask sends a GET request to the Chronos API.
func (p *process) ask(ctx context.Context, path string, into any) error {
	api := p.at(chronosPort)
	api.Client = patient
	if err := api.Get(ctx, "/v1/scheduler/"+path, into); err != nil {
		return fmt.Errorf("query %s: %w", p.name, err)
	}
	return nil
}

// broken returns the jobs' violations of their schedules until now.
func (c *chronoses) broken(ctx context.Context) []string {
	var content json.RawMessage
	err := c.cluster.frameworks[0].ask(ctx, "runs", &content)
	found := &pb.JobsFound{}
	if err == nil {
		err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(content, found)
	}
	if err != nil {
		return []string{err.Error()}
	}
	outOfReach := map[string]time.Time{}
	for _, status := range found.Jobs {
		for _, run := range append(status.Past, status.Runs...) {
			if run.Unreachable != 0 {
				outOfReach[run.TaskId] = time.UnixMilli(run.Unreachable)
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, status := range found.Jobs {
		if job := c.history.Jobs[status.Job.Name]; job != nil {
			job.Over = len(c.misled) > 0 && status.Job.Disabled
		}
	}
	if c.history.Runs, err = c.read(outOfReach); err != nil {
		return []string{err.Error()}
	}
	return c.history.Judge(c.now())
}

// work describes the number of jobs and runs.
func (c *chronoses) work() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	acknowledged := 0
	for _, job := range c.history.Jobs {
		if !job.Acknowledged.IsZero() {
			acknowledged++
		}
	}
	return fmt.Sprintf("%d jobs, %d of them acknowledged, %d runs", len(c.history.Jobs), acknowledged, len(c.history.Runs))
}

// resolution is the resolution of /proc/uptime, from which jobs read the time. The time is rounded down, so without
// this correction, a job that starts immediately would seem to start before it is due.
const resolution = 10 * time.Millisecond

// read returns the runs that the jobs have recorded.
func (c *chronoses) read(outOfReach map[string]time.Time) (all []*jobs.Run, err error) {
	content, err := os.ReadFile(c.runs())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	open := map[string]*jobs.Run{} // by task ID
	for line := range strings.Lines(string(content)) {
		fields := strings.Fields(line)
		if len(fields) != 5 {
			return nil, fmt.Errorf("%s has the line %q", c.runs(), line)
		}
		due, err := strconv.ParseInt(fields[1], 10, 64)
		since, wrong := time.ParseDuration(fields[4] + "s")
		if err = errors.Join(err, wrong); err != nil {
			return nil, fmt.Errorf("%s has the line %q: %w", c.runs(), line, err)
		}
		at := c.began.Add(since + resolution)
		if run := open[fields[2]]; fields[3] == ledger.Ended && run != nil {
			run.Ended, run.Completed = at, true
			continue
		}
		run := &jobs.Run{Job: fields[0], Due: time.UnixMilli(due).UTC(), Launched: at, Began: at, OutOfReach: outOfReach[fields[2]]}
		for _, span := range c.misled {
			if span.From.Before(at) {
				run.Misled = span.Until
			}
		}
		open[fields[2]] = run
		all = append(all, run)
	}
	return all, nil
}
