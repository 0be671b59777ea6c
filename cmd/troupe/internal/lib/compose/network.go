package compose

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/text"
)

// This file converts the networks, names and ports of a service.

// joinNamedNetworks replaces each network mode that is the name of a network by that network. Unless the project has it,
// it is external.
func (p *Project) joinNamedNetworks() {
	for name, service := range p.model.Services {
		mode := service.NetworkMode
		if strings.Contains(mode, ":") || slices.Contains([]string{"", "none", "host", "bridge", "default"}, mode) {
			continue
		}
		keys := sortedKeys(p.model.Networks)
		key := "network_mode " + mode // The keys of files contain no spaces.
		if at := slices.IndexFunc(keys, func(key string) bool { return p.model.Networks[key].Name == mode }); at >= 0 {
			key = keys[at]
		} else {
			networks := types.Networks{key: {Name: mode, External: true}}
			maps.Copy(networks, p.model.Networks)
			p.model.Networks = networks
		}
		service.NetworkMode, service.Networks = "", map[string]*types.ServiceNetworkConfig{key: nil}
		p.model.Services[name] = service
	}
}

func (s *composeService) setNetwork() {
	s.parameter("hostname", s.Hostname)
	s.parameter("dns-option", s.DNSOpts...)
	s.parameter("dns-search", s.DNSSearch...)
	s.parameter("add-host", slices.Sorted(slices.Values(s.ExtraHosts.AsList("=")))...)
	s.network = object{"mode": "container", "name": routing.Name}
	switch mode, _, _ := strings.Cut(s.NetworkMode, ":"); mode {
	case "":
		if labels := s.networkLabels(); len(labels) > 0 {
			s.network["labels"] = labels
		}
		s.labelNamedNetworks()
	case "none": // No other app is in this group.
		s.network["labels"] = object{"groups": s.idOf(s.Name) + "/none", "internal": "true"}
	case "host":
		s.network, s.exclusive = object{"mode": "host"}, true
	case "bridge", "default":
		s.network = object{"mode": "container/bridge"}
	case "service", "container":
		s.network = s.shareNetwork()
	default:
		s.without("network_mode", "network mode %s has no equivalent; list the network in networks", s.NetworkMode)
	}
	if s.NetworkMode != "" {
		s.parameter("dns", s.DNS...)
	}
	s.app["networks"] = []any{s.network}
}

// networkLabels returns the groups that stand for the service's networks, its names in them, and its name servers.
func (s *composeService) networkLabels() object {
	var aliases []string
	internal := true
	for _, name := range sortedKeys(s.Networks) {
		network := s.model.Networks[name]
		if !slices.Contains([]string{"", "bridge", "overlay"}, network.Driver) {
			s.refuse(s.place("networks."+name+".driver"), "network %s: the driver %s has no equivalent", name, network.Driver)
		}
		aliases, internal = append(aliases, s.namesOf(s.ServiceConfig, name)...), internal && network.Internal
	}
	aliases = slices.DeleteFunc(aliases, func(alias string) bool { return strings.EqualFold(alias, path.Base(s.idOf(s.Name))) })
	labels := object{}
	if aliases = distinct(aliases); len(aliases) > 0 {
		labels["aliases"] = strings.Join(aliases, ",")
	}
	if groups := s.groups(); !slices.Equal(groups, []string{s.Group}) {
		labels["groups"] = strings.Join(groups, ",")
	}
	if internal {
		labels["internal"] = "true"
	}
	if len(s.DNS) > 0 { // The parameter would also replace the server for the names of services.
		labels[routing.DNSLabel] = strings.Join(s.DNS, ",")
	}
	s.setAddresses(labels)
	return labels
}

// namesOf returns the names of a service in one of its networks.
func (p *Project) namesOf(service types.ServiceConfig, network string) []string {
	names := []string{service.Name, service.ContainerName, service.Hostname}
	if own := service.Networks[network]; own != nil {
		names = append(names, own.Aliases...)
	}
	names = append(names, p.relations.linkNames[service.Name]...)
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// checkSharedNames warns of names that several services have in one network. Docker resolves them to all of these services.
func (p *Project) checkSharedNames() {
	for _, network := range sortedKeys(p.model.Networks) {
		owners := map[string][]string{}
		for _, key := range sortedKeys(p.model.Services) {
			service := p.model.Services[key]
			if _, isMember := service.Networks[network]; isMember {
				for _, name := range p.namesOf(service, network) {
					owners[strings.ToLower(name)] = append(owners[strings.ToLower(name)], key)
				}
			}
		}
		for _, name := range sortedKeys(owners) {
			services := distinct(owners[name])
			warning := fmt.Sprintf("the services %s share the name %s, which reaches only one of them, even while that one is stopped; give the name to one service",
				strings.Join(services, " and "), name)
			if len(services) > 1 {
				p.warnOnce(warning)
			}
		}
	}
}

// checkGeneratedNames warns if a command or a variable uses a name that Docker generates for a container, such as shop-db-1. Such names
// don't resolve. Adding them as aliases would restart the services that earlier versions have deployed.
func (p *Project) checkGeneratedNames() {
	generated := map[string]string{} // the services, by name
	for name, service := range p.model.Services {
		generated["tasks."+strings.ToLower(name)] = name
		for number := range max(service.GetScale(), 1) {
			for _, separator := range []string{"-", "_"} {
				generated[strings.ToLower(strings.Join([]string{p.model.Name, name, strconv.Itoa(number + 1)}, separator))] = name
			}
		}
	}
	for _, service := range p.model.Services {
		for network := range service.Networks {
			for _, name := range p.namesOf(service, network) {
				delete(generated, strings.ToLower(name))
			}
		}
	}
	for _, name := range sortedKeys(p.model.Services) {
		service := p.model.Services[name]
		values := slices.Concat[[]string](service.Entrypoint, service.Command, cmp.Or(service.HealthCheck, &types.HealthCheckConfig{}).Test)
		for _, variable := range sortedKeys(service.Environment) {
			values = append(values, *cmp.Or(service.Environment[variable], new("")))
		}
		for _, word := range hostNames().FindAllString(strings.ToLower(strings.Join(values, " ")), -1) {
			if target := generated[word]; target != "" {
				p.warnOnce(fmt.Sprintf("%s: service %s uses the name %s, which only Docker resolves; write %s, or add it to the aliases of %[4]s",
					p.place("services."+name), name, word, target))
			}
		}
	}
}

var hostNames = pattern.Of(`[a-z0-9_.-]+`)

// DescribeSharedNames returns an addition to the note for an existing app that isn't in the project. It is empty unless the app has the
// same network names as a service of the project.
func (p *Project) DescribeSharedNames(id string) string {
	for _, one := range p.Apps {
		if shared := sharedNames(one.Fields, p.existing.Apps[id]); shared != "" && appid.Parent(id) == p.Group {
			return fmt.Sprintf("; until then, clients of %s may reach it instead of %s", shared, one.ID)
		}
	}
	return ""
}

// checkOtherProjects warns of names that a service shares with an app of another project in a network with further projects. The clients
// in each of the two projects reach their own service.
func (p *Project) checkOtherProjects() {
	owners := map[string][]string{} // by name
	for id, other := range p.existing.Apps {
		if appid.Parent(id) != p.Group {
			for _, name := range networkNames(other) {
				owners[name] = append(owners[name], id)
			}
		}
	}
	for _, one := range p.Apps {
		var rivals []string
		for _, name := range networkNames(one.Fields) {
			rivals = append(rivals, owners[name]...)
		}
		for _, id := range distinct(rivals) {
			other, project := p.existing.Apps[id], appid.Parent(id)
			for _, group := range networkGroups(one.Fields, p.Group) {
				if slices.Contains(networkGroups(other, project), group) && len(without(p.projectsIn(group), []string{project})) > 0 {
					p.warnOnce(fmt.Sprintf("%s and %s share the name %s in the network %s, where other projects reach only one of them; let these use an alias",
						one.ID, id, sharedNames(one.Fields, other), group))
				}
			}
		}
	}
}

// networkLabel returns the values in a label of an app's network.
func networkLabel(app object, name string) (values []string) {
	for _, network := range listAt(app, "networks") {
		list, _ := field(network, "labels", name).(string)
		values = append(values, text.SplitList(strings.ToLower(list))...)
	}
	return values
}

func networkNames(app object) []string {
	return append(networkLabel(app, "aliases"), path.Base(fmt.Sprint(app["id"])))
}

// sharedNames lists the names that two apps have in common; empty if there are none.
func sharedNames(one, other object) string {
	shared := slices.DeleteFunc(networkNames(one), func(name string) bool { return !slices.Contains(networkNames(other), name) })
	return text.Printable(strings.Join(distinct(shared), " and "))
}

// groupOf returns the group for a network. An external one is outside the project; see also othernetworks.go.
func (p *Project) groupOf(key string) string {
	switch {
	case p.isOutside(key):
		return "/" + p.givenName(key)
	case key == "default" && !p.hasOwnNetworks():
		return p.Group
	}
	return appid.Under(p.Group, ValidName(key))
}

// givenName returns the name by which other projects know a network; empty if Compose has generated it.
func (p *Project) givenName(key string) string {
	network := p.model.Networks[key]
	if !bool(network.External) && network.Name == p.model.Name+"_"+key {
		return ""
	}
	return ValidName(cmp.Or(network.Name, key))
}

// isOutside reports whether a network doesn't belong to the project. Versions before 0.5.0 have treated a named network as an external one,
// and a project stays in it.
func (p *Project) isOutside(key string) bool {
	return bool(p.model.Networks[key].External) || p.givenName(key) != "" && p.isDeployedIn("/"+p.givenName(key))
}

// separatesServices reports whether the project has networks of its own. The default network must then be a subgroup too,
// because clients reach the groups above their own. It stays one, so that the removal of a network restarts no other services.
func (p *Project) separatesServices() bool {
	for _, service := range p.model.Services {
		if groups := networkGroups(p.existing.Apps[p.idOf(service.Name)], p.Group); slices.Contains(groups, appid.Under(p.Group, "default")) && !slices.Contains(groups, p.Group) {
			return true
		}
		for name := range service.Networks {
			if name != "default" && !p.model.Networks[name].External {
				return true
			}
		}
	}
	return false
}

// setPorts publishes ports on the host. Other services reach all ports, so `expose` needs none.
func (s *composeService) setPorts() {
	if s.NetworkMode == "host" { // As in Compose, ports have no effect.
		s.app["portDefinitions"] = []any{}
		return
	}
	s.container["portMappings"] = []any{}
	for i, port := range s.Ports {
		s.publish(fmt.Sprint("ports.", i), port)
	}
	if s.GetScale() > 1 && s.isBalanced() {
		useServicePorts(s.app)
	} else if s.GetScale() > 1 && s.options.Importing && fixedPorts(s.app) != nil {
		s.remark("ports", "each instance needs another host, because of its published ports")
	}
	s.exclusive = s.exclusive || fixedPorts(s.app) != nil
	for _, exposed := range s.Expose { // They are only listed, for domains and DNS.
		port, protocol, _ := strings.Cut(exposed, "/")
		number, err := strconv.ParseUint(port, 10, 16)
		if err == nil && s.NetworkMode == "" && !slices.ContainsFunc(s.Ports, func(p types.ServicePortConfig) bool { return uint64(p.Target) == number }) {
			add(s.container, "portMappings", portMapping(int(number), protocol))
		}
	}
}

func portMapping(port int, protocol string) object {
	if protocol == "" || protocol == "tcp" {
		return object{"containerPort": port}
	}
	return object{"containerPort": port, "protocol": protocol}
}

func (s *composeService) publish(key string, port types.ServicePortConfig) {
	first, _, isRange := strings.Cut(port.Published, "-")
	published, err := strconv.ParseUint(cmp.Or(first, "0"), 10, 16)
	if err != nil || port.Target == 0 {
		s.invalid(key, "invalid port; expected 80 or 8080:80")
		return
	}
	mapping := portMapping(int(port.Target), port.Protocol)
	mapping["hostPort"] = int(published)
	switch address, _ := netip.ParseAddr(strings.Trim(port.HostIP, "[]")); {
	case port.HostIP == "": // Marathon decides who can reach it.
	case address.IsUnspecified():
		mapping["private"] = false
	case address.Is4():
		mapping["hostIp"] = address.String()
	case address.IsLoopback():
		mapping["hostIp"] = "127.0.0.1"
		s.remark(key, "the port is published on 127.0.0.1 instead of %s", port.HostIP)
	default:
		s.without(key, "a port can only be limited to an IPv4 address, not to %s", port.HostIP)
		return
	}
	if s.GetScale() > 1 && isRange {
		mapping["hostPort"] = 0
		s.remark(key, "each instance gets any free port of its host, instead of one in %s", port.Published)
	}
	mappings := s.container["portMappings"].([]any)
	// Files list a port twice to publish it for both IPv4 and IPv6.
	switch at := slices.IndexFunc(mappings, func(other any) bool {
		return published != 0 && !slices.ContainsFunc([]string{"hostPort", "protocol", "containerPort"}, func(name string) bool { return field(other, name) != mapping[name] })
	}); {
	case at < 0:
		add(s.container, "portMappings", mapping)
	case field(mappings[at], "private") != nil: // It is open on all addresses already.
	case mapping["hostIp"] == nil:
		mappings[at] = mapping
	case field(mappings[at], "hostIp") != nil && field(mappings[at], "hostIp") != mapping["hostIp"]:
		s.without(key, "port %d can be published on one address or on all, but not on several", published)
	}
}
