package compose

import (
	"context"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/routing"
)

// Services that move to another network together must reach each other while only some of them are updated. That state can last if the
// update fails. The services therefore join the new network in one deployment, and leave the former network in a second.

// networkGroups returns the groups of an app or job of a project; nil if it isn't on the network.
func networkGroups(service object, project string) []string {
	if joinsNetwork(service) {
		return routing.Groups(strings.Join(networkLabel(service, routing.GroupsLabel), ","), project)
	}
	for _, network := range listAt(service, "container", "networkInfos") {
		if field(network, "name") != routing.Name {
			continue
		}
		groups := ""
		for _, label := range listAt(network, "labels") {
			if field(label, "key") == routing.GroupsLabel {
				groups, _ = field(label, "value").(string)
			}
		}
		return routing.Groups(groups, project)
	}
	return nil
}

// SetNetworkGroups replaces the groups of an app in the network for service names.
func (p *Project) SetNetworkGroups(app map[string]any, groups []string) {
	for _, entry := range listAt(app, "networks") {
		network, _ := entry.(object)
		if network["name"] != routing.Name {
			continue
		}
		labels, _ := network["labels"].(object)
		if labels == nil {
			labels = object{}
		}
		network["labels"], labels[routing.GroupsLabel] = labels, strings.Join(groups, ",")
		if slices.Equal(groups, []string{p.Group}) {
			delete(labels, routing.GroupsLabel)
		}
	}
}

// keepFormerNetworks adds their former groups to the services whose old and new instances would otherwise be separated.
func (p *Project) keepFormerNetworks(ctx context.Context, cluster Cluster) error {
	former, wanted, leaves := map[string][]string{}, map[string][]string{}, false
	for _, one := range p.Apps {
		if joinsNetwork(p.existing.Apps[one.ID]) && joinsNetwork(one.Fields) {
			former[one.ID], wanted[one.ID] = networkGroups(p.existing.Apps[one.ID], p.Group), networkGroups(one.Fields, p.Group)
			leaves = leaves || len(without(former[one.ID], wanted[one.ID])) > 0
		}
	}
	if !leaves {
		return nil
	}
	for id := range former { // An earlier attempt may be incomplete.
		if running, err := cluster.OutdatedDefinition(ctx, id); err != nil {
			return err
		} else if running != nil {
			former[id] = networkGroups(running, p.Group)
		}
	}
	isSeparated := func(client, server string) bool {
		return client != server && routing.Reaches(former[client], former[server]) && routing.Reaches(wanted[client], wanted[server]) &&
			!(routing.Reaches(former[client], wanted[server]) && routing.Reaches(wanted[client], former[server]))
	}
	p.FinalGroups = map[string][]string{}
	for _, one := range p.Apps {
		left := without(former[one.ID], wanted[one.ID])
		if len(left) > 0 && slices.ContainsFunc(p.Apps, func(other App) bool { return isSeparated(one.ID, other.ID) || isSeparated(other.ID, one.ID) }) {
			p.FinalGroups[one.ID] = wanted[one.ID]
			p.SetNetworkGroups(one.Fields, slices.Concat(wanted[one.ID], left))
		}
	}
	if len(p.FinalGroups) > 0 {
		p.Warnings = append(p.Warnings, "to keep the services connected, a second restart removes "+strings.Join(sortedKeys(p.FinalGroups), " and ")+
			" from the former networks; after a failure, --detach, canaries or a saved plan, apply the file again for that")
	}
	return nil
}
