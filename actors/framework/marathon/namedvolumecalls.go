package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

// maxVolumeSize is the largest size in MB that resources represent exactly.
const maxVolumeSize = 1 << 40

func (m *Marathon) findVolumes(s *framework.Session, msg *pb.FindVolumes) {
	found, users := &pb.VolumesFound{}, m.usersByVolume()
	if msg.Id != "" {
		g, refused := m.lookUpVolume(msg.Id)
		if refused != nil {
			s.Reply(refused)
			return
		}
		s.Reply(&pb.VolumesFound{Volumes: []*pb.VolumeStatus{m.volumeStatus(s, g, users)}})
		return
	}
	for g := range m.volumes.All {
		if g.State != pb.VolumeRecord_DELETED && m.sees(g.Name) {
			found.Volumes = append(found.Volumes, m.volumeStatus(s, g, users))
		}
	}
	found.Volumes = append(found.Volumes, m.reclaimedVolumes()...)
	slices.SortStableFunc(found.Volumes, func(a, b *pb.VolumeStatus) int { return strings.Compare(a.Name, b.Name) })
	s.Reply(found)
}

// lookUpVolume returns the current generation for NAME, and any generation for NAME@GENERATION.
func (m *Marathon) lookUpVolume(id string) (*pb.VolumeRecord, *pb.Refused) {
	name := withoutGeneration(id)
	g := m.volumes.Find(appid.Absolute(id))
	if g == nil {
		if i, _ := m.reclaimedInstance(name); i != nil {
			return nil, refuse(conflict, "Volume %s was given back to the app %s; it is used and deleted with that app", name, i.app.id())
		}
		return nil, refuse(notFound, "Volume '%s' does not exist; `troupe volume list` shows all", appid.Absolute(id))
	}
	return g, nil
}

// withoutGeneration returns the absolute name in NAME or NAME@GENERATION.
func withoutGeneration(id string) string {
	name, _, _ := strings.Cut(appid.Absolute(id), "@") // The ledger also resolves ".." after the @ first.
	return name
}

// deferredCall is a request that waits for the master's next report, which shows the tasks and jobs that use a volume.
type deferredCall struct {
	from   actors.PID
	call   *pb.ChangeVolume
	needed uint64
}

func (m *Marathon) changeVolume(s *framework.Session, msg *pb.ChangeVolume) {
	switch {
	case msg.Kind == pb.ChangeVolume_CREATE:
		m.journal.Answer(s, m.applyVolumeChange(s, msg))
	case !m.connected:
		s.Reply(refuseUninformed("Marathon is not connected to a leading master"))
	default:
		m.volumes.deferred = append(m.volumes.deferred, deferredCall{s.Sender(), msg, m.volumes.link.Ask()})
	}
}

func refuseUninformed(why string) *pb.Refused {
	return refuse(unavailable, "It is unknown whether the volume is in use; try again later: %s", why)
}

// resumeVolumeCalls handles the requests whose report has arrived. If there is a failure, it refuses all.
func (m *Marathon) resumeVolumeCalls(s *framework.Session, failure string) {
	for v := &m.volumes; len(v.deferred) > 0 && (failure != "" || v.link.Answered(v.deferred[0].needed)); v.deferred = v.deferred[1:] {
		next := v.deferred[0]
		if failure != "" {
			m.journal.Send(next.from, refuseUninformed(failure))
			continue
		}
		m.caller = rights.CallerOf(next.call)
		m.journal.Send(next.from, m.applyVolumeChange(s, next.call))
		m.caller = nil
		m.hurryVolumes()
	}
}

// applyVolumeChange returns the response to a request.
func (m *Marathon) applyVolumeChange(s *framework.Session, msg *pb.ChangeVolume) actors.Message {
	if msg.Kind == pb.ChangeVolume_MOVE {
		return m.moveVolumes(s, msg)
	} else if refused := m.refuseMoving(msg); refused != nil {
		return refused
	}
	if i, _ := m.reclaimedInstance(withoutGeneration(msg.Id)); i != nil && msg.Kind == pb.ChangeVolume_USE {
		if refused := m.reclaimAgain(i); refused != nil {
			return refused
		}
		_, status := m.reclaimedInstance(withoutGeneration(msg.Id))
		return status
	}
	var g *pb.VolumeRecord
	var refused *pb.Refused
	if msg.Kind == pb.ChangeVolume_CREATE || msg.Kind == pb.ChangeVolume_RESTORE {
		g, refused = m.addGeneration(s, msg)
	} else if msg.Kind == pb.ChangeVolume_USE {
		g, refused = m.useVolume(s, msg)
	} else if msg.Kind == pb.ChangeVolume_COMMIT {
		return m.commitVolumes(s, msg)
	} else if g, refused = m.lookUpVolume(msg.Id); refused == nil && msg.Online {
		return m.discardVolume(s, g)
	} else if refused == nil {
		refused = m.deleteVolume(s, g)
	}
	if refused != nil {
		return refused
	}
	return m.volumeStatus(s, g, m.usersByVolume())
}

// addGeneration handles CREATE and RESTORE.
func (m *Marathon) addGeneration(s *framework.Session, msg *pb.ChangeVolume) (*pb.VolumeRecord, *pb.Refused) {
	name := appid.Absolute(msg.Id)
	if err := namedvolume.CheckName(name); err != nil {
		return nil, refuse(invalid, "%v", err)
	}
	if msg.Size < 0 || msg.Size > maxVolumeSize {
		return nil, refuse(invalid, "size: expected a number of megabytes from 1 to %d, not %d", maxVolumeSize, msg.Size)
	}
	if len(msg.Host) > confine.MaxName {
		return nil, refuse(invalid, "host: expected the name or ID of an agent, not a text of %d bytes", len(msg.Host))
	}
	if err := m.checkFeature(namedVolumeFeature); err != nil {
		return nil, refuse(invalid, "%v", err)
	}
	if refused := m.refuseMemberHost(name, msg.Host); refused != nil {
		return nil, refused
	}
	current := m.volumes.Current(name)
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
	if refused := m.refuseMemberRequest(name, msg); refused != nil {
		return nil, refused
	}
	if refused := m.refuseMounted(name); refused != nil && !msg.Online {
		return nil, refused
	}
	earlier, host := m.volumes.Of(name), cmp.Or(msg.Host, m.hostOfRestore(name))
	g := m.newVolume(s, name, role, pb.VolumeRecord_RESTORING, disk)
	for _, interrupted := range earlier {
		if interrupted.State == pb.VolumeRecord_RESTORING {
			m.volumes.Abandon(volumeEffects{m, s}, interrupted)
		}
	}
	g.Host, g.Restored, g.FormerWriter = host, !msg.Empty, m.volumes.LastWriter(current)
	if g.Confirmed = isConfirmed(msg); g.Restored {
		g.Origin = m.originOfRestore(name)
	}
	return g, nil
}

// hostOfRestore returns the host on which a volume stays if a restore names none; empty if that host is not available. If an
// interrupted restore has discarded the current generation, only the generation of that restore still has the host.
func (m *Marathon) hostOfRestore(name string) string {
	g := cmp.Or(m.volumes.Current(name), m.volumes.Restoring(name))
	if g == nil {
		return ""
	}
	isChosen := func(host *wire.VolumeHost) bool { return matchesHost(g.Host, host.Host, host.AgentId) }
	if g.Present || g.State == pb.VolumeRecord_RESTORING && !g.Created && slices.ContainsFunc(m.volumes.Hosts(), isChosen) {
		return g.Host
	}
	return ""
}

// createOnRequest handles CREATE. It can be repeated, and can correct a volume for which no agent was found yet.
func (m *Marathon) createOnRequest(s *framework.Session, name, role string, disk *pb.PersistentVolume, host string) (*pb.VolumeRecord, *pb.Refused) {
	g := m.volumes.Current(name)
	switch {
	case g == nil:
		g = m.newVolume(s, name, role, pb.VolumeRecord_CURRENT, disk)
	case g.Id == "":
	case host != "" && !matchesHost(host, g.Host, g.AgentId):
		return nil, refuse(conflict, "Volume %s already exists on %s; `troupe volume move` takes it to another host", name, g.Host)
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
		case i.app.definition() == nil:
			return refuse(conflict, "Volume %s is still in use by the deleted app %s on %s; wait until its instances have ended", name, i.app.id(), i.agent.host)
		case !m.volumes.Current(name).GetPresent():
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
			return refuse(conflict, "Volume %s is in use by the task %s; %s", name, r.record.Run.TaskId, killAdvice(r.record.Run.TaskId))
		}
	}
	return m.refuseUsed(m.volumes.Current(name))
}

// refuseUsed returns an error if the master knows a task of any framework on a copy, which can be nil.
func (m *Marathon) refuseUsed(g *pb.VolumeRecord) *pb.Refused {
	if tasks := m.volumes.Tasks(g); len(tasks) > 0 {
		return refuse(conflict, "Volume %s is in use by the task %s on %s; %s", m.volumes.ID(g), tasks[0], g.Host, killAdvice(tasks[0]))
	}
	return nil
}

// mayCommit returns an error unless a generation can become the current one after the volume's tasks have ended.
func (m *Marathon) mayCommit(g *pb.VolumeRecord) *pb.Refused {
	switch {
	case g.State != pb.VolumeRecord_RESTORING || m.volumes.Current(g.Name).GetId() != "" && g.Generation < m.volumes.Current(g.Name).Generation:
		return refuse(conflict, "Volume %s was replaced by a later generation", m.volumes.ID(g))
	case !m.volumes.Available(g):
		return refuse(conflict, "Volume %s is not available on an agent", m.volumes.ID(g))
	}
	return nil
}

// commitVolumes completes the restores of all volumes in a request, or of none. With online, it stops the instances that prevent this.
func (m *Marathon) commitVolumes(s *framework.Session, msg *pb.ChangeVolume) actors.Message {
	own, refused := m.lookUpVolume(msg.Id)
	if refused != nil {
		return refused
	}
	var pending []*pb.VolumeRecord
	var names []string
	for _, id := range append([]string{msg.Id}, msg.With...) {
		g, refused := m.lookUpVolume(id)
		if refused != nil {
			return refused
		} else if g.State == pb.VolumeRecord_CURRENT || slices.Contains(pending, g) { // The request was repeated.
			continue
		} else if refused := m.mayCommit(g); refused != nil {
			return refused
		}
		pending, names = append(pending, g), append(names, g.Name)
	}
	emptied, refused := m.volumesToEmpty(s, pending)
	if refused != nil {
		return refused
	}
	names = append(names, emptied...)
	for _, name := range names {
		if refused := m.refuseMounted(name); refused != nil && msg.Online {
			m.stopForSwitch(s, names...)
			return m.switchStatus(s, own, names...)
		} else if refused != nil {
			return refused
		}
	}
	for _, name := range names {
		defer m.endSwitch(s, name)
	}
	for _, g := range pending { // An online restore expects writes until the switch; they stay in the former generation.
		if writer := m.volumes.LastWriter(m.volumes.Current(g.Name)); !msg.Online && writer != "" && writer != g.FormerWriter {
			m.volumes.Abandon(volumeEffects{m, s}, g)
			return refuse(conflict, "Volume %s was not replaced, because the task %s may have written to it during the restore. "+
				"To keep that data, make a new archive; to give it up, repeat the restore", g.Name, writer)
		}
	}
	for _, g := range pending {
		g.Used = g.Restored
		m.chooseGeneration(s, g)
		m.sendVolumeEvent(s, "restored", g)
	}
	m.emptyVolumes(s, emptied)
	return m.volumeStatus(s, own, m.usersByVolume())
}

// useVolume handles USE.
func (m *Marathon) useVolume(s *framework.Session, msg *pb.ChangeVolume) (*pb.VolumeRecord, *pb.Refused) {
	name, _, numbered := strings.Cut(appid.Absolute(msg.Id), "@")
	if msg.Host == "" && !numbered {
		return nil, refuse(invalid, "host: expected the host of the copy to use; `troupe volume list` shows the copies")
	}
	found := slices.DeleteFunc(slices.Clone(m.volumes.Of(name)), func(g *pb.VolumeRecord) bool {
		return g.State == pb.VolumeRecord_DELETING || g.State == pb.VolumeRecord_DELETED || g.Id == "" || numbered && g != m.volumes.Find(appid.Absolute(msg.Id)) ||
			msg.Host != "" && !matchesHost(msg.Host, g.Host, g.AgentId) || msg.Generation != 0 && msg.Generation != g.Generation
	})
	if present := slices.DeleteFunc(slices.Clone(found), func(g *pb.VolumeRecord) bool { return !g.Present }); len(present) > 0 {
		found = present
	}
	switch {
	case len(found) == 0:
		return nil, refuse(notFound, "Volume '%s' has no such copy; `troupe volume list` shows all", name)
	case len(found) > 1:
		var ids []string
		for _, g := range found {
			ids = append(ids, fmt.Sprintf("%s (generation %d)", m.volumes.ID(g), g.Generation))
		}
		return nil, refuse(conflict, "Volume %s has several copies on %s: %s; choose one with --generation, or by its ID", name, msg.Host, strings.Join(ids, ", "))
	}
	g := found[0]
	if why := m.volumes.Unfit(g); why != "" {
		return nil, refuse(conflict, "Volume %s can't be used on %s: %s", m.volumes.ID(g), g.Host, why)
	}
	if g.State == pb.VolumeRecord_ORPHANED {
		return g, m.reclaimVolume(g)
	}
	if g.State != pb.VolumeRecord_CURRENT {
		if refused := m.refuseMounted(name); refused != nil {
			return nil, refused
		}
	}
	m.chooseGeneration(s, g)
	m.wakeUsers(name)
	return g, nil
}

// chooseGeneration makes a generation the current one on request. Its apps may have failed because of the former files, so their
// delays end.
func (m *Marathon) chooseGeneration(s *framework.Session, g *pb.VolumeRecord) {
	m.volumes.Choose(volumeEffects{m, s}, g)
	for _, a := range m.usersByVolume()[g.Name] {
		if a.queue.delay > 0 {
			m.resumeQueue(a)
		}
		m.resumeMembers(a, func(d *demand) bool { return slices.Contains(volumeNames(d.version), g.Name) })
	}
}

// deleteVolume makes a generation be destroyed when its agent is offered.
func (m *Marathon) deleteVolume(s *framework.Session, g *pb.VolumeRecord) *pb.Refused {
	if users := m.usersByVolume()[g.Name]; g.State == pb.VolumeRecord_CURRENT && len(users) > 0 {
		if !slices.ContainsFunc(users, func(a *app) bool { return a.definition() != nil }) {
			return refuse(conflict, "Volume %s is in use by %s until its instances have ended; the app is already deleted", g.Name, users[0].id())
		}
		return refuse(conflict, "Volume %s is in use by %s; delete these apps or remove the volume from them first", g.Name, strings.Join(appIDs(users), ", "))
	}
	if r := m.runOn(g.Name); g.State == pb.VolumeRecord_CURRENT && r != nil {
		return refuse(conflict, "Volume %s is in use by the run %s; wait until it has ended", g.Name, r.id())
	}
	if g.State == pb.VolumeRecord_CURRENT && len(g.Claims) > 0 {
		claim := g.Claims[0]
		if m.rights().Level("/") < rights.Viewer { // The jobs may be in other groups.
			return refuse(conflict, "Volume %s is in use by jobs; delete them or remove the volume from them first", g.Name)
		}
		return refuse(conflict, "Volume %s is in use by the jobs %s; delete them or remove the volume from them first. If their framework %s "+
			"won't run again, tear it down", g.Name, strings.Join(claim.Jobs, ", "), claim.FrameworkId)
	}
	if refused := cmp.Or(m.refuseRequested(g), m.refuseUsed(g)); refused != nil {
		return refused
	}
	if m.volumes.IsHidden(g) {
		return refuse(conflict, "Volume %s may have the latest data, but its files are missing on %s; mount its disk. If that disk is lost, first choose "+
			"the data to continue with, by `troupe volume use` or `troupe volume restore`", m.volumes.ID(g), g.Host)
	}
	m.volumes.Delete(volumeEffects{m, s}, g)
	return nil
}

func appIDs(apps []*app) (ids []string) {
	for _, a := range apps {
		ids = append(ids, a.id())
	}
	return ids
}
