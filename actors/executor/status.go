package executor

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/internal/report"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/termination"
)

// outcome contains the optional fields of a status.
type outcome struct {
	reason     *mesos.TaskStatus_Reason
	message    string
	limitation *mesos.TaskResourceLimitation
	// termination is set for a terminal status with a known cause.
	termination *termination.Termination
}

// newStatus creates an update without data from earlier ones. It becomes the last update of the task.
func (e *Executor) newStatus(ctx actors.Context, t *task, state mesos.TaskState, o outcome) *mesos.TaskStatus {
	status := &mesos.TaskStatus{
		TaskId: t.info.GetTaskId(), State: state.Enum(), Reason: o.reason, Limitation: o.limitation,
		Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), ExecutorId: e.config.GetExecutor().GetExecutorId(),
		CheckStatus: emptyCheckStatus(t.info.GetCheck()), Labels: o.termination.Labels(),
	}
	if o.message != "" {
		status.Message = &o.message
	}
	if t.container != nil {
		status.ContainerStatus = &mesos.ContainerStatus{ContainerId: t.container, NetworkInfos: t.networks, CgroupInfo: t.cgroup}
		if t.pid != 0 {
			status.ContainerStatus.ExecutorPid = new(t.pid)
		}
	}
	report.Stamp(ctx, status)
	t.last = status
	return status
}

// nextStatus copies the last update with a new reason. It is used for check and health updates, since each must
// preserve the data of the other.
func nextStatus(ctx actors.Context, t *task, reason mesos.TaskStatus_Reason, change func(*mesos.TaskStatus)) *mesos.TaskStatus {
	status := proto.CloneOf(t.last)
	status.Reason = reason.Enum()
	change(status)
	report.Stamp(ctx, status)
	t.last = status
	return status
}

// emptyCheckStatus returns the check status until there is a result; nil for a task without a valid check.
func emptyCheckStatus(check *mesos.CheckInfo) *mesos.CheckStatusInfo {
	status := &mesos.CheckStatusInfo{Type: check.GetType().Enum()}
	switch check.GetType() {
	case mesos.CheckInfo_COMMAND:
		status.Command = &mesos.CheckStatusInfo_Command{}
	case mesos.CheckInfo_HTTP:
		status.Http = &mesos.CheckStatusInfo_Http{}
	case mesos.CheckInfo_TCP:
		status.Tcp = &mesos.CheckStatusInfo_Tcp{}
	default:
		return nil
	}
	return status
}

// update sends a status and stores it until the agent acknowledges it.
func (e *Executor) update(ctx actors.Context, status *mesos.TaskStatus) {
	ctx.Log().Info().Str("task", status.GetTaskId().GetValue()).Stringer("state", status.GetState()).
		Str("detail", status.GetMessage()).Msg("status update")
	e.updates = append(e.updates, status)
	call := e.call(executorv1.Call_UPDATE)
	call.Update = &executorv1.Call_Update{Status: status}
	ctx.Send(e.agent, call)
}

func (e *Executor) acknowledged(ctx actors.Context, msg *executorv1.Event_Acknowledged) {
	status, left := report.Acknowledge(e.updates, msg.GetUuid())
	if status == nil {
		ctx.Log().Warn().Hex("uuid", msg.GetUuid()).Msg("ignoring an acknowledgement of an unknown update")
		return
	}
	if t := e.task(status.GetTaskId().GetValue()); t != nil {
		t.acknowledged = true
	}
	e.updates = left
	if len(e.updates) == 0 {
		e.endWhenIdle(ctx)
	}
}

// waitStatus is the wait(2) status of a process on Linux; -1 if it is unknown.
type waitStatus int32

const unknownStatus waitStatus = -1

func (s waitStatus) known() bool     { return s != unknownStatus }
func (s waitStatus) exited() bool    { return s.known() && s&0x7f == 0 }
func (s waitStatus) exitCode() int32 { return int32(s >> 8 & 0xff) }
func (s waitStatus) succeeded() bool { return s.exited() && s.exitCode() == 0 }

// String returns the same text as Mesos.
func (s waitStatus) String() string {
	result := termination.OfWaitStatus(int32(s)).Result()
	if s.known() && !s.exited() && s&0x80 != 0 {
		return result + termination.CoreDumped
	}
	return result
}
