package cluster

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
)

// Faults of disks and hosts. Simultaneous faults of one machine don't accumulate.

func (s *storm) slowDisk() {
	stall := s.between(10*time.Millisecond, 10*time.Second)
	if len(s.cluster.members) > 0 && s.dice.Intn(2) == 0 {
		s.troubleDisk(stall)
		return
	}
	if disk := s.someStore(); disk != nil {
		disk.Stalls = stall
		s.during(time.Second, time.Minute, func() { disk.Stalls = 0 })
		return
	}
	m := s.anyAgent().machine
	m.Faults.DiskStalls = stall
	s.during(time.Second, 2*time.Minute, func() { m.Faults.DiskStalls = 0 })
}

// someStore selects the target of a disk fault: the storage of the coordination service or of a framework's scheduler.
// It returns nil if the fault should affect an agent.
func (s *storm) someStore() *coordination.Faults {
	stores, seldom := []*coordination.Faults{&s.cluster.coordination.Faults}, 10
	for _, h := range s.cluster.storing() {
		stores, seldom = append(stores, h.disk), 2
	}
	if len(s.cluster.agents) > 0 && s.dice.Intn(seldom) > 0 {
		return nil
	}
	return stores[s.dice.Intn(len(stores))]
}

// someStoring selects a framework that stores data as the target of a fault. It returns nil if the fault should affect
// an agent.
func (s *storm) someStoring() *frameworkHost {
	storing := s.cluster.storing()
	if len(storing) == 0 || s.dice.Intn(2) == 0 {
		return nil
	}
	return storing[s.dice.Intn(len(storing))]
}

// tornDisk slows down the disk of an agent or framework before it kills the process, so that there are writes to
// interrupt.
func (s *storm) tornDisk() {
	if h := s.someStoring(); h != nil {
		h.disk.Stalls = s.between(time.Millisecond, time.Second)
		s.during(time.Second, 30*time.Second, func() {
			h.disk.Stalls = 0
			if !s.over {
				s.kill(h.Node, time.Minute)
			}
		})
		return
	}
	h := s.anyAgent()
	h.machine.Faults.Tears = true
	h.machine.Faults.DiskStalls = s.between(time.Millisecond, time.Second)
	s.during(time.Second, 30*time.Second, func() {
		h.machine.Faults.DiskStalls = 0
		if !s.over {
			s.kill(h.Node, time.Minute)
		}
	})
}

// executor makes launches, checks or writes fail on one host, or writes to the store of one framework.
func (s *storm) executor() {
	if h := s.someStoring(); h != nil {
		h.disk.StoresFail = 0.5
		s.during(time.Second, time.Minute, func() { h.disk.StoresFail = 0 })
		return
	}
	m := s.anyAgent().machine
	switch s.dice.Intn(3) {
	case 0:
		m.Faults.LaunchFails = 0.5
	case 1:
		m.Faults.ChecksFail = 0.9
	case 2:
		m.Faults.StoresFail = 0.5
	}
	s.during(time.Second, 5*time.Minute, func() {
		m.Faults.LaunchFails, m.Faults.ChecksFail, m.Faults.StoresFail = 0, 0, 0
	})
}

// Faults of nodes.

// kill kills a node's process and restarts it later. If the node is already down, it stays down longer.
func (s *storm) kill(n *simulation.Node, longest time.Duration) {
	s.hold(n)
	n.Crash()
	s.during(100*time.Millisecond, longest, func() { s.release(n) })
}

// crashAgent kills the agent, whose tasks continue, or powers off the machine, which ends them.
func (s *storm) crashAgent(h *agentHost) {
	if s.dice.Intn(3) > 0 {
		s.kill(h.Node, 2*time.Minute)
		return
	}
	s.hold(h.Node)
	h.PowerOff()
	h.machine.Reboot()
	s.during(10*time.Second, 20*time.Minute, func() { s.release(h.Node) })
}

func (s *storm) freeze(n *simulation.Node) {
	n.Freeze()
	s.during(time.Second, 2*time.Minute, n.Thaw)
}

func (s *storm) clock(n *simulation.Node) {
	offset := s.between(100*time.Millisecond, time.Hour)
	if s.dice.Intn(2) == 0 {
		offset = -offset
	}
	n.SetClock(offset)
	s.during(time.Second, 5*time.Minute, func() { n.SetClock(0) })
}

func (s *storm) masterFailover() {
	n := s.cluster.Leader()
	if n == nil {
		n = s.cluster.masters[s.dice.Intn(len(s.cluster.masters))]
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
		s.during(time.Second, 2*time.Minute, func() { heal(links) })
	default:
		s.kill(n, time.Minute)
		if i := slices.Index(s.cluster.masters, n); len(s.cluster.members) > 2 && s.dice.Intn(4) == 0 {
			s.replaceDisk(i)
		}
	}
}
