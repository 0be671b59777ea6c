package master

import (
	"errors"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// answerOperator sends the response to an operator's call.
func (m *Master) answerOperator(ctx actors.Context, a answer) {
	if a != answeredLater {
		m.respond(ctx, ctx.Sender(), a)
	}
}

// operatorCall handles an operator's call that changes something. The view serves reads.
func (m *Master) operatorCall(ctx actors.Context, msg *local.HandleOperatorCall) answer {
	if !m.recovered {
		return notRecovered
	}
	call := msg.GetCall()
	if err := calls.ValidateMaster(call); err != nil {
		return refused(statusBadRequest, "Failed to validate master::Call: "+err.Error())
	}
	who := caller{principal: msg.GetPrincipal(), rights: msg.GetRights()}
	if err := authorizeRoleCall(who.rights, call); err != nil {
		return refused(statusForbidden, err.Error())
	}
	switch call.GetType() {
	case masterv1.Call_RESERVE_RESOURCES, masterv1.Call_UNRESERVE_RESOURCES, masterv1.Call_CREATE_VOLUMES,
		masterv1.Call_DESTROY_VOLUMES, masterv1.Call_GROW_VOLUME, masterv1.Call_SHRINK_VOLUME:
		id, op := operationOf(call)
		return m.changeResources(ctx, who, id, op)
	case masterv1.Call_UPDATE_WEIGHTS:
		return m.updateWeights(ctx, call.GetUpdateWeights().GetWeightInfos())
	case masterv1.Call_UPDATE_QUOTA:
		return m.updateQuota(ctx, call.GetUpdateQuota())
	case masterv1.Call_SET_QUOTA:
		return m.setQuota(ctx, call.GetSetQuota().GetQuotaRequest())
	case masterv1.Call_REMOVE_QUOTA:
		return m.removeQuota(ctx, call.GetRemoveQuota().GetRole())
	case masterv1.Call_UPDATE_MAINTENANCE_SCHEDULE:
		return m.updateSchedule(ctx, call.GetUpdateMaintenanceSchedule().GetSchedule())
	case masterv1.Call_START_MAINTENANCE:
		return m.startMaintenance(ctx, call.GetStartMaintenance().GetMachines())
	case masterv1.Call_STOP_MAINTENANCE:
		return m.stopMaintenance(ctx, call.GetStopMaintenance().GetMachines())
	case masterv1.Call_TEARDOWN:
		return m.teardownForOperator(ctx, who.rights, call.GetTeardown().GetFrameworkId())
	case masterv1.Call_DEACTIVATE_AGENT:
		return m.deactivateAgent(ctx, call.GetDeactivateAgent().GetAgentId())
	case masterv1.Call_REACTIVATE_AGENT:
		return m.reactivateAgent(ctx, call.GetReactivateAgent().GetAgentId())
	case masterv1.Call_DRAIN_AGENT:
		if m.refusesRemoval(ctx, msg) {
			return answeredLater
		}
		if drain := call.GetDrainAgent(); msg.Acceptance != nil && drain.GetMarkGone() && m.unreachable.Has(drain.GetAgentId().GetValue()) {
			return m.markAgentGone(ctx, drain.AgentId) // It can't be drained first. The call of Mesos, without an acceptance, waits for it.
		}
		return m.drainAgent(ctx, call.GetDrainAgent(), msg.GetIgnoreDisruptionLimit(), ctx.Sender())
	case masterv1.Call_MARK_AGENT_GONE:
		return m.markAgentGone(ctx, call.GetMarkAgentGone().GetAgentId())
	}
	return refused(statusNotImplemented, "")
}

// operationOf returns the equivalent operation of a framework.
func operationOf(call *masterv1.Call) (*mesos.AgentID, *mesos.Offer_Operation) {
	op := &mesos.Offer_Operation{}
	switch call.GetType() {
	case masterv1.Call_RESERVE_RESOURCES:
		c := call.ReserveResources
		op.Type = mesos.Offer_Operation_RESERVE.Enum()
		op.Reserve = &mesos.Offer_Operation_Reserve{Source: c.Source, Resources: c.Resources}
		return c.AgentId, op
	case masterv1.Call_UNRESERVE_RESOURCES:
		c := call.UnreserveResources
		op.Type, op.Unreserve = mesos.Offer_Operation_UNRESERVE.Enum(), &mesos.Offer_Operation_Unreserve{Resources: c.Resources}
		return c.AgentId, op
	case masterv1.Call_CREATE_VOLUMES:
		c := call.CreateVolumes
		op.Type, op.Create = mesos.Offer_Operation_CREATE.Enum(), &mesos.Offer_Operation_Create{Volumes: c.Volumes}
		return c.AgentId, op
	case masterv1.Call_DESTROY_VOLUMES:
		c := call.DestroyVolumes
		op.Type, op.Destroy = mesos.Offer_Operation_DESTROY.Enum(), &mesos.Offer_Operation_Destroy{Volumes: c.Volumes}
		return c.AgentId, op
	case masterv1.Call_GROW_VOLUME:
		c := call.GrowVolume
		op.Type = mesos.Offer_Operation_GROW_VOLUME.Enum()
		op.GrowVolume = &mesos.Offer_Operation_GrowVolume{Volume: c.Volume, Addition: c.Addition}
		return c.AgentId, op
	default:
		c := call.ShrinkVolume
		op.Type = mesos.Offer_Operation_SHRINK_VOLUME.Enum()
		op.ShrinkVolume = &mesos.Offer_Operation_ShrinkVolume{Volume: c.Volume, Subtract: c.Subtract}
		return c.AgentId, op
	}
}

func (m *Master) teardownForOperator(ctx actors.Context, who rights.Set, id *mesos.FrameworkID) answer {
	f := m.frameworks.Get(id.GetValue())
	if f == nil || !f.isConfined() || !mayManage(who, f, f.group()) {
		if a := authorizeTeardown(who, f); a != ok {
			return a
		}
	}
	m.endFramework(ctx, f, &response{ctx.Sender(), ok})
	return answeredLater
}

// authorizeTeardown checks whether the ACLs allow a user to remove a framework, which can be nil, and to kill its tasks.
func authorizeTeardown(who rights.Set, f *framework) answer {
	if !who.MayAny(rights.TeardownFramework) && who.Level("/") < rights.Admin { // The response doesn't reveal whether it exists.
		return refused(statusForbidden, "Not authorized: the ACLs ("+rights.TeardownFramework.ACL+") do not allow it, and a deployer can end only the confined tasks and frameworks of their groups")
	}
	if f == nil {
		return refused(statusBadRequest, "No framework found with specified ID")
	}
	if err := who.Check(rights.TeardownFramework, f.info.GetPrincipal()); err != nil {
		return refused(statusForbidden, err.Error())
	}
	return ok
}

// killForOperator kills a task as its framework would.
func (m *Master) killForOperator(ctx actors.Context, msg *local.KillTaskForOperator) answer {
	if !m.recovered {
		return notRecovered
	}
	f := m.frameworks.Get(msg.GetFrameworkId().GetValue())
	var t *task
	if f != nil {
		t = f.tasks.Get(msg.GetTaskId().GetValue())
	}
	if t == nil || !secrets.IsConfined(t.proto.Labels) || !mayManage(msg.GetRights(), f, secrets.GroupOf(t.proto.Labels)) {
		if a := authorizeTeardown(msg.GetRights(), f); a != ok {
			return a
		}
	}
	if t == nil {
		return refused(statusBadRequest, "No task found with specified ID")
	}
	m.kill(ctx, f, &schedulerv1.Call_Kill{TaskId: msg.GetTaskId(), KillPolicy: msg.GetKillPolicy()})
	return ok
}

// changeResources converts resources for an operator, as a framework does with its offers. Resources of tasks can't be
// changed, and offers are rescinded as far as necessary.
func (m *Master) changeResources(ctx actors.Context, who caller, id *mesos.AgentID, given *mesos.Offer_Operation) answer {
	a := m.agents.Get(id.GetValue())
	if a == nil {
		return refused(statusBadRequest, "No agent found with specified ID")
	}
	op, err := resources.UpgradeOperation(given)
	if err != nil {
		return refused(statusBadRequest, err.Error())
	}
	c := &change{agent: a, principal: who.principal, rights: who.rights, op: op, of: m.unused(a)}
	if err := c.validate(); err != nil {
		return refused(statusBadRequest, "Invalid "+op.GetType().String()+" operation on agent "+a.describe()+": "+err.Error())
	}
	if err := c.authorize(); err != nil {
		return refused(statusForbidden, err.Error())
	}
	if !a.connected {
		// The agent would not receive the operation, and re-register with its previous resources.
		return refused(statusConflict, "Agent "+a.describe()+" is disconnected; try again when it has reconnected")
	}
	done, err := c.convert()
	if errors.Is(err, resources.ErrNotContained) {
		steps, _ := resources.Conversions(c.op)
		return refused(statusConflict, "Agent "+a.describe()+" lacks "+missing(steps, c.of).String()+": tasks use it, or it doesn't exist. No task uses "+c.of.String())
	}
	if err != nil {
		return refused(statusConflict, err.Error())
	}
	taken := m.offersWith(a, done.steps)
	if err := m.apply(ctx, c); err != nil {
		return refused(statusConflict, err.Error())
	}
	a.operatorChanged = true
	// The allocator is notified first, so that it doesn't offer the rescinded resources according to the previous
	// total.
	ctx.Send(m.allocator, &local.UpdateAgentResources{Agent: a.info, Capabilities: a.capabilities, Total: a.publishedTotal()})
	for _, o := range taken {
		m.rescind(ctx, o)
	}
	m.rescindVolumes(ctx, c)
	m.changedAgent(a)
	return accepted
}

// missing returns the required resources that are not available.
func missing(steps []resources.Conversion, of resources.Resources) resources.Resources {
	asked := resources.Resources{}
	for _, step := range steps {
		asked = asked.Add(step.Consumed)
	}
	return asked.Subtract(of)
}

// unused returns the resources of the agent without those of tasks and executors. They may be offered.
func (m *Master) unused(a *agent) resources.Resources {
	left := a.usableTotal()
	for _, u := range m.usedByFramework(a) {
		left = left.Subtract(resources.New(u.GetResources()...).Unallocate())
	}
	return left
}

// free returns the resources that are neither used nor offered.
func (m *Master) free(a *agent) resources.Resources {
	left := m.unused(a)
	for _, o := range a.offers {
		left = left.Subtract(o.resources())
	}
	return left
}

// hasResources reports whether all allocated resources exist and are free. The allocator may have allocated them before
// it was notified of an operator's change.
func (m *Master) hasResources(a *agent, given []*mesos.Resource) bool {
	list := resources.New(given...).Unallocate()
	return m.free(a).Contains(list.Filter(resources.NonShared)) && a.total.Contains(list.Filter(resources.Shared))
}

// offersWith returns enough offers of the agent to free all resources that the steps require.
func (m *Master) offersWith(a *agent, steps []resources.Conversion) (list []offer) {
	lacking := missing(steps, m.free(a))
	for _, o := range a.offers {
		if rest := lacking.Subtract(o.resources()); !rest.Equal(lacking) {
			lacking = rest
			list = append(list, o)
		}
	}
	return list
}

// resources returns the resources of the offer without their allocation.
func (o offer) resources() resources.Resources { return resources.New(o.given()...).Unallocate() }
