package framework

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

const (
	// Reconciliation is repeated with increasing intervals until the location of every task is known. A new master
	// can't answer until the task's agent has reregistered, which usually takes a second or two.
	minReconciliationBackoff = time.Second
	maxReconciliationBackoff = 10 * time.Minute
	// finalReconciliation is when the framework asks for all tasks a second time. By then, all agents have returned to a
	// new master or count as unreachable. Masters report the tasks of unreachable agents when these return, but not those
	// of others.
	finalReconciliation = 15 * time.Minute
	// rememberedTerminal is the number of ended tasks to remember, in order to detect repeated terminal updates.
	rememberedTerminal = 10_000
)

// task is the framework's view of one of its tasks.
type task struct {
	id    string
	agent *mesos.AgentID
	state mesos.TaskState
	// uuid is the UUID of the last update that the scheduler received, as raw bytes.
	uuid string
	// asked: the master was asked about the task and hasn't reported its location since.
	asked bool
	// lost: only the master has reported the end of the task.
	lost bool
	// again: an earlier task with this ID had ended before this one was launched. Updates from other agents refer to
	// the earlier task.
	again bool
	// killed: the scheduler has called Kill. killDue: the master may have missed that call.
	killed, killDue bool
	// reportedEnd is the master's report of the task's end while the framework waits for the executor's update.
	reportedEnd *mesos.TaskStatus
}

// taskTable contains the tasks in the order in which they became known, so that reconciliation is deterministic.
type taskTable struct {
	live    ordered.Map[string, *task] // by id
	ended   ordered.Map[string, *task] // remembered tasks
	lost    []*task                    // oldest first
	backoff time.Duration
	timer   actors.Timer
	final   actors.Timer
}

// open returns the active tasks and those that may have been reported as lost by mistake.
func (t *taskTable) open() []*task { return append(slices.Collect(t.live.Values()), t.lost...) }

// find returns nil if the task is unknown.
func (t *taskTable) find(id string) *task {
	if known := t.live.Get(id); known != nil {
		return known
	}
	return t.ended.Get(id)
}

func (t *taskTable) add(id string, agent *mesos.AgentID) *task {
	if known := t.find(id); known != nil {
		return known
	}
	added := &task{id: id, agent: agent, state: mesos.TaskState_TASK_STAGING}
	t.live.Set(id, added)
	return added
}

// launch adds a newly launched task. It replaces an earlier task with the same ID, but remembers the last update of
// that task, which is repeated if its acknowledgment was lost.
func (t *taskTable) launch(id string, agent *mesos.AgentID) {
	earlier := t.ended.Get(id)
	if earlier == nil {
		t.add(id, agent)
		return
	}
	t.ended.Delete(id)
	t.lost = slices.DeleteFunc(t.lost, func(lost *task) bool { return lost == earlier })
	launched := t.add(id, agent)
	launched.again, launched.uuid = true, earlier.uuid
}

// retire moves a task to the ended ones and removes the oldest of those if there are too many.
func (t *taskTable) retire(ended *task) {
	t.live.Delete(ended.id)
	t.ended.Set(ended.id, ended)
	if t.ended.Len() > rememberedTerminal {
		oldest, _, _ := t.ended.Oldest()
		t.ended.Delete(oldest)
	}
}

// update passes new updates to the scheduler. It acknowledges repeated ones too: they are repeated because the
// acknowledgment was lost.
func (f *Framework) update(ctx actors.Context, status *mesos.TaskStatus) {
	known := f.tasks.add(status.GetTaskId().GetValue(), status.GetAgentId())
	s := f.session(ctx)
	if known.again && status.AgentId != nil && status.AgentId.GetValue() != known.agent.GetValue() {
		s.Acknowledge(status)
		return
	}
	if known.launchedTwice(status) {
		return
	}
	if !known.state.IsTerminal() && overtakesFinalUpdate(status) {
		f.awaitFinalUpdate(ctx, known, status)
		return
	}
	status = known.stopWaiting(status)
	unreachable := status.GetState() == mesos.TaskState_TASK_UNREACHABLE
	// Keep asking while a task is unreachable: the master may never have received its launch.
	known.asked = known.asked && unreachable
	repeated := len(status.GetUuid()) > 0 && known.uuid == string(status.GetUuid()) || unreachable && known.state == status.GetState()
	if repeated || known.state.IsTerminal() {
		s.Acknowledge(status)
		f.killReappeared(s, known, status)
		known.repeatKill(s)
		return
	}
	known.state = status.GetState()
	if len(status.GetUuid()) > 0 {
		known.uuid = string(status.GetUuid())
	}
	if status.GetAgentId() != nil {
		known.agent = status.GetAgentId()
	}
	if known.state.IsTerminal() {
		f.tasks.retire(known)
		f.stops.byTask.Delete(known.id)
		f.tasks.rememberLost(known, status)
	}
	f.scheduler.Update(s, status)
	known.repeatKill(s)
	if !f.config.ExplicitAcknowledgements {
		s.Acknowledge(status)
	}
}

// repeatKill sends a kill again that may have been lost with a connection, once the master has reported the task.
func (t *task) repeatKill(s *Session) {
	if t.killDue && !t.asked && !t.state.IsTerminal() && t.state != mesos.TaskState_TASK_KILLING {
		s.Kill(t.id)
	}
}

// launchedTwice reports whether a master rejected a repeated launch, sent by a client that missed the first answer. The
// first launch succeeded, since an agent has sent an update for the task.
func (t *task) launchedTwice(status *mesos.TaskStatus) bool {
	return len(status.GetUuid()) == 0 && status.GetReason() == mesos.TaskStatus_REASON_INVALID_OFFERS &&
		t.state != mesos.TaskState_TASK_STAGING && !t.state.IsTerminal()
}

// reconcileAll asks for all tasks that the master knows, since the scheduler may have forgotten some of them. Later it
// asks about the open tasks that the master hasn't reported.
func (f *Framework) reconcileAll(ctx actors.Context) {
	for _, task := range f.tasks.open() {
		task.asked, task.killDue = true, task.killed
	}
	f.tasks.backoff = 0
	f.findTasks(ctx)
	f.reconcileLater(ctx)
	ctx.Cancel(f.tasks.final)
	f.tasks.final = ctx.After(finalReconciliation, &local.FinalReconciliationDue{})
}

// findTasks asks for all tasks that the master knows.
func (f *Framework) findTasks(ctx actors.Context) {
	f.call(ctx, &schedulerv1.Call{Type: schedulerv1.Call_RECONCILE.Enum(), Reconcile: &schedulerv1.Call_Reconcile{}})
}

func (f *Framework) reconciliationDue(ctx actors.Context) {
	if !f.link.subscribed {
		return
	}
	reconcile := &schedulerv1.Call_Reconcile{}
	for _, task := range f.tasks.open() {
		if task.asked {
			reconcile.Tasks = append(reconcile.Tasks, &schedulerv1.Call_Reconcile_Task{
				TaskId: &mesos.TaskID{Value: &task.id}, AgentId: task.agent,
			})
		}
	}
	if len(reconcile.Tasks) == 0 {
		return
	}
	f.call(ctx, &schedulerv1.Call{Type: schedulerv1.Call_RECONCILE.Enum(), Reconcile: reconcile})
	f.reconcileLater(ctx)
}

func (f *Framework) reconcileLater(ctx actors.Context) {
	f.tasks.backoff = backoff.Next(f.tasks.backoff, minReconciliationBackoff, maxReconciliationBackoff)
	ctx.Cancel(f.tasks.timer)
	f.tasks.timer = ctx.After(f.tasks.backoff, &local.ReconciliationDue{})
}

// reconcileLostAgent resets the reconciliation backoff when an agent is lost. A master doesn't know the tasks of an agent
// that hasn't reregistered after a failover, so it sends no updates for them. By then, the next request can be minutes away.
func (f *Framework) reconcileLostAgent(ctx actors.Context, failure *schedulerv1.Event_Failure) {
	if failure.GetExecutorId() == nil && f.tasks.backoff > minReconciliationBackoff {
		f.tasks.backoff = 0
		f.reconcileLater(ctx)
	}
}

func (f *Framework) stopReconciling(ctx actors.Context) {
	ctx.Cancel(f.tasks.timer)
	ctx.Cancel(f.tasks.final)
}

// A master may report a running task as ended. Frameworks without PARTITION_AWARE receive TASK_LOST for tasks on
// unreachable agents, and these tasks are still running when the agent returns. If calls are reordered, a master may
// also be asked about a task before it receives the launch, and answer that the task doesn't exist. For the scheduler,
// the task has ended and may be launched again, so the framework kills the old one as soon as it reappears. A new
// master doesn't know which tasks its predecessor reported as lost and doesn't report them by itself, so the framework
// asks it until it gets an answer.

// rememberLost remembers a task that may still be running although the master has reported its end. Updates from agents
// have a UUID.
func (t *taskTable) rememberLost(ended *task, status *mesos.TaskStatus) {
	if ended.lost = len(status.GetUuid()) == 0; ended.lost {
		t.scheduleReconciliation(ended)
	}
}

// scheduleReconciliation makes the framework ask the next master about the task.
func (t *taskTable) scheduleReconciliation(lost *task) {
	if slices.Contains(t.lost, lost) {
		return
	}
	if len(t.lost) == rememberedTerminal {
		t.lost = slices.Delete(t.lost, 0, 1)
	}
	t.lost = append(t.lost, lost)
}

// isUncertain reports whether a status comes from a master that can't see the task, which may still be running.
func isUncertain(status *mesos.TaskStatus) bool {
	if status.GetState() != mesos.TaskState_TASK_LOST || len(status.GetUuid()) > 0 {
		return false
	}
	switch status.GetReason() {
	case mesos.TaskStatus_REASON_AGENT_REMOVED, mesos.TaskStatus_REASON_AGENT_DISCONNECTED:
		return true
	}
	return status.UnreachableTime != nil
}

// killReappeared kills a lost task that reappears. Once the task has really ended, the framework stops asking about it.
func (f *Framework) killReappeared(s *Session, known *task, status *mesos.TaskStatus) {
	// A copy of an agent's disk has the same ID, and reports the end of tasks that still run on the original.
	contradicted := known.state.IsTerminal() && len(status.GetUuid()) == 0 && !status.GetState().IsTerminal()
	known.lost = known.lost || contradicted
	switch state := status.GetState(); {
	case !known.lost:
	case state.IsTerminal() && !isUncertain(status):
		known.lost = len(status.GetUuid()) == 0
		f.tasks.lost = slices.DeleteFunc(f.tasks.lost, func(lost *task) bool { return lost == known })
	case state == mesos.TaskState_TASK_STAGING, state == mesos.TaskState_TASK_STARTING, state == mesos.TaskState_TASK_RUNNING:
		s.Log().Warn().Str("task", known.id).Stringer("state", state).Msg("killing a lost task that has reappeared")
		f.tasks.scheduleReconciliation(known) // The kill may get lost if the master fails.
		s.Kill(known.id)
	}
}
