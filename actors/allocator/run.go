package allocator

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/resources"
)

// run is an allocation run.
type run struct {
	al     *Allocator
	agents []*agent
	// frameworks contains the frameworks with offers, in the order of their first offer.
	frameworks []*framework
	offers     int
	// required contains the resources that must remain free for guarantees. guaranteeing is set in the first stage.
	required     vector
	guaranteeing bool
	// demoted is set while the demoted frameworks are served, and postponed if one of them was skipped before.
	demoted, postponed bool
	proposal           proposal
}

// pendingOffer is an offer of the current run.
type pendingOffer struct {
	agent  *agent
	client *client
	bundle *bundle
	number uint32 `image:"-"` // of the agent, which is no longer in the CPU cache when the run ends
}

// requestRun schedules a run over all agents. Requests within a short time are combined.
func (al *Allocator) requestRun(ctx actors.Context) {
	al.allDue = true
	al.scheduleRun(ctx)
}

// requestRunFor schedules a run for the agent and others that have changed.
func (al *Allocator) requestRunFor(ctx actors.Context, a *agent) {
	al.addDue(a)
	al.scheduleRun(ctx)
}

func (al *Allocator) addDue(a *agent) {
	if !a.due {
		a.due = true
		al.due = append(al.due, a)
	}
}

func (al *Allocator) scheduleRun(ctx actors.Context) {
	if !al.runScheduled {
		al.runScheduled = true
		ctx.After(0, &local.AllocationDue{})
	}
}

func (al *Allocator) allocationDue(ctx actors.Context, msg *local.AllocationDue) {
	switch {
	case msg.GetReturned():
		al.offerReturns(ctx, msg)
		return
	case msg.GetInterval():
		ctx.After(al.interval, msg)
		al.allDue = true
	default:
		al.runScheduled = false
	}
	if al.recovery != nil {
		return // due agents remain due
	}
	al.allocate(ctx)
	al.makeInverseOffers(ctx)
}

// allocate creates offers, and returns their number.
func (al *Allocator) allocate(ctx actors.Context) int {
	ctx.Count("allocator/mesos/allocation_runs", 1)
	al.expireFilters(al.readClock(ctx))
	if al.root.active == 0 {
		return 0 // no client wants offers; dirty and due agents remain so
	}
	agents := al.candidates()
	if len(agents) == 0 {
		return 0
	}
	r := &run{al: al, agents: agents, required: al.requiredHeadroom()}
	r.serveStages()
	if r.postponed {
		r.demoted = true
		r.serveStages()
	}
	for _, a := range agents {
		a.offeredShared, a.offered = nil, false
	}
	if r.offers > 0 {
		ctx.Send(al.master, r.outcome())
	}
	return r.offers
}

// candidates returns the agents to consider, in random order: those that have changed and have free resources that not
// all clients have refused. A run would offer nothing of the others.
func (al *Allocator) candidates() []*agent {
	from, all := al.due, false
	for _, a := range al.due {
		a.due = false
	}
	al.due = nil
	if al.allDue {
		if al.quotasChanged {
			al.markWithheldDirty()
		}
		from = al.dirty
		if all = al.allDirty; all {
			from = al.agents
		}
		al.allDirty, al.allDue, al.dirty = false, false, nil
	}
	candidates := make([]*agent, 0, len(from))
	var p proposal
	for i, a := range from {
		if i%readTogether == 0 {
			read(from[i:min(i+readTogether, len(from))])
		}
		if a.place < 0 || !(all || a.dirty) {
			continue
		}
		a.dirty = false
		p.agent = a
		if stoppedBy(agentRules, al, &p) != nil {
			continue
		}
		al.rememberFiltered(a)
		if !al.active.within(a.refused.now.clients) {
			candidates = append(candidates, a)
		}
	}
	return candidates
}

// markWithheldDirty marks the agents on which a quota prevented an allocation, because this may have changed.
func (al *Allocator) markWithheldDirty() {
	for _, a := range al.withheld {
		a.withheld = false
		al.markDirty(a)
	}
	al.withheld, al.quotasChanged = al.withheld[:0], false
}

func (al *Allocator) someGuaranteeUnmet() bool {
	return slices.ContainsFunc(al.quotaRoles, func(r *role) bool {
		return r.active > 0 && r.lacksGuarantee()
	})
}

// serveStages creates offers for unsatisfied guarantees, and then by fair share.
func (r *run) serveStages() {
	if r.al.someGuaranteeUnmet() {
		r.guaranteeing = true
		r.serveAgents()
		r.guaranteeing = false
	}
	r.serveAgents()
}

// serveAgents processes all agents once, in random order, so that no agent is always last.
func (r *run) serveAgents() {
	r.al.dice.Shuffle(len(r.agents), func(i, j int) { r.agents[i], r.agents[j] = r.agents[j], r.agents[i] })
	for together := range slices.Chunk(r.agents, readTogether) {
		read(together)
		readHoldings(together)
		for _, a := range together {
			if !a.free.isEmpty() {
				r.serveRoles(r.al.root, a)
			}
		}
	}
}

// readTogether is the number of agents that are loaded into the CPU cache together. The agents are in random order and
// not cached, and loading them one by one takes a sixth of a run with 100,000 agents.
const readTogether = 16

// read accesses all parts of the agents that the following steps need. Its result has no meaning; inlining would remove
// the accesses.
//
//go:noinline
func read(agents []*agent) (sum int) {
	for _, a := range agents {
		sum += a.place + len(a.holdings) + len(a.refused.before.clients)
		if a.offered {
			sum++
		}
	}
	return sum
}

// readHoldings is like read, for the lists to which offers are added.
//
//go:noinline
func readHoldings(agents []*agent) (sum int) {
	for _, a := range agents {
		if n := len(a.holdings); n > 0 && a.holdings[n-1].client != nil {
			sum++
		}
	}
	return sum
}

// serveRoles offers the free resources of the agent to the roles below parent, in their order, and reports whether
// anything was offered. The order is updated after all roles were considered.
func (r *run) serveRoles(parent *role, a *agent) bool {
	var room [8]int
	served := room[:0]
	claims := r.al.rolesInOrder(parent)
	for i, c := range claims {
		if a.free.isEmpty() {
			break
		}
		if c.own {
			if r.serveFrameworks(c.role, a) {
				served = append(served, i)
			}
		} else if r.serveRoles(c.role, a) {
			served = append(served, i)
		}
	}
	if !r.al.randomRoles {
		r.al.sorter.reorder(&parent.roles, served)
	}
	return len(served) > 0
}

// serveFrameworks does the same for the role's own frameworks.
func (r *run) serveFrameworks(role *role, a *agent) bool {
	if r.guaranteeing && !role.lacksGuarantee() {
		return false
	}
	var room [8]int
	served := room[:0]
	p := &r.proposal
	*p = proposal{agent: a, guaranteed: r.guaranteeing, required: r.required}
	available := r.al.available(a, role)
	for i, claim := range r.al.frameworksInOrder(role) {
		if a.refused.now.clients.has(claim.client.index) {
			continue
		}
		if claim.client.framework.demoted != r.demoted {
			r.postponed = true
			continue
		}
		p.client, p.offer, p.narrowed = claim.client, available, false
		if !r.serve(p) {
			continue
		}
		served = append(served, i)
		if a.free.isEmpty() || (r.guaranteeing && !role.lacksGuarantee()) {
			break
		}
		available = r.al.available(a, role)
	}
	if !r.al.randomFrameworks {
		r.al.sorter.reorder(&role.frameworks, served)
	}
	return len(served) > 0
}

// serve creates an offer unless a rule rejects it, and reports whether it did.
func (r *run) serve(p *proposal) bool {
	stop := stoppedBy(offerRules, r.al, p)
	switch {
	case p.narrowed:
		r.al.withhold(p.agent)
	case stop != nil && p.agent.offeredShared == nil:
		p.agent.refused.now.clients.set(p.client.index)
		p.client.remembered = true
	}
	if stop == nil {
		r.offer(p)
	}
	return stop == nil
}

// available returns the resources of the agent that may be offered to the role. Shared resources are offered once per
// run.
func (al *Allocator) available(a *agent, r *role) *bundle {
	available := a.free.allocatableTo(al.bundles, r.name)
	if a.offeredShared != nil {
		return available.minus(al.bundles, a.offeredShared)
	}
	return available
}

func (al *Allocator) withhold(a *agent) {
	if !a.withheld {
		a.withheld = true
		al.withheld = append(al.withheld, a)
	}
}

// offer records the offer and removes its resources from the free ones.
func (r *run) offer(p *proposal) {
	al, a, c, b := r.al, p.agent, p.client, p.offer
	top := c.role.top()
	top.addUnmet(&r.required, -1)
	al.hold(a, c, b)
	c.usePortion(a, b)
	top.addUnmet(&r.required, 1)
	c.count++
	c.role.own.count++
	for at := c.role; at != nil; at = at.parent {
		at.subtree.count++
	}
	if len(b.traits().shared) > 0 {
		shared := b.filter(al.bundles, resources.Shared)
		if a.offeredShared != nil {
			shared = a.offeredShared.plus(al.bundles, shared)
		}
		a.offeredShared = shared
	}
	a.refused.offering(a.free)
	al.setFree(a, a.free.minus(al.bundles, b.unshared(al.bundles)))

	f := c.framework
	if a.offered && r.mergeIntoPending(f, a, c, b) {
		return
	}
	if len(f.offered) == 0 {
		r.frameworks = append(r.frameworks, f)
	}
	f.offered = append(f.offered, pendingOffer{agent: a, client: c, bundle: b, number: a.number})
	r.offers++
	a.offered = true
}

// mergeIntoPending adds resources to an offer of the first stage, because a run creates only one offer for an agent and
// role.
func (r *run) mergeIntoPending(f *framework, a *agent, c *client, b *bundle) bool {
	for i := len(f.offered) - 1; i >= 0; i-- {
		if p := &f.offered[i]; p.agent == a && p.client == c {
			p.bundle = p.bundle.plus(r.al.bundles, b)
			return true
		}
	}
	return false
}

// outcome returns the message with the result of the run.
func (r *run) outcome() *local.ResourcesAllocated {
	msg := &local.ResourcesAllocated{Allocations: make([]*local.FrameworkAllocation, len(r.frameworks))}
	for i, f := range r.frameworks {
		msg.Allocations[i] = &local.FrameworkAllocation{FrameworkId: f.proto, Allotment: f.allotment()}
		clear(f.offered)
		f.offered = f.offered[:0]
	}
	return msg
}

// allotment returns the framework's offers of the current run.
func (f *framework) allotment() *local.AssignedResources {
	agents, which := make([]uint32, len(f.offered)), make([]uint32, len(f.offered))
	var parcels []*local.RoleResources
	var firsts []*pendingOffer // the first offer with each parcel
	for i := range f.offered {
		p := &f.offered[i]
		agents[i] = p.number
		// Similar agents have the same parcels for each role of the framework. Others have their own.
		recent := max(len(parcels)-recentParcels, 0)
		at := recent + slices.IndexFunc(firsts[recent:], p.hasSameParcel)
		if at < recent {
			at = len(parcels)
			parcels, firsts = append(parcels, p.bundle.allocated(p.client.role)), append(firsts, p)
		}
		which[i] = uint32(at)
	}
	if len(parcels) == 1 {
		which = nil
	}
	return &local.AssignedResources{Agents: agents, ParcelOf: which, Parcels: parcels}
}

// hasSameParcel compares the contents of two offers. Whether equal bundles are the same object depends on caches, which differ in a replay.
func (p *pendingOffer) hasSameParcel(other *pendingOffer) bool {
	a, b := p.bundle, other.bundle
	return p.client == other.client && (a == b || a.fingerprint == b.fingerprint && a.equals(b) && !a.all.Any(isParticular))
}

// recentParcels is the number of recent parcels that are searched for an equal one.
const recentParcels = 8

// Returned resources are immediately offered again, in a run over their agents. The run is followed by a pause that is
// proportional to the number of its offers, and resources that return in the meantime are offered together. With little
// activity, nothing waits. With much activity, offers are created in batches. Frameworks that decline everything
// receive at most 10,000 offers per second between two runs over all agents.
const (
	pauseAfterRun   = 2 * time.Millisecond
	pauseAfterOffer = 100 * time.Microsecond
)

// requestRunForReturn requests a run for an agent with returned resources.
func (al *Allocator) requestRunForReturn(ctx actors.Context, a *agent) {
	al.addDue(a)
	if !al.returning {
		al.returning = true
		ctx.After(0, &local.AllocationDue{Returned: true})
	}
}

// offerReturns offers the resources that were returned since the last run, and stops when there are none.
func (al *Allocator) offerReturns(ctx actors.Context, msg *local.AllocationDue) {
	if len(al.due) == 0 || al.recovery != nil || al.root.active == 0 {
		al.returning = false // Due agents remain due. A client that becomes interested requests a run.
		return
	}
	offers := al.allocate(ctx)
	ctx.After(pauseAfterRun+time.Duration(offers)*pauseAfterOffer, msg)
}
