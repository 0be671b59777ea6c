package apply

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// This file keeps services on the host to whose files they write. All services that mount such a path also mount an empty
// named volume, called its anchor.

// anchor is a volume that keeps services on the host of a path.
type anchor struct {
	path string
	apps []string
	// agent and host are where its apps already run; empty if Marathon chooses.
	agent, host string
}

// isWithin reports whether a path on a host is a folder or in it.
func isWithin(name, folder string) bool {
	return strings.HasPrefix(name+"/", strings.TrimSuffix(folder, "/")+"/")
}

// hostPathOf returns the path on the agent that a service's nth volume mounts; empty if there is none, or it has no data.
func (c *compose) hostPathOf(service types.ServiceConfig, n int) string {
	volume := service.Volumes[n]
	source := volume.Source
	switch driver := c.project.Volumes[volume.Source].DriverOpts; {
	case volume.Type == types.VolumeTypeVolume && isBind(driver):
		source = driver["device"]
		if _, isInside := below(c.folder, source); isInside {
			return ""
		}
	case volume.Type != types.VolumeTypeBind || c.isOfProject(service, n):
		return ""
	}
	source = path.Clean(source)
	if namedvolume.IsSystemPath(source) {
		return ""
	}
	return source
}

// writtenPathAround returns the outermost path to which a service writes, and that contains a path or is in it.
func (c *compose) writtenPathAround(mounted string) (outermost string) {
	for _, name := range sortedKeys(c.project.Services) {
		service := c.project.Services[name]
		for i, volume := range service.Volumes {
			written := c.hostPathOf(service, i)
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
		name, id := "host-"+appName(written), s.idOf(s.Name)
		a := s.anchors[appid.Under(s.group, name)]
		if a == nil {
			a = &anchor{path: written}
			s.anchors[appid.Under(s.group, name)] = a
			s.note(s.documents[0].path, "services that use %s stay on one host, that of the empty volume %s", written, name)
		}
		if !slices.Contains(a.apps, id) {
			a.apps, s.exclusive = append(a.apps, id), true
			s.mount(types.ServiceVolumeConfig{Target: name, ReadOnly: true}, object{"persistent": object{"name": name, "shared": true}})
		}
	}
}

// placeAnchors chooses the host of each new anchor whose services already run. If they run on several hosts, they keep
// doing so without it, because any choice would take some of them from their files.
func (c *compose) placeAnchors(ctx context.Context, marathon apps.Declared) error {
	for _, name := range sortedKeys(c.anchors) {
		a, hosts := c.anchors[name], map[string]string{}
		isAnchor := func(volume any) bool { return field(volume, "persistent", "name") == path.Base(name) }
		mountsIt := func(id string) bool {
			return slices.ContainsFunc(listAt(c.stored[id], "container", "volumes"), isAnchor)
		}
		if slices.ContainsFunc(a.apps, mountsIt) {
			continue
		}
		users := slices.DeleteFunc(slices.Clone(c.apps), func(one definition) bool {
			return !slices.ContainsFunc(listAt(one.fields, "container", "volumes"), isAnchor) // keepFormer can have removed it.
		})
		for _, one := range users {
			if c.stored[one.id] != nil {
				if err := marathon.AddHosts(ctx, one.id, hosts); err != nil {
					return err
				}
			}
		}
		for _, one := range users {
			if host := pinnedHost(c.stored[one.id]); host != "" && len(hosts) == 0 { // It may be down, and still has the files.
				hosts[host] = host
			}
		}
		if agents := sortedKeys(hosts); len(agents) == 1 {
			a.agent, a.host = agents[0], hosts[agents[0]]
		}
		if len(hosts) <= 1 {
			for _, one := range users {
				c.checkHostname(one)
			}
			continue
		}
		for _, one := range users {
			container := one.fields["container"].(object)
			container["volumes"] = slices.DeleteFunc(listAt(container, "volumes"), isAnchor)
			c.note(one.place(), "%s can move to a host with other files, because the services that use %s already run on several hosts; "+
				"set deploy.placement with node.hostname", one.id, a.path)
		}
	}
	return nil
}

// pinnedHost returns the host that deploy.placement has named for a stored app; empty if there is none.
func pinnedHost(stored object) string {
	for _, constraint := range listAt(stored, "constraints") {
		if parts, _ := constraint.([]any); len(parts) == 3 && parts[0] == swarmFields["node.hostname"] && parts[1] == "LIKE" {
			if host := strings.ReplaceAll(fmt.Sprint(parts[2]), `\`, ""); regexp.QuoteMeta(host) == parts[2] {
				return host
			}
		}
	}
	return ""
}

// checkHostname warns if an app restarts with another host name to get its first named volume. Its files can depend on the name.
func (c *compose) checkHostname(one definition) {
	stored := c.stored[one.id]
	isNamed := func(volume any) bool { return field(volume, "persistent", "name") != nil }
	isHost := func(network any) bool { return field(network, "mode") == "host" }
	if instancesOf(stored) == 1 && !slices.ContainsFunc(listAt(stored, "container", "volumes"), isNamed) &&
		!setsHostname(one.fields) && !slices.ContainsFunc(listAt(stored, "networks"), isHost) {
		c.renamedHosts = append(c.renamedHosts, one.id)
	}
}
