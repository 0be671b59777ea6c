package network

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
)

// guarded is a container of a Guard.
type guarded struct {
	GuardedContainer
	isConfined   bool
	groups       []string
	privatePorts []firewall.Port
	// overlay is the range of the network "troupe"; invalid if the container is on another network.
	overlay netip.Prefix
	// leave is the result of GuardOptions.Enter.
	leave func()

	// writing protects the following fields.
	writing sync.Mutex
	written firewall.Policy
	// isUnread means that the container may have the filter of a previous agent instead of written.
	isUnread bool
}

func (g *Guard) newGuarded(c GuardedContainer, isRecovered bool) *guarded {
	labels, info := c.Order.GetLabels(), c.Order.GetContainer()
	group := rights.GroupOf(cmp.Or(c.Order.GetTaskId().GetValue(), c.Order.GetExecutorId().GetValue()), labels)
	c.Addresses = slices.DeleteFunc(slices.Clone(c.Addresses), func(address netip.Addr) bool { return !address.Is4() })
	created := &guarded{GuardedContainer: c, isConfined: secrets.IsConfined(labels) || c.uid != 0, groups: routing.PortGroups(group, info), isUnread: isRecovered}
	if len(routing.Joined(info).GetGroups()) > 0 && len(c.Addresses) > 0 && !c.InEngine {
		created.overlay = g.rangeOf(c.Addresses[0])
	}
	for _, mapping := range routing.PortMappings(info) {
		if routing.ListsPort(labels, routing.PrivatePortsLabel, mapping.GetHostPort()) {
			created.privatePorts = append(created.privatePorts, firewall.Port{
				Container: uint16(mapping.GetContainerPort()), Protocol: cmp.Or(strings.ToLower(mapping.GetProtocol()), "tcp"),
				// Only root can write filters. Other agents send no reports, so the master shows their ports as open.
				Protected: os.Geteuid() == 0 && routing.ClosesWithoutFirewall(labels, mapping.GetHostPort(), g.options.ClosePrivate),
			})
		}
	}
	return created
}

// rangeOf returns the range of the network "troupe" that contains an address.
func (g *Guard) rangeOf(address netip.Addr) netip.Prefix {
	if g.options.NetworkRange != nil {
		if network := g.options.NetworkRange(); network.Contains(address) {
			return network
		}
	}
	return routing.RangeOf(address) // The range has changed, or the router has lost its table. No range is smaller.
}

// needsFilter reports whether the container has a filter, at least while the host has a firewall.
func (c *guarded) needsFilter() bool { return c.isConfined || len(c.privatePorts) > 0 }

// isOnEngineBridge reports whether the container is on the default bridge of a Docker engine, which can have any name.
func (c *guarded) isOnEngineBridge() bool {
	return c.InEngine && c.Order.GetContainer().GetDocker().GetNetwork() == mesos.ContainerInfo_DockerInfo_BRIDGE
}

// policyOf returns the filter of a container. The caller must hold g.mu.
func (g *Guard) policyOf(c *guarded) (policy firewall.Policy) {
	if !g.dependsOnTable(c) {
		return policy
	}
	policy.Overlay = c.overlay
	subnets := g.containerSubnets()
	if c.isConfined {
		policy.Confined, policy.ClosedSubnets, policy.Neighbors = true, subnets, g.neighborsOf(c, subnets)
		policy.OpenPorts, policy.ClosedPorts = g.portsFor(c)
	}
	if ports := g.clusterOnlyPorts(c); len(ports) > 0 {
		policy.PrivatePorts, policy.ClientSubnets, policy.Clients = ports, subnets, g.clusterAddresses()
	}
	return policy
}

// clusterOnlyPorts returns the ports of a container that are closed to clients outside the cluster.
func (g *Guard) clusterOnlyPorts(c *guarded) []firewall.Port {
	if g.host.hasFirewall {
		return slices.Clone(c.privatePorts)
	}
	return slices.DeleteFunc(slices.Clone(c.privatePorts), func(port firewall.Port) bool { return !port.Protected })
}

// containerSubnets returns the subnets of the built-in bridge and of a Docker engine.
func (g *Guard) containerSubnets() []netip.Prefix {
	subnets := slices.Clone(g.host.bridges)
	for _, c := range g.containers {
		for _, subnet := range g.host.subnets {
			if c.isOnEngineBridge() && slices.ContainsFunc(c.Addresses, subnet.Contains) {
				subnets = append(subnets, subnet)
			}
		}
	}
	return sortedSet(subnets, netip.Prefix.Compare)
}

// neighborsOf returns the addresses in the subnets that a confined container may reach: those of the host, and of the
// containers of its groups.
func (g *Guard) neighborsOf(c *guarded, subnets []netip.Prefix) []netip.Addr {
	neighbors := slices.Clone(g.host.all)
	for _, other := range g.containers {
		if routing.Reaches(c.groups, other.groups) {
			neighbors = append(neighbors, other.Addresses...)
		}
	}
	return sortedSet(slices.DeleteFunc(neighbors, func(address netip.Addr) bool {
		return !slices.ContainsFunc(subnets, func(subnet netip.Prefix) bool { return subnet.Contains(address) })
	}), netip.Addr.Compare)
}

// portsFor returns the port ranges of all agents, and the ports in them that a confined container may reach.
func (g *Guard) portsFor(c *guarded) (open []netip.AddrPort, closed []firewall.PortRange) {
	if g.table == nil { // Any address may be that of an agent, most likely with the same ranges.
		for _, r := range g.options.Ranges {
			closed = append(closed, firewall.PortRange{First: r[0], Last: r[1]})
		}
		return nil, closed
	}
	byAgent, byRange := map[string][]netip.Addr{}, map[[2]uint16][]netip.Addr{}
	isAnywhere := map[[2]uint16]bool{}
	self := routing.PortAgent{ID: g.options.AgentID(), Ranges: g.options.Ranges} // The table may be older than its registration.
	for _, agent := range append([]routing.PortAgent{self}, g.table.Agents...) {
		byAgent[agent.ID] = g.addressesOf(agent)
		for _, r := range agent.Ranges {
			byRange[r] = append(byRange[r], byAgent[agent.ID]...)
			// After a failover and a restart of this agent, neither the master nor this agent knows the addresses of an agent that
			// hasn't returned. Its ranges are then closed at every address.
			isAnywhere[r] = isAnywhere[r] || agent.Away && len(agent.Addresses) == 0
		}
	}
	for _, r := range slices.SortedFunc(maps.Keys(byRange), func(a, b [2]uint16) int { return slices.Compare(a[:], b[:]) }) {
		if isAnywhere[r] {
			closed = append(closed, firewall.PortRange{First: r[0], Last: r[1]})
		} else if len(byRange[r]) > 0 {
			closed = append(closed, firewall.PortRange{First: r[0], Last: r[1], Addresses: sortedSet(byRange[r], netip.Addr.Compare)})
		}
	}
	for _, group := range append(routing.Visible(c.groups), routing.AllGroups) {
		for _, port := range g.table.Open[group] {
			for _, address := range byAgent[port.AgentID] {
				open = append(open, netip.AddrPortFrom(address, port.Port))
			}
		}
	}
	return sortedSet(open, netip.AddrPort.Compare), closed
}

// addressesOf returns the destinations at which the containers of this host reach the ports of an agent.
func (g *Guard) addressesOf(agent routing.PortAgent) []netip.Addr {
	isLocal := func(address netip.Addr) bool { return address.IsLoopback() || slices.Contains(g.host.all, address) }
	// Another host can have one of this host's addresses too, such as that of a bridge for virtual machines.
	remote := slices.DeleteFunc(slices.Clone(agent.Addresses), isLocal)
	if agent.ID == g.options.AgentID() || len(remote) == 0 && len(agent.Addresses) > 0 {
		return slices.Concat(remote, g.host.all, g.host.broadcasts)
	}
	return remote
}

// clusterAddresses returns the addresses of all hosts of the cluster.
func (g *Guard) clusterAddresses() []netip.Addr {
	addresses := slices.Clone(g.host.all)
	if g.table != nil {
		addresses = append(addresses, g.table.Servers...)
		for _, agent := range g.table.Agents {
			addresses = append(addresses, agent.Addresses...)
		}
	}
	return sortedSet(addresses, netip.Addr.Compare)
}

// completeTable adds what a master doesn't know after a failover from the former table, which can be nil.
func completeTable(table, former *routing.PortTable) *routing.PortTable {
	if former == nil {
		return table
	}
	known, isRegistered := map[string]routing.PortAgent{}, map[netip.Addr]bool{}
	for _, agent := range former.Agents {
		known[agent.ID] = agent
	}
	for n, agent := range table.Agents {
		if agent.Unreported {
			table.Agents[n].Addresses = sortedSet(slices.Concat(agent.Addresses, known[agent.ID].Addresses), netip.Addr.Compare)
		}
		if agent.Away && len(agent.Ranges) == 0 {
			table.Agents[n].Ranges = known[agent.ID].Ranges
		}
		for _, address := range agent.Addresses {
			isRegistered[address] = isRegistered[address] || !agent.Away
		}
	}
	keepsPorts := map[string]bool{}
	for _, agent := range table.Agents { // A host that has returned with a new ID gives the ports to other tasks.
		keepsPorts[agent.ID] = agent.Away && slices.ContainsFunc(agent.Addresses, func(address netip.Addr) bool { return !isRegistered[address] })
	}
	for group := range table.Open {
		for _, port := range former.Open[group] {
			if keepsPorts[port.AgentID] {
				table.Open[group] = append(table.Open[group], port)
			}
		}
	}
	return table
}

func sortedSet[T comparable](items []T, compare func(a, b T) int) []T {
	slices.SortFunc(items, compare)
	return slices.Compact(items)
}

// hostNetwork contains the IPv4 settings of the host.
type hostNetwork struct {
	// all contains its addresses except those for loopback, and outer only those outside the bridges of containers.
	all, outer []netip.Addr
	// broadcasts are the other destinations whose datagrams it receives.
	broadcasts []netip.Addr
	// bridges are the subnets of containers, and subnets those of other interfaces.
	bridges, subnets []netip.Prefix

	// entrances are the addresses in outer with their interfaces.
	entrances []firewall.Entrance

	hasFirewall bool
	// machine is the name of the host; empty until its firewall has been read.
	machine string
	// closedPorts are the TCP ports that the firewall has closed at least since closedSince.
	closedPorts resources.Ranges
	closedSince time.Time
	// hasContainers means that the built-in bridge is in use. obstacles is empty otherwise.
	hasContainers   bool
	obstacles       []firewall.Obstacle
	obstructedSince time.Time
}

// engineBridge matches the default names of the bridges of a Docker engine.
var engineBridge = pattern.Of(`^(docker0|docker_gwbridge|br-[0-9a-f]{12})$`)

func readHostNetwork() (hostNetwork, error) {
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	for errors.Is(err, netlink.ErrDumpInterrupted) {
		addresses, err = netlink.AddrList(nil, netlink.FAMILY_V4)
	}
	h := hostNetwork{broadcasts: []netip.Addr{netip.MustParseAddr("224.0.0.1"), netip.MustParseAddr("255.255.255.255")}}
	for _, one := range addresses {
		address, _ := netip.AddrFromSlice(one.IP.To4())
		bits, _ := one.Mask.Size()
		subnet := netip.PrefixFrom(address, bits).Masked()
		switch {
		case address.IsLoopback():
			continue
		case firewall.IsLink(one.Label):
			h.hasContainers = true
			if at := slices.IndexFunc(firewall.Subnets, func(candidate netip.Prefix) bool { return candidate.Contains(address) }); at >= 0 {
				h.bridges = append(h.bridges, firewall.Subnets[at])
			}
		case engineBridge().MatchString(one.Label):
			h.bridges = append(h.bridges, subnet)
		default:
			h.outer, h.subnets = append(h.outer, address), append(h.subnets, subnet)
			// The label of an alias begins with its interface. No visitor arrives through lo, which firewalls leave open.
			if link, _, _ := strings.Cut(one.Label, ":"); link != "lo" {
				h.entrances = append(h.entrances, firewall.Entrance{Link: link, Index: one.LinkIndex, Address: address})
			}
		}
		if h.all = append(h.all, address); bits < 31 {
			h.broadcasts = append(h.broadcasts, broadcastOf(subnet))
		}
	}
	h.all, h.outer, h.bridges = sortedSet(h.all, netip.Addr.Compare), sortedSet(h.outer, netip.Addr.Compare), sortedSet(h.bridges, netip.Prefix.Compare)
	return h, err
}

// LeadsToContainer reports whether this host routes an address to the built-in bridge, the network "troupe" or a bridge of a
// Docker engine. It sends no packet.
func LeadsToContainer(address netip.Addr) bool {
	routes, _ := netlink.RouteGet(address.AsSlice()) // Without a route, no connection succeeds.
	return slices.ContainsFunc(routes, func(route netlink.Route) bool {
		link, err := netlink.LinkByIndex(route.LinkIndex)
		return err != nil || firewall.IsLink(link.Attrs().Name) || engineBridge().MatchString(link.Attrs().Name)
	})
}
