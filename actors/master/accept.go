package master

import (
	"fmt"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// acceptance is the state of an ACCEPT call in progress. Its operations are executed in order, each on the result of
// the previous ones, so a framework can reserve resources, create a volume and launch a task in one call. An invalid
// operation is dropped without affecting the others.
type acceptance struct {
	m         *Master
	framework *framework
	agent     *agent
	role      string
	rights    rights.Set

	offered   resources.Resources
	remaining resources.Resources
	// All available shared resources, including those that tasks of this call use, because they can be used again.
	shared resources.Resources
	// Resized volumes, which later operations of the call can't use.
	resized     resources.Resources
	conversions []resources.Conversion
	// Number of operations in the call that are not launches, and whether any of them succeeded.
	operations int
	operated   bool
}

// accept handles an ACCEPT of one or more offers.
func (m *Master) accept(ctx actors.Context, f *framework, call *schedulerv1.Call_Accept, who rights.Set) {
	countLaunches(ctx, call)
	m.setDemotion(ctx, f, 0)
	offers, err := m.acceptedOffers(f, call.GetOfferIds())
	if err != nil {
		m.acceptInvalid(ctx, f, call, err)
		return
	}
	var offered []*mesos.Resource
	acc := &acceptance{m: m, framework: f, agent: offers[0].agent(), role: offers[0].role(), rights: who}
	for _, o := range offers {
		offered = append(offered, o.given()...)
		m.endOffer(o)
	}
	acc.offered = resources.New(offered...)
	acc.remaining = acc.offered
	acc.shared = acc.offered.Filter(resources.Shared)
	f.activity.add(offersAccepted, uint64(len(offers)))
	for _, op := range call.GetOperations() {
		f.activity.count(operations, int32(op.GetType()))
		acc.do(ctx, op)
	}
	acc.finish(ctx, clampFilters(call.GetFilters()))
}

func countLaunches(ctx actors.Context, call *schedulerv1.Call_Accept) {
	for _, op := range call.GetOperations() {
		switch {
		case op.GetType() != mesos.Offer_Operation_LAUNCH:
		case len(op.GetLaunch().GetTaskInfos()) > 0:
			ctx.Count("master/messages_launch_tasks", 1)
		default:
			ctx.Count("master/messages_decline_offers", 1)
		}
	}
}

// acceptedOffers finds the offers and checks whether they can be used together.
func (m *Master) acceptedOffers(f *framework, ids []*mesos.OfferID) ([]offer, error) {
	if len(ids) == 0 {
		return nil, refusef("No offers specified")
	}
	for i, id := range ids {
		for _, other := range ids[:i] {
			if other.GetValue() == id.GetValue() {
				return nil, refusef("Duplicate offer %s in offer list", id.GetValue())
			}
		}
		if i == maxOffersTogether {
			return nil, refusef("More than %d offers in one call", maxOffersTogether)
		}
	}
	offers := make([]offer, 0, len(ids))
	for _, id := range ids {
		o, ok := m.findOffer(id)
		if !ok {
			return nil, refusef("Offer %s is no longer valid", id.GetValue())
		}
		offers = append(offers, o)
	}
	for _, o := range offers {
		if o.batch.framework != f {
			return nil, refusef("Offer %s has invalid framework %s while framework %s is expected", o.id(), o.batch.framework.id, f.id)
		}
	}
	first := offers[0]
	for _, o := range offers {
		if o.role() != first.role() {
			return nil, refusef("Aggregated offers must be allocated to the same role. Offer %s uses role '%s but another is using role '%s",
				o.id(), o.role(), first.role())
		}
	}
	for _, o := range offers {
		if o.agent() != first.agent() {
			return nil, refusef("Aggregated offers must belong to one single agent. Offer %s uses agent %s and agent %s",
				o.id(), o.agent().id, first.agent().id)
		}
	}
	return offers, nil
}

// maxOffersTogether limits the number of offers in a call. An agent usually has one offer per role.
const maxOffersTogether = 1000

// acceptInvalid returns the valid offers, and reports that the operations were not executed.
func (m *Master) acceptInvalid(ctx actors.Context, f *framework, call *schedulerv1.Call_Accept, err error) {
	for _, id := range call.GetOfferIds() {
		if o, ok := m.findOffer(id); ok && o.batch.framework == f {
			m.discard(ctx, o, nil)
		}
	}
	ctx.Log().Warn().Str("framework", f.id).Err(err).Msg("ACCEPT call used invalid offers")
	message := "Task launched with invalid offers: " + err.Error()
	state := f.info.LostState(mesos.TaskState_TASK_DROPPED)
	for _, op := range call.GetOperations() {
		tasks, isLaunch := launchedTasks(op)
		if !isLaunch {
			m.dropOperation(ctx, f, op, "Operation attempted with invalid offers: "+err.Error())
			continue
		}
		for _, info := range tasks {
			if t := f.tasks.Get(info.GetTaskId().GetValue()); t != nil && !t.proto.GetState().IsTerminal() {
				// The client repeated a call after it missed the response, and the task of the first call is running.
				// Mesos reports such a task as dropped, after which the framework would forget it.
				continue
			}
			m.refuseTask(ctx, f, info, state, mesos.TaskStatus_REASON_INVALID_OFFERS, message)
		}
	}
}

// launchedTasks returns the tasks of a LAUNCH or LAUNCH_GROUP.
func launchedTasks(op *mesos.Offer_Operation) (tasks []*mesos.TaskInfo, isLaunch bool) {
	switch op.GetType() {
	case mesos.Offer_Operation_LAUNCH:
		return op.GetLaunch().GetTaskInfos(), true
	case mesos.Offer_Operation_LAUNCH_GROUP:
		return op.GetLaunchGroup().GetTaskGroup().GetTasks(), true
	}
	return nil, false
}

// refuseTask reports a task that was not launched.
func (m *Master) refuseTask(ctx actors.Context, f *framework, info *mesos.TaskInfo, state mesos.TaskState, reason mesos.TaskStatus_Reason, message string) {
	m.sendRefusal(ctx, f, newStatus(ctx, info.GetTaskId(), info.GetAgentId(), state, reason, message))
}

func (m *Master) sendRefusal(ctx actors.Context, f *framework, status *mesos.TaskStatus) {
	m.countEnd(ctx, f, status.GetState(), status)
	m.sendStatus(f, status)
}

// maxOperationsTogether limits the number of operations on resources in a call, because each of them processes all
// resources of the agent. Launches are not counted.
const maxOperationsTogether = 500

// do executes an operation.
func (acc *acceptance) do(ctx actors.Context, op *mesos.Offer_Operation) {
	switch op.GetType() {
	case mesos.Offer_Operation_LAUNCH:
		acc.launch(ctx, op)
	case mesos.Offer_Operation_LAUNCH_GROUP:
		acc.launchGroup(ctx, op)
	case mesos.Offer_Operation_UNKNOWN:
		ctx.Log().Warn().Str("framework", acc.framework.id).Msg("ignoring an operation of unknown type")
	default:
		if acc.operations++; acc.operations > maxOperationsTogether {
			acc.m.dropOperation(ctx, acc.framework, op, fmt.Sprintf("More than %d operations in one call", maxOperationsTogether))
			return
		}
		acc.operate(ctx, op)
	}
}

// available returns the resources that a task may use.
func (acc *acceptance) available() resources.Resources {
	if acc.shared.IsEmpty() {
		return acc.remaining
	}
	return acc.remaining.Filter(resources.NonShared).Add(acc.shared)
}

// consume removes the resources of a launched task or executor from the remaining ones. Shared resources can be used
// more often than they were offered, and the allocator is notified of the additional copies.
func (acc *acceptance) consume(used resources.Resources) {
	if !acc.shared.IsEmpty() {
		more := used.Filter(resources.Shared).Subtract(acc.remaining.Filter(resources.Shared))
		if !more.IsEmpty() {
			acc.conversions = append(acc.conversions, resources.Conversion{Converted: more})
		}
	}
	acc.remaining = acc.remaining.Subtract(used)
}

// finish notifies the allocator of the result. Converted resources are returned without filters, and unused ones count
// as declined.
func (acc *acceptance) finish(ctx actors.Context, filters *mesos.Filters) {
	f, a := acc.framework, acc.agent
	if acc.operated {
		acc.m.changedAgent(a)
	}
	for _, c := range acc.conversions {
		ctx.Send(acc.m.allocator, &local.ApplyConversion{
			FrameworkId: f.frameworkID, AgentId: a.agentID,
			Consumed: c.Consumed.Protos(), Converted: c.Converted.Protos(),
		})
	}
	left := acc.remaining
	if len(acc.conversions) > 0 {
		made := acc.remaining.Subtract(acc.offered)
		acc.m.returnResources(ctx, f.frameworkID, a.agentID, made.Add(acc.resized).Protos(), nil)
		left = acc.remaining.Subtract(made) // It doesn't contain resized volumes.
	}
	if filters.GetRefuseSeconds() == 0 && !left.Equal(acc.offered) {
		filters = nil // If the framework used some of the offer, the rest can be offered again immediately, because this can't repeat indefinitely.
	}
	acc.m.returnResources(ctx, f.frameworkID, a.agentID, left.Protos(), filters)
}
