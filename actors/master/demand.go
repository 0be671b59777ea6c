package master

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/demands"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
)

// A framework names the tasks for which it finds no room. The master chooses agents for them (demand_plan.go), and doesn't offer
// their room to preemptible frameworks. Other frameworks are never restricted, so demands have no effect without a preemptible one.
//
// Nothing is stored: frameworks repeat their demands. Times are counted in reviews, so changes of the clock don't affect them.

const (
	reviewInterval = time.Second
	// If a demand leaves free room unused for unusedLimit, the agent doesn't suit it for a reason that the master doesn't know.
	// The demand then avoids the agent for avoidTime, or for requeueTime if it stops no tasks.
	unusedLimit = 10 * time.Second
	avoidTime   = 10 * time.Minute
	requeueTime = time.Minute
)

// demand is a framework's demand with the room that is kept for it.
type demand struct {
	demands.Demand
	framework string
	// queued means that its framework is preemptible.
	queued bool
	// since and renewed are values of demandBook.clock.
	since, renewed time.Duration
	// agents contains the ID of the agent for each task, sorted.
	agents []string
	// ready means that the room on the agents is free, and unused is for how long it has been.
	ready  bool
	unused time.Duration
	// unsuitable contains the times until which agents are avoided.
	unsuitable map[string]time.Duration
	// overLimit and overHeadroom mean that it has lacked quota, which preemptible frameworks could take back on any agent.
	overLimit, overHeadroom bool
}

type demandKey struct{ framework, name string }

// demandBook contains the demands of all frameworks, oldest first.
type demandBook struct {
	all   ordered.Map[demandKey, *demand]
	clock time.Duration
	timer actors.Timer
	// kept contains the first demand that has room on an agent, by agent ID.
	kept map[string]*demand
	// hasRest marks the kept agents that had room for further tasks at the last review, while their queued demand was waiting. That can
	// take hours, so the rest is offered, in one offer at a time. A rest that appears between reviews may mean that the demand is ready.
	hasRest map[string]bool
	// keptRoles contains the top-level roles whose quota is kept for a demand. The empty name stands for all.
	keptRoles map[string]bool
	// portioned is the demand whose portions the allocator has; it can be nil.
	portioned *demand
	// quotas are those in effect. No task is stopped because of a change that is still being stored, and may be lost.
	quotas []*quotav1.QuotaConfig
	// reviewed contains the IDs of the confined frameworks that have caused a review in this interval. Each gets only one, because
	// a review reads all tasks.
	reviewed []string
}

func (b *demandBook) quotaOf(role string) *quotav1.QuotaConfig {
	return ordered.First(b.quotas, func(quota *quotav1.QuotaConfig) bool { return quota.GetRole() == role })
}

func (f *framework) isPreemptible() bool {
	return demands.Label(f.info.Labels, demands.PreemptibleLabel) == "true"
}

// setDemands replaces the demands of a framework.
func (m *Master) setDemands(ctx actors.Context, f *framework, list []demands.Demand) answer {
	if f.isConfined() && f.isPreemptible() { // Only one such demand collects room at a time, so it would delay those of other groups.
		return refused(statusForbidden, "Not authorized: a confined framework can't have demands while it is preemptible")
	} else if f.isConfined() {
		list = list[:min(len(list), 1)]
	}
	book := &m.demands
	for key := range book.all.All() {
		if key.framework == f.id && !slices.ContainsFunc(list, func(d demands.Demand) bool { return d.Name == key.name }) {
			book.all.Delete(key)
		}
	}
	for _, given := range list {
		if given.Role == "" && len(f.roles) > 0 {
			given.Role = f.roles[0]
		}
		key := demandKey{f.id, given.Name}
		d := book.all.Get(key)
		if d == nil {
			d = &demand{framework: f.id, since: book.clock, unsuitable: map[string]time.Duration{}}
			book.all.Set(key, d)
		}
		if given.Tasks != d.Tasks {
			d.unused = 0
		}
		d.Demand, d.queued, d.renewed = given, f.isPreemptible(), book.clock
	}
	if slices.Contains(book.reviewed, f.id) {
		return accepted
	}
	if m.reviewDemands(ctx, f); f.isConfined() && book.timer != 0 {
		book.reviewed = append(book.reviewed, f.id)
	}
	return accepted
}

// demandsDue lets time pass for the demands.
func (m *Master) demandsDue(ctx actors.Context) {
	book := &m.demands
	book.timer, book.clock, book.reviewed = 0, book.clock+reviewInterval, nil
	for d := range book.all.Values() {
		if d.unused += reviewInterval; !d.ready {
			d.unused = 0
		}
		if d.unused < unusedLimit {
			continue
		}
		for _, id := range d.agents {
			if d.unsuitable[id] = book.clock + avoidTime; d.queued {
				d.unsuitable[id] = book.clock + requeueTime
			}
		}
		d.unused = 0
	}
	m.reviewDemands(ctx, nil)
}

// reviewDemands chooses the agents of all demands. Tasks are stopped only for those of reporter, which can be nil: the others may
// have launched their tasks since their last report.
func (m *Master) reviewDemands(ctx actors.Context, reporter *framework) {
	book := &m.demands
	defer m.reviveIfReleased(ctx, book.kept)
	book.kept, book.hasRest, book.keptRoles = map[string]*demand{}, map[string]bool{}, map[string]bool{}
	for key, d := range book.all.All() {
		if f := m.frameworks.Get(d.framework); f == nil || !f.connected() || !f.hasRole(d.Role) || book.clock-d.renewed > demands.Lease {
			book.all.Delete(key)
		}
	}
	if book.all.Len() == 0 {
		m.portion(ctx, nil)
		return
	}
	if book.timer == 0 {
		book.timer = ctx.After(reviewInterval, &local.DeadlineDue{})
	}
	p := m.newRoomPlan(ctx.Now())
	for d := range book.all.Values() {
		if !d.queued {
			agents, ready := p.makeRoom(ctx, d, reporter != nil && reporter.id == d.framework)
			m.keepRoom(ctx, d, agents, ready)
		}
	}
	// Only one queued demand collects room at a time. Two could wait for each other, and would leave more resources idle.
	var collecting *demand
	for d := range book.all.Values() {
		if d.queued && collecting != nil {
			m.keepRoom(ctx, d, nil, false)
		} else if d.queued {
			agents, ready := p.collectRoom(d)
			if m.keepRoom(ctx, d, agents, ready); len(agents) > 0 {
				collecting = d
			}
		}
	}
	m.portion(ctx, collecting)
}

// reviveIfReleased removes the filters of preemptible frameworks if a queued demand no longer has one of its former agents. They may
// have declined the rest of that agent, which has also filtered the room that they didn't see.
func (m *Master) reviveIfReleased(ctx actors.Context, former map[string]*demand) {
	released := false
	for id, d := range former { // any order: the result is a disjunction
		released = released || d.queued && m.demands.kept[id] != d
	}
	for f := range m.frameworks.Values() {
		if !released || !f.isPreemptible() || !f.getsOffers() {
			continue
		}
		if roles := slices.DeleteFunc(slices.Clone(f.roles), func(role string) bool { return containsRole(f.suppressed, role) }); len(roles) > 0 {
			ctx.Send(m.allocator, &local.ReviveOffers{FrameworkId: f.frameworkID, Roles: roles})
		}
	}
}

// portion makes the allocator offer exactly the room of a gang when it is free, if a quota could cut the offers differently. d can
// be nil.
func (m *Master) portion(ctx actors.Context, d *demand) {
	if d != nil && (!d.ready || d.Tasks == 1 || len(m.demands.quotas) == 0) {
		d = nil
	}
	former := m.demands.portioned
	if d == former {
		return
	}
	send := func(id string, requests []*mesos.Request) {
		ctx.Send(m.allocator, &schedulerv1.Call{
			Type: schedulerv1.Call_REQUEST.Enum(), FrameworkId: &mesos.FrameworkID{Value: &id}, Request: &schedulerv1.Call_Request{Requests: requests},
		})
	}
	if m.demands.portioned = d; former != nil {
		send(former.framework, nil)
	}
	if d == nil {
		return
	}
	var requests []*mesos.Request
	for _, id := range d.agents {
		requests = append(requests, &mesos.Request{AgentId: m.agents.Get(id).agentID, Resources: d.Resources.Allocate(d.Role).Protos()})
	}
	send(d.framework, requests)
	for _, o := range m.frameworks.Get(d.framework).outstandingOffers() {
		if offers.Parcel(o.batch.given, o.place).GetAllocationInfo().GetRole() == d.Role {
			m.rescind(ctx, o)
		}
	}
}

// keepRoom assigns agents to a demand, and rescinds the offers that could take its room.
func (m *Master) keepRoom(ctx actors.Context, d *demand, agents []string, ready bool) {
	book, f := &m.demands, m.frameworks.Get(d.framework)
	ready = ready && len(agents) > 0
	if ready && !d.ready && !containsRole(f.suppressed, d.Role) { // The room may be behind filters.
		ctx.Send(m.allocator, &local.ReviveOffers{FrameworkId: f.frameworkID, Roles: []string{d.Role}})
	}
	if !slices.Equal(agents, d.agents) {
		if d.unused = 0; book.portioned == d {
			m.portion(ctx, nil)
		}
	}
	d.agents, d.ready = agents, ready
	if len(agents) > 0 && d.overHeadroom {
		book.keptRoles[""] = true
	} else if len(agents) > 0 && d.overLimit {
		book.keptRoles[topLevelOf(d.Role)] = true
	}
	for _, id := range slices.Compact(slices.Clone(agents)) {
		a := m.agents.Get(id)
		if book.kept[id] == nil {
			book.kept[id], book.hasRest[id] = d, d.queued && !ready && d.restOn(a).allowsTask()
		}
		for _, o := range slices.Clone(a.offers) {
			others := slices.DeleteFunc(slices.Clone(a.offers), func(other offer) bool { return other == o })
			if shown := offers.Parcel(o.batch.shown, o.place); m.partFor(o.batch.framework, a, shown, others) != shown {
				m.rescind(ctx, o)
			}
		}
	}
}

// partFor returns the part of a parcel that a framework may get next to the other offers of an agent: the parcel itself, a smaller one,
// or nil. A queued demand doesn't get its own room before all of it is free, because its framework would fill it with smaller tasks.
func (m *Master) partFor(f *framework, a *agent, parcel *local.RoleResources, others []offer) *local.RoleResources {
	book := &m.demands
	if len(book.kept)+len(book.keptRoles) == 0 || !f.isPreemptible() {
		return parcel
	}
	switch d, role := book.kept[a.id], parcel.GetAllocationInfo().GetRole(); {
	case d != nil && d.ready && d.framework == f.id && d.Role == role:
		return parcel
	case book.keptRoles[""] || book.keptRoles[topLevelOf(role)]:
		return nil
	case d == nil:
		return parcel
	case book.hasRest[a.id] && !slices.ContainsFunc(others, func(o offer) bool { return o.batch.framework.isPreemptible() }):
		return d.restOn(a).limit(parcel)
	}
	return nil
}

// restOn returns the unused amounts of an agent that the demand doesn't need.
func (d *demand) restOn(a *agent) amounts {
	rest, need := a.unusedAmounts(), amountsOf(d.Resources.Protos())
	for _, id := range d.agents {
		if id == a.id {
			rest = rest.plus(need, -1)
		}
	}
	return rest
}
