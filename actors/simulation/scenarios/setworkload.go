package scenarios

import (
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/simulation/internal/workload"
)

// Sets adds two frameworks that keep updating the members of a set, and more drains and failovers of the master. The cluster checks the
// limits of all sets also without this scenario.
var Sets = Spec{
	Name: "sets", Usage: "include frameworks that update the members of sets, with more drains and failovers",
	New: func(c *engine.Cluster) engine.Scenario { return setWorkload{c} }, MinAgents: 1,
}

const setFrameworks = 2

type setWorkload struct{ cluster *engine.Cluster }

// Start implements engine.Scenario.
func (w setWorkload) Start() {
	c := w.cluster
	for i := range setFrameworks {
		name := fmt.Sprintf("set-%d", i)
		dice := c.World.Dice(name)
		traits := workload.DrawTraits(dice, engine.Roles)
		traits.FailoverTimeout = max(traits.FailoverTimeout, time.Hour)
		c.AddWorkload(workload.NewSet(dice, name, traits))
	}
	c.Storm.StressSets()
}

// Check implements engine.Scenario. The cluster checks the goals of the frameworks.
func (setWorkload) Check(func(time.Duration) error) error { return nil }
