package storage

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// The restore of a member's volume concerns the whole database. An empty generation replaces one member, which then copies the data from
// the other members. Files from an archive or a snapshot don't match the data of the other members, so their commit also gives all other
// members empty generations. The commit is one change of the stored state, so no member starts on a mixture of old and new data.

// writingMember returns the member that can write to a volume; set is nil if there is none.
func (v View) writingMember(name string) (set *pb.App, number int32) {
	set, number = memberOn(name, v.Apps.Users()[name])
	if _, isWritable := appdata.MountOf(set, name); !isWritable {
		return nil, 0
	}
	return set, number
}

// isReplicated reports whether a member writes to a volume.
func (v View) isReplicated(name string) bool {
	set, _ := v.writingMember(name)
	return set.GetMembers() > 1
}

// isConfirmed reports whether a request for a restore has the confirmation that a member's volume may need.
func (v View) isConfirmed(name string, msg *pb.ChangeVolume) bool {
	if !msg.Empty {
		return msg.WholeSet
	}
	set, _ := v.writingMember(name)
	loss := &consequence.Consequence{Kind: consequence.LoseMajority, Subject: set.GetId()}
	return msg.Confirmed || slices.Contains(msg.Acceptance.GetKeys(), loss.Key())
}

// refuseMemberRequest checks the request that begins a restore of a member's volume.
func (v View) refuseMemberRequest(name string, msg *pb.ChangeVolume) *pb.Refused {
	if set, _ := v.writingMember(name); msg.WholeSet && (set == nil || msg.Empty) {
		return refusal.Invalid("The restore of a whole set needs files, and a writable volume of one of its members; `troupe volume list` shows the volumes")
	}
	return v.refuseMemberRestore(name, !msg.Empty, v.isConfirmed(name, msg))
}

// refuseMemberRestore returns an error if an unconfirmed new generation of a member's volume endangers the database.
func (v View) refuseMemberRestore(name string, hasFiles, confirmed bool) *pb.Refused {
	set, number := v.writingMember(name)
	if set == nil || confirmed {
		return nil
	}
	member := definition.MemberName(set.GetId(), number)
	if hasFiles {
		return refusal.Conflict("Volume %s belongs to the member %s, and restored files wouldn't fit those of the other members. To replace only this member, "+
			"use `troupe volume restore %[1]s --empty`; it then copies the data from them. To return the whole database to these files, "+
			"use `troupe volume restore --whole_set`, which stops %[3]s and empties the others",
			name, member, set.GetId())
	}
	// A lost host's tasks stay healthy until they are unreachable, and those that another restore stops until they have ended.
	isGone := func(name string) bool { return !v.ledger.Current(name).GetPresent() || v.switching.Has(name) }
	others := slices.DeleteFunc(v.HealthyMembers(set.GetId()), func(n int32) bool {
		return n == number || slices.ContainsFunc(definition.MemberVolumes(set, n), isGone)
	})
	if !v.ledger.Current(name).GetUsed() || 2*len(others) > int(set.GetMembers()) {
		return nil
	}
	return refusal.Unaccepted(&consequence.Acceptance{}, []*consequence.Consequence{consequence.New(consequence.LoseMajority, set.GetId(),
		"without %s, %s has no healthy majority (%d of %d members). Volume %s may have data that the others lack, and an empty member "+
			"may be unable to join; repair the others first", member, set.GetId(), len(others), set.GetMembers(), name)})
}

// volumesToEmpty returns the volumes of other members that must be emptied when the pending generations are committed. If a pending
// generation is no longer allowed, volumesToEmpty abandons it and refuses the commit.
func (t Turn) volumesToEmpty(pending []*pb.VolumeRecord) (names []string, refused *pb.Refused) {
	replaced := map[string]int32{} // numbers by set
	for _, g := range pending {
		set, number := t.writingMember(g.Name)
		if set == nil && g.Restored && g.Confirmed { // If the app is applied again, the other members would have unrelated files.
			t.ledger.Abandon(ledgerEffects{t}, g)
			return nil, refusal.Conflict("The restore of %s was abandoned, because its member was removed meanwhile; apply the app again, and repeat the restore", g.Name)
		} else if set == nil {
			continue
		}
		// The majority counts until the member is stopped, because the failover that this causes can make the others unhealthy for a moment.
		isDecided := !g.Restored && t.switching.Has(g.Name)
		if refused := t.refuseMemberRestore(g.Name, g.Restored, g.Confirmed || isDecided); refused != nil {
			t.ledger.Abandon(ledgerEffects{t}, g)
			return nil, refused
		}
		if other, isKnown := replaced[set.GetId()]; isKnown && other != number {
			return nil, refusal.Conflict("The members %s and %s can't be restored together; restore one", definition.MemberName(set.GetId(), other), definition.MemberName(set.GetId(), number))
		}
		replaced[set.GetId()] = number
		if !g.Restored { // An empty generation replaces only its own member.
			continue
		}
		for _, name := range t.databaseVolumes(set) {
			if !slices.Contains(definition.MemberVolumes(set, number), name) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	for _, name := range names {
		if g := t.ledger.Incoming(name); g != nil {
			return nil, t.refuseIncoming(g)
		}
	}
	return names, nil
}

// databaseVolumes returns the writable volumes of a set's members. It includes the volumes of removed members, which are used again when
// the set grows. It omits such a volume if another app, a job or a framework has taken it over.
func (v View) databaseVolumes(set *pb.App) (names []string) {
	largest := proto.CloneOf(set)
	largest.Members = new(int32(appid.MaxMembers))
	users := v.Apps.Users()
	for _, mount := range appdata.Mounts(largest) {
		g := v.ledger.Current(mount.Name)
		isLeft := g.GetUsed() && g.Disk.GetSingleWriter() && !g.Requested && len(g.Claims) == 0 &&
			!slices.ContainsFunc(users[mount.Name], func(a App) bool { return a.id() != set.GetId() })
		if _, isMounted := appdata.MountOf(set, mount.Name); isMounted || isLeft {
			names = append(names, mount.Name)
		}
	}
	return names
}

// emptyVolumes gives each volume a new, empty current generation. The generation is created on the same host, unless that host is lost.
func (t Turn) emptyVolumes(names []string) {
	for _, name := range names {
		if overtaken := t.ledger.Restoring(name); overtaken != nil {
			t.ledger.Abandon(ledgerEffects{t}, overtaken)
		}
		if former := t.ledger.Current(name); former != nil {
			g := t.newVolume(name, former.Role, pb.VolumeRecord_RESTORING, former.Disk)
			g.Host = values.IfText(former.Present, former.Host)
			t.chooseGeneration(g)
		}
	}
	for _, name := range names {
		if set, _ := t.writingMember(name); t.ledger.Current(name) == nil { // The abandoned restore has discarded the current generation.
			t.Require(set)
		}
	}
}

// lostMemberText returns the problem of a member's volume whose host is missing; empty for other volumes.
func (v View) lostMemberText(g *pb.VolumeRecord) string {
	if g.State != pb.VolumeRecord_CURRENT || !g.Created || g.Present || g.Lost || v.ledger.IsConnected(g) {
		return ""
	}
	set, number := v.writingMember(g.Name)
	return values.IfText(set != nil, fmt.Sprintf("volume %s is on %s, which is not available. If it won't return, replace the member %s with "+
		"`troupe volume restore %[1]s --empty --host=HOST`", g.Name, g.Host, definition.MemberName(set.GetId(), number)))
}
