package scenarios

import (
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/internal/apps"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
)

// Marathon adds Marathon, with clients that request apps. With Options.Network, the apps are on the network "troupe".
var Marathon = Spec{Name: "marathon", Usage: "include Marathon, and clients that change apps", New: newAppWorkload, MinAgents: 1}

// appWorkload connects the clients and checks of package apps to a cluster.
type appWorkload struct {
	*apps.Client
	cluster *engine.Cluster
}

func newAppWorkload(c *engine.Cluster) engine.Scenario {
	w := &appWorkload{apps.NewClient(), c}
	w.Network = c.Options.Network
	c.AddHooks(engine.Hooks{Calm: w.Rest})
	return w
}

// Start implements engine.Scenario.
func (w *appWorkload) Start() {
	c := w.cluster
	w.Clock, w.Tasks, w.Agents = c.World.Now, c.Tasks, w.agentIDs
	w.Dice, w.TeamDice, w.VolumeDice = c.World.Dice("apps"), c.World.Dice("team"), c.World.Dice("volumes")
	kinds := w.Kinds()
	kinds[marathon.Kind] = marathon.Spec()
	scheduler := marathon.New(marathon.Config{Role: engine.MarathonRole, PullBeforeUpdate: true})
	c.AddService(&engine.FrameworkHost{}, kinds, engine.MarathonRole, scheduler, func(n *simulation.Node) { w.Spawn(n) })
	w.watch()
}

// Check implements engine.Scenario. The client is a simulation.Checker, so the world calls its final checks.
func (*appWorkload) Check(func(time.Duration) error) error { return nil }

// watch compares the apps with the running tasks once a second.
func (w *appWorkload) watch() {
	c := w.cluster
	for _, host := range c.Agents {
		if host.SaidDown {
			for id := range host.Machine.Tasks {
				w.SaidGone(id)
			}
		}
	}
	w.Look()
	leader := ""
	if node := c.Leader(); node != nil && node.Running() {
		leader = node.Address()
	}
	w.LookAtProblems(leader)
	c.World.After(time.Second, w.watch)
}

func (w *appWorkload) agentIDs(yield func(id string) bool) {
	for _, host := range w.cluster.Agents {
		if !yield(host.Machine.AgentID()) {
			return
		}
	}
}
