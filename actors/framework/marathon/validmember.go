package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/routing"
)

// longestMemberName is the limit of a label in DNS.
const longestMemberName = 63

func (c Config) validateMembers(p *problems, a *pb.App) {
	if a.Members == nil {
		if a.MemberPolicy != nil {
			p.add("/memberPolicy", "requires members")
		}
		return
	}
	if !hasMembers(a) || a.GetMembers() > appid.MaxMembers {
		p.add("/members", "expected a number from 1 to %d, not %d", appid.MaxMembers, a.GetMembers())
		return
	}
	refuseIf := func(conflict bool, what string) {
		if conflict {
			p.add("/members", "can't be combined with %s", what)
		}
	}
	refuseIf(a.Autoscale != nil, "autoscale: the database must be informed of each added or removed member")
	refuseIf(a.GetEveryAgent(), "everyAgent")
	refuseIf(a.GetUpgradeStrategy().GetCanary() != nil, "canaries: an update already replaces one member at a time")
	refuseIf(c.ownExecutor(a) != "", "a custom executor: the agent must run the health check")
	refuseIf(appdata.Parameter(a, "hostname") != "", "the parameter hostname: each member has its own name")
	refuseIf(sharedNetwork(a).GetLabels()[routing.AddressesLabel] != "", "fixed addresses: each member needs its own")
	refuseIf(strings.HasPrefix(a.Networks[0].GetName(), routing.SharedPrefix), "the network of another app")
	for _, name := range []string{memberVariable, membersVariable, memberStateVariable} {
		if a.Env[name] != nil {
			p.add("/env/"+name, "Marathon sets this variable for each member; leave it out")
		}
	}
	if last := memberName(a.GetId(), a.GetMembers()-1); len(last) > longestMemberName {
		p.add("/id", "the host name %s has %d characters, over the limit of %d", last, len(last), longestMemberName)
	}
	if check := ordered.First(a.HealthChecks, isPerformedByExecutor); check == nil || isOfImage(check) {
		p.add("/healthChecks", "members need a check that the agent runs, with one of the protocols %s; in a Compose file, add a healthcheck with a test",
			strings.Join(protocols[3:7], ", "))
	}
	validateMemberVolumes(p, a)
}

func validateMemberVolumes(p *problems, a *pb.App) {
	if len(appdata.Mounts(a)) == 0 && !resident(a) {
		p.add("/container/volumes", "members need a writable volume with a name, such as {containerPath: /data, persistent: {name: data}}")
	}
	for i, volume := range a.GetContainer().GetVolumes() {
		switch at := fmt.Sprintf("/container/volumes(%d)/persistent", i); {
		case isUnnamed(volume):
			p.add(at+"/name", "the volumes of members need a name, to which each member adds its number")
		case volume.GetPersistent().GetShared():
			p.add(at+"/shared", "each member has its own volume; leave it out")
		case isNamed(volume):
			name := appid.Volume(a.GetId(), volume.Persistent.GetName())
			if namedvolume.CheckName(name) == nil { // validatePersistent reports an invalid name.
				p.report(at+"/name", namedvolume.CheckName(appid.Member(name, a.GetMembers()-1)))
			}
		}
	}
}

// checkMembers rejects changes that a database can't follow.
func (m *Marathon) checkMembers(p *problems, c change) {
	before, after, instances := c.before.GetMembers(), c.after.GetMembers(), c.after.GetInstances()
	if inFile := c.instancesInFile(); inFile != nil && *inFile != 0 && *inFile != c.asked.App.GetMembers() {
		after, instances = c.asked.App.GetMembers(), *inFile
	}
	switch {
	case c.before != nil && (before > 0) != hasMembers(c.after):
		p.add("/members", "can't be added to or removed from an existing app, which would lose its volumes and names; create another app, and copy the data")
	case !hasMembers(c.after) || after > appid.MaxMembers || computed(c.after):
	case instances != 0 && instances != after:
		p.add("/instances", "expected 0 or the number of members, %d, not %d; leave it out", after, instances)
	case c.before != nil && max(before-after, after-before) > 1:
		p.add("/members", "can change only by one at a time, because the database must be informed of each member; %s has %d, so expected %d or %d, not %d",
			c.id, before, max(before-1, 1), before+1, after)
	case after < before && instances > 0 && m.apps.Get(c.id) != nil:
		m.checkRemovedMember(p, c.id, after)
	default:
		m.checkMemberHosts(p, c)
	}
}

// checkRemovedMember rejects the removal of a healthy member while a remaining member isn't healthy. The master's limit of disruptions
// doesn't apply, because the removed member no longer belongs to the set.
func (m *Marathon) checkRemovedMember(p *problems, id string, removed int32) {
	healthy := healthyMembers(m.apps.Get(id))
	for number := range removed {
		if slices.Contains(healthy, removed) && !slices.Contains(healthy, number) {
			p.add("/members", "%s isn't healthy, so the database may fail without %s; repair or replace it first, or stop the app",
				memberName(id, number), memberName(id, removed))
			return
		}
	}
}

// networkNames returns the names that lead to an app's instances on the network "troupe".
func networkNames(a *pb.App) []string {
	names := append(memberNames(a), strings.ToLower(appdata.Parameter(a, "hostname")))
	if isService(a) {
		names = append(names, routing.Names(a.GetId(), sharedNetwork(a).Labels[routing.AliasesLabel])...)
	}
	return names
}

// takenMemberName returns the name of a member of set that would also resolve to the other app or its members; empty if there is none.
func takenMemberName(set, other *pb.App) string {
	areNeighbors := slices.ContainsFunc(networkGroups(set), func(group string) bool { return slices.Contains(networkGroups(other), group) })
	for _, name := range memberNames(set) {
		if appid.Under(appid.Parent(set.GetId()), name) == other.GetId() || areNeighbors && slices.Contains(networkNames(other), name) {
			return name
		}
	}
	return ""
}

// isNumbered reports whether a name could be that of a member.
func isNumbered(name string) bool {
	at := strings.LastIndexByte(name, '-')
	number, err := strconv.Atoi(name[at+1:])
	return at >= 0 && err == nil && number < appid.MaxMembers
}

// checkMemberNames rejects an app with the name of a member, and a member with the name of an app. checkSingleWriters rejects such
// conflicts between their volumes.
func (m *Marathon) checkMemberNames(p *problems, changes []change) {
	var all []*pb.App // after the changes; listed on first use, because most apps have no such name
	for _, c := range changes {
		if c.after == nil || !isNumbered(c.id) && !slices.ContainsFunc(networkNames(c.after), isNumbered) {
			continue
		}
		if all == nil {
			all = m.definitionsAfter(changes)
		}
		for _, other := range all {
			name := cmp.Or(takenMemberName(c.after, other), takenMemberName(other, c.after))
			if name != "" && other != c.after {
				p.at = c.at
				p.add("/id", "the name %s would mean both a member and another app, %s and %s; rename one of them",
					name, c.id, cmp.Or(ifText(m.sees(other.GetId()), other.GetId()), "one of another group"))
			}
		}
	}
}

// definitionsAfter returns the definitions that all apps have after the changes. It omits the apps that the client removes first.
func (m *Marathon) definitionsAfter(changes []change) (all []*pb.App) {
	omitted := map[string]bool{}
	for _, c := range changes {
		omitted[c.id] = true
		for _, id := range c.predecessors() {
			omitted[id] = true
		}
		if c.after != nil {
			all = append(all, c.after)
		}
	}
	for _, a := range m.apps {
		if a.definition() != nil && !omitted[a.id()] {
			all = append(all, a.definition())
		}
	}
	return all
}
