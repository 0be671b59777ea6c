package apply

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file converts the networks, names and ports of a service.

func (s *composeService) setNetwork() {
	s.parameter("hostname", s.Hostname)
	s.parameter("dns", s.DNS...)
	s.parameter("dns-option", s.DNSOpts...)
	s.parameter("dns-search", s.DNSSearch...)
	s.parameter("add-host", slices.Sorted(slices.Values(s.ExtraHosts.AsList("=")))...)
	network := object{"mode": "container", "name": routing.Name}
	switch s.NetworkMode {
	case "":
		if labels := s.networkLabels(); len(labels) > 0 {
			network["labels"] = labels
		}
	case "none": // No other app is in this group.
		network["labels"] = object{"groups": s.idOf(s.Name) + "/none", "internal": "true"}
	case "host":
		network, s.exclusive = object{"mode": "host"}, true
	case "bridge", "default":
		network = object{"mode": "container/bridge"}
	default:
		s.without("network_mode", "network mode %s has no equivalent; services reach each other by their names", s.NetworkMode)
	}
	s.app["networks"] = []any{network}
}

// networkLabels returns the groups that stand for the service's networks, and its names in them.
func (s *composeService) networkLabels() object {
	aliases := []string{s.Name, s.ContainerName, s.Hostname}
	var groups []string
	internal := true
	for _, name := range sortedKeys(s.Networks) {
		network := s.project.Networks[name]
		if !slices.Contains([]string{"", "bridge", "overlay"}, network.Driver) {
			s.refuse(s.place("networks."+name+".driver"), "network %s: the driver %s has no equivalent", name, network.Driver)
		}
		groups, internal = append(groups, s.groupOf(name)), internal && network.Internal
		if own := s.Networks[name]; own != nil {
			aliases = append(aliases, own.Aliases...)
		}
	}
	for _, other := range s.project.Services {
		for _, link := range other.Links {
			if service, alias, _ := strings.Cut(link, ":"); service == s.Name {
				aliases = append(aliases, alias)
			}
		}
	}
	aliases = slices.DeleteFunc(aliases, func(alias string) bool { return alias == "" || strings.EqualFold(alias, path.Base(s.idOf(s.Name))) })
	labels := object{}
	if slices.Sort(aliases); len(aliases) > 0 {
		labels["aliases"] = strings.Join(slices.Compact(aliases), ",")
	}
	if !slices.Equal(groups, []string{s.group}) {
		labels["groups"] = strings.Join(groups, ",")
	}
	if internal {
		labels["internal"] = "true"
	}
	return labels
}

// groupOf returns the group for a network. Other projects can join an external one, and one that has its own name.
func (c *compose) groupOf(name string) string {
	switch network := c.project.Networks[name]; {
	case bool(network.External):
		return "/" + appName(cmp.Or(network.Name, name))
	case name == "default" && !c.hasOwnNetworks():
		return c.group
	}
	return appid.Under(c.group, appName(name))
}

// hasOwnNetworks reports whether the project separates its services. The default network must then be a subgroup too,
// because clients reach the groups above their own.
func (c *compose) hasOwnNetworks() bool {
	for _, service := range c.project.Services {
		for name := range service.Networks {
			if name != "default" && !c.project.Networks[name].External {
				return true
			}
		}
	}
	return false
}

// checkAddresses reports fixed addresses, which instances don't get. This matters if the project uses them.
func (c *compose) checkAddresses() {
	used, _ := json.Marshal(fieldsOf(c.apps))
	for _, name := range sortedKeys(c.project.Services) {
		networks := c.project.Services[name].Networks
		for _, network := range sortedKeys(networks) {
			if networks[network] == nil || networks[network].Ipv4Address == "" {
				continue
			}
			address, place := networks[network].Ipv4Address, c.place("services."+name+".networks."+network+".ipv4_address")
			if regexp.MustCompile(`\b` + regexp.QuoteMeta(address) + `\b`).Match(used) {
				c.refuse(place, "service %s: it doesn't get the address %s, which the project uses; use its name instead", name, address)
			} else {
				c.note(place, "service %s: it doesn't get the address %s; other services reach it by its name", name, address)
			}
		}
	}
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
	for _, exposed := range s.Expose { // They are only listed, for domains and DNS.
		text, protocol, _ := strings.Cut(exposed, "/")
		number, err := strconv.ParseUint(text, 10, 16)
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
	case port.HostIP == "" || address.IsUnspecified():
	case address.Is4():
		mapping["hostIp"] = address.String()
	case address.IsLoopback():
		mapping["hostIp"] = "127.0.0.1"
		s.remark(key, "the port is published on 127.0.0.1 instead of %s", port.HostIP)
	default:
		s.without(key, "a port can only be limited to an IPv4 address, not to %s", port.HostIP)
		return
	}
	switch several := s.GetScale() > 1; {
	case published == 0:
	case several && isRange:
		mapping["hostPort"] = 0
		s.remark(key, "each instance gets any free port of its host, instead of one in %s", port.Published)
	case several && mapping["hostIp"] == nil: // Instances on one host can't share its port.
		mapping["hostPort"], mapping["servicePort"] = 0, int(published)
		s.remark(key, "port %d is that of the load balancer, because there are several instances", published)
	default:
		s.exclusive = true
	}
	mappings := s.container["portMappings"].([]any)
	// Files list a port twice to publish it for both IPv4 and IPv6.
	switch at := slices.IndexFunc(mappings, func(other any) bool {
		return published != 0 && !slices.ContainsFunc([]string{"hostPort", "servicePort", "protocol", "containerPort"}, func(name string) bool { return field(other, name) != mapping[name] })
	}); {
	case at < 0:
		add(s.container, "portMappings", mapping)
	case mapping["hostIp"] == nil:
		mappings[at] = mapping
	case field(mappings[at], "hostIp") != nil && field(mappings[at], "hostIp") != mapping["hostIp"]:
		s.without(key, "port %d can be published on one address or on all, but not on several", published)
	}
}
