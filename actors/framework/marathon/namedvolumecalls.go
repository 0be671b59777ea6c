package marathon

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// maxVolumeSize is the largest size in MB that resources represent exactly.
const maxVolumeSize = 1 << 40

func (m *Marathon) findVolumes(s *framework.Session, msg *pb.FindVolumes) {
	found, users := &pb.VolumesFound{}, m.usersByVolume()
	if msg.Id != "" {
		g, refused := m.lookUpVolume(msg.Id, rights.Viewer)
		if refused != nil {
			s.Reply(refused)
			return
		}
		s.Reply(&pb.VolumesFound{Volumes: []*pb.VolumeStatus{m.volumeStatus(g, users)}})
		return
	}
	for name, generations := range m.volumes.byName.All() {
		for _, g := range generations {
			if g.State != pb.VolumeRecord_DELETED && m.rights().Level(appid.Parent(name)) >= rights.Viewer {
				found.Volumes = append(found.Volumes, m.volumeStatus(g, users))
			}
		}
	}
	slices.SortStableFunc(found.Volumes, func(a, b *pb.VolumeStatus) int { return strings.Compare(a.Name, b.Name) })
	s.Reply(found)
}

// lookUpVolume returns the current generation for NAME, and any generation for NAME@GENERATION.
func (m *Marathon) lookUpVolume(id string, level rights.Level) (*pb.VolumeRecord, *pb.Refused) {
	name, generation, numbered := strings.Cut(id, "@")
	name = appid.Absolute(name)
	if refused := m.require(level, appid.Parent(name)); refused != nil {
		return nil, refused
	}
	g := m.volumes.current(name)
	if numbered {
		g = ordered.First(m.volumes.byName.Get(name), func(g *pb.VolumeRecord) bool {
			return g.State != pb.VolumeRecord_DELETED && m.volumes.generationOf(g) == generation
		})
	}
	if g == nil {
		return nil, refuse(notFound, "Volume '%s' does not exist; `troupe volume list` shows all", appid.Absolute(id))
	}
	return g, nil
}

func (m *Marathon) changeVolume(s *framework.Session, msg *pb.ChangeVolume) {
	var g *pb.VolumeRecord
	var refused *pb.Refused
	if msg.Kind == pb.ChangeVolume_CREATE || msg.Kind == pb.ChangeVolume_RESTORE {
		g, refused = m.addGeneration(s, msg)
	} else if g, refused = m.lookUpVolume(msg.Id, rights.Deployer); refused == nil && msg.Kind == pb.ChangeVolume_COMMIT {
		refused = m.commitVolume(s, g)
	} else if refused == nil {
		refused = m.deleteVolume(s, g)
	}
	if refused != nil {
		s.Reply(refused)
		return
	}
	m.journal.Answer(s, m.volumeStatus(g, m.usersByVolume()))
}

// addGeneration handles CREATE and RESTORE.
func (m *Marathon) addGeneration(s *framework.Session, msg *pb.ChangeVolume) (*pb.VolumeRecord, *pb.Refused) {
	name := appid.Absolute(msg.Id)
	if refused := m.require(rights.Deployer, appid.Parent(name)); refused != nil {
		return nil, refused
	}
	if err := namedvolume.CheckName(name); err != nil {
		return nil, refuse(invalid, "%v", err)
	}
	if msg.Size < 0 || msg.Size > maxVolumeSize {
		return nil, refuse(invalid, "size: expected a number of megabytes from 1 to %d, not %d", maxVolumeSize, msg.Size)
	}
	if len(msg.Host) > confine.MaxName {
		return nil, refuse(invalid, "host: expected the name or ID of an agent, not a text of %d bytes", len(msg.Host))
	}
	if m.versions != nil {
		if err := volumeFeature().Check(m.versions); err != nil {
			return nil, refuse(invalid, "%v", err)
		}
	}
	current := m.volumes.current(name)
	role, disk := m.newRole(name, m.groups), &pb.PersistentVolume{Type: new(diskRoot)}
	if current != nil {
		role, disk = current.Role, proto.CloneOf(current.Disk)
	}
	if msg.Size > 0 {
		disk.Size = new(msg.Size)
	}
	if current == nil || msg.Kind == pb.ChangeVolume_RESTORE {
		if refused := m.checkAddition(appid.Parent(name), confine.Usage{confine.Volumes: 1, confine.DefinitionBytes: int64(confine.Size(disk))}); refused != nil {
			return nil, refused
		}
	}
	if msg.Kind == pb.ChangeVolume_CREATE {
		return m.createOnRequest(s, name, role, disk, msg.Host)
	}
	if refused := m.refuseMounted(name); refused != nil {
		return nil, refused
	}
	if interrupted := m.volumes.inState(name, pb.VolumeRecord_RESTORING); interrupted != nil {
		defer m.deleteVolume(s, interrupted) // afterwards, so that the new generation has another number
	}
	g := m.newVolume(s, name, role, pb.VolumeRecord_RESTORING, disk)
	g.Host, g.Restored = msg.Host, !msg.Empty
	if g.Host == "" && current.GetPresent() {
		g.Host = current.Host
	}
	return g, nil
}

// createOnRequest handles CREATE. It can be repeated, and can correct a volume for which no agent was found yet.
func (m *Marathon) createOnRequest(s *framework.Session, name, role string, disk *pb.PersistentVolume, host string) (*pb.VolumeRecord, *pb.Refused) {
	g := m.volumes.current(name)
	switch {
	case g == nil:
		g = m.newVolume(s, name, role, pb.VolumeRecord_CURRENT, disk)
	case g.Id == "":
	case host != "" && host != g.Host && host != g.AgentId:
		return nil, refuse(conflict, "Volume %s already exists on %s; `troupe volume backup` and `troupe volume restore` move it", name, g.Host)
	case disk.GetSize() != g.Disk.GetSize():
		return nil, refuse(conflict, "Volume %s already exists with another size; the definitions of its apps can change the size", name)
	default:
		return g, nil
	}
	g.Host, g.Disk = host, disk
	m.keepVolume(g)
	return g, nil
}

// refuseMounted returns an error if tasks are known to use a volume. They could write data that a restore would hide.
func (m *Marathon) refuseMounted(name string) *pb.Refused {
	for _, i := range m.instancesOn(name) {
		switch {
		case i.state == mesos.TaskState_TASK_UNREACHABLE:
		case !m.volumes.current(name).GetPresent():
			return refuse(conflict, "Volume %s may be in use by %s on %s; wait until `troupe agents` shows that host as unreachable, "+
				"or stop the app with `troupe app scale %[2]s 0`", name, i.app.id(), i.agent.host)
		default:
			return refuse(conflict, "Volume %s is in use by %s on %s; stop it first with `troupe app scale %[2]s 0`", name, i.app.id(), i.agent.host)
		}
	}
	if r := m.runOn(name); r != nil && r.record.Run.Active {
		return refuse(conflict, "Volume %s is in use by the run %s; wait until it has ended", name, r.id())
	}
	for _, r := range m.runsOn(name) {
		if !r.hasResult() {
			return refuse(conflict, "Volume %s is in use by the task %s; wait for its end, or kill it", name, r.record.Run.TaskId)
		}
	}
	return nil
}

// commitVolume completes a restore.
func (m *Marathon) commitVolume(s *framework.Session, g *pb.VolumeRecord) *pb.Refused {
	switch {
	case g.State == pb.VolumeRecord_CURRENT:
		return nil // The request was repeated.
	case g.State != pb.VolumeRecord_RESTORING || g.Generation < m.volumes.highest(g.Name):
		return refuse(conflict, "Volume %s was replaced by a later generation", m.volumes.idOf(g))
	case !g.Present:
		return refuse(conflict, "Volume %s is not available on an agent", m.volumes.idOf(g))
	}
	if refused := m.refuseMounted(g.Name); refused != nil {
		return refused
	}
	g.Used = g.Restored
	m.replaceVolume(s, g)
	m.sendVolumeEvent(s, "restored", g)
	return nil
}

// deleteVolume makes a generation be destroyed when its agent is offered.
func (m *Marathon) deleteVolume(s *framework.Session, g *pb.VolumeRecord) *pb.Refused {
	if users := m.usersByVolume()[g.Name]; g.State == pb.VolumeRecord_CURRENT && len(users) > 0 {
		return refuse(conflict, "Volume %s is in use by %s; delete these apps or remove the volume from them first", g.Name, strings.Join(appIDs(users), ", "))
	}
	if r := m.runOn(g.Name); g.State == pb.VolumeRecord_CURRENT && r != nil {
		return refuse(conflict, "Volume %s is in use by the run %s; wait until it has ended", g.Name, r.id())
	}
	if g.Id == "" {
		m.forgetVolume(g)
		m.sendVolumeEvent(s, "deleted", g)
		return nil
	}
	g.State = pb.VolumeRecord_DELETING
	m.keepVolume(g)
	return nil
}

func appIDs(apps []*app) (ids []string) {
	for _, a := range apps {
		ids = append(ids, a.id())
	}
	return ids
}

// volumeFeature returns the upgrade gate of named volumes.
func volumeFeature() version.Feature {
	return version.Features[slices.IndexFunc(version.Features, func(f version.Feature) bool { return f.Field == "container.volumes.persistent.name" })]
}

// supportsVolumes reports whether an agent can mount named volumes.
func (m *Marathon) supportsVolumes(agentID string) bool {
	return m.versions == nil || version.Level(version.OfAgent(m.versions, agentID)) >= volumeFeature().Level
}
