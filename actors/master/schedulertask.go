package master

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/demands"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/secrets"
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

// passReadiness stores the readiness of a scheduler, and sends a change to the framework of the scheduler's task.
func (m *Master) passReadiness(ctx actors.Context, f *framework, reported *wire.SchedulerReadiness) {
	if reported == nil {
		return
	}
	next := &wire.SchedulerReadiness{
		TaskId: new(shortened(reported.GetTaskId(), longestText)), Reason: new(shortened(reported.GetReason(), longestText)),
		Failures: new(reported.GetFailures()), LastFailure: new(shortened(reported.GetLastFailure(), longestText)),
	}
	if proto.Equal(next, f.readiness) {
		return
	}
	f.readiness = next
	for owner := range m.frameworks.Values() {
		if t := owner.tasks.Get(next.GetTaskId()); t != nil && t.holdsResources() && f.runsIn(t) {
			m.sendStatus(owner, m.latestStatus(ctx, t))
		}
	}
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
