package executor

import (
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/report"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

// outcome contains the optional fields of a status.
type outcome struct {
	reason     *mesos.TaskStatus_Reason
	message    string
	limitation *mesos.TaskResourceLimitation
}

// newStatus creates an update without data from earlier ones. It becomes the last update of the task.
func (e *Executor) newStatus(ctx actors.Context, t *task, state mesos.TaskState, o outcome) *mesos.TaskStatus {
	status := &mesos.TaskStatus{
		TaskId: t.info.GetTaskId(), State: state.Enum(), Reason: o.reason, Limitation: o.limitation,
		Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), ExecutorId: e.config.GetExecutor().GetExecutorId(),
		CheckStatus: emptyCheckStatus(t.info.GetCheck()),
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

// String returns the same text as Mesos (src/common/status_utils.hpp), since frameworks display and parse it.
func (s waitStatus) String() string {
	switch {
	case !s.known():
		return "terminated with unknown status"
	case s.exited():
		return "exited with status " + strconv.Itoa(int(s.exitCode()))
	case s&0x80 != 0:
		return "terminated with signal " + signalName(int(s&0x7f)) + " (core dumped)"
	}
	return "terminated with signal " + signalName(int(s&0x7f))
}

// signalNames are the names returned by strsignal(3) in glibc.
var signalNames = map[int]string{
	1: "Hangup", 2: "Interrupt", 3: "Quit", 4: "Illegal instruction", 5: "Trace/breakpoint trap", 6: "Aborted",
	7: "Bus error", 8: "Floating point exception", 9: "Killed", 10: "User defined signal 1", 11: "Segmentation fault",
	12: "User defined signal 2", 13: "Broken pipe", 14: "Alarm clock", 15: "Terminated", 16: "Stack fault",
	17: "Child exited", 18: "Continued", 19: "Stopped (signal)", 20: "Stopped", 21: "Stopped (tty input)",
	22: "Stopped (tty output)", 23: "Urgent I/O condition", 24: "CPU time limit exceeded", 25: "File size limit exceeded",
	26: "Virtual timer expired", 27: "Profiling timer expired", 28: "Window changed", 29: "I/O possible",
	30: "Power failure", 31: "Bad system call",
}

// firstRealTime is the value of SIGRTMIN in glibc.
const firstRealTime = 34

func signalName(signal int) string {
	if name, ok := signalNames[signal]; ok {
		return name
	}
	if signal >= firstRealTime && signal <= 64 {
		return "Real-time signal " + strconv.Itoa(signal-firstRealTime)
	}
	return "Unknown signal " + strconv.Itoa(signal)
}
