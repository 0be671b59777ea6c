package master

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/units"
	"github.com/troupe-project/troupe/messages/wire"
)

// disconnectAgent handles a lost connection. The agent's resources are not offered until it re-registers.
func (m *Master) disconnectAgent(ctx actors.Context, a *agent) {
	if !a.connected {
		return
	}
	a.connected = false
	a.abandonPrunes(ctx)
	ctx.Send(m.allocator, &local.DeactivateAgent{AgentId: a.agentID})
	m.rescindOffersOf(ctx, a)
	// Without checkpoints, executors don't survive an agent failure, which may be the reason for the disconnection.
	for _, t := range slices.Clone(a.tasks.list) {
		if !t.framework.info.GetCheckpoint() {
			m.loseTask(ctx, t, mesos.TaskState_TASK_LOST, mesos.TaskStatus_REASON_AGENT_DISCONNECTED,
				"Agent "+a.info.GetHostname()+" disconnected")
		}
	}
	for _, e := range a.executors.All() {
		if !e.framework.info.GetCheckpoint() {
			m.removeExecutor(ctx, a, e)
		}
	}
	a.reregistration = ctx.After(m.reregisterTimeout(), &local.AgentReregistrationDue{AgentId: a.id})
	m.changedAgent(a)
	ctx.Log().Info().Str("agent", a.id).Str("at", a.pid.String()).Msg("agent disconnected")
}

func (m *Master) reregistrationDue(ctx actors.Context, msg *local.AgentReregistrationDue) {
	a := m.agents.Get(msg.GetAgentId())
	if a == nil || a.connected {
		return
	}
	m.scheduleRemoval(ctx, removal{
		agentID: a.id,
		cause:   "agent did not reregister within " + units.FormatDuration(m.reregisterTimeout()) + " after disconnecting",
	})
}

// markUnreachable marks a registered or recovering agent as unreachable. It may return later.
func (m *Master) markUnreachable(ctx actors.Context, r removal) {
	id := r.agentID
	if m.transitions[id] != 0 || !m.agents.Has(id) && !m.recovering.Has(id) {
		return
	}
	m.transitions[id] = markingUnreachable
	host, libprocess := m.agents.Get(id).hostname(), false
	if r := m.recovering.Get(id); r != nil {
		host, libprocess = r.info.GetHostname(), r.libprocess
	}
	// The registry and all updates have the same time.
	since := timeInfo(ctx.Now())
	m.store(ctx, &local.ApplyRegistryOperation_MarkUnreachable{
		MarkUnreachable: &local.MarkAgentUnreachable{AgentId: &mesos.AgentID{Value: &id}, Timestamp: since, Hostname: host, Libprocess: libprocess},
	}, &unreachability{r, since})
}

// unreachability marks an agent as unreachable after it is stored in the registry.
type unreachability struct {
	removal removal
	since   *mesos.TimeInfo
}

func (u *unreachability) stored(ctx actors.Context, m *Master, _ bool) {
	delete(m.transitions, u.removal.agentID)
	m.markedUnreachable(ctx, u.removal, u.since)
}

func (m *Master) markedUnreachable(ctx actors.Context, r removal, since *mesos.TimeInfo) {
	ctx.Count("master/slave_removals", 1)
	ctx.Count("master/slave_removals/reason_unhealthy", 1)
	ctx.Log().Warn().Str("agent", r.agentID).Msgf("marked the agent unreachable: %s", r.cause)
	if a := m.agents.Get(r.agentID); a != nil {
		u := &unreachableAgent{time: since, host: a.hostname(), policy: a.policy}
		m.unreachable.Set(a.id, u)
		m.reportUnreachableOperations(a)
		m.unlistAgent(ctx, a)
		for _, t := range slices.Clone(a.tasks.list) {
			m.becomeUnreachable(ctx, t, u, r.cause)
		}
		m.forgetAgent(ctx, a, local.AgentForgotten_UNREACHABLE)
		return
	}
	known := m.recovering.Get(r.agentID)
	ctx.Count("master/recovery_slave_removals", 1)
	m.unreachable.Set(r.agentID, &unreachableAgent{time: since, host: known.info.GetHostname(), policy: known.policy, libprocess: known.libprocess})
	m.recovering.Delete(r.agentID)
	m.lostAgent(&mesos.AgentID{Value: &r.agentID})
	m.reportLostAgent(&mesos.AgentID{Value: &r.agentID})
}

// unregisterAgent removes an agent that leaves permanently.
func (m *Master) unregisterAgent(ctx actors.Context, msg *wire.UnregisterAgent) {
	ctx.Count("master/messages_unregister_slave", 1)
	a := m.agentAt(ctx, msg.GetAgentId().GetValue())
	if a == nil {
		ctx.Log().Warn().Str("from", ctx.Sender().String()).Msg("ignoring unregistration of an agent that is not registered there")
		return
	}
	m.removeAgent(ctx, a, "the agent unregistered", "unregistered")
}

// removeAgent removes the agent from the registry, and then from the cluster. Until the registrar has responded, the
// agent remains unchanged.
func (m *Master) removeAgent(ctx actors.Context, a *agent, cause, counter string) {
	if m.transitions[a.id] != 0 {
		return
	}
	m.transitions[a.id] = removing
	m.store(ctx, &local.ApplyRegistryOperation_ForgetAgent{
		ForgetAgent: &local.ForgetAgent{AgentId: a.agentID},
	}, &departure{a, cause, counter})
}

// departure removes an agent permanently after the registry is updated.
type departure struct {
	agent          *agent
	cause, counter string
}

func (d *departure) stored(ctx actors.Context, m *Master, _ bool) {
	a := d.agent
	delete(m.transitions, a.id)
	ctx.Count("master/slave_removals", 1)
	ctx.Count("master/slave_removals/reason_"+d.counter, 1)
	ctx.Log().Info().Str("agent", a.id).Msgf("removed the agent: %s", d.cause)
	m.unlistAgent(ctx, a)
	for _, t := range slices.Clone(a.tasks.list) {
		m.loseTask(ctx, t, mesos.TaskState_TASK_LOST, mesos.TaskStatus_REASON_AGENT_REMOVED,
			"Agent "+a.info.GetHostname()+" removed: "+d.cause)
	}
	m.forgetAgent(ctx, a, local.AgentForgotten_REMOVED)
}

// unlistAgent starts the removal of an agent. The allocator immediately removes all its resources, so returnResources
// does nothing for them afterwards.
func (m *Master) unlistAgent(ctx actors.Context, a *agent) {
	m.agents.Delete(a.id)
	m.network.reopen = true
	m.numbered[a.number] = nil
	m.agentPages.enter(a.number, removedAgent)
	m.forgetAddress(a)
	ctx.Send(m.allocator, &local.RemoveAgent{AgentId: a.agentID})
}

// forgetAddress removes the agent's address from the index, unless another agent has it by now.
func (m *Master) forgetAddress(a *agent) {
	if address := withoutIncarnation(a.pid); m.agentsByAddress.Get(address) == a {
		m.agentsByAddress.Delete(address)
	}
}

// forgetAgent completes the removal of an unlisted agent without tasks.
func (m *Master) forgetAgent(ctx actors.Context, a *agent, reason local.AgentForgotten_Reason) {
	for _, e := range a.executors.All() {
		m.removeExecutor(ctx, a, e)
	}
	m.rescindOffersOf(ctx, a)
	m.rescindInverseOffers(a)
	end := mesos.OperationState_OPERATION_GONE_BY_OPERATOR
	if reason == local.AgentForgotten_UNREACHABLE {
		end = mesos.OperationState_OPERATION_UNREACHABLE
	}
	for _, o := range a.operations.All() {
		if !operationEnded(o.latest.GetState()) {
			moveOperation(ctx, o, end)
		}
		m.removeOperation(o)
	}
	ctx.Cancel(a.reregistration)
	ctx.Unwatch(a.pid)
	m.cancelRemoval(ctx, a.id, false)
	if reason == local.AgentForgotten_UNREACHABLE {
		m.lostAgent(a.agentID)
	} else {
		m.forgotAgent(a.agentID, reason)
	}
	m.reportLostAgent(a.agentID)
}

func (m *Master) reportLostAgent(id *mesos.AgentID) {
	event := &schedulerv1.Event{
		Type:    schedulerv1.Event_FAILURE.Enum(),
		Failure: &schedulerv1.Event_Failure{AgentId: id},
	}
	for _, f := range m.frameworks.All() {
		m.send(f, event)
	}
}

// markAgentGone permanently removes an agent. It can't return, and its tasks count as terminated.
func (m *Master) markAgentGone(ctx actors.Context, id *mesos.AgentID) answer {
	name := "Agent '" + id.GetValue() + "'"
	if m.gone.Has(id.GetValue()) {
		return ok
	}
	switch m.transitions[id.GetValue()] {
	case markingGone:
		return refused(statusServiceUnavailable, name+" is already being transitioned to gone")
	case removing:
		return refused(statusServiceUnavailable, name+" is being transitioned to removed")
	case markingUnreachable:
		return refused(statusServiceUnavailable, name+" is being transitioned to unreachable")
	case reregistering:
		return refused(statusServiceUnavailable, name+" is being reregistered")
	}
	if m.policyOf(id.GetValue()) == nil {
		return refused(statusNotFound, name+" not found")
	}
	m.storeGone(ctx, id, ctx.Sender())
	return answeredLater
}

// storeGone stores the mark. If asker is zero, no response is sent.
func (m *Master) storeGone(ctx actors.Context, id *mesos.AgentID, asker actors.PID) {
	m.transitions[id.GetValue()] = markingGone
	since := timeInfo(ctx.Now())
	m.store(ctx, &local.ApplyRegistryOperation_MarkGone{
		MarkGone: &local.MarkAgentGone{AgentId: id, Timestamp: since},
	}, &pendingGone{id, since, asker})
}

// pendingGone marks an agent as gone after it is stored in the registry.
type pendingGone struct {
	agentID *mesos.AgentID
	since   *mesos.TimeInfo
	asker   actors.PID
}

func (g *pendingGone) stored(ctx actors.Context, m *Master, _ bool) {
	id := g.agentID.GetValue()
	delete(m.transitions, id)
	m.gone.Set(id, g.since)
	ctx.Log().Info().Str("agent", id).Msg("marked the agent gone")
	if a := m.agents.Get(id); a != nil {
		m.endGoneAgent(ctx, a)
	} else if u := m.unreachable.Get(id); u != nil {
		m.reportGoneTasks(ctx, g.agentID, u)
		m.forgetUnreachable(g.agentID, u)
	} else if m.recovering.Has(id) {
		m.recovering.Delete(id)
		m.cancelRemoval(ctx, id, false)
		m.forgotAgent(g.agentID, local.AgentForgotten_GONE)
		m.reportLostAgent(g.agentID)
	}
	m.respond(ctx, g.asker, ok)
}

const markedGone = "Agent has been marked gone"

// reportGoneTasks notifies frameworks that may still wait for the tasks of an unreachable agent. The master doesn't know
// these tasks after a failover, so it also reports the agent, which makes frameworks reconcile.
func (m *Master) reportGoneTasks(ctx actors.Context, id *mesos.AgentID, u *unreachableAgent) {
	for _, t := range u.tasks {
		if f := t.framework; f.unreachable.Get(t.id()) == t && f.info.Can(mesos.FrameworkInfo_Capability_PARTITION_AWARE) {
			m.sendStatus(f, newStatus(ctx, t.proto.TaskId, id, mesos.TaskState_TASK_GONE_BY_OPERATOR,
				mesos.TaskStatus_REASON_AGENT_REMOVED_BY_OPERATOR, markedGone))
		}
	}
	m.reportLostAgent(id)
}

func (m *Master) endGoneAgent(ctx actors.Context, a *agent) {
	ctx.Count("master/slave_removals", 1)
	ctx.Send(a.pid, &wire.ShutdownAgent{Message: proto.String(markedGone), Retired: new(a.connected)})
	m.unlistAgent(ctx, a)
	for _, t := range slices.Clone(a.tasks.list) {
		reason := mesos.TaskStatus_REASON_AGENT_REMOVED
		if t.framework.info.Can(mesos.FrameworkInfo_Capability_PARTITION_AWARE) {
			reason = mesos.TaskStatus_REASON_AGENT_REMOVED_BY_OPERATOR
		}
		m.loseTask(ctx, t, t.framework.info.LostState(mesos.TaskState_TASK_GONE_BY_OPERATOR), reason, markedGone)
	}
	m.forgetAgent(ctx, a, local.AgentForgotten_GONE)
}
