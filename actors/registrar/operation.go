package registrar

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/snapshots"
)

func (r *Registrar) applyRegistryOperation(ctx actors.Context, msg *local.ApplyRegistryOperation) {
	op := operation{asker: ctx.Sender(), request: msg}
	if r.failure != "" {
		op.fail(ctx, r.failure)
		return
	}
	r.waiting = append(r.waiting, op)
	r.writeWaiting(ctx)
}

// fullWrite is the size in bytes at which a write accepts no further operations. ZooKeeper rejects writes of more than
// 1 MB.
const fullWrite = 512 << 10

// writeWaiting applies the waiting operations in order and stores them in one write, as far as the size limit allows.
// Operations without changes are also answered after the write, to preserve the order of answers.
func (r *Registrar) writeWaiting(ctx actors.Context) {
	if r.writing != nil || len(r.waiting) == 0 {
		return
	}
	b := &batch{}
	changes := newOverlay(r.entries)
	for len(r.waiting) > 0 && changes.size < fullWrite {
		op := r.waiting[0]
		r.waiting = r.waiting[1:]
		changed, err := perform(changes, op.request)
		answer := &local.RegistryOperationApplied{Correlation: op.request.Correlation, Changed: changed}
		if err != nil {
			answer.Error = err.Error()
		}
		b.operations, b.answers = append(b.operations, op), append(b.answers, answer)
	}
	if len(changes.order) == 0 {
		b.answer(ctx, "")
		return
	}
	r.startWrite(ctx, changes, b)
}

// batch contains the operations of one write and their answers.
type batch struct {
	operations []operation
	answers    []*local.RegistryOperationApplied
}

func (b *batch) answer(ctx actors.Context, failure string) {
	for i, op := range b.operations {
		if failure != "" {
			op.fail(ctx, failure)
			continue
		}
		ctx.Send(op.asker, b.answers[i])
	}
}

func (op operation) fail(ctx actors.Context, reason string) {
	ctx.Send(op.asker, &local.RegistryOperationApplied{Correlation: op.request.Correlation, Error: reason})
}

// perform applies an operation to the overlay. It reports whether anything changed. In case of an error, nothing has
// changed.
func perform(o *overlay, msg *local.ApplyRegistryOperation) (changed bool, err error) {
	switch op := msg.Operation.(type) {
	case *local.ApplyRegistryOperation_SetGrantees:
		return setGrantees(o, op.SetGrantees), nil
	case *local.ApplyRegistryOperation_SetJoinedHosts:
		return setJoinedHosts(o, op.SetJoinedHosts), nil
	case *local.ApplyRegistryOperation_SetAlertEntries:
		return setAlertEntries(o, op.SetAlertEntries), nil
	case *local.ApplyRegistryOperation_SetSnapshotRecord:
		o.put(snapshots.RegistryKey, op.SetSnapshotRecord.Value)
		return true, nil
	case *local.ApplyRegistryOperation_ChangeReferences:
		return changeEntries(o, prefixReference, op.ChangeReferences.Put, op.ChangeReferences.Delete), nil
	case *local.ApplyRegistryOperation_ChangeStopGrants:
		return changeEntries(o, prefixStopGrant, op.ChangeStopGrants.Put, op.ChangeStopGrants.Delete), nil
	case *local.ApplyRegistryOperation_SetHostMaintenance:
		return setHostMaintenance(o, op.SetHostMaintenance.GetMaintenance()), nil
	case *local.ApplyRegistryOperation_AdmitAgent:
		return admitAgent(o, op.AdmitAgent)
	case *local.ApplyRegistryOperation_UpdateAgent:
		return updateAgent(o, op.UpdateAgent)
	case *local.ApplyRegistryOperation_MarkUnreachable:
		return markUnreachable(o, op.MarkUnreachable)
	case *local.ApplyRegistryOperation_MarkReachable:
		return markReachable(o, op.MarkReachable)
	case *local.ApplyRegistryOperation_MarkGone:
		return markGone(o, op.MarkGone)
	case *local.ApplyRegistryOperation_ForgetAgent:
		return remove(o, prefixAgent+op.ForgetAgent.AgentId.GetValue()), nil
	case *local.ApplyRegistryOperation_Prune:
		return prune(o, op.Prune), nil
	case *local.ApplyRegistryOperation_SetDrain:
		return setDrain(o, op.SetDrain)
	case *local.ApplyRegistryOperation_ChangeSecrets:
		return changeSecrets(o, op.ChangeSecrets), nil
	case *local.ApplyRegistryOperation_SetWeights:
		return setWeights(o, op.SetWeights), nil
	case *local.ApplyRegistryOperation_SetQuotas:
		return setQuotas(o, op.SetQuotas), nil
	case *local.ApplyRegistryOperation_SetMaintenance:
		o.putMessage(keyMaintenance, op.SetMaintenance)
		return true, nil
	case *local.ApplyRegistryOperation_RememberFramework:
		return rememberFramework(o, op.RememberFramework.Framework)
	case *local.ApplyRegistryOperation_CompleteFramework:
		return completeFramework(o, op.CompleteFramework)
	case *local.ApplyRegistryOperation_AllocateNetwork:
		return allocateNetwork(o, op.AllocateNetwork), nil
	case *local.ApplyRegistryOperation_SetServices:
		return setServices(o, op.SetServices), nil
	}
	return false, fmt.Errorf("registry operation %d has an unknown type", msg.Correlation)
}

func remove(o *overlay, key string) bool {
	if !o.has(key) {
		return false
	}
	o.delete(key)
	return true
}

func admitAgent(o *overlay, op *local.AdmitAgent) (bool, error) {
	agent := op.Agent
	id := agent.GetId().GetValue()
	switch {
	case id == "":
		return false, fmt.Errorf("can't admit an agent without an ID")
	case o.has(prefixGone + id):
		return false, fmt.Errorf("can't admit agent %s: it is marked gone", id)
	case o.has(prefixAgent + id):
		return false, nil
	}
	o.putMessage(prefixAgent+id, &local.RegisteredAgent{Info: agent, Libprocess: op.Libprocess})
	return true, nil
}

func updateAgent(o *overlay, op *local.UpdateAgentInfo) (bool, error) {
	agent := op.Agent
	key := prefixAgent + agent.GetId().GetValue()
	stored := &local.RegisteredAgent{}
	if !o.getMessage(key, stored) {
		return false, fmt.Errorf("can't update agent %s: it is not admitted", agent.GetId().GetValue())
	}
	if proto.Equal(stored.Info, agent) && stored.Libprocess == op.Libprocess {
		return false, nil
	}
	stored.Info, stored.Libprocess = agent, op.Libprocess
	o.putMessage(key, stored)
	return true, nil
}

func markUnreachable(o *overlay, op *local.MarkAgentUnreachable) (bool, error) {
	id := op.AgentId.GetValue()
	stored := &local.RegisteredAgent{}
	if !o.getMessage(prefixAgent+id, stored) {
		if o.has(prefixUnreachable + id) {
			return false, nil
		}
		return false, fmt.Errorf("can't mark agent %s unreachable: it is not admitted", id)
	}
	o.delete(prefixAgent + id)
	o.putMessage(prefixUnreachable+id, &local.UnreachableAgent{
		Id: op.AgentId, Timestamp: op.Timestamp, DrainInfo: stored.DrainInfo, Deactivated: stored.Deactivated, Hostname: op.Hostname,
		Libprocess: op.Libprocess, HeldDrain: stored.HeldDrain,
	})
	return true, nil
}

func markReachable(o *overlay, op *local.MarkAgentReachable) (bool, error) {
	agent := op.Agent
	id := agent.GetId().GetValue()
	if o.has(prefixAgent + id) {
		return false, nil
	}
	if o.has(prefixGone + id) {
		return false, fmt.Errorf("can't mark agent %s reachable: it is marked gone", id)
	}
	returned := &local.RegisteredAgent{Info: agent, Libprocess: op.Libprocess}
	unreachable := &local.UnreachableAgent{}
	if o.getMessage(prefixUnreachable+id, unreachable) {
		returned.DrainInfo, returned.Deactivated, returned.HeldDrain = unreachable.DrainInfo, unreachable.Deactivated, unreachable.HeldDrain
		o.delete(prefixUnreachable + id)
	}
	o.putMessage(prefixAgent+id, returned)
	return true, nil
}

func markGone(o *overlay, op *local.MarkAgentGone) (bool, error) {
	id := op.AgentId.GetValue()
	if o.has(prefixGone + id) {
		return false, nil
	}
	// The agent may have been removed in the meantime, so it must not be added again.
	_ = remove(o, prefixAgent+id) || remove(o, prefixUnreachable+id)
	o.putMessage(prefixGone+id, &local.GoneAgent{Id: op.AgentId, Timestamp: op.Timestamp})
	return true, nil
}

func prune(o *overlay, op *local.PruneAgents) bool {
	changed := false
	for _, id := range op.Unreachable {
		changed = remove(o, prefixUnreachable+id.GetValue()) || changed
	}
	for _, id := range op.Gone {
		changed = remove(o, prefixGone+id.GetValue()) || changed
	}
	return changed
}

// setDrain also supports unreachable agents, so that the decision takes effect when the agent returns.
func setDrain(o *overlay, op *local.SetAgentDrain) (bool, error) {
	id := op.AgentId.GetValue()
	agent := &local.RegisteredAgent{}
	if o.getMessage(prefixAgent+id, agent) {
		agent.DrainInfo, agent.Deactivated, agent.HeldDrain = op.DrainInfo, op.Deactivated, op.HeldDrain
		o.putMessage(prefixAgent+id, agent)
		return true, nil
	}
	unreachable := &local.UnreachableAgent{}
	if o.getMessage(prefixUnreachable+id, unreachable) {
		unreachable.DrainInfo, unreachable.Deactivated, unreachable.HeldDrain = op.DrainInfo, op.Deactivated, op.HeldDrain
		o.putMessage(prefixUnreachable+id, unreachable)
		return true, nil
	}
	return false, nil // It was removed in the meantime.
}

func setWeights(o *overlay, op *local.SetWeights) bool {
	for _, weight := range op.Weights {
		o.putMessage(prefixWeight+weight.GetRole(), weight)
	}
	return len(op.Weights) > 0
}

// setQuotas removes the entry if the quota has the default value: no guarantee and no limit.
func setQuotas(o *overlay, op *local.SetQuotas) bool {
	for _, quota := range op.Quotas {
		key := prefixQuota + quota.GetRole()
		if len(quota.GetGuarantees()) == 0 && len(quota.GetLimits()) == 0 {
			o.delete(key)
			continue
		}
		o.putMessage(key, quota)
	}
	return len(op.Quotas) > 0
}

// rememberFramework does nothing if the framework's data hasn't changed.
func rememberFramework(o *overlay, framework *local.RegisteredFramework) (bool, error) {
	id := framework.GetInfo().GetId().GetValue()
	if id == "" {
		return false, fmt.Errorf("can't store a framework without an ID")
	}
	stored := &local.RegisteredFramework{}
	if o.getMessage(prefixFramework+id, stored) && proto.Equal(stored, framework) {
		return false, nil
	}
	o.putMessage(prefixFramework+id, framework)
	return true, nil
}

func completeFramework(o *overlay, op *local.CompleteFramework) (changed bool, err error) {
	if op.Framework != nil {
		if changed, err = rememberFramework(o, op.Framework); err != nil {
			return false, err
		}
	}
	return remove(o, prefixFramework+op.Forgotten.GetValue()) || changed, nil
}

// setServices changes the entry of the last master, whose own fields remain.
func setServices(o *overlay, services *local.KnownServices) bool {
	master := &mesos.MasterInfo{}
	if !o.getMessage(keyMaster, master) {
		return false // Each recovery stores a master.
	}
	putLastMaster(o, master, &local.KnownServices{Services: services.GetServices(), ClusterId: knownServices(o).ClusterId})
	return true
}

// putLastMaster stores both messages as one, which versions without KnownServices read as a MasterInfo.
func putLastMaster(o *overlay, master *mesos.MasterInfo, services *local.KnownServices) {
	master = proto.CloneOf(master)
	master.ProtoReflect().SetUnknown(nil) // the former services
	o.putMessage(keyMaster, master)
	info, _ := o.get(keyMaster)
	o.putMessage(keyMaster, services)
	added, _ := o.get(keyMaster)
	o.put(keyMaster, append(info, added...))
}

// knownServices returns the services in the entry of the last master.
func knownServices(o *overlay) *local.KnownServices {
	services := &local.KnownServices{}
	o.getMessage(keyMaster, services)
	services.ProtoReflect().SetUnknown(nil) // the fields of MasterInfo
	return services
}
