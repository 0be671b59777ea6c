package storage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file places the volumes of members. A member runs where its volumes are, so this also places the member.

// memberOn returns the member that mounts a volume, given the apps that use the volume; set is nil if there is none.
func memberOn(name string, users []App) (set *pb.App, number int32) {
	for _, a := range users {
		for n := range definition.MemberCount(a.definition()) {
			if slices.Contains(definition.MemberVolumes(a.definition(), n), name) {
				return a.definition(), n
			}
		}
	}
	return nil, 0
}

// definitionOn returns the definition of the member that mounts a volume, or the app's latest definition if no member does.
func (a App) definitionOn(name string) *pb.App {
	if set, number := memberOn(name, []App{a}); set != nil {
		return definition.ForMember(set, number)
	}
	return a.definition()
}

// placesOfMember returns one of a member's volumes for each host that the member occupies. This includes requested hosts and the targets
// of restores. A current generation precedes one that is being restored.
func (v View) placesOfMember(set *pb.App, number int32) (places []*pb.VolumeRecord) {
	for _, name := range definition.MemberVolumes(set, number) {
		for _, g := range []*pb.VolumeRecord{v.ledger.Current(name), v.ledger.Restoring(name)} {
			if g.GetHost() != "" && !g.Lost && !slices.ContainsFunc(places, func(other *pb.VolumeRecord) bool { return other.Host == g.Host }) {
				places = append(places, g)
			}
		}
	}
	return places
}

// locationOf returns the location of a volume. If its agent is unknown, the result has only the host.
func (v View) locationOf(g *pb.VolumeRecord) (at placement.Location, known bool) {
	for _, host := range v.ledger.Hosts() {
		if host.AgentId == g.AgentId {
			return placement.LocationOfHost(host), true
		}
	}
	if at, known := v.Cluster.Locate(g.AgentId); known {
		return at, true
	}
	if at, known := v.Placer.Locate(g.AgentId); known {
		return at, true
	}
	return placement.Location{Host: g.Host}, false
}

// otherMembers returns the locations of all placed members except one. complete is false if the attributes of a location are unknown.
func (v View) otherMembers(set *pb.App, number int32) (others []placement.Location, complete bool) {
	complete = true
	for n := range definition.MemberCount(set) {
		for _, g := range v.placesOfMember(set, n) {
			if at, known := v.locationOf(g); n != number {
				others, complete = append(others, at), complete && known
			}
		}
	}
	return others, complete
}

// spreadsMembers reports whether a new generation at a location meets the constraints that keep members apart. If the constraints need
// unknown attributes of another member's agent, only a host that the client has chosen is accepted.
func (v View) spreadsMembers(g *pb.VolumeRecord, users []App, at placement.Location) bool {
	set, number := memberOn(g.Name, users)
	if set == nil {
		return true
	}
	others, complete := v.otherMembers(set, number)
	needsAttributes := func(c definition.Constraint) bool {
		return !c.SelectsAgents() && strings.TrimPrefix(c.Field, "@") != "hostname"
	}
	return placement.AllowedBy(definition.MemberConstraints(set), at, others, int(set.GetMembers())) &&
		(complete || g.Host != "" || !slices.ContainsFunc(definition.ConstraintsOf(set), needsAttributes))
}

const sharingAdvice = "or allow shared hosts with memberPolicy: {shareHosts: true}"

// refuseMemberHost returns an error if a client chooses a host for a member's volume on which it could never be created.
func (v View) refuseMemberHost(name, host string) *pb.Refused {
	set, number := memberOn(name, v.Apps.Users()[name])
	for n := range definition.MemberCount(set) {
		for _, g := range v.placesOfMember(set, n) {
			if n != number && host != "" && matchesHost(host, g.Host, g.AgentId) && !set.GetMemberPolicy().GetShareHosts() {
				return refusal.Conflict("Volume %s can't be on %s, which has the member %s; choose another host, %s", name, g.Host, definition.MemberName(set.GetId(), n), sharingAdvice)
			}
		}
	}
	return nil
}

// CheckMemberHosts rejects members that share a host without permission, and members for which the cluster has no host. If Marathon
// doesn't know all hosts, it skips the second check, and the volumes wait for a host instead.
func (v View) CheckMemberHosts(p *refusal.Problems, c definition.Change) {
	set := c.After
	if c.Before.GetMembers() >= set.GetMembers() && (!c.Before.GetMemberPolicy().GetShareHosts() || set.GetMemberPolicy().GetShareHosts()) &&
		slices.Equal(definition.MemberVolumes(c.Before, 0), definition.MemberVolumes(set, 0)) {
		return
	}
	var taken []placement.Location
	var unplaced []string
	for n, name := range definition.MemberNames(set) {
		places := v.placesOfMember(set, int32(n))
		if len(places) == 0 {
			unplaced = append(unplaced, name)
		}
		for _, g := range places {
			if !set.GetMemberPolicy().GetShareHosts() && v.sees(g.Name) && slices.ContainsFunc(taken, func(other placement.Location) bool { return other.Host == g.Host }) {
				p.Add("/members", "the volume %s is on %s, like that of another member; move it with `troupe volume move`, %s",
					g.Name, g.Host, sharingAdvice)
			}
			at, _ := v.locationOf(g)
			taken = append(taken, at)
		}
	}
	if len(v.ledger.Hosts()) == 0 || len(v.ledger.Returning()) > 0 {
		return
	}
	constraints := definition.MemberConstraints(set)
	for n, name := range unplaced {
		before := len(taken)
		for _, host := range v.ledger.Hosts() {
			if at := placement.LocationOfHost(host); len(taken) == before && placement.AllowedBy(constraints, at, taken, int(set.GetMembers())) {
				taken = append(taken, at)
			}
		}
		if len(taken) == before {
			advice := cmp.Or(values.IfText(len(set.Constraints) > 0, "or change the constraints"), sharingAdvice)
			p.Add("/members", "the cluster has hosts for only %d of %d members, and none for %s; add a host, %s",
				int(set.GetMembers())-len(unplaced)+n, set.GetMembers(), name, advice)
			return
		}
	}
}

// memberEffects warns if a plan changes the number of members, because Marathon can't inform the database of the change.
func memberEffects(c definition.Change) (effects volumeEffects) {
	before, after := c.Before.GetMembers(), c.After.GetMembers()
	switch last := max(before, after) - 1; {
	case before == 0 || after == 0:
	case after > before:
		effects.warn(appid.Member(c.ID, last), "adds the member %s; the database must also add it, unless the member registers itself", definition.MemberName(c.ID, last))
	case after < before:
		effects = append(effects, appdata.Consequence(consequence.LoseMajority, c.ID,
			"removes the member %s; remove it from the database first, which otherwise counts it as failed", definition.MemberName(c.ID, last)))
	}
	return effects
}

// readOnlyEffects warns if members begin to mount a volume that they can't fill. Each member gets its own, and not the one of that name.
func (v View) readOnlyEffects(c definition.Change) (effects volumeEffects) {
	for _, volume := range c.After.GetContainer().GetVolumes() {
		if !definition.HasMembers(c.After) || !definition.IsNamed(volume) {
			continue
		}
		if slices.ContainsFunc(definition.NamesOfVolume(c.After, volume), func(name string) bool {
			_, writes := appdata.MountOf(c.After, name)
			return !writes && !v.ledger.Current(name).GetUsed() && !slices.Contains(definition.VolumeNames(c.Before), name)
		}) {
			name := appid.Volume(c.ID, volume.Persistent.GetName())
			effects.warn(name, "doesn't get the files of the volume %s, because each member has its own, empty volume at %s; "+
				"pass files that all members need as secrets", name, volume.GetContainerPath())
		}
	}
	return effects
}

// describeMember adds the member of a volume to its status.
func describeMember(status *pb.VolumeStatus, g *pb.VolumeRecord, users []App) {
	if set, number := memberOn(status.Name, users); set != nil {
		status.MemberOf, status.Member, status.MemberName, status.Behind = set.GetId(), &number, definition.MemberName(set.GetId(), number), g.Behind
	}
}

// separationText returns the end of a sentence that lists the conditions for the host of a new volume. It is empty unless the volume
// belongs to a member that needs its own host.
func (v View) separationText(name string) string {
	set, _ := memberOn(name, v.Apps.Users()[name])
	return values.IfText(set != nil && !set.GetMemberPolicy().GetShareHosts(), fmt.Sprintf(", and has no other member of %s; add a host, %s", set.GetId(), sharingAdvice))
}
