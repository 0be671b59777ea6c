package compose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/text"
)

// Docker names the network KEY of a project PROJECT_KEY, and other projects join it by that name. Here, they join the group that the
// owner already has. The owner doesn't move to the group /PROJECT-KEY, even if its file spells out the name, as the output of
// `docker compose config` does: that would restart it, and connect the copies of one file in different groups. Likewise, a network with any
// other `name` stays in the group of its project, whose services record that name in a label.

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
		other, isJoined := p.findNetwork(cmp.Or(network.Name, key))
		switch {
		case p.isOutside(key):
			p.joinOutsideNetwork(key, other, isJoined)
		case isJoined && p.givenName(key) != "": // Versions before 0.5.0 didn't require external.
			p.joined[key] = other
		default:
			p.checkGuests(key)
			p.noteNamesakes(key)
		}
	}
}

// joinOutsideNetwork chooses between the group with a network's name and the network of its owner. other is the result of findNetwork.
func (p *Project) joinOutsideNetwork(key string, other otherNetwork, isJoined bool) {
	network, place, group := p.model.Networks[key], p.place("networks."+key), p.groupOf(key)
	isExternal, hasOthers := bool(network.External), len(p.projectsIn(group)) > 0
	isNamed := other.group == "" && isExternal
	if isNamed {
		other, isJoined = p.findNamedNetwork(key, hasOthers)
	}
	// A deployer must not enter a network by choosing a name, and may lack the rights for the other group.
	hasConfinedOwner := slices.ContainsFunc(other.members, func(id string) bool { return p.existing.Apps[id]["confined"] == true })
	involvesDeployer := p.existing.Confined || hasConfinedOwner && (hasOthers || isNamed)
	switch {
	case other.group == "":
		if isExternal && !p.isInUse(group) && len(p.ownersOf(key)) == 0 {
			p.note(place, "no other project is in the external network %s; if one should be, check the name, or apply that project and then this one", cmp.Or(network.Name, key))
		}
	case !isJoined && p.isInUse(group) && (involvesDeployer || !isExternal):
		p.note(place, "network %s is %s, not the network of %s; to connect the projects, declare it as external in both", key, group, other.project)
	default:
		if p.joined[key] = other; isNamed && !isJoined {
			p.note(place, "the external network %s is that of the project %s", cmp.Or(network.Name, key), other.project)
		}
	}
}

// labelNamedNetworks records the groups of the project's own networks with a name.
func (s *composeService) labelNamedNetworks() {
	var entries []string
	for _, key := range sortedKeys(s.Networks) {
		if _, joins := s.joined[key]; s.givenName(key) != "" && !joins && !s.isOutside(key) {
			entries = append(entries, s.givenName(key)+"="+s.groupOf(key))
		}
	}
	if entries != nil {
		s.setLabel(marathon.NetworksLabel, strings.Join(entries, ","))
	}
}

// ownersOf returns the networks of other projects that have the name of a network in the file.
func (p *Project) ownersOf(key string) (owners []otherNetwork) {
	for _, id := range sortedKeys(p.existing.Apps) {
		label, _ := field(p.existing.Apps[id], "labels", marathon.NetworksLabel).(string)
		for _, entry := range text.SplitList(label) {
			name, group, _ := strings.Cut(entry, "=")
			project := appid.Parent(id)
			if name != p.givenName(key) || project == p.Group || !isNetworkOf(project, group) {
				continue
			}
			at := slices.IndexFunc(owners, func(owner otherNetwork) bool { return owner.project == project })
			if at < 0 {
				at, owners = len(owners), append(owners, otherNetwork{project: project, group: group})
			}
			owners[at].members = append(owners[at].members, id)
		}
	}
	return owners
}

func isNetworkOf(project, group string) bool { return group == project || path.Dir(group) == project }

// findNamedNetwork is like findNetwork, for a network that its project has named. Projects in the same parent group take precedence. If
// the name isShared by other projects without an owner, nobody can attract the project by choosing that name.
func (p *Project) findNamedNetwork(key string, isShared bool) (found otherNetwork, isJoined bool) {
	owners := p.ownersOf(key)
	for _, owner := range owners {
		if p.isDeployedIn(owner.group) || p.isDeployedIn(owner.project) {
			return owner, true
		}
	}
	isDistant := func(owner otherNetwork) bool { return appid.Parent(owner.project) != appid.Parent(p.Group) }
	if siblings := slices.DeleteFunc(slices.Clone(owners), isDistant); len(siblings) > 0 {
		owners = siblings
	}
	switch {
	case len(owners) == 0, isShared:
	case len(owners) == 1:
		found = owners[0]
	default:
		p.reject(p.place("networks."+key), "the projects %s and %s both have a network %s; give one another name, for example with a variable",
			owners[0].project, owners[1].project, p.givenName(key))
	}
	return found, false
}

// noteNamesakes reports a new network whose name other projects have, because Docker would connect them.
func (p *Project) noteNamesakes(key string) {
	if p.givenName(key) == "" || p.isDeployedIn(p.groupOf(key)) {
		return
	}
	others := p.projectsIn("/" + p.givenName(key))
	for _, owner := range p.ownersOf(key) {
		others = append(others, owner.project)
	}
	if other, _ := p.findNetwork(p.model.Networks[key].Name); other.group != "" {
		others = append(others, other.project)
	}
	if len(others) > 0 {
		p.note(p.place("networks."+key), "network %s is separate from the one of %s with the same name; to join that, declare it as external",
			p.model.Networks[key].Name, others[0])
	}
}

// projectsIn returns the other groups that have an app in a network group.
func (p *Project) projectsIn(group string) (projects []string) {
	for _, id := range sortedKeys(p.existing.Apps) {
		if project := appid.Parent(id); project != p.Group && slices.Contains(networkGroups(p.existing.Apps[id], project), group) {
			projects = append(projects, project)
		}
	}
	return projects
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

// groups returns the groups for the networks of a service. Those of other projects come last.
func (s *composeService) groups() []string {
	var own, others []string
	for _, key := range sortedKeys(s.Networks) {
		other, joins := s.joined[key]
		if joins {
			others = append(others, other.group)
		}
		// Apps that were applied before the owner, or by earlier versions, have met in the group with the network's name.
		if group := s.groupOf(key); !joins || s.isInUse(group) || s.addresses[s.Name][key].IsValid() {
			own = append(own, group)
		}
	}
	return append(own, without(others, own)...)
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
	return p.deployedGroups()[group]
}

func (p *Project) findDeployedGroups() map[string]bool {
	groups := map[string]bool{}
	for name := range p.model.AllServices() {
		for _, group := range networkGroups(p.stored(name), p.Group) {
			groups[group] = true
		}
	}
	return groups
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
