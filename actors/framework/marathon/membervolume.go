package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file places the volumes of members. A member runs where its volumes are, so this also places the member.

// memberVolumes returns the absolute names of one member's volumes.
func memberVolumes(set *pb.App, number int32) (names []string) {
	for _, volume := range set.GetContainer().GetVolumes() {
		if isNamed(volume) {
			names = append(names, appid.Member(appid.Volume(set.GetId(), volume.Persistent.GetName()), number))
		}
	}
	return names
}

// memberOn returns the member that mounts a volume, given the apps that use the volume; set is nil if there is none.
func memberOn(name string, users []*app) (set *pb.App, number int32) {
	for _, a := range users {
		for n := range memberCount(a.definition()) {
			if slices.Contains(memberVolumes(a.definition(), n), name) {
				return a.definition(), n
			}
		}
	}
	return nil, 0
}

// definitionOn returns the definition of the member that mounts a volume, or the app's latest definition if no member does.
func (a *app) definitionOn(name string) *pb.App {
	if set, number := memberOn(name, []*app{a}); set != nil {
		return memberDefinition(set, number)
	}
	return a.definition()
}

// memberConstraints returns the constraints for the volumes of members.
func memberConstraints(set *pb.App) []constraint {
	if set.GetMemberPolicy().GetShareHosts() {
		return constraintsOf(set)
	}
	return append(constraintsOf(set), constraint{field: "@hostname", operator: "UNIQUE"})
}

// placesOfMember returns one of a member's volumes for each host that the member occupies. This includes requested hosts and the targets
// of restores. A current generation precedes one that is being restored.
func (m *Marathon) placesOfMember(set *pb.App, number int32) (places []*pb.VolumeRecord) {
	for _, name := range memberVolumes(set, number) {
		for _, g := range []*pb.VolumeRecord{m.volumes.Current(name), m.volumes.Restoring(name)} {
			if g.GetHost() != "" && !g.Lost && !slices.ContainsFunc(places, func(other *pb.VolumeRecord) bool { return other.Host == g.Host }) {
				places = append(places, g)
			}
		}
	}
	return places
}

func locationOfHost(host *wire.VolumeHost) location {
	return location{host.Host, host.Attributes, host.Domain}
}

// locationOf returns the location of a volume. If its agent is unknown, the result has only the host.
func (m *Marathon) locationOf(g *pb.VolumeRecord) (at location, known bool) {
	for _, host := range m.volumes.Hosts() {
		if host.AgentId == g.AgentId {
			return locationOfHost(host), true
		}
	}
	if agent := m.agents[g.AgentId]; agent != nil {
		return agent.location, true
	}
	if m.offered.Has(g.AgentId) {
		return m.offered.Get(g.AgentId).location, true
	}
	return location{host: g.Host}, false
}

// otherMembers returns the locations of all placed members except one. complete is false if the attributes of a location are unknown.
func (m *Marathon) otherMembers(set *pb.App, number int32) (others []location, complete bool) {
	complete = true
	for n := range memberCount(set) {
		for _, g := range m.placesOfMember(set, n) {
			if at, known := m.locationOf(g); n != number {
				others, complete = append(others, at), complete && known
			}
		}
	}
	return others, complete
}

// spreadsMembers reports whether a new generation at a location meets the constraints that keep members apart. If the constraints need
// unknown attributes of another member's agent, only a host that the client has chosen is accepted.
func (m *Marathon) spreadsMembers(g *pb.VolumeRecord, users []*app, at location) bool {
	set, number := memberOn(g.Name, users)
	if set == nil {
		return true
	}
	others, complete := m.otherMembers(set, number)
	needsAttributes := func(c constraint) bool { return !c.selectsAgents() && strings.TrimPrefix(c.field, "@") != "hostname" }
	return allowedBy(memberConstraints(set), at, others, int(set.GetMembers())) &&
		(complete || g.Host != "" || !slices.ContainsFunc(constraintsOf(set), needsAttributes))
}

const sharingAdvice = "or allow shared hosts with memberPolicy: {shareHosts: true}"

// refuseMemberHost returns an error if a client chooses a host for a member's volume on which it could never be created.
func (m *Marathon) refuseMemberHost(name, host string) *pb.Refused {
	set, number := memberOn(name, m.usersByVolume()[name])
	for n := range memberCount(set) {
		for _, g := range m.placesOfMember(set, n) {
			if n != number && host != "" && matchesHost(host, g.Host, g.AgentId) && !set.GetMemberPolicy().GetShareHosts() {
				return refuse(conflict, "Volume %s can't be on %s, which has the member %s; choose another host, %s", name, g.Host, memberName(set.GetId(), n), sharingAdvice)
			}
		}
	}
	return nil
}

// checkMemberHosts rejects members that share a host without permission, and members for which the cluster has no host. If Marathon
// doesn't know all hosts, it skips the second check, and the volumes wait for a host instead.
func (m *Marathon) checkMemberHosts(p *problems, c change) {
	set := c.after
	if c.before.GetMembers() >= set.GetMembers() && (!c.before.GetMemberPolicy().GetShareHosts() || set.GetMemberPolicy().GetShareHosts()) &&
		slices.Equal(memberVolumes(c.before, 0), memberVolumes(set, 0)) {
		return
	}
	var taken []location
	var unplaced []string
	for n, name := range memberNames(set) {
		places := m.placesOfMember(set, int32(n))
		if len(places) == 0 {
			unplaced = append(unplaced, name)
		}
		for _, g := range places {
			if !set.GetMemberPolicy().GetShareHosts() && m.sees(g.Name) && slices.ContainsFunc(taken, func(other location) bool { return other.host == g.Host }) {
				p.add("/members", "the volume %s is on %s, like that of another member; move it with `troupe volume move`, %s",
					g.Name, g.Host, sharingAdvice)
			}
			at, _ := m.locationOf(g)
			taken = append(taken, at)
		}
	}
	if len(m.volumes.Hosts()) == 0 || len(m.volumes.Returning()) > 0 {
		return
	}
	constraints := memberConstraints(set)
	for n, name := range unplaced {
		before := len(taken)
		for _, host := range m.volumes.Hosts() {
			if at := locationOfHost(host); len(taken) == before && allowedBy(constraints, at, taken, int(set.GetMembers())) {
				taken = append(taken, at)
			}
		}
		if len(taken) == before {
			advice := cmp.Or(ifText(len(set.Constraints) > 0, "or change the constraints"), sharingAdvice)
			p.add("/members", "the cluster has hosts for only %d of %d members, and none for %s; add a host, %s",
				int(set.GetMembers())-len(unplaced)+n, set.GetMembers(), name, advice)
			return
		}
	}
}

// memberEffects warns if a plan changes the number of members, because Marathon can't inform the database of the change.
func memberEffects(c change) (effects volumeWarnings) {
	before, after := c.before.GetMembers(), c.after.GetMembers()
	switch last := max(before, after) - 1; {
	case before == 0 || after == 0:
	case after > before:
		effects.add(appid.Member(c.id, last), "adds the member %s; the database must also add it, unless the member registers itself", memberName(c.id, last))
	case after < before:
		effects.add(appid.Member(c.id, last), "removes the member %s; remove it from the database first, which otherwise counts it as failed", memberName(c.id, last))
	}
	return effects
}

// describeMember adds the member of a volume to its status.
func describeMember(status *pb.VolumeStatus, g *pb.VolumeRecord, users []*app) {
	if set, number := memberOn(status.Name, users); set != nil {
		status.MemberOf, status.Member, status.MemberName, status.Behind = set.GetId(), &number, memberName(set.GetId(), number), g.Behind
	}
}

// separationText returns the end of a sentence that lists the conditions for the host of a new volume. It is empty unless the volume
// belongs to a member that needs its own host.
func (m *Marathon) separationText(name string) string {
	set, _ := memberOn(name, m.usersByVolume()[name])
	return ifText(set != nil && !set.GetMemberPolicy().GetShareHosts(), fmt.Sprintf(", and has no other member of %s", set.GetId()))
}
