package scenarios

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Spec describes a scenario.
type Spec = engine.Spec

// All returns all scenarios, in the order in which a run must start them. newLister is the parameter of Alerts.
func All(newLister NewLister) []Spec {
	return []Spec{
		Sets,
		Marathon,
		Chronos,
		Volumes,
		Snapshots,
		Alerts(newLister),
		Operations,
		Snapshotter,
		Members,
		Rollouts,
		Revisions,
	}
}

// Recorders returns the general checks, unless one of the scenarios replaces them.
func Recorders(specs []Spec) []actors.Recorder {
	if slices.ContainsFunc(specs, func(s Spec) bool { return s.OwnChecks }) {
		return nil
	}
	return []actors.Recorder{checks.New()}
}

// addOperator adds a client to each life of Marathon or Chronos, and returns their host. If another scenario has added the service, both
// share it, and scheduler is ignored.
func addOperator(c *engine.Cluster, scheduler framework.Configured, kind actors.Kind, newClient func() actors.Actor) *engine.FrameworkHost {
	client := actors.Spec{OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor { return newClient() }}
	if h := c.FindService(scheduler.Kind()); h != nil {
		h.AddClient(kind, client)
		return h
	}
	h, role := &engine.FrameworkHost{}, "*"
	if scheduler.Kind() == marathon.Kind {
		role = engine.MarathonRole
	}
	kinds := map[actors.Kind]actors.Spec{marathon.Kind: marathon.Spec(), chronos.Kind: chronos.Spec(), kind: client}
	c.AddService(h, kinds, role, scheduler, func(n *simulation.Node) { n.Spawn(string(kind), kind, nil) })
	return h
}

// variablesOf returns the environment of a task.
func variablesOf(info *mesos.TaskInfo) map[string]string {
	values := map[string]string{}
	for _, variable := range info.GetCommand().GetEnvironment().GetVariables() {
		values[variable.GetName()] = variable.GetValue()
	}
	return values
}
