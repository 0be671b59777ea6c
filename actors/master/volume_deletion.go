package master

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// A framework destroys a volume with an offer. An agent with a full disk isn't offered, and neither is a drained one. The master
// therefore applies the same operations for the framework there.

// deleteVolumes destroys and unreserves a framework's copies on inactive agents. It skips a copy that has changed since it was
// reported, because the framework may then decide to keep it.
func (m *Master) deleteVolumes(ctx actors.Context, f *framework, deletions []*wire.VolumeCopy) {
	requested := map[[2]string]*wire.VolumeCopy{}
	key := func(c *wire.VolumeCopy) [2]string { return [2]string{c.AgentId, volumes.ID(c)} }
	for _, c := range deletions {
		if a := m.agents.Get(c.AgentId); a != nil && !a.active() {
			requested[key(c)] = c
		}
	}
	if len(requested) == 0 {
		return
	}
	copies, _ := m.volumeCopies(func(c *wire.VolumeCopy) bool { return requested[key(c)] != nil && m.ownsCopy(f, c) })
	for _, c := range copies {
		if len(c.Tasks) > 0 || !proto.Equal(c, requested[key(c)]) {
			continue
		}
		if result := m.deleteCopy(ctx, f, c); result != accepted {
			ctx.Log().Warn().Str("framework", f.id).Str("volume", volumes.ID(c)).Str("error", result.message).Msg("failed to delete a volume")
		}
	}
}

func (m *Master) deleteCopy(ctx actors.Context, f *framework, c *wire.VolumeCopy) answer {
	who, agentID := caller{principal: f.info.GetPrincipal(), rights: f.rights}, m.agents.Get(c.AgentId).agentID
	destroy := &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_DESTROY.Enum(), Destroy: &mesos.Offer_Operation_Destroy{Volumes: []*mesos.Resource{c.Resource}},
	}
	reserved, err := resources.New(c.Resource).Apply(destroy)
	if err != nil {
		return refused(statusBadRequest, err.Error())
	}
	if result := m.changeResources(ctx, who, agentID, destroy); result != accepted {
		return result
	}
	return m.changeResources(ctx, who, agentID, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_UNRESERVE.Enum(), Unreserve: &mesos.Offer_Operation_Unreserve{Resources: reserved.Protos()},
	})
}

// hasPendingOperations reports whether the agent has yet to store a change of its resources.
func (a *agent) hasPendingOperations() bool {
	return slices.ContainsFunc(slices.Collect(a.operations.Values()), func(o *operation) bool { return !operationEnded(o.latest.GetState()) })
}
