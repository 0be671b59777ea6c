package marathon

import (
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/volumelink"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ledger"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// A named volume is a reservation of disk space that no instance owns. Tasks that name it run on its agent, which mounts
// it. Only a client's request destroys it.
//
// A restore adds a generation. Package ledger chooses the copy that tasks use.
//
// This file relates volumes to apps and tasks. namedvolumereports.go connects the ledger to the master, namedvolumeoffers.go
// creates and destroys volumes, namedvolumecalls.go handles requests, and namedvolumestatus.go describes volumes.

// namedVolumes contains the named volumes.
type namedVolumes struct {
	ledger.Ledger
	// open contains the generations that need offers, by UUID. The counters of the roles include them.
	open ordered.Map[string, openVolume]
	link volumelink.Link
	// haste is the number of further requests that may follow each other quickly.
	haste int
	// deferred contains the calls that wait for a response, oldest first.
	deferred []deferredCall
	// switching contains the names on which no task starts, because a restore is being committed.
	switching ordered.Map[string, actors.Timer]
	// moves contains the moves that haven't switched yet, by ID.
	moves ordered.Map[string, *volumeMove]
	// rush is the number of further reports that are requested almost without a pause, because moved apps wait for the records on the
	// disks.
	rush int
	// failure is the error of the last request.
	failure string
	// requests contains the volumes that other frameworks request, by name; see requestedvolume.go.
	requests ordered.Map[string, volumeRequest]
}

type openVolume struct {
	record *pb.VolumeRecord
	// idle means that only an offer with the volume itself is of interest.
	idle bool
}

// defaultVolumeRole is the role of volumes if apps have the role *, for which nothing can be reserved.
const defaultVolumeRole = "troupe"

func volumeRole(role string) string {
	if role == resources.AnyRole {
		return defaultVolumeRole
	}
	return role
}

// volumeNames returns the absolute names of an app's named volumes, including those of all its members.
func volumeNames(a *pb.App) (names []string) {
	for _, volume := range a.GetContainer().GetVolumes() {
		if isNamed(volume) {
			names = append(names, namesOfVolume(a, volume)...)
		}
	}
	return names
}

// namesOfVolume returns the absolute name of a named volume in a definition, or one for each member.
func namesOfVolume(a *pb.App, volume *pb.Volume) []string {
	return appid.Volumes(a.GetId(), volume.Persistent.GetName(), a.GetMembers())
}

// isSingleWriter reports whether an app declares that no other task may write to one of its volumes.
func isSingleWriter(a *pb.App, volume *pb.Volume) bool {
	return volume.GetPersistent().GetSingleWriter() || hasMembers(a) && volume.GetMode() != "RO"
}

// newVolume adds the next generation of a name. It is created when a suitable agent is offered.
func (m *Marathon) newVolume(s *framework.Session, name, role string, state pb.VolumeRecord_State, disk *pb.PersistentVolume) *pb.VolumeRecord {
	g := &pb.VolumeRecord{Name: name, State: state, Role: volumeRole(role), Disk: proto.CloneOf(disk), Since: timestamp(s)}
	g.Disk.Name, g.Disk.Shared, g.Disk.NoCopy, g.Disk.Backup = nil, nil, nil, nil
	g.Requested = m.volumes.Current(name).GetRequested()
	m.volumes.New(volumeEffects{m, s}, g)
	return g
}

// keepVolume stores the changes of a generation.
func (m *Marathon) keepVolume(g *pb.VolumeRecord) {
	m.journal.Keep(keyVolume+g.Uuid, g)
	m.indexVolume(g)
	m.volumes.link.Refresh()
}

// indexVolume restores the invariants after a generation has changed, and requests offers if it needs them.
func (m *Marathon) indexVolume(g *pb.VolumeRecord) {
	count := func(open openVolume, n int) {
		if r := m.role(g.Role); open.idle {
			r.releases += n
		} else {
			r.volumes += n
		}
	}
	if m.volumes.open.Has(g.Uuid) {
		count(m.volumes.open.Get(g.Uuid), -1)
		m.rolesChanged = true
	}
	live := g.State == pb.VolumeRecord_CURRENT || g.State == pb.VolumeRecord_RESTORING
	active := live && (isUncreated(g) || g.Present && resizes(g))
	if !active && g.State != pb.VolumeRecord_DELETING {
		m.volumes.open.Delete(g.Uuid)
		return
	}
	open := openVolume{record: g, idle: !active}
	m.volumes.open.Set(g.Uuid, open)
	count(open, 1)
	m.role(g.Role).more = true
}

// isUncreated reports whether a generation can't have data, and isn't on its agent. Without a record, only its tasks show this.
func isUncreated(g *pb.VolumeRecord) bool { return !g.Present && !g.Used && g.Seen == nil }

// requireVolumes adds the named volumes of a new definition that don't exist yet, and gives the others its sizes. It doesn't
// add an empty volume in place of one that a restore is filling.
func (m *Marathon) requireVolumes(s *framework.Session, definition *pb.App) {
	if hasMembers(definition) {
		for _, member := range taskDefinitions(definition) {
			m.requireVolumes(s, member)
		}
		return
	}
	for _, volume := range definition.GetContainer().GetVolumes() {
		if !isNamed(volume) {
			continue
		}
		name := appid.Volume(definition.GetId(), volume.Persistent.GetName())
		if m.awaitsRestore(name) {
			continue
		}
		g := m.volumes.Current(name)
		if g == nil {
			g = m.newVolume(s, name, definition.GetRole(), pb.VolumeRecord_CURRENT, volume.Persistent)
		}
		if size := m.requestedSize(name); size > 0 {
			g.Disk.Size = &size
		}
		if isSingle := isSingleWriter(definition, volume) || g.Requested; volume.GetMode() != "RO" && isSingle != g.Disk.GetSingleWriter() {
			g.Disk.SingleWriter = &isSingle // The last writer's declaration outlasts its app.
		}
		m.keepVolume(g) // The definition may fit agents that were declined.
	}
}

// requestedSize returns the largest size of a volume in the definitions of apps; 0 if none has a size.
func (m *Marathon) requestedSize(name string) (size int64) {
	for _, a := range m.apps {
		for _, volume := range a.definition().GetContainer().GetVolumes() {
			if isNamed(volume) && slices.Contains(namesOfVolume(a.definition(), volume), name) {
				size = max(size, volume.Persistent.GetSize())
			}
		}
	}
	return size
}

// usersByVolume returns the apps that name each volume: in their definition, in the one for new tasks, or in that of an
// instance.
func (m *Marathon) usersByVolume() map[string][]*app {
	users := map[string][]*app{}
	for _, a := range m.apps {
		names, version := slices.Concat(volumeNames(a.definition()), volumeNames(a.current())), a.current().GetVersion()
		for _, i := range a.instances {
			if i.made.version != version {
				version = i.made.version
				names = append(names, volumeNames(a.at(version))...)
			}
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			users[name] = append(users[name], a)
		}
	}
	return users
}

// instancesOn returns the instances whose tasks have mounted a volume.
func (m *Marathon) instancesOn(name string) (instances []*instance) {
	for _, a := range m.usersByVolume()[name] {
		for _, i := range a.instances {
			if slices.Contains(volumeNames(i.definition()), name) {
				instances = append(instances, i)
			}
		}
	}
	return instances
}

// runOn returns a run that uses a volume or waits for it; nil if there is none. Runs that have failed don't count, since
// their agent may be lost.
func (m *Marathon) runOn(name string) *run {
	for r := range m.runs.Values() {
		if !r.hasResult() && slices.Contains(volumeNames(r.record.Definition), name) {
			return r
		}
	}
	return nil
}

// evictFrom ends the instances that have mounted a volume at its former place.
func (m *Marathon) evictFrom(s *framework.Session, name string) {
	for _, i := range m.instancesOn(name) {
		i.change().Wiped = new(true) // It is given up if it is unreachable.
		m.keepInstance(i)
		m.decommission(s, i)
	}
	for _, r := range m.runsOn(name) {
		m.stopRun(s, r, "its volume "+name+" was replaced")
	}
	m.wakeUsers(name)
}

// wakeUsers requests offers for the apps and runs that may have waited for a volume.
func (m *Marathon) wakeUsers(name string) {
	for _, r := range m.roles.All() {
		for id := range r.waiting.All() {
			if a := m.apps.Get(id); a != nil && slices.Contains(volumeNames(a.current()), name) {
				for _, d := range append(a.demands(), a.queue) {
					d.offers = offerTally{} // Its reasons refer to the former place.
				}
			}
		}
		r.more = true
	}
}

// followVolumes records that the named volumes of a running instance may contain data.
func (m *Marathon) followVolumes(i *instance) {
	if m.volumes.Len() > 0 && i.runs() && !i.record.GetWiped() {
		m.noteUsedVolumes(i.definition(), i.agent.id.GetValue())
	}
}

// noteUsedVolumes records that a task of a definition has run on an agent. Outdated agents don't report this.
func (m *Marathon) noteUsedVolumes(definition *pb.App, agentID string) {
	for _, name := range volumeNames(definition) {
		if g := m.volumes.Current(name); g != nil && g.AgentId == agentID && !g.Used {
			g.Used = true
			m.keepVolume(g)
		}
	}
}

// volumeAgent returns the agent on which the tasks of a definition must run, if it has named volumes. The ID is empty
// while they can't run anywhere: a volume is not created yet or unavailable, or the volumes are on different agents.
func (m *Marathon) volumeAgent(definition *pb.App) (agentID string, pinned bool) {
	if m.isHeld(definition) || m.laterVolume(definition.GetId()) != nil {
		return "", true
	}
	for _, name := range volumeNames(definition) {
		g := m.volumes.Current(name)
		if !m.volumes.Usable(g) || m.volumes.switching.Has(name) || m.strayWriter(g) != "" || pinned && g.AgentId != agentID {
			return "", true
		}
		agentID, pinned = g.AgentId, true
	}
	return agentID, pinned
}

// strayWriter returns a task on a volume whose app is unknown; empty if there is none. After a restore of an older backup, it can
// be the same database under a later name. It is killed soon.
func (m *Marathon) strayWriter(g *pb.VolumeRecord) string {
	for _, task := range m.volumes.Tasks(g) {
		if flat, _, isInstance := strings.Cut(task, ".instance-"); isInstance && m.apps.Get(unflatten(flat)) == nil {
			return task
		}
	}
	return ""
}

// fitsVolumes reports whether the agent of an offer has all named volumes of a definition.
func (m *Marathon) fitsVolumes(definition *pb.App, offer *mesos.Offer) bool {
	agentID, pinned := m.volumeAgent(definition)
	return !pinned || agentID == offer.GetAgentId().GetValue()
}

// mountVolumes adds the named volumes of a definition to a task on their agent. For an instance, the agent first waits
// for the end of the app's other instances, unless the volume is shared: an instance that was given up may still run.
func (m *Marathon) mountVolumes(definition *pb.App, task *mesos.TaskInfo, instance bool) {
	for _, volume := range definition.GetContainer().GetVolumes() {
		if !isNamed(volume) {
			continue
		}
		g := m.volumes.Current(appid.Volume(definition.GetId(), volume.Persistent.GetName()))
		mount := namedvolume.Mount{
			ID: g.GetId(), Content: contentOf(volume), Limit: g.GetDisk().GetSize(),
			Counter: g.GetSeen().GetCounter(), Period: volumes.LastPeriod(g.GetSeen()), Decision: g.GetSeen().GetDecision(),
			SingleWriter: isSingleWriter(definition, volume) || g.GetDisk().GetSingleWriter(),
		}
		if g.GetRestored() || g.GetSeen().GetUsed() {
			mount.Content = namedvolume.FromArchive
		}
		if instance && isUnshared(volume) {
			if mount.Exclusive = definition.GetId(); volume.GetMode() != "RO" {
				mount.Version, mount.Layout = definition.GetVersionInfo().GetLastConfigChangeAt(), layoutOf(definition, g.GetName())
			}
		} else if instance && definition.GetInstances() == 1 && !computed(definition) {
			mount.Sole = definition.GetId()
		}
		if isAnonymous(definition, volume) {
			removeTmpfs(task.Container, volume.GetContainerPath())
		}
		namedvolume.Add(task.Container, mount.At(volume.GetContainerPath(), volume.GetMode() == "RO"))
	}
}

// mountOwnVolumes adds the volumes of an instance that have an absolute path. The others are only resources of the task.
func mountOwnVolumes(definition *pb.App, i *instance, task *mesos.TaskInfo) {
	for _, own := range i.volumes() {
		for _, volume := range persistentVolumes(definition) {
			if at := volume.GetContainerPath(); path.IsAbs(at) && at == own.GetContainerPath() {
				mount := namedvolume.Mount{ID: own.GetPersistenceId(), Content: contentOf(volume)}
				if i.record.GetFilled() {
					mount.Content = namedvolume.FromArchive
				}
				namedvolume.Add(task.Container, mount.At(at, false))
			}
		}
	}
}

func contentOf(volume *pb.Volume) namedvolume.Content {
	if volume.Persistent.GetNoCopy() {
		return namedvolume.Empty
	}
	return namedvolume.FromImage
}
