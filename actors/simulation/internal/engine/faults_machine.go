package engine

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
)

// Faults of disks and hosts. Simultaneous faults of one machine don't accumulate.

func (s *Storm) slowDisk() {
	stall := s.Between(10*time.Millisecond, 10*time.Second)
	if len(s.cluster.members) > 0 && s.dice.Intn(2) == 0 {
		s.troubleDisk(stall)
		return
	}
	if disk := s.someStore(); disk != nil {
		disk.Stalls = stall
		s.During(time.Second, time.Minute, func() { disk.Stalls = 0 })
		return
	}
	m := s.AnyAgent().Machine
	m.Faults.DiskStalls = stall
	s.During(time.Second, 2*time.Minute, func() { m.Faults.DiskStalls = 0 })
}

// someStore selects the target of a disk fault: the storage of the coordination service or of a framework's scheduler.
// It returns nil if the fault should affect an agent.
func (s *Storm) someStore() *coordination.Faults {
	stores, seldom := []*coordination.Faults{&s.cluster.coordination.Faults}, 10
	for _, h := range s.cluster.storing() {
		stores, seldom = append(stores, h.disk), 2
	}
	if len(s.cluster.Agents) > 0 && s.dice.Intn(seldom) > 0 {
		return nil
	}
	return stores[s.dice.Intn(len(stores))]
}

// someStoring selects a framework that stores data as the target of a fault. It returns nil if the fault should affect
// an agent.
func (s *Storm) someStoring() *FrameworkHost {
	storing := s.cluster.storing()
	if len(storing) == 0 || s.dice.Intn(2) == 0 {
		return nil
	}
	return storing[s.dice.Intn(len(storing))]
}

// tornDisk slows down the disk of an agent or framework before it kills the process, so that there are writes to
// interrupt.
func (s *Storm) tornDisk() {
	if h := s.someStoring(); h != nil {
		h.disk.Stalls = s.Between(time.Millisecond, time.Second)
		s.During(time.Second, 30*time.Second, func() {
			h.disk.Stalls = 0
			if !s.Over {
				s.Kill(h.Node, time.Minute)
			}
		})
		return
	}
	h := s.AnyAgent()
	h.Machine.Faults.Tears = true
	h.Machine.Faults.DiskStalls = s.Between(time.Millisecond, time.Second)
	s.During(time.Second, 30*time.Second, func() {
		h.Machine.Faults.DiskStalls = 0
		if !s.Over {
			s.Kill(h.Node, time.Minute)
		}
	})
}

// executor makes launches, checks or writes fail on one host, or writes to the store of one framework.
func (s *Storm) executor() {
	if h := s.someStoring(); h != nil {
		h.disk.StoresFail = 0.5
		s.During(time.Second, time.Minute, func() { h.disk.StoresFail = 0 })
		return
	}
	m := s.AnyAgent().Machine
	switch s.dice.Intn(3) {
	case 0:
		m.Faults.LaunchFails = 0.5
	case 1:
		m.Faults.ChecksFail = 0.9
	case 2:
		m.Faults.StoresFail = 0.5
	}
	s.During(time.Second, 5*time.Minute, func() {
		m.Faults.LaunchFails, m.Faults.ChecksFail, m.Faults.StoresFail = 0, 0, 0
	})
}

// Faults of nodes.

// Kill kills a node's process and restarts it later. If the node is already down, it stays down longer.
func (s *Storm) Kill(n *simulation.Node, longest time.Duration) {
	s.Hold(n)
	n.Crash()
	s.During(100*time.Millisecond, longest, func() { s.Release(n) })
}

// crashAgent kills the agent, whose tasks continue, or powers off the machine, which ends them.
func (s *Storm) crashAgent(h *AgentHost) {
	if s.dice.Intn(3) > 0 {
		s.Kill(h.Node, 2*time.Minute)
		return
	}
	s.Hold(h.Node)
	h.PowerOff()
	h.Machine.Reboot()
	s.During(10*time.Second, 20*time.Minute, func() { s.Release(h.Node) })
}

func (s *Storm) freeze(n *simulation.Node) {
	n.Freeze()
	s.During(time.Second, 2*time.Minute, n.Thaw)
}

func (s *Storm) clock(n *simulation.Node) {
	offset := s.Between(100*time.Millisecond, time.Hour)
	if s.dice.Intn(2) == 0 {
		offset = -offset
	}
	n.SetClock(offset)
	s.During(time.Second, 5*time.Minute, func() { n.SetClock(0) })
}

func (s *Storm) masterFailover() {
	n := s.cluster.Leader()
	if n == nil {
		n = s.cluster.Masters[s.dice.Intn(len(s.cluster.Masters))]
	}
	if len(s.cluster.members) > 2 && s.dice.Intn(2) == 0 {
		s.troubleLog(s.dice.Intn(len(s.cluster.members)))
	}
	switch s.dice.Intn(4) {
	case 0:
		s.freeze(n)
	case 1:
		links := s.linksOf(n)
		for _, l := range links {
			l.Part()
		}
		s.During(time.Second, 2*time.Minute, func() { heal(links) })
	default:
		s.Kill(n, time.Minute)
		if i := slices.Index(s.cluster.Masters, n); len(s.cluster.members) > 2 && s.dice.Intn(4) == 0 {
			s.replaceDisk(i)
		}
	}
}
