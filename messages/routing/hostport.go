package routing

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Tasks can name ports of the host that are not resources, such as 80. The master lists them in the offers of agents with
// --named_ports. Only the agent knows whether such a port is free, so it decides at the launch.
const (
	// PortsAttribute is the last attribute of such an offer. Its ranges contain all ports outside the agent's resources.
	PortsAttribute = "troupe.named_ports"
	// PortsLabel is the label of a task that lists its ports that are not resources, or are limited to one address:
	// 80/tcp,9000/tcp@127.0.0.1.
	PortsLabel = "troupe.ports"
	// PortRefused is part of the message of a task whose agent can't give it a port of the PortsLabel.
	PortRefused = "can't be published on this host"
)

// ExceptLoopback is the address of a port that is published on all addresses of the host outside 127.0.0.0/8.
var ExceptLoopback = netip.IPv4Unspecified()

// HostPort is an entry of the PortsLabel.
type HostPort struct {
	Number uint16
	// Protocol is tcp or udp.
	Protocol string
	// Address is an IPv4 address of the host, or ExceptLoopback; zero: all addresses.
	Address netip.Addr
}

func (p HostPort) String() string {
	if p.Address.IsValid() {
		return fmt.Sprintf("%d/%s@%s", p.Number, p.Protocol, p.Address)
	}
	return fmt.Sprintf("%d/%s", p.Number, p.Protocol)
}

func isPortsLabel(label *mesos.Label) bool { return label.GetKey() == PortsLabel }

// WithHostPorts returns labels whose PortsLabel lists the ports. Without ports, it returns the same labels.
func WithHostPorts(labels *mesos.Labels, ports []HostPort) *mesos.Labels {
	if len(ports) == 0 {
		return labels
	}
	var entries []string
	for _, port := range ports {
		entries = append(entries, port.String())
	}
	others := slices.DeleteFunc(slices.Clone(labels.GetLabels()), isPortsLabel)
	return &mesos.Labels{Labels: append(others, &mesos.Label{Key: new(PortsLabel), Value: new(strings.Join(entries, ","))})}
}

// HostPorts parses the PortsLabel.
func HostPorts(labels *mesos.Labels) (ports []HostPort, err error) {
	at := slices.IndexFunc(labels.GetLabels(), isPortsLabel)
	if at < 0 {
		return nil, nil
	}
	for entry := range strings.SplitSeq(labels.Labels[at].GetValue(), ",") {
		rest, address, hasAddress := strings.Cut(entry, "@")
		text, protocol, _ := strings.Cut(rest, "/")
		number, err := strconv.ParseUint(text, 10, 16)
		parsed, _ := netip.ParseAddr(address)
		if err != nil || number == 0 || protocol != "tcp" && protocol != "udp" || hasAddress && !parsed.Is4() {
			return nil, fmt.Errorf("the label %s contains %q; expected ports such as 80/tcp or 53/udp@127.0.0.1", PortsLabel, entry)
		}
		ports = append(ports, HostPort{uint16(number), protocol, parsed})
	}
	return ports, nil
}

// FindHostPort returns the entry of the PortsLabel for a port mapping, whose protocol is tcp by default.
func FindHostPort(labels *mesos.Labels, number uint32, protocol string) (HostPort, bool) {
	ports, _ := HostPorts(labels) // The agent has refused the container after an error.
	for _, port := range ports {
		if uint32(port.Number) == number && (strings.EqualFold(port.Protocol, protocol) || protocol == "" && port.Protocol == "tcp") {
			return port, true
		}
	}
	return HostPort{}, false
}

// ServicePortsPath is the endpoint of an agent that lists a ServicePort for each port of the troupe-* services on its host.
const ServicePortsPath = "/service-ports"

// ServicePort is a port of an enabled service.
type ServicePort struct {
	Service  string `json:"service"`
	Number   uint16 `json:"port"`
	Protocol string `json:"protocol"`
	// Address is the one on which the service listens; zero: all addresses.
	Address netip.Addr `json:"address,omitzero"`
}

// Blocks reports whether an agent refuses to publish a port because of the service. If the service listens only on loopback, a port
// without an address is published on the other addresses.
func (s ServicePort) Blocks(port HostPort) bool {
	if s.Number != port.Number || s.Protocol != port.Protocol {
		return false
	}
	if !port.Address.IsValid() || port.Address == ExceptLoopback {
		return !s.Address.IsLoopback()
	}
	return !s.Address.IsValid() || s.Address.IsUnspecified() || s.Address == port.Address
}
