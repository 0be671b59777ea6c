package master

import (
	"maps"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Changes for the view, which serves all reads. The changed… methods are called where the state changes. The changes of
// a turn are sent together, so that readers never see a partial turn.

func (m *Master) publishFacts(ctx actors.Context) {
	if len(m.facts) == 0 {
		return
	}
	ctx.Send(m.view, &local.MasterViewChanged{Facts: m.facts})
	m.facts = nil
}

func (m *Master) fact(content local.MasterFactContent) {
	m.facts = append(m.facts, &local.MasterFact{Fact: content})
}

func (m *Master) changedMaster() {
	m.fact(&local.MasterFact_Master{Master: &local.MasterChanged{
		Master: m.info, Leader: m.info,
		StartTime: seconds(m.startTime), ElectedTime: seconds(m.startTime), Recovered: m.recovered,
	}})
}

func (m *Master) changedRoles() {
	changed := &local.RolesChanged{Weights: m.weights, Quotas: m.quotas, Whitelist: slices.Sorted(maps.Keys(m.roles))}
	m.demands.quotas = m.quotas
	m.fact(&local.MasterFact_Roles{Roles: changed})
}

func (m *Master) changedAgent(a *agent) {
	m.ports.agentChanged(a.id)
	m.fact(&local.MasterFact_Agent{Agent: &local.AgentChanged{
		Agent: a.info, Pid: a.pid.String(), Version: a.version, TroupeVersion: a.troupeVersion, LimitsConfinement: a.limitsConfinement,
		Connected: a.connected, Active: a.active(), Deactivated: a.deactivated,
		RegisteredTime: seconds(a.registeredTime), ReregisteredTime: seconds(a.reregisteredTime),
		Capabilities: a.capabilities, Total: a.publishedTotal(), SecretAccess: a.secretAccess, Host: m.ports.reports[a.id].report,
		DrainInfo: a.drain, HeldDrain: a.held, EstimatedDrainStartTime: a.estimatedDrain,
		Number: a.number, Offered: a.offered, InverseOffers: a.inverseOfferResponses, Impediment: a.impediment, Troubles: m.troublesOf(a),
	}})
}

func (m *Master) recoveringAgent(r *recoveringAgent) {
	changed := &local.AgentRecovering{Agent: r.info, Deactivated: r.deactivated, DrainInfo: r.drain, HeldDrain: r.held, Libprocess: r.libprocess}
	m.fact(&local.MasterFact_AgentRecovering{AgentRecovering: changed})
}

func (m *Master) forgotAgent(id *mesos.AgentID, reason local.AgentForgotten_Reason) {
	m.network.departed = append(m.network.departed, id.GetValue())
	delete(m.ports.reports, id.GetValue())
	m.ports.agentChanged(id.GetValue())
	m.fact(&local.MasterFact_AgentForgotten{AgentForgotten: &local.AgentForgotten{AgentId: id, Reason: reason}})
}

// lostAgent adds the change for an unreachable agent.
func (m *Master) lostAgent(id *mesos.AgentID) {
	m.ports.agentChanged(id.GetValue())
	u := m.unreachable.Get(id.GetValue())
	m.fact(&local.MasterFact_AgentForgotten{AgentForgotten: &local.AgentForgotten{
		AgentId: id, Reason: local.AgentForgotten_UNREACHABLE, Hostname: u.host, UnreachableTime: seconds(timeOf(u.time)), Libprocess: u.libprocess,
		Deactivated: u.deactivated,
	}})
}

func (m *Master) changedFramework(f *framework) {
	changed := &local.FrameworkChanged{
		Framework: f.info,
		Active:    f.connected(), Connected: f.connected(), Recovered: f.recovered,
		Completed:      m.completedByID[f.id] == f,
		RegisteredTime: seconds(f.registeredTime), ReregisteredTime: seconds(f.reregisteredTime),
		UnregisteredTime: seconds(f.unregisteredTime),
		SuppressedRoles:  f.suppressed, OfferConstraints: f.constraints,
		Troubles: f.troubles, Reports: f.reports, Libprocess: f.recovered && f.libprocess, AwaitedVolumes: f.volumeWaits.awaited,
		References: f.references.state, ReferencesRejection: f.references.rejection, WaitingStops: f.waitingStops,
	}
	if f.streamID == "" {
		changed.Pid = f.pid.String()
	}
	m.fact(&local.MasterFact_Framework{Framework: changed})
}

func (m *Master) forgotFramework(f *framework) {
	m.fact(&local.MasterFact_FrameworkForgotten{FrameworkForgotten: &local.FrameworkForgotten{FrameworkId: f.frameworkID}})
}

func (m *Master) changedTask(t *mesos.Task, shelf local.TaskChanged_Shelf, status *mesos.TaskStatus) {
	made := &struct { // a single allocation, because hundreds of thousands are created after a failover
		fact    local.MasterFact
		kind    local.MasterFact_Task
		content local.TaskChanged
	}{}
	made.content.Task, made.content.Shelf, made.content.Status = t, shelf, status
	made.kind.Task, made.fact.Fact = &made.content, &made.kind
	m.facts = append(m.facts, &made.fact)
}

func (m *Master) forgotTask(t *mesos.Task, shelf local.TaskChanged_Shelf) {
	forgotten := &local.TaskForgotten{FrameworkId: t.GetFrameworkId(), TaskId: t.GetTaskId(), AgentId: t.GetAgentId(), Shelf: shelf}
	m.fact(&local.MasterFact_TaskForgotten{TaskForgotten: forgotten})
}

func (m *Master) addedExecutor(a *agent, e *executor) {
	m.fact(&local.MasterFact_ExecutorAdded{ExecutorAdded: &local.ExecutorAdded{AgentId: a.agentID, Executor: e.info}})
}

func (m *Master) removedExecutor(a *agent, e *executor) {
	m.fact(&local.MasterFact_ExecutorRemoved{ExecutorRemoved: &local.ExecutorRemoved{
		AgentId: a.agentID, FrameworkId: e.framework.frameworkID, ExecutorId: e.info.GetExecutorId(),
	}})
}

func (m *Master) madeOffers(b *batch) {
	m.fact(&local.MasterFact_OffersMade{OffersMade: b.made})
}

func (m *Master) endedOffers(b *batch, places []uint32) {
	fact := &local.OffersEnded{First: b.made.First, Places: places}
	if len(places) == len(b.agents) {
		fact.Places = nil
	}
	if b.isSparse() {
		// Divided at the end of the turn, because callers may be iterating over its offers.
		m.offers.sparse = append(m.offers.sparse, b)
	}
	m.fact(&local.MasterFact_OffersEnded{OffersEnded: fact})
}

func (m *Master) changedOperation(o *operation) {
	changed := &local.OperationChanged{Operation: &mesos.Operation{
		AgentId: o.agent.agentID, Info: o.info, LatestStatus: o.latest, Statuses: slices.Clone(o.statuses), Uuid: &mesos.UUID{Value: o.uuid},
	}}
	if o.frameworkID != "" {
		changed.Operation.FrameworkId = &mesos.FrameworkID{Value: &o.frameworkID}
	}
	m.fact(&local.MasterFact_Operation{Operation: changed})
}

func (m *Master) forgotOperation(o *operation) {
	m.fact(&local.MasterFact_OperationForgotten{OperationForgotten: &local.OperationForgotten{Uuid: &mesos.UUID{Value: o.uuid}}})
}

// seconds returns a time in seconds since 1970, which is Mesos' format, or 0 for the zero time.
func seconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMicro()) / 1e6
}

func timestamp(t time.Time) *float64 { return new(seconds(t)) }
