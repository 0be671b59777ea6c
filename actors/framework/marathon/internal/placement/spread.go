package placement

import (
	"cmp"
	"iter"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
)

// Instances of an app are spread over agents, then over zones, so that a failure affects few of them. This is only a
// preference among the agents that constraints allow: if no better agent has room, an instance runs on a crowded one.

// placementCost measures how undesirable one more instance of an app is on an agent: instances on the agent count
// first, then whether it is away from the app's home, then the instances in the zone, then those on the agent that are about
// to be replaced. Last, an agent that has pulled the images of an update is better than one that hasn't, or
// that has failed to pull them.
type placementCost struct{ agent, away, zone, former, cold int }

func (c placementCost) compare(other placementCost) int {
	return cmp.Or(cmp.Compare(c.agent, other.agent), cmp.Compare(c.away, other.away), cmp.Compare(c.zone, other.zone), cmp.Compare(c.former, other.former), cmp.Compare(c.cold, other.cold))
}

// Spread contains the numbers of instances of an app by location.
type Spread struct {
	demand         Demand
	tally          *Tally
	agents, former map[string]int // by ID
	zones          map[string]int
	least          placementCost // lower bound for all offers
	declined       int           // number of unsuitable offers in this turn
	searched       int           // No better agent is known for up to this number of instances on one agent.
}

// NewSpread begins the placement of a demand's tasks in one turn. Choose counts unsuitable offers in the tally.
func (p *Placer) NewSpread(d Demand, tally *Tally, peers iter.Seq[Peer]) *Spread {
	sp := &Spread{demand: d, tally: tally}
	if p.config.Pack {
		return sp
	}
	sp.agents, sp.former, sp.zones = map[string]int{}, map[string]int{}, map[string]int{}
	for peer := range peers {
		switch {
		case peer.Stale:
			sp.former[peer.AgentID]++
		case peer.Leaving: // Its replacement avoids the agent, but not the zone.
			sp.agents[peer.AgentID]++
		default:
			sp.Add(peer.AgentID, peer.At)
		}
	}
	return sp
}

// Peer is an existing instance of the app that is being placed.
type Peer struct {
	AgentID string
	At      Location
	// Stale means that it has an earlier configuration, and Leaving that it is being moved.
	Stale, Leaving bool
}

// Affinity contains the agents to which the next task is tied.
type Affinity struct {
	// Home is the ID of the agent that the task prefers; it can be empty.
	Home string
	// With HasVolumes, only the agent with the ID VolumeAgent can suit the task.
	VolumeAgent string
	HasVolumes  bool
}

// Add counts a new instance.
func (sp *Spread) Add(agent string, at Location) {
	if sp.agents == nil {
		return
	}
	sp.agents[agent]++
	zone, _ := at.Get(fieldZone)
	sp.zones[zone]++
}

// costOf returns the placementCost of an offer. emptiest is the number of instances in the zone with the fewest.
func (sp *Spread) costOf(one *Offer, home string, emptiest int) placementCost {
	agent := one.Offer.GetAgentId().GetValue()
	away := values.CountTrue(home != "" && home != agent)
	return placementCost{sp.agents[agent], away, sp.zones[one.zone] - emptiest, sp.former[agent], sp.demand.ColdCost(agent)}
}

// judgedOffers is the number of unsuitable offers in a turn after which an app skips those that are too small or lack its named volumes, without
// recording a reason. In a full cluster of 1,000 agents with 100 waiting apps, this makes a turn ten times as fast. Apps
// with volumes need the reason for one certain agent.
const judgedOffers = 20

// Choose returns the best offer for one more instance; nil if none is suitable.
func (p *Placer) Choose(now time.Time, sp *Spread, from *Offers, affinity Affinity) (best *Offer, found Share) {
	emptiest := -1
	for _, zone := range from.zones {
		if n := sp.zones[zone]; emptiest < 0 || n < emptiest {
			emptiest = n
		}
	}
	var least placementCost
	need, pinned := p.NeedsOf(sp.demand.Definition()), sp.demand.Definition().IsStateful()
	cpus, mem := need.CPUs(), need.Mem()
	for _, one := range from.List {
		isHopeless := !pinned && (one.cpus < cpus || one.mem < mem) || affinity.HasVolumes && one.Offer.GetAgentId().GetValue() != affinity.VolumeAgent
		if one.unfit == sp.tally || sp.declined >= judgedOffers && isHopeless {
			continue
		}
		crowded := sp.costOf(one, affinity.Home, emptiest)
		if best != nil && crowded.compare(least) >= 0 {
			continue
		}
		fits, why := p.Fit(now, sp.demand, one)
		if why != Suits {
			sp.tally.Count(now, one.Offer, why)
			one.unfit = sp.tally
			sp.declined++
			continue
		}
		best, found, least = one, fits, crowded
		if crowded.zone == 0 && crowded.compare(sp.least) <= 0 {
			break
		}
	}
	if best != nil {
		sp.least = least
	}
	return best, found
}

// KnowsBetterAgent reports whether the agent that was chosen last has more instances than another one that is not offered now.
func (p *Placer) KnowsBetterAgent(now time.Time, sp *Spread) bool {
	if sp.least.agent <= sp.searched {
		return false
	}
	sp.searched = sp.least.agent
	definition := sp.demand.Definition()
	for id, agent := range p.offered.All() {
		if !agent.at.Equal(now) && sp.agents[id] < sp.least.agent && p.CanRunInRegion(definition, agent.Location) && sp.demand.Allows(agent.Location) {
			return true
		}
	}
	return false
}
