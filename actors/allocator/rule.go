package allocator

import (
	"fmt"
	"strings"
	"time"

	"github.com/troupe-project/troupe/messages/resources"
)

// proposal is an offer under construction: resources of an agent for a client.
type proposal struct {
	agent  *agent
	client *client
	// offer contains the remaining resources. It begins with all that are free for the role, and rules can reduce it.
	offer *bundle

	// guaranteed is set in the first stage, in which only resources for the role's guarantee are offered. required
	// contains the resources that must remain free for all guarantees.
	guaranteed bool
	required   vector
	// narrowed means that a quota reduced the offer, so the result may be different next time.
	narrowed bool
}

// rule is a reason not to make an offer. Allocation runs and explanations use the same rules, so they can't differ.
type rule struct {
	name string
	// stops reports whether the rule rejects the proposal. It can also reduce the offer.
	stops func(al *Allocator, p *proposal) bool
	// why describes the reason in a sentence, after stops returned true.
	why func(al *Allocator, p *proposal) string
}

// agentRules reject an agent for all clients.
var agentRules = []rule{
	{"agent_inactive", func(_ *Allocator, p *proposal) bool { return !p.agent.active },
		func(*Allocator, *proposal) string { return "the agent is deactivated or disconnected" }},
	{"whitelist", func(_ *Allocator, p *proposal) bool { return !p.agent.whitelisted },
		func(_ *Allocator, p *proposal) string {
			return "host " + p.agent.info.GetHostname() + " is not on the whitelist"
		}},
	{"nothing_free", func(_ *Allocator, p *proposal) bool { return p.agent.free.isEmpty() },
		func(*Allocator, *proposal) string { return "all resources of the agent are offered or in use" }},
}

// clientRules reject a client for all agents.
var clientRules = []rule{
	{"inactive", func(_ *Allocator, p *proposal) bool { return !p.client.framework.active || !p.client.framework.known },
		func(*Allocator, *proposal) string { return "the framework is disconnected" }},
	{"unsubscribed", func(_ *Allocator, p *proposal) bool { return !p.client.subscribed },
		func(*Allocator, *proposal) string { return "the framework is not subscribed to the role" }},
	{"suppressed", func(_ *Allocator, p *proposal) bool { return p.client.suppressed },
		func(*Allocator, *proposal) string { return "the framework has suppressed offers for the role" }},
}

// offerRules reject an agent for a client, or reduce the offer.
var offerRules = []rule{
	{"reserved", func(_ *Allocator, p *proposal) bool { return p.offer.isEmpty() },
		func(_ *Allocator, p *proposal) string {
			return "the free resources are reserved for other roles, or were offered to other frameworks in this run"
		}},
	filterRule,
	{"constraint", func(_ *Allocator, p *proposal) bool { return !p.client.constraint.admits(p.agent.info) },
		func(*Allocator, *proposal) string { return "the agent doesn't meet the framework's offer constraints" }},
	{"min_allocatable", belowMinimum, whyMinimum},
	{"gpu", func(al *Allocator, p *proposal) bool {
		return al.filterGPU && p.agent.gpu && !p.client.framework.capabilities.gpu
	}, func(*Allocator, *proposal) string {
		return "the agent has GPUs, but the framework doesn't have the capability GPU_RESOURCES"
	}},
	{"region", func(_ *Allocator, p *proposal) bool {
		return p.agent.remote && !p.client.framework.capabilities.regionAware
	}, func(*Allocator, *proposal) string {
		return "the agent is in a different region than the master, but the framework doesn't have the capability REGION_AWARE"
	}},
	{"multi_role", func(_ *Allocator, p *proposal) bool {
		return p.client.framework.capabilities.multiRole && !p.agent.multiRole
	}, func(*Allocator, *proposal) string {
		return "the framework has the capability MULTI_ROLE, but the agent doesn't"
	}},
	{"hierarchical_role", func(_ *Allocator, p *proposal) bool {
		return !p.agent.hierarchicalRoles && strings.Contains(p.client.role.name, "/")
	}, func(*Allocator, *proposal) string { return "the agent doesn't support hierarchical roles" }},
	{"capability", stripUnsupported, func(*Allocator, *proposal) string {
		return "the free resources are shared, revocable or have a refined reservation, which the framework doesn't support"
	}},
	{"quota", func(al *Allocator, p *proposal) bool {
		al.keepPortion(p)
		al.keepQuota(p)
		return p.narrowed && (p.offer.isEmpty() || belowMinimum(al, p))
	}, func(_ *Allocator, p *proposal) string {
		return "the limits of role " + p.client.limitingRole().name + ", or the guarantees of other roles, leave nothing to offer"
	}},
	filterRule,
}

// filterRule is evaluated first for all resources that are free for the role, because a filter for them also covers
// every part, and this is the most frequent refusal. It is evaluated again for the reduced offer.
var filterRule = rule{"filter", func(_ *Allocator, p *proposal) bool { return p.agent.filters.blocks(p.client, p.offer) != nil },
	func(_ *Allocator, p *proposal) string {
		f := p.agent.filters.blocks(p.client, p.offer)
		return fmt.Sprintf("the framework declined %s until %s", f.what.all, time.Unix(0, f.until).UTC().Format(time.RFC3339))
	}}

// stoppedBy returns the first rule that rejects the proposal, or nil.
func stoppedBy(rules []rule, al *Allocator, p *proposal) *rule {
	for i := range rules {
		if rules[i].stops(al, p) {
			return &rules[i]
		}
	}
	return nil
}

func belowMinimum(_ *Allocator, p *proposal) bool {
	for _, set := range p.client.minimum {
		if p.offer.all.ContainsQuantities(set) {
			return false
		}
	}
	return len(p.client.minimum) > 0
}

func whyMinimum(_ *Allocator, p *proposal) string {
	return fmt.Sprintf("%s is below the minimum of %s", p.offer.all, strings.Join(p.client.minimums(), " or "))
}

func (c *client) minimums() []string {
	sets := make([]string, len(c.minimum))
	for i, set := range c.minimum {
		sets[i] = set.String()
	}
	return sets
}

// amounts returns the resources in the rule's description of the reason.
func (r *rule) amounts(p *proposal) []string {
	switch r.name {
	case filterRule.name:
		return []string{p.agent.filters.blocks(p.client, p.offer).what.all.String()}
	case "min_allocatable":
		return append([]string{p.offer.all.String()}, p.client.minimums()...)
	}
	return nil
}

// stripUnsupported removes resources that the framework doesn't support, and rejects the proposal if too little
// remains.
func stripUnsupported(al *Allocator, p *proposal) bool {
	if p.offer.special == nil {
		return false
	}
	s, can := p.offer.special, p.client.framework.capabilities
	if (len(s.shared) == 0 || can.shared) && (!s.revocable || can.revocable) && (!s.refined || can.refinement) && !can.confined {
		return false
	}
	p.offer = p.offer.filter(al.bundles, func(r *resources.Resource) bool {
		return (can.shared || !resources.Shared(r)) && (can.revocable || !resources.Revocable(r)) &&
			(can.refinement || !resources.Refined(r)) && !(can.confined && (resources.DynamicallyReserved(r) || resources.PersistentVolumes(r)))
	})
	return p.offer.isEmpty() || belowMinimum(al, p)
}
