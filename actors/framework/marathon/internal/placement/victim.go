package placement

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// This file selects the instances that a preemption stops: those with the lowest priorities, then the fewest.

// amounts contains CPUs, memory, disk space and GPUs.
type amounts [4]resources.Milli

const gpuAmount = 3

func amountsOf(r resources.Resources) amounts { return amounts{r.CPUs(), r.Mem(), r.Disk(), r.GPUs()} }

func (a amounts) plus(other amounts) amounts {
	for n := range a {
		a[n] += other[n]
	}
	return a
}

func (a amounts) minus(other amounts) amounts {
	for n := range a {
		a[n] -= other[n]
	}
	return a
}

// any reports whether one of the amounts is positive.
func (a amounts) any() bool { return slices.Max(a[:]) > 0 }

// shareOf returns how much of a shortage the amounts remove: the sum of the fractions for each resource.
func (a amounts) shareOf(shortage amounts) (sum float64) {
	for n, lacking := range shortage {
		if lacking > 0 {
			sum += float64(min(a[n], lacking)) / float64(lacking)
		}
	}
	return sum
}

// candidate is an instance that could be stopped.
type candidate struct {
	taskID   string
	ports    []int32
	priority int32
	frees    amounts
	// movable means that it can run elsewhere, and that the claimant can use its resources.
	movable         bool
	ready, stopping bool
}

// Eviction is the way to make room for an instance on one agent.
type Eviction struct {
	AgentID    string
	At         Location
	candidates []candidate
	// victims begins with the instances that hold a port that the app needs.
	victims  []candidate
	shortage amounts // what the instance lacks after the victims have stopped
	ports    []int32 // the ports that the app needs and that stopping instances release
	blocked  bool    // The app can't use the agent, whichever instances stop.
	stopping bool    // Instances are already stopping there.
	offered  bool    // The agent was offered recently, so it is certainly active.
	highest  int32   // priority among the victims
}

// Preemption searches for room for the instances of one app, the claimant. Add all reachable instances of the cluster, and then call Rank.
type Preemption struct {
	placer   *Placer
	claimant *pb.App
	priority int32
	need     amounts
	fixed    []int32 // the claimant's host ports
	byAgent  map[string]*Eviction
	all      []*Eviction
	// frees contains the resources of the definition that was added last.
	last  *pb.App
	frees amounts
}

// Occupant is an instance that has resources on an agent.
type Occupant struct {
	TaskID, AgentID, Role string
	At                    Location
	// Definition is nil if it isn't stored any more.
	Definition               *pb.App
	Priority                 int32
	Ports                    []int32
	Ready, Stopping, Leaving bool
}

// Vacancy describes an agent apart from its occupants.
type Vacancy struct {
	// Excluded means that the claimant may not use the agent.
	Excluded bool
	// Offer is a recent offer of the agent, and Room its unused part. Offer is nil if there is none.
	Offer *mesos.Offer
	Room  resources.Resources
}

// NewPreemption begins a search for a claimant with a priority.
func (p *Placer) NewPreemption(claimant *pb.App, priority int32) *Preemption {
	search := &Preemption{placer: p, claimant: claimant, priority: priority, need: amountsOf(p.NeedsOf(claimant)), byAgent: map[string]*Eviction{}}
	for _, volume := range definition.PersistentVolumes(claimant) {
		search.need = search.need.plus(amountsOf(resources.New(values.Scalar("disk", float64(volume.GetPersistent().GetSize())))))
	}
	for _, port := range definition.PortsOf(claimant) {
		if port.Published && port.Fixed != 0 {
			search.fixed = append(search.fixed, port.Fixed)
		}
	}
	return search
}

// Add considers an instance.
func (p *Preemption) Add(o Occupant) {
	if o.Definition != p.last {
		p.last, p.frees = o.Definition, amountsOf(p.placer.NeedsOf(o.Definition))
	}
	e := p.byAgent[o.AgentID]
	if e == nil {
		e = &Eviction{AgentID: o.AgentID, At: o.At, shortage: p.need, highest: -definition.MaxPriority - 1}
		p.byAgent[o.AgentID], p.all = e, append(p.all, e)
	}
	// The agent of a leaving instance is usually deactivated.
	e.blocked = e.blocked || o.Leaving || p.frees[gpuAmount] > 0 && !p.placer.CanUseGPUAgents(p.claimant)
	// An app that accepts only reserved resources can't use those of another role.
	accepted := p.placer.Accepted(p.claimant)
	movable := preemptible(o.Definition) && (len(accepted) == 0 || slices.Contains(accepted, resources.AnyRole) || slices.Contains(accepted, o.Role))
	e.add(candidate{o.TaskID, o.Ports, o.Priority, p.frees, movable, o.Ready, o.Stopping}, p.priority, p.fixed)
}

// Rank returns the evictions that make room for one instance, best first. usesPorts reports whether an instance on a host has one
// of these named ports.
func (p *Preemption) Rank(vacancyOf func(agentID string) Vacancy, usesPorts func(host string, named []int32) bool) []*Eviction {
	possible := slices.DeleteFunc(p.all, func(e *Eviction) bool { return e.blocked || !p.complete(e, vacancyOf(e.AgentID), usesPorts) })
	slices.SortStableFunc(possible, func(a, b *Eviction) int {
		return cmp.Or(cmp.Compare(a.highest, b.highest), cmp.Compare(len(a.victims), len(b.victims)), values.CountTrue(b.offered)-values.CountTrue(a.offered))
	})
	return possible
}

// Victims returns the task IDs of the instances to stop. It is empty if those that are already stopping make enough room.
func (e *Eviction) Victims() (ids []string) {
	for _, victim := range e.victims {
		ids = append(ids, victim.taskID)
	}
	return ids
}

// preemptible reports whether instances of a definition can be victims. Those with volumes can't run elsewhere.
func preemptible(def *pb.App) bool {
	return def != nil && !def.IsStateful() && !def.GetEveryAgent()
}

// add considers an instance on the agent for a claimant with a priority and fixed ports.
func (e *Eviction) add(c candidate, priority int32, fixed []int32) {
	holdsPort := slices.ContainsFunc(c.ports, func(number int32) bool { return slices.Contains(fixed, number) })
	switch {
	case c.movable && c.stopping:
		e.shortage, e.stopping = e.shortage.minus(c.frees), true
	case !c.movable || c.priority >= priority:
		e.blocked = e.blocked || holdsPort
		return
	case holdsPort:
		e.evict(c)
	default:
		e.candidates = append(e.candidates, c)
	}
	if holdsPort {
		e.ports = append(e.ports, c.ports...)
	}
}

func (e *Eviction) evict(c candidate) {
	e.victims, e.shortage, e.highest = append(e.victims, c), e.shortage.minus(c.frees), max(e.highest, c.priority)
}

// complete selects the victims on an agent. It returns false if they can't make room for the app there.
func (p *Preemption) complete(e *Eviction, spare Vacancy, usesPorts func(host string, named []int32) bool) bool {
	if spare.Excluded {
		return false
	}
	if spare.Offer != nil {
		room := p.placer.Usable(p.claimant, spare.Room)
		taken := func(number int32) bool {
			return !slices.Contains(e.ports, number) && !room.Ports().Contains(values.PortRange(number)) &&
				(!slices.Contains(NamedPorts(p.claimant, spare.Offer), number) || usesPorts(spare.Offer.GetHostname(), []int32{number}))
		}
		if slices.ContainsFunc(p.fixed, taken) || spare.Room.GPUs() > 0 && !p.placer.CanUseGPUAgents(p.claimant) {
			return false
		}
		e.shortage, e.offered = e.shortage.minus(amountsOf(room.Filter(func(r *resources.Resource) bool {
			return resources.Unreserved(r) || r.ReservationRole() == p.claimant.GetRole()
		}))), true
	}
	// If nothing has to stop, the app has declined the agent for another reason than its size.
	return e.selectVictims() && (len(e.victims) > 0 || e.stopping)
}

// selectVictims adds victims until nothing is lacking, and reports whether that is possible.
func (e *Eviction) selectVictims() bool {
	// Instances that are not ready come first among equals, because they serve no requests.
	slices.SortStableFunc(e.candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), values.CountTrue(a.ready)-values.CountTrue(b.ready))
	})
	rest, limit := e.shortage, e.highest
	for _, c := range e.candidates {
		if rest.any() {
			rest, limit = rest.minus(c.frees), max(limit, c.priority)
		}
	}
	if rest.any() {
		return false
	}
	pool := slices.DeleteFunc(e.candidates, func(c candidate) bool { return c.priority > limit })
	required := len(e.victims)
	for e.shortage.any() {
		best := 0
		for n, c := range pool {
			if c.frees.shareOf(e.shortage) > pool[best].frees.shareOf(e.shortage) {
				best = n
			}
		}
		e.evict(pool[best])
		pool = slices.Delete(pool, best, best+1)
	}
	for n := len(e.victims) - 1; n >= required; n-- { // Later victims can make an earlier one unnecessary.
		if without := e.shortage.plus(e.victims[n].frees); !without.any() {
			e.shortage, e.victims = without, slices.Delete(e.victims, n, n+1)
		}
	}
	return true
}
