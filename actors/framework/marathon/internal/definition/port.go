package definition

import (
	"hash/fnv"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Port is a port of each instance of an app, in the host's network or mapped from the host to the container.
type Port struct {
	// Published: the port uses a host port, either fixed or, if it is 0, any free one.
	Published bool
	Fixed     int32
	// Address is the only address of the host on which it is published; empty means all.
	Address string
	// Private and Public mean that the field private is true or false. AccessOf returns the effect.
	Private, Public bool
	// Container is the port in the container's own network; 0 means the same as the host port.
	Container int32
	// Declared is the port number in the definition.
	Declared, Service int32
	Protocol, Name    string
	Labels            map[string]string
	// Networks are the networks in which the port is reachable; empty means all.
	Networks []string
}

// PortsOf returns the ports of an app or a pod.
func PortsOf(a *pb.App) []Port {
	if IsPod(a) {
		return endpointsOf(a.Pod)
	}
	var ports []Port
	for _, p := range a.GetPortDefinitions() {
		next := Port{
			Published: true, Declared: p.GetPort(), Service: p.GetPort(),
			Protocol: p.GetProtocol(), Name: p.GetName(), Labels: p.GetLabels(),
		}
		if a.GetRequirePorts() {
			next.Fixed = p.GetPort()
		}
		ports = append(ports, next)
	}
	for _, p := range a.GetContainer().GetPortMappings() {
		ports = append(ports, Port{
			Published: p.HostPort != nil, Fixed: p.GetHostPort(), Container: p.GetContainerPort(), Declared: p.GetContainerPort(),
			Service: p.GetServicePort(), Protocol: p.GetProtocol(), Name: p.GetName(), Labels: p.GetLabels(),
			Networks: p.GetNetworkNames(), Address: p.GetHostIp(), Private: p.GetPrivate(), Public: p.Private != nil && !*p.Private,
		})
	}
	return ports
}

// Inside returns the port on which the task itself listens, given the host port.
func (p Port) Inside(host int32) int32 {
	if p.Container != 0 {
		return p.Container
	}
	return host
}

// WithPorts returns the definition for a certain task. Unspecified container ports get a number above 1024, which is
// always the same for the same task, so that its variables, checks and DNS records agree.
func WithPorts(definition *pb.App, taskID string) *pb.App {
	if definition.GetRules() == 0 || !slices.ContainsFunc(anyPorts(definition), isZero) {
		return definition
	}
	const first, count = 1025, 1<<16 - 1025
	definition = proto.CloneOf(definition)
	numbers := anyPorts(definition)
	taken := map[int32]bool{}
	for _, p := range PortsOf(definition) {
		taken[p.Container] = true
	}
	hash := fnv.New32a()
	hash.Write([]byte(taskID))
	next := hash.Sum32() % count
	for _, number := range numbers {
		for *number == 0 {
			if candidate := first + int32(next); !taken[candidate] {
				*number, taken[candidate] = candidate, true
			}
			next = (next + 1) % count
		}
	}
	return definition
}

func isZero(number *int32) bool { return *number == 0 }

// anyPorts returns the unspecified container ports that no host port is mapped to.
func anyPorts(definition *pb.App) []*int32 {
	if definition.Networks[0].GetMode() != ModeContainer {
		return nil
	}
	var numbers []*int32
	for _, mapping := range definition.GetContainer().GetPortMappings() {
		if mapping.HostPort == nil {
			numbers = append(numbers, mapping.ContainerPort)
		}
	}
	for _, container := range definition.GetPod().GetContainers() {
		for _, endpoint := range container.Endpoints {
			if endpoint.HostPort == nil && endpoint.ContainerPort != nil {
				numbers = append(numbers, endpoint.ContainerPort)
			}
		}
	}
	return numbers
}

// ServicePortsOf returns the fields that contain the service ports of an app, which load balancers use.
func ServicePortsOf(a *pb.App) []*int32 {
	var ports []*int32
	for _, port := range a.GetPortDefinitions() {
		if !a.GetRequirePorts() { // Otherwise these are host ports.
			ports = append(ports, port.Port)
		}
	}
	for _, port := range a.GetContainer().GetPortMappings() {
		ports = append(ports, port.ServicePort)
	}
	return ports
}

// ComposePorts returns the fixed host ports of a service of Compose.
func ComposePorts(definition *pb.App) (ports []int32) {
	for _, mapping := range definition.GetContainer().GetPortMappings() {
		if mapping.GetHostPort() != 0 && definition.IsComposeService() {
			ports = append(ports, mapping.GetHostPort())
		}
	}
	return ports
}
