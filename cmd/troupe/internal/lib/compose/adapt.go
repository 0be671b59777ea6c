package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/text"
)

// This file adapts the apps of a Compose project to a cluster.

// Adapt changes the apps as the cluster requires, or returns why they can't run there. The apps must name their images by now.
// pendingImages contains the provisional names of those that a plan hasn't built.
func (p *Project) Adapt(ctx context.Context, cluster Cluster, agents Agents, pendingImages []string) error {
	p.pendingImages = pendingImages
	if err := p.requireGPUs(agents.GPUs); err != nil {
		return Refusal{err}
	}
	if err := p.checkReplicas(agents.Hosts); err != nil {
		return Refusal{err}
	}
	for _, one := range p.Apps {
		if err := p.checkSpreadVolume(one); err != nil {
			return err // The file is invalid in any cluster.
		}
	}
	if err := p.checkServicePorts(ctx, cluster); err != nil {
		return Refusal{err}
	}
	p.noteHostPaths(agents.Hosts)
	// A stack that doesn't use the network stays as it is, because its services could otherwise not reach each other.
	staysOnBridge := false
	for _, one := range p.Apps {
		if before := p.existing.Apps[one.ID]; before != nil && field(before, "labels", marathon.ComposeLabel) == nil {
			keepFormer(one.Fields, before)
			p.note(one.place(), "%s keeps its volumes, role, network and ports, because an earlier version has created it; see docs/reference/compose.md", one.ID)
			staysOnBridge = staysOnBridge || !joinsNetwork(before)
		}
	}
	if err := p.keepFormerNetworks(ctx, cluster); err != nil {
		return err
	}
	p.noteFormerRules()
	p.checkDigests(ctx, cluster)
	images, err := p.settleImages(ctx, cluster)
	if err != nil {
		return err
	}
	if err := p.keepImageVolumes(ctx, cluster, images); err != nil {
		return err
	}
	p.pinJobs(ctx, cluster, images)
	if err := p.placeAnchors(ctx, cluster); err != nil {
		return err
	}
	joining := slices.DeleteFunc(slices.Clone(p.Apps), func(one App) bool { return !joinsNetwork(one.Fields) })
	jobs, services := p.joiningJobs(), len(p.Apps)+len(p.Jobs)
	if len(joining)+len(jobs) == 0 {
		return nil
	}
	reason := errors.New("the other apps of its stack don't use the network " + routing.Name)
	if !staysOnBridge {
		if reason = cluster.MissingNetwork(ctx); reason == nil {
			return nil
		}
		if services > 1 && p.options.ByFlag { // Masters of Mesos and clusters without root never have the network.
			p.Warnings = append(p.Warnings, fmt.Sprintf("the services of %s can't reach each other by name, because %v", p.Group, reason))
		} else if services > 1 {
			return Refusal{fmt.Errorf("the services of %s must reach each other by name, but %w. For a local cluster, run `sudo troupe local --all`", p.Group, reason)}
		}
	}
	for _, one := range jobs {
		moveJobToBridge(one.Fields)
		p.note(one.place(), "the job %s uses the bridge, where it can't reach apps by name: %v", JobName(one.ID), reason)
	}
	for _, one := range joining {
		useBridge(one.Fields)
		p.note(one.place(), "%s uses the bridge, where other apps can't reach it by name: %v", one.ID, reason)
	}
	return nil
}

// noteFormerRules names the services that get another image, whose own HOST and PORT Marathon would replace.
func (p *Project) noteFormerRules() {
	for _, one := range p.Apps {
		before := p.existing.Apps[one.ID]
		if before != nil && field(one.Fields, "labels", marathon.ComposeLabel) == formerRules &&
			field(one.Fields, "container", "docker", "image") != field(before, "container", "docker", "image") {
			p.note(one.place(), "%s gets HOST and PORT from Marathon, not from its image, because 0.1.0 has created it; to change that, give it the label %s=%s",
				one.ID, marathon.ComposeLabel, currentRules)
		}
	}
}

// checkDigests warns of services that name the same image and run different ones. This happens after the rollback of one of them,
// or if its profile was inactive during a pull or a build.
func (p *Project) checkDigests(ctx context.Context, cluster Cluster) {
	users, pulled := map[string][]App{}, map[string]bool{} // by the image in the file
	for _, one := range p.Apps {
		image := imageIn(one.Fields)
		name, isBuilt := field(one.Fields, "labels", marathon.BuiltImageLabel).(string)
		name = cmp.Or(strings.TrimSuffix(name, ":latest"), image)
		pulled[name] = pulled[name] || !isBuilt && (p.options.Pull || field(one.Fields, "labels", marathon.PullPolicyLabel) == "always")
		if imageIn(p.existing.Apps[one.ID]) == image {
			users[name] = append(users[name], one)
		}
	}
	for _, name := range sortedKeys(users) {
		if len(users[name]) < 2 || pulled[name] {
			continue
		}
		byDigest, flag := map[string][]string{}, "--pull"
		for _, one := range users[name] {
			images := []string{imageIn(one.Fields)}
			if field(one.Fields, "labels", marathon.BuiltImageLabel) != nil {
				flag = "--build"
			} else {
				images, _ = cluster.ImagesOf(ctx, one.ID) // The plan reports errors.
			}
			if len(images) > 0 {
				_, digest, _ := strings.Cut(images[0], "@")
				byDigest[digest] = append(byDigest[digest], one.ID)
			}
		}
		var sets []string
		for _, ids := range byDigest {
			sets = append(sets, strings.Join(ids, " and "))
		}
		if len(sets) > 1 {
			p.Warnings = append(p.Warnings, fmt.Sprintf("the image %s has another digest in %s; `troupe apply %s` gives all of them the current one",
				name, strings.Join(distinct(sets), " than in "), flag))
		}
	}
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
		for _, server := range text.SplitList(servers) {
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
		delete(labels, marathon.ComposeLabel)
		delete(labels, marathon.PublishedPortsLabel)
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
