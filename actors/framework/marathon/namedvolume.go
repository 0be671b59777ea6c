package marathon

import (
	"cmp"
	"path"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// A named volume is a reservation of disk space that no instance owns. Tasks that name it run on its agent, which mounts
// it. Only a client's request destroys it.
//
// A restore adds a generation. Tasks use the current one, and a generation that was replaced never becomes current again.
//
// This file contains the records and their use by tasks. namedvolumeoffers.go creates, adopts and destroys volumes,
// namedvolumecalls.go handles requests, and namedvolumestatus.go describes volumes.

// volumes contains the named volumes.
type volumes struct {
	// byName contains the generations of each name, lowest first.
	//
	// Invariant: no list is empty, and each has at most one generation in the state CURRENT.
	byName ordered.Map[string, []*pb.VolumeRecord]
	// open contains the generations that need offers, by UUID. The counters of the roles include them.
	open ordered.Map[string, openVolume]
	// report is the last one of the master; nil in simulations. It can arrive before the state is restored.
	report *local.ClusterVolumes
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

// volumeNames returns the absolute names of an app's named volumes.
func volumeNames(a *pb.App) (names []string) {
	for _, volume := range a.GetContainer().GetVolumes() {
		if isNamed(volume) {
			names = append(names, appid.Volume(a.GetId(), volume.Persistent.GetName()))
		}
	}
	return names
}

// inState returns the first generation of a name in a state; nil if there is none.
func (v *volumes) inState(name string, state pb.VolumeRecord_State) *pb.VolumeRecord {
	return ordered.First(v.byName.Get(name), func(g *pb.VolumeRecord) bool { return g.State == state })
}

// current returns the generation that tasks use; nil if there is none.
func (v *volumes) current(name string) *pb.VolumeRecord {
	return v.inState(name, pb.VolumeRecord_CURRENT)
}

// highest returns the highest generation of a name that was sent to an agent; 0 if there is none.
func (v *volumes) highest(name string) (generation int32) {
	for _, g := range v.byName.Get(name) {
		if g.Id != "" {
			generation = max(generation, g.Generation)
		}
	}
	return generation
}

// newVolume adds the next generation of a name. It is created when a suitable agent is offered.
func (m *Marathon) newVolume(s *framework.Session, name, role string, state pb.VolumeRecord_State, disk *pb.PersistentVolume) *pb.VolumeRecord {
	g := &pb.VolumeRecord{Name: name, Generation: 1, State: state, Role: volumeRole(role), Disk: proto.CloneOf(disk), Since: timestamp(s), Uuid: s.NewID()}
	g.Disk.Name, g.Disk.Shared, g.Disk.NoCopy = nil, nil, nil
	if known := m.volumes.byName.Get(name); len(known) > 0 {
		g.Generation = known[len(known)-1].Generation + 1
	}
	m.addVolume(g)
	m.keepVolume(g)
	return g
}

func (m *Marathon) addVolume(g *pb.VolumeRecord) {
	m.volumes.byName.Set(g.Name, append(m.volumes.byName.Get(g.Name), g))
	m.indexVolume(g)
}

// keepVolume stores the changes of a generation.
func (m *Marathon) keepVolume(g *pb.VolumeRecord) {
	m.journal.Keep(keyVolume+g.Uuid, g)
	m.indexVolume(g)
}

// forgetVolume removes a generation that doesn't exist on any agent.
func (m *Marathon) forgetVolume(g *pb.VolumeRecord) {
	g.State = pb.VolumeRecord_DELETED
	m.indexVolume(g)
	m.journal.Forget(keyVolume + g.Uuid)
	if others := slices.DeleteFunc(slices.Clone(m.volumes.byName.Get(g.Name)), func(other *pb.VolumeRecord) bool { return other == g }); len(others) > 0 {
		m.volumes.byName.Set(g.Name, others)
	} else {
		m.volumes.byName.Delete(g.Name)
	}
}

// indexVolume restores the invariants after a generation has changed, and requests offers if it needs them.
func (m *Marathon) indexVolume(g *pb.VolumeRecord) {
	slices.SortFunc(m.volumes.byName.Get(g.Name), func(a, b *pb.VolumeRecord) int {
		return cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Since, b.Since), cmp.Compare(a.Uuid, b.Uuid))
	})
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
	active := live && (!g.Present && !g.Used || g.Present && resizes(g))
	if !active && !(live && !g.Present) && g.State != pb.VolumeRecord_DELETING {
		m.volumes.open.Delete(g.Uuid)
		return
	}
	open := openVolume{record: g, idle: !active}
	m.volumes.open.Set(g.Uuid, open)
	count(open, 1)
	m.role(g.Role).more = true
}

// requireVolumes adds the named volumes of a new definition that don't exist yet, and gives the others its sizes.
func (m *Marathon) requireVolumes(s *framework.Session, definition *pb.App) {
	for _, volume := range definition.GetContainer().GetVolumes() {
		if !isNamed(volume) {
			continue
		}
		name := appid.Volume(definition.GetId(), volume.Persistent.GetName())
		g := m.volumes.current(name)
		if g == nil {
			g = m.newVolume(s, name, definition.GetRole(), pb.VolumeRecord_CURRENT, volume.Persistent)
		}
		if size := m.requestedSize(name); size > 0 {
			g.Disk.Size = &size
		}
		m.keepVolume(g) // The definition may fit agents that were declined.
	}
}

// requestedSize returns the largest size of a volume in the definitions of apps; 0 if none has a size.
func (m *Marathon) requestedSize(name string) (size int64) {
	for _, a := range m.apps {
		for _, volume := range a.definition().GetContainer().GetVolumes() {
			if isNamed(volume) && appid.Volume(a.id(), volume.Persistent.GetName()) == name {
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
			if slices.Contains(volumeNames(a.at(i.made.version)), name) {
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

// replaceVolume makes a generation the current one. The instances on the former one end, even if their agent doesn't respond.
func (m *Marathon) replaceVolume(s *framework.Session, g *pb.VolumeRecord) {
	switch former := m.volumes.current(g.Name); {
	case former == nil:
	case former.Id == "":
		m.forgetVolume(former)
	default:
		former.State = pb.VolumeRecord_REPLACED
		m.keepVolume(former)
		m.sendVolumeEvent(s, "replaced", former)
	}
	g.State = pb.VolumeRecord_CURRENT
	m.keepVolume(g)
	m.evictFrom(s, g.Name)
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
				a.queue.offers = offerTally{} // Its reasons refer to the former place.
			}
		}
		r.more = true
	}
}

// followVolumes draws conclusions about named volumes from the new state of an instance.
func (m *Marathon) followVolumes(i *instance) {
	if m.volumes.byName.Len() == 0 || i.record.GetWiped() {
		return
	}
	for _, name := range volumeNames(i.app.at(i.made.version)) {
		switch g := m.volumes.current(name); {
		case g == nil || g.AgentId != i.agent.id.GetValue():
		case i.runs() && !g.Used:
			g.Used = true
			m.keepVolume(g)
		case g.Present && mayHaveLost(g, i):
			g.Present = false // until it is offered again, possibly by an agent with a new ID
			m.keepVolume(g)
		}
	}
}

// mayHaveLost reports whether the state of an instance suggests that its agent is lost, or never created the volume.
func mayHaveLost(g *pb.VolumeRecord, i *instance) bool {
	switch i.state {
	case mesos.TaskState_TASK_UNREACHABLE, mesos.TaskState_TASK_LOST, mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_GONE_BY_OPERATOR:
		return true
	}
	return i.state == mesos.TaskState_TASK_FAILED && !g.Used
}

// doubtVolumes looks for the volumes of apps that wait in vain, because their agent may have a new ID. The master's
// reports make this unnecessary.
func (m *Marathon) doubtVolumes(s *framework.Session) {
	if m.volumes.report != nil || m.volumes.byName.Len() == 0 {
		return
	}
	for _, a := range m.apps {
		if !a.queue.ready() || s.Now().Sub(a.queue.since) < time.Minute {
			continue
		}
		for _, name := range volumeNames(a.current()) {
			if g := m.volumes.current(name); g.GetPresent() && !slices.ContainsFunc(a.queue.offers.last, func(u unusedOffer) bool {
				return u.offer.GetAgentId().GetValue() == g.AgentId && s.Now().Sub(u.at) < time.Minute
			}) {
				g.Present, a.queue.since = false, s.Now()
				m.keepVolume(g)
			}
		}
	}
}

// volumeAgent returns the agent on which the tasks of a definition must run, if it has named volumes. The ID is empty
// while they can't run anywhere: a volume is not created yet or unavailable, or the volumes are on different agents.
func (m *Marathon) volumeAgent(definition *pb.App) (agentID string, pinned bool) {
	for _, name := range volumeNames(definition) {
		g := m.volumes.current(name)
		if !g.GetPresent() || pinned && g.AgentId != agentID {
			return "", true
		}
		agentID, pinned = g.AgentId, true
	}
	return agentID, pinned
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
		g := m.volumes.current(appid.Volume(definition.GetId(), volume.Persistent.GetName()))
		mount := namedvolume.Mount{ID: g.GetId(), Content: contentOf(volume), Limit: g.GetDisk().GetSize()}
		if g.GetRestored() {
			mount.Content = namedvolume.FromArchive
		}
		if instance && isUnshared(volume) {
			mount.Exclusive = definition.GetId()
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
