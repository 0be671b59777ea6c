package compose

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// This file keeps services on the host to whose files they write. All services that mount such a path also mount an empty
// named volume, called its anchor.

// anchor is a volume that keeps services on the host of a path.
type anchor struct {
	path string
	apps []string
	// agent and host are where a new anchor finds the files of its apps; empty if Marathon chooses.
	agent, host string
}

const anchorPrefix = "host-"

func anchorName(hostPath string) string { return anchorPrefix + ValidName(hostPath) }

// overlaps reports whether a path contains that of the anchor, or is in it.
func (a *anchor) overlaps(hostPath string) bool {
	return isWithin(hostPath, a.path) || isWithin(a.path, hostPath)
}

// isWithin reports whether a path on a host is a folder or in it.
func isWithin(name, folder string) bool {
	return strings.HasPrefix(name+"/", strings.TrimSuffix(folder, "/")+"/")
}

// hostPathOf returns the path on the agent that a service's nth volume mounts; empty if there is none, or it has no data.
func (p *Project) hostPathOf(service types.ServiceConfig, n int) string {
	volume := service.Volumes[n]
	source := volume.Source
	switch driver := p.model.Volumes[volume.Source].DriverOpts; {
	case volume.Type == types.VolumeTypeVolume && isBind(driver):
		source = driver["device"]
		if _, isInside := below(p.folder, source); isInside {
			return ""
		}
	case volume.Type != types.VolumeTypeBind || p.isOfProject(service, n):
		return ""
	}
	source = path.Clean(source)
	if namedvolume.IsSystemPath(source) {
		return ""
	}
	return source
}

// writtenPathAround returns the outermost path to which a service writes, and that contains a path or is in it.
func (p *Project) writtenPathAround(mounted string) (outermost string) {
	for _, name := range sortedKeys(p.model.Services) {
		service := p.model.Services[name]
		for i, volume := range service.Volumes {
			written := p.hostPathOf(service, i)
			if written != "" && !volume.ReadOnly && !choosesHosts(service) && (isWithin(written, mounted) || isWithin(mounted, written)) &&
				(outermost == "" || len(written) < len(outermost)) {
				outermost = written
			}
		}
	}
	return outermost
}

// choosesHosts reports whether the file says where a service runs.
func choosesHosts(service types.ServiceConfig) bool {
	if service.Deploy == nil {
		return false
	}
	placement := service.Deploy.Placement
	return isGlobal(service) || placement.MaxReplicas > 0 || len(placement.Preferences) > 0 ||
		slices.ContainsFunc(placement.Constraints, func(constraint string) bool {
			return strings.HasPrefix(constraint, "node.hostname") && !strings.Contains(constraint, "!=")
		})
}

// stayWithHostPaths mounts the anchors of a service's paths.
func (s *composeService) stayWithHostPaths() {
	for i := range s.Volumes {
		mounted := s.hostPathOf(s.ServiceConfig, i)
		if mounted == "" || choosesHosts(s.ServiceConfig) {
			continue
		}
		written := s.writtenPathAround(mounted)
		if written == "" {
			continue
		}
		name, id := anchorName(written), s.idOf(s.Name)
		a := s.anchors[appid.Under(s.Group, name)]
		if a == nil {
			a = &anchor{path: written}
			s.anchors[appid.Under(s.Group, name)] = a
			s.note(s.documents[0].Path, "services that use %s stay on one host, that of the empty volume %s", written, name)
		}
		if !slices.Contains(a.apps, id) {
			a.apps, s.exclusive = append(a.apps, id), true
			s.mount(types.ServiceVolumeConfig{Target: name, ReadOnly: true}, object{"persistent": object{"name": name, "shared": true}})
		}
	}
}

// noteHostPaths asks for the host of each service that mounts a path of it, because only the user knows which host has the files.
// hosts is 0 if their number is unknown.
func (p *Project) noteHostPaths(hosts int) {
	all := map[string]App{}
	for _, one := range slices.Concat(p.Apps, p.Jobs) {
		all[one.ID] = one
	}
	for _, name := range sortedKeys(p.model.Services) {
		service := p.model.Services[name]
		app, isConverted := all[p.idOf(name)]
		if hosts == 1 || !isConverted || choosesHosts(service) || selectsHosts(app.Fields) {
			continue
		}
		var paths []string
		host := "whichever host runs it"
		for i := range service.Volumes {
			if mounted := p.hostPathOf(service, i); mounted != "" {
				paths = append(paths, mounted)
			}
		}
		if paths == nil {
			continue
		}
		for _, v := range p.existing.Volumes {
			if v.Current && v.Host != "" && slices.Contains(app.namedVolumes(), v.Name) {
				host = v.Host
			}
		}
		p.note(app.place(), "service %s gets %s from %s; to choose the host that has the files, add "+
			"`deploy: {placement: {constraints: [node.hostname == HOST]}}` with a host from `troupe agents`", name, strings.Join(distinct(paths), " and "), host)
	}
}

// selectsHosts reports whether an app or a job runs on every host, or on those with a certain name or attribute.
func selectsHosts(fields object) bool {
	return fields["everyAgent"] == true || slices.ContainsFunc(listAt(fields, "constraints"), func(constraint any) bool {
		parts, _ := constraint.([]any)
		return len(parts) == 3 && slices.Contains([]string{"LIKE", "IS", "CLUSTER"}, fmt.Sprint(parts[1]))
	})
}

// placeAnchors keeps the services of each anchor on the host that has their files.
func (p *Project) placeAnchors(ctx context.Context, cluster Cluster) error {
	if len(p.anchors) == 0 {
		return nil
	}
	volumes, err := cluster.Volumes(ctx)
	if err != nil {
		return err
	}
	volumes = slices.DeleteFunc(volumes, func(v Volume) bool { return !v.Current || v.Host == "" })
	running := map[string]map[string]string{}
	for _, one := range p.Apps {
		if p.existing.Apps[one.ID] != nil && len(anchorsOf(one.ID, one.Fields)) > 0 {
			if running[one.ID], err = cluster.Hosts(ctx, one.ID); err != nil {
				return err
			}
		}
	}
	for _, name := range sortedKeys(p.anchors) {
		if err := p.placeAnchor(name, volumes, running); err != nil {
			return Refusal{err}
		}
	}
	return nil
}

// placeAnchor chooses the host of a new anchor, or warns the services that an existing one takes from their files. running
// contains the hosts of each app's instances, by agent ID.
func (p *Project) placeAnchor(name string, volumes []Volume, running map[string]map[string]string) error {
	a, existing := p.anchors[name], lastUsed(volumes, func(other string) bool { return other == name })
	users := slices.DeleteFunc(slices.Clone(p.Apps), func(one App) bool {
		return !slices.Contains(anchorsOf(one.ID, one.Fields), name) // keepFormer can have removed it.
	})
	homes, hosts, anchored := map[string]map[string]string{}, map[string]string{}, false
	for _, one := range users {
		home, byAnchor := p.homeOf(one, a, volumes, running[one.ID])
		homes[one.ID], anchored = home, anchored || byAnchor
		maps.Copy(hosts, home)
	}
	for _, host := range slices.Collect(maps.Values(hosts)) {
		if slices.ContainsFunc(sortedKeys(hosts), func(agent string) bool { return agent != host && hosts[agent] == host }) {
			delete(hosts, host) // A constraint has named the host of a known agent.
		}
	}
	if len(hosts) == 0 {
		inner := lastUsed(volumes, func(other string) bool { return strings.HasPrefix(other, name+"-") })
		renamed := formerVolume(volumes, name)
		if former := cmp.Or(inner, lastUsed(volumes, func(other string) bool { return other == renamed })); former != nil {
			hosts[former.AgentID] = former.Host
		}
	}
	switch agents := sortedKeys(hosts); {
	case len(agents) > 1 && !anchored: // Any choice would take some of them from their files.
		for _, one := range users {
			container := one.Fields["container"].(object)
			container["volumes"] = slices.DeleteFunc(listAt(container, "volumes"), func(volume any) bool { return field(volume, "persistent", "name") == path.Base(name) })
			p.note(one.place(), "%s can move to a host with other files, because the services that use %s already run on several hosts; "+
				"set deploy.placement with node.hostname", one.ID, a.path)
		}
		return nil
	case len(agents) > 1 && existing == nil:
		return fmt.Errorf("the services that use %s must run on one host, but their files are on %s; copy the files to one host, and choose it with "+
			"`troupe volume create %s --host=HOST`", a.path, strings.Join(distinct(slices.Collect(maps.Values(hosts))), " and "), name)
	case len(agents) == 1 && existing == nil:
		a.agent, a.host = agents[0], hosts[agents[0]]
	}
	for _, one := range users {
		p.checkHostname(one)
		stored := p.existing.Apps[one.ID]
		hasFiles := stored == nil || slices.ContainsFunc(writtenHostPaths(stored), a.overlaps)
		if existing == nil || !hasFiles || slices.Contains(anchorsOf(one.ID, stored), name) {
			continue
		}
		for _, agent := range sortedKeys(homes[one.ID]) {
			if agent != existing.AgentID && agent != existing.Host {
				p.moves[one.ID] = append(p.moves[one.ID], fmt.Sprintf("leaves %s, which keeps its files in %s, because the volume %s is on %s; copy them there first, "+
					"or run `troupe volume restore %[3]s --empty --host=%[1]s`", homes[one.ID][agent], a.path, name, existing.Host))
			}
		}
	}
	return nil
}

// homeOf returns the hosts that have the files of a service, by agent ID or else by name, and whether an anchor has kept it there.
// Anchors outlive their services, so they also show the host of a deleted one.
func (p *Project) homeOf(one App, a *anchor, volumes []Volume, running map[string]string) (hosts map[string]string, byAnchor bool) {
	stored := p.existing.Apps[one.ID]
	byAnchor = len(anchorsOf(one.ID, stored)) > 0
	if len(running) > 0 {
		return running, byAnchor
	}
	if v := lastUsed(volumes, func(name string) bool { return document.MountPath(one.ID, stored, name) != "" }); v != nil {
		return map[string]string{v.AgentID: v.Host}, byAnchor
	}
	if host := pinnedHost(stored); host != "" { // It may be down, and still has the files.
		return map[string]string{host: host}, false
	}
	var names []string
	for _, at := range writtenHostPaths(one.Fields) {
		for ; a.overlaps(at) && at != "/"; at = path.Dir(at) {
			names = append(names, appid.Under(p.Group, anchorName(at)))
		}
	}
	if v := lastUsed(volumes, func(name string) bool { return slices.Contains(names, name) }); v != nil {
		return map[string]string{v.AgentID: v.Host}, true
	}
	return nil, false
}

// lastUsed returns the volume that was used last among those whose names match; nil if there is none.
func lastUsed(volumes []Volume, matches func(name string) bool) (last *Volume) {
	for i, v := range volumes {
		if matches(v.Name) && (last == nil || v.LastUsedAt > last.LastUsedAt) {
			last = &volumes[i]
		}
	}
	return last
}

// anchorsOf returns the full names of the anchors that an app mounts.
func anchorsOf(id string, fields object) (names []string) {
	for _, volume := range listAt(fields, "container", "volumes") {
		if name, _ := field(volume, "persistent", "name").(string); strings.HasPrefix(name, anchorPrefix) && field(volume, "containerPath") == name {
			names = append(names, appid.Volume(id, name))
		}
	}
	return names
}

// pinnedHost returns the host that deploy.placement has named for an app or a job; empty if there is none.
func pinnedHost(stored map[string]any) string {
	for _, constraint := range listAt(stored, "constraints") {
		if parts, _ := constraint.([]any); len(parts) == 3 && (parts[0] == "@hostname" || parts[0] == "hostname") && parts[1] == "LIKE" {
			if host := strings.ReplaceAll(fmt.Sprint(parts[2]), `\`, ""); regexp.QuoteMeta(host) == parts[2] {
				return host
			}
		}
	}
	return ""
}

// checkHostname warns if an app restarts with another host name to get its first named volume. Its files can depend on the name.
func (p *Project) checkHostname(one App) {
	stored := p.existing.Apps[one.ID]
	isNamed := func(volume any) bool { return field(volume, "persistent", "name") != nil }
	isHost := func(network any) bool { return field(network, "mode") == "host" }
	if document.Instances(stored) == 1 && !slices.ContainsFunc(listAt(stored, "container", "volumes"), isNamed) &&
		!setsHostname(one.Fields) && !slices.ContainsFunc(listAt(stored, "networks"), isHost) {
		p.renamedHosts = append(p.renamedHosts, one.ID)
	}
}
