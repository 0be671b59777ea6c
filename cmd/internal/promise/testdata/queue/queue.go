// Package queue is a batch queue. Clients submit jobs over HTTP. Jobs run in order of priority, failed jobs are retried
// on other agents, and each job can have a deadline. A job that has succeeded never runs again, even after failures of
// agents, masters or the queue itself.
package queue

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// pause is how long a job avoids the agent of its last attempt, and the interval between repeated kill requests.
const pause = 30 * time.Second

// Queue is the scheduler.
type Queue struct {
	journal.Journal      // stores changes before they become visible to others
	framework.HeldOffers // and assigns tasks to offers
	executor             string
	jobs                 ordered.Map[string, *Job]
	deadlines, pauses    framework.Deadlines
}

// New creates a queue. The executor is the shell command with which agents start the queue's own executor for each job.
// If it is empty, agents run the jobs directly.
func New(executor string) *Queue {
	return &Queue{executor: executor, pauses: framework.Deadlines{Name: "pauses"}}
}

// Restored implements framework.Storing.
func (q *Queue) Restored(s *framework.Session, entries []*local.Entry) error {
	for _, entry := range entries {
		job := &Job{}
		if err := journal.ReadJSON(entry, job); err != nil {
			return err
		}
		q.add(s, job)
	}
	return nil
}

func (q *Queue) add(s *framework.Session, job *Job) {
	q.jobs.Set(job.Name, job)
	if job.Seconds > 0 && !job.ended() {
		q.deadlines.Set(s, job.Name, job.Submitted.Add(time.Duration(job.Seconds)*time.Second).Sub(s.Now()))
	}
}

// Subscribed reconciles all active jobs, and kills those that were stopped.
func (q *Queue) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	defer q.Write(s)
	for _, job := range q.jobs.All() {
		if job.State == Running {
			s.Adopt(job.task(), &mesos.AgentID{Value: new(job.Agent)})
		}
		if job.Stopped != "" {
			q.stop(s, job, "")
		}
	}
}

// Request implements framework.Requesting. PUT /jobs/NAME adds a job; repeating the request has no effect. DELETE stops
// a job, or deletes a finished one. GET /jobs and GET /jobs/NAME return the state of jobs.
func (q *Queue) Request(s *framework.Session, request *local.HandleRequest) {
	defer q.Write(s)
	name, named := strings.CutPrefix(request.Path, "/jobs/")
	job := q.jobs.Get(name)
	switch {
	case request.Method == "GET" && request.Path == "/jobs":
		s.Reply(framework.Answer(slices.AppendSeq([]*Job{}, q.jobs.Values())))
	case request.Method == "PUT" && named:
		added, err := newJob(name, request, s.Now())
		if err == nil && job != nil && job.Definition != added.Definition {
			err = errors.New("a job with this name already exists; DELETE stops it, and a second DELETE removes it")
		}
		if err != nil {
			s.Reply(framework.Refusal(400, err.Error()))
			return
		}
		if job == nil {
			job = added
			q.add(s, job)
			q.KeepJSON(name, job)
			s.Revive()
		}
		q.Answer(s, framework.Answer(job))
	case job == nil:
		s.Reply(framework.Refusal(404, "no such job; GET /jobs lists all jobs"))
	case request.Method == "GET":
		s.Reply(framework.Answer(job))
	case request.Method == "DELETE" && job.ended():
		q.jobs.Delete(name)
		q.deadlines.Drop(s, name)
		q.Forget(name)
		q.Answer(s, framework.Answer(job))
	case request.Method == "DELETE":
		q.stop(s, job, "stopped by a client")
		q.Answer(s, framework.Answer(job))
	default:
		s.Reply(framework.Refusal(405, "unsupported method; jobs support GET, PUT and DELETE"))
	}
}

// Offers assigns waiting jobs to offers. They are launched once this is stored; otherwise they could run again after a
// restart.
func (q *Queue) Offers(s *framework.Session, offers []*mesos.Offer) {
	defer q.Write(s)
	q.Add(offers...)
	waiting := slices.DeleteFunc(slices.Collect(q.jobs.Values()), func(job *Job) bool { return job.State != Waiting })
	slices.SortStableFunc(waiting, func(a, b *Job) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), a.Submitted.Compare(b.Submitted))
	})
	for _, job := range waiting {
		offer := q.Place(job.info(q.executor, s.FrameworkID()), func(offer *mesos.Offer) bool {
			return offer.GetAgentId().GetValue() != job.Agent || !q.pauses.Has(job.Name)
		})
		if offer != nil {
			job.State, job.Agent = Running, offer.GetAgentId().GetValue()
			q.KeepJSON(job.Name, job)
		}
	}
	if len(waiting) == 0 {
		s.Suppress()
	}
	q.Settle(s)
}

// Receive implements framework.Receiving.
func (q *Queue) Receive(s *framework.Session, msg actors.Message) {
	defer q.Write(s)
	if _, due := q.pauses.Due(msg); due {
		s.Revive()
	} else if name, due := q.deadlines.Due(msg); due {
		q.stop(s, q.jobs.Get(name), "the job has exceeded its time limit")
	} else {
		q.Due(s, msg)
	}
}

// stop ends an unfinished job. A running job is killed repeatedly until it has ended, since a kill request may get
// lost.
func (q *Queue) stop(s *framework.Session, job *Job, why string) {
	if job == nil || job.ended() {
		return
	}
	job.Stopped = cmp.Or(job.Stopped, why)
	if job.State == Waiting {
		job.State = Failed
	} else {
		s.Kill(job.task())
		q.deadlines.Set(s, job.Name, pause)
	}
	q.KeepJSON(job.Name, job)
}

// Update implements framework.Scheduler. The agent repeats the terminal update until the queue has stored it.
func (q *Queue) Update(s *framework.Session, status *mesos.TaskStatus) {
	defer q.Write(s)
	id, ended := status.GetTaskId().GetValue(), status.GetState().IsTerminal()
	job := q.jobs.Get(jobOf(id))
	switch present := job != nil && job.State == Running && job.task() == id; {
	case !present && !ended:
		s.Kill(id) // The queue had given up the task, but it reappeared.
	case present && ended:
		if job.end(status); job.State == Waiting {
			q.pauses.Set(s, job.Name, pause)
			s.Revive()
		}
		q.KeepJSON(job.Name, job)
	}
}

// Message receives the last output of a job from its executor.
func (q *Queue) Message(_ *framework.Session, event *schedulerv1.Event_Message) {
	if job := q.jobs.Get(jobOf(event.GetExecutorId().GetValue())); job != nil {
		job.Output = string(event.GetData())
	}
}
