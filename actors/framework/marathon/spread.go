package marathon

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Instances of an app are spread over agents, then over zones, so that a failure affects few of them. This is only a
// preference among the agents that constraints allow: if no better agent has room, an instance runs on a crowded one.

// PlacementPack is the value of Config.Placement that fills one agent after another.
const PlacementPack = "pack"

// openOffer is an offer during placement, with the operations for it.
type openOffer struct {
	offer      *mesos.Offer
	to         *role
	room, all  resources.Resources
	operations []*mesos.Offer_Operation
	tasks      []*mesos.TaskInfo
	launched   int
	zone       string
	cpus, mem  resources.Milli // in room
	free       float64         // sum of the shares of CPUs and memory, relative to the largest offers
	unfit      *demand         // last demand for which the offer was not suitable
}

// openOffers contains the offers of a turn that can take more instances, with the most free resources first.
type openOffers struct {
	list      []*openOffer
	cpus, mem resources.Milli // of the largest offers
	zones     []string
}

func newOpenOffers(list []*openOffer) *openOffers {
	h := &openOffers{list: slices.Clone(list)}
	for _, one := range list {
		h.cpus, h.mem = max(h.cpus, one.room.CPUs()), max(h.mem, one.room.Mem())
		if !slices.Contains(h.zones, one.zone) {
			h.zones = append(h.zones, one.zone)
		}
	}
	for _, one := range list {
		h.measure(one)
	}
	slices.SortStableFunc(h.list, compareFree)
	return h
}

func (h *openOffers) measure(one *openOffer) {
	one.cpus, one.mem = one.room.CPUs(), one.room.Mem()
	one.free = float64(one.cpus)/float64(max(h.cpus, 1)) + float64(one.mem)/float64(max(h.mem, 1))
}

func compareFree(a, b *openOffer) int { return cmp.Compare(b.free, a.free) }

// used removes an offer that is full, or moves it to its new place after a launch.
func (h *openOffers) used(one *openOffer, full bool) {
	from := slices.Index(h.list, one)
	if full {
		h.list = slices.Delete(h.list, from, from+1)
		return
	}
	h.measure(one)
	after := h.list[from+1:] // It has less free than before.
	to, _ := slices.BinarySearchFunc(after, one, compareFree)
	copy(h.list[from:], after[:to])
	h.list[from+to] = one
}

// placementCost measures how undesirable one more instance of an app is on an agent: instances on the agent count
// first, then whether it is away from the app's home, then the instances in the zone, then those on the agent that are about
// to be replaced. Last, an agent that has pulled the images of an update is better than one that hasn't, or
// that has failed to pull them.
type placementCost struct{ agent, away, zone, former, cold int }

func (c placementCost) compare(other placementCost) int {
	return cmp.Or(cmp.Compare(c.agent, other.agent), cmp.Compare(c.away, other.away), cmp.Compare(c.zone, other.zone), cmp.Compare(c.former, other.former), cmp.Compare(c.cold, other.cold))
}

// spread contains the numbers of instances of an app by location.
type spread struct {
	demand         *demand
	agents, former map[string]int // by ID
	zones          map[string]int
	least          placementCost // lower bound for all offers
	declined       int           // number of unsuitable offers in this turn
	searched       int           // No better agent is known for up to this number of instances on one agent.
}

// spreadOf counts the peers of a demand. With PlacementPack, it returns no counts.
func (m *Marathon) spreadOf(d *demand) *spread {
	if m.config.Placement == PlacementPack {
		return &spread{demand: d}
	}
	sp := &spread{demand: d, agents: map[string]int{}, former: map[string]int{}, zones: map[string]int{}}
	for _, i := range d.peers() {
		switch {
		case i.state == mesos.TaskState_TASK_UNREACHABLE || i.record.GetKilling():
		case i.stale(d.definition()):
			sp.former[i.agent.id.GetValue()]++
		case i.record.GetLeaving() != nil: // Its replacement avoids the agent, but not the zone.
			sp.agents[i.agent.id.GetValue()]++
		default:
			sp.add(i.agent.id.GetValue(), i.agent.location)
		}
	}
	return sp
}

func (sp *spread) add(agent string, at location) {
	if sp.agents == nil {
		return
	}
	sp.agents[agent]++
	zone, _ := at.get(fieldZone)
	sp.zones[zone]++
}

// costOf returns the placementCost of an offer. emptiest is the number of instances in the zone with the fewest.
func (sp *spread) costOf(one *openOffer, emptiest int) placementCost {
	agent := one.offer.GetAgentId().GetValue()
	away := countTrue(sp.demand.home != "" && sp.demand.home != agent)
	return placementCost{sp.agents[agent], away, sp.zones[one.zone] - emptiest, sp.former[agent], sp.demand.coldCost(agent)}
}

// judgedOffers is the number of unsuitable offers in a turn after which an app skips those that are too small or lack its named volumes, without
// recording a reason. In a full cluster of 1,000 agents with 100 waiting apps, this makes a turn ten times as fast. Apps
// with volumes need the reason for one certain agent.
const judgedOffers = 20

// choose returns the best offer for one more instance; nil if none is suitable.
func (m *Marathon) choose(s *framework.Session, sp *spread, from *openOffers) (best *openOffer, found share) {
	emptiest := -1
	for _, zone := range from.zones {
		if n := sp.zones[zone]; emptiest < 0 || n < emptiest {
			emptiest = n
		}
	}
	var least placementCost
	need, pinned := m.needsOf(sp.demand.definition()), stateful(sp.demand.definition())
	cpus, mem := need.CPUs(), need.Mem()
	volumeAgent, hasVolumes := m.volumeAgent(sp.demand.definition())
	for _, one := range from.list {
		isHopeless := !pinned && (one.cpus < cpus || one.mem < mem) || hasVolumes && one.offer.GetAgentId().GetValue() != volumeAgent
		if one.unfit == sp.demand || sp.declined >= judgedOffers && isHopeless {
			continue
		}
		crowded := sp.costOf(one, emptiest)
		if best != nil && crowded.compare(least) >= 0 {
			continue
		}
		fits, why := m.fit(s, sp.demand, one.offer, one.room, one.all)
		if why != suits {
			sp.demand.offers.count(s, one.offer, why)
			one.unfit = sp.demand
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

const (
	// betterOfferTimeout is how long an app waits for an offer of a better agent, if one is known.
	betterOfferTimeout = 500 * time.Millisecond
	// offeredAgentRetention is how long an agent is assumed to exist after its last offer.
	offeredAgentRetention = 10 * time.Minute
)

// offeredAgent is a recently offered agent.
type offeredAgent struct {
	location
	at time.Time
}

func (m *Marathon) recordAgents(s *framework.Session, offers []*mesos.Offer) {
	if m.config.Placement == PlacementPack {
		return
	}
	for _, offer := range offers {
		id := offer.GetAgentId().GetValue()
		m.offered.Delete(id)
		m.offered.Set(id, offeredAgent{placeOf(offer), s.Now()})
	}
	for id, oldest, ok := m.offered.Oldest(); ok && s.Now().Sub(oldest.at) > offeredAgentRetention; id, oldest, ok = m.offered.Oldest() {
		m.offered.Delete(id)
	}
}

// awaitBetterOffer pauses an app if the agent of the best offer has more of its instances than another agent that is
// not offered now. It pauses an app only once until no instances are missing.
func (m *Marathon) awaitBetterOffer(s *framework.Session, sp *spread) bool {
	q := sp.demand
	if q.held || sp.least.agent <= sp.searched {
		return false
	}
	sp.searched = sp.least.agent
	definition := q.definition()
	for id, agent := range m.offered.All() {
		if agent.at.Equal(s.Now()) || sp.agents[id] >= sp.least.agent || !m.canRunInRegion(definition, agent.location) || !q.allows(agent.location) {
			continue
		}
		q.pause++
		q.held, q.paused, q.until = true, true, s.Now()
		s.After(betterOfferTimeout, &pb.LaunchDue{AppId: q.appID(), Pause: q.pause})
		return true
	}
	return false
}
