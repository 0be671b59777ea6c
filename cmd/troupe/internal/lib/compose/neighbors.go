package compose

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/messages/routing"
)

// This file converts the settings that work only between services on one host: the network of another service, and fixed
// addresses. Such services mount an empty volume, which keeps them together.

// hostVolume is the name of that volume.
const hostVolume = "same-host"

// ownerOf returns the service whose network a service uses; false if it has its own, or that of an unknown container.
func (p *Project) ownerOf(service types.ServiceConfig) (owner types.ServiceConfig, found bool) {
	for range p.model.Services { // The owner can use the network of a third one, but cycles have no owner.
		kind, name, _ := strings.Cut(service.NetworkMode, ":")
		if kind != "service" && kind != "container" {
			return service, found
		}
		found = false
		for _, other := range p.model.Services {
			if kind == "service" && other.Name == name || kind == "container" && other.ContainerName == name {
				service, found = other, true
			}
		}
		if !found {
			break
		}
	}
	return owner, false
}

// shareNetwork returns the network for the mode service:NAME or container:NAME.
func (s *composeService) shareNetwork() object {
	owner, found := s.ownerOf(s.ServiceConfig)
	switch {
	case !found:
		s.without("network_mode", "network mode %s has no equivalent, because it names no service of this project", s.NetworkMode)
	case owner.NetworkMode != "" && owner.NetworkMode != "none":
		s.without("network_mode", "the network of %s can't be shared, because it has the mode %s", owner.Name, owner.NetworkMode)
	case !hasImage(owner) || !s.isSingle(owner) || isGlobal(s.ServiceConfig):
		s.without("network_mode", "the network of %s can be shared only if it runs one instance, and on its host", owner.Name)
	case len(s.Ports) > 0:
		s.without("ports", "it uses the network of %s; list the ports there", owner.Name)
	default:
		if s.Hostname != "" {
			s.remark("hostname", "it has the host name of %s, whose network it uses", owner.Name)
		}
		s.dependOn(owner.Name)
		return object{"mode": "container", "name": routing.SharedPrefix + s.idOf(owner.Name)}
	}
	return object{"mode": "container", "name": routing.Name}
}

func isGlobal(service types.ServiceConfig) bool {
	return service.Deploy != nil && service.Deploy.Mode == "global"
}

// isSingle reports whether a service has at most one instance, and is neither a release step nor a job.
func (p *Project) isSingle(service types.ServiceConfig) bool {
	return service.GetScale() <= 1 && !isGlobal(service) && !p.isAwaited(service.Name) && !isScheduled(service)
}

// stayWithNeighbors keeps a service on the host of those that it shares a network or a subnet with.
func (s *composeService) stayWithNeighbors() {
	name, _ := field(s.network, "name").(string)
	hasOwn := len(s.addresses[s.Name]) > 0 || s.relations.isOwner[s.Name] && name == routing.Name && s.isSingle(s.ServiceConfig)
	if hasOwn || strings.HasPrefix(name, routing.SharedPrefix) {
		s.exclusive = true // Two instances would have the same address.
		s.mountNamed(types.ServiceVolumeConfig{Target: hostVolume, ReadOnly: true}, hostVolume, "", false)
		s.note(s.documents[0].Path, "services that share a network or have fixed addresses run on the host of the empty volume %s", hostVolume)
	}
}

// assignAddresses gives an address to each service in a network in which one has a fixed address. It skips networks
// whose subnet is unknown, or with a service that has several instances.
func (p *Project) assignAddresses() {
	p.addresses = map[string]map[string]netip.Prefix{}
	for _, network := range sortedKeys(p.model.Networks) {
		members, taken, subnet := p.membersOf(network), map[netip.Addr]bool{}, netip.Prefix{}
		for _, member := range members {
			taken[fixedAddress(member, network)] = true
		}
		var next netip.Addr
		for _, pool := range p.model.Networks[network].Ipam.Config {
			candidate, _ := netip.ParsePrefix(pool.Subnet)
			if slices.ContainsFunc(members, func(m types.ServiceConfig) bool { return candidate.Contains(fixedAddress(m, network)) }) {
				gateway, _ := netip.ParseAddr(pool.Gateway)
				dynamic, _ := netip.ParsePrefix(cmp.Or(pool.IPRange, pool.Subnet))
				subnet, next = candidate.Masked(), dynamic.Masked().Addr().Next()
				taken[cmp.Or(gateway, subnet.Addr().Next())] = true
			}
		}
		assigned := map[string]netip.Prefix{}
		for _, member := range members {
			address := fixedAddress(member, network)
			for ; !address.IsValid() && subnet.Contains(next); next = next.Next() {
				if !taken[next] {
					address = next
				}
			}
			if subnet.Contains(address) && member.GetScale() <= 1 && !isGlobal(member) && (p.isSingle(member) || !fixedAddress(member, network).IsValid()) {
				assigned[member.Name] = netip.PrefixFrom(address, subnet.Bits())
			}
		}
		for name, address := range assigned {
			if len(assigned) < len(members) {
				break
			}
			if p.addresses[name] == nil {
				p.addresses[name] = map[string]netip.Prefix{}
			}
			p.addresses[name][network] = address
		}
	}
}

func (p *Project) membersOf(network string) (members []types.ServiceConfig) {
	for _, name := range sortedKeys(p.model.Services) {
		if _, isMember := p.model.Services[name].Networks[network]; isMember && p.model.Services[name].NetworkMode == "" {
			members = append(members, p.model.Services[name])
		}
	}
	return members
}

// fixedAddress returns the address that the file names for a service in a network; an invalid one if there is none.
func fixedAddress(service types.ServiceConfig, network string) netip.Addr {
	address, _ := netip.ParseAddr(cmp.Or(service.Networks[network], &types.ServiceNetworkConfig{}).Ipv4Address)
	return address
}

// setAddresses adds the service's addresses to the labels of its network. The names of its neighbors resolve to theirs,
// so that servers see the fixed addresses of clients, and can listen only on their own.
func (s *composeService) setAddresses(labels object) {
	var entries, named []string
	for _, network := range sortedKeys(s.addresses[s.Name]) {
		entries = append(entries, routing.FixedAddress{Group: s.groupOf(network), Address: s.addresses[s.Name][network]}.String())
		for _, other := range s.membersOf(network) {
			for _, name := range s.namesOf(other, network) {
				if other.Name != s.Name && s.isSingle(other) && !slices.Contains(named, name) && s.ExtraHosts[name] == nil {
					named = append(named, name)
					s.parameter("add-host", name+"="+s.addresses[other.Name][network].Addr().String())
				}
			}
		}
	}
	if len(entries) > 0 {
		labels[routing.AddressesLabel] = strings.Join(entries, ",")
	}
}

// checkAddresses reports the fixed addresses that services don't get. This matters if the project uses them.
func (p *Project) checkAddresses() {
	var definitions []object
	for _, one := range p.Apps {
		definitions = append(definitions, one.Fields)
	}
	used, _ := json.Marshal(definitions)
	for _, network := range sortedKeys(p.model.Networks) {
		for _, member := range p.membersOf(network) {
			address := fixedAddress(member, network)
			if _, isAssigned := p.addresses[member.Name][network]; isAssigned || !address.IsValid() {
				continue
			}
			place := p.place("services." + member.Name + ".networks." + network + ".ipv4_address")
			const reason = "that requires a subnet in the file, and one instance of each service in the network"
			if regexp.MustCompile(`\b` + regexp.QuoteMeta(address.String()) + `\b`).Match(used) {
				p.refuse(place, "service %s: it doesn't get the address %s, which the project uses: %s; use its name instead", member.Name, address, reason)
			} else {
				p.note(place, "service %s: it doesn't get the address %s: %s; other services reach it by its name", member.Name, address, reason)
			}
		}
	}
}
