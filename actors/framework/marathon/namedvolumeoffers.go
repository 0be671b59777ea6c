package marathon

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// No task holds a named volume, so every offer of its agent to its role contains it. In addition, the master reports the
// volumes of all roles. Both show which volumes exist. Operations can be lost, so they are repeated until an offer shows
// their result.

// tendVolumes performs the operations on named volumes that a turn's offers allow. It first looks at all of them, so that
// an existing volume is adopted instead of being created again.
func (m *Marathon) tendVolumes(s *framework.Session, list []*openOffer) {
	for _, one := range list {
		for r := range one.all.All() {
			switch label, ours := m.labelOf(r); {
			case !ours:
			case !resources.PersistentVolumes(r): // It remains of a failed creation, or of a volume that has shrunk.
				one.operations = append(one.operations, release(resources.Of(*r))...)
			default:
				g := m.observeVolume(s, label, r, one.offer.GetAgentId().GetValue(), one.offer.GetHostname())
				m.adjustVolume(g, r, one)
			}
		}
	}
	var users map[string][]*app
	for open := range m.volumes.open.Values() {
		g := open.record
		if g.Id == "" {
			if users == nil {
				users = m.usersByVolume()
			}
			m.placeVolume(s, g, companions(g.Name, users), list)
			continue
		}
		one := ordered.First(list, func(one *openOffer) bool {
			return one.offer.GetAgentId().GetValue() == g.AgentId && one.to == m.roles.Get(g.Role)
		})
		switch {
		case one == nil || !one.all.Filter(func(r *resources.Resource) bool { return r.PersistenceID() == g.Id }).IsEmpty():
		case g.State == pb.VolumeRecord_DELETING:
			g.State, g.Present, g.DeletedAt = pb.VolumeRecord_DELETED, false, timestamp(s)
			m.keepVolume(g)
			m.sendVolumeEvent(s, "deleted", g)
		case !g.Present && !g.Used: // Its creation was lost. If it was only late, the master refuses the second one.
			m.createVolume(g, one)
		}
	}
}

// labelOf returns the label of a resource, and whether it is reserved for a named volume of this framework.
func (m *Marathon) labelOf(r *resources.Resource) (namedvolume.Label, bool) {
	label, ok := namedvolume.LabelOf(r)
	return label, ok && label.Framework == m.frameworkName()
}

func (m *Marathon) frameworkName() string { return cmp.Or(m.config.Name, "marathon") }

// volumesReported compares the records with the volumes that the master knows.
func (m *Marathon) volumesReported(s *framework.Session, report *local.ClusterVolumes) {
	if m.volumes.report = report; report == nil {
		return
	}
	agents := map[string][]string{} // by persistence ID
	for _, agent := range report.Agents {
		for _, volume := range agent.Volumes {
			id := volume.GetDisk().GetPersistence().GetId()
			agents[id] = append(agents[id], agent.AgentId)
		}
	}
	for generations := range m.volumes.byName.Values() {
		for _, g := range generations {
			switch {
			case g.State == pb.VolumeRecord_DELETED && remaining(s, releaseTimeout, parseMoment(g.DeletedAt)) == 0:
				m.forgetVolume(g)
			case g.Present && !report.Incomplete && !slices.Contains(agents[g.Id], g.AgentId):
				g.Present = false
				m.keepVolume(g)
			}
		}
	}
	for _, agent := range report.Agents {
		for r := range resources.New(agent.Volumes...).Filter(resources.PersistentVolumes).All() {
			if label, ours := m.labelOf(r); ours {
				m.observeVolume(s, label, r, agent.AgentId, agent.Host)
			}
		}
	}
}

// observeVolume records that a volume exists on an agent, and returns its generation.
func (m *Marathon) observeVolume(s *framework.Session, label namedvolume.Label, r *resources.Resource, agentID, host string) *pb.VolumeRecord {
	g := ordered.First(m.volumes.byName.Get(label.Name), func(g *pb.VolumeRecord) bool { return g.Id == r.PersistenceID() })
	switch {
	case g == nil:
		return m.adoptVolume(s, label, r, agentID, host)
	case g.Present && g.AgentId != agentID: // This is a copy of the agent's disk.
		return g
	case g.Present && g.Host == host:
		return g
	case g.State == pb.VolumeRecord_DELETED:
		g.State = pb.VolumeRecord_DELETING
	case !g.Created:
		m.sendVolumeEvent(s, "created", g)
	}
	moved := g.AgentId != agentID // The agent has a new ID, and has ended the tasks of the old one.
	g.AgentId, g.Host, g.Present, g.Created = agentID, host, true, true
	m.keepVolume(g)
	if g.State == pb.VolumeRecord_CURRENT && moved {
		m.evictFrom(s, g.Name)
	} else if g.State == pb.VolumeRecord_CURRENT {
		m.wakeUsers(g.Name)
	}
	return g
}

// adoptVolume adds an unknown volume, for example after the stored state was restored from a backup. It becomes current
// if its generation is the highest.
func (m *Marathon) adoptVolume(s *framework.Session, label namedvolume.Label, r *resources.Resource, agentID, host string) *pb.VolumeRecord {
	g := &pb.VolumeRecord{
		Id: r.PersistenceID(), Name: label.Name, Generation: label.Generation, Restored: label.Restored, State: pb.VolumeRecord_REPLACED,
		Role: r.ReservationRole(), AgentId: agentID, Host: host, Present: true, Created: true, Used: true,
		Disk: &pb.PersistentVolume{Type: new(kindOfDisk(r.Disk().GetSource()))}, Reserved: int64(r.Scalar().Float()), Since: timestamp(s), Uuid: s.NewID(),
	}
	if size := m.requestedSize(g.Name); size > 0 {
		g.Disk.Size = &size
	} else if size := namedvolume.SizeOf(r); size > 0 {
		g.Disk.Size = &size
	}
	s.Log().Warn().Str("volume", g.Name).Int32("generation", g.Generation).Str("host", host).Msg("adopting an unknown volume")
	highest := g.Generation > m.volumes.highest(g.Name)
	m.addVolume(g)
	m.keepVolume(g)
	m.sendVolumeEvent(s, "adopted", g)
	if highest {
		m.replaceVolume(s, g)
	}
	return g
}

func kindOfDisk(source *mesos.Resource_DiskInfo_Source) string {
	switch source.GetType() {
	case mesos.Resource_DiskInfo_Source_PATH:
		return diskPath
	case mesos.Resource_DiskInfo_Source_MOUNT:
		return diskMount
	}
	return diskRoot
}

// resizes reports whether the reservation of a generation differs from its requested size.
func resizes(g *pb.VolumeRecord) bool {
	return g.Disk.GetSize() > 0 && g.Disk.GetSize() != g.Reserved && g.Disk.GetType() != diskMount
}

// adjustVolume destroys or resizes an offered volume, if its record asks for that.
func (m *Marathon) adjustVolume(g *pb.VolumeRecord, r *resources.Resource, one *openOffer) {
	if g.AgentId != one.offer.GetAgentId().GetValue() {
		return
	}
	if size := int64(r.Scalar().Float()); size != g.Reserved {
		g.Reserved = size
		m.keepVolume(g)
	}
	volume := resources.Of(*r)
	switch growth := g.Disk.GetSize() - g.Reserved; {
	case g.State == pb.VolumeRecord_DELETING:
		one.operations = append(one.operations, release(volume)...)
	case g.State == pb.VolumeRecord_REPLACED || !resizes(g):
	case growth < 0:
		one.operations = append(one.operations, &mesos.Offer_Operation{
			Type:         mesos.Offer_Operation_SHRINK_VOLUME.Enum(),
			ShrinkVolume: &mesos.Offer_Operation_ShrinkVolume{Volume: volume.Protos()[0], Subtract: &mesos.Value_Scalar{Value: new(float64(-growth))}},
		})
	default:
		disk := scalar("disk", float64(growth))
		if source := r.Disk().GetSource(); source != nil {
			disk.Disk = &mesos.Resource_DiskInfo{Source: source}
		}
		if !one.all.Contains(resources.New(disk)) {
			return
		}
		addition := one.takeDisk(disk, r.Reservations()[0])
		one.operations = append(one.operations, reserve(addition), &mesos.Offer_Operation{
			Type:       mesos.Offer_Operation_GROW_VOLUME.Enum(),
			GrowVolume: &mesos.Offer_Operation_GrowVolume{Volume: volume.Protos()[0], Addition: addition.Protos()[0]},
		})
	}
}

// takeDisk removes an unreserved disk from an offer, and returns it with a reservation.
func (one *openOffer) takeDisk(disk *mesos.Resource, reservation *mesos.Resource_ReservationInfo) resources.Resources {
	taken := resources.New(disk)
	one.room, one.all = one.room.Subtract(taken.Filter(free)), one.all.Subtract(taken)
	reserved, _ := taken.PushReservation(reservation)
	return reserved
}

// diskOn returns the disk in an offer for a generation; nil if there is none.
func diskOn(g *pb.VolumeRecord, one *openOffer) *mesos.Resource {
	wanted := proto.CloneOf(g.Disk)
	orDefault(&wanted.Size, namedvolume.DefaultReservation)
	return diskFor(wanted, one.all)
}

// placeVolume creates a new generation on the offer with the most free disk space among those that suit its apps.
func (m *Marathon) placeVolume(s *framework.Session, g *pb.VolumeRecord, users []*app, list []*openOffer) {
	if m.awaitsAgents(g) {
		return
	}
	var best *openOffer
	for _, one := range list {
		if one.to == m.roles.Get(g.Role) && diskOn(g, one) != nil && m.suitsHost(s, g, users, one) && (best == nil || one.room.Disk() > best.room.Disk()) {
			best = one
		}
	}
	if best == nil {
		return
	}
	g.Generation = max(g.Generation, m.volumes.highest(g.Name)+1) // One may have been adopted meanwhile.
	g.Id = flatID(g.Name) + "#" + strconv.Itoa(int(g.Generation)) + "#" + g.Uuid
	g.AgentId, g.Host = best.offer.GetAgentId().GetValue(), best.offer.GetHostname()
	m.createVolume(g, best)
}

// companions returns the apps that must run on the host of a volume: those that name it, and those that share another
// volume with them.
func companions(name string, users map[string][]*app) (apps []*app) {
	for names := []string{name}; len(names) > 0; names = names[1:] {
		for _, a := range users[names[0]] {
			if own := volumeNames(a.definition()); slices.Contains(own, names[0]) && !slices.Contains(apps, a) {
				apps, names = append(apps, a), append(names, own...)
			}
		}
	}
	return apps
}

// awaitsAgents reports whether an agent that hasn't registered yet may have an unknown volume with the name of a new one.
func (m *Marathon) awaitsAgents(g *pb.VolumeRecord) bool {
	return m.volumes.report.GetIncomplete() && g.State == pb.VolumeRecord_CURRENT
}

// suitsHost reports whether the apps that name a new generation can run on the agent of an offer. A host that the client
// has chosen only needs to support named volumes.
func (m *Marathon) suitsHost(s *framework.Session, g *pb.VolumeRecord, users []*app, one *openOffer) bool {
	agentID, place := one.offer.GetAgentId().GetValue(), placeOf(one.offer)
	switch {
	case !m.supportsVolumes(agentID):
		return false
	case g.Host != "":
		return g.Host == place.host || g.Host == agentID
	case inMaintenance(one.offer, s.Now(), m.config.Draining):
		return false
	}
	var need resources.Resources
	for _, a := range users {
		definition := a.definition()
		if !m.canRunInRegion(definition, place) || one.all.GPUs() > 0 && !m.canUseGPUAgents(definition) ||
			sharedNetwork(definition) != nil && !m.services.link.Accepts(agentID) ||
			slices.ContainsFunc(constraintsOf(definition), func(c constraint) bool { return !c.allows(place, nil, 1) }) {
			return false
		}
		for _, name := range volumeNames(definition) {
			// A volume on a lost host is about to be restored, too.
			other := m.volumes.current(name)
			if name != g.Name && other.GetAgentId() != "" && (other.Present || !other.Used) && other.AgentId != agentID {
				return false
			}
		}
		if !slices.ContainsFunc(a.instances, func(i *instance) bool { return i.agent.id.GetValue() == agentID }) {
			need = need.Add(resources.New(m.config.needs(definition)...))
		}
	}
	return lacking(need, one.room) == suits
}

// createVolume reserves a disk in an offer and creates a generation on it.
func (m *Marathon) createVolume(g *pb.VolumeRecord, one *openOffer) {
	disk := diskOn(g, one)
	if disk == nil {
		return
	}
	label := namedvolume.Label{Framework: m.frameworkName(), Name: g.Name, Generation: g.Generation, Restored: g.Restored}
	label.Sized = g.Disk.GetSize() == namedvolume.DefaultReservation
	reserved := one.takeDisk(disk, &mesos.Resource_ReservationInfo{
		Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new(g.Role), Principal: textOf(m.config.Principal), Labels: label.Proto(),
	})
	one.operations = append(one.operations, reserve(reserved), create(m.asVolume(reserved, g.Id, "volume")))
	g.Reserved = int64(disk.GetScalar().GetValue())
	m.journal.Keep(keyVolume+g.Uuid, g) // It needs the same offers as before, so declined ones stay declined.
}
