package marathon

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// While a deployment replaces the configuration of an app, old instances stop only when new ones are ready. Without
// health or readiness checks, an instance is ready as soon as it runs, so a command that fails after a moment would
// replace all good instances. It therefore has to run for a minimum time, which the client requests or
// Config.MinRunningTime sets.

// minRunningTime returns how long new instances of a changed app have to run before they are ready. It is 0 if the
// change replaces no running instances. Scaling an app completes its unfinished update, if any, with the same time.
func (m *Marathon) minRunningTime(c definition.Change, requested *durationpb.Duration) time.Duration {
	if c.After == nil || c.Before.GetInstances() == 0 || c.After.IsChecked(true) {
		return 0
	}
	minimum := m.minRunningTimeOf(c.After, requested)
	if kindOf(c) != restartApplication {
		if !slices.ContainsFunc(m.apps.Get(c.ID).instances, func(i *instance) bool { return i.stale(c.Before) }) {
			return 0
		}
		if d := m.locks[c.ID]; d != nil {
			minimum = max(minimum, d.record.GetMinRunningTimes()[c.ID].AsDuration())
		}
	}
	return max(minimum, 0)
}

// minRunningTimeOf returns how long an instance that replaces another one has to run before it is ready.
func (m *Marathon) minRunningTimeOf(a *pb.App, requested *durationpb.Duration) time.Duration {
	switch label, own := a.GetLabels()[pb.MinRunningTimeLabel]; {
	case a.IsChecked(true):
		return 0
	case own:
		minimum, _ := time.ParseDuration(label)
		return minimum
	case requested != nil:
		return requested.AsDuration()
	}
	return m.config.MinRunningTime
}

// awaitMinRunningTime sets the minimum running time of a new instance if its deployment or a move has one.
func (m *Marathon) awaitMinRunningTime(i *instance) {
	id, minimum := i.app.id(), i.app.leaving.GetMinRunningTime()
	if i.record.GetCanary() { // It doesn't replace a leaving instance.
		minimum = nil
	}
	if d := m.locks[id]; d != nil && len(d.record.MinRunningTimes) > 0 && (m.isDeploying(id) || m.canaryDeployment(id) != nil) {
		minimum = cmp.Or(d.record.MinRunningTimes[id], minimum)
	}
	if minimum != nil {
		i.change().MinRunningTime = minimum
	}
}

// minRunningDue makes an instance ready after its task has run for the minimum time. The task may have started under
// an earlier leader.
func (m *Marathon) minRunningDue(s *framework.Session, taskID string) {
	i := m.instances[taskID]
	if i == nil || i.started == 0 || i.record.GetMinRunningTime() == nil {
		return
	}
	if left := remaining(s, i.record.MinRunningTime.AsDuration(), i.started); left > 0 {
		s.After(left, &pb.MinRunningDue{TaskId: taskID})
		return
	}
	m.endMinRunningTime(i)
}

func (m *Marathon) endMinRunningTime(i *instance) {
	i.record.MinRunningTime = nil
	m.keepInstance(i)
	m.markDirty(i.app.id())
}

// waiveMinRunningTime ends the wait for all new instances of an app after one of its tasks has exited with 0: the app
// is not meant to keep running.
func (m *Marathon) waiveMinRunningTime(a *app) {
	if d := m.locks[a.id()]; d != nil && d.record.GetMinRunningTimes()[a.id()] != nil {
		delete(d.record.MinRunningTimes, a.id())
		m.records.Keep(keyDeployment+d.id(), d.record)
	}
	for _, i := range a.instances {
		if i.record.GetMinRunningTime() != nil {
			m.endMinRunningTime(i)
		}
	}
}

// countFailure counts a failed task of the current configuration.
func (m *Marathon) countFailure(s *framework.Session, i *instance) {
	a := i.app
	m.troubles.failed(s, i)
	a.hadAccident = a.hadAccident || ready(a) < a.expected()
	if current := a.current(); current == nil || i.stale(current) {
		return
	}
	if a.record.GetFailures() == 0 {
		a.ready = a.readyInstances()
	}
	a.record.Failures, a.queue.crashed = new(a.record.GetFailures()+1), !i.ranFor(s, provenTime)
	m.noteEarlyCrash(s, a)
	m.keep(a)
	m.handle(a, a.failure(i.taskID))
}

// fails reports whether instances of the current version have failed, and none is ready.
func (a *app) fails() bool { return a.record.GetFailures() > 0 && a.readyInstances() == 0 }

// provenTime is how long an instance without checks must run to show that its version works, after another instance has crashed.
const provenTime = 10 * time.Second

// isBetweenCrashes reports whether the instances of a crashing version are ready only because they have just been started.
func (m *Marathon) isBetweenCrashes(s *framework.Session, a *app) bool {
	current := a.current()
	return a.queue.crashed && a.queue.failedRecently(s) && current != nil && !current.IsChecked(true) &&
		!slices.ContainsFunc(a.instances, func(i *instance) bool {
			return !i.stale(current) && i.started != 0 && m.hasPassed(s, i.started.time(), provenTime)
		})
}

// forgetFailures resets the count when another instance becomes ready.
func (m *Marathon) forgetFailures(a *app) {
	if a.record.GetFailures() == 0 {
		return
	}
	before := a.ready
	if a.ready = a.readyInstances(); a.ready > before {
		a.record.Failures = nil
		m.keep(a)
	}
}

// readyInstances counts ready instances of the current configuration.
func (a *app) readyInstances() int32 {
	n, current := int32(0), a.current()
	for _, i := range a.instances {
		if current != nil && !i.stale(current) && i.ready() {
			n++
		}
	}
	return n
}

// readyOrFinished counts the instances that show that the current configuration works.
func (a *app) readyOrFinished() int32 { return a.readyInstances() + a.record.GetFinished() }

// noteFailed marks the latest version of an app as failed.
func (m *Marathon) noteFailed(a *app) {
	version := a.definition().GetVersion()
	if slices.Contains(a.record.Failed, version) {
		return
	}
	a.record.Failed = append(slices.DeleteFunc(a.record.Failed, func(old string) bool { return a.at(old) == nil }), version)
	m.keep(a)
}

// noteFailedVersions marks the versions of apps that a canceled deployment has not completed.
func (m *Marathon) noteFailedVersions(of *deployment) {
	for _, id := range affected(of.record) {
		a := m.apps.Get(id)
		version := a.definition().GetVersion()
		if version == "" || a.record.GetRunning() == version && !of.open[id] {
			continue
		}
		m.noteFailed(a)
	}
}
