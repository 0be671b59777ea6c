package scenarios

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/simulation/jobs"
)

// Chronos adds Chronos, with clients that request jobs. Each life of its node represents the leading instance.
var Chronos = Spec{Name: "chronos", Usage: "include Chronos, and clients that change jobs", New: newJobWorkload, MinAgents: 1}

// jobWorkload connects the clients and checks of package jobs to a cluster.
type jobWorkload struct {
	*jobs.Client
	cluster *engine.Cluster
}

func newJobWorkload(c *engine.Cluster) engine.Scenario {
	w := &jobWorkload{jobs.NewClient(), c}
	c.AddHooks(engine.Hooks{
		Agent: func(h *engine.AgentHost, _ map[actors.Kind]actors.Spec) { h.KeepResults() }, // Chronos would repeat a run whose task is lost.
		Calm:  w.Rest,
	})
	return w
}

// Start implements engine.Scenario.
func (w *jobWorkload) Start() {
	c := w.cluster
	w.Clock, w.Dice = c.World.Now, c.World.Dice("jobs")
	kinds := w.Kinds()
	kinds[chronos.Kind] = chronos.Spec()
	c.AddService(c.NewCoordinatedHost(), kinds, "*", chronos.New(chronos.Config{}), func(n *simulation.Node) { w.Spawn(n) })
	w.watch()
}

// Check implements engine.Scenario. The client is a simulation.Checker, so the world calls its final checks.
func (*jobWorkload) Check(func(time.Duration) error) error { return nil }

// watch notifies the checker once a second while there is a fault.
func (w *jobWorkload) watch() {
	if w.cluster.Storm.Troubled() {
		w.Trouble()
	}
	w.cluster.World.After(time.Second, w.watch)
}
