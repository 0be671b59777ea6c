package engine

import (
	"time"

	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// StressSets adds the faults that matter most for sets: drains, and failovers of the master while a member is being stopped.
func (s *Storm) StressSets() {
	s.cluster.sets.stopped = s.failAfterStop
	s.drainOften()
}

// failAfterStop sometimes replaces the master while a member is being stopped.
func (s *Storm) failAfterStop() {
	if !s.cluster.Options.Faults.Has(MasterFailover) || s.dice.Intn(6) > 0 {
		return
	}
	s.cluster.World.After(s.Between(time.Millisecond, 10*time.Second), func() {
		if !s.Over {
			s.Counts[MasterFailover]++
			s.masterFailover()
		}
	})
}

// drainOften drains agents during the storm, sometimes several at once or without regard to the limits.
func (s *Storm) drainOften() {
	if !s.cluster.Options.Faults.Has(Operators) {
		return
	}
	s.cluster.World.After(s.Between(time.Minute, 20*time.Minute), func() {
		if s.Over {
			return
		}
		for range 1 + s.dice.Intn(2) {
			if id := s.agentID(); id != nil {
				s.Counts[Operators]++
				call := &masterv1.Call{Type: masterv1.Call_DRAIN_AGENT.Enum(), DrainAgent: &masterv1.Call_DrainAgent{AgentId: id}}
				s.cluster.operators.request(call, s.dice.Intn(8) == 0, whatever)
				s.During(30*time.Second, 15*time.Minute, func() { s.reactivate(id) })
			}
		}
		s.drainOften()
	})
}
