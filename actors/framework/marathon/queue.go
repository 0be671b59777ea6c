package marathon

import (
	"cmp"
	"math"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/task"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// launchDelay is the state of an app that waits for the end of a delay, usually after failed tasks.
type launchDelay struct {
	delay  time.Duration // last delay; 0 if nothing has failed
	until  time.Time     // shown to clients; the end is determined by a timer
	pause  uint64        // number of delays, used to ignore outdated timers
	paused bool
	held   bool // It has waited for a better offer.
	// crashed means that the last failed task of the latest version has run for less than provenTime.
	crashed bool
	// streak counts the failures that have followed each other within the time viable, since the last change or retry.
	streak int
}

// viable is how long a task must run to reset the delay: its failure then counts as the first one.
const viable = time.Minute

func (i *instance) viable(s *framework.Session) bool { return i.ranFor(s, viable) }

func (i *instance) ranFor(s *framework.Session, d time.Duration) bool {
	return i.started != 0 && s.Now().Sub(i.started.time()) >= d
}

// failedRecently reports whether the tasks that replaced failed ones haven't run long enough yet.
func (b *launchDelay) failedRecently(s *framework.Session) bool {
	return b.delay > 0 && s.Now().Sub(b.until) < viable
}

// noteFailure records the last failed task of an app for clients.
func (m *Marathon) noteFailure(s *framework.Session, i *instance, state mesos.TaskState, message string, end *termination.Termination) {
	a, task := i.app, i.task()
	if !a.hasFailedWithin(s, viable) {
		a.queue.streak = 0
	}
	a.queue.streak++
	a.record.LastFailure = &pb.TaskFailure{
		AppId: task.AppId, Host: task.Host, Message: &message, State: new(state.String()), TaskId: task.Id,
		Timestamp: new(timestamp(s)), Version: task.Version, SlaveId: task.SlaveId, Termination: end,
	}
	if containers := i.record.GetContainers(); len(containers) > 0 {
		a.record.LastFailure.StartedAt, a.record.LastFailure.ContainerId = cmp.Or(task.StartedAt, task.StagedAt), decisive(containers).TaskId
	}
	m.keep(a)
}

// failed delays the next launch after a task has ended by itself. The delay increases with each failure.
func (m *Marathon) failed(s *framework.Session, a *app, i *instance, status *mesos.TaskStatus) {
	succeeded, message := status.GetState() == mesos.TaskState_TASK_FINISHED, status.GetMessage()
	if succeeded && m.exitedBeforeHealthy(i) {
		succeeded, message = false, "it exited with status 0 before it was healthy, and another service waits until it is healthy"
	}
	if m.lostNetwork(i, status) {
		m.pauseQueue(s, i.queue(), nextDelay(a.current(), 0)) // The end of the owner may not be known yet.
		return
	}
	m.noteFailure(s, i, status.GetState(), message, termination.Of(status))
	definition := a.current()
	if status.GetState() == mesos.TaskState_TASK_KILLED && status.Healthy != nil && !status.GetHealthy() {
		m.countFailure(s, i) // The executor killed the task because it was unhealthy.
	}
	if definition == nil || status.GetState() == mesos.TaskState_TASK_KILLED {
		return // The task was killed on request.
	}
	if i.stale(definition) {
		m.formerFailed(s, i, status)
		return
	}
	if i.wasNotLaunched(status) || a.noteRefusal(s, i, status) {
		m.pauseQueue(s, i.queue(), max(a.queue.delay, nextDelay(definition, 0)))
		return
	}
	a.notePullFailure(i, status)
	if i.viable(s) {
		a.queue.delay = 0
	}
	immediate := m.config.NoBackoffAfter > 0 && i.ranFor(s, m.config.NoBackoffAfter)
	if !immediate || a.queue.delay == 0 {
		a.queue.delay = nextDelay(definition, a.queue.delay)
	}
	switch {
	case succeeded:
		m.troubles.failed(s, i)
		m.waiveMinRunningTime(a)
	case m.lostItsHost(i, status):
	default:
		a.abandon(i, status)
		m.countFailure(s, i)
	}
	switch {
	case !immediate:
		m.pauseQueue(s, i.queue(), a.queue.delay)
	case !a.queue.paused:
		a.queue.until = s.Now() // for failedRecently
	}
}

// lostItsHost reports whether a task has ended because its host was stopped, lost or removed. That is not a failure of the app.
func (m *Marathon) lostItsHost(i *instance, status *mesos.TaskStatus) bool {
	return status.GetState() == mesos.TaskState_TASK_GONE_BY_OPERATOR || m.wasLost(i, status) && !isUnexplained(status)
}

// wasLost reports whether a running task has ended without any sign that its version is the cause, as in a reboot of its host.
func (m *Marathon) wasLost(i *instance, status *mesos.TaskStatus) bool {
	executorDied := status.GetReason() == mesos.TaskStatus_REASON_EXECUTOR_TERMINATED && m.settings.OwnExecutor(i.app.definition()) == ""
	return i.started != 0 && (isUnexplained(status) || task.LostWithHost(status.GetState(), termination.Of(status), executorDied))
}

// isUnexplained reports whether a failure is known only from a reconciliation, which omits the cause.
func isUnexplained(status *mesos.TaskStatus) bool {
	return status.GetState() == mesos.TaskState_TASK_FAILED && status.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION
}

// wasNotLaunched reports whether a task doesn't exist because its launch was lost, for example in a failover of the
// master. This can affect hundreds of tasks at once. It is not a failure of the app.
func (i *instance) wasNotLaunched(status *mesos.TaskStatus) bool {
	switch status.GetState() {
	case mesos.TaskState_TASK_LOST, mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_DROPPED:
		return i.started == 0 && (len(status.GetUuid()) == 0 || status.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION)
	}
	return false
}

// pauseQueue delays the next launch of an app or a member.
func (m *Marathon) pauseQueue(s *framework.Session, q *demand, delay time.Duration) {
	if delay == 0 {
		return
	}
	if q.isFormer {
		q.pause, q.paused, q.until = q.pause+1, true, s.Now().Add(delay)
		s.After(delay, q.due())
		return
	}
	a := q.app
	a.queue.pause++
	a.queue.until = s.Now().Add(delay)
	q.pause, q.paused, q.until = a.queue.pause, true, a.queue.until
	m.queued.Set(a.id(), true)
	s.After(delay, &pb.LaunchDue{AppId: a.id(), Pause: a.queue.pause})
}

func nextDelay(of *pb.App, last time.Duration) time.Duration {
	next := values.Seconds(of.GetBackoffSeconds())
	if last > 0 {
		next = time.Duration(math.Min(float64(last)*of.GetBackoffFactor(), float64(math.MaxInt64/2)))
	}
	return min(next, values.Seconds(of.GetMaxLaunchDelaySeconds()))
}

func (m *Marathon) launchDue(msg *pb.LaunchDue) {
	a := m.apps.Get(msg.AppId)
	if a == nil {
		return
	}
	if msg.Configuration != "" {
		m.formerDue(a, msg)
		return
	}
	if a.queue.pause == msg.Pause {
		a.queue.paused = false
		m.queued.Set(a.id(), true)
	}
	m.resumeMembers(a, func(q *demand) bool { return q.pause == msg.Pause })
}

func (m *Marathon) resetDelay(s *framework.Session, msg *pb.ResetDelay) {
	a := m.apps.Get(msg.AppId)
	if a == nil || a.queue.missing == 0 && a.record.Abandoned == nil {
		s.Reply(refusal.NotFound("Application %s not found in tasks queue.", msg.AppId))
		return
	}
	m.retry(a)
	s.Reply(&pb.DelayReset{})
}

// resumeQueue ends the delay and resets the failures.
func (m *Marathon) resumeQueue(a *app) {
	a.queue.paused, a.queue.delay, a.queue.streak = false, 0, 0
	for _, q := range a.former {
		q.paused, q.delay = false, 0
		m.markDirty(a.id())
	}
	m.resumeMembers(a, func(*demand) bool { return true })
	m.queued.Set(a.id(), true)
}

func (m *Marathon) findQueue(s *framework.Session, msg *pb.FindQueue) {
	found := &pb.QueueFound{}
	for _, q := range m.queues() {
		if !m.sees(q.appID()) {
			continue
		}
		item := &pb.QueueItem{
			App: m.apps.Get(q.appID()).definition(), Count: int32(q.missing), Since: q.since.UTC().Format(values.TimeFormat),
			ProcessedOffers: q.offers.Processed, UnusedOffers: q.offers.Unused, Rejections: q.offers.Rejections(),
			LastUnusedOfferAt: values.TimeText(q.offers.LastUnused), LastUsedOfferAt: values.TimeText(q.offers.LastUsed),
		}
		if !q.paused {
			item.VolumeProblem, _ = m.volumeProblem(q)
		}
		if msg.Offers {
			item.LastUnused = m.visibleOffers(q.offers.UnusedOffers())
		}
		if q.paused {
			item.SecondsLeft = max(0, q.until.Sub(s.Now()).Seconds())
		}
		found.Items = append(found.Items, item)
	}
	s.Reply(found)
}
