package master

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// reregisterAgent registers an agent that was admitted before. This master may know it as disconnected or restarted,
// from the registry of an earlier master, or as unreachable.
func (m *Master) reregisterAgent(ctx actors.Context, msg *wire.ReregisterAgent) {
	ctx.Count("master/messages_reregister_slave", 1)
	pid, id := ctx.Sender(), msg.GetAgent().GetId().GetValue()
	if m.transitions[id] != 0 {
		return // The agent will retry.
	}
	if m.gone.Has(id) {
		ctx.Reply(&wire.ShutdownAgent{Message: proto.String("Agent has been marked gone")})
		return
	}
	err := validateReregisterAgent(msg)
	if err == nil {
		err = m.acceptableAgent(msg.GetAgent(), msg.GetVersion())
	}
	if err != nil {
		ctx.Log().Warn().Str("agent", id).Str("at", pid.String()).Err(err).Msg("refusing reregistration")
		return
	}
	if m.refusesMachine(ctx, msg.GetAgent()) {
		return
	}
	switch known := m.agents.Get(id); {
	// An agent must not change its machine, because maintenance is scheduled by machine. The address of a machine can
	// change, and so does its name if that is only the address.
	case known != nil && known.hostname() != msg.GetAgent().GetHostname() && !mesos.IsAddress(known.hostname()):
		ctx.Reply(&wire.ShutdownAgent{Message: proto.String("Agent attempted to reregister with different IP / hostname")})
	case m.refusesCopy(ctx, msg, pid):
	case known != nil:
		m.reregisterKnown(ctx, known, msg, pid)
	default:
		m.reregisterReturned(ctx, msg, pid)
	}
}

// reregisterKnown handles an agent that is registered with this master.
func (m *Master) reregisterKnown(ctx actors.Context, a *agent, msg *wire.ReregisterAgent, pid actors.PID) {
	info := upgradedInfo(msg.GetAgent())
	if equalInfos(info, a.info) && usesLibprocess(pid) == usesLibprocess(a.pid) {
		m.resumeAgent(ctx, a, info, msg, pid)
		return
	}
	m.store(ctx, updateAgentInfo(info, pid), m.beginReregistration(a, info, msg, pid))
}

// equalInfos is equivalent to proto.Equal, but faster, because after a failover it is called for each agent of a
// cluster.
func equalInfos(one, other *mesos.AgentInfo) bool {
	return one == other || one.GetHostname() == other.GetHostname() && proto.Equal(one.Id, other.Id) &&
		(one.Port == nil) == (other.Port == nil) && one.GetPort() == other.GetPort() && proto.Equal(one.Domain, other.Domain) &&
		slices.EqualFunc(one.Resources, other.Resources, equalResources) &&
		slices.EqualFunc(one.Attributes, other.Attributes, equalAttributes) &&
		bytes.Equal(one.ProtoReflect().GetUnknown(), other.ProtoReflect().GetUnknown())
}

// equalAttributes is equivalent to proto.Equal, but faster for text attributes.
func equalAttributes(one, other *mesos.Attribute) bool {
	return one == other || isSimpleText(one) && isSimpleText(other) && one.GetName() == other.GetName() &&
		one.Text.GetValue() == other.Text.GetValue() || proto.Equal(one, other)
}

// isSimpleText reports whether an attribute has only a name and a text.
func isSimpleText(a *mesos.Attribute) bool {
	return a.Name != nil && a.Type != nil && a.GetType() == mesos.Value_TEXT && a.Text != nil && a.Text.Value != nil &&
		a.Scalar == nil && a.Ranges == nil && a.Set == nil && !hasUnknown(a) && !hasUnknown(a.Text)
}

// reregistration re-registers an agent after its description is stored.
type reregistration struct {
	known *agent // nil: not registered with this master
	info  *mesos.AgentInfo
	msg   *wire.ReregisterAgent
	pid   actors.PID
	// exits have arrived since msg, which still lists their executors. The agent doesn't repeat them.
	exits []*wire.ExecutorExited
}

func (m *Master) beginReregistration(known *agent, info *mesos.AgentInfo, msg *wire.ReregisterAgent, pid actors.PID) *reregistration {
	id, r := info.GetId().GetValue(), &reregistration{known: known, info: info, msg: msg, pid: pid}
	m.transitions[id], m.reregistrations[id] = reregistering, r
	return r
}

func (r *reregistration) stored(ctx actors.Context, m *Master, _ bool) {
	id := r.info.GetId().GetValue()
	delete(m.transitions, id)
	delete(m.reregistrations, id)
	if r.known == nil {
		m.returnAgent(ctx, r.info, r.msg, r.pid)
	} else if m.agents.Get(id) == r.known {
		m.resumeAgent(ctx, r.known, r.info, r.msg, r.pid)
	}
	if a := m.agents.Get(id); a != nil {
		for _, exit := range r.exits {
			m.applyExecutorExit(ctx, a, exit)
		}
	}
}

// resumeAgent updates a known agent and reconciles its tasks.
func (m *Master) resumeAgent(ctx actors.Context, a *agent, info *mesos.AgentInfo, msg *wire.ReregisterAgent, pid actors.PID) {
	if a.pid != pid {
		if a.connected { // The message is dropped if the agent has only restarted.
			refuseClone(ctx, a.pid, a.troupeVersion)
		}
		ctx.Unwatch(a.pid)
		m.forgetAddress(a)
		a.pid = pid
		m.agentsByAddress.Put(a)
	}
	ctx.Watch(pid)
	a.abandonPrunes(ctx)
	a.collectsImages = false // until its next UpdateAgent
	a.operatorChanged = a.operatorChanged || !slices.EqualFunc(a.info.GetResources(), info.GetResources(), equalResources)
	m.storeDescription(a, info, pid, msg)
	m.agentPages.enter(a.number, a.offered)
	m.setUnavailability(ctx, a, m.machineAt(machineOf(info, pid)).GetUnavailability())
	if err := m.setCheckpointed(a, msg.GetCheckpointedResources()); err != nil {
		ctx.Send(pid, &wire.ShutdownAgent{Message: proto.String(err.Error())})
		return
	}
	for _, o := range a.operations.All() {
		o.sentDuringReregistration = !operationEnded(o.latest.GetState())
	}
	a.reregisteredTime, a.troubles = ctx.Now(), bounded(msg.GetTroubles())
	m.cancelRemoval(ctx, a.id, false)
	m.rescindOffersOf(ctx, a)
	ctx.Send(m.allocator, &local.UpdateAgentResources{Agent: info, Capabilities: a.capabilities, Total: a.publishedTotal()})
	for _, framework := range msg.GetFrameworks() {
		m.addReportedFramework(ctx, framework)
	}
	m.reconcileAgent(ctx, a, msg)
	m.killUnknownTasks(ctx, a, msg)
	m.storeVolumes(a, msg.GetVolumes().GetVolumes())
	m.setImpediment(ctx, a, msg.GetImpediment())
	if !a.connected {
		ctx.Cancel(a.reregistration)
		a.connected = true
		if a.active() {
			ctx.Send(m.allocator, &local.ActivateAgent{AgentId: a.agentID})
		}
	}
	a.health.missed = 0
	m.changedAgent(a)
	m.resumeMembers(a)
	m.sendDrain(ctx, a)
	m.updateReportedFrameworks(ctx, a, msg.GetFrameworks())
	ctx.Log().Info().Str("agent", a.id).Str("at", pid.String()).Msg("reregistered agent")
}

// reregisterReturned handles an agent that is not registered with this master, after a failover or after it was
// unreachable.
func (m *Master) reregisterReturned(ctx actors.Context, msg *wire.ReregisterAgent, pid actors.PID) {
	info := upgradedInfo(msg.GetAgent())
	id := info.GetId().GetValue()
	r := m.recovering.Get(id)
	if r != nil && equalInfos(info, upgradedInfo(r.info)) && usesLibprocess(pid) == r.libprocess {
		m.returnAgent(ctx, info, msg, pid)
		return
	}
	change := updateAgentInfo(info, pid)
	if r == nil {
		// Usually it was unreachable. The registry may have removed it since, which has the same result.
		change = &local.ApplyRegistryOperation_MarkReachable{MarkReachable: &local.MarkAgentReachable{Agent: info, Libprocess: usesLibprocess(pid)}}
	}
	m.store(ctx, change, m.beginReregistration(nil, info, msg, pid))
}

// returnAgent registers the agent with everything that it reported.
func (m *Master) returnAgent(ctx actors.Context, info *mesos.AgentInfo, msg *wire.ReregisterAgent, pid actors.PID) {
	if old := m.agentsByAddress.Get(withoutIncarnation(pid)); old != nil {
		m.removeAgent(ctx, old, "a new agent registered at the same address", "registered")
	}
	a := m.newAgent(ctx, info, pid, msg)
	if err := m.setCheckpointed(a, msg.GetCheckpointedResources()); err != nil {
		ctx.Send(pid, &wire.ShutdownAgent{Message: proto.String(err.Error())})
		return
	}
	a.reregisteredTime, a.impediment, a.troubles = ctx.Now(), msg.GetImpediment(), bounded(msg.GetTroubles())
	m.storeVolumes(a, msg.GetVolumes().GetVolumes())
	m.cancelRemoval(ctx, a.id, false)

	r, u := m.recovering.Get(a.id), m.unreachable.Get(a.id)
	var givenUp []*task
	switch {
	case r != nil:
		a.policy = r.policy
		m.recovering.Delete(a.id)
	case u != nil:
		a.policy = u.policy
		givenUp = u.tasks
		m.forgetUnreachableTasks(u)
		m.unreachable.Delete(a.id)
	}
	if a.drain != nil {
		a.estimatedDrain = seconds(ctx.Now())
	}
	for _, framework := range msg.GetFrameworks() {
		m.addReportedFramework(ctx, framework)
	}
	m.adoptExecutors(a, msg.GetExecutorInfos())
	for i, reported := range msg.GetTasks() {
		f := m.frameworks.Get(reported.GetFrameworkId().GetValue())
		if f == nil {
			continue // completed here; the agent is notified below
		}
		if f.tasks.Has(reported.GetTaskId().GetValue()) {
			continue // the ID was reused for a task on another agent; see killUnknownTasks
		}
		t := m.adoptTask(a, f, reported, msg.Launched(i))
		if r == nil {
			m.reportReturnedTask(ctx, t, u != nil)
		} else {
			m.completeReconciliation(ctx, t)
		}
	}
	m.adoptCompleted(a, msg.GetCompletedFrameworks(), u != nil)
	m.reportMissingTasks(ctx, givenUp, msg)
	ctx.Count("master/slave_reregistrations", 1)
	m.addAgent(ctx, a)
	m.resumeMembers(a)
	m.sendDrain(ctx, a)
	ctx.Send(pid, m.reregistrationResponse(a, msg))
	m.killUnknownTasks(ctx, a, msg)
	m.updateReportedFrameworks(ctx, a, msg.GetFrameworks())
	ctx.Log().Info().Str("agent", a.id).Str("at", pid.String()).Msg("readmitted agent")
}

// reportReturnedTask notifies the framework that a lost task is running.
func (m *Master) reportReturnedTask(ctx actors.Context, t *task, wasUnreachable bool) {
	message := "Unknown agent reregistered"
	if wasUnreachable {
		message = "Unreachable agent re-reregistered" // as spelled in Mesos
	}
	if !t.framework.connected() {
		return
	}
	status := m.masterStatus(ctx, t, t.proto.GetState(), mesos.TaskStatus_REASON_AGENT_REREGISTERED, message)
	copyTaskCondition(status, t.proto)
	copyFailureCause(status, t.proto)
	m.sendStatus(t.framework, status)
}

// reportMissingTasks notifies frameworks of unreachable tasks that the agent didn't report. Their launch was lost with
// the connection. Reconciliation would return the same state, but frameworks that don't reconcile would wait forever.
func (m *Master) reportMissingTasks(ctx actors.Context, givenUp []*task, msg *wire.ReregisterAgent) {
	if len(givenUp) == 0 {
		return
	}
	known := map[taskKey]bool{}
	for _, t := range msg.GetTasks() {
		known[keyOf(t)] = true
	}
	for _, completed := range msg.GetCompletedFrameworks() {
		for _, t := range completed.GetTasks() {
			known[keyOf(t)] = true
		}
	}
	for _, t := range givenUp {
		f := t.framework
		// Others were already notified that the task is lost.
		if known[keyOf(t.proto)] || !f.connected() || !f.info.Can(mesos.FrameworkInfo_Capability_PARTITION_AWARE) {
			continue
		}
		m.sendStatus(f, newStatus(ctx, t.proto.TaskId, t.proto.AgentId, mesos.TaskState_TASK_GONE,
			mesos.TaskStatus_REASON_RECONCILIATION, "Reconciliation: Task is unknown to the agent"))
	}
}

// reregistrationResponse returns the response to a re-registered agent. It contains the addresses of libmesos
// schedulers, because an UpdateFramework message for each would count as their reconnection; see below.
func (m *Master) reregistrationResponse(a *agent, msg *wire.ReregisterAgent) *wire.AgentReregistered {
	answer := &wire.AgentReregistered{AgentId: a.agentID, Connection: m.connection(a)}
	for _, info := range msg.GetFrameworks() {
		f := m.frameworks.Get(info.GetId().GetValue())
		if f == nil {
			continue
		}
		if pid := f.schedulerFor(a); pid != nil {
			answer.Schedulers = append(answer.Schedulers, &wire.AgentReregistered_Scheduler{FrameworkId: f.frameworkID, Pid: pid})
		}
	}
	return answer
}

// updateReportedFrameworks sends the agent changed descriptions of the frameworks that it reported. Unchanged ones are
// omitted, because the agent would treat the message as a reconnection of the framework, and repeat all pending
// updates.
func (m *Master) updateReportedFrameworks(ctx actors.Context, a *agent, reported []*mesos.FrameworkInfo) {
	for _, info := range reported {
		f := m.frameworks.Get(info.GetId().GetValue())
		switch {
		case f != nil && !proto.Equal(info, f.info):
			ctx.Send(a.pid, f.updateFor(a))
		case f == nil && m.completedByID[info.GetId().GetValue()] != nil:
			ctx.Send(a.pid, &wire.ShutdownFramework{FrameworkId: info.GetId()})
		}
	}
}

func updateAgentInfo(info *mesos.AgentInfo, pid actors.PID) local.RegistryChange {
	return &local.ApplyRegistryOperation_UpdateAgent{UpdateAgent: &local.UpdateAgentInfo{Agent: info, Libprocess: usesLibprocess(pid)}}
}
