package definition

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Access names the hosts on which a published port admits only the cluster. A higher value closes it on more hosts.
type Access int8

// Values of Access.
const (
	// Open means that Troupe doesn't filter the clients of the port.
	Open Access = iota
	// Firewalled ports are closed on hosts with a firewall.
	Firewalled
	// FormerlyPrivate ports have private: true and rules before closedPortRules. They are also closed on the hosts that `troupe host add`
	// of 0.4.0 has set up.
	FormerlyPrivate
	// Closed ports are closed on all hosts.
	Closed
)

// closedPortRules is the first value of App.rules with which ports are closed by default.
const closedPortRules = 4

// AccessOf returns the access to each port in PortsOf.
func AccessOf(a *pb.App) []Access {
	ports := PortsOf(a)
	access := make([]Access, len(ports))
	if a.GetRules() < closedPortRules {
		for i, p := range ports {
			if p.Private && a.IsProtected() {
				access[i] = Closed
			} else if p.Private {
				access[i] = FormerlyPrivate
			}
		}
		return access
	}
	if !canClosePorts(a) {
		return access
	}
	guarded := GuardedPorts(a)
	for i, p := range ports {
		switch {
		case !p.Published:
		case p.Private:
			access[i] = Closed
		case p.IsLoopback():
		case slices.Contains(guarded, i):
			access[i] = Closed
		case p.Public || p.Address != "":
		case a.IsProtected():
			access[i] = Closed
		case a.IsComposeService():
			access[i] = Firewalled
		}
	}
	closeSharedPorts(ports, access)
	return access
}

// closeSharedPorts gives mappings with the same number the strictest access among them. Labels list the port of the host, and the agent
// filters at that of the container, so it can't tell such mappings apart.
func closeSharedPorts(ports []Port, access []Access) {
	for _, numberOf := range []func(Port) int32{func(p Port) int32 { return p.Fixed }, func(p Port) int32 { return p.Inside(p.Fixed) }} {
		strictest := map[int32]Access{}
		for i, p := range ports {
			strictest[numberOf(p)] = max(strictest[numberOf(p)], access[i])
		}
		for i, p := range ports {
			if numberOf(p) != 0 && p.Published && !p.IsLoopback() {
				access[i] = strictest[numberOf(p)]
			}
		}
	}
}

// canClosePorts reports whether agents can filter the clients of an app's ports.
func canClosePorts(a *pb.App) bool {
	return !IsPod(a) && len(a.Networks) == 1 && (a.Networks[0].GetMode() == ModeBridge || SharedNetwork(a) != nil)
}

// IsLoopback reports whether a port is published only for the programs of its host.
func (p Port) IsLoopback() bool {
	address, _ := netip.ParseAddr(p.Address)
	return address.IsLoopback()
}

// GuardedPorts returns the indexes in PortsOf of the ports whose clients must pass the checks of a load balancer.
func GuardedPorts(a *pb.App) (indexes []int) {
	if !a.IsProtected() {
		return nil
	}
	for item := range strings.SplitSeq(a.Labels[pb.DomainLabel], ",") {
		name, port, _ := SplitDomain(item)
		if index := DomainPort(a, port); name != "" && index >= 0 {
			indexes = append(indexes, index)
		}
	}
	for _, port := range a.Tcp {
		if index := DomainPort(a, TargetOf(port)); index >= 0 && a.Labels[pb.AllowLabel] != "" {
			indexes = append(indexes, index)
		}
	}
	return indexes
}

// SplitDomain returns the parts of NAME[:PORT][/PATH]. The path has no slash at its end.
func SplitDomain(item string) (name, port, path string) {
	item = strings.TrimSpace(item)
	if at := strings.Index(item, "/"); at >= 0 && !strings.Contains(item, "://") {
		item, path = item[:at], strings.TrimSuffix(item[at:], "/")
	}
	name, port, _ = strings.Cut(item, ":")
	return strings.ToLower(name), port, path
}

// TargetOf returns the number or name of the instances' port to which a TCP port of the load balancers leads.
func TargetOf(port *pb.TcpPort) string {
	return cmp.Or(port.GetPortName(), strconv.Itoa(int(cmp.Or(port.GetTo(), port.GetPort()))))
}

// DomainPort returns the index in PortsOf of the port that a domain selects by its number or name; -1 if the app lists no such port. An
// empty text selects the first one that the field tcp doesn't use.
func DomainPort(a *pb.App, port string) int {
	number, err := strconv.ParseUint(port, 10, 16)
	isNumber, hasOwnAddress := err == nil && number > 0, a.Networks[0].GetMode() == ModeContainer
	return slices.IndexFunc(PortsOf(a), func(p Port) bool {
		isTarget := func(one *pb.TcpPort) bool {
			return p.Name == TargetOf(one) || strconv.Itoa(int(p.Declared)) == TargetOf(one)
		}
		matches := p.Name == port || isNumber && p.Declared == int32(number)
		if port == "" {
			matches = !slices.ContainsFunc(a.Tcp, isTarget)
		}
		return matches && strings.Contains(cmp.Or(p.Protocol, "tcp"), "tcp") && (p.Published || hasOwnAddress)
	})
}

// normalizePrivate replaces the field private of each mapping by its effect, which also depends on App.rules. The result only serves
// for comparisons.
func normalizePrivate(a *pb.App) {
	mappings := a.GetContainer().GetPortMappings()
	if len(mappings) == 0 || IsPod(a) {
		return
	}
	for i, access := range AccessOf(a)[len(a.PortDefinitions):] {
		if mappings[i].Private = nil; access != Firewalled {
			mappings[i].Private = new(access != Open)
		}
	}
}
