package batch

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// An attempt gets its outcome from the first task that ends without success, or from the last one. Its other tasks are then
// killed. The item leaves the state RUNNING when all have ended.
//
// With FirstOnly, the success of the first task is an outcome, too. It holds only if the others end by that kill: a script
// continues after a step that has lost its host.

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
	dot := strings.LastIndexByte(id, '.')
	a := q.attempts.Get(id[:max(dot, 0)])
	rank, err := strconv.ParseUint(id[dot+1:], 10, 16)
	if a.job != nil && err == nil && int(rank) < len(a.item().Tasks) && isActive(a.item().Tasks[rank]) {
		if q.updateTask(s, a, int(rank), status) {
			q.advance(s, a)
			q.settle(s)
		}
		return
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
		q.endTask(a, rank, status)
		return true
	case state == mesos.TaskState_TASK_RUNNING && item.Started == 0:
		item.Started = now(s)
		return true
	case state == mesos.TaskState_TASK_KILLING && item.Outcome == pb.Outcome_UNDECIDED:
		a.decide(outcomeOf(status))
		return true
	case unreachable && changed && a.job.spec().Image == "": // The wait begins again for each further host.
		q.losses.Drop(s, a.id())
	}
	return changed
}

// blameHost turns the result of a gang's program into an interruption. Tasks can notice a lost peer before or after the master does.
func (a attempt) blameHost(task *pb.Task) {
	if item := a.item(); item.Outcome == pb.Outcome_ERROR || item.Outcome == pb.Outcome_SUCCESS {
		item.Outcome, item.Message = pb.Outcome_INTERRUPTION, "lost with the host "+task.Host
	}
}

func (q *queue) endTask(a attempt, rank int, status *mesos.TaskStatus) {
	j, item := a.job, a.item()
	task, exit := item.Tasks[rank], exitStatus(status.GetMessage())
	task.Ended = true
	outcome, message := outcomeOf(status)
	lacksDirectory := strings.HasSuffix(message, noDirectoryMessage)
	switch {
	case outcome == pb.Outcome_SUCCESS && len(item.Tasks) == 1:
		if item.Outcome != pb.Outcome_REQUEUE { // It has exited before a kill arrived.
			item.Outcome = pb.Outcome_UNDECIDED
		}
	case outcome == pb.Outcome_SUCCESS && j.spec().FirstOnly && rank == 0: // An earlier outcome stays, because it has stopped steps.
	case outcome == pb.Outcome_SUCCESS && slices.ContainsFunc(item.Tasks, isActive):
		return
	case outcome == pb.Outcome_INTERRUPTION && status.GetState() != mesos.TaskState_TASK_KILLED:
		a.blameHost(task)
	case outcome == pb.Outcome_ERROR && j.spec().Image == "" && framework.LostItsAgent(status):
		outcome, message = pb.Outcome_INTERRUPTION, "stopped while the agent of "+task.Host+" didn't run"
		a.blameHost(task)
	case outcome == pb.Outcome_ERROR && j.spec().Image == "" && (lacksDirectory || framework.UnsuitableHost(status) != "" || strings.Contains(message, "No such user")):
		outcome, message = pb.Outcome_UNSUITABLE_HOST, task.Host+" has no user "+j.spec().User
		if lacksDirectory {
			message = task.Host + " has no accessible directory " + j.spec().Directory
		} else if reason := framework.UnsuitableHost(status); reason != "" {
			message = task.Host + ": " + reason
		}
		if !slices.Contains(j.progress.Avoided, task.AgentId) {
			j.progress.Avoided = append(j.progress.Avoided, task.AgentId)
			q.changed(j)
		}
	case outcome == pb.Outcome_ERROR && len(item.Tasks) > 1:
		message = fmt.Sprintf("rank %d: %s", rank, message)
	}
	if item.Outcome == pb.Outcome_UNDECIDED {
		item.ExitStatus = exit
	}
	a.decide(outcome, message)
}

// outcomeOf interprets the status of a task that is ending without a request of the queue.
func outcomeOf(status *mesos.TaskStatus) (outcome pb.Outcome, message string) {
	message = status.GetMessage()
	switch status.GetState() {
	case mesos.TaskState_TASK_FINISHED:
		return pb.Outcome_SUCCESS, ""
	case mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_KILLED:
		return pb.Outcome_INTERRUPTION, "stopped for a service, by a drain, by an operator, or by a host without a master"
	case mesos.TaskState_TASK_DROPPED:
		return pb.Outcome_REQUEUE, message
	case mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_ERROR:
	default:
		return pb.Outcome_INTERRUPTION, message
	}
	switch status.GetReason() {
	case mesos.TaskStatus_REASON_MAX_COMPLETION_TIME_REACHED:
		return pb.Outcome_TIMEOUT, timeoutMessage
	case mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY:
		return pb.Outcome_OUT_OF_MEMORY, message
	case mesos.TaskStatus_REASON_AGENT_RESTARTED, mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, mesos.TaskStatus_REASON_EXECUTOR_REREGISTRATION_TIMEOUT:
		return pb.Outcome_INTERRUPTION, message
	}
	if strings.Contains(message, "terminated with unknown status") { // Only a program that ends by itself leaves a status.
		return pb.Outcome_INTERRUPTION, "ended without an exit status, as in a reboot of its host"
	}
	return pb.Outcome_ERROR, message
}

const timeoutMessage = "exceeded its time limit"

// exitStatus returns the number in the message of a terminal update, which has no field for it; 0 if there is none.
func exitStatus(message string) (status uint32) {
	_, rest, _ := strings.Cut(message, "exited with status ")
	_, _ = fmt.Sscanf(rest, "%d", &status)
	return status
}

// killDue ends an attempt that has an outcome, or has reached its time limit.
func (q *queue) killDue(s *framework.Session, a attempt) {
	id, item := a.id(), a.item()
	if item.Outcome == pb.Outcome_UNDECIDED && !slices.ContainsFunc(item.Tasks, isMissing) { // A lost host is no timeout.
		a.decide(pb.Outcome_TIMEOUT, timeoutMessage)
		q.Keep(itemKey(a.job.id(), a.index), item)
	}
	for rank, task := range item.Tasks {
		if item.Outcome != pb.Outcome_UNDECIDED && isActive(task) && !task.Unreachable {
			s.Kill(pb.TaskID(id, rank))
		}
	}
	q.kills.Set(s, id, killInterval)
}

// lossDue ends the wait for unreachable tasks.
func (q *queue) lossDue(s *framework.Session, a attempt) {
	item := a.item()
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
	q.attempts.Delete(id)
	q.countAttempts(j, -1)
	q.kills.Drop(s, id)
	q.losses.Drop(s, id)
	q.counters["attempts."+strings.ToLower(item.Outcome.String())]++
	item.Ended = now(s)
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
		if q.misfit(j) == "" {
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
