package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file checks changes against other apps and running instances. Package definition checks each definition by itself.

// checkExclusive rejects external volumes that another app already uses.
func (m *Marathon) checkExclusive(p *refusal.Problems, changes []definition.Change) {
	if !slices.ContainsFunc(changes, func(c definition.Change) bool { return definition.Exclusive(c.After) }) {
		return
	}
	owners, changed := map[string][]string{}, map[string]bool{} // by provider and name
	note := func(a *pb.App) {
		for _, volume := range a.GetContainer().GetVolumes() {
			if definition.IsExclusive(volume) && !definition.IsFileSystem(volume) {
				name := volume.External.GetProvider() + " " + volume.External.GetName()
				owners[name] = append(owners[name], a.GetId())
			}
		}
	}
	for _, c := range changes {
		changed[c.ID] = true
		note(c.After)
	}
	for _, a := range m.apps {
		if !changed[a.id()] {
			note(a.definition())
		}
	}
	for _, c := range changes {
		if c.After.GetRules() < 2 {
			continue
		}
		for i, volume := range c.After.GetContainer().GetVolumes() {
			if !definition.IsExclusive(volume) {
				continue
			}
			name := volume.External.GetName()
			others := slices.DeleteFunc(slices.Clone(owners[volume.External.GetProvider()+" "+name]), func(id string) bool { return id == c.ID })
			if len(others) > 0 {
				p.At = c.At
				p.Add(fmt.Sprintf("/container/volumes(%d)/external/name", i),
					"Volume name '%s' in %s conflicts with volume(s) of same name in app(s): %s", name, c.ID, strings.Join(others, ", "))
			}
		}
	}
}

// checkMembers rejects changes that a database can't follow.
func (m *Marathon) checkMembers(p *refusal.Problems, c definition.Change) {
	before, after, instances := c.Before.GetMembers(), c.After.GetMembers(), c.After.GetInstances()
	if inFile := c.InstancesInFile(); inFile != nil && *inFile != 0 && *inFile != c.Asked.App.GetMembers() {
		after, instances = c.Asked.App.GetMembers(), *inFile
	}
	switch {
	case c.Before != nil && (before > 0) != definition.HasMembers(c.After):
		p.Add("/members", "can't be added to or removed from an existing app, which would lose its volumes and names; create another app, and copy the data")
	case !definition.HasMembers(c.After) || after > appid.MaxMembers || c.After.IsComputed():
	case instances != 0 && instances != after:
		p.Add("/instances", "expected 0 or the number of members, %d, not %d; leave it out", after, instances)
	case c.Before != nil && max(before-after, after-before) > 1:
		p.Add("/members", "can change only by one at a time, because the database must be informed of each member; %s has %d, so expected %d or %d, not %d",
			c.ID, before, max(before-1, 1), before+1, after)
	case after < before && instances > 0 && m.apps.Get(c.ID) != nil:
		m.checkRemovedMember(p, c.ID, after)
	default:
		m.volumeView().CheckMemberHosts(p, c)
	}
}

// checkRemovedMember rejects the removal of a healthy member while a remaining member isn't healthy. The master's limit of disruptions
// doesn't apply, because the removed member no longer belongs to the set.
func (m *Marathon) checkRemovedMember(p *refusal.Problems, id string, removed int32) {
	healthy := m.volumeView().HealthyMembers(id)
	for number := range removed {
		if slices.Contains(healthy, removed) && !slices.Contains(healthy, number) {
			p.Add("/members", "%s isn't healthy, so the database may fail without %s; repair or replace it first, or stop the app",
				definition.MemberName(id, number), definition.MemberName(id, removed))
			return
		}
	}
}

// networkNames returns the names that lead to an app's instances on the network "troupe".
func networkNames(a *pb.App) []string {
	names := append(definition.MemberNames(a), strings.ToLower(appdata.Parameter(a, "hostname")))
	if definition.IsService(a) {
		names = append(names, routing.Names(a.GetId(), definition.SharedNetwork(a).Labels[routing.AliasesLabel])...)
	}
	return names
}

// takenMemberName returns the name of a member of set that would also resolve to the other app or its members; empty if there is none.
func takenMemberName(set, other *pb.App) string {
	areNeighbors := slices.ContainsFunc(definition.NetworkGroups(set), func(group string) bool { return slices.Contains(definition.NetworkGroups(other), group) })
	for _, name := range definition.MemberNames(set) {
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

// checkMemberNames rejects an app with the name of a member, and a member with the name of an app. Package storage rejects such
// conflicts between their volumes.
func (m *Marathon) checkMemberNames(p *refusal.Problems, changes []definition.Change) {
	var all []*pb.App // after the changes; listed on first use, because most apps have no such name
	for _, c := range changes {
		if c.After == nil || !isNumbered(c.ID) && !slices.ContainsFunc(networkNames(c.After), isNumbered) {
			continue
		}
		if all == nil {
			all = m.definitionsAfter(changes)
		}
		for _, other := range all {
			name := cmp.Or(takenMemberName(c.After, other), takenMemberName(other, c.After))
			if name != "" && other != c.After {
				p.At = c.At
				p.Add("/id", "the name %s would mean both a member and another app, %s and %s; rename one of them",
					name, c.ID, cmp.Or(values.IfText(m.sees(other.GetId()), other.GetId()), "one of another group"))
			}
		}
	}
}

// definitionsAfter returns the definitions that all apps have after the changes. It omits the apps that the client removes first.
func (m *Marathon) definitionsAfter(changes []definition.Change) (all []*pb.App) {
	omitted := map[string]bool{}
	for _, c := range changes {
		omitted[c.ID] = true
		for _, id := range c.Predecessors() {
			omitted[id] = true
		}
		if c.After != nil {
			all = append(all, c.After)
		}
	}
	for _, a := range m.apps {
		if a.definition() != nil && !omitted[a.id()] {
			all = append(all, a.definition())
		}
	}
	return all
}
