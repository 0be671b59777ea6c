package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file adapts the apps of a Compose project to a cluster.

// adapt changes the apps as the cluster requires, or returns why they can't run there.
func (c *compose) adapt(ctx context.Context, p planner) error {
	agents := preflight.ListAgents(ctx, p.marathon.Service)
	if err := agents.RequireImages(ctx); err != nil {
		return cli.Refused(err)
	}
	if err := c.requireGPUs(agents.GPUs()); err != nil {
		return cli.Refused(err)
	}
	if err := c.adaptConfined(c.confines(), agents.Ports(), c.stored); err != nil {
		return cli.Refused(err)
	}
	if err := c.checkReplicas(agents.Hosts()); err != nil {
		return cli.Refused(err)
	}
	// A stack that doesn't use the network stays as it is, because its services could otherwise not reach each other.
	staysOnBridge := false
	for _, one := range c.apps {
		if before := c.stored[one.id]; before != nil && field(before, "labels", composeLabel) == nil {
			keepFormer(one.fields, before)
			c.note(one.place(), "%s keeps its volumes, role, network and ports, because an earlier version has created it; see docs/compose.md", one.id)
			staysOnBridge = staysOnBridge || !joinsNetwork(before)
		}
	}
	if err := c.keepFormerNetworks(ctx, p.marathon); err != nil {
		return err
	}
	c.noteFormerRules()
	c.checkDigests(ctx, p.marathon, p.pull)
	images, err := c.settleImages(ctx, p, agents)
	if err != nil {
		return err
	}
	if err := c.keepImageVolumes(ctx, p.marathon, agents, images); err != nil {
		return err
	}
	if err := c.placeAnchors(ctx, p.marathon); err != nil {
		return err
	}
	joining := slices.DeleteFunc(slices.Clone(c.apps), func(one definition) bool { return !joinsNetwork(one.fields) })
	if len(joining) == 0 {
		return nil
	}
	reason := errors.New("the other apps of its stack don't use the network " + routing.Name)
	if !staysOnBridge {
		if reason = preflight.CheckNetwork(ctx, p.marathon.Service); !errors.Is(reason, preflight.ErrNoNetwork) {
			return nil // If the masters can't be asked, Marathon decides.
		}
		if len(c.apps) > 1 && c.byFlag { // Earlier releases have applied such files.
			c.warnings = append(c.warnings, fmt.Sprintf("the services of %s can't reach each other by name, because %v", c.group, reason))
		} else if len(c.apps) > 1 {
			return cli.Refused(fmt.Errorf("the services of %s must reach each other by name, but %w. For a local cluster, run `sudo troupe local --all`", c.group, reason))
		}
	}
	for _, one := range joining {
		useBridge(one.fields)
		c.note(one.place(), "%s uses the bridge, where other apps can't reach it by name: %v", one.id, reason)
	}
	return nil
}

// noteFormerRules names the services that get another image, whose own HOST and PORT Marathon would replace.
func (c *compose) noteFormerRules() {
	for _, one := range c.apps {
		before := c.stored[one.id]
		if before != nil && field(one.fields, "labels", composeLabel) == formerRules &&
			field(one.fields, "container", "docker", "image") != field(before, "container", "docker", "image") {
			c.note(one.place(), "%s gets HOST and PORT from Marathon, not from its image, because 0.1.0 has created it; to change that, give it the label %s=%s",
				one.id, composeLabel, composeRules)
		}
	}
}

// checkDigests warns of services that name the same image and run different ones. This happens after the rollback of one of them,
// or if its profile was inactive during a pull or a build.
func (c *compose) checkDigests(ctx context.Context, marathon apps.Declared, pulls bool) {
	users, pulled := map[string][]definition{}, map[string]bool{} // by the image in the file
	for _, one := range c.apps {
		image := imageIn(one.fields)
		name, isBuilt := field(one.fields, "labels", builtLabel).(string)
		name = cmp.Or(strings.TrimSuffix(name, ":latest"), image)
		pulled[name] = pulled[name] || !isBuilt && (pulls || field(one.fields, "labels", apps.PullPolicyLabel) == "always")
		if imageIn(c.stored[one.id]) == image {
			users[name] = append(users[name], one)
		}
	}
	for _, name := range sortedKeys(users) {
		if len(users[name]) < 2 || pulled[name] {
			continue
		}
		byDigest, flag := map[string][]string{}, "--pull"
		for _, one := range users[name] {
			images := []string{imageIn(one.fields)}
			if field(one.fields, "labels", builtLabel) != nil {
				flag = "--build"
			} else {
				images, _ = marathon.ImagesOf(ctx, one.id) // The plan reports errors.
			}
			if len(images) > 0 {
				_, digest, _ := strings.Cut(images[0], "@")
				byDigest[digest] = append(byDigest[digest], one.id)
			}
		}
		var sets []string
		for _, ids := range byDigest {
			sets = append(sets, strings.Join(ids, " and "))
		}
		if len(sets) > 1 {
			c.warnings = append(c.warnings, fmt.Sprintf("the image %s has another digest in %s; `troupe apply %s` gives all of them the current one",
				cli.Printable(name), strings.Join(distinct(sets), " than in "), flag))
		}
	}
}

// field returns a value in nested objects, or nil.
func field(value any, names ...string) any {
	for _, name := range names {
		outer, _ := value.(object)
		value = outer[name]
	}
	return value
}

func listAt(value any, names ...string) []any {
	list, _ := field(value, names...).([]any)
	return list
}

func joinsNetwork(app object) bool {
	return slices.ContainsFunc(listAt(app, "networks"), func(network any) bool { return field(network, "name") == routing.Name })
}

// useBridge moves an app to the bridge, where every listed port would be published.
func useBridge(app object) {
	keepNameServers(app)
	app["networks"] = []any{object{"mode": "container/bridge"}}
	if container, _ := app["container"].(object); container != nil {
		container["portMappings"] = slices.DeleteFunc(append([]any{}, listAt(container, "portMappings")...), func(port any) bool { return field(port, "hostPort") == nil })
	}
}

// keepNameServers sets the name servers of an app that leaves the network as parameters.
func keepNameServers(app object) {
	docker, _ := field(app, "container", "docker").(object)
	for _, network := range listAt(app, "networks") {
		servers, _ := field(network, "labels", routing.DNSLabel).(string)
		for _, server := range cli.SplitList(servers) {
			if docker != nil {
				add(docker, "parameters", object{"key": "dns", "value": server})
			}
		}
	}
}

// keepFormer gives an app the fields with which a release up to 9d8de443 has stored it, and that its data or its clients
// depend on. Volumes at other paths are added.
func keepFormer(app, before object) {
	keepNameServers(app)
	for _, name := range []string{"role", "networks", "portDefinitions", "upgradeStrategy"} {
		if delete(app, name); before[name] != nil {
			app[name] = before[name]
		}
	}
	if labels, _ := app["labels"].(object); labels != nil {
		delete(labels, composeLabel)
		delete(labels, apps.PublishedPortsLabel)
	}
	container, _ := app["container"].(object)
	if container == nil {
		return
	}
	volumes := slices.Clone(listAt(before, "container", "volumes"))
	for _, volume := range listAt(container, "volumes") {
		target := fmt.Sprint(field(volume, "containerPath"))
		isCovered := slices.ContainsFunc(volumes, func(kept any) bool {
			return strings.HasPrefix(target+"/", path.Clean(fmt.Sprint(field(kept, "containerPath")))+"/")
		})
		if !isCovered && field(volume, "persistent") == nil && path.IsAbs(target) {
			volumes = append(volumes, volume)
		}
	}
	container["volumes"], container["portMappings"] = append([]any{}, volumes...), append([]any{}, listAt(before, "container", "portMappings")...)
}
