package marathon

import (
	"cmp"
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// PlacementPack is the value of Config.Placement that fills one agent after another.
const PlacementPack = "pack"

// take prepares an offer for placement. Instances that wait for reservations in the offer are launched first.
func (m *Marathon) take(s *framework.Session, offer *mesos.Offer) *placement.Offer {
	m.renameAgent(offer)
	all := resources.New(offer.GetResources()...).Unallocate().Filter(resources.NonRevocable)
	role := ""
	if to := m.offeredTo(offer); to != nil {
		role, to.silentChecks = cmp.Or(offer.GetAllocationInfo().GetRole(), m.config.Role), 0
	}
	operations, room := m.useReservations(s, offer, all, all.Filter(placement.IsFree))
	one := placement.NewOffer(offer, role, all, room)
	one.Operations = operations
	return one
}

// place launches waiting instances on the offers to a role.
func (m *Marathon) place(s *framework.Session, to *role, list []*placement.Offer) {
	left := placement.NewOffers(list)
	for id := range to.byRank {
		a := m.apps.Get(id)
		if len(left.List) == 0 {
			return
		}
		if !a.queue.ready() { // An earlier offer was enough.
			to.dequeue(id)
			continue
		}
		m.queued.Set(id, true)
		if m.takePorts(s, a) {
			continue
		}
		m.placeInstances(s, a.queue, left)
	}
}

// placeInstances launches the waiting instances of an app's queue, or of one of its former queues.
func (m *Marathon) placeInstances(s *framework.Session, q *demand, left *placement.Offers) {
	switch a := q.app; {
	case a.coverage != nil:
		m.placeOnEveryAgent(s, q, left)
	case a.set != nil:
		m.placeMembers(s, a, left)
	default:
		around := m.spreadOf(s, q)
		for q.ready() {
			best, found := m.choose(s, q, around, left)
			if best == nil || !q.isFormer && (m.awaitBetterOffer(s, q, around) || a.awaitHome(s, best)) {
				break
			}
			q.offers.Count(s.Now(), best.Offer, placement.Suits)
			m.launchOn(s, q, best, found)
			around.Add(best.Offer.GetAgentId().GetValue(), placement.LocationOf(best.Offer))
			left.Used(best, best.Launched >= m.config.LaunchesPerOffer)
		}
	}
}

// launchOn launches one instance on an offer.
func (m *Marathon) launchOn(s *framework.Session, q *demand, on *placement.Offer, found placement.Share) {
	on.Take(found)
	q.missing--
	on.Launched++
	m.useClaim(on.Offer.GetAgentId().GetValue(), q)
	switch {
	case definition.Resident(q.definition()):
		on.Operations = append(on.Operations, m.launchResident(s, q, on.Offer, found)...)
	case definition.IsPod(q.definition()):
		on.Operations = append(on.Operations, m.launchPod(s, q, on.Offer, found))
	default:
		on.Tasks = append(on.Tasks, m.launch(s, q, on.Offer, found.Taken, found.Ports))
	}
}

// finish accepts an offer if anything is launched on it, and declines it otherwise.
func (m *Marathon) finish(s *framework.Session, one *placement.Offer) {
	m.preemption.recordSpare(s, one)
	operations := one.Operations
	if len(one.Tasks) > 0 {
		operations = append(operations, launchOperation(one.Tasks...))
	}
	if len(operations) == 0 {
		m.count("mesos.offers.declined.counter")
		refuse := m.config.Refuse
		switch to := m.roles.Get(one.Role); {
		case to == nil || to.waiting.Len()+to.volumes+to.extras.Len() > 0:
		case to.watched:
			refuse = max(refuse, refuseForInventory)
		case to.releases > 0:
			refuse = max(refuse, refuseIdly)
		}
		s.DeclineFor(refuse, one.Offer)
		return
	}
	m.count("mesos.offers.used.counter")
	for _, operation := range operations {
		m.countOperation(operation.GetType())
	}
	m.journal.Accept(one.Offer, operations)
}

// allows reports whether the constraints allow one more task in a location.
func (d *demand) allows(candidate placement.Location) bool {
	def := d.definition()
	if len(def.GetConstraints()) == 0 || d.coverage() != nil { // The coverage contains only selected agents.
		return true
	}
	return placement.AllowedBy(definition.ConstraintsOf(def), candidate, d.locations(), int(def.GetInstances()))
}

// locations returns where the instances run that count for constraints.
func (d *demand) locations() (others []placement.Location) {
	definition := d.definition()
	for _, i := range d.peers() {
		if !i.stale(definition) && i.record.GetLeaving() == nil && i.state != mesos.TaskState_TASK_UNREACHABLE {
			others = append(others, i.agent.Location)
		}
	}
	return others
}

// placedDemand implements placement.Demand for one turn.
type placedDemand struct {
	m *Marathon
	s *framework.Session
	d *demand
}

func (p placedDemand) Definition() *pb.App { return p.d.definition() }

func (p placedDemand) Allows(at placement.Location) bool { return p.d.allows(at) }

func (p placedDemand) ColdCost(agentID string) int { return p.d.coldCost(agentID) }

func (p placedDemand) Has(obstacle placement.Obstacle, offer *mesos.Offer) bool {
	switch m, d := p.m, p.d; obstacle {
	case placement.MissingVolumes:
		return !m.fitsVolumes(d.definition(), offer) || m.formerWriter(d) != "" || m.memberInUse(d) != ""
	case placement.MissingFeature:
		return m.isOutdated(p.s, d, offer)
	case placement.MissingNetwork:
		return m.lacksNetwork(d, offer)
	case placement.AwaitedReservations:
		return d.awaiting() >= d.missing
	case placement.OtherClaim:
		return m.isClaimed(offer.GetAgentId().GetValue(), d)
	case placement.FullDisk:
		return d.avoids(offer.GetAgentId().GetValue())
	case placement.TakenPorts:
		return m.lacksPorts(p.s, d, offer, placement.NamedPorts(d.definition(), offer))
	}
	panic(fmt.Sprint("marathon: unknown obstacle ", obstacle))
}

// fit returns the resources for one more task of a demand, or the reason why the offer is not suitable.
func (m *Marathon) fit(s *framework.Session, d *demand, on *placement.Offer) (placement.Share, placement.Reason) {
	return m.placer.Fit(s.Now(), placedDemand{m, s, d}, on)
}

// spreadOf counts the peers of a demand that are reachable and aren't being killed.
func (m *Marathon) spreadOf(s *framework.Session, d *demand) *placement.Spread {
	return m.placer.NewSpread(placedDemand{m, s, d}, &d.offers, func(yield func(placement.Peer) bool) {
		definition := d.definition()
		for _, i := range d.peers() {
			if i.state == mesos.TaskState_TASK_UNREACHABLE || i.record.GetKilling() {
				continue
			}
			if !yield(placement.Peer{AgentID: i.agent.id.GetValue(), At: i.agent.Location, Stale: i.stale(definition), Leaving: i.record.GetLeaving() != nil}) {
				return
			}
		}
	})
}

// choose returns the best offer for one more task of a demand; nil if none is suitable.
func (m *Marathon) choose(s *framework.Session, d *demand, sp *placement.Spread, from *placement.Offers) (*placement.Offer, placement.Share) {
	agentID, hasVolumes := m.volumeAgent(d.definition())
	return m.placer.Choose(s.Now(), sp, from, placement.Affinity{Home: d.home, VolumeAgent: agentID, HasVolumes: hasVolumes})
}

// betterOfferTimeout is how long an app waits for an offer of a better agent, if one is known.
const betterOfferTimeout = 500 * time.Millisecond

// awaitBetterOffer pauses an app if the agent of the best offer has more of its instances than another agent that is
// not offered now. It pauses an app only once until no instances are missing.
func (m *Marathon) awaitBetterOffer(s *framework.Session, q *demand, sp *placement.Spread) bool {
	if q.held || !m.placer.KnowsBetterAgent(s.Now(), sp) {
		return false
	}
	q.pause++
	q.held, q.paused, q.until = true, true, s.Now()
	s.After(betterOfferTimeout, &pb.LaunchDue{AppId: q.appID(), Pause: q.pause})
	return true
}
