package marathon

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/storage"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file connects package storage to the apps. volumeeffects.go carries out its decisions.

// volumeView returns the volumes as the sender of the current request sees them.
func (m *Marathon) volumeView() storage.View {
	return storage.View{
		Volumes: m.volumes, Apps: storageApps{m}, Cluster: storageCluster{m}, Placer: m.placer,
		Rights: m.rights(), Versions: m.versions, Connected: m.connected,
	}
}

// volumeTurn is like volumeView, for changes.
func (m *Marathon) volumeTurn(s *framework.Session) storage.Turn {
	return storage.Turn{View: m.volumeView(), Session: s, Journal: &m.journal, Effects: volumeEffects{m, s}}
}

// changeVolume handles a request, or defers it until the next report.
func (m *Marathon) changeVolume(s *framework.Session, msg *pb.ChangeVolume) {
	switch {
	case msg.Kind == pb.ChangeVolume_CREATE:
		m.journal.Answer(s, m.applyVolumeChange(s, msg))
	case !m.connected:
		s.Reply(storage.RefuseUninformed("Marathon is not connected to a leading master"))
	default:
		m.volumes.Defer(s.Sender(), msg)
	}
}

// applyVolumeChange returns the response to a request.
func (m *Marathon) applyVolumeChange(s *framework.Session, msg *pb.ChangeVolume) actors.Message {
	if i, _ := m.reclaimedInstance(storage.WithoutGeneration(msg.Id)); i != nil && msg.Kind == pb.ChangeVolume_USE {
		if refused := m.reclaimAgain(i); refused != nil {
			return refused
		}
		_, status := m.reclaimedInstance(storage.WithoutGeneration(msg.Id))
		return status
	}
	turn := m.volumeTurn(s)
	response, orphan := turn.Change(msg)
	if orphan == nil {
		return response
	}
	if refused := m.reclaimVolume(orphan); refused != nil {
		return refused
	}
	return turn.Status(s.Now(), orphan, turn.Apps.Users())
}

// receiveVolumes handles the master's report, and the requests that have waited for it.
func (m *Marathon) receiveVolumes(s *framework.Session, msg actors.Message) {
	m.volumeTurn(s).Receive(s, msg, func(call *pb.ChangeVolume) actors.Message {
		m.caller = rights.CallerOf(call)
		defer func() { m.caller = nil }()
		return m.applyVolumeChange(s, call)
	})
	m.answerPredictions()
}

// storageApps implements storage.Apps.
type storageApps struct{ m *Marathon }

func (a *app) forStorage() storage.App {
	if a == nil {
		return storage.App{}
	}
	return storage.App{Record: a.record, Home: a.queue.home}
}

func (v storageApps) All(yield func(storage.App) bool) {
	for _, a := range v.m.apps {
		if !yield(a.forStorage()) {
			return
		}
	}
}

func (v storageApps) Get(id string) storage.App { return v.m.apps.Get(id).forStorage() }

func (v storageApps) Past(id string) *pb.AppRecord { return v.m.past.Get(id) }

func (v storageApps) Users() map[string][]storage.App {
	users := map[string][]storage.App{}
	for _, a := range v.m.apps {
		names, version := slices.Concat(definition.VolumeNames(a.definition()), definition.VolumeNames(a.current())), a.current().GetVersion()
		for _, i := range a.instances {
			if i.made.version != version {
				version = i.made.version
				names = append(names, definition.VolumeNames(a.at(version))...)
			}
		}
		for _, slots := range a.record.Rollout.GetHeld() {
			names = append(names, definition.VolumeNames(a.at(slots.Version))...)
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			users[name] = append(users[name], a.forStorage())
		}
	}
	return users
}

func (v storageApps) Instances(id string) (list []storage.Instance) {
	a := v.m.apps.Get(id)
	if a == nil {
		return nil
	}
	for _, i := range a.instances {
		one := storage.Instance{
			App: a.forStorage(), TaskID: i.taskID, AgentID: i.agent.id.GetValue(), At: i.agent.Location, Version: i.made.version,
			Started: i.started != 0, Unreachable: i.state == mesos.TaskState_TASK_UNREACHABLE, Active: !i.isInactive(), HealthyMember: i.isHealthyMember(),
		}
		if i.record != nil {
			one.Member = i.record.Member
		}
		list = append(list, one)
	}
	return list
}

// Runs omits those that have failed, since their agent may be lost.
func (v storageApps) Runs(volume string) (unfinished, active *pb.Run) {
	for r := range v.m.runs.Values() {
		if !r.hasResult() && slices.Contains(definition.VolumeNames(r.record.Definition), volume) {
			unfinished = cmp.Or(unfinished, r.record.Run)
		}
	}
	for _, r := range v.m.runsOn(volume) {
		if !r.hasResult() {
			return unfinished, r.record.Run
		}
	}
	return unfinished, nil
}

func (v storageApps) Orphan(c *wire.VolumeCopy) (name string, isOrphan bool) {
	instance := instanceOfCopy(c)
	return orphanName(volumes.ID(c)), v.m.instanceOn(instance, c.AgentId, c.Host) == nil && !v.m.isReleasedOn(instance, c.AgentId, c.Host)
}

func (v storageApps) IsReleased(c *wire.VolumeCopy) bool {
	id := instanceOfCopy(c)
	return v.m.isReleasedOn(id, c.AgentId, c.Host) && v.m.instanceOn(id, c.AgentId, c.Host) == nil
}

func (v storageApps) Claimant(g *pb.VolumeRecord) string {
	if a := v.m.apps.Get(v.m.ownerOfOrphan(g)); definition.Resident(a.definition()) && v.m.mayNeedOrphans(a) {
		return a.id()
	}
	return ""
}

func (v storageApps) Reclaimed() []*pb.VolumeStatus { return v.m.reclaimedVolumes() }

// storageCluster implements storage.Cluster.
type storageCluster struct{ m *Marathon }

func (c storageCluster) DefaultRole(name string) string { return c.m.newRole(name, c.m.groups) }

func (c storageCluster) CheckLimits(who rights.Set, added ...storage.Addition) *pb.Refused {
	var grown growth
	for _, one := range added {
		grown.add(who, one.Group, one.Usage)
	}
	return c.m.checkGrowth(grown)
}

func (c storageCluster) Locate(agentID string) (at placement.Location, known bool) {
	if agent := c.m.agents[agentID]; agent != nil {
		return agent.Location, true
	}
	return at, false
}

func (c storageCluster) HasNetwork(agentID string) bool { return c.m.services.link.Accepts(agentID) }

func (c storageCluster) UsesPort(host string, port int32) bool {
	return c.m.usesPorts(host, []int32{port})
}
