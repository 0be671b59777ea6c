package allocator

import (
	"github.com/troupe-project/troupe/actors"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
)

// A quota limits the sum of a role's offers, so the first agent can use it up although a gang needs a part of several agents. The
// master then names these parts. Until it withdraws them, the client is offered each of them once, and nothing else.

// setPortions replaces the portions of a framework by the requests in a call, whose resources are allocated to their role.
func (al *Allocator) setPortions(ctx actors.Context, call *schedulerv1.Call) {
	f := al.frameworks[call.GetFrameworkId().GetValue()]
	if f == nil {
		return
	}
	for _, c := range f.clients {
		c.portions = nil
		for _, request := range call.GetRequest().GetRequests() {
			if own := resources.New(request.Resources...).Filter(resources.AllocatedTo(c.role.name)); !own.IsEmpty() {
				if c.portions == nil {
					c.portions = map[string]resources.Quantities{}
				}
				id := request.GetAgentId().GetValue()
				c.portions[id] = c.portions[id].Add(own.Quantities())
			}
		}
	}
	al.quotasChanged = true
	al.requestRun(ctx)
}

// keepPortion reduces an offer to the client's portion of the agent, or to nothing unless all of that is free.
func (al *Allocator) keepPortion(p *proposal) {
	if len(p.client.portions) == 0 {
		return
	}
	portion, free := p.client.portions[p.agent.id], p.offer.all.Filter(isCharged)
	if p.offer, p.narrowed = nothing, true; !portion.IsEmpty() && free.ContainsQuantities(portion) {
		p.offer = al.bundles.of(free.Shrink(portion))
	}
}

// usePortion records an offer.
func (c *client) usePortion(a *agent, offered *bundle) {
	if len(c.portions) > 0 {
		c.portions[a.id] = c.portions[a.id].Subtract(offered.all.Quantities())
	}
}
