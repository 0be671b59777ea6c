package chronos

import (
	"maps"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func (c *Chronos) findJobs(s *framework.Session, msg *pb.FindJobs) {
	names := []string{msg.Name}
	if msg.Name == "" {
		names = sortedKeys(c.jobs)
	} else if c.jobs[msg.Name] == nil {
		s.Reply(noSuchJob(msg.Name))
		return
	}
	found := &pb.JobsFound{FrameworkId: s.FrameworkID().GetValue()}
	for _, name := range names {
		if j := c.jobs[name]; c.sees(j) {
			found.Jobs = append(found.Jobs, c.status(j))
		}
	}
	s.Reply(found)
}

// status returns a job as clients see it. The result is a copy, since sent messages must not change.
func (c *Chronos) status(j *job) *pb.JobStatus {
	r := j.record
	status := proto.CloneOf(&pb.JobStatus{
		Queued: c.waiting.Has(j.name()), Unused: j.unused(), Obstacle: j.obstacle.kind, Hosts: j.hosts(), Missed: r.Missed,
		Schedule: r.Job.Schedule, Left: r.Left, Runs: r.Runs, Past: r.Past, Waiting: r.Wishes,
	})
	status.Job = j.shown()
	if status.Queued {
		status.Role = c.roleOf(r.Job)
	}
	if j.isEnabled() && r.Left != 0 {
		status.Next = r.Next
	}
	for _, parent := range r.Job.Parents {
		if r.Successes[parent] == 0 {
			status.Awaited = append(status.Awaited, parent)
		}
	}
	for _, wish := range r.Wishes {
		if wish.Attempt > 0 && (wish.ByHand || j.isEnabled()) {
			status.Retry = wish.NotBefore
		}
	}
	for _, child := range c.childrenOf(j.name()) {
		if c.sees(child) {
			status.Dependents = append(status.Dependents, child.name())
		}
	}
	status.State = j.state(status)
	status.Reasons = j.reasons(status)
	return status
}

// count increments a counter for /metrics.
func (c *Chronos) count(name string) { c.counts[name]++ }

func stateName(state mesos.TaskState) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(state.String(), "TASK_")), "_", "-")
}

// findMetrics returns the current numbers of jobs and runs, and all counters.
func (c *Chronos) findMetrics(s *framework.Session) {
	gauges := map[string]int64{
		"jobs.gauge": int64(len(c.jobs)), "jobs.disabled.gauge": 0, "jobs.failing.gauge": 0,
		"jobs.queued.gauge": int64(c.waiting.Len()), "runs.active.gauge": int64(len(c.runs)),
	}
	for _, j := range c.jobs { // any order: the values are sums
		if j.record.Job.Disabled {
			gauges["jobs.disabled.gauge"]++
		}
		if j.record.Job.ErrorsSinceLastSuccess > 0 {
			gauges["jobs.failing.gauge"]++
		}
	}
	s.Reply(&pb.MetricsFound{Gauges: gauges, Counters: maps.Clone(c.counts)})
}
