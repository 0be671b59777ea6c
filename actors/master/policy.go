package master

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/wire"
)

// policy contains the operator's settings for an agent. It is kept while the agent is disconnected.
type policy struct {
	deactivated bool
	drain       *mesos.DrainInfo // published; replaced, never modified
	// held is set while the drain waits for members of sets. After a drain has failed, drain is nil, and held contains the reason. The
	// view shares the value, so it is never modified.
	held *sets.HeldDrain
}

// policyOf returns the policy of a registered, recovering or unreachable agent; nil: the agent is unknown.
func (m *Master) policyOf(id string) *policy {
	if a := m.agents.Get(id); a != nil {
		return &a.policy
	}
	if r := m.recovering.Get(id); r != nil {
		return &r.policy
	}
	if u := m.unreachable.Get(id); u != nil {
		return &u.policy
	}
	return nil
}

// pendingPolicy returns the last policy for the agent that is still being stored, or nil.
func (m *Master) pendingPolicy(id string) (last *policy) {
	newest := uint64(0)
	for number, then := range m.registry.then { // any order: the last number is unique
		if c, is := then.(*policyChange); is && c.agentID == id && number > newest {
			newest, last = number, &c.policy
		}
	}
	return last
}

// latestPolicy is like policyOf, but includes changes that are still being stored.
func (m *Master) latestPolicy(id string) *policy { return cmp.Or(m.pendingPolicy(id), m.policyOf(id)) }

// canReactivate is false while the agent may be stopping its tasks. A drain that waits for a member can be canceled.
func (p *policy) canReactivate() bool {
	return p.drain.GetState() != mesos.DrainState_DRAINING || p.held.GetObstacle() != nil
}

func (m *Master) deactivateAgent(ctx actors.Context, id *mesos.AgentID) answer {
	p := m.latestPolicy(id.GetValue())
	if p == nil {
		return refused(statusBadRequest, "Unknown agent")
	}
	m.storePolicy(ctx, id, policy{deactivated: true, drain: p.drain, held: p.held}, ctx.Sender())
	return answeredLater
}

func (m *Master) reactivateAgent(ctx actors.Context, id *mesos.AgentID) answer {
	switch p := m.latestPolicy(id.GetValue()); {
	case p == nil || !p.deactivated:
		return refused(statusBadRequest, "Agent is not deactivated")
	case !p.canReactivate():
		return refused(statusBadRequest, "Agent is still in the DRAINING state")
	}
	m.storePolicy(ctx, id, policy{}, ctx.Sender())
	return answeredLater
}

// drainAgent drains an agent. GET_AGENTS returns the progress.
func (m *Master) drainAgent(ctx actors.Context, call *masterv1.Call_DrainAgent, ignoreLimits bool, asker actors.PID) answer {
	id := call.GetAgentId().GetValue()
	if m.policyOf(id) == nil {
		return refused(statusBadRequest, "Unknown agent")
	}
	if m.transitions[id] == markingGone {
		return refused(statusConflict, "Agent is currently being marked gone")
	}
	if a := m.agents.Get(id); a != nil {
		if info := m.machineAt(machineOf(a.info, a.pid)); info != nil {
			return refused(statusBadRequest, "Agent "+id+" is part of a maintenance schedule under "+describeMachine(info.GetId()))
		}
		if !a.can(mesos.AgentInfo_Capability_AGENT_DRAINING) {
			return refused(statusBadRequest, "Agent "+id+" is not capable of draining")
		}
	}
	config := &mesos.DrainConfig{MarkGone: new(call.GetMarkGone())}
	if grace := call.GetMaxGracePeriod(); grace != nil {
		if grace.GetSeconds() < 0 || grace.GetNanos() < 0 || !grace.IsValid() {
			return refused(statusBadRequest, "Expecting 'max_grace_period' to be a duration that is not negative")
		}
		config.MaxGracePeriod = &mesos.DurationInfo{Nanoseconds: new(int64(grace.AsDuration()))}
	}
	p := policy{deactivated: true, drain: &mesos.DrainInfo{State: mesos.DrainState_DRAINING.Enum(), Config: config}}
	if !ignoreLimits {
		p.held = m.holdFor(id)
	}
	m.sets.drains.Delete(id) // A repeated drain gets the full timeout again.
	m.storePolicy(ctx, call.GetAgentId(), p, asker)
	return answeredLater
}

// storePolicy stores the policy and then applies it. If asker is zero, no response is sent.
func (m *Master) storePolicy(ctx actors.Context, id *mesos.AgentID, p policy, asker actors.PID) {
	m.store(ctx, &local.ApplyRegistryOperation_SetDrain{
		SetDrain: &local.SetAgentDrain{AgentId: id, DrainInfo: p.drain, Deactivated: p.deactivated, HeldDrain: p.held},
	}, &policyChange{id.GetValue(), p, asker})
}

// policyChange applies a policy after it is stored.
type policyChange struct {
	agentID string
	policy  policy
	asker   actors.PID
}

func (c *policyChange) stored(ctx actors.Context, m *Master, _ bool) {
	p := m.policyOf(c.agentID)
	a := m.agents.Get(c.agentID)
	outcome := ok
	if p == nil || a == nil && !c.policy.deactivated { // Mesos also answers this after it has reactivated an absent agent.
		outcome = refused(statusConflict, "Agent removed while processing the call")
	}
	if p != nil {
		*p = c.policy
	}
	if a != nil {
		m.followPolicy(ctx, a)
	} else if r := m.recovering.Get(c.agentID); r != nil {
		m.recoveringAgent(r)
	}
	m.respond(ctx, c.asker, outcome)
}

// followPolicy applies a new policy to a registered agent.
func (m *Master) followPolicy(ctx actors.Context, a *agent) {
	switch {
	case a.deactivated:
		ctx.Send(m.allocator, &local.DeactivateAgent{AgentId: a.agentID})
		m.rescindOffersOf(ctx, a)
	case a.active():
		ctx.Send(m.allocator, &local.ActivateAgent{AgentId: a.agentID})
	}
	switch {
	case a.drain == nil:
		a.estimatedDrain = 0
	case a.drain.GetState() == mesos.DrainState_DRAINING:
		a.estimatedDrain = seconds(ctx.Now())
		m.sendDrain(ctx, a)
	}
	m.changedAgent(a)
}

// sendDrain sends the drain to the agent unless it is held, and again each time the agent re-registers.
func (m *Master) sendDrain(ctx actors.Context, a *agent) {
	if a.drain != nil && !m.holdsDrain(a) {
		ctx.Send(a.pid, &wire.DrainAgent{Config: a.drain.GetConfig()})
		m.noteTermination(a)
	}
}

// noteTermination records that something may have terminated on an agent. At the end of the turn, the master checks whether
// draining is finished.
func (m *Master) noteTermination(a *agent) {
	if a.drain.GetState() == mesos.DrainState_DRAINING {
		m.draining = append(m.draining, a)
	}
}

// delaysDrain is false for an ended task whose scheduler is disconnected, because that scheduler may itself wait for the agent. The
// agent keeps the update for it, unless the drain removes the agent.
func (t *task) delaysDrain() bool {
	return !t.proto.GetState().IsTerminal() || t.framework.connected() || t.agent.drain.GetConfig().GetMarkGone()
}

// finishDrains completes the drain of agents without remaining tasks and operations, and marks them as gone if
// requested.
func (m *Master) finishDrains(ctx actors.Context) {
	for _, a := range m.draining {
		done := a.drain.GetState() == mesos.DrainState_DRAINING && len(a.orphanedTasks) == 0 && a.operations.Len() == 0 &&
			!slices.ContainsFunc(a.tasks.list, (*task).delaysDrain)
		if !done || m.agents.Get(a.id) != a || m.transitions[a.id] != 0 || m.pendingPolicy(a.id) != nil {
			continue // If its policy changes, this is checked again afterwards.
		}
		if a.drain.GetConfig().GetMarkGone() {
			m.storeGone(ctx, a.agentID, actors.PID{})
			continue
		}
		drained := &mesos.DrainInfo{State: mesos.DrainState_DRAINED.Enum(), Config: a.drain.GetConfig()}
		m.storePolicy(ctx, a.agentID, policy{deactivated: a.deactivated, drain: drained}, actors.PID{})
	}
	m.draining = nil
}
