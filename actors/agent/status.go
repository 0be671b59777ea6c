package agent

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/wire"
)

// outcome is a task state that the agent itself reports.
type outcome struct {
	state   mesos.TaskState
	reason  mesos.TaskStatus_Reason
	message string
}

// report creates an update for an existing task.
func (a *Agent) report(ctx actors.Context, t *task, o outcome) {
	a.takeStatus(ctx, t.executor.framework.id(), a.ownStatus(ctx, t.id(), t.executor.id(), o), nil, 0)
}

// reportAbsent reports the state of a launch that doesn't exist on this agent.
func (a *Agent) reportAbsent(ctx actors.Context, framework, task, executor string, launched int64, o outcome) {
	a.takeStatus(ctx, framework, a.ownStatus(ctx, task, executor, o), nil, launched)
}

func (a *Agent) ownStatus(ctx actors.Context, task, executor string, o outcome) *mesos.TaskStatus {
	status := &mesos.TaskStatus{
		TaskId: taskID(task), State: o.state.Enum(), Message: &o.message, Reason: o.reason.Enum(),
		Source: mesos.TaskStatus_SOURCE_AGENT.Enum(), AgentId: a.info.GetId(), Uuid: actors.NewUUID(ctx), Timestamp: seconds(ctx),
		Labels: (&termination.Termination{Cause: termination.CauseOfReason(o.reason)}).Labels(),
	}
	if executor != "" {
		status.ExecutorId = executorID(executor)
	}
	return status
}

// executorUpdate handles a validated update of an executor.
func (a *Agent) executorUpdate(ctx actors.Context, e *executor, received *mesos.TaskStatus) {
	status := proto.CloneOf(received)
	status.Source = mesos.TaskStatus_SOURCE_EXECUTOR.Enum()
	status.AgentId = a.info.GetId()
	status.ExecutorId = e.info.GetExecutorId()
	if secrets.IsConfined(e.info.GetLabels()) && e.builtIn() == "" { // Others rely on the container and the addresses in a status.
		status.ContainerStatus = nil
	}
	if status.Timestamp == nil {
		status.Timestamp = seconds(ctx)
	}
	a.takeStatus(ctx, e.framework.id(), status, e, 0)
}

// takeStatus handles an update. The status belongs to the caller and may be modified here, but not later. from is nil
// for the agent's own updates. launched is only used if the task doesn't exist.
func (a *Agent) takeStatus(ctx actors.Context, framework string, status *mesos.TaskStatus, from *executor, launched int64) {
	f := a.frameworks.Get(framework)
	if f != nil && f.terminating {
		ctx.Log().Warn().Str("framework", framework).Msg("ignoring a status update of a terminating framework")
		ctx.Count("slave/invalid_status_updates", 1)
		if from != nil {
			// The framework was removed, so the executor can discard the update.
			acknowledge(ctx, from, status)
		}
		return
	}
	if f != nil {
		a.drainStatus(f, status)
	}
	if from != nil && status.GetState().IsTerminal() {
		from.containers.Delete(status.GetContainerStatus().GetContainerId().GetValue())
	}
	key := taskKey{framework, status.GetTaskId().GetValue()}
	var t *task
	if f != nil {
		t = f.tasks[key.task]
	}
	switch {
	case from != nil && t == nil:
		a.refuseUnknown(ctx, f, status, from)
	case from != nil && t.executor != from:
		ctx.Log().Warn().Stringer("executor", from).Str("task", key.task).Msg("ignoring a status update for another executor's task")
		ctx.Count("slave/invalid_status_updates", 1)
	case t == nil:
		ctx.Count("slave/valid_status_updates", 1)
		a.stream(key, nil).take(ctx, a, wireUpdate(a, framework, status, launched), nil)
	default:
		a.takeTaskStatus(ctx, t, status, from)
	}
}

// refuseUnknown handles an update for an unknown task. If the task has completed, the executor only missed the
// acknowledgment. In both cases it can discard the update.
func (a *Agent) refuseUnknown(ctx actors.Context, f *framework, status *mesos.TaskStatus, from *executor) {
	if !f.completedTask(status.GetTaskId().GetValue()) {
		ctx.Log().Warn().Stringer("executor", from).Str("task", status.GetTaskId().GetValue()).Msg("ignoring a status update for an unknown task")
		ctx.Count("slave/invalid_status_updates", 1)
	}
	acknowledge(ctx, from, status)
}

func (a *Agent) takeTaskStatus(ctx actors.Context, t *task, status *mesos.TaskStatus, from *executor) {
	stream := a.stream(t.key(), t.executor)
	if stream.duplicate(ctx, status, from) {
		return
	}
	ctx.Count("slave/valid_status_updates", 1)
	if from != nil {
		a.addContainerStatus(t.executor, status)
	}
	t.explainMove(status)
	if err := t.apply(status); err != nil {
		ctx.Log().Error().Err(err).Stringer("executor", t.executor).Str("task", t.id()).Stringer("state", status.GetState()).
			Msg("ignoring a status update")
		if from != nil {
			acknowledge(ctx, from, status)
		}
		return
	}
	a.withdrawEnding(ctx, t.executor)
	if t.terminal() {
		t.executor.cleanedUp = from != nil && from.commandTask
		countTerminal(ctx, t.state.GetState())
		t.executor.updateContainer(ctx, a)
		if a.revocable.withheld {
			a.updateOversubscription(ctx) // before the master can offer the resources of the task again
		}
	}
	a.taskChanged(t)
	stream.take(ctx, a, wireUpdate(a, t.executor.framework.id(), status, t.launched), from)
}

// addContainerStatus adds the container's status unless the executor has set it. A nested container without a process
// has no address.
func (a *Agent) addContainerStatus(e *executor, status *mesos.TaskStatus) {
	if status.ContainerStatus == nil {
		status.ContainerStatus = &mesos.ContainerStatus{}
	}
	c := status.ContainerStatus
	if c.ContainerId == nil {
		c.ContainerId = e.container
	}
	nested := c.GetContainerId().GetParent() != nil
	if !nested && c.ExecutorPid == nil && e.pid != 0 {
		c.ExecutorPid = new(e.pid)
	}
	if c.CgroupInfo == nil && !nested {
		c.CgroupInfo = e.cgroup
	}
	if len(c.NetworkInfos) == 0 && !nested {
		c.NetworkInfos = e.networks
	}
	if len(c.NetworkInfos) == 0 && a.config.GetIp() != "" && (!nested || c.ExecutorPid != nil) {
		protocol := mesos.NetworkInfo_IPv4
		if strings.Contains(a.config.GetIp(), ":") {
			protocol = mesos.NetworkInfo_IPv6
		}
		c.NetworkInfos = []*mesos.NetworkInfo{{IpAddresses: []*mesos.NetworkInfo_IPAddress{
			{Protocol: protocol.Enum(), IpAddress: &a.config.Ip}}}}
	}
}

// wireUpdate returns the message to the master for a status.
func wireUpdate(a *Agent, framework string, status *mesos.TaskStatus, launched int64) *wire.StatusUpdate {
	update := &wire.StatusUpdate{
		FrameworkId: frameworkID(framework), ExecutorId: status.GetExecutorId(), AgentId: a.info.GetId(),
		Status: status, Timestamp: status.Timestamp, Uuid: status.GetUuid(),
	}
	if launched != 0 {
		update.LaunchedNanos = &launched
	}
	return update
}

// acknowledge notifies the executor that its update will reach the framework, so that it can discard it.
func acknowledge(ctx actors.Context, e *executor, status *mesos.TaskStatus) {
	if e.peer.IsZero() {
		return
	}
	ctx.Send(e.peer, &executorv1.Event{
		Type:         executorv1.Event_ACKNOWLEDGED.Enum(),
		Acknowledged: &executorv1.Event_Acknowledged{TaskId: status.GetTaskId(), Uuid: status.GetUuid()},
	})
}

// seconds returns the time of this turn in Mesos' format.
func seconds(ctx actors.Context) *float64 {
	return new(float64(ctx.Now().UnixNano()) / 1e9)
}
