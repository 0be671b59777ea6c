package master

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
)

// A task joins the network by naming it in a NetworkInfo. Its framework needs no other call.

// validateNetwork refuses containers of frameworks that may not join the network.
func (acc *acceptance) validateNetwork(containers ...*mesos.ContainerInfo) error {
	m := acc.m
	for _, container := range containers {
		if routing.Joined(container) == nil && routing.SharedWith(container) == "" || m.whyDisabled() != "" {
			continue
		}
		if err := m.mayJoinNetwork(acc.framework, acc.rights); err != nil || m.network.addressRange != "" {
			return err
		}
		_, err := m.chooseRange()
		return err
	}
	return nil
}

func (m *Master) mayJoinNetwork(f *framework, who rights.Set) error {
	return m.checkGroupAccess(f, who, "the network "+routing.Name)
}

// withNetworkGroup puts a container that joins the network without groups into the group in the labels of its task or executor.
func (acc *acceptance) withNetworkGroup(container *mesos.ContainerInfo, labels *mesos.Labels) *mesos.ContainerInfo {
	if joined := routing.Joined(container); joined == nil || len(joined.Groups) > 0 || acc.m.network.blocks[acc.agent.id] == nil {
		return container
	}
	container = proto.CloneOf(container)
	routing.Joined(container).Groups = []string{secrets.GroupOf(labels)}
	return container
}

// deferredCalls are calls about tasks that wait until the agent of the first one has its block of addresses.
type deferredCalls struct{ calls []*local.HandleSchedulerCall }

var _ = image.Types(&deferredCalls{})

// deferCall reports whether a call is handled later. The calls that follow a deferred launch wait too, so that they find its tasks.
func (m *Master) deferCall(ctx actors.Context, f *framework, call *schedulerv1.Call, who rights.Set) bool {
	switch call.GetType() {
	case schedulerv1.Call_ACCEPT, schedulerv1.Call_KILL, schedulerv1.Call_RECONCILE, schedulerv1.Call_SHUTDOWN, schedulerv1.Call_MESSAGE:
	default:
		return false
	}
	if f.deferred == nil {
		if !m.requestBlock(ctx, f, call.GetAccept(), who) {
			return false
		}
		// The registrar responds in order, so this empty change follows the one with the block.
		f.deferred = &deferredCalls{}
		m.store(ctx, &local.ApplyRegistryOperation_AllocateNetwork{AllocateNetwork: &routing.Allocation{}}, f.deferred)
	}
	f.deferred.calls = append(f.deferred.calls, &local.HandleSchedulerCall{Call: call, Rights: who})
	return true
}

// requestBlock starts the network for the first launch that joins it. It reports whether a launch must wait for its agent's block.
func (m *Master) requestBlock(ctx actors.Context, f *framework, accept *schedulerv1.Call_Accept, who rights.Set) bool {
	n := &m.network
	if len(accept.GetOfferIds()) == 0 || !slices.ContainsFunc(accept.Operations, joinsNetwork) || m.whyDisabled() != "" || m.mayJoinNetwork(f, who) != nil {
		return false
	}
	o, found := m.findOffer(accept.OfferIds[0])
	if !found || n.addressRange == "" && m.startNetwork(ctx) != nil {
		return false // The validation of the launch reports the reason.
	}
	return n.blocks[o.agent().id].GetPublicKey() != nil && n.table.Hosts.Get(o.agent().id) == nil
}

func joinsNetwork(op *mesos.Offer_Operation) bool {
	tasks, _ := launchedTasks(op)
	return routing.Joined(op.GetLaunchGroup().GetExecutor().GetContainer()) != nil || slices.ContainsFunc(tasks, func(task *mesos.TaskInfo) bool {
		return routing.Joined(task.GetContainer()) != nil || routing.Joined(task.GetExecutor().GetContainer()) != nil
	})
}

func (d *deferredCalls) stored(ctx actors.Context, m *Master, _ bool) {
	// The agent must receive its block at the end of this turn, before the launch.
	ctx.Cancel(m.network.pause)
	m.network.pause = 0
	ctx.Send(ctx.Self(), d.calls[0])
}

// resumeCall handles the oldest deferred call of a framework. Like any other call, each has a turn of its own.
func (m *Master) resumeCall(ctx actors.Context, msg *local.HandleSchedulerCall) {
	f := m.frameworks.Get(msg.GetCall().GetFrameworkId().GetValue())
	if f == nil || f.deferred == nil {
		return
	}
	m.handle(ctx, f, msg.Call, msg.Rights)
	if f.deferred.calls = f.deferred.calls[1:]; len(f.deferred.calls) == 0 {
		f.deferred = nil
	} else {
		ctx.Send(ctx.Self(), f.deferred.calls[0])
	}
}
