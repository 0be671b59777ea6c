package definition

import (
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/routing"
)

// SharesHost reports whether the tasks of an app use the host's network.
func SharesHost(a *pb.App) bool {
	return len(a.GetNetworks()) == 0 || a.Networks[0].GetMode() == ModeHost
}

// nameNetworks adds the default name to the networks of an app or a pod.
func nameNetworks(a *pb.App, defaultName string) {
	if len(a.Networks) == 0 {
		a.Networks = []*pb.Network{{Mode: new(ModeHost)}}
	}
	for _, network := range a.Networks {
		values.OrDefault(&network.Mode, ModeContainer)
		if network.GetMode() == ModeContainer && network.GetName() == "" && defaultName != "" {
			network.Name = &defaultName
		}
	}
}

// dockerModes are the values of the deprecated field container.docker.network.
var dockerModes = map[string]string{"HOST": ModeHost, "BRIDGE": ModeBridge, "USER": ModeContainer}

// olderNetwork returns the network specified in deprecated fields; nil if there is none.
func (s Settings) olderNetwork(a *pb.App) *pb.Network {
	named, address := a.GetContainer().GetDocker().GetNetwork(), a.GetIpAddress().GetFields()
	name := address["networkName"].GetStringValue()
	if named == "" && a.IpAddress == nil {
		return nil
	}
	mode := dockerModes[named]
	switch {
	case mode == "" && named != "": // Validation rejects it, and should report only one error.
		mode = ModeHost
	case mode == "" && name == s.Bridge:
		mode = ModeBridge
	case mode == "":
		mode = ModeContainer
	}
	network := &pb.Network{Mode: &mode}
	if mode == ModeContainer && name != "" {
		network.Name = &name
	}
	if mode != ModeHost {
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
		values.OrDefault(&port.Port, 0)
		values.OrDefault(&port.Protocol, "tcp")
	}
}

func completeMappings(container *pb.Container, mode string) {
	for _, port := range container.GetPortMappings() {
		values.OrDefault(&port.ContainerPort, 0)
		values.OrDefault(&port.ServicePort, 0)
		values.OrDefault(&port.Protocol, "tcp")
		if mode == ModeBridge {
			values.OrDefault(&port.HostPort, 0)
		}
	}
}

// SharedNetwork returns a definition's entry for the network "troupe"; nil if it has none.
func SharedNetwork(definition *pb.App) *pb.Network {
	for _, network := range definition.GetNetworks() {
		if network.GetMode() == ModeContainer && network.GetName() == routing.Name {
			return network
		}
	}
	return nil
}

// NetworkGroups returns the groups of a definition on the network "troupe"; nil if it is not on that network.
func NetworkGroups(definition *pb.App) []string {
	network := SharedNetwork(definition)
	if network == nil {
		return nil
	}
	return routing.Groups(network.Labels[routing.GroupsLabel], appid.Parent(definition.GetId()))
}

// IsService reports whether the name of an app resolves. An app with members has a common name only on request, because clients of that
// name could split their writes between unconnected databases.
func IsService(definition *pb.App) bool {
	return SharedNetwork(definition) != nil && (!HasMembers(definition) || HasAppName(definition))
}
