package agent

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/trouble"
)

// A host can have less after a restart than its tasks, volumes and reservations hold. The agent keeps all of them, and reports a problem
// until they fit. The master offers nothing that tasks hold, but it refuses an agent whose info doesn't contain its volumes and
// reservations. The info therefore includes their excess for as long as they exist.

// capacity is the state of an agent whose host has shrunk. It is zero for others.
type capacity struct {
	// excess is the part of the resources in the agent's info that the host doesn't have.
	excess  resources.Resources
	problem *trouble.Trouble
}

// configured returns the resources that the flags specify, or that were detected.
func (a *Agent) configured() resources.Resources {
	return resources.New(a.config.GetInfo().GetResources()...)
}

// mayShrink reports whether the policy lets the agent start with less than it holds.
func (a *Agent) mayShrink() bool {
	policy := a.config.GetReconfigurationPolicy()
	return policy == reconfigurationResize || policy == reconfigurationRenew
}

// shrinkage returns the amounts in before that now lacks. It omits ports, and static reservations and separate disks of which nothing is
// left, because those don't depend on the size of a host. Their loss is usually a mistake in the flags.
func shrinkage(before, now resources.Resources) resources.Resources {
	return before.Subtract(now).Filter(resources.Scalars).Filter(func(r *resources.Resource) bool {
		isPlain := resources.Unreserved(r) && r.Disk() == nil
		return isPlain || !now.Subtract(resources.Of(*r)).Equal(now)
	})
}

// fitResources derives the agent's total, and the resources in its info, from its volumes and dynamic reservations.
func (a *Agent) fitResources(checkpointed resources.Resources) error {
	var excess resources.Resources
	if a.mayShrink() {
		excess = shrinkage(checkpointed.AsConfigured(), a.configured())
	}
	announced := a.configured().Add(excess)
	total, err := announced.ApplyCheckpointed(checkpointed)
	if err != nil {
		return err
	}
	a.total = total
	if !excess.Equal(a.capacity.excess) {
		a.info = proto.CloneOf(a.info)
		a.info.Resources, a.capacity.excess = announced.Protos(), excess
	}
	return nil
}

// overcommitment returns the problem of a host that has less than it holds; otherwise nil.
func (a *Agent) overcommitment() *trouble.Trouble {
	if !a.mayShrink() {
		return nil
	}
	var used resources.Resources
	for t := range a.activeTasks() {
		used = used.Add(resources.New(t.state.GetResources()...))
	}
	for e := range a.executors() {
		if !e.commandTask && e.phase != executorTerminated { // The master doesn't track the executors of command tasks.
			used = used.Add(resources.New(e.shown.GetResources()...))
		}
	}
	used = used.Unallocate().Filter(resources.NonRevocable).Filter(resources.Not(resources.Checkpointed))
	missing := shrinkage(used.Add(a.checkpointedResources().AsConfigured()), a.configured())
	if missing.IsEmpty() {
		return nil
	}
	return &trouble.Trouble{
		Kind: "agent_overcommitted", Severity: trouble.Severity_WARNING, Since: float64(a.startTime.Unix()), Step: reason.Do(reason.ListAgents),
		Text: fmt.Sprintf("it has shrunk, and lacks %v of what its tasks, volumes and reservations hold; "+
			"move or reduce some of them, or enlarge the host and restart its agent", missing),
	}
}

// reviewCapacity is called at the end of each turn. It follows the release of resources until the rest fits.
func (a *Agent) reviewCapacity(ctx actors.Context) {
	before := a.capacity
	if before.problem == nil && before.excess.IsEmpty() || a.phase != registered || a.operations.Len() > 0 {
		return
	}
	if err := a.fitResources(a.checkpointedResources()); err != nil {
		ctx.Log().Error().Err(err).Msg("failed to reduce the resources to those of the host")
	}
	a.capacity.problem = a.overcommitment()
	switch {
	case !a.capacity.excess.Equal(before.excess): // Only a registration changes the info that the master has.
		ctx.Send(a.checkpoint, &local.StoreAgent{Agent: a.info, Correlation: a.whenStored(logOnly{})})
		a.selfChanged()
		a.detectMaster(ctx)
	case !proto.Equal(a.capacity.problem, before.problem):
		a.updateMaster(ctx)
	}
}

// problems returns all problems for the master.
func (a *Agent) problems() []*trouble.Trouble {
	all := slices.Concat(a.troubles, a.volumes.copies)
	if a.capacity.problem != nil {
		all = append(all, a.capacity.problem)
	}
	return all
}
