package execution

import (
	"maps"
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// An execution names its waiting tasks to the master, which stops batch tasks for them.

// Needs returns the resources that one agent must offer: for the whole group, or for one of the equal tasks.
func (e *Execution) Needs() resources.Resources {
	if !e.Group {
		return resources.New(e.Tasks[0].GetResources()...)
	}
	sum := groupExecutorResources()
	for _, task := range e.Tasks {
		sum = sum.Add(resources.New(task.GetResources()...))
	}
	return sum
}

// noteSuitability remembers whether the agent of a declined offer lacks something that batch tasks don't use.
func (e *Execution) noteSuitability(offer *mesos.Offer) {
	others := slices.DeleteFunc(e.Needs().Protos(), func(r *mesos.Resource) bool { return slices.Contains([]string{"cpus", "mem", "gpus"}, r.GetName()) })
	if e.unsuitable == nil {
		e.unsuitable = map[string]bool{}
	}
	if _, found := collect(offer.GetResources()).Find(resources.New(others...)); found && e.volumes.Suits(offer) {
		delete(e.unsuitable, offer.GetAgentId().GetValue())
	} else {
		e.unsuitable[offer.GetAgentId().GetValue()] = true
	}
}

func (e *Execution) watchDemand(s *framework.Session) {
	e.demands.Watch(s, len(e.LaunchOffers) < len(e.Tasks))
}

func (e *Execution) reportDemand(s *framework.Session) {
	var list []framework.Demand
	if waiting := len(e.Tasks) - len(e.LaunchOffers); waiting > 0 {
		if e.Group {
			waiting = 1
		}
		list = []framework.Demand{{Name: e.Tasks[0].GetName(), Resources: e.Needs(), Tasks: waiting,
			Avoid: slices.Sorted(maps.Keys(e.unsuitable))}}
	}
	e.demands.Report(s, list)
	e.watchDemand(s)
}
