package routing

import (
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// This file describes who can reach the ports of tasks. Agents report their hosts to the leading master, which responds
// with what their packet filters need.

// AppPortsPath is the endpoint of the masters that lists an AppPort for each port of an app.
const AppPortsPath = "/network/ports"

// Labels of tasks that list ports of the host, comma-separated.
const (
	// FixedPortsLabel lists the ports in the task's resources that its definition has chosen. Confined containers of all
	// groups can reach them.
	FixedPortsLabel = "troupe.fixed_ports"
	// PrivatePortsLabel lists the ports that only the cluster's hosts can reach, at least if the firewall of the task's host rejects
	// incoming connections by default. ClosesWithoutFirewall decides about other hosts.
	PrivatePortsLabel = "troupe.private_ports"
	// ProtectedPortsLabel lists the private ports that are closed on all hosts.
	ProtectedPortsLabel = "troupe.protected_ports"
	// FirewalledPortsLabel lists the private ports that are closed only on a host with a firewall.
	FirewalledPortsLabel = "troupe.firewalled_ports"
)

// WithListedPorts returns labels in which the one with this key lists the ports. Without ports, there is no such label.
func WithListedPorts(labels *mesos.Labels, key string, ports []uint16) *mesos.Labels {
	list := slices.DeleteFunc(slices.Clone(labels.GetLabels()), func(label *mesos.Label) bool { return label.GetKey() == key })
	var numbers []string
	for _, port := range slices.Compact(slices.Sorted(slices.Values(ports))) {
		numbers = append(numbers, strconv.Itoa(int(port)))
	}
	if len(numbers) > 0 {
		list = append(list, &mesos.Label{Key: &key, Value: new(strings.Join(numbers, ","))})
	}
	if len(list) == 0 {
		return nil
	}
	return &mesos.Labels{Labels: list}
}

// ListsPort reports whether the label with this key lists a port.
func ListsPort(labels *mesos.Labels, key string, port uint32) bool {
	return slices.ContainsFunc(labels.GetLabels(), func(label *mesos.Label) bool {
		return label.GetKey() == key && slices.Contains(items(label.GetValue()), strconv.Itoa(int(port)))
	})
}

// ClosesWithoutFirewall reports whether a port of a task admits only the cluster's hosts if its host has no firewall. Versions of apps from
// before 0.5.0 have private ports that are neither protected nor firewalled. PortReport.ClosesPrivatePorts decides about these.
func ClosesWithoutFirewall(labels *mesos.Labels, port uint32, closesPrivatePorts bool) bool {
	if ListsPort(labels, FirewalledPortsLabel, port) {
		return false
	}
	return ListsPort(labels, ProtectedPortsLabel, port) || closesPrivatePorts && ListsPort(labels, PrivatePortsLabel, port)
}

// PortGroups returns the groups of a task in the sense of Reaches: that of its definition, and those on the network.
func PortGroups(own string, container *mesos.ContainerInfo) []string {
	return slices.Compact(slices.Sorted(slices.Values(append([]string{own}, Joined(container).GetGroups()...))))
}

// PortMappings returns the ports of the host that lead into a container.
func PortMappings(container *mesos.ContainerInfo) (mappings []*mesos.NetworkInfo_PortMapping) {
	for _, network := range container.GetNetworkInfos() {
		mappings = append(mappings, network.GetPortMappings()...)
	}
	if len(mappings) > 0 { // The built-in engine copies those for Docker to the network.
		return mappings
	}
	for _, mapping := range container.GetDocker().GetPortMappings() {
		mappings = append(mappings, &mesos.NetworkInfo_PortMapping{HostPort: mapping.HostPort, ContainerPort: mapping.ContainerPort, Protocol: mapping.Protocol})
	}
	return mappings
}

// PortRanges returns the first and last ports of the ranges in resources.
func PortRanges(list []*mesos.Resource) (ranges [][2]uint16) {
	for _, resource := range list {
		for _, r := range resource.GetRanges().GetRange() {
			if resource.GetName() == "ports" && r.GetBegin() <= math.MaxUint16 {
				ranges = append(ranges, [2]uint16{uint16(r.GetBegin()), uint16(min(r.GetEnd(), math.MaxUint16))})
			}
		}
	}
	return ranges
}

// JoinHostPort is net.JoinHostPort for actors, which must not import package net.
func JoinHostPort(host string, port int32) string {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(int(port))
}

// PortReport describes the host of an agent.
type PortReport struct {
	// Addresses are the IPv4 addresses of the host, except those for loopback and containers.
	Addresses []netip.Addr
	// HasFirewall means that the host rejects incoming connections by default.
	HasFirewall bool
	// ClosesPrivatePorts means that the private ports of versions from before 0.5.0 admit only the cluster, also without a firewall.
	ClosesPrivatePorts bool
	// Machine is the name that load balancers on this host report. It is empty unless the agent has read the firewall.
	Machine string
	// ClosedPorts are the first and last ports of the TCP ranges that the firewall closes.
	ClosedPorts [][2]uint16

	// NeedsTable requests the PortTable with the ports of Groups, unless it has this Version.
	NeedsTable bool
	Groups     []string
	Version    uint64
}

// AllGroups is the key in PortTable.Open for the ports in the FixedPortsLabel.
const AllGroups = "*"

// PortTable describes the hosts of a cluster. All ports in the resources of agents are closed to confined containers,
// except the listed ones. A new task is thus protected before any other agent knows it.
type PortTable struct {
	Version uint64      `json:"version"`
	Agents  []PortAgent `json:"agents"`
	// Servers are the addresses of masters and services, whose hosts may have no agent.
	Servers []netip.Addr `json:"servers"`
	// Open contains the ports of tasks by group. It has an entry for each requested group, and for AllGroups.
	Open map[string][]OpenPort `json:"open"`
}

// PortAgent is an agent in a PortTable.
type PortAgent struct {
	ID        string       `json:"id"`
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// Ranges are the first and last ports of the ranges in its resources.
	Ranges [][2]uint16 `json:"ranges,omitempty"`
	// Unreported means that it has sent no PortReport to this master, so it may have more addresses.
	Unreported bool `json:"unreported,omitempty"`
	// Away means that it is not registered, so its ranges and tasks may be missing.
	Away bool `json:"away,omitempty"`
}

// OpenPort is a port in the resources of a task.
type OpenPort struct {
	AgentID string `json:"agent_id"`
	Port    uint16 `json:"port"`
}

// AppPort describes who can reach a port of a task.
type AppPort struct {
	TaskID string     `json:"task_id"`
	Port   uint16     `json:"port"`
	Access PortAccess `json:"access"`
	// Isolated means that the confined containers of other groups can't reach it, whatever Access is.
	Isolated bool `json:"isolated"`
	// Firewalled means that Access is AccessCluster only because the host has a firewall, and a Compose file names no address.
	Firewalled bool `json:"firewalled,omitempty"`
}

// PortAccess names the clients of a port.
type PortAccess string

// Values of PortAccess.
const (
	// AccessHost: the port is published only on a loopback address.
	AccessHost PortAccess = "host"
	// AccessCluster: the port admits only the cluster's hosts and their containers.
	AccessCluster PortAccess = "cluster"
	// AccessFirewall: the task uses the host's network, so the rules of its firewall apply.
	AccessFirewall PortAccess = "firewall"
	// AccessAnyone: the host has no firewall, or has not reported one.
	AccessAnyone PortAccess = "anyone"
	// AccessBypass: the port is published although the host has a firewall.
	AccessBypass PortAccess = "bypass"
)
