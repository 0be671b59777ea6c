package compose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/routing"
)

// Docker names the network KEY of a project PROJECT_KEY, and other projects join it by that name. Here, they join the group that the
// owner already has. The owner doesn't move to the group /PROJECT-KEY, even if its file spells out the name, as the output of
// `docker compose config` does: that would restart it, and connect the copies of one file in different groups.

// otherNetwork is a network of another project.
type otherNetwork struct {
	project, group string
	// members are the IDs of that project's apps in the network.
	members []string
}

// joinOtherProjects finds the networks of the file that belong to other projects.
func (p *Project) joinOtherProjects() {
	p.joined = map[string]otherNetwork{}
	if p.existing.Apps == nil { // The cluster is unknown.
		return
	}
	for _, key := range sortedKeys(p.model.Networks) {
		network := p.model.Networks[key]
		if len(p.membersOf(key)) == 0 {
			continue
		}
		if !bool(network.External) && !p.isShared(key) {
			p.checkGuests(key)
			continue
		}
		place, group := p.place("networks."+key), p.groupOf(key)
		other, isJoined := p.findNetwork(cmp.Or(network.Name, key))
		isConfined := p.existing.Confined || slices.ContainsFunc(other.members, func(id string) bool { return p.existing.Apps[id]["confined"] == true })
		switch {
		case other.group == "":
			if bool(network.External) && !p.isInUse(group) {
				p.note(place, "no other project is in the external network %s; if one should be, check the name, or apply that project and then this one", cmp.Or(network.Name, key))
			}
		case !isJoined && p.isInUse(group) && (isConfined || !bool(network.External)):
			// A deployer must not enter a network by choosing a name, and may lack the rights for the other group.
			p.note(place, "network %s is %s, not the network of %s; to connect the projects, declare it as external in both", key, group, other.project)
		default:
			p.joined[key] = other
		}
	}
}

// findNetwork returns the network that Docker would give this name, among the projects in the same parent group; the zero value if there
// is none. isJoined means that this project is in it, or in its former group. The project then stays there while the owner is deleted.
func (p *Project) findNetwork(name string) (found otherNetwork, isJoined bool) {
	for at, letter := range name {
		if letter != '_' {
			continue
		}
		owner, key := ValidName(name[:at]), ValidName(name[at+1:])
		project := path.Join(appid.Parent(p.Group), owner)
		if owner == "" || key == "" || project == p.Group {
			continue
		}
		groups := []string{path.Join(project, key)}
		if key == "default" {
			groups = append(groups, project)
		}
		for _, group := range groups {
			members := slices.DeleteFunc(p.servicesIn(group), func(id string) bool { return appid.Parent(id) != project })
			isMember := p.isDeployedIn(group)
			if len(found.members) == 0 && (len(members) > 0 || isMember) {
				found = otherNetwork{project, group, members}
			}
			isJoined = isJoined || isMember
		}
	}
	return found, isJoined
}

// groups returns the groups for the networks of a service with these aliases. Those of other projects come last, so that a name in
// both projects means the service of this one.
func (s *composeService) groups(aliases []string) []string {
	var own, others []string
	for _, key := range sortedKeys(s.Networks) {
		other, joins := s.joined[key]
		if joins = joins && s.checkTakenNames(key, aliases); joins {
			others = append(others, other.group)
		}
		// Apps that were applied before the owner, or by earlier versions, have met in the group with the network's name.
		if group := s.groupOf(key); !joins || s.isInUse(group) || s.addresses[s.Name][key].IsValid() {
			own = append(own, group)
		}
	}
	return append(own, without(others, own)...)
}

// checkTakenNames reports whether a service can join the network of another project without receiving that project's own connections.
func (s *composeService) checkTakenNames(key string, aliases []string) bool {
	other, deployed := s.joined[key], networkGroups(s.stored(s.Name), s.Group)
	if isScheduled(s.ServiceConfig) || slices.Contains(deployed, other.group) {
		return true
	}
	var reached []string
	for _, id := range other.members {
		reached = append(reached, networkGroups(s.existing.Apps[id], other.project)...)
	}
	names := routing.Names(s.idOf(s.Name), strings.Join(aliases, ","))
	for _, id := range s.servicesIn(reached...) {
		for _, name := range append(networkLabel(s.existing.Apps[id], routing.AliasesLabel), path.Base(id)) {
			if appid.Parent(id) != other.project || !slices.Contains(names, name) {
				continue
			}
			report := s.without
			if slices.Contains(deployed, s.groupOf(key)) { // The file has been accepted before, and its scripts must keep working.
				report = s.remark
			}
			report("networks", "it can't join the network %s, where clients of %s could reach it by the name %s; rename one of them", key, id, name)
			return false
		}
	}
	return true
}

// checkGuests warns if a network of the project gets a new group, while services of other projects expect it in another one.
func (p *Project) checkGuests(key string) {
	group, name := p.groupOf(key), path.Base(p.Group)+"_"+key
	if p.isDeployedIn(group) {
		return
	}
	former := []string{"/" + ValidName(name)}
	if key == "default" {
		former = append(former, p.Group, path.Join(p.Group, key))
	}
	for _, id := range without(p.servicesIn(former...), p.servicesIn(group)) {
		if project := appid.Parent(id); project != p.Group && appid.Parent(project) == appid.Parent(p.Group) {
			p.warnOnce(fmt.Sprintf("the network %s becomes the group %s; to let %s join it, apply that project again afterwards", name, group, project))
		}
	}
}

// servicesIn returns the IDs of the cluster's Compose services that are in one of these network groups.
func (p *Project) servicesIn(groups ...string) []string {
	return slices.DeleteFunc(sortedKeys(p.existing.Apps), func(id string) bool {
		app := p.existing.Apps[id]
		return field(app, "labels", marathon.ComposeLabel) == nil ||
			!slices.ContainsFunc(networkGroups(app, appid.Parent(id)), func(group string) bool { return slices.Contains(groups, group) })
	})
}

// isDeployedIn reports whether the cluster has a service of the project in a network group.
func (p *Project) isDeployedIn(group string) bool {
	return slices.ContainsFunc(sortedKeys(p.model.AllServices()), func(name string) bool { return slices.Contains(networkGroups(p.stored(name), p.Group), group) })
}

// isInUse reports whether any app, or a job of the project, is in a network group.
func (p *Project) isInUse(group string) bool {
	for id, app := range p.existing.Apps {
		if slices.Contains(networkGroups(app, appid.Parent(id)), group) {
			return true
		}
	}
	return p.isDeployedIn(group)
}
