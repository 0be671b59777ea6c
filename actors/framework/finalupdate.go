package framework

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// The final update of an executor can contain the task's result. The agent repeats it until it is acknowledged, but
// reconciliation can report the same state earlier, and without the data. The framework withholds such a report until
// the update arrives or the master gives up the agent.

// overtakesFinalUpdate reports whether the master repeats an end that an executor has reported. Tasks with a command have
// no executor ID at the master, and no data in their updates.
func overtakesFinalUpdate(status *mesos.TaskStatus) bool {
	switch status.GetState() {
	case mesos.TaskState_TASK_FINISHED, mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_KILLED:
		return len(status.GetUuid()) == 0 && status.ExecutorId != nil
	}
	return false
}

// awaitFinalUpdate keeps asking about the task, because a master removes an ended task with its agent and sends no update.
func (f *Framework) awaitFinalUpdate(ctx actors.Context, known *task, report *mesos.TaskStatus) {
	if known.reportedEnd == nil {
		f.tasks.backoff = 0
		f.reconcileLater(ctx)
	}
	known.reportedEnd, known.asked, known.agent = report, true, cmp.Or(report.GetAgentId(), known.agent)
}

// stopWaiting returns the status for the scheduler. If the master no longer has a task whose end it has reported, the
// task ends without its final update. A success without its result counts as a loss.
func (t *task) stopWaiting(status *mesos.TaskStatus) *mesos.TaskStatus {
	report, state := t.reportedEnd, status.GetState()
	t.reportedEnd = nil
	removed := state.IsTerminal() || state == mesos.TaskState_TASK_UNREACHABLE || state == mesos.TaskState_TASK_UNKNOWN
	switch {
	case report == nil, len(status.GetUuid()) > 0, !removed:
		return status
	case report.GetState() != mesos.TaskState_TASK_FINISHED:
		return report
	}
	lost := proto.CloneOf(report)
	lost.State, lost.Message = mesos.TaskState_TASK_LOST.Enum(), new("the task has finished, but its final update was lost with its agent")
	return lost
}
