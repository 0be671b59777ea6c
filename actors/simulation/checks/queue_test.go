package checks_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// queue is a scheduler that must complete each of its jobs once. It stores completed jobs and launched tasks. After a
// restart, it waits for these tasks to end.
type queue struct {
	jobs []string
	// tasks contains the current task of each job and its agent, or done.
	tasks map[string]string
	queueBug
}

// done is the value for a completed job.
const done = "done"

// queueBug is a possible error in the scheduler.
type queueBug struct {
	// forgetsSuccess: the success of a job is not stored.
	forgetsSuccess bool
	// forgetsTasks: after a restart, the scheduler doesn't wait for earlier tasks.
	forgetsTasks bool
}

func (q *queue) Restored(_ *framework.Session, entries []*local.Entry) error {
	for _, entry := range entries {
		if string(entry.Value) == done || !q.forgetsTasks {
			q.tasks[entry.Key] = string(entry.Value)
		}
	}
	return nil
}

func (q *queue) Stored(*framework.Session, uint64) {}

func (q *queue) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	for _, job := range q.jobs {
		if task, agent, launched := strings.Cut(q.tasks[job], " "); launched {
			s.Adopt(task, &mesos.AgentID{Value: &agent})
		}
	}
}

func (q *queue) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		i := slices.IndexFunc(q.jobs, func(job string) bool { return q.tasks[job] == "" })
		if i < 0 {
			s.Decline(offer)
			continue
		}
		job := q.jobs[i]
		task := framework.Command(job+"."+s.NewID(), "sleep 5", "cpus:1;mem:32")
		q.set(s, job, task.GetTaskId().GetValue()+" "+offer.GetAgentId().GetValue())
		s.Launch(offer, task)
	}
}

func (q *queue) Update(s *framework.Session, status *mesos.TaskStatus) {
	job := jobOf(status.GetTaskId())
	if !status.GetState().IsTerminal() || !strings.HasPrefix(q.tasks[job], status.GetTaskId().GetValue()+" ") {
		return
	}
	switch {
	case status.GetState() != mesos.TaskState_TASK_FINISHED:
		q.set(s, job, "")
	case q.forgetsSuccess:
		q.tasks[job] = done
	default:
		q.set(s, job, done)
	}
}

// set changes and stores the state of a job.
func (q *queue) set(s *framework.Session, job, task string) {
	q.tasks[job] = task
	s.Store([]*local.Entry{{Key: job, Value: []byte(task)}}, nil)
}

func jobOf(task *mesos.TaskID) string {
	job, _, _ := strings.Cut(task.GetValue(), ".")
	return job
}

// jobsRunOnce checks that a job never runs again after its success, or while an earlier task may still be running.
func jobsRunOnce() *checks.Tasks {
	tasks := map[string]string{} // the state that the queue should have
	return &checks.Tasks{
		Name: "queue",
		Launched: func(_ checks.Moment, task *mesos.TaskInfo) error {
			job := jobOf(task.GetTaskId())
			if before := tasks[job]; before != "" {
				return fmt.Errorf("%s was launched again although the previous task is %s", job, before)
			}
			tasks[job] = task.GetTaskId().GetValue()
			return nil
		},
		Updated: func(_ checks.Moment, status *mesos.TaskStatus) error {
			job := jobOf(status.GetTaskId())
			switch {
			case tasks[job] != status.GetTaskId().GetValue():
			case status.GetState() == mesos.TaskState_TASK_FINISHED:
				tasks[job] = done
			case status.GetState().IsTerminal():
				tasks[job] = ""
			}
			return nil
		},
		Finished: func(time.Time) error {
			if len(tasks) < queueLength {
				return fmt.Errorf("%d of %d jobs were launched", len(tasks), queueLength)
			}
			return nil
		},
	}
}

const queueLength = 200

// runQueue simulates a queue whose process is killed and whose disk stalls and fails.
func runQueue(t *testing.T, seed uint64, b queueBug, sdk func(actors.Context) actors.Context) error {
	t.Helper()
	faults, err := cluster.ParseFaults("framework,duplicate,slowdisk,torndisk,executor")
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 1, Agents: 2, Storm: 10 * time.Minute, Calm: 10 * time.Minute, Faults: faults,
		Recorders: []actors.Recorder{checks.New(), jobsRunOnce()},
	})
	if err != nil {
		t.Fatal(err)
	}
	var jobs []string
	for i := range queueLength {
		jobs = append(jobs, fmt.Sprint("job-", i))
	}
	info := &mesos.FrameworkInfo{
		User: new("root"), Name: new("queue"), FailoverTimeout: new(3600.0), Checkpoint: new(true),
		Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()}},
	}
	mine := c.AddFramework(info, func() framework.Scheduler { return &queue{jobs: jobs, tasks: map[string]string{}, queueBug: b} })
	if sdk != nil {
		mine.Substitute("framework framework", func(spec actors.Spec) actors.Spec {
			real := spec.New
			spec.New = func(config actors.Message) actors.Actor { return changed{real(config), sdk} }
			return spec
		})
		mine.Restart()
	}
	return c.Run(t.Context(), nil)
}

// changed is an actor with another context.
type changed struct {
	actors.Actor
	context func(actors.Context) actors.Context
}

func (c changed) Receive(ctx actors.Context, msg actors.Message) {
	c.Actor.Receive(c.context(ctx), msg)
}

// hasty is the context of a framework that doesn't wait for its store.
type hasty struct{ actors.Context }

func (h hasty) Send(to actors.PID, msg actors.Message) {
	h.Context.Send(to, msg)
	if request, ok := msg.(*local.StoreEntries); ok {
		h.Context.Send(h.Self(), &local.EntriesStored{Correlation: request.Correlation})
	}
}

// Typical errors of framework authors, and missing guarantees of the SDK, are found within a few seeds. The same seeds
// pass without the error.
func TestInjectedQueueBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, test := range []struct {
		name string
		bug  queueBug
		sdk  func(actors.Context) actors.Context
	}{
		{name: "success is not stored", bug: queueBug{forgetsSuccess: true}},
		{name: "a job is launched again without reconciliation", bug: queueBug{forgetsTasks: true}},
		{name: "a job is launched before this is stored", sdk: func(ctx actors.Context) actors.Context { return hasty{ctx} }},
	} {
		t.Run(strings.ReplaceAll(test.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= seeds; seed++ {
				sound := runQueue(t, seed, queueBug{}, nil)
				if sound != nil {
					t.Fatalf("seed %d fails without the bug: %v", seed, sound)
				}
				if err := runQueue(t, seed, test.bug, test.sdk); err != nil {
					if !strings.HasPrefix(err.Error(), "queue: ") {
						t.Fatalf("seed %d: found %v", seed, err)
					}
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Fatalf("not found in %d seeds", seeds)
		})
	}
}
