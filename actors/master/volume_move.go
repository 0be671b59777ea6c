package master

import (
	"bytes"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// The master has two jobs in the move of a volume. It tells the framework which hosts have room, and it forwards the framework's
// transfers to the two agents. It keeps no state of its own.

// passTransfers sends each transfer to its source and its target, unless their reports show that they already have it. It cancels the
// transfers that agents report but the framework no longer lists.
func (m *Master) passTransfers(ctx actors.Context, transfers []*wire.VolumeTransfer, copies []*wire.VolumeCopy) {
	find := func(agentID, id string) *wire.VolumeCopy {
		return ordered.First(copies, func(c *wire.VolumeCopy) bool { return c.AgentId == agentID && volumes.ID(c) == id && c.Found != nil })
	}
	listed := map[*wire.VolumeCopy]bool{}
	for _, t := range transfers {
		source, target := find(t.SourceAgentId, t.Source), find(t.TargetAgentId, t.Target)
		if listed[source], listed[target] = true, true; source == nil || target == nil {
			continue
		}
		from, to := m.agents.Get(source.AgentId).pid, m.agents.Get(target.AgentId).pid
		served, digest := source.Found.Transfer, target.Found.Transfer.GetTokenDigest()
		if len(digest) > 0 && (served.GetId() != t.Id || !bytes.Equal(served.GetTokenDigest(), digest)) {
			pass := &wire.VolumeTransfer{Id: t.Id, Source: t.Source, Target: t.Target, Last: t.Last, TokenDigest: digest}
			ctx.Send(from, &wire.TransferVolume{Volume: t.Source, Transfer: pass})
		}
		if target.Found.Transfer.GetId() != t.Id {
			pass := &wire.VolumeTransfer{Id: t.Id, Source: t.Source, Target: t.Target, Last: t.Last, SourceAddress: from.Address}
			ctx.Send(to, &wire.TransferVolume{Volume: t.Target, Transfer: pass})
		}
	}
	for _, c := range copies {
		if c.GetFound().GetTransfer() != nil && !listed[c] {
			ctx.Send(m.agents.Get(c.AgentId).pid, &wire.TransferVolume{Volume: volumes.ID(c)})
		}
	}
}

// reportRoom adds the unused resources of each host to a response, and the disk space that each quota still allows. The response must
// list all agents.
func (m *Master) reportRoom(synced *wire.VolumesSynced) {
	consumed := map[string]resources.Milli{} // by top-level role
	for _, host := range synced.Hosts {
		a := m.agents.Get(host.AgentId)
		room := a.usableTotal()
		for r := range room.All() {
			if r.Name() == "disk" && !resources.Unreserved(r) {
				consumed[topLevelOf(r.ReservationRole())] += r.Scalar()
			}
		}
		use := func(list []*mesos.Resource) {
			used := resources.New(list...)
			consumed[topRoleOf(list)] += used.Filter(resources.Unreserved).Disk()
			room = room.Subtract(used.Unallocate())
		}
		for _, e := range a.executors.All() {
			use(e.info.GetResources())
		}
		for _, t := range a.tasks.list {
			if t.holdsResources() {
				use(t.proto.GetResources())
			}
		}
		if a.active() {
			host.Room = room.Filter(resources.NonRevocable).Protos()
		}
	}
	for _, quota := range m.demands.quotas {
		if limit := quota.GetLimits()["disk"]; limit != nil {
			left := limit.GetValue() - consumed[quota.GetRole()].Float()
			synced.Quotas = append(synced.Quotas, &wire.DiskQuota{Role: quota.GetRole(), Left: int64(max(0, left))})
		}
	}
}
