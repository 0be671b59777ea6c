package marathon

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ledger"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// No task holds a named volume, so every offer of its agent to its role contains it. Operations can be lost, so they are
// repeated until an offer or a report of the master shows their result.

// applyVolumeOperations performs the operations on volumes that a turn's offers allow.
func (m *Marathon) applyVolumeOperations(s *framework.Session, list []*openOffer) {
	for _, one := range list {
		for r := range one.all.All() {
			if label, ok := namedvolume.LabelOf(r); ok && label.Framework == m.frameworkName() && !resources.PersistentVolumes(r) {
				// It remains of a failed creation, or of a volume that has shrunk.
				one.operations = append(one.operations, release(resources.Of(*r))...)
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
			m.placeVolume(s, g, users, list)
			continue
		}
		one := ordered.First(list, func(one *openOffer) bool {
			return ledger.IsOn(g, one.offer.GetAgentId().GetValue(), one.offer.GetHostname()) && one.to == m.roles.Get(g.Role)
		})
		if one == nil {
			continue
		}
		offered := slices.Collect(one.all.Filter(func(r *resources.Resource) bool { return r.PersistenceID() == g.Id }).All())
		switch {
		case len(offered) > 0:
			m.adjustVolume(g, offered[0], one)
		case g.State == pb.VolumeRecord_DELETING:
			m.volumes.Destroyed(volumeEffects{m, s}, g)
		case isUncreated(g): // Its creation was lost. If it was only late, the master refuses the second one.
			m.createVolume(g, one)
		}
	}
}

func (m *Marathon) frameworkName() string { return cmp.Or(m.config.Name, volumes.DefaultManager) }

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
	if size := int64(r.Scalar().Float()); size != g.Reserved {
		g.Reserved = size
		m.keepVolume(g)
	}
	volume := resources.Of(*r)
	switch growth := g.Disk.GetSize() - g.Reserved; {
	case g.State == pb.VolumeRecord_DELETING:
		if m.volumes.IsDestroyable(g) {
			one.operations = append(one.operations, release(volume)...)
		}
	case !resizes(g):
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

// placeVolume creates a new generation on an offer that suits its apps. It prefers the host of their published ports, then
// hosts with few volumes of their peers, and then those with the most free disk space.
func (m *Marathon) placeVolume(s *framework.Session, g *pb.VolumeRecord, users map[string][]*app, list []*openOffer) {
	if m.awaitsAgents(g) || m.volumes.Withheld(g) != "" || !m.volumes.link.Answered(1) {
		return
	}
	apps, definitions := companions(g.Name, users)
	peers := m.peerVolumes(g.Name, users)
	if m.volumes.Current(g.Name).GetLost() {
		peers = m.allVolumes()
	}
	crowding := func(one *openOffer) int { return peers[one.offer.GetAgentId().GetValue()] }
	home := homeOf(apps)
	away := func(one *openOffer) int {
		return countTrue(g.State == pb.VolumeRecord_CURRENT && home != "" && home != one.offer.GetAgentId().GetValue())
	}
	var best *openOffer
	for _, one := range list {
		isBetter := best == nil || cmp.Or(cmp.Compare(away(one), away(best)), cmp.Compare(crowding(one), crowding(best)), cmp.Compare(best.room.Disk(), one.room.Disk())) < 0
		if isBetter && one.to == m.roles.Get(g.Role) && diskOn(g, one) != nil && m.suitsHost(s, g, definitions, one) && m.spreadsMembers(g, apps, placeOf(one.offer)) {
			best = one
		}
	}
	// Another agent may be offered to another role or framework at the moment.
	if best == nil || g.Host == "" && (away(best) > 0 || home == "" && crowding(best) > 0 && m.offered.Len() > len(peers)) &&
		remaining(s, m.config.Refuse+time.Second, parseMoment(g.Since)) > 0 {
		return
	}
	m.volumes.Place(g, best.offer.GetAgentId().GetValue(), best.offer.GetHostname())
	m.createVolume(g, best)
}

// homeOf returns the ID of the agent on which clients reach the published ports of one of the apps; empty if there is none.
func homeOf(apps []*app) string {
	for _, a := range apps {
		if len(composePorts(a.definition())) == 0 || hasMembers(a.definition()) {
			continue
		}
		if len(a.instances) == 1 && a.instances[0].started != 0 {
			return a.instances[0].agent.id.GetValue()
		}
		if a.queue != nil && a.queue.home != "" {
			return a.queue.home
		}
	}
	return ""
}

// peerVolumes counts, by agent, the volumes that should be on other hosts than the named volume. These are the volumes of other members,
// and of other apps with the same group and image. Such apps often form a replicated database, too.
func (m *Marathon) peerVolumes(name string, users map[string][]*app) map[string]int {
	peers, own := map[string]int{}, memberVolumes(memberOn(name, users[name]))
	for other, apps := range users { // any order: it only counts
		g := m.volumes.Current(other)
		if g.GetAgentId() != "" && slices.ContainsFunc(apps, func(peer *app) bool {
			if slices.Contains(users[name], peer) {
				return hasMembers(peer.definition()) && !slices.Contains(own, other)
			}
			return slices.ContainsFunc(users[name], func(user *app) bool {
				return isSameImage(imageOf(user.definition()), imageOf(peer.definition())) && appid.Parent(user.id()) == appid.Parent(peer.id())
			})
		}) {
			peers[g.AgentId]++
		}
	}
	return peers
}

// isSameImage reports whether two images have the same repository or the same digest. One build is pushed to a repository for each of its
// apps.
func isSameImage(a, b string) bool {
	_, digest, _ := strings.Cut(a, "@")
	return a != "" && volumes.Repository(a) == volumes.Repository(b) || digest != "" && strings.HasSuffix(b, "@"+digest)
}

// allVolumes counts the volumes by agent. Lost volumes are restored at the same time and before their apps use any resources, so they
// would all choose the same host otherwise.
func (m *Marathon) allVolumes() map[string]int {
	counts := map[string]int{}
	for g := range m.volumes.All {
		if g == m.successor(g.Name) && g.AgentId != "" && !g.Lost {
			counts[g.AgentId]++
		}
	}
	return counts
}

// successor returns the current generation of a name, or the one that is being restored because the current one is lost.
func (m *Marathon) successor(name string) *pb.VolumeRecord {
	current := m.volumes.Current(name)
	if current.GetLost() {
		return cmp.Or(m.volumes.Restoring(name), current)
	}
	return current
}

// separatesJob reports whether a lost volume on an agent would be apart from another volume of one of its jobs.
func (m *Marathon) separatesJob(lost *pb.VolumeRecord, agentID string) bool {
	for g := range m.volumes.All {
		if g != lost && g.State == pb.VolumeRecord_CURRENT && sharesJob(g, lost) {
			if other := m.successor(g.Name); !other.Lost && other.AgentId != "" && other.AgentId != agentID {
				return true
			}
		}
	}
	return false
}

// companions returns the apps that must run on the host of a volume: those that name it, and those that share another
// volume with them. For an app with members, definitions contains that of the member there.
func companions(name string, users map[string][]*app) (apps []*app, definitions []*pb.App) {
	for names := []string{name}; len(names) > 0; names = names[1:] {
		for _, a := range users[names[0]] {
			definition := a.definitionOn(names[0])
			if own := volumeNames(definition); slices.Contains(own, names[0]) && !slices.Contains(apps, a) {
				apps, definitions, names = append(apps, a), append(definitions, definition), append(names, own...)
			}
		}
	}
	return apps, definitions
}

// awaitsAgents reports whether an agent that hasn't registered yet may have an unknown volume with the name of a new one.
func (m *Marathon) awaitsAgents(g *pb.VolumeRecord) bool {
	return len(m.volumes.Returning()) > 0 && g.State == pb.VolumeRecord_CURRENT
}

// movedByRestore returns the instances with constraints that a new generation takes away from a connected host.
func (m *Marathon) movedByRestore(g *pb.VolumeRecord) []*instance {
	current := m.volumes.Current(g.Name)
	if g.State != pb.VolumeRecord_RESTORING || !current.GetPresent() || matchesHost(g.Host, current.Host, current.AgentId) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(m.instancesOn(g.Name)), func(i *instance) bool { return len(i.app.definition().GetConstraints()) == 0 })
}

// matchesHost reports whether a client has requested this host. A request contains the host's name or its agent's ID.
func matchesHost(requested, name, agentID string) bool {
	return requested == name || requested == agentID
}

// suitsHost reports whether the apps that name a new generation can run on the agent of an offer. A host that the client
// has chosen only needs to support named volumes, unless the move would stop a running app permanently.
func (m *Marathon) suitsHost(s *framework.Session, g *pb.VolumeRecord, users []*pb.App, one *openOffer) bool {
	agentID, place := one.offer.GetAgentId().GetValue(), placeOf(one.offer)
	switch {
	case !m.agentSupports(agentID, namedVolumeFeature), !m.suitsRequest(g, one.offer):
		return false
	case g.Host != "":
		return matchesHost(g.Host, place.host, agentID) && !slices.ContainsFunc(m.movedByRestore(g), func(i *instance) bool {
			return slices.ContainsFunc(constraintsOf(i.app.definition()), func(c constraint) bool { return !c.allows(place, nil, 1) })
		})
	case inMaintenance(one.offer, s.Now(), m.config.Draining), m.volumes.Current(g.Name).GetLost() && m.separatesJob(m.volumes.Current(g.Name), agentID):
		return false
	}
	var need resources.Resources
	for _, definition := range users {
		if !m.canRunInRegion(definition, place) || one.all.GPUs() > 0 && !m.canUseGPUAgents(definition) ||
			sharedNetwork(definition) != nil && !m.services.link.Accepts(agentID) ||
			slices.ContainsFunc(constraintsOf(definition), func(c constraint) bool { return !c.allows(place, nil, 1) }) {
			return false
		}
		for _, name := range volumeNames(definition) {
			// A volume on a lost host is about to be restored, too.
			other := m.successor(name)
			if name != g.Name && other.GetAgentId() != "" && !other.Lost && (other.Present || !other.Used) && other.AgentId != agentID {
				return false
			}
		}
		if !slices.ContainsFunc(m.apps.Get(definition.GetId()).instances, func(i *instance) bool { return i.agent.id.GetValue() == agentID }) {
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
	m.hurryVolumes()
	m.journal.Keep(keyVolume+g.Uuid, g) // It needs the same offers as before, so declined ones stay declined.
}
