package marathon

import (
	"slices"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file determines whether a member founds a database, joins it, or starts from restored files. The answer is stored in the
// records of the volumes, because it must outlast the app's record, and also apply to volumes that Marathon has only found on a disk.

// The values of TROUPE_MEMBER_STATE.
const (
	memberNew      = "new"
	memberJoins    = "join"
	memberRestored = "restored"
)

// memberState returns how a member should start. Only the first volumes of a set may found a database. The states new and restored end
// when the member has been healthy.
func (m *Marathon) memberState(set *pb.App, number int32) string {
	has := func(origin pb.VolumeRecord_Origin) bool {
		return slices.ContainsFunc(memberVolumes(set, number), func(name string) bool { return m.volumes.Current(name).GetOrigin() == origin })
	}
	switch {
	case has(pb.VolumeRecord_ARCHIVE):
		return memberRestored
	case has(pb.VolumeRecord_FOUNDING), !m.isFounded(set):
		return memberNew
	}
	return memberJoins
}

// isFounded reports whether any generation of a set's volumes may contain a database.
func (m *Marathon) isFounded(set *pb.App) bool {
	names := volumeNames(set)
	if a := m.apps.Get(set.GetId()); a != nil {
		for _, i := range a.instances { // An update can have changed the names.
			names = slices.Concat(names, volumeNames(i.definition()))
		}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return slices.ContainsFunc(m.volumes.Of(name), func(g *pb.VolumeRecord) bool {
			return g.Used && g.Origin != pb.VolumeRecord_FOUNDING && g.State != pb.VolumeRecord_DELETING && g.State != pb.VolumeRecord_DELETED
		})
	})
}

// beginMemberState returns the memberState for a launch, and records it in the volumes. The first launch marks the volumes of all members
// as founding, so that members that start late also get the state new.
func (m *Marathon) beginMemberState(set *pb.App, number int32) string {
	if !m.isFounded(set) {
		for _, name := range volumeNames(set) {
			m.changeOrigin(m.volumes.Current(name), pb.VolumeRecord_UNSPECIFIED, pb.VolumeRecord_FOUNDING)
		}
	}
	state := m.memberState(set, number)
	for _, name := range memberVolumes(set, number) {
		if g := m.volumes.Current(name); state == memberJoins && !g.GetUsed() {
			m.markBehind(g, true)
		}
	}
	return state
}

// isHealthyMember reports whether an instance is a member that is healthy on its current volumes.
func (i *instance) isHealthyMember() bool {
	_, isMember := i.member()
	return isMember && i.runs() && i.healthy() && !i.record.GetWiped()
}

func healthyMembers(a *app) (numbers []int32) {
	for _, i := range a.instances {
		if i.isHealthyMember() {
			numbers = append(numbers, i.record.GetMember())
		}
	}
	return numbers
}

// noteLaggingMembers marks the volumes of unhealthy members as behind, so that the restore of a cluster avoids their snapshots. While no
// member is healthy, the marks stay as they are.
func (m *Marathon) noteLaggingMembers(a *app) {
	healthy := healthyMembers(a)
	for n := int32(0); len(healthy) > 0 && n < memberCount(a.current()); n++ {
		for _, name := range memberVolumes(a.current(), n) {
			m.markBehind(m.volumes.Current(name), !slices.Contains(healthy, n))
		}
	}
}

func (m *Marathon) markBehind(g *pb.VolumeRecord, behind bool) {
	if g != nil && g.Behind != behind {
		g.Behind = behind
		m.journal.Keep(keyVolume+g.Uuid, g)
	}
}

// noteHealthyMembers ends the states new and restored for healthy members. It also ends the state new for the member that was removed
// last, which must join the database if it is added again.
func (m *Marathon) noteHealthyMembers(a *app) {
	for _, i := range a.instances {
		if !i.isHealthyMember() {
			continue
		}
		for _, name := range memberVolumes(a.at(i.made.version), i.record.GetMember()) {
			if g := m.volumes.Current(name); g.GetAgentId() == i.agent.id.GetValue() {
				m.changeOrigin(g, g.Origin, pb.VolumeRecord_UNSPECIFIED)
			}
		}
		for _, name := range memberVolumes(a.current(), memberCount(a.current())) {
			m.changeOrigin(m.volumes.Current(name), pb.VolumeRecord_FOUNDING, pb.VolumeRecord_UNSPECIFIED)
		}
	}
}

func (m *Marathon) changeOrigin(g *pb.VolumeRecord, from, to pb.VolumeRecord_Origin) {
	if g != nil && g.Origin == from && from != to {
		g.Origin = to
		m.journal.Keep(keyVolume+g.Uuid, g)
	}
}

// originOfRestore returns the origin of a generation that is filled from an archive. The app with members may not exist yet.
func (m *Marathon) originOfRestore(name string) pb.VolumeRecord_Origin {
	if set, _ := m.writingMember(name); set == nil && len(m.usersByVolume()[name]) > 0 {
		return pb.VolumeRecord_UNSPECIFIED
	}
	return pb.VolumeRecord_ARCHIVE
}
