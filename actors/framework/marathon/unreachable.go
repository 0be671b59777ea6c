package marathon

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// If the master can't reach a task's agent, the task may have ended or may still be serving clients. The app's
// unreachableStrategy defines when it is replaced, and when it is given up, so that it is killed if it reappears. A
// task that returns in between counts again, and the most expendable instance is killed instead.

// removalTimeout is how long a removed agent has to kill its tasks.
const removalTimeout = time.Minute

// withReachability converts updates which report that the task's agent was removed, or that the master doesn't know the
// task any more. In both cases the task may continue for a short time, so it counts as unreachable. No further updates
// follow.
func (i *instance) withReachability(s *framework.Session, status *mesos.TaskStatus) *mesos.TaskStatus {
	removed := status.GetState() == mesos.TaskState_TASK_LOST && status.GetReason() == mesos.TaskStatus_REASON_AGENT_REMOVED
	if !removed && status.GetState() != mesos.TaskState_TASK_UNKNOWN {
		return status
	}
	if i.removal == 0 {
		i.removal = s.After(removalTimeout, &pb.RemovalDue{TaskId: status.GetTaskId().GetValue()})
	}
	status = proto.CloneOf(status)
	status.State = mesos.TaskState_TASK_UNREACHABLE.Enum()
	return status
}

// removalDue gives up a task after its removed agent has had enough time to kill it.
func (m *Marathon) removalDue(s *framework.Session, msg *pb.RemovalDue) {
	i := m.instances[msg.TaskId]
	if i == nil {
		return
	}
	if i.state == mesos.TaskState_TASK_UNREACHABLE {
		i.forgetTasks(s)
		if !m.suspend(i.app, i, &mesos.TaskStatus{State: mesos.TaskState_TASK_UNKNOWN.Enum()}) {
			m.drop(s, i.app, i)
		}
	}
	i.removal = 0
}

// recordReachability records whether the master can reach the task.
func (i *instance) recordReachability(s *framework.Session, state mesos.TaskState) {
	switch {
	case state == mesos.TaskState_TASK_UNREACHABLE && i.record.GetUnreachableSince() == "":
		i.change().UnreachableSince = new(timestamp(s))
		i.noteStop()
	case state != mesos.TaskState_TASK_UNREACHABLE && i.record != nil:
		i.record.UnreachableSince, i.record.Inactive = nil, nil
		if !i.record.GetKilling() {
			i.record.StopOrder = nil
		}
	}
}

// handleUnreachable handles an unreachable task: it performs the actions that are due and sets a timer for the next
// one. It returns whether the task was given up.
func (m *Marathon) handleUnreachable(s *framework.Session, a *app, i *instance) bool {
	since := parseMoment(i.record.GetUnreachableSince())
	if since == 0 {
		return false
	}
	inactive, expunge, ok := definition.UnreachableTimeouts(a.at(i.made.version))
	// A removed agent doesn't return. An instance that has never run has no clients to keep, and the balancers hold requests for it.
	if isAwaited := a.isWaking() && i.started == 0; i.removal == 0 && !isAwaited {
		inactive, expunge = max(inactive, m.config.MinUnreachableTime), max(expunge, m.config.MinUnreachableTime)
	}
	away := max(0, s.Now().Sub(since.time())) // The clock may have been set back.
	switch {
	case a.record.GetDeleted(), i.record.GetWiped(), ok && (i.record.GetKilling() || away >= expunge):
		m.giveUpTask(s, a, i)
		return true
	case !ok:
		return false
	case away >= inactive && !i.record.GetInactive():
		i.change().Inactive = new(true)
		m.sendInstanceEvent(s, i, unreachableInactive)
		m.keepInstance(i)
		m.markDirty(a.id())
	}
	next := expunge - away
	if away < inactive {
		next = min(next, inactive-away)
	}
	s.Cancel(i.reach)
	i.reach = s.After(next, &pb.UnreachableDue{TaskId: i.taskID})
	return false
}

func (m *Marathon) unreachableDue(s *framework.Session, msg *pb.UnreachableDue) {
	if i := m.instances[msg.TaskId]; i != nil {
		m.handleUnreachable(s, i.app, i)
	}
}

// giveUpTask removes an instance whose task may still be running.
func (m *Marathon) giveUpTask(s *framework.Session, a *app, i *instance) {
	i.forgetTasks(s)
	m.drop(s, a, i)
}

// forgetTasks gives up the tasks of an instance. If one is still running when its agent returns, the master reports it
// (Session.Forget), and it is killed because it belongs to no app.
func (i *instance) forgetTasks(s *framework.Session) {
	for _, id := range i.taskIDs() {
		s.Forget(id)
	}
}

// remaining returns the rest of a timeout. It may have begun under an earlier leader, whose clock may have been ahead.
func remaining(s *framework.Session, timeout time.Duration, since moment) time.Duration {
	return min(timeout, max(0, timeout-s.Now().Sub(since.time())))
}

// updateOrphanedTask handles an update of a task that belongs to no app.
func (m *Marathon) updateOrphanedTask(s *framework.Session, status *mesos.TaskStatus) {
	id := status.GetTaskId().GetValue()
	m.troubles.orphans.Update(s, id, status.GetState())
	switch state := status.GetState(); {
	case state.IsTerminal():
		m.sendUnknownTaskEvent(s, status)
	case state == mesos.TaskState_TASK_UNKNOWN, state == mesos.TaskState_TASK_UNREACHABLE:
		s.Forget(id) // A master can't kill a task that it can't reach, and would only repeat this status.
	case state == mesos.TaskState_TASK_KILLING:
	default:
		s.Log().Warn().Str("task", id).Msg("killing a task that belongs to no app")
		s.Kill(id)
	}
}
