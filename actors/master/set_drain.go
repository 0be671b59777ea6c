package master

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/sets"
)

// The master holds a drain until all members on the agent may stop together. It then stores the agent's policy without the hold, which
// grants these stops. An agent can have more members of a set than may be unavailable. Some of them then stop earlier, so that their
// framework can replace them on other agents.

// recoveredPolicy returns the stored policy of an agent. A master of an earlier version may have changed the drain without updating the
// hold, so a hold that contradicts the other fields is dropped.
func recoveredPolicy(deactivated bool, drain *mesos.DrainInfo, held *sets.HeldDrain) policy {
	if !deactivated || held.GetFailed() != (drain == nil) || drain.GetState() == mesos.DrainState_DRAINED {
		held = nil
	}
	return policy{deactivated, drain, held}
}

func (p *policy) isHeld() bool { return p.drain != nil && p.held != nil }

// isDrainGranted reports whether the agent has a drain without a hold. A drain that is still being stored counts too.
func (m *Master) isDrainGranted(agentID string) bool {
	p := m.latestPolicy(agentID)
	return p != nil && p.drain != nil && p.held == nil
}

// holdFor returns the hold for a new drain; nil if it can begin.
func (m *Master) holdFor(agentID string) *sets.HeldDrain {
	a := m.agents.Get(agentID)
	switch {
	case m.isDrainGranted(agentID):
		return nil
	case a == nil: // Its tasks are unknown until it returns.
		return &sets.HeldDrain{}
	}
	if _, obstacle := m.planDrain(a); obstacle != nil {
		return &sets.HeldDrain{Obstacle: obstacle}
	}
	return nil
}

// holdsDrain reports whether the drain of a registered agent must wait. If so, it adds the agent to the drains that reviewDrains
// continues. It removes the hold if the agent has no members.
func (m *Master) holdsDrain(a *agent) bool {
	if !a.isHeld() {
		return false
	}
	if m.pendingPolicy(a.id) == nil && !slices.ContainsFunc(a.tasks.list, func(t *task) bool { return t.member != nil }) {
		a.held = nil // This needn't be stored: the agent gets no new tasks, so the next master decides the same.
		m.changedAgent(a)
		return false
	}
	m.sets.drains.Set(a.id, m.sets.drains.Get(a.id))
	m.sets.keepTicking(1)
	return true
}

// planDrain returns a nil obstacle if all members on an agent may stop together. Otherwise, first contains the members that can stop
// now. first is empty if any set allows no progress, because the drain may still fail, and the stops would then be useless.
func (m *Master) planDrain(a *agent) (first []*task, obstacle *sets.Obstacle) {
	var bySet ordered.Map[taskKey, []*task]
	for _, t := range a.tasks.list {
		if t.member != nil && t.holdsResources() {
			key := taskKey{t.framework.id, t.member.set}
			bySet.Set(key, append(bySet.Get(key), t))
		}
	}
	for members := range bySet.Values() {
		found := m.obstacleTo(members...)
		if found == nil {
			continue
		}
		// Find the longest prefix of the members that may stop. Unavailable members sort first, because their stops cost the set
		// nothing.
		slices.SortStableFunc(members, func(a, b *task) int { return cmp.Compare(m.disruptionOf(a), m.disruptionOf(b)) })
		allowed, _ := slices.BinarySearchFunc(members, 0, func(t *task, _ int) int {
			if m.obstacleTo(members[:slices.Index(members, t)+1]...) == nil {
				return -1
			}
			return 1
		})
		step := slices.DeleteFunc(members[:allowed], func(t *task) bool { return m.availabilityOf(t).Unavailable == sets.Obstacle_STOPPING })
		if len(step) == 0 {
			return nil, found
		}
		first, obstacle = append(first, step...), cmp.Or(obstacle, found)
	}
	return first, obstacle
}

// disruptionOf returns 0 for a member that can always stop, and otherwise 1.
func (m *Master) disruptionOf(t *task) int {
	if m.availabilityOf(t).MayBeAvailable() {
		return 1
	}
	return 0
}

func (m *Master) ageDrains() {
	for id, waited := range m.sets.drains.All() {
		m.sets.drains.Set(id, waited+1)
	}
}

// reviewDrains continues the held drains, the oldest first.
func (m *Master) reviewDrains(ctx actors.Context) {
	for id := range m.sets.drains.All() {
		a := m.agents.Get(id)
		if a == nil || !a.isHeld() {
			m.sets.drains.Delete(id)
			continue
		}
		if m.sets.keepTicking(1); m.pendingPolicy(id) == nil && m.transitions[id] == 0 {
			m.reviewDrain(ctx, a)
		}
	}
}

func (m *Master) reviewDrain(ctx actors.Context, a *agent) {
	first, obstacle := m.planDrain(a)
	switch {
	case obstacle == nil:
		m.storePolicy(ctx, a.agentID, policy{deactivated: true, drain: a.drain}, actors.PID{})
	case len(first) > 0:
		var entries []*sets.Grant
		for _, t := range first {
			entries = append(entries, m.grantStop(ctx, t, &sets.Stop{GracePeriod: drainGrace(a.drain.GetConfig(), t)}))
		}
		m.storeGrants(ctx, entries)
		m.sets.drains.Set(a.id, 0)
	case time.Duration(m.sets.drains.Get(a.id))*time.Second >= sets.DrainTimeout:
		ctx.Log().Warn().Str("agent", a.id).Str("waited_for", obstacle.Describe()).Msg("the drain has failed")
		m.storePolicy(ctx, a.agentID, policy{deactivated: true, held: &sets.HeldDrain{Failed: true, Obstacle: obstacle}}, actors.PID{})
	case !proto.Equal(obstacle, a.held.Obstacle):
		a.held = &sets.HeldDrain{Obstacle: obstacle}
		m.changedAgent(a)
	}
}

// drainGrace returns the grace period that a drain gives a task, as its agent would; nil: its own.
func drainGrace(config *mesos.DrainConfig, t *task) *mesos.DurationInfo {
	limit := config.GetMaxGracePeriod()
	if own := t.proto.KillPolicy.GetGracePeriod(); own != nil && own.GetNanoseconds() <= limit.GetNanoseconds() {
		return nil
	}
	return limit
}
