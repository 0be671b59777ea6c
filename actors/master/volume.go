package master

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// The master collects what agents and frameworks report about named volumes, and stores none of it. Package volumes describes
// the rules.

// namedVolumes is the master's knowledge in addition to the last reports of its agents.
type namedVolumes struct {
	clusterID string
	// latest contains the latest record of each generation, by persistence ID. It outlasts the agent's connection, and a
	// report from an older copy of its disk.
	latest ordered.Map[string, *wire.VolumeCopy]
	// refused contains the machines that have tried to register with the ID of another one, by the life of their agent.
	refused ordered.Map[actors.PID, refusedMachine]
	volumeWatch
}

// volumeUse is what a framework has last published.
type volumeUse struct {
	managed *wire.ManagedVolumes // nil if it creates no volumes
	claims  []*wire.VolumeClaim
	// sequence is that of the request.
	sequence uint64
}

func (m *Master) updateVolumes(ctx actors.Context, msg *wire.UpdateVolumes) {
	if a := m.agentsByAddress.Get(withoutIncarnation(ctx.Sender())); a != nil && a.pid == ctx.Sender() {
		m.storeVolumes(a, msg.Volumes)
	}
}

// storeVolumes replaces the report of an agent.
func (m *Master) storeVolumes(a *agent, report []*wire.FoundVolume) {
	if len(a.volumes)+len(report) > 0 {
		m.volumes.changes++
	}
	for _, former := range a.volumes {
		if volumes.Find(report, former.Id) == nil && m.volumes.latest.Get(former.Id).GetAgentId() == a.id { // It was destroyed.
			m.volumes.latest.Delete(former.Id)
			a.lastWriters.Delete(former.Id)
		}
	}
	if a.volumes = report; len(report) == 0 {
		return
	}
	for _, c := range copiesOf(a.id, a.hostname(), a.checkpointed, report) {
		r, latest := c.GetFound().GetRecord(), m.volumes.latest.Get(volumes.ID(c)).GetFound().GetRecord()
		if r != nil && (latest == nil || r.Decision > latest.Decision || volumes.Supersedes(r, latest)) {
			m.volumes.latest.Set(r.Id, c)
		}
	}
}

// copiesOf returns the persistent volumes in an agent's resources.
func copiesOf(agentID, host string, all resources.Resources, report []*wire.FoundVolume) (copies []*wire.VolumeCopy) {
	for _, r := range all.Filter(resources.PersistentVolumes).Protos() {
		copies = append(copies, &wire.VolumeCopy{AgentId: agentID, Host: host, Resource: r, Found: volumes.Find(report, r.GetDisk().GetPersistence().GetId())})
	}
	return copies
}

// volumeUsers returns the IDs of the tasks and executors on an agent that mount or hold each volume, by persistence ID.
func (a *agent) volumeUsers() map[string][]string {
	users := map[string][]string{}
	add := func(user string, container *mesos.ContainerInfo, held []*mesos.Resource) {
		for _, mount := range volumes.Mounts(container) {
			users[mount.ID] = append(users[mount.ID], user)
		}
		for _, r := range held {
			if id := r.GetDisk().GetPersistence().GetId(); id != "" {
				users[id] = append(users[id], user)
			}
		}
	}
	for _, t := range a.tasks.list {
		if t.holdsResources() {
			add(t.id(), t.proto.GetContainer(), t.proto.GetResources())
		}
	}
	for _, t := range a.orphanedUsers {
		if a.orphanedTasks[keyOf(t)] {
			add(t.GetTaskId().GetValue(), t.GetContainer(), nil)
		}
	}
	for _, e := range a.executors.All() {
		add(e.info.GetExecutorId().GetValue(), e.info.GetContainer(), e.info.GetResources())
	}
	return users
}

// refusesSecondWriter drops tasks if one of their volumes is mounted by a task that the master doesn't account for, and is still
// killing. Frameworks may not have learned of that task yet.
func (acc *acceptance) refusesSecondWriter(ctx actors.Context, tasks ...*mesos.TaskInfo) bool {
	for _, stray := range acc.agent.orphanedUsers {
		isUsed := func(mount namedvolume.Mount) bool {
			return slices.ContainsFunc(volumes.Mounts(stray.GetContainer()), func(other namedvolume.Mount) bool { return other.ID == mount.ID })
		}
		if acc.agent.orphanedTasks[keyOf(stray)] && slices.ContainsFunc(tasks, func(info *mesos.TaskInfo) bool {
			return slices.ContainsFunc(volumes.Mounts(info.GetContainer(), info.GetExecutor().GetContainer()), isUsed)
		}) {
			for _, info := range tasks {
				acc.m.refuseTask(ctx, acc.framework, info, acc.framework.info.LostState(mesos.TaskState_TASK_DROPPED), mesos.TaskStatus_REASON_RESOURCES_UNKNOWN,
					"A volume is in use by the task "+stray.GetTaskId().GetValue()+", which is being killed")
			}
			return true
		}
	}
	return false
}

// noteWriters remembers the tasks that can write to named volumes, so that a restore also notices those that have ended.
func (acc *acceptance) noteWriters(tasks ...*mesos.TaskInfo) {
	for _, info := range tasks {
		for _, volume := range info.GetContainer().GetVolumes() {
			if mount, ok := namedvolume.MountOf(volume); ok && volume.GetMode() != mesos.Volume_RO {
				acc.agent.lastWriters.Set(mount.ID, info.GetTaskId().GetValue())
				acc.m.volumes.changes++
			}
		}
	}
}

// volumeCopies returns the matching copies on connected agents, and later records of them that no such agent has.
func (m *Master) volumeCopies(matches func(*wire.VolumeCopy) bool) (copies, lost []*wire.VolumeCopy) {
	present := map[string]bool{}
	for a := range m.agents.All() {
		if !a.connected || a.checkpointed.IsEmpty() {
			continue
		}
		var users map[string][]string
		for _, c := range copiesOf(a.id, a.hostname(), a.checkpointed, a.volumes) {
			if !matches(c) {
				continue
			}
			if users == nil {
				users = a.volumeUsers()
			}
			id := volumes.ID(c)
			c.Tasks, c.Unrecorded = users[id], a.isMesos() || volumes.Label(c).Name == ""
			c.LastWriter = a.lastWriters.Get(id)
			present[id] = present[id] || c.GetFound().GetRecord() != nil && volumes.Supersedes(c.Found.Record, m.volumes.latest.Get(id).GetFound().GetRecord())
			copies = append(copies, c)
		}
	}
	for id, c := range m.volumes.latest.All() {
		if !present[id] && matches(c) {
			lost = append(lost, c)
		}
	}
	return copies, lost
}

// maxUnreachableHosts limits a response. The registry can contain many thousands, and messages name only a few.
const maxUnreachableHosts = 10

// maxListedHosts is the largest number of agents that a response lists without a request. A larger cluster rarely has too few hosts for
// the members of a set.
const maxListedHosts = 100

// succeeds reports whether a framework may be the one with another ID, which has lost its state. It then lists the volumes of that one.
func (m *Master) succeeds(f *framework, formerID string) bool {
	name := volumes.DefaultManager
	former := cmp.Or(m.frameworks.Get(formerID), m.completedByID[formerID])
	if former != nil {
		name = former.info.GetName()
	}
	return f.info.GetName() == name && m.isService(f) && (former == nil || !former.connected())
}

// ownsCopy reports whether a framework manages a volume.
func (m *Master) ownsCopy(f *framework, c *wire.VolumeCopy) bool {
	if label := volumes.Label(c); label.Name != "" {
		return label.Framework == f.info.GetName() && (m.isService(f) || c.Resource.GetDisk().GetPersistence().GetPrincipal() == f.info.GetPrincipal())
	}
	return slices.ContainsFunc(c.Resource.GetReservations(), func(r *mesos.Resource_ReservationInfo) bool {
		return slices.ContainsFunc(r.GetLabels().GetLabels(), func(l *mesos.Label) bool {
			return l.GetKey() == volumes.LabelFramework && (l.GetValue() == f.id || m.succeeds(f, l.GetValue()))
		})
	})
}

// reportCopies responds to a framework that creates volumes, and passes its decisions to the agents.
func (m *Master) reportCopies(ctx actors.Context, f *framework, request *wire.ManagedVolumes, synced *wire.VolumesSynced) {
	isOwn := func(c *wire.VolumeCopy) bool { return m.ownsCopy(f, c) }
	synced.Copies, synced.Lost = m.volumeCopies(isOwn)
	for _, change := range request.Changes {
		if slices.ContainsFunc(synced.Copies, func(c *wire.VolumeCopy) bool {
			return c.AgentId == change.AgentId && volumes.ID(c) == change.GetRecord().GetId() && !c.Unrecorded
		}) {
			ctx.Send(m.agents.Get(change.AgentId).pid, &wire.ChangeDiskRecords{Changes: []*wire.RecordChange{change}})
		}
	}
	m.passTransfers(ctx, request.Transfers, synced.Copies)
	m.forgetRefusals(ctx)
	for machine := range m.volumes.refused.Values() {
		synced.Refused = append(synced.Refused, slices.DeleteFunc(slices.Clone(machine.copies), func(c *wire.VolumeCopy) bool { return !isOwn(c) })...)
	}
	for _, id := range request.MissingAgents {
		if a := m.agents.Get(id); a == nil && !m.recovering.Has(id) && !m.unreachable.Has(id) && m.transitions[id] == 0 {
			synced.GoneAgents = append(synced.GoneAgents, id)
		} else if a != nil && a.connected {
			synced.ConnectedAgents = append(synced.ConnectedAgents, id)
			if !a.active() && !a.hasPendingOperations() {
				synced.InactiveHosts = append(synced.InactiveHosts, &wire.VolumeHost{AgentId: id, Host: a.hostname()})
			}
		}
	}
	if m.agents.Len() <= maxListedHosts || request.WithRoom {
		for a := range m.agents.All() {
			synced.Hosts = append(synced.Hosts, &wire.VolumeHost{AgentId: a.id, Host: a.info.GetHostname(), Attributes: a.info.GetAttributes(), Domain: a.info.GetDomain()})
		}
	}
	if request.WithRoom {
		m.reportRoom(synced)
	}
	for id, u := range m.unreachable.All() {
		if synced.Unreachable = append(synced.Unreachable, cmp.Or(u.host, id)); len(synced.Unreachable) == maxUnreachableHosts {
			break
		}
	}
	for id, other := range m.frameworks.All() {
		if other.volumes == nil {
			synced.SilentFrameworks = append(synced.SilentFrameworks, id)
			continue
		}
		for _, claim := range other.volumes.claims {
			synced.Claims = append(synced.Claims, &wire.VolumeClaim{Name: claim.Name, Jobs: claim.Jobs, FrameworkId: id})
		}
	}
}

// locateVolumes returns one location for each claim. If several frameworks have created a volume with the same name,
// the one with the usual name has priority.
func (m *Master) locateVolumes(claims []*wire.VolumeClaim) (locations []*wire.VolumeLocation) {
	known, managers, published := map[string]*volumes.Knowledge{}, map[string]*framework{}, false
	for _, claim := range claims {
		known[claim.Name] = &volumes.Knowledge{Name: claim.Name, ClusterID: m.volumes.clusterID}
	}
	// An instance that has lost its state leaves a disconnected framework with the same name.
	rank := func(f *framework) (rank int) {
		if f.info.GetName() == volumes.DefaultManager {
			rank = 2
		}
		if f.connected() {
			rank++
		}
		return rank
	}
	for _, f := range m.frameworks.All() {
		if f.volumes == nil || f.volumes.managed == nil {
			continue
		}
		published = true
		for _, wanted := range f.volumes.managed.Wanted {
			if k := known[wanted.Name]; k != nil && (k.Wanted == nil || rank(f) >= rank(managers[k.Name])) {
				k.Wanted, managers[k.Name] = wanted, f
			}
		}
	}
	copies, lost := m.volumeCopies(func(c *wire.VolumeCopy) bool {
		label := volumes.Label(c)
		return managers[label.Name] != nil && managers[label.Name].info.GetName() == label.Framework
	})
	for i, c := range slices.Concat(copies, lost) {
		if k := known[volumes.Label(c).Name]; i < len(copies) {
			k.Copies = append(k.Copies, c)
		} else {
			k.Lost = append(k.Lost, c)
		}
	}
	for _, claim := range claims {
		known[claim.Name].Published = published
		locations = append(locations, known[claim.Name].Locate())
	}
	return locations
}
