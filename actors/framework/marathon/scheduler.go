package marathon

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/typed"
	"github.com/troupe-project/troupe/messages/wire"
)

// An app that is a scheduler works only if its framework does. During a deployment or a move, its new instance is therefore ready only
// after the scheduler has reported that through the master. Until then, the instance still gets requests if no other one is ready: with
// a volume, it has already replaced the old instance, and may serve with the former tasks of its framework.

// schedulerSilence is how long an instance waits for a first report. A standby sends none, nor does a scheduler without the SDK.
const schedulerSilence = 30 * time.Second

func (i *instance) awaitsScheduler() bool { return i.record != nil && i.record.SchedulerReason != nil }

// followScheduler applies the readiness in a status, if there is one.
func (m *Marathon) followScheduler(s *framework.Session, i *instance, status *mesos.TaskStatus) {
	if len(status.Data) == 0 || status.GetSource() != mesos.TaskStatus_SOURCE_MASTER || i.record.GetKilling() {
		return
	}
	report, err := typed.Unpack[*wire.SchedulerReadiness](status.Data)
	switch {
	case err != nil:
	case report.GetUnresponsive():
		if i.runs() {
			m.killUnhealthy(s, i, report.GetReason())
		}
	case !i.awaitsScheduler():
	case report.GetReason() == "":
		m.endSchedulerWait(i)
	default:
		// One report can contain several failures. A scheduler that restarts within its task counts from 0 again.
		counted := min(i.record.GetSchedulerFailures(), report.GetFailures())
		i.record.SchedulerReason, i.record.SchedulerFailures = report.Reason, new(report.GetFailures())
		for range min(report.GetFailures()-counted, rollout.Tolerated) {
			cause := &termination.Termination{Cause: termination.SchedulerFailure}
			m.noteFailure(s, i, mesos.TaskState_TASK_FAILED, report.GetLastFailure(), cause)
			m.countFailure(s, i)
		}
	}
}

// schedulerReportDue ends the wait for a scheduler that is silent although the master has been available.
func (m *Marathon) schedulerReportDue(s *framework.Session, taskID string) {
	i := m.instances[taskID]
	if i == nil || i.started == 0 || !i.awaitsScheduler() || i.record.GetSchedulerReason() != "" {
		return
	}
	left := schedulerSilence
	if m.connected {
		left = remaining(s, schedulerSilence, max(i.started, momentOf(m.preemption.since)))
	}
	if left > 0 {
		s.After(left, &pb.SchedulerReportDue{TaskId: taskID})
		return
	}
	m.endSchedulerWait(i)
}

func (m *Marathon) endSchedulerWait(i *instance) {
	i.record.SchedulerReason, i.record.SchedulerFailures = nil, nil
	m.keepInstance(i)
	m.markDirty(i.app.id())
}

// unreadyScheduler returns the first running instance that waits for its scheduler; nil if there is none.
func (a *app) unreadyScheduler() *instance {
	for _, i := range a.instances {
		if i.awaitsScheduler() && i.runs() && !i.record.GetKilling() {
			return i
		}
	}
	return nil
}

// hasSchedulers reports whether an app, which can be nil, may have started frameworks. That lasts until the last instance of a deleted app
// has ended, because a running scheduler would register again after the removal of its framework.
func (a *app) hasSchedulers() bool {
	return a != nil && slices.ContainsFunc(a.record.Versions, (*pb.App).IsScheduler)
}
