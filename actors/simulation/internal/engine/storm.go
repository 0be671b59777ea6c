package engine

import (
	"math"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
)

// Storm starts faults one after the other, determined by the seed, and ensures that each of them ends.
type Storm struct {
	cluster *Cluster
	dice    *actors.Dice
	sorts   []Fault
	Over    bool
	Counts  [faultCount]uint64
	active  []*active                // in the order of their start
	struck  time.Time                // start of the last fault
	down    map[*simulation.Node]int // number of faults that prevent the node from restarting
	// maintained means that an operator is using the maintenance schedule.
	maintained bool
	// keptVolumes is the number of volumes that operators don't destroy.
	keptVolumes int
	// backups is the number of backups restored on masters.
	backups int
}

// active is a fault that has not ended yet.
type active struct{ end func() }

func newStorm(c *Cluster) *Storm {
	return &Storm{
		cluster: c, dice: c.World.Dice("storm"), sorts: c.Options.Faults.list(), down: map[*simulation.Node]int{},
	}
}

// momentary is the assumed duration of faults that don't have an end of their own.
const momentary = 30 * time.Second

// Troubled reports whether a fault is active.
func (s *Storm) Troubled() bool {
	return len(s.active) > 0 || !s.Over && !s.struck.IsZero() && s.cluster.World.Now().Sub(s.struck) < momentary
}

// Disturbs reports whether a fault other than a stopped node is active. Each fault that stops a node holds exactly one node, so any
// further active fault is of another kind.
func (s *Storm) Disturbs() bool {
	holds := 0
	for _, n := range s.down { // any order: this is a sum
		holds += n
	}
	return len(s.active) > holds
}

// next schedules the next fault. The pauses are distributed exponentially.
func (s *Storm) next() {
	if len(s.sorts) == 0 {
		return
	}
	pause := -math.Log(1-s.dice.Float64()) * float64(s.cluster.Options.Pause)
	s.cluster.World.After(time.Duration(pause), func() {
		if !s.Over {
			f := s.sorts[s.dice.Intn(len(s.sorts))]
			s.Counts[f]++
			s.struck = s.cluster.World.Now()
			faultKinds[f].strike(s)
			s.next()
		}
	})
}

// calm ends the storm and all active faults.
func (s *Storm) calm() {
	s.Over = true
	for len(s.active) > 0 {
		s.finish(s.active[0])
	}
}

// During registers a fault that has started, and calls end after a random duration between the limits. Short durations
// are as likely as long ones.
func (s *Storm) During(shortest, longest time.Duration, end func()) {
	a := &active{end: end}
	s.active = append(s.active, a)
	s.cluster.World.After(s.Between(shortest, longest), func() { s.finish(a) })
}

func (s *Storm) finish(a *active) {
	if i := slices.Index(s.active, a); i >= 0 {
		s.active = slices.Delete(s.active, i, i+1)
		a.end()
	}
}

// Between returns a random duration, which is uniformly distributed on a logarithmic scale.
func (s *Storm) Between(shortest, longest time.Duration) time.Duration {
	ratio := float64(longest) / float64(shortest)
	return time.Duration(float64(shortest) * math.Pow(ratio, s.dice.Float64()))
}

// anyNode returns a random node. It selects the few essential nodes as often as the many others.
func (s *Storm) anyNode() *simulation.Node {
	c := s.cluster
	switch n := s.dice.Intn(8); {
	case n == 0:
		return c.service
	case n <= 2:
		return c.Masters[s.dice.Intn(len(c.Masters))]
	case n == 3 && len(c.frameworks) > 0:
		return s.anyFramework().Node
	case len(c.Agents) > 0:
		return s.AnyAgent().Node
	}
	return c.Masters[s.dice.Intn(len(c.Masters))]
}

func (s *Storm) AnyAgent() *AgentHost { return s.cluster.Agents[s.dice.Intn(len(s.cluster.Agents))] }

func (s *Storm) anyFramework() *FrameworkHost {
	return s.cluster.frameworks[s.dice.Intn(len(s.cluster.frameworks))]
}

// Hold prevents the node from restarting until release is called.
func (s *Storm) Hold(n *simulation.Node) { s.down[n]++ }

// Release restarts the node unless another fault still keeps it down.
func (s *Storm) Release(n *simulation.Node) {
	s.down[n]--
	if s.down[n] == 0 {
		delete(s.down, n)
		if !n.Running() {
			n.Restart()
		}
	}
}
