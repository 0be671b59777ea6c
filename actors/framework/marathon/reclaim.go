package marathon

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// With Config.Reclaim, Marathon names its waiting tasks to the master, which stops batch tasks for them. The master also keeps
// batch tasks out of the room that Marathon's own preemption makes.

// reclaimers iterates over the demands for which batch tasks may be stopped.
func (m *Marathon) reclaimers(yield func(*demand) bool) {
	for r := range m.roles.Values() {
		for d := range r.extras.Values() {
			if (d.isFormer || d.purpose == forCanaries || d.purpose == forRun) && !yield(d) {
				return
			}
		}
		for id := range r.byRank {
			for _, d := range m.apps.Get(id).demands() {
				if !yield(d) {
					return
				}
			}
		}
	}
}

func (m *Marathon) watchDemands(s *framework.Session) {
	if !m.config.Reclaim {
		return
	}
	waiting := false
	for r := range m.roles.Values() {
		waiting = waiting || r.waiting.Len()+r.extras.Len() > 0
	}
	m.demands.Watch(s, waiting)
}

// reclaimAfter is the time in which the first offers show the agents that don't suit.
const reclaimAfter = 400 * time.Millisecond

// maxReclaimers is the number of demands that the master considers.
const maxReclaimers = 100

func (m *Marathon) reportDemands(s *framework.Session) {
	var list []framework.Demand
	considered := 0
	for d := range m.reclaimers {
		if considered++; considered > maxReclaimers {
			break
		}
		definition, tasks := d.definition(), d.missing-d.awaiting()
		accepted := m.placer.Accepted(definition)
		if !d.ready() || tasks <= 0 || d.offers.AvoidsTooMany() || len(accepted) > 0 && !slices.Contains(accepted, resources.AnyRole) {
			continue
		}
		if s.Now().Sub(d.since).Abs() < reclaimAfter {
			continue
		}
		avoid, complete := d.offers.Unsuitable()
		if !complete { // New offers complete the list until the next report.
			m.role(definition.GetRole()).more = true
			continue
		}
		if d.coverage() != nil {
			for _, i := range d.peers() {
				avoid = append(avoid, i.agent.id.GetValue())
			}
		}
		if len(definition.GetConstraints()) > 0 { // The agents for the second task depend on that of the first.
			tasks = 1
		}
		list = append(list, framework.Demand{
			Name: cmp.Or(d.key, d.appID()), Role: cmp.Or(definition.GetRole(), m.config.Role), Resources: m.placer.NeedsOf(definition),
			Tasks: tasks, Spread: d.coverage() != nil, Avoid: avoid, Patient: d.isAdditional(),
		})
	}
	m.demands.Report(s, list)
}

// isAdditional reports whether the app has all its instances without the waiting tasks, as during an update.
func (d *demand) isAdditional() bool {
	running := 0
	for _, i := range d.peers() {
		running += values.CountTrue(i.state == mesos.TaskState_TASK_RUNNING)
	}
	return !d.isOneOff() && !d.isMember() && !d.isFormer && running > 0 && running >= int(d.definition().GetInstances())
}
