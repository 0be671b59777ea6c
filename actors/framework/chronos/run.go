package chronos

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// Update handles a status update of a run.
func (c *Chronos) Update(s *framework.Session, status *mesos.TaskStatus) {
	id, state := status.GetTaskId().GetValue(), status.GetState()
	c.count("tasks." + stateName(state) + ".counter")
	j := c.runs[id]
	if j == nil {
		j = c.adoptRun(status)
	}
	if j == nil {
		c.updateUnknown(s, id, state)
		c.orphans.Update(s, id, state)
		c.changed = c.changed || c.orphans.Len() > 0
		c.settle(s)
		return
	}
	run := j.record.Runs[slices.IndexFunc(j.record.Runs, func(run *pb.Run) bool { return run.TaskId == id })]
	delete(j.unheard, id)
	begun := run.State != mesos.TaskState_TASK_STAGING.String()
	run.State, run.Message, run.Termination = state.String(), status.GetMessage(), termination.Of(status)
	switch {
	case state == mesos.TaskState_TASK_UNREACHABLE, state == mesos.TaskState_TASK_UNKNOWN:
		if run.Unreachable == 0 {
			run.Unreachable = s.Now().UnixMilli()
		}
		if end := run.Unreachable + c.config.MinUnreachableTime.Milliseconds(); end > s.Now().UnixMilli() {
			j.unheard[id] = end - silence.Milliseconds() // It counts as unreachable when this silence ends.
		}
	case !state.IsTerminal():
		run.Unreachable = 0
		if state == mesos.TaskState_TASK_RUNNING && run.Started == 0 {
			run.Started = s.Now().UnixMilli()
		}
	case !begun && wasNotDelivered(status):
		c.take(j, run)
		c.again(s, j, run)
	case status.GetReason() == mesos.TaskStatus_REASON_AGENT_DRAINING:
		// If the agent is to be marked as gone, the state is TASK_GONE_BY_OPERATOR.
		run.State = mesos.TaskState_TASK_KILLED.String()
		c.end(s, j, run)
		c.again(s, j, run)
	default:
		c.end(s, j, run)
	}
	c.markChanged(j)
	c.settle(s)
}

// relaunch is the delay before a run that never started is launched again.
const relaunch = time.Second

// again relaunches a run without counting a failure: it never started, or an operator drained its agent.
func (c *Chronos) again(s *framework.Session, j *job, run *pb.Run) {
	if run.Killed {
		return
	}
	again := proto.CloneOf(run.Wish)
	again.Vain++
	again.NotBefore = s.Now().Add(relaunch).UnixMilli()
	j.record.Wishes = append(j.record.Wishes, again)
}

// wasNotDelivered reports whether the sender of this status never received the task. A launch is stored before it is
// sent, so this process may have ended in between, or the offer was no longer valid.
func wasNotDelivered(status *mesos.TaskStatus) bool {
	switch status.GetState() {
	case mesos.TaskState_TASK_DROPPED:
		return true
	case mesos.TaskState_TASK_LOST, mesos.TaskState_TASK_GONE:
		return len(status.GetUuid()) == 0
	}
	return false
}

// updateUnknown kills a task that is not needed any more.
func (c *Chronos) updateUnknown(s *framework.Session, id string, state mesos.TaskState) {
	switch {
	case state.IsTerminal(), state == mesos.TaskState_TASK_UNKNOWN:
		c.forgetDoomed(s, id)
	case state == mesos.TaskState_TASK_KILLING:
	case state == mesos.TaskState_TASK_UNREACHABLE:
		if c.doomed.Has(id) {
			c.doomed.Get(id).Unreachable = s.Now().UnixMilli()
		}
	case c.doomed.Has(id) && c.doomed.Get(id).Unreachable != 0: // Its agent has returned.
		c.doomed.Get(id).Unreachable = 0
		c.kill(s, id)
	default:
		s.Kill(id)
	}
}

// take removes a run from the active runs.
func (c *Chronos) take(j *job, run *pb.Run) {
	j.record.Runs = slices.DeleteFunc(j.record.Runs, func(other *pb.Run) bool { return other == run })
	delete(j.unheard, run.TaskId)
	delete(c.runs, run.TaskId)
}

// end handles a run that has ended.
func (c *Chronos) end(s *framework.Session, j *job, run *pb.Run) {
	c.take(j, run)
	run.Ended = s.Now().UnixMilli()
	j.record.Past = append(j.record.Past, run)
	if more := len(j.record.Past) - c.config.History; more > 0 {
		j.record.Past = slices.Delete(j.record.Past, 0, more)
	}
	switch {
	case run.State == mesos.TaskState_TASK_FINISHED.String():
		c.count("runs.succeeded.counter")
		c.succeeded(s, j, run.Wish)
	case run.Killed, run.State == mesos.TaskState_TASK_KILLED.String(): // The run was killed on request and must not be restarted.
		c.count("runs.killed.counter")
	default:
		c.failed(s, j, run)
	}
}

// succeeded records a success, which ends the retries of earlier runs. Those with arguments of their own stay, because they do other work.
func (c *Chronos) succeeded(s *framework.Session, j *job, done *pb.Wish) {
	j.record.Wishes = slices.DeleteFunc(j.record.Wishes, func(wish *pb.Wish) bool {
		isSameWork := wish.Arguments == "" || wish.Arguments == done.Arguments
		return wish.Attempt > 0 && wish.Due <= done.Due && isSameWork
	})
	job := j.record.Job
	job.SuccessCount++
	job.ErrorsSinceLastSuccess, job.LastSuccess = 0, timestamp(s)
	if !j.dependent() && j.record.Left == 0 {
		job.Disabled = true
		c.notify(s, j, "The job has completed all runs of its schedule. Delete it, or set another schedule.", "job '%s' disabled", j.name())
	}
	c.fireChildren(s, j)
}

// startRetries is the minimum number of retries for a run whose command hasn't started, and so has had no effect.
const startRetries = 2

// failed schedules a retry, unless the job is disabled, has no retries left since its last success, or its next run is due first.
func (c *Chronos) failed(s *framework.Session, j *job, run *pb.Run) {
	r, job := j.record, j.record.Job
	retry := &pb.Wish{
		Due: run.Wish.Due, NotBefore: s.Now().Add(c.config.Retry).UnixMilli(), Attempt: run.Wish.Attempt + 1,
		Arguments: run.Wish.Arguments, ByHand: run.Wish.ByHand,
	}
	// Both strings are in the format of timestamp, which sorts by time.
	hopeful := !job.Disabled && (job.LastError == "" || job.LastSuccess >= job.LastError)
	hasNext := r.Left != 0 && r.Next != 0
	isTooLate := !retry.ByHand && j.isEnabled() && hasNext && r.Next < retry.NotBefore
	retries := job.GetRetries()
	if run.Termination.NeverStarted() {
		retries = max(retries, startRetries)
	}
	if !hopeful || isTooLate || retry.Attempt > retries || run.State == mesos.TaskState_TASK_ERROR.String() {
		c.countFailure(s, j, run)
		return
	}
	c.count("runs.retried.counter")
	r.Wishes = append(r.Wishes, retry)
}

// dropRetries removes the pending attempts of earlier runs, which a scheduled run replaces. Runs that have failed then
// count as failed. This is rare, because failed foresees it unless the schedule or the clock changes.
func (c *Chronos) dropRetries(s *framework.Session, j *job) {
	r, pending := j.record, j.record.Wishes
	r.Wishes = slices.DeleteFunc(slices.Clone(pending), func(wish *pb.Wish) bool { return !wish.ByHand })
	for _, wish := range pending {
		if wish.ByHand || wish.Attempt == 0 {
			continue
		}
		last := &pb.Run{Wish: wish} // if the history no longer has it
		for _, run := range r.Past {
			if run.Wish.GetDue() == wish.Due {
				last = run
			}
		}
		c.countFailure(s, j, last)
	}
}

// countFailure records that a run has failed and isn't retried.
func (c *Chronos) countFailure(s *framework.Session, j *job, run *pb.Run) {
	job := j.record.Job
	c.count("runs.failed.counter")
	job.ErrorCount++
	job.ErrorsSinceLastSuccess++
	job.LastError = timestamp(s)
	if c.config.DisableAfter > 0 && job.ErrorsSinceLastSuccess >= c.config.DisableAfter {
		job.Disabled = true
	}
	c.notifyOfFailure(s, j, run)
	if job.SoftError {
		c.fireChildren(s, j)
	}
}

// giveUp counts runs as failed if their agents have been unreachable for too long, or until the next run is due. These
// runs are killed if they reappear.
func (c *Chronos) giveUp(s *framework.Session, j *job, now int64) {
	for _, run := range j.record.Runs {
		if since := j.unheard[run.TaskId]; since != 0 && since+silence.Milliseconds() <= now {
			delete(j.unheard, run.TaskId)
			run.Unreachable = cmp.Or(run.Unreachable, since)
			c.journal.Keep(keyJob+j.name(), j.record)
		}
	}
	wish, _ := j.pendingRun(now)
	for _, run := range slices.Clone(j.record.Runs) {
		over := run.Unreachable+outOfReach.Milliseconds() <= now
		if !j.isUnreachable(run) || !over && (wish == nil || j.record.Job.Concurrent) {
			continue
		}
		c.requestKill(s, run)
		run.State = mesos.TaskState_TASK_LOST.String()
		run.Message = fmt.Sprintf("the agent has been unreachable since %s", time.UnixMilli(run.Unreachable).UTC().Format(time.RFC3339))
		c.end(s, j, run)
		c.journal.Keep(keyJob+j.name(), j.record)
	}
}

// doomedTimeout is how long a run is remembered whose agent doesn't return. Masters forget unreachable agents after the
// same time.
const doomedTimeout = 14 * 24 * time.Hour

// requestKill kills a run that is not needed any more. The request is stored, so it survives a restart.
func (c *Chronos) requestKill(s *framework.Session, run *pb.Run) {
	now := s.Now().UnixMilli()
	for id, old := range c.doomed.All() { // The IDs contain the time, so the oldest are the first ones also after a restart.
		if old.Ended > now-doomedTimeout.Milliseconds() {
			break
		}
		c.forgetDoomed(s, id)
	}
	doomed := &pb.Run{TaskId: run.TaskId, AgentId: run.AgentId, Ended: now, Unreachable: run.Unreachable}
	c.doomed.Set(run.TaskId, doomed)
	c.journal.Keep(keyDoomed+run.TaskId, doomed)
}

// forgetDoomed removes the request to kill a run that has ended or will not return.
func (c *Chronos) forgetDoomed(s *framework.Session, id string) {
	if c.doomed.Has(id) {
		s.Forget(id)
		c.doomed.Delete(id)
		c.journal.Forget(keyDoomed + id)
	}
}

// killRetryDelay is the interval between repeated kill requests.
const killRetryDelay = 10 * time.Second

func (c *Chronos) killRuns(s *framework.Session, msg *pb.KillRuns) *pb.Refused {
	j := c.jobs[msg.Name]
	if j == nil {
		return noSuchJob(msg.Name)
	}
	for _, run := range j.record.Runs {
		run.Killed = true
		c.kill(s, run.TaskId)
	}
	j.record.Wishes = nil
	c.markChanged(j)
	return nil
}

func (c *Chronos) kill(s *framework.Session, id string) {
	s.Kill(id)
	s.After(killRetryDelay, &pb.KillDue{TaskId: id})
}

func (c *Chronos) killDue(s *framework.Session, msg *pb.KillDue) {
	doomed := c.doomed.Get(msg.TaskId)
	if c.runs[msg.TaskId] != nil || doomed != nil && doomed.Unreachable == 0 { // A master can't kill a run that it can't reach.
		c.kill(s, msg.TaskId)
	}
}

// addProgress adds to the number of elements that a run has processed.
func (c *Chronos) addProgress(msg *pb.AddProgress) *pb.Refused {
	j := c.jobs[msg.Name]
	switch {
	case j == nil:
		return noSuchJob(msg.Name)
	case !j.record.Job.DataProcessingJobType:
		return refuse("Job '%s' is not enabled to track data: its dataProcessingJobType is false", msg.Name)
	case msg.Processed < 0:
		return refuse("numAdditionalElementsProcessed (%d) is not positive", msg.Processed)
	}
	for _, run := range slices.Concat(j.record.Runs, j.record.Past) {
		if run.TaskId == msg.TaskId {
			run.Processed += msg.Processed
			c.markChanged(j)
			return nil
		}
	}
	return refuse("Job '%s' has no task %s", msg.Name, msg.TaskId)
}

// Removed starts again with the same jobs. The master has killed all their runs.
func (c *Chronos) Removed(s *framework.Session) {
	for _, name := range sortedKeys(c.jobs) {
		j := c.jobs[name]
		for _, run := range slices.Clone(j.record.Runs) {
			run.State, run.Message = mesos.TaskState_TASK_GONE.String(), "the master has removed the framework and killed its tasks"
			c.end(s, j, run)
			c.markChanged(j)
		}
	}
	for id := range c.doomed.All() {
		c.doomed.Delete(id)
		c.journal.Forget(keyDoomed + id)
	}
	c.settle(s)
}
