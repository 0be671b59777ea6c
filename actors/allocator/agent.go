package allocator

import (
	"container/heap"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// agent contains an agent's resources, their holders, and the clients that don't want the rest.
type agent struct {
	id    string
	info  *mesos.AgentInfo
	place int // index in Allocator.agents
	// number identifies the agent in allotments.
	number uint32

	// free is total without held resources, but with all shared ones.
	total, free *bundle
	holdings    []holding

	filters filterList
	// wake is the expiration time of the first filter, and alarm the agent's index in Allocator.alarms; -1: none.
	wake    int64
	alarm   int
	refused refusals
	// offeredShared contains shared resources of free that were already offered in the current run.
	offeredShared *bundle
	maintenance   *maintenance

	// The following flags are adjacent, because they then share a word of memory.

	// The resources of an agent that is not active or not whitelisted are counted, but not offered.
	active, whitelisted          bool
	multiRole, hierarchicalRoles bool
	gpu, remote                  bool
	// overcommitted means that more is held than the total, because the agent lost resources. free is then recomputed
	// on each change.
	overcommitted bool
	// dirty: an allocation may have become possible since the last run that considered the agent. due: the next run
	// must consider the agent, even if it doesn't cover all agents. withheld: a quota prevented an allocation here.
	// offered: the current run offered resources of the agent.
	dirty, due, withheld, offered bool
}

// knownAgent returns the agent with this ID, or rejects the message.
func (al *Allocator) knownAgent(ctx actors.Context, what string, id *mesos.AgentID) *agent {
	a := al.agentsByID[id.GetValue()]
	if a == nil {
		al.refuse(ctx, what, "agent "+id.GetValue()+" is unknown")
	}
	return a
}

func (al *Allocator) addAgent(ctx actors.Context, msg *local.AddAgent) {
	id := msg.GetAgent().GetId()
	if id.GetValue() == "" || al.agentsByID[id.GetValue()] != nil {
		al.refuse(ctx, "AddAgent", "agent "+id.GetValue()+" already exists or has no ID")
		return
	}
	total, err := al.readTotal(msg.GetTotal(), nothing)
	if err != nil {
		al.refuse(ctx, "AddAgent", "agent "+id.GetValue()+": "+err.Error())
		return
	}
	a := &agent{
		id: id.GetValue(), number: msg.GetNumber(), active: msg.GetActive(),
		total: nothing, free: nothing, place: len(al.agents), alarm: -1,
	}
	al.agents = append(al.agents, a)
	al.bundles.sizeFor(len(al.agents))
	al.agentsByID[a.id] = a
	al.agentsByNumber[a.number] = a
	al.describeAgent(a, msg.GetAgent(), msg.GetCapabilities())
	al.setTotal(a, total)
	for _, used := range msg.GetUsed() {
		al.holdUsed(ctx, a, used.GetFrameworkId(), used.GetResources())
	}
	al.setMaintenance(a, msg.GetUnavailability())
	al.agentAddedDuringRecovery(ctx)
	al.requestRunFor(ctx, a)
}

// describeAgent stores the parts of the agent's description that are not resources.
func (al *Allocator) describeAgent(a *agent, info *mesos.AgentInfo, list []*mesos.AgentInfo_Capability) {
	a.info = info
	a.whitelisted = al.whitelist.admits(info.GetHostname())
	a.remote = al.isRemote(info)
	a.multiRole = mesos.AgentCan(list, mesos.AgentInfo_Capability_MULTI_ROLE)
	a.hierarchicalRoles = mesos.AgentCan(list, mesos.AgentInfo_Capability_HIERARCHICAL_ROLE)
}

// isRemote reports whether the agent is in another region than the master. Nodes without a domain are local.
func (al *Allocator) isRemote(info *mesos.AgentInfo) bool {
	here, there := al.config.GetDomain().GetFaultDomain(), info.GetDomain().GetFaultDomain()
	return here != nil && there != nil && here.GetRegion().GetName() != there.GetRegion().GetName()
}

// setTotal replaces the agent's total, and updates all sums.
func (al *Allocator) setTotal(a *agent, total *bundle) {
	al.trackReserved(total, 1)
	al.trackReserved(a.total, -1)
	al.sorter.total.add(total.sum(al.kinds))
	al.sorter.total.subtract(a.total.sum(al.kinds))
	al.sorter.version++
	al.quotasChanged = true
	a.total = total
	a.gpu = total.all.GPUs() > 0
	a.refused.forgetAll()
	al.recomputeFree(a)
}

// removeAgent removes the agent's resources from their holders, because nothing of a removed agent is returned.
func (al *Allocator) removeAgent(ctx actors.Context, msg *local.RemoveAgent) {
	a := al.knownAgent(ctx, "RemoveAgent", msg.GetAgentId())
	if a == nil {
		return
	}
	for len(a.holdings) > 0 {
		h := a.holdings[len(a.holdings)-1]
		al.release(a, h.client, h.bundle)
	}
	al.setTotal(a, nothing)
	al.dropFiltersOn(a)
	al.setMaintenance(a, nil)
	if a.alarm >= 0 {
		heap.Remove(&al.alarms, a.alarm)
	}
	last := len(al.agents) - 1
	al.agents[a.place] = al.agents[last]
	al.agents[a.place].place = a.place
	al.agents[last] = nil
	al.agents = al.agents[:last]
	a.place = -1
	delete(al.agentsByID, a.id)
	delete(al.agentsByNumber, a.number)
}

func (al *Allocator) updateAgentResources(ctx actors.Context, msg *local.UpdateAgentResources) {
	a := al.knownAgent(ctx, "UpdateAgentResources", msg.GetAgent().GetId())
	if a == nil {
		return
	}
	total, err := al.readTotal(msg.GetTotal(), a.total)
	if err != nil {
		al.refuse(ctx, "UpdateAgentResources", "agent "+a.id+": "+err.Error())
		return
	}
	// A refusal may depend on an attribute. Additional resources are not affected by existing filters.
	if !slices.EqualFunc(a.info.GetAttributes(), msg.GetAgent().GetAttributes(), equalAttributes) {
		al.dropFiltersOn(a)
	}
	al.describeAgent(a, msg.GetAgent(), msg.GetCapabilities())
	if !total.equals(a.total) {
		al.setTotal(a, total)
	}
	al.forgetAllRefusals(a)
	al.requestRunFor(ctx, a)
}

func equalAttributes(a, b *mesos.Attribute) bool { return proto.Equal(a, b) }

func (al *Allocator) setAgentActive(ctx actors.Context, what string, id *mesos.AgentID, active bool) {
	if a := al.knownAgent(ctx, what, id); a != nil {
		a.active = active
		al.forgetAllRefusals(a)
	}
}

// whitelist contains the hostnames whose agents may be offered.
type whitelist struct {
	enabled   bool
	hostnames map[string]bool
}

func (w *whitelist) admits(hostname string) bool { return !w.enabled || w.hostnames[hostname] }

func (al *Allocator) updateWhitelist(ctx actors.Context, msg *local.UpdateWhitelist) {
	al.whitelist = whitelist{enabled: msg.GetEnabled(), hostnames: map[string]bool{}}
	for _, hostname := range msg.GetHostnames() {
		al.whitelist.hostnames[hostname] = true
	}
	for _, a := range al.agents {
		a.whitelisted = al.whitelist.admits(a.info.GetHostname())
	}
	al.markAllDirty()
	al.requestRun(ctx)
}

// forgetAllRefusals forgets all refusals for the agent after a change that may affect any of them.
func (al *Allocator) forgetAllRefusals(a *agent) {
	a.refused.forgetAll()
	al.markDirty(a)
}

// markDirty marks the agent because a client may want it that is not among the remembered refusals.
func (al *Allocator) markDirty(a *agent) {
	if !a.dirty && a.place >= 0 {
		a.dirty = true
		al.dirty = append(al.dirty, a)
	}
}

// markAllDirty marks all agents.
func (al *Allocator) markAllDirty() { al.allDirty = true }

// fitsCluster reports whether the cluster's total doesn't overflow with this new total of an agent.
func (al *Allocator) fitsCluster(total, before *bundle) bool {
	others := slices.Clone(al.sorter.total)
	others.subtract(before.sum(al.kinds))
	return others.fits(total.sum(al.kinds))
}
