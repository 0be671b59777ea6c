package definition

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/routing"
)

func validateNetworks(p *refusal.Problems, a *pb.App) {
	mode := a.Networks[0].GetMode()
	var names []string
	for i, network := range a.Networks {
		at := fmt.Sprintf("/networks(%d)", i)
		name := network.GetName()
		switch network.GetMode() {
		case ModeContainer:
			if name == "" {
				p.Add(at+"/name", "a network of mode %s needs a name; --default_network_name sets a default", ModeContainer)
			} else if slices.Contains(names, name) {
				p.Add(at+"/name", "'%s' is listed more than once", name)
			}
			names = append(names, name)
		case ModeHost, ModeBridge:
			if name != "" {
				p.Add(at+"/name", "only networks of mode %s can have a name", ModeContainer)
			}
			if network.GetMode() == ModeHost && len(network.GetLabels()) > 0 {
				p.Add(at+"/labels", "the host network can't have labels")
			}
		default:
			p.Add(at+"/mode", "expected %s, %s or %s", ModeHost, ModeBridge, ModeContainer)
		}
	}
	if len(a.Networks) > 1 && slices.ContainsFunc(a.Networks, func(n *pb.Network) bool { return n.GetMode() != ModeContainer }) {
		p.Add("/networks", "expected one host network, one bridge network, or any number of container networks")
	}
	if len(a.Networks) > 1 && a.GetContainer().GetType() == TypeDocker {
		p.Add("/networks", "a container of type %s can join only one network", TypeDocker)
	}
	if mode == ModeHost && len(a.GetContainer().GetPortMappings()) > 0 {
		p.Add("/container/portMappings", "port mappings require a network of mode %s or %s; use portDefinitions with the host network", ModeBridge, ModeContainer)
	}
	if mode != ModeHost && a.Container == nil && !IsPod(a) {
		p.Add("/networks", "networks of mode %s require a container", mode)
	}
}

// numbers detects duplicate ports and names in a list.
type numbers struct {
	p    *refusal.Problems
	seen map[string]bool
}

func (n numbers) port(path string, number int32) {
	if number < 0 || number > 65535 {
		n.p.Add(path, "expected a port, 0 to 65535, not %d", number)
	}
}

// once reports a duplicate value. Values of different kinds may be equal.
func (n numbers) once(path, kind, value string) {
	if value != "" && value != "0" && n.seen[kind+value] {
		n.p.Add(path, "'%s' is listed more than once", value)
	}
	n.seen[kind+value] = true
}

func validatePorts(p *refusal.Problems, a *pb.App) {
	n := numbers{p, map[string]bool{}}
	protocol := func(path, name string) {
		if !slices.Contains([]string{"tcp", "udp", "udp,tcp", "tcp,udp"}, name) {
			p.Add(path, "expected tcp, udp or udp,tcp, not '%s'", name)
		}
	}
	for i, definition := range a.GetPortDefinitions() {
		at := fmt.Sprintf("/portDefinitions(%d)", i)
		n.port(at+"/port", definition.GetPort())
		protocol(at+"/protocol", definition.GetProtocol())
		n.once(at+"/port", "port ", fmt.Sprint(definition.GetPort()))
		n.once(at+"/name", "name ", definition.GetName())
	}
	for i, mapping := range a.GetContainer().GetPortMappings() {
		at := fmt.Sprintf("/container/portMappings(%d)", i)
		n.port(at+"/containerPort", mapping.GetContainerPort())
		n.port(at+"/hostPort", mapping.GetHostPort())
		n.port(at+"/servicePort", mapping.GetServicePort())
		protocol(at+"/protocol", mapping.GetProtocol())
		n.once(at+"/name", "name ", mapping.GetName())
		n.once(at+"/hostPort", "host port "+mapping.GetProtocol(), fmt.Sprint(mapping.GetHostPort()))
		n.once(at+"/servicePort", "service port ", fmt.Sprint(mapping.GetServicePort()))
		validateHostIP(p, at, mapping)
		validatePrivate(p, at, a, mapping)
		validateNetworkNames(p, at, a, mapping.HostPort, mapping.NetworkNames)
	}
}

// validateNetworkNames checks the networks in which a port of an app or a pod is reachable.
func validateNetworkNames(p *refusal.Problems, at string, a *pb.App, hostPort *int32, names []string) {
	for _, name := range names {
		if !slices.ContainsFunc(a.Networks, func(n *pb.Network) bool { return n.GetName() == name }) {
			p.Add(at+"/networkNames", "the app has no network '%s'", name)
		}
	}
	if len(a.Networks) > 1 && hostPort != nil && len(names) != 1 {
		p.Add(at+"/networkNames", "the app has %d networks: expected the name of the network to which hostPort is mapped", len(a.Networks))
	}
}

func validateHostIP(p *refusal.Problems, at string, mapping *pb.PortMapping) {
	switch address, _ := netip.ParseAddr(mapping.GetHostIp()); {
	case mapping.HostIp == nil:
	case !address.Is4() || address.IsUnspecified() || address.IsMulticast():
		p.Add(at+"/hostIp", "expected an IPv4 address of the host, such as 127.0.0.1, not '%s'; remove the field to use all addresses", mapping.GetHostIp())
	case mapping.HostPort == nil:
		p.Add(at+"/hostIp", "the port is not published; add a hostPort, which can be 0")
	}
}

func validatePrivate(p *refusal.Problems, at string, a *pb.App, mapping *pb.PortMapping) {
	// The agent filters at the port of the container, and the label lists that of the host.
	conflicts := func(other *pb.PortMapping) bool {
		inside := cmp.Or(mapping.GetContainerPort(), mapping.GetHostPort())
		sharesProtocol := other.GetProtocol() == mapping.GetProtocol() || strings.Contains(other.GetProtocol()+mapping.GetProtocol(), ",")
		return !other.GetPrivate() && other.HostPort != nil && (mapping.GetHostPort() != 0 && other.GetHostPort() == mapping.GetHostPort() ||
			inside != 0 && cmp.Or(other.GetContainerPort(), other.GetHostPort()) == inside && sharesProtocol)
	}
	switch {
	case !mapping.GetPrivate():
	case mapping.HostPort == nil:
		p.Add(at+"/private", "the port is not published; add a hostPort, which can be 0")
	case !canClosePorts(a):
		p.Add(at+"/private", "a private port needs the mode %s, or the network %s as the only one", ModeBridge, routing.Name)
	case slices.ContainsFunc(a.Container.PortMappings, conflicts):
		p.Add(at+"/private", "another mapping of this port is not private; make both private, or neither")
	}
}

// CheckService validates the labels of the network, unless they are unchanged: a CNI network of the same name may
// have its own rules.
func CheckService(p *refusal.Problems, c Change) {
	network, before := SharedNetwork(c.After), SharedNetwork(c.Before)
	if network == nil {
		return
	}
	at := "/networks(" + strconv.Itoa(slices.Index(c.After.Networks, network)) + ")/labels/"
	differs := func(label string) bool { return before == nil || before.Labels[label] != network.Labels[label] }
	if err := routing.CheckAliases(network.Labels[routing.AliasesLabel]); err != nil && differs(routing.AliasesLabel) {
		p.Add(at+routing.AliasesLabel, "%v", err)
	}
	if err := routing.CheckGroups(NetworkGroups(c.After)); err != nil && differs(routing.GroupsLabel) {
		p.Add(at+routing.GroupsLabel, "%v", err)
	}
	if _, err := routing.FixedAddresses(network.Labels[routing.AddressesLabel], NetworkGroups(c.After)); err != nil && (differs(routing.AddressesLabel) || differs(routing.GroupsLabel)) {
		p.Add(at+routing.AddressesLabel, "%v", err)
	}
	if _, err := routing.NameServers(network.Labels[routing.DNSLabel]); err != nil && differs(routing.DNSLabel) {
		p.Add(at+routing.DNSLabel, "%v", err)
	}
}
