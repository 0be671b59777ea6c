package marathon

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// Rebalancing moves one instance at a time from an agent that has at least two more instances of the app than another
// one. A move starts only when that other agent is offered and has room, so it never waits for resources.

const (
	// emptierAgentWait is how long an app waits for such an offer before it counts as balanced.
	emptierAgentWait = 5 * time.Second
	// moveTimeout ends a rebalancing whose last move doesn't finish, so that it doesn't continue unexpectedly later.
	moveTimeout = 10 * time.Minute
	// consideredAgents limits the fullest agents that are tried, because constraints may hold instances on them.
	consideredAgents = 5
)

// rebalancer is the state of an app's rebalancing that isn't stored.
type rebalancer struct {
	search *demand // set while it waits for an offer
	timer  actors.Timer
	moved  int32
}

func (m *Marathon) rebalance(s *framework.Session, msg *pb.Rebalance) {
	id := appid.Absolute(msg.Id)
	apps := slices.Collect(m.apps.Below(id))
	if a := m.apps.Get(id); a.definition() != nil {
		apps = []*app{a}
	}
	apps = slices.DeleteFunc(apps, func(a *app) bool { return m.levelFor(a.id()) < rights.Deployer })
	refused := m.requireTroupe("moves of instances")
	switch {
	case len(apps) == 0 && !m.hasGroup(id):
		refused = refusal.NotFound("No app, pod or group '%s' exists", id)
	case m.config.Placement == PlacementPack:
		refused = refusal.Conflict("Instances aren't spread over agents, because Marathon's placement is '%s'", PlacementPack)
	}
	if refused != nil {
		s.Reply(refused)
		return
	}
	answer := &pb.MovesFound{}
	for _, a := range apps {
		if a.definition() == nil || len(a.crowdedAgents()) == 0 {
			continue
		}
		if reason := m.whyNotRebalance(a); reason != "" {
			answer.Moves = append(answer.Moves, &pb.Move{AppId: a.id(), State: "pinned", Reason: reason})
			continue
		}
		a.rebalancer.moved = 0
		a.record.Rebalancing = &pb.Rebalancing{Moves: new(int32(len(a.instances))), Mark: m.mark(a, msg.MinRunningTime)}
		m.keep(a)
		m.markDirty(a.id())
		answer.Rebalancing = append(answer.Rebalancing, a.id())
	}
	m.journal.Answer(s, answer)
}

// whyNotRebalance returns the reason why a rebalancing can't start; empty if it can.
func (m *Marathon) whyNotRebalance(a *app) string {
	switch {
	case m.locks[a.id()] != nil:
		return "a deployment is in progress"
	case !a.canMove():
		return "it has a persistent or exclusive volume"
	case !a.isSettled() && a.leaving == nil && a.record.Rebalancing == nil:
		return "not all of its instances are ready"
	}
	return ""
}

// isSettled reports whether an app has exactly its instances, and all are ready.
func (a *app) isSettled() bool {
	return a.leaving == nil && len(a.instances) == int(a.current().GetInstances()) && ready(a) == len(a.instances)
}

// instancesByAgent returns the instances on each agent, in launch order.
func (a *app) instancesByAgent() map[string][]*instance {
	byAgent := map[string][]*instance{}
	for _, i := range a.instances {
		byAgent[i.agent.id.GetValue()] = append(byAgent[i.agent.id.GetValue()], i)
	}
	return byAgent
}

// crowdedAgents returns the instances of the agents that have more than one, beginning with the fullest.
func (a *app) crowdedAgents() (crowded [][]*instance) {
	byAgent := a.instancesByAgent()
	for _, id := range values.SortedKeys(byAgent) {
		if len(byAgent[id]) > 1 {
			crowded = append(crowded, byAgent[id])
		}
	}
	slices.SortStableFunc(crowded, func(a, b []*instance) int { return cmp.Compare(len(b), len(a)) })
	return crowded[:min(len(crowded), consideredAgents)]
}

// continueRebalancing searches for the next move as soon as the last one is complete.
func (m *Marathon) continueRebalancing(s *framework.Session, a *app) {
	r := &a.rebalancer
	switch settled := a.isSettled(); {
	case m.locks[a.id()] != nil || !a.canMove(), settled && (a.record.Rebalancing.GetMoves() == 0 || len(a.crowdedAgents()) == 0):
		m.endRebalancing(s, a)
	case settled && r.search == nil:
		r.search = m.request(s, &demand{purpose: forMove, key: a.id() + " move", app: a, version: a.current()}, 1)
		r.endAfter(s, a, emptierAgentWait)
	case !settled && (r.search != nil || r.timer == 0):
		m.withdraw(&r.search)
		r.endAfter(s, a, moveTimeout)
	}
}

func (r *rebalancer) endAfter(s *framework.Session, a *app, wait time.Duration) {
	s.Cancel(r.timer)
	r.timer = s.After(wait, &pb.RebalanceDue{AppId: a.id()})
}

// moveToEmptierAgent starts a move if one of the offers is suitable for it. The offer is still unused when the app's queue
// gets its turn.
func (m *Marathon) moveToEmptierAgent(s *framework.Session, a *app, offers []*placement.Offer) {
	search, byAgent := a.rebalancer.search, a.instancesByAgent()
	defer func() { search.moving = nil }()
	for _, crowd := range a.crowdedAgents() {
		youngest := crowd[len(crowd)-1]
		search.moving = youngest
		for _, one := range offers {
			if len(byAgent[one.Offer.GetAgentId().GetValue()]) > len(crowd)-2 {
				continue
			}
			if _, why := m.fit(s, search, one); why == placement.Suits {
				a.record.Rebalancing.Moves = new(a.record.Rebalancing.GetMoves() - 1)
				a.rebalancer.moved++
				m.keep(a)
				m.move(s, youngest, a.record.Rebalancing.Mark)
				m.balance(s, a)
				m.await(a.id())
				return
			}
		}
	}
}

func (m *Marathon) rebalanceDue(s *framework.Session, msg *pb.RebalanceDue) {
	if a := m.apps.Get(msg.AppId); a != nil && a.record.Rebalancing != nil {
		m.endRebalancing(s, a)
	}
}

func (m *Marathon) endRebalancing(s *framework.Session, a *app) {
	m.withdraw(&a.rebalancer.search)
	s.Cancel(a.rebalancer.timer)
	a.rebalancer.timer, a.record.Rebalancing = 0, nil
	m.keep(a)
}
