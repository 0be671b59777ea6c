package master

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/calls"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/peers"
	"github.com/troupe-project/troupe/messages/wire"
)

// statusUpdate applies an agent's update to the task and forwards it to the framework. The agent repeats it until the
// framework acknowledges it, so an update that can't be forwarded is not lost.
func (m *Master) statusUpdate(ctx actors.Context, msg *wire.ForwardStatusUpdate) {
	ctx.Count("master/messages_status_update", 1)
	update := msg.GetUpdate()
	a := m.agentAt(ctx, update.GetAgentId().GetValue())
	if a == nil || calls.ValidateUUID(update.GetUuid()) != nil || update.GetStatus().State == nil {
		ctx.Count("master/invalid_status_updates", 1)
		ctx.Log().Warn().Str("from", ctx.Sender().String()).
			Msg("ignoring a status update: its agent is not registered there, or it has no uuid or state")
		return
	}
	m.orphanedTaskEnded(a, update)
	f := m.frameworks.Get(update.GetFrameworkId().GetValue())
	valid := f != nil && f.connected()
	status := completeStatus(update)
	var t *task
	if f != nil {
		t = f.tasks.Get(status.GetTaskId().GetValue())
	}
	answered := f.hasAcknowledged(t, update) || t == nil && f.sawTerminalUpdate(update)
	if t != nil && (t.agent != a || !t.isOf(update.GetLaunchedNanos())) || t == nil && answered {
		ctx.Count("master/invalid_status_updates", 1)
		acknowledgeForFramework(ctx, a, update)
		return
	}
	switch {
	case answered:
		acknowledgeForFramework(ctx, a, update)
	case valid && !t.recentlySent(ctx, update):
		m.sendStatus(f, status)
		if t != nil {
			t.lastSent = ctx.Now().UnixNano()
		}
	}
	if t == nil {
		ctx.Count("master/invalid_status_updates", 1)
		return
	}
	latest := status.GetState()
	if update.LatestState != nil {
		latest = update.GetLatestState()
	}
	if valid {
		ctx.Count("master/valid_status_updates", 1)
	} else {
		ctx.Count("master/invalid_status_updates", 1)
	}
	m.updateTask(ctx, t, status, latest, valid)
	m.memberUpdated(t, status, answered)
}

// If a framework reuses the ID of a task, it attributes late updates of the earlier task to the new one. Updates are
// therefore not sent again if the framework has acknowledged them or is about to.
const (
	// rememberedAnswers is the number of a framework's acknowledgments to remember. An acknowledgment can be lost
	// with its agent.
	rememberedAnswers = 64
	// answerTime is how long to wait for an acknowledgment before the update is sent again. Agents repeat updates
	// after 10 s.
	answerTime = 5 * time.Second
)

// recentlySent reports whether this update was recently sent to the framework over its current subscription. Agents
// repeat updates after a master or framework has reconnected, possibly for both.
func (t *task) recentlySent(ctx actors.Context, update *wire.StatusUpdate) bool {
	if t == nil || t.lastSent == 0 || !bytes.Equal(t.proto.StatusUpdateUuid, update.Uuid) {
		return false
	}
	sent := time.Unix(0, t.lastSent)
	if !sent.After(t.framework.reregisteredTime) {
		return false
	}
	ago := ctx.Now().Sub(sent) // Negative if the clock was set back, in which case the update would count as recent for too long.
	return ago >= 0 && ago < answerTime
}

// hasAcknowledged reports whether the framework has acknowledged an update that its agent repeats, because the
// acknowledgment was lost. t is the task of the update, or nil if it has terminated.
func (f *framework) hasAcknowledged(t *task, update *wire.StatusUpdate) bool {
	repeated := f != nil && (t == nil || bytes.Equal(t.proto.StatusUpdateUuid, update.Uuid))
	return repeated && f.answered != nil && slices.Contains(f.answered.values, string(update.Uuid))
}

// sawTerminalUpdate reports whether the framework received a different terminal update for the task. An agent can send
// a second one if it failed while its disk was full and the first one was not stored.
func (f *framework) sawTerminalUpdate(update *wire.StatusUpdate) bool {
	if f == nil {
		return false
	}
	known := false
	for p := range f.completed.all() {
		if p.GetTaskId().GetValue() == update.GetStatus().GetTaskId().GetValue() && p.GetAgentId().GetValue() == update.GetAgentId().GetValue() {
			known = p.GetStatusUpdateState().IsTerminal() && !bytes.Equal(p.StatusUpdateUuid, update.Uuid)
		}
	}
	return known
}

// acknowledgeForFramework acknowledges an update that is not sent to the framework. The framework has already
// acknowledged it, or has reused the ID after it was notified of the end or loss of this task.
func acknowledgeForFramework(ctx actors.Context, a *agent, update *wire.StatusUpdate) {
	ctx.Send(a.pid, &wire.AcknowledgeStatusUpdate{
		AgentId: update.AgentId, FrameworkId: update.FrameworkId, TaskId: update.GetStatus().GetTaskId(), Uuid: update.Uuid,
	})
}

// completeStatus adds the agent, executor, time and uuid of the update to the status.
func completeStatus(update *wire.StatusUpdate) *mesos.TaskStatus {
	s := update.GetStatus()
	if s.AgentId != nil && s.Timestamp != nil && (s.ExecutorId != nil || update.ExecutorId == nil) && bytes.Equal(s.Uuid, update.Uuid) {
		return s
	}
	s = copyStatus(s)
	s.AgentId, s.Uuid = update.AgentId, update.Uuid
	if s.ExecutorId == nil {
		s.ExecutorId = update.ExecutorId
	}
	if s.Timestamp == nil {
		s.Timestamp = update.Timestamp
	}
	return s
}

// acknowledge forwards a framework's acknowledgment to the agent. A task is removed after the acknowledgment of its
// terminal update.
func (m *Master) acknowledge(ctx actors.Context, f *framework, call *schedulerv1.Call_Acknowledge) {
	ctx.Count("master/messages_status_update_acknowledgement", 1)
	a, t := m.agents.Get(call.GetAgentId().GetValue()), f.tasks.Get(call.GetTaskId().GetValue())
	if a == nil || !a.connected {
		if t != nil {
			t.lastSent = 0 // It is sent again when its agent returns.
		}
		ctx.Count("master/invalid_status_update_acknowledgements", 1)
		return
	}
	if t != nil && t.agent == a {
		if t.proto.StatusUpdateState == nil {
			// An earlier master forwarded the update. The agent will send it again through this one.
			ctx.Count("master/invalid_status_update_acknowledgements", 1)
			return
		}
		if bytes.Equal(t.proto.StatusUpdateUuid, call.Uuid) {
			if m.memberAcknowledged(t); t.proto.GetStatusUpdateState().IsTerminal() {
				m.removeTask(ctx, t)
			}
		}
	}
	if f.answered == nil {
		f.answered = &ring[string]{size: rememberedAnswers}
	}
	f.answered.push(string(call.Uuid))
	ctx.Send(a.pid, &wire.AcknowledgeStatusUpdate{
		AgentId: call.AgentId, FrameworkId: f.frameworkID, TaskId: call.TaskId, Uuid: call.Uuid,
	})
	ctx.Count("master/valid_status_update_acknowledgements", 1)
}

// taskCounter identifies a counter "master/<state>/<source>/<reason>".
type taskCounter struct {
	state  mesos.TaskState
	source mesos.TaskStatus_Source
	reason mesos.TaskStatus_Reason
}

// countEnd counts a terminated task of the framework by its final status.
func (m *Master) countEnd(ctx actors.Context, f *framework, state mesos.TaskState, status *mesos.TaskStatus) {
	// TASK_UNREACHABLE is a gauge, because the task may return.
	if state.IsTerminal() {
		ctx.Count(endCounters[state], 1)
		f.activity.count(ends, int32(state))
	}
	if status.Reason == nil {
		return
	}
	key := taskCounter{state, status.GetSource(), status.GetReason()}
	name := m.counterNames[key]
	if name == "" {
		name = "master/" + strings.ToLower(state.String()+"/"+key.source.String()+"/"+key.reason.String())
		m.counterNames[key] = name
	}
	ctx.Count(name, 1)
}

var endCounters = map[mesos.TaskState]string{
	mesos.TaskState_TASK_FINISHED:         "master/tasks_finished",
	mesos.TaskState_TASK_FAILED:           "master/tasks_failed",
	mesos.TaskState_TASK_KILLED:           "master/tasks_killed",
	mesos.TaskState_TASK_LOST:             "master/tasks_lost",
	mesos.TaskState_TASK_ERROR:            "master/tasks_error",
	mesos.TaskState_TASK_DROPPED:          "master/tasks_dropped",
	mesos.TaskState_TASK_GONE:             "master/tasks_gone",
	mesos.TaskState_TASK_GONE_BY_OPERATOR: "master/tasks_gone_by_operator",
}

// countOperation adds n to the number of operations in a state. n is negative when they leave the state.
func countOperation(ctx actors.Context, kind mesos.Offer_Operation_Type, state mesos.OperationState, n int64) {
	name := strings.ToLower(strings.TrimPrefix(state.String(), "OPERATION_"))
	for _, all := range []string{"master/operations/", "master/operations/" + strings.ToLower(kind.String()) + "/"} {
		ctx.Count(all+name, n)
		ctx.Count(all+"total", n)
	}
}

// moveOperation counts an operation in its new state instead of the previous one.
func moveOperation(ctx actors.Context, o *operation, state mesos.OperationState) {
	if was := o.latest.GetState(); was != state {
		countOperation(ctx, o.info.GetType(), was, -1)
		countOperation(ctx, o.info.GetType(), state, 1)
	}
}

// masterStatus returns an update from the master itself. It has no uuid, because it isn't acknowledged.
func (m *Master) masterStatus(ctx actors.Context, t *task, state mesos.TaskState, reason mesos.TaskStatus_Reason, message string) *mesos.TaskStatus {
	status := newStatus(ctx, t.proto.TaskId, t.proto.AgentId, state, reason, message)
	status.ExecutorId = t.proto.ExecutorId
	return status
}

func newStatus(ctx actors.Context, task *mesos.TaskID, agent *mesos.AgentID, state mesos.TaskState, reason mesos.TaskStatus_Reason, message string) *mesos.TaskStatus {
	return &mesos.TaskStatus{
		TaskId: task, AgentId: agent, State: state.Enum(),
		Source: mesos.TaskStatus_SOURCE_MASTER.Enum(), Reason: reason.Enum(),
		Message: &message, Timestamp: timestamp(ctx.Now()),
	}
}

// copyTaskCondition adds the known health, checks and container of the task to a status.
func copyTaskCondition(status *mesos.TaskStatus, t *mesos.Task) {
	n := len(t.Statuses)
	if n == 0 {
		return
	}
	status.Healthy, status.CheckStatus = t.Statuses[n-1].Healthy, t.Statuses[n-1].CheckStatus
	for i := n - 1; i >= 0 && status.ContainerStatus == nil; i-- {
		status.ContainerStatus = t.Statuses[i].ContainerStatus
	}
	if executor := peers.ExecutorOf(t.Statuses[n-1]); executor != nil { // A restarted scheduler needs the address again.
		peers.AddExecutor(status, executor.GetValue())
	}
}

// sendStatus sends an update to the framework.
func (m *Master) sendStatus(f *framework, status *mesos.TaskStatus) {
	m.send(f, updateEvent(status))
}

func updateEvent(status *mesos.TaskStatus) *schedulerv1.Event {
	return &schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: status}}
}

// copyStatus returns a shallow copy that may be modified.
func copyStatus(s *mesos.TaskStatus) *mesos.TaskStatus {
	return &mesos.TaskStatus{
		TaskId: s.TaskId, State: s.State, Message: s.Message, Source: s.Source, Reason: s.Reason, Data: s.Data,
		AgentId: s.AgentId, ExecutorId: s.ExecutorId, Timestamp: s.Timestamp, Uuid: s.Uuid, Healthy: s.Healthy,
		CheckStatus: s.CheckStatus, Labels: s.Labels, ContainerStatus: s.ContainerStatus,
		UnreachableTime: s.UnreachableTime, Limitation: s.Limitation,
	}
}
