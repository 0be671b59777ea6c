package master

import (
	"cmp"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// reconciledAtOnce is the number of tasks to report before waiting for the framework to read them, which
	// corresponds to a few megabytes.
	reconciledAtOnce = 10_000
	// reconciliationInterval is the time between batches for a framework that is an actor.
	reconciliationInterval = 100 * time.Millisecond
	// mostAsked is the maximum number of requested tasks that wait for a response. Above it, all responses are sent
	// immediately. A client that reads can receive them.
	mostAsked = 100_000
)

// reconciliation contains tasks that still have to be reported to a framework.
type reconciliation struct {
	asked []*schedulerv1.Call_Reconcile_Task // requested by ID
	all   []*task                            // requested by an empty list
	// delivering is set while the master waits for the framework to read the previous statuses.
	delivering bool
}

// reconcile sends a framework the states of the given tasks. With an empty list, it sends those of all tasks except
// unreachable and completed ones.
func (m *Master) reconcile(ctx actors.Context, f *framework, call *schedulerv1.Call_Reconcile) {
	ctx.Count("master/messages_reconcile_tasks", 1)
	if f.reconciliation == nil {
		f.reconciliation = &reconciliation{}
	}
	r := f.reconciliation
	tooMany := len(r.asked) > mostAsked
	if len(call.GetTasks()) == 0 {
		r.all, f.askedForAll = f.allTasksFrom(r.all), true
	}
	r.asked = append(r.asked, call.GetTasks()...)
	switch {
	case tooMany:
		m.continueReconciliation(ctx, f, len(r.asked))
	case !r.delivering:
		m.continueReconciliation(ctx, f, reconciledAtOnce)
	}
}

// completeReconciliation reports a task of an agent that has returned after a failover, if its framework has asked for all
// tasks before. A framework whose state is older than the task has no other way to learn of it in time.
func (m *Master) completeReconciliation(ctx actors.Context, t *task) {
	if f := t.framework; f.askedForAll && f.receives(schedulerv1.Event_UPDATE) {
		m.sendStatus(f, m.latestStatus(ctx, t))
	}
}

// allTasksFrom returns all tasks. If a previous request is still in progress, its remaining tasks come first, so that
// each task is reported eventually, regardless of the number of requests.
func (f *framework) allTasksFrom(left []*task) []*task {
	all := make([]*task, 0, f.tasks.Len())
	from := 0
	for t := range f.tasks.All() {
		if len(left) > 0 && t == left[0] {
			from = len(all)
		}
		all = append(all, t)
	}
	return append(all[from:], all[:from]...)
}

// continueReconciliation reports the next tasks, and requests a message when the framework has read them.
func (m *Master) continueReconciliation(ctx actors.Context, f *framework, atOnce int) {
	r := f.reconciliation
	for sent := 0; len(r.asked) > 0 || len(r.all) > 0; sent++ {
		if sent == atOnce {
			r.delivering = true
			m.awaitDelivery(ctx, f)
			return
		}
		var status *mesos.TaskStatus
		if len(r.asked) > 0 {
			status, r.asked = m.reconciled(ctx, f, r.asked[0]), r.asked[1:]
		} else {
			if t := r.all[0]; f.tasks.Get(t.id()) == t { // otherwise it has terminated since, which was reported separately
				status = m.latestStatus(ctx, t)
			}
			r.all = r.all[1:]
		}
		if status != nil && f.receives(schedulerv1.Event_UPDATE) {
			// Sent immediately, because nothing has changed that a reader could miss, and keeping a hundred thousand
			// statuses would need much memory.
			ctx.Send(f.pid, updateEvent(status))
		}
	}
	f.reconciliation = nil
}

func (m *Master) awaitDelivery(ctx actors.Context, f *framework) {
	if f.streamID == "" {
		ctx.After(reconciliationInterval, &local.TaskReportsDue{FrameworkId: f.id})
		return
	}
	m.tell(f.pid, &local.ReportDelivery{FrameworkId: f.id})
}

// reconciliationDue continues a reconciliation.
func (m *Master) reconciliationDue(ctx actors.Context, id string) {
	if f := m.frameworks.Get(id); f != nil && f.reconciliation != nil && f.reconciliation.delivering {
		m.continueReconciliation(ctx, f, reconciledAtOnce)
	}
}

// latestStatus returns the last state that was sent to the framework, not the latest one of the agent, because updates
// arrive in order.
func (m *Master) latestStatus(ctx actors.Context, t *task) *mesos.TaskStatus {
	state, reason := t.forwardedState(), mesos.TaskStatus_REASON_RECONCILIATION
	if n := len(t.proto.Statuses); n > 0 && state.IsTerminal() { // A scheduler acts on the first terminal status.
		switch last := t.proto.Statuses[n-1]; {
		case t.proto.StatusUpdateState == nil && last.Uuid != nil && !last.GetState().IsTerminal():
			state = last.GetState() // The agent has yet to send the update that explains the end.
		case last.GetReason() == mesos.TaskStatus_REASON_AGENT_DRAINING:
			reason = last.GetReason() // Otherwise the end looks like a requested one.
		}
	}
	status := m.masterStatus(ctx, t, state, reason, "Reconciliation: Latest task state")
	copyTaskCondition(status, t.proto)
	copyFailureCause(status, t.proto)
	status.Data = m.readinessOf(t)
	if t.framework.isPreemptible() {
		copyTime(status, t.proto)
	}
	return status
}

// copyTime gives the master's report the time of the agent's update, which it can overtake. After an outage, a queue must be able to
// tell which task of a gang has stopped first. Other frameworks get the time of the report, as in Mesos.
func copyTime(status *mesos.TaskStatus, t *mesos.Task) {
	if update := ordered.First(t.Statuses, func(s *mesos.TaskStatus) bool { return s.GetState() == status.GetState() }); update != nil {
		status.Timestamp = cmp.Or(update.Timestamp, status.Timestamp)
	}
}

// copyFailureCause adds the agent's reason, labels and message to the master's report of a failed task. The report can overtake the agent's
// update, and a scheduler must be able to tell a failed program from a rebooted host.
func copyFailureCause(status *mesos.TaskStatus, t *mesos.Task) {
	n := len(t.Statuses)
	if n == 0 || status.GetState() != mesos.TaskState_TASK_FAILED || t.Statuses[n-1].GetState() != mesos.TaskState_TASK_FAILED {
		return
	}
	last := t.Statuses[n-1]
	status.Reason, status.Labels = cmp.Or(last.Reason, status.Reason), last.Labels
	if last.GetMessage() != "" {
		status.Message = new(status.GetMessage() + ": " + last.GetMessage())
	}
}

// reconciled returns the status of a requested task. It is nil if the state is still unknown: the task's agent has not
// re-registered after a failover, or it is disconnected. In the second case, tasks of frameworks without checkpoints
// already count as lost, but the agent may report them to the next master. (Mesos returns TASK_GONE for these.)
func (m *Master) reconciled(ctx actors.Context, f *framework, asked *schedulerv1.Call_Reconcile_Task) *mesos.TaskStatus {
	if t := f.tasks.Get(asked.GetTaskId().GetValue()); t != nil {
		return m.latestStatus(ctx, t)
	}
	agent := asked.GetAgentId().GetValue()
	answer := func(state mesos.TaskState, message string) *mesos.TaskStatus {
		return newStatus(ctx, asked.TaskId, asked.AgentId, f.info.LostState(state),
			mesos.TaskStatus_REASON_RECONCILIATION, "Reconciliation: "+message)
	}
	switch {
	case agent == "" && m.recovering.Len() > 0, m.recovering.Has(agent):
		return nil
	case m.agents.Has(agent) && !m.agents.Get(agent).connected && !f.info.GetCheckpoint():
		return nil
	case m.agents.Has(agent):
		return answer(mesos.TaskState_TASK_GONE, "Task is unknown to the agent")
	case m.unreachable.Has(agent):
		status := answer(mesos.TaskState_TASK_UNREACHABLE, "Task is unreachable")
		status.UnreachableTime = m.unreachable.Get(agent).time
		return status
	case m.gone.Has(agent):
		return answer(mesos.TaskState_TASK_GONE_BY_OPERATOR, "Task is gone")
	}
	return answer(mesos.TaskState_TASK_UNKNOWN, "Task is unknown")
}

// reconcileOperations sends a framework the states of the given operations, or of all if there are none.
func (m *Master) reconcileOperations(ctx actors.Context, f *framework, call *schedulerv1.Call_ReconcileOperations) {
	ctx.Count("master/messages_reconcile_operations", 1)
	if len(call.GetOperations()) == 0 {
		for _, o := range f.operations.All() {
			m.sendOperationStatus(f, o.lastStatus())
		}
		return
	}
	// Operations of resource providers, which only their agents know, with one message per agent.
	var forwarded ordered.Map[*agent, *wire.ReconcileOperations]
	for _, asked := range call.GetOperations() {
		a := m.agents.Get(asked.GetAgentId().GetValue())
		known := f.namedOperations[asked.GetOperationId().GetValue()]
		if known == nil && a != nil && asked.ResourceProviderId != nil && a.can(mesos.AgentInfo_Capability_AGENT_OPERATION_FEEDBACK) {
			msg := forwarded.Get(a)
			if msg == nil {
				msg = &wire.ReconcileOperations{FrameworkId: f.frameworkID}
				forwarded.Set(a, msg)
			}
			msg.Operations = append(msg.Operations, &wire.ReconcileOperations_Operation{
				OperationId: asked.OperationId, ResourceProviderId: asked.ResourceProviderId,
			})
			continue
		}
		if known != nil {
			m.sendOperationStatus(f, known.lastStatus())
			continue
		}
		m.sendOperationStatus(f, m.reconciledOperation(asked))
	}
	for a, msg := range forwarded.All() {
		ctx.Send(a.pid, msg)
	}
}

// lastStatus returns the last status that was sent to the framework, without the uuid, because it must not be
// acknowledged.
func (o *operation) lastStatus() *mesos.OperationStatus {
	last := o.latest
	if n := len(o.statuses); n > 0 {
		last = o.statuses[n-1]
	}
	return &mesos.OperationStatus{
		OperationId: last.OperationId, State: last.State, Message: last.Message,
		ConvertedResources: last.ConvertedResources, AgentId: last.AgentId, ResourceProviderId: last.ResourceProviderId,
	}
}

// reconciledOperation returns the status of an unknown operation.
func (m *Master) reconciledOperation(asked *schedulerv1.Call_ReconcileOperations_Operation) *mesos.OperationStatus {
	agent := asked.GetAgentId().GetValue()
	state, message := mesos.OperationState_OPERATION_UNKNOWN, "Both operation and agent are unknown"
	switch {
	case agent == "":
		message = "Operation is unknown and no 'agent_id' was provided"
	case m.recovering.Has(agent):
		state, message = mesos.OperationState_OPERATION_RECOVERING, "Agent is recovered but has not re-registered"
	case m.agents.Has(agent):
		message = "Operation is unknown"
	case m.unreachable.Has(agent):
		state, message = mesos.OperationState_OPERATION_UNREACHABLE, "Agent is unreachable"
	case m.gone.Has(agent):
		state, message = mesos.OperationState_OPERATION_GONE_BY_OPERATOR, "Agent marked gone by operator"
	}
	message = "Reconciliation: " + message
	return &mesos.OperationStatus{
		OperationId: asked.OperationId, State: &state, Message: &message,
		AgentId: asked.AgentId, ResourceProviderId: asked.ResourceProviderId,
	}
}
