package apply

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/messages/routing"
)

// Services that move to another network together must reach each other while only some of them are updated, which can last if the
// update fails. They therefore join the new network in one deployment, and leave the former one in a second.

// networkGroups returns the groups of a service of the project; nil if it isn't on the network.
func (c *compose) networkGroups(app object) []string {
	if !joinsNetwork(app) {
		return nil
	}
	return routing.Groups(strings.Join(networkLabel(app, routing.GroupsLabel), ","), c.group)
}

func (c *compose) setNetworkGroups(app object, groups []string) {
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
		if slices.Equal(groups, []string{c.group}) {
			delete(labels, routing.GroupsLabel)
		}
	}
}

// keepFormerNetworks adds their former groups to the services whose old and new instances would otherwise be separated.
func (c *compose) keepFormerNetworks(ctx context.Context, marathon apps.Declared) error {
	former, wanted, leaves := map[string][]string{}, map[string][]string{}, false
	for _, one := range c.apps {
		if joinsNetwork(c.stored[one.id]) && joinsNetwork(one.fields) {
			former[one.id], wanted[one.id] = c.networkGroups(c.stored[one.id]), c.networkGroups(one.fields)
			leaves = leaves || len(without(former[one.id], wanted[one.id])) > 0
		}
	}
	if !leaves {
		return nil
	}
	for id := range former { // An earlier attempt may be incomplete.
		if running, err := marathon.OutdatedDefinition(ctx, id); err != nil {
			return err
		} else if running != nil {
			former[id] = c.networkGroups(running)
		}
	}
	isSeparated := func(client, server string) bool {
		return client != server && routing.Reaches(former[client], former[server]) && routing.Reaches(wanted[client], wanted[server]) &&
			!(routing.Reaches(former[client], wanted[server]) && routing.Reaches(wanted[client], former[server]))
	}
	c.finalGroups = map[string][]string{}
	for _, one := range c.apps {
		left := without(former[one.id], wanted[one.id])
		if len(left) > 0 && slices.ContainsFunc(c.apps, func(other definition) bool { return isSeparated(one.id, other.id) || isSeparated(other.id, one.id) }) {
			c.finalGroups[one.id] = wanted[one.id]
			c.setNetworkGroups(one.fields, slices.Concat(wanted[one.id], left))
		}
	}
	if len(c.finalGroups) > 0 {
		c.warnings = append(c.warnings, "to keep the services connected, a second restart removes "+strings.Join(sortedKeys(c.finalGroups), " and ")+
			" from the former networks; after a failure, --detach, canaries or a saved plan, apply the file again for that")
	}
	return nil
}

// leaveFormerNetworks makes the second deployment.
func (p planner) leaveFormerNetworks(ctx context.Context, out io.Writer) error {
	if p.project == nil || len(p.project.finalGroups) == 0 || p.marathon.IsDetached() {
		return nil
	}
	existing, err := p.marathon.Existing(ctx)
	if err != nil {
		return err
	}
	var changes []change
	var definitions []object
	stored, applied := existing.ByID(), existing.AppliedInstances()
	for _, id := range sortedKeys(p.project.finalGroups) {
		fields := stored[id]
		if fields == nil {
			return fmt.Errorf("app %s: it was deleted meanwhile", id)
		}
		p.project.setNetworkGroups(fields, p.project.finalGroups[id])
		if instances, isKnown := applied[id]; isKnown { // Another number would count as a change of the file.
			fields["instances"] = instances
		}
		changes = append(changes, change{Kind: app, ID: id, definition: definition{fields: fields}})
		definitions = append(definitions, fields)
	}
	planned, _, err := p.marathon.Plan(ctx, definitions, false) // Begin reports invalid definitions.
	if err != nil {
		return err
	}
	for i, service := range planned {
		changes[i].versionInfo = service.VersionInfo
	}
	begun, err := p.marathon.Begin(ctx, out, toApply(changes), false, nil)
	if err == nil {
		err = p.marathon.Await(ctx, begun, 0)
	}
	if err != nil {
		return fmt.Errorf("leave the former networks: %w", err)
	}
	for _, c := range changes {
		fmt.Fprintln(out, c.title()+": "+cmp.Or(apps.Paused(begun, c.ID), "left its former networks"))
	}
	return nil
}
