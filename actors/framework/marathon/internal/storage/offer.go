package storage

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ledger"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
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

// UseOffers performs the operations on volumes that a turn's offers allow.
func (t Turn) UseOffers(list []*placement.Offer) {
	for _, one := range list {
		for r := range one.All.All() {
			if label, ok := namedvolume.LabelOf(r); ok && label.Framework == t.config.Framework && !resources.PersistentVolumes(r) {
				// It remains of a failed creation, or of a volume that has shrunk.
				one.Operations = append(one.Operations, placement.Release(resources.Of(*r))...)
			}
		}
	}
	var users map[string][]App
	for open := range t.open.Values() {
		g := open.record
		if g.Id == "" {
			if users == nil {
				users = t.Apps.Users()
			}
			t.placeVolume(g, users, list)
			continue
		}
		one := ordered.First(list, func(one *placement.Offer) bool {
			return ledger.IsOn(g, one.Offer.GetAgentId().GetValue(), one.Offer.GetHostname()) && one.Role == g.Role
		})
		if one == nil {
			continue
		}
		offered := slices.Collect(one.All.Filter(func(r *resources.Resource) bool { return r.PersistenceID() == g.Id }).All())
		switch {
		case len(offered) > 0:
			t.adjustVolume(g, offered[0], one)
		case g.State == pb.VolumeRecord_DELETING:
			t.ledger.Destroyed(ledgerEffects{t}, g)
		case isUncreated(g): // Its creation was lost. If it was only late, the master refuses the second one.
			t.createVolume(g, one)
		}
	}
}

// resizes reports whether the reservation of a generation differs from its requested size.
func resizes(g *pb.VolumeRecord) bool {
	return g.Disk.GetSize() > 0 && g.Disk.GetSize() != g.Reserved && g.Disk.GetType() != definition.DiskMount
}

// adjustVolume destroys or resizes an offered volume, if its record asks for that.
func (t Turn) adjustVolume(g *pb.VolumeRecord, r *resources.Resource, one *placement.Offer) {
	if size := int64(r.Scalar().Float()); size != g.Reserved {
		g.Reserved = size
		t.keepVolume(g)
	}
	volume := resources.Of(*r)
	switch growth := g.Disk.GetSize() - g.Reserved; {
	case g.State == pb.VolumeRecord_DELETING:
		if t.ledger.IsDestroyable(g) {
			one.Operations = append(one.Operations, placement.Release(volume)...)
		}
	case !resizes(g):
	case growth < 0:
		one.Operations = append(one.Operations, &mesos.Offer_Operation{
			Type:         mesos.Offer_Operation_SHRINK_VOLUME.Enum(),
			ShrinkVolume: &mesos.Offer_Operation_ShrinkVolume{Volume: volume.Protos()[0], Subtract: &mesos.Value_Scalar{Value: new(float64(-growth))}},
		})
	default:
		disk := values.Scalar("disk", float64(growth))
		if source := r.Disk().GetSource(); source != nil {
			disk.Disk = &mesos.Resource_DiskInfo{Source: source}
		}
		if !one.All.Contains(resources.New(disk)) {
			return
		}
		addition := one.TakeDisk(disk, r.Reservations()[0])
		one.Operations = append(one.Operations, placement.Reserve(addition), &mesos.Offer_Operation{
			Type:       mesos.Offer_Operation_GROW_VOLUME.Enum(),
			GrowVolume: &mesos.Offer_Operation_GrowVolume{Volume: volume.Protos()[0], Addition: addition.Protos()[0]},
		})
	}
}

// diskOn returns the disk in an offer for a generation; nil if there is none.
func diskOn(g *pb.VolumeRecord, one *placement.Offer) *mesos.Resource {
	wanted := proto.CloneOf(g.Disk)
	values.OrDefault(&wanted.Size, namedvolume.DefaultReservation)
	return placement.DiskFor(wanted, one.All)
}

// placeVolume creates a new generation on an offer that suits its apps. It prefers the host of their published ports, then
// hosts with few volumes of their peers, and then those with the most free disk space.
func (t Turn) placeVolume(g *pb.VolumeRecord, users map[string][]App, list []*placement.Offer) {
	if t.awaitsAgents(g) || t.ledger.Withheld(g) != "" || t.reported == 0 {
		return
	}
	apps, definitions := companions(g.Name, users)
	peers := t.peerVolumes(g.Name, users)
	if t.ledger.Current(g.Name).GetLost() {
		peers = t.allVolumes()
	}
	crowding := func(one *placement.Offer) int { return peers[one.Offer.GetAgentId().GetValue()] }
	home := t.homeOf(apps)
	away := func(one *placement.Offer) int {
		return values.CountTrue(g.State == pb.VolumeRecord_CURRENT && home != "" && home != one.Offer.GetAgentId().GetValue())
	}
	var best *placement.Offer
	for _, one := range list {
		isBetter := best == nil || cmp.Or(cmp.Compare(away(one), away(best)), cmp.Compare(crowding(one), crowding(best)), cmp.Compare(best.Room.Disk(), one.Room.Disk())) < 0
		if isBetter && one.Role == g.Role && diskOn(g, one) != nil && t.suitsHost(t.Session.Now(), g, definitions, one) && t.spreadsMembers(g, apps, placement.LocationOf(one.Offer)) {
			best = one
		}
	}
	added, _ := time.Parse(values.TimeFormat, g.Since)
	// Another agent may be offered to another role or framework at the moment.
	if best == nil || g.Host == "" && (away(best) > 0 || home == "" && crowding(best) > 0 && t.Placer.KnownAgents() > len(peers)) &&
		t.Session.Now().Sub(added) < t.config.Refuse+time.Second {
		return
	}
	t.ledger.Place(g, best.Offer.GetAgentId().GetValue(), best.Offer.GetHostname())
	t.createVolume(g, best)
}

// homeOf returns the ID of the agent on which clients reach the published ports of one of the apps; empty if there is none.
func (v View) homeOf(apps []App) string {
	for _, a := range apps {
		if len(definition.ComposePorts(a.definition())) == 0 || definition.HasMembers(a.definition()) {
			continue
		}
		if instances := v.Apps.Instances(a.id()); len(instances) == 1 && instances[0].Started {
			return instances[0].AgentID
		}
		if a.Home != "" {
			return a.Home
		}
	}
	return ""
}

// peerVolumes counts, by agent, the volumes that should be on other hosts than the named volume. These are the volumes of other members,
// and of other apps with the same group and image. Such apps often form a replicated database, too.
func (v View) peerVolumes(name string, users map[string][]App) map[string]int {
	peers, own := map[string]int{}, definition.MemberVolumes(memberOn(name, users[name]))
	for other, apps := range users { // any order: it only counts
		g := v.ledger.Current(other)
		if g.GetAgentId() != "" && slices.ContainsFunc(apps, func(peer App) bool {
			if slices.Contains(users[name], peer) {
				return definition.HasMembers(peer.definition()) && !slices.Contains(own, other)
			}
			return slices.ContainsFunc(users[name], func(user App) bool {
				return isSameImage(definition.ImageOf(user.definition()), definition.ImageOf(peer.definition())) && appid.Parent(user.id()) == appid.Parent(peer.id())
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
func (v View) allVolumes() map[string]int {
	counts := map[string]int{}
	for g := range v.ledger.All {
		if g == v.successor(g.Name) && g.AgentId != "" && !g.Lost {
			counts[g.AgentId]++
		}
	}
	return counts
}

// successor returns the current generation of a name, or the one that is being restored because the current one is lost.
func (v View) successor(name string) *pb.VolumeRecord {
	current := v.ledger.Current(name)
	if current.GetLost() {
		return cmp.Or(v.ledger.Restoring(name), current)
	}
	return current
}

// separatesJob reports whether a lost volume on an agent would be apart from another volume of one of its jobs.
func (v View) separatesJob(lost *pb.VolumeRecord, agentID string) bool {
	for g := range v.ledger.All {
		if g != lost && g.State == pb.VolumeRecord_CURRENT && sharesJob(g, lost) {
			if other := v.successor(g.Name); !other.Lost && other.AgentId != "" && other.AgentId != agentID {
				return true
			}
		}
	}
	return false
}

// companions returns the apps that must run on the host of a volume: those that name it, and those that share another
// volume with them. For an app with members, definitions contains that of the member there.
func companions(name string, users map[string][]App) (apps []App, definitions []*pb.App) {
	for names := []string{name}; len(names) > 0; names = names[1:] {
		for _, a := range users[names[0]] {
			def := a.definitionOn(names[0])
			if own := definition.VolumeNames(def); slices.Contains(own, names[0]) && !slices.Contains(apps, a) {
				apps, definitions, names = append(apps, a), append(definitions, def), append(names, own...)
			}
		}
	}
	return apps, definitions
}

// awaitsAgents reports whether an agent that hasn't registered yet may have an unknown volume with the name of a new one.
func (v View) awaitsAgents(g *pb.VolumeRecord) bool {
	return len(v.ledger.Returning()) > 0 && g.State == pb.VolumeRecord_CURRENT
}

// movedByRestore returns the instances with constraints that a new generation takes away from a connected host.
func (v View) movedByRestore(g *pb.VolumeRecord) []Instance {
	current := v.ledger.Current(g.Name)
	if g.State != pb.VolumeRecord_RESTORING || !current.GetPresent() || matchesHost(g.Host, current.Host, current.AgentId) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.InstancesOn(g.Name)), func(i Instance) bool { return len(i.App.definition().GetConstraints()) == 0 })
}

// matchesHost reports whether a client has requested this host. A request contains the host's name or its agent's ID.
func matchesHost(requested, name, agentID string) bool {
	return requested == name || requested == agentID
}

// suitsHost reports whether the apps that name a new generation can run on the agent of an offer. A host that the client
// has chosen only needs to support named volumes, unless the move would stop a running app permanently.
func (v View) suitsHost(now time.Time, g *pb.VolumeRecord, users []*pb.App, one *placement.Offer) bool {
	agentID, place := one.Offer.GetAgentId().GetValue(), placement.LocationOf(one.Offer)
	switch {
	case v.isMesosAgent(agentID), !v.suitsRequest(g, one.Offer):
		return false
	case g.Host != "":
		return matchesHost(g.Host, place.Host, agentID) && !slices.ContainsFunc(v.movedByRestore(g), func(i Instance) bool {
			return slices.ContainsFunc(definition.ConstraintsOf(i.App.definition()), func(c definition.Constraint) bool { return !place.Meets(c, nil, 1) })
		})
	case v.Placer.InMaintenance(one.Offer, now), v.ledger.Current(g.Name).GetLost() && v.separatesJob(v.ledger.Current(g.Name), agentID):
		return false
	}
	var need resources.Resources
	for _, def := range users {
		if !v.Placer.CanRunInRegion(def, place) || one.All.GPUs() > 0 && !v.Placer.CanUseGPUAgents(def) ||
			definition.SharedNetwork(def) != nil && !v.Cluster.HasNetwork(agentID) ||
			slices.ContainsFunc(definition.ConstraintsOf(def), func(c definition.Constraint) bool { return !place.Meets(c, nil, 1) }) {
			return false
		}
		for _, name := range definition.VolumeNames(def) {
			// A volume on a lost host is about to be restored, too.
			other := v.successor(name)
			if name != g.Name && other.GetAgentId() != "" && !other.Lost && (other.Present || !other.Used) && other.AgentId != agentID {
				return false
			}
		}
		if !slices.ContainsFunc(v.Apps.Instances(def.GetId()), func(i Instance) bool { return i.AgentID == agentID }) {
			need = need.Add(v.Placer.NeedsOf(def))
		}
	}
	return placement.Lacking(need, one.Room) == placement.Suits
}

// createVolume reserves a disk in an offer and creates a generation on it.
func (t Turn) createVolume(g *pb.VolumeRecord, one *placement.Offer) {
	disk := diskOn(g, one)
	if disk == nil {
		return
	}
	label := namedvolume.Label{Framework: t.config.Framework, Name: g.Name, Generation: g.Generation, Restored: g.Restored}
	label.Sized = g.Disk.GetSize() == namedvolume.DefaultReservation
	reserved := one.TakeDisk(disk, &mesos.Resource_ReservationInfo{
		Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new(g.Role), Principal: values.TextOf(t.config.Principal), Labels: label.Proto(),
	})
	one.Operations = append(one.Operations, placement.Reserve(reserved), placement.Create(placement.AsVolume(reserved, g.Id, "volume", t.config.Principal)))
	g.Reserved = int64(disk.GetScalar().GetValue())
	t.hurryVolumes()
	t.Journal.Keep(KeyPrefix+g.Uuid, g) // It needs the same offers as before, so declined ones stay declined.
}
