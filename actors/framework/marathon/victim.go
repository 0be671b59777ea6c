package marathon

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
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
	*instance
	priority int32
	frees    amounts
}

// eviction is the way to make room for an instance on one agent.
type eviction struct {
	agent      *agent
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

// preemptible reports whether instances of a definition can be victims. Those with volumes can't run elsewhere.
func preemptible(definition *pb.App) bool {
	return definition != nil && !stateful(definition) && !definition.GetEveryAgent()
}

// chooseVictims returns the best evictions for a number of instances, each on another agent. Other instances of the app
// have already claimed some locations.
func (m *Marathon) chooseVictims(s *framework.Session, d *demand, claimed []location, instances int) (chosen []*eviction) {
	definition := d.definition()
	var fixed []int32
	for _, p := range portsOf(definition) {
		if p.published && p.fixed != 0 {
			fixed = append(fixed, p.fixed)
		}
	}
	possible := slices.DeleteFunc(m.findCandidates(d, fixed), func(e *eviction) bool { return !m.completeEviction(e, d, fixed) })
	slices.SortStableFunc(possible, func(a, b *eviction) int {
		return cmp.Or(cmp.Compare(a.highest, b.highest), cmp.Compare(len(a.victims), len(b.victims)), countTrue(b.offered)-countTrue(a.offered))
	})
	constraints, others := constraintsOf(definition), append(claimed, d.locations()...)
	for _, e := range possible {
		at := e.agent.location
		offer := cmp.Or(m.preemption.spare.Get(e.agent.id.GetValue()).offer, &mesos.Offer{AgentId: e.agent.id})
		if !m.fitsVolumes(definition, offer) || !m.selectsRegion(constraints, at) || m.isOutdated(s, d, offer) || m.lacksNetwork(d, offer) ||
			inMaintenance(offer, s.Now(), m.config.Draining) || !allowedBy(constraints, at, others, int(definition.GetInstances())) {
			continue
		}
		if chosen, others = append(chosen, e), append(others, at); len(chosen) == instances {
			break
		}
	}
	return chosen
}

// findCandidates groups the instances that could be stopped for an app by agent. The app needs the fixed ports.
func (m *Marathon) findCandidates(claimant *demand, fixed []int32) (all []*eviction) {
	definition := claimant.definition()
	need, accepted := amountsOf(m.needsOf(definition)), m.accepted(definition)
	for _, volume := range persistentVolumes(definition) {
		need = need.plus(amountsOf(resources.New(scalar("disk", float64(volume.GetPersistent().GetSize())))))
	}
	byAgent := make(map[string]*eviction, len(m.agents))
	for _, a := range m.apps {
		var made *origin
		var frees amounts
		var movable bool
		for _, i := range a.instances {
			if i.state == mesos.TaskState_TASK_UNREACHABLE {
				continue
			}
			if i.made != made {
				own := a.at(i.made.version)
				made, frees = i.made, amountsOf(m.needsOf(own))
				// An app that accepts only reserved resources can't use those of another role.
				movable = preemptible(own) && (len(accepted) == 0 || slices.Contains(accepted, resources.AnyRole) || slices.Contains(accepted, made.role))
			}
			e := byAgent[i.agent.id.GetValue()]
			if e == nil {
				e = &eviction{agent: i.agent, shortage: need, highest: -maxPriority - 1}
				byAgent[i.agent.id.GetValue()], all = e, append(all, e)
			}
			// The agent of a leaving instance is usually deactivated.
			e.blocked = e.blocked || i.record.GetLeaving() != nil || frees[gpuAmount] > 0 && !m.canUseGPUAgents(definition)
			e.add(candidate{i, a.priority(), frees}, movable, claimant.priority(), fixed)
		}
	}
	return all
}

// add considers an instance on the agent for a claimant with a priority and fixed ports.
func (e *eviction) add(c candidate, movable bool, priority int32, fixed []int32) {
	holdsPort := slices.ContainsFunc(c.ports, func(number int32) bool { return slices.Contains(fixed, number) })
	switch {
	case movable && c.record.GetKilling():
		e.shortage, e.stopping = e.shortage.minus(c.frees), true
	case !movable || c.priority >= priority:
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

func (e *eviction) evict(c candidate) {
	e.victims, e.shortage, e.highest = append(e.victims, c), e.shortage.minus(c.frees), max(e.highest, c.priority)
}

// completeEviction selects the victims on an agent. It returns false if they can't make room for the app there.
func (m *Marathon) completeEviction(e *eviction, d *demand, fixed []int32) bool {
	id, definition := e.agent.id.GetValue(), d.definition()
	if c := m.preemption.claims.Get(id); e.blocked || c != nil && (!c.used || c.freed.IsZero()) || m.isClaimed(id, d) ||
		d.coverage() != nil && !d.coverage().uncovered.Has(id) {
		return false
	}
	if spare := m.preemption.spare.Get(id); spare.offer != nil {
		room := m.usable(definition, spare.room)
		taken := func(number int32) bool {
			return !slices.Contains(e.ports, number) && !room.Ports().Contains(only(number)) &&
				(!slices.Contains(namedPorts(definition, spare.offer), number) || m.usesPorts(spare.offer.GetHostname(), []int32{number}))
		}
		if slices.ContainsFunc(fixed, taken) || spare.room.GPUs() > 0 && !m.canUseGPUAgents(definition) {
			return false
		}
		e.shortage, e.offered = e.shortage.minus(amountsOf(room.Filter(func(r *resources.Resource) bool {
			return resources.Unreserved(r) || r.ReservationRole() == definition.GetRole()
		}))), true
	}
	// If nothing has to stop, the app has declined the agent for another reason than its size.
	return e.selectVictims() && (len(e.victims) > 0 || e.stopping)
}

// selectVictims adds victims until nothing is lacking, and reports whether that is possible.
func (e *eviction) selectVictims() bool {
	// Instances that are not ready come first among equals, because they serve no requests.
	slices.SortStableFunc(e.candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), countTrue(a.ready())-countTrue(b.ready()))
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
