package queue_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/examples/queue"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/simulation/executors"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// promise is a simulation.Checker. It checks that a job never runs again, in any run of the queue, once its success is
// stored.
type promise struct {
	jobs      int
	succeeded map[string]bool
	launches  int
	err       error
}

// Record implements actors.Recorder.
func (p *promise) Record(life actors.Life) actors.Tape {
	if life.Kind != "framework framework" {
		return nil
	}
	return &episode{promise: p, storing: map[uint64][]string{}}
}

func (p *promise) Err() error { return p.err }

// Finish implements simulation.Checker.
func (p *promise) Finish(time.Time) error {
	if p.err == nil && len(p.succeeded) != p.jobs {
		p.err = fmt.Errorf("%d of %d jobs have succeeded", len(p.succeeded), p.jobs)
	}
	return p.err
}

// episode records one run of the queue.
type episode struct {
	actors.Silence
	*promise
	storing map[uint64][]string // successful jobs, by the change that stores the success
}

func (e *episode) Sent(_ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.StoreEntries:
		for _, entry := range msg.GetPut() {
			job := queue.Job{}
			if err := journal.ReadJSON(entry, &job); err == nil && job.State == queue.Succeeded {
				e.storing[msg.GetCorrelation()] = append(e.storing[msg.GetCorrelation()], job.Name)
			}
		}
	case *schedulerv1.Call:
		for _, operation := range msg.GetAccept().GetOperations() {
			for _, task := range operation.GetLaunch().GetTaskInfos() {
				e.launches++
				if name, _, _ := strings.Cut(task.GetTaskId().GetValue(), "."); e.succeeded[name] && e.err == nil {
					e.err = fmt.Errorf("task %s was launched although its job has succeeded", task.GetTaskId().GetValue())
				}
			}
		}
	}
}

func (e *episode) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	if stored, ok := msg.(*local.EntriesStored); ok {
		for _, name := range e.storing[stored.GetCorrelation()] {
			e.succeeded[name] = true
		}
	}
}

// simulate runs clients that submit jobs repeatedly, whether or not they received an answer, while all kinds of
// failures occur.
func simulate(t *testing.T, seed uint64, newScheduler func() framework.Scheduler) (*promise, *cluster.Guest, error) {
	t.Helper()
	faults, err := cluster.ParseFaults("crash,partition,loss,master,framework")
	if err != nil {
		t.Fatal(err)
	}
	p := &promise{jobs: 12, succeeded: map[string]bool{}}
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 4, Storm: 30 * time.Minute, Calm: time.Hour, Faults: faults, Pause: time.Minute,
		Recorders: []actors.Recorder{checks.New(), p},
	})
	if err != nil {
		t.Fatal(err)
	}
	executors.Add(c.World, "run a job", executors.Program{
		Work: func(task *mesos.TaskInfo) (took time.Duration, failure string) {
			took, err := time.ParseDuration(strings.TrimPrefix(string(task.GetData()), "sleep ") + "s")
			if err != nil {
				panic(err)
			}
			return took, ""
		},
	})
	info := &mesos.FrameworkInfo{User: new("root"), Name: new("queue"), FailoverTimeout: new(86400.0), Checkpoint: new(true)}
	guest := c.AddFramework(info, newScheduler)
	next := 0
	var ask func()
	ask = func() {
		if guest.Running() {
			definition := fmt.Appendf(nil, `{"command": "sleep %d", "retries": 100, "priority": %d}`, 20*next, next%3)
			c.World.Send(guest.PID("framework"), &local.HandleRequest{Method: "PUT", Path: fmt.Sprintf("/jobs/job-%d", next), Body: definition})
			next = (next + 1) % p.jobs
		}
		c.World.After(10*time.Second, ask)
	}
	ask()
	return p, guest, c.Run(t.Context(), nil)
}

// This holds for the agents' executor and for the queue's own.
func TestSucceededJobsDontRunAgain(t *testing.T) {
	hosttest.Long(t)
	for _, executor := range []string{"", "run a job"} {
		for seed := range uint64(8) {
			p, guest, err := simulate(t, seed, func() framework.Scheduler { return queue.New(executor) })
			if err != nil || guest.Outcome() != nil {
				t.Errorf("executor %q, seed %d: %v; the queue ended with %v", executor, seed, err, guest.Outcome())
			}
			t.Logf("executor %q, seed %d: %d launches for %d jobs in %d lives", executor, seed, p.launches, p.jobs, guest.Lives())
		}
	}
}

// forgetful ignores the stored state of earlier runs.
type forgetful struct{ *queue.Queue }

func (forgetful) Restored(*framework.Session, []*local.Entry) error { return nil }

// The checker detects a queue that breaks the guarantee.
func TestCheckDetectsRepeatedJob(t *testing.T) {
	for seed := range uint64(8) {
		if _, _, err := simulate(t, seed, func() framework.Scheduler { return forgetful{queue.New("")} }); err != nil {
			if !strings.Contains(err.Error(), "although its job has succeeded") {
				t.Errorf("seed %d: %v", seed, err)
			}
			return
		}
	}
	t.Error("no check failed for a queue that loses its state at each restart")
}
