package storage

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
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
func (v View) memberState(set *pb.App, number int32) string {
	has := func(origin pb.VolumeRecord_Origin) bool {
		return slices.ContainsFunc(definition.MemberVolumes(set, number), func(name string) bool { return v.ledger.Current(name).GetOrigin() == origin })
	}
	switch {
	case has(pb.VolumeRecord_ARCHIVE):
		return memberRestored
	case has(pb.VolumeRecord_FOUNDING), !v.isFounded(set):
		return memberNew
	}
	return memberJoins
}

// isFounded reports whether any generation of a set's volumes may contain a database.
func (v View) isFounded(set *pb.App) bool {
	names := definition.VolumeNames(set)
	for _, i := range v.Apps.Instances(set.GetId()) { // An update can have changed the names.
		names = slices.Concat(names, i.volumes())
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return slices.ContainsFunc(v.ledger.Of(name), func(g *pb.VolumeRecord) bool {
			return g.Used && g.Origin != pb.VolumeRecord_FOUNDING && g.State != pb.VolumeRecord_DELETING && g.State != pb.VolumeRecord_DELETED
		})
	})
}

// BeginMemberState returns the memberState for a launch, and records it in the volumes. The first launch marks the volumes of all members
// as founding, so that members that start late also get the state new.
func (t Turn) BeginMemberState(set *pb.App, number int32) string {
	if !t.isFounded(set) {
		for _, name := range definition.VolumeNames(set) {
			t.changeOrigin(t.ledger.Current(name), pb.VolumeRecord_UNSPECIFIED, pb.VolumeRecord_FOUNDING)
		}
	}
	state := t.memberState(set, number)
	for _, name := range definition.MemberVolumes(set, number) {
		if g := t.ledger.Current(name); state == memberJoins && !g.GetUsed() {
			t.markBehind(g, true)
		}
	}
	return state
}

// HealthyMembers returns the numbers of an app's members that are healthy on their current volumes.
func (v View) HealthyMembers(id string) (numbers []int32) {
	for _, i := range v.Apps.Instances(id) {
		if i.HealthyMember {
			numbers = append(numbers, *i.Member)
		}
	}
	return numbers
}

// FollowMembers records the health of an app's members in their volumes.
func (t Turn) FollowMembers(a App) {
	t.noteHealthyMembers(a)
	t.noteLaggingMembers(a)
}

// noteLaggingMembers marks the volumes of unhealthy members as behind, so that the restore of a cluster avoids their snapshots. While no
// member is healthy, the marks stay as they are.
func (t Turn) noteLaggingMembers(a App) {
	healthy := t.HealthyMembers(a.id())
	for n := int32(0); len(healthy) > 0 && n < definition.MemberCount(a.current()); n++ {
		for _, name := range definition.MemberVolumes(a.current(), n) {
			t.markBehind(t.ledger.Current(name), !slices.Contains(healthy, n))
		}
	}
}

func (t Turn) markBehind(g *pb.VolumeRecord, behind bool) {
	if g != nil && g.Behind != behind {
		g.Behind = behind
		t.Journal.Keep(KeyPrefix+g.Uuid, g)
	}
}

// noteHealthyMembers ends the states new and restored for healthy members. It also ends the state new for the member that was removed
// last, which must join the database if it is added again.
func (t Turn) noteHealthyMembers(a App) {
	for _, i := range t.Apps.Instances(a.id()) {
		if !i.HealthyMember {
			continue
		}
		for _, name := range definition.MemberVolumes(i.definition(), *i.Member) {
			if g := t.ledger.Current(name); g.GetAgentId() == i.AgentID {
				t.changeOrigin(g, g.Origin, pb.VolumeRecord_UNSPECIFIED)
			}
		}
		for _, name := range definition.MemberVolumes(a.current(), definition.MemberCount(a.current())) {
			t.changeOrigin(t.ledger.Current(name), pb.VolumeRecord_FOUNDING, pb.VolumeRecord_UNSPECIFIED)
		}
	}
}

func (t Turn) changeOrigin(g *pb.VolumeRecord, from, to pb.VolumeRecord_Origin) {
	if g != nil && g.Origin == from && from != to {
		g.Origin = to
		t.Journal.Keep(KeyPrefix+g.Uuid, g)
	}
}

// originOfRestore returns the origin of a generation that is filled from an archive. The app with members may not exist yet.
func (v View) originOfRestore(name string) pb.VolumeRecord_Origin {
	if set, _ := v.writingMember(name); set == nil && len(v.Apps.Users()[name]) > 0 {
		return pb.VolumeRecord_UNSPECIFIED
	}
	return pb.VolumeRecord_ARCHIVE
}
