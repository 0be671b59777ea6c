package master

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// refusesRemoval responds to a drain that would remove an agent with the only copy of a volume, unless the request accepts that. Calls of
// Mesos' API have no acceptance, and aren't checked.
func (m *Master) refusesRemoval(ctx actors.Context, msg *local.HandleOperatorCall) bool {
	drain := msg.Call.GetDrainAgent()
	if msg.Acceptance == nil || !drain.GetMarkGone() {
		return false
	}
	missing := msg.Acceptance.Missing(m.onlyCopiesOn(drain.GetAgentId().GetValue()))
	if missing != nil {
		ctx.Send(ctx.Sender(), &local.CallAnswered{Status: statusConflict, Message: consequence.Explain(missing), Consequences: missing})
	}
	return missing != nil
}

// onlyCopiesOn returns a consequence for each volume on an agent that may have data that exists nowhere else. Of an agent that isn't
// registered, the master knows only the named volumes that were reported to it.
func (m *Master) onlyCopiesOn(agentID string) (all []*consequence.Consequence) {
	var copies []*wire.VolumeCopy
	if a := m.agents.Get(agentID); a != nil {
		copies = copiesOf(a.id, a.hostname(), a.checkpointed, a.volumes)
	} else {
		copies = slices.DeleteFunc(slices.Collect(m.volumes.latest.Values()), func(c *wire.VolumeCopy) bool { return c.AgentId != agentID })
	}
	for _, c := range copies {
		if r := c.GetFound().GetRecord(); r.GetState() != wire.DiskRecord_REPLACED && r.GetState() != wire.DiskRecord_RESTORING {
			name := cmp.Or(r.GetName(), volumes.ID(c))
			all = append(all, consequence.New(consequence.LeaveData, name, "the only copy of the volume %s is left behind on %s", name, c.Host))
		}
	}
	return all
}
