package batch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// An attempt gets its outcome from the first task that ends without success, or from the last one. Its other tasks are then
// killed. The item leaves the state RUNNING when all have ended.
// With FirstOnly, the success of the first task is an outcome, too.

const (
	// killInterval is the time after which a kill is repeated.
	killInterval = 10 * time.Second
	// lossTimeout is how long an attempt waits for an unreachable agent.
	lossTimeout = time.Minute
	maxMessage  = 300
)

// attempt identifies a running item.
type attempt struct {
	job   *job
	index uint32
}

func (a attempt) item() *pb.Item { return a.job.items[a.index] }
func (a attempt) id() string     { return pb.AttemptID(a.job.id(), a.item()) }

func isActive(task *pb.Task) bool  { return !task.Ended }
func isMissing(task *pb.Task) bool { return !task.Ended && task.Unreachable }

// decide sets the outcome, unless the attempt has one.
func (a attempt) decide(outcome pb.Outcome, message string) {
	if item := a.item(); item.Outcome == pb.Outcome_UNDECIDED {
		item.Outcome, item.Message = outcome, strings.ToValidUTF8(message[:min(len(message), maxMessage)], "")
	}
}

// watch registers an attempt, and sets the timers for its present state.
func (q *queue) watch(s *framework.Session, a attempt) {
	id, item, limit := a.id(), a.item(), seconds(a.job.spec().TimeSeconds)
	if !q.attempts.Has(id) {
		q.attempts.Set(id, a)
		q.countAttempts(a.job, 1)
	}
	if item.Outcome != pb.Outcome_UNDECIDED {
		q.kills.Set(s, id, 0)
	} else if limit > 0 && item.Started != 0 && !q.kills.Has(id) {
		q.kills.Set(s, id, min(limit, limit-since(s, item.Started)))
	}
	if !slices.ContainsFunc(item.Tasks, isMissing) {
		q.losses.Drop(s, id)
	} else if !q.losses.Has(id) {
		q.losses.Set(s, id, a.job.lossTimeout())
	}
}

// Update implements framework.Scheduler.
func (q *queue) Update(s *framework.Session, status *mesos.TaskStatus) {
	id, state := status.GetTaskId().GetValue(), status.GetState()
	switch a, rank, found := q.findTask(id); {
	case !found:
	case q.attempts.Has(a.id()) && isActive(a.item().Tasks[rank]):
		if q.updateTask(s, a, rank, status) {
			q.advance(s, a)
			q.settle(s)
		}
		return
	case a.item().Tasks[rank].Unreachable && state == mesos.TaskState_TASK_FINISHED:
		q.acceptLateSuccess(a, rank, status)
		q.settle(s)
	}
	q.watchOrphan(s, id, state)
	switch {
	case state == mesos.TaskState_TASK_UNREACHABLE: // The SDK asks until the master knows more.
	case state == mesos.TaskState_TASK_UNKNOWN:
		s.Forget(id)
	case !state.IsTerminal(): // The queue has given it up.
		s.Kill(id)
	}
}

// findTask looks up a task of an item's latest attempt.
func (q *queue) findTask(id string) (a attempt, rank int, found bool) {
	var jobID, attempts uint32
	if _, err := fmt.Sscanf(id, "batch-%d-%d.%d.%d", &jobID, &a.index, &attempts, &rank); err != nil {
		return a, 0, false
	}
	a.job = q.jobs.Get(jobID)
	return a, rank, a.job != nil && rank >= 0 && rank < len(a.item().GetTasks()) && id == pb.TaskID(a.id(), rank)
}

// acceptLateSuccess applies the success of a task that the queue has given up. It keeps a waiting item from running again.
func (q *queue) acceptLateSuccess(a attempt, rank int, status *mesos.TaskStatus) {
	item := a.item()
	if item.State.Ended() { // Other jobs may have acted on that result.
		return
	}
	item.Tasks[rank].Ended, item.Tasks[rank].Unreachable = false, false
	q.stopTask(a, rank, status)
	if item.State == pb.State_WAITING {
		if a.conclude(); item.Outcome == pb.Outcome_SUCCESS {
			item.Ended = a.endTime(item.Ended)
			q.setState(a.job, item, pb.State_SUCCEEDED)
			return
		}
	}
	q.Keep(itemKey(a.job.id(), a.index), item)
}

// updateTask applies a status to an attempt, and reports whether that must be stored.
func (q *queue) updateTask(s *framework.Session, a attempt, rank int, status *mesos.TaskStatus) (changed bool) {
	item, state := a.item(), status.GetState()
	task, unreachable := item.Tasks[rank], state == mesos.TaskState_TASK_UNREACHABLE
	changed, task.Unreachable = task.Unreachable != unreachable, unreachable
	switch {
	case state == mesos.TaskState_TASK_UNKNOWN:
		s.Forget(status.GetTaskId().GetValue())
		fallthrough
	case state.IsTerminal():
		q.stopTask(a, rank, status)
		return true
	case state == mesos.TaskState_TASK_KILLING && !hasStopped(task):
		q.stopTask(a, rank, status)
		return true
	case state == mesos.TaskState_TASK_RUNNING && task.Started == 0: // Large gangs don't cause a write for each task.
		task.Started = status.GetTimestamp()
		isLast := !slices.ContainsFunc(item.Tasks, func(t *pb.Task) bool { return t.Started == 0 })
		changed = changed || item.Started == 0 || isLast && a.job.spec().FirstOnly
		item.Started = cmp.Or(item.Started, now(s))
	case unreachable && changed && a.job.spec().Image == "": // The wait begins again for each further host.
		q.losses.Drop(s, a.id())
	}
	return changed
}

// killDue ends an attempt that has an outcome, or has reached its time limit.
func (q *queue) killDue(s *framework.Session, a attempt) {
	id, item := a.id(), a.item()
	canStop := q.connected && !slices.ContainsFunc(item.Tasks, isMissing) // Otherwise the tasks may already have stopped for another reason.
	if item.Outcome == pb.Outcome_UNDECIDED && canStop {
		a.decide(pb.Outcome_TIMEOUT, timeoutMessage)
		q.Keep(itemKey(a.job.id(), a.index), item)
	}
	// The script may have finished in time. If it hasn't, it must not see its steps end before it is stopped itself.
	awaitsScript := item.Outcome == pb.Outcome_TIMEOUT && !hasStopped(item.Tasks[0])
	for rank, task := range item.Tasks {
		if item.Outcome != pb.Outcome_UNDECIDED && isActive(task) && !task.Unreachable && !(awaitsScript && a.job.idles(rank)) {
			s.Kill(pb.TaskID(id, rank))
		}
	}
	q.kills.Set(s, id, killInterval)
}

// lossDue ends the wait for unreachable tasks.
func (q *queue) lossDue(s *framework.Session, a attempt) {
	item := a.item()
	a.withdrawTimeout()
	a.decide(pb.Outcome_INTERRUPTION, "lost with the host "+ordered.First(item.Tasks, isMissing).GetHost())
	a.giveUpMissing()
	q.advance(s, a)
}

func (a attempt) giveUpMissing() {
	for _, task := range a.item().Tasks {
		task.Ended = task.Ended || task.Unreachable
	}
}

// advance stores a changed attempt, and ends it after its last task.
func (q *queue) advance(s *framework.Session, a attempt) {
	id, j, item := a.id(), a.job, a.item()
	// On the hosts' file system, a canceled item still waits for an unreachable host, because its successors can use the same files.
	if item.Outcome == pb.Outcome_CANCELLATION && j.spec().Image != "" {
		a.giveUpMissing()
	} else if task := ordered.First(item.Tasks, isMissing); task != nil {
		a.blameHost(task)
	}
	if slices.ContainsFunc(item.Tasks, isActive) {
		q.Keep(itemKey(j.id(), a.index), item)
		q.watch(s, a)
		return
	}
	for _, task := range item.Tasks {
		q.lastEnds[task.AgentId] = now(s)
	}
	q.attempts.Delete(id)
	q.countAttempts(j, -1)
	q.kills.Drop(s, id)
	q.losses.Drop(s, id)
	a.conclude()
	q.counters["attempts."+strings.ToLower(item.Outcome.String())]++
	item.Ended = a.endTime(now(s))
	state := q.stateAfter(j, item)
	if state == pb.State_WAITING && j.progress.Canceled != "" {
		state = pb.State_CANCELED
	}
	if q.setState(j, item, state); item.Failures > 0 {
		q.limitItems(j)
	}
}

// stateAfter counts an ended attempt, and returns the next state of its item.
func (q *queue) stateAfter(j *job, item *pb.Item) pb.State {
	switch item.Outcome {
	case pb.Outcome_SUCCESS:
		return pb.State_SUCCEEDED
	case pb.Outcome_CANCELLATION:
		return pb.State_CANCELED
	case pb.Outcome_REQUEUE:
		return pb.State_WAITING
	case pb.Outcome_UNSUITABLE_HOST:
		if j.spec().NoRequeue && j.mayHaveBegun(item) {
			return pb.State_FAILED
		}
		if q.misfit(j, q.presentAgents()) == "" {
			return pb.State_WAITING
		}
		q.cancelRest(j, "too few hosts have its directory and its user")
		return pb.State_FAILED
	case pb.Outcome_INTERRUPTION:
		if !j.spec().NoRequeue {
			return pb.State_WAITING
		}
	}
	if item.Failures++; item.Failures > j.spec().Retries {
		return pb.State_FAILED
	}
	return pb.State_WAITING
}

// mayHaveBegun reports whether a task with the command was on another host than those that have refused the attempt.
func (j *job) mayHaveBegun(item *pb.Item) bool {
	for rank, task := range item.Tasks {
		if !j.idles(rank) && !slices.Contains(j.progress.Avoided, task.AgentId) {
			return true
		}
	}
	return false
}
