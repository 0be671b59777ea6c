package marathon

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// sharesHost reports whether the tasks of an app use the host's network.
func sharesHost(a *pb.App) bool {
	return len(a.GetNetworks()) == 0 || a.Networks[0].GetMode() == modeHost
}

// nameNetworks adds the default name to the networks of an app or a pod.
func nameNetworks(a *pb.App, defaultName string) {
	if len(a.Networks) == 0 {
		a.Networks = []*pb.Network{{Mode: new(modeHost)}}
	}
	for _, network := range a.Networks {
		orDefault(&network.Mode, modeContainer)
		if network.GetMode() == modeContainer && network.GetName() == "" && defaultName != "" {
			network.Name = &defaultName
		}
	}
}

// dockerModes are the values of the deprecated field container.docker.network.
var dockerModes = map[string]string{"HOST": modeHost, "BRIDGE": modeBridge, "USER": modeContainer}

// olderNetwork returns the network specified in deprecated fields; nil if there is none.
func (c Config) olderNetwork(a *pb.App) *pb.Network {
	named, address := a.GetContainer().GetDocker().GetNetwork(), a.GetIpAddress().GetFields()
	name := address["networkName"].GetStringValue()
	if named == "" && a.IpAddress == nil {
		return nil
	}
	mode := dockerModes[named]
	switch {
	case mode == "" && named != "": // Validation rejects it, and should report only one error.
		mode = modeHost
	case mode == "" && name == c.Bridge:
		mode = modeBridge
	case mode == "":
		mode = modeContainer
	}
	network := &pb.Network{Mode: &mode}
	if mode == modeContainer && name != "" {
		network.Name = &name
	}
	if mode != modeHost {
		network.Labels = textMap(address["labels"])
	}
	return network
}

// discoveredPorts returns the ports listed in the deprecated field ipAddress, which are not mapped to host ports.
func discoveredPorts(address *structpb.Struct) []*pb.PortMapping {
	var mappings []*pb.PortMapping
	for _, value := range address.GetFields()["discovery"].GetStructValue().GetFields()["ports"].GetListValue().GetValues() {
		port := value.GetStructValue().GetFields()
		mapping := &pb.PortMapping{ContainerPort: new(int32(port["number"].GetNumberValue())), Labels: textMap(port["labels"])}
		if name := port["name"].GetStringValue(); name != "" {
			mapping.Name = &name
		}
		if protocol := port["protocol"].GetStringValue(); protocol != "" {
			mapping.Protocol = &protocol
		}
		mappings = append(mappings, mapping)
	}
	return mappings
}

func textMap(of *structpb.Value) map[string]string {
	var texts map[string]string
	for name, value := range of.GetStructValue().GetFields() { // any order: the result is a map
		if texts == nil {
			texts = map[string]string{}
		}
		texts[name] = value.GetStringValue()
	}
	return texts
}

func completeDefinitions(a *pb.App) {
	for _, port := range a.PortDefinitions {
		orDefault(&port.Port, 0)
		orDefault(&port.Protocol, "tcp")
	}
}

func completeMappings(container *pb.Container, mode string) {
	for _, port := range container.GetPortMappings() {
		orDefault(&port.ContainerPort, 0)
		orDefault(&port.ServicePort, 0)
		orDefault(&port.Protocol, "tcp")
		if mode == modeBridge {
			orDefault(&port.HostPort, 0)
		}
	}
}

func validateNetworks(p *problems, a *pb.App) {
	mode := a.Networks[0].GetMode()
	var names []string
	for i, network := range a.Networks {
		at := fmt.Sprintf("/networks(%d)", i)
		name := network.GetName()
		switch network.GetMode() {
		case modeContainer:
			if name == "" {
				p.add(at+"/name", "a network of mode %s needs a name; --default_network_name sets a default", modeContainer)
			} else if slices.Contains(names, name) {
				p.add(at+"/name", "'%s' is listed more than once", name)
			}
			names = append(names, name)
		case modeHost, modeBridge:
			if name != "" {
				p.add(at+"/name", "only networks of mode %s can have a name", modeContainer)
			}
			if network.GetMode() == modeHost && len(network.GetLabels()) > 0 {
				p.add(at+"/labels", "the host network can't have labels")
			}
		default:
			p.add(at+"/mode", "expected %s, %s or %s", modeHost, modeBridge, modeContainer)
		}
	}
	if len(a.Networks) > 1 && slices.ContainsFunc(a.Networks, func(n *pb.Network) bool { return n.GetMode() != modeContainer }) {
		p.add("/networks", "expected one host network, one bridge network, or any number of container networks")
	}
	if len(a.Networks) > 1 && a.GetContainer().GetType() == typeDocker {
		p.add("/networks", "a container of type %s can join only one network", typeDocker)
	}
	if mode == modeHost && len(a.GetContainer().GetPortMappings()) > 0 {
		p.add("/container/portMappings", "port mappings require a network of mode %s or %s; use portDefinitions with the host network", modeBridge, modeContainer)
	}
	if mode != modeHost && a.Container == nil && !isPod(a) {
		p.add("/networks", "networks of mode %s require a container", mode)
	}
}

// numbers detects duplicate ports and names in a list.
type numbers struct {
	p    *problems
	seen map[string]bool
}

func (n numbers) port(path string, number int32) {
	if number < 0 || number > 65535 {
		n.p.add(path, "expected a port, 0 to 65535, not %d", number)
	}
}

// once reports a duplicate value. Values of different kinds may be equal.
func (n numbers) once(path, kind, value string) {
	if value != "" && value != "0" && n.seen[kind+value] {
		n.p.add(path, "'%s' is listed more than once", value)
	}
	n.seen[kind+value] = true
}

func validatePorts(p *problems, a *pb.App) {
	n := numbers{p, map[string]bool{}}
	protocol := func(path, name string) {
		if !slices.Contains([]string{"tcp", "udp", "udp,tcp", "tcp,udp"}, name) {
			p.add(path, "expected tcp, udp or udp,tcp, not '%s'", name)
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
func validateNetworkNames(p *problems, at string, a *pb.App, hostPort *int32, names []string) {
	for _, name := range names {
		if !slices.ContainsFunc(a.Networks, func(n *pb.Network) bool { return n.GetName() == name }) {
			p.add(at+"/networkNames", "the app has no network '%s'", name)
		}
	}
	if len(a.Networks) > 1 && hostPort != nil && len(names) != 1 {
		p.add(at+"/networkNames", "the app has %d networks: expected the name of the network to which hostPort is mapped", len(a.Networks))
	}
}
