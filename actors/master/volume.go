package master

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/version"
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
	// refused contains the machines that have tried to register with the ID of another one, by address.
	refused ordered.Map[string, refusedMachine]
	volumeWatch
}

type refusedMachine struct {
	// pid is the life of its agent. since and at are the times of that life's first and last attempts.
	pid       actors.PID
	since, at time.Time
	// isClone means that it has run next to the registered agent, and has volumes whose age no record shows.
	isClone bool
	copies  []*wire.VolumeCopy
}

// refusedTimeout is how long a refused machine is reported. Its agent tries again at least once a minute.
const refusedTimeout = 2 * time.Minute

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

// refusesCopy reports whether a machine must not take over the ID of a registered agent. Of two copies of a disk, the one with the
// later volumes gets it. Otherwise, a connected agent keeps it. The clone of a whole host announces the address of the original.
func (m *Master) refusesCopy(ctx actors.Context, a *agent, msg *wire.ReregisterAgent, pid actors.PID) bool {
	report := msg.GetVolumes().GetVolumes()
	older, newer := isBehind(report, a.volumes), isBehind(a.volumes, report)
	responds := a.connected && a.health.missed == 0
	isRestart := hostOf(a.pid) == hostOf(pid) && (a.pid == pid || len(report) == 0 || !responds)
	if isRestart || newer && !older || older == newer && !responds && !m.isKnownClone(pid) {
		m.volumes.refused.Delete(hostOf(pid))
		return false
	}
	// This is the copy of a machine, or the old connection is not yet known to be broken. The agent will retry.
	why := "the agent is still connected"
	if older {
		why = "its volumes are older than those of the agent"
	} else if !responds {
		why = "it is a clone of the agent"
	}
	ctx.Log().Warn().Str("agent", a.id).Str("at", pid.String()).Str("connected", a.pid.String()).Msg("ignoring reregistration from another machine, because " + why)
	m.noteRefusal(ctx, msg, pid, responds && hostOf(a.pid) != hostOf(pid))
	return true
}

// noteRefusal remembers a refused machine with volumes. besideOriginal means that the agent responds at another address.
func (m *Master) noteRefusal(ctx actors.Context, msg *wire.ReregisterAgent, pid actors.PID, besideOriginal bool) {
	machine := m.volumes.refused.Get(hostOf(pid))
	if machine.pid != pid {
		machine = refusedMachine{pid: pid, since: ctx.Now()}
	}
	machine.at = ctx.Now()
	machine.copies = copiesOf(msg.GetAgent().GetId().GetValue(), hostOf(pid), resources.New(msg.GetCheckpointedResources()...), msg.GetVolumes().GetVolumes())
	// A host that has only changed its address would have missed a ping at the former one by now.
	if besideOriginal && machine.at.Sub(machine.since) > 2*time.Duration(m.config.GetAgentPingTimeoutNanos()) {
		machine.isClone = slices.ContainsFunc(machine.copies, func(c *wire.VolumeCopy) bool { return c.Found == nil })
	}
	if len(machine.copies) > 0 {
		m.volumes.changes++
		m.volumes.refused.Set(hostOf(pid), machine)
	}
}

// isKnownClone reports whether a machine must not replace its original even while that is missing, because tasks would start on
// older files. An operator overrides this by restarting its agent.
func (m *Master) isKnownClone(pid actors.PID) bool {
	machine := m.volumes.refused.Get(hostOf(pid))
	return machine.pid == pid && machine.isClone
}

// isBehind reports whether a volume has a lower counter in one report than in another.
func isBehind(report, other []*wire.FoundVolume) bool {
	return slices.ContainsFunc(report, func(found *wire.FoundVolume) bool {
		return found.Record != nil && found.Record.Counter < volumes.Find(other, found.Id).GetRecord().GetCounter()
	})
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
			c.Tasks, c.Unrecorded = users[id], version.Level(a.troupeVersion) < volumes.Level || volumes.Label(c).Name == ""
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

// isService reports whether a framework is trusted with volumes that it hasn't created.
func (m *Master) isService(f *framework) bool {
	allowed := m.config.GetServicePrincipals()
	return len(allowed) == 0 || slices.Contains(allowed, f.info.GetPrincipal())
}

// reportCopies responds to a framework that creates volumes, and passes its decisions to the agents.
func (m *Master) reportCopies(ctx actors.Context, f *framework, request *wire.ManagedVolumes, synced *wire.VolumesSynced) {
	isOwn := func(c *wire.VolumeCopy) bool {
		if label := volumes.Label(c); label.Name != "" {
			return label.Framework == f.info.GetName() && (m.isService(f) || c.Resource.GetDisk().GetPersistence().GetPrincipal() == f.info.GetPrincipal())
		}
		return slices.ContainsFunc(c.Resource.GetReservations(), func(r *mesos.Resource_ReservationInfo) bool {
			return slices.ContainsFunc(r.GetLabels().GetLabels(), func(l *mesos.Label) bool {
				return l.GetKey() == volumes.LabelFramework && l.GetValue() == f.info.GetId().GetValue()
			})
		})
	}
	synced.Copies, synced.Lost = m.volumeCopies(isOwn)
	for _, change := range request.Changes {
		if slices.ContainsFunc(synced.Copies, func(c *wire.VolumeCopy) bool {
			return c.AgentId == change.AgentId && volumes.ID(c) == change.GetRecord().GetId() && !c.Unrecorded
		}) {
			ctx.Send(m.agents.Get(change.AgentId).pid, &wire.ChangeDiskRecords{Changes: []*wire.RecordChange{change}})
		}
	}
	for address, machine := range m.volumes.refused.All() {
		if ctx.Now().Sub(machine.at).Abs() > refusedTimeout {
			m.volumes.refused.Delete(address)
			continue
		}
		synced.Refused = append(synced.Refused, slices.DeleteFunc(slices.Clone(machine.copies), func(c *wire.VolumeCopy) bool { return !isOwn(c) })...)
	}
	for _, id := range request.MissingAgents {
		if m.agents.Get(id) == nil && !m.recovering.Has(id) && !m.unreachable.Has(id) && m.transitions[id] == 0 {
			synced.GoneAgents = append(synced.GoneAgents, id)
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

// locateVolumes responds to a framework that only uses volumes. If several frameworks have created a volume with the same name,
// the one with the usual name has priority.
func (m *Master) locateVolumes(claims []*wire.VolumeClaim, synced *wire.VolumesSynced) {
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
		synced.Locations = append(synced.Locations, known[claim.Name].Locate())
	}
}
