package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// An app that was scaled down has more instances with volumes than it runs, and each has other data. This file decides which
// of them get the next tasks: those that ran last, so that a restart never changes an app's data.

// born returns the time by which killSelection orders an instance. One with volumes is as old as they are.
func (i *instance) born() moment {
	if len(i.volumes()) > 0 && i.record.FirstStaged != nil {
		return moment(i.record.GetFirstStaged())
	}
	return i.staged
}

// noteStop records that an instance with volumes no longer counts as running. Only the first call for a task has an effect:
// an instance that is slow to stop must not overtake one that was needed longer.
func (i *instance) noteStop() {
	if len(i.volumes()) == 0 || i.record.GetStopOrder() != 0 || i.record.GetSuspended() {
		return
	}
	var last int64
	for _, other := range i.app.instances {
		last = max(last, other.record.GetStopOrder())
	}
	i.record.StopOrder = new(last + 1)
}

// resumable returns the instances that wait for their volumes, in the order in which they get tasks.
func (a *app) resumable() []*instance {
	waiting := slices.DeleteFunc(slices.Clone(a.instances), func(i *instance) bool { return !i.awaitsVolumes() })
	slices.SortFunc(waiting, func(x, y *instance) int {
		age := cmp.Compare(x.born(), y.born())
		if a.current().GetKillSelection() == definition.OldestFirst {
			age = -age
		}
		return cmp.Or(
			cmp.Compare(y.record.GetStopOrder(), x.record.GetStopOrder()),
			values.CountTrue(x.isReclaimed())-values.CountTrue(y.isReclaimed()),
			// Earlier versions stored no order. The best guess is the instance that scaling down would have kept.
			values.CountTrue(x.record.GetSuspended())-values.CountTrue(y.record.GetSuspended()),
			cmp.Compare(y.made.configuration, x.made.configuration), age, cmp.Compare(x.taskID, y.taskID),
		)
	})
	return waiting
}

// resumable returns those of the app's resumable instances that belong to one of its queues. A former queue takes as many as it needs,
// but none whose volumes a later configuration has used. The others belong to the queue of the target.
func (d *demand) resumable() []*instance {
	if d.app.awaiting() == 0 {
		return nil
	}
	waiting := d.app.resumable()
	for _, q := range d.app.former {
		var taken []*instance
		waiting = slices.DeleteFunc(waiting, func(i *instance) bool {
			takes := len(taken) < q.missing && i.made.configuration <= definition.ConfigurationOf(q.version) && i.stale(d.app.current())
			if takes {
				taken = append(taken, i)
			}
			return takes
		})
		if q == d {
			return taken
		}
	}
	return waiting
}

// dueInstances returns the instances that get a task as soon as their volumes are offered.
func (d *demand) dueInstances() []*instance {
	waiting := d.resumable()
	return waiting[:min(len(waiting), d.missing)]
}

// dueIn returns the queue that has an instance among its dueInstances; nil if there is none.
func (i *instance) dueIn() *demand {
	return ordered.First(append([]*demand{i.app.queue}, i.app.former...), func(q *demand) bool { return slices.Contains(q.dueInstances(), i) })
}

// leftVolumes returns the consequence of scaling down an app whose instances have their own data.
func (m *Marathon) leftVolumes(c definition.Change) []*pb.VolumeEffect {
	a, wanted := m.apps.Get(c.ID), int(c.After.GetInstances())
	if !definition.Resident(c.After) || wanted == 0 || wanted >= int(c.Before.GetInstances()) || a.record.Rollout == nil {
		return nil
	}
	ranked := slices.DeleteFunc(active(a.instances), func(i *instance) bool { return i.Facts().Stopping })
	stopped := m.planScaling(a, c.After).Stop
	ranked = slices.DeleteFunc(ranked, func(i *instance) bool { return slices.Contains(stopped, i) })
	slices.Reverse(stopped) // The last one to stop is the first to resume.
	for _, q := range append(slices.Clone(a.former), a.queue) {
		stopped = append(stopped, q.dueInstances()...)
	}
	ranked = slices.DeleteFunc(append(ranked, stopped...), func(i *instance) bool { return len(i.volumes()) == 0 })
	if len(ranked) <= wanted {
		return nil
	}
	kept, left := ranked[:wanted], ranked[wanted:]
	list := func(instances []*instance) string {
		var names []string
		for _, i := range instances {
			names = append(names, orphanName(i.volumes()[0].GetPersistenceId())+" on "+i.agent.Host)
		}
		return strings.Join(names, ", ")
	}
	return []*pb.VolumeEffect{appdata.Consequence(consequence.LeaveData, c.ID,
		"continues with the data in %s, and leaves that in %s until it is scaled up again", list(kept), list(left))}
}

// resumptionProblem explains why an app waits if the volumes of an instance are missing, or although it has further stopped
// instances; empty otherwise.
func (m *Marathon) resumptionProblem(a *app) string {
	isKnown := m.volumes.KnowsAll()
	for _, i := range a.queue.dueInstances() {
		if !isKnown || i.record.GetUnconfirmed() || !m.lacksVolumes(i) { // Unconfirmed volumes are created again.
			continue
		}
		wipe := fmt.Sprintf("`troupe app wipe %s %s`", a.id(), i.taskID)
		if definition.IsPod(a.current()) {
			wipe = fmt.Sprintf("`DELETE /v2/pods%s::instances/%s?wipe=true`", a.id(), i.taskID)
		}
		return fmt.Sprintf("no connected agent has the volumes of its instance on %s. If that host is down, bring it back. "+
			"If the volumes were deleted, %s gives up the instance and its data", i.agent.Host, wipe)
	}
	waiting := a.queue.resumable()
	if len(waiting) <= a.queue.missing {
		return ""
	}
	scale := fmt.Sprintf("`troupe app scale %s %d`", a.id(), a.current().GetInstances()+1)
	if definition.IsPod(a.current()) {
		scale = "scaling the pod up"
	}
	return fmt.Sprintf("the instance that ran last resumes when %s, which has its volumes, is offered. If that host is down or drained, bring it back. "+
		"The stopped instance on %s has other data; %s starts it in addition", waiting[0].agent.Host, waiting[a.queue.missing].agent.Host, scale)
}
