package cluster

import (
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors/simulation/workload"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// setFrameworks is the number of frameworks of Options.Sets.
const setFrameworks = 2

// addSets adds the frameworks of Options.Sets, and the faults that matter most for them.
func (c *Cluster) addSets() {
	for i := range setFrameworks {
		name := fmt.Sprintf("set-%d", i)
		dice := c.World.Dice(name)
		traits := workload.DrawTraits(dice, roles)
		traits.FailoverTimeout = max(traits.FailoverTimeout, time.Hour)
		c.frameworks = append(c.frameworks, c.addWorkload(len(c.frameworks), workload.NewSet(dice, name, traits)))
	}
	c.sets.stopped = c.storm.failAfterStop
	c.storm.drainOften()
}

// failAfterStop sometimes replaces the master while a member is being stopped.
func (s *storm) failAfterStop() {
	if !s.cluster.Options.Faults.Has(MasterFailover) || s.dice.Intn(6) > 0 {
		return
	}
	s.cluster.World.After(s.between(time.Millisecond, 10*time.Second), func() {
		if !s.over {
			s.counts[MasterFailover]++
			s.masterFailover()
		}
	})
}

// drainOften drains agents during the storm, sometimes several at once or without regard to the limits.
func (s *storm) drainOften() {
	if !s.cluster.Options.Faults.Has(Operators) {
		return
	}
	s.cluster.World.After(s.between(time.Minute, 20*time.Minute), func() {
		if s.over {
			return
		}
		for range 1 + s.dice.Intn(2) {
			if id := s.agentID(); id != nil {
				s.counts[Operators]++
				call := &masterv1.Call{Type: masterv1.Call_DRAIN_AGENT.Enum(), DrainAgent: &masterv1.Call_DrainAgent{AgentId: id}}
				s.cluster.operators.request(call, s.dice.Intn(8) == 0, whatever)
				s.during(30*time.Second, 15*time.Minute, func() { s.reactivate(id) })
			}
		}
		s.drainOften()
	})
}
