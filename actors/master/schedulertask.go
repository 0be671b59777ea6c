package master

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/demands"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/typed"
	"github.com/troupe-project/troupe/messages/wire"
)

// The scheduler of a framework can run as the task of another framework. The master passes its readiness on to that framework, and removes
// it when the definition of its task is deleted. Readiness isn't stored: after a failover, the scheduler reports it again, and a
// reconciliation of the task contains it.

// isScheduler reports whether a task has a credential for the frameworks of its group.
func (t *task) isScheduler() bool {
	return demands.Label(t.proto.Labels, marathon.FrameworkLabel) == "true"
}

// runsIn reports whether a framework has named a task in its readiness, and may speak for it.
func (f *framework) runsIn(t *task) bool {
	return f.readiness.GetTaskId() == t.id() && t.isScheduler() && f.group() == secrets.GroupOf(t.proto.Labels)
}

// passReadiness accepts the readiness that a scheduler has reported.
func (m *Master) passReadiness(ctx actors.Context, f *framework, reported *wire.SchedulerReadiness) {
	if reported == nil {
		return
	}
	m.setReadiness(ctx, f, &wire.SchedulerReadiness{
		TaskId: new(shortened(reported.GetTaskId(), longestText)), Reason: new(shortened(reported.GetReason(), longestText)),
		Failures: new(reported.GetFailures()), LastFailure: new(shortened(reported.GetLastFailure(), longestText)),
	})
}

// setReadiness sends a change to the framework of the scheduler's task.
func (m *Master) setReadiness(ctx actors.Context, f *framework, next *wire.SchedulerReadiness) {
	if proto.Equal(next, f.readiness) {
		return
	}
	f.readiness = next
	if t := m.schedulerTask(f); t != nil {
		m.sendStatus(t.framework, m.latestStatus(ctx, t))
	}
}

// schedulerTask returns the task in which the scheduler of a framework runs; nil if it is unknown or has ended.
func (m *Master) schedulerTask(f *framework) *task {
	for owner := range m.frameworks.Values() {
		if t := owner.tasks.Get(f.readiness.GetTaskId()); t != nil && t.holdsResources() && f.runsIn(t) {
			return t
		}
	}
	return nil
}

// maxMissedHeartbeats takes longer than the SDK holds back its reports for a stalled store.
const maxMissedHeartbeats = 4

// checkScheduler is called before each heartbeat, to which a scheduler in a task responds with its readiness. The connection of a frozen or
// deadlocked scheduler stays open, so only the missing responses reveal it.
func (m *Master) checkScheduler(ctx actors.Context, f *framework) {
	if !f.answersHeartbeats {
		return
	}
	if f.missedHeartbeats > 0 {
		if t := m.schedulerTask(f); t == nil || t.agent == nil || !t.agent.responds() {
			f.missedHeartbeats = 0 // The scheduler may work, and be cut off with its host.
		}
	}
	if f.missedHeartbeats++; f.missedHeartbeats <= maxMissedHeartbeats {
		return
	}
	ctx.Log().Warn().Str("framework", f.id).Msg("scheduler doesn't respond to heartbeats")
	const reason = "its scheduler doesn't respond to the master's heartbeats"
	m.setReadiness(ctx, f, &wire.SchedulerReadiness{TaskId: f.readiness.TaskId, Reason: new(reason), Unresponsive: new(true)})
	f.troubles = []*trouble.Trouble{{Kind: trouble.FrameworkEnded, Text: reason}}
	m.closeStream(f, "Scheduler does not respond to heartbeats")
	m.disconnectFramework(ctx, f)
}

// readinessOf returns the data for the master's status of a task; nil unless a scheduler in it has reported. Of several schedulers, one
// that isn't ready counts.
func (m *Master) readinessOf(t *task) (data []byte) {
	if !t.isScheduler() {
		return nil
	}
	for f := range m.frameworks.Values() {
		if f.runsIn(t) && (data == nil || f.readiness.GetReason() != "") {
			data, _ = typed.Pack(f.readiness) // It has no required fields.
		}
	}
	return data
}

// removeOwnedFrameworks removes the frameworks of each definition with schedulers that a change withdraws. Call it before the change is
// stored, so that the next master repeats a removal that was lost.
func (m *Master) removeOwnedFrameworks(ctx actors.Context, publisher *framework, change *references.Group) {
	if publisher.group() != "" || !m.isService(publisher) {
		return
	}
	var owned []*framework
	for _, former := range publisher.references.groups.Get(change.Name) {
		remains := func(d *references.Definition) bool { return d.Scheduler && d.Id == former.Id }
		if !former.Scheduler || slices.ContainsFunc(change.Definitions, remains) {
			continue
		}
		for f := range m.frameworks.Values() {
			if f.group() == change.Name && demands.Label(f.info.Labels, references.OwnerLabel) == former.Id && !slices.Contains(owned, f) {
				owned = append(owned, f)
			}
		}
	}
	for _, f := range owned {
		ctx.Log().Info().Str("framework", f.id).Msg("the app of the framework's scheduler was deleted")
		m.removeFramework(ctx, f)
	}
}
