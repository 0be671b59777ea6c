package marathon

import (
	"hash/fnv"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/resources"
)

// port is a port of each instance of an app, in the host's network or mapped from the host to the container.
type port struct {
	// published: the port uses a host port, either fixed or, if it is 0, any free one.
	published bool
	fixed     int32
	// address is the only address of the host on which it is published; empty means all.
	address string
	// private: only the cluster's hosts can reach it, if its host has a firewall.
	private bool
	// container is the port in the container's own network; 0 means the same as the host port.
	container int32
	// declared is the port number in the definition.
	declared, service int32
	protocol, name    string
	labels            map[string]string
	// networks are the networks in which the port is reachable; empty means all.
	networks []string
}

func portsOf(a *pb.App) []port {
	if isPod(a) {
		return endpointsOf(a.Pod)
	}
	var ports []port
	for _, p := range a.GetPortDefinitions() {
		next := port{
			published: true, declared: p.GetPort(), service: p.GetPort(),
			protocol: p.GetProtocol(), name: p.GetName(), labels: p.GetLabels(),
		}
		if a.GetRequirePorts() {
			next.fixed = p.GetPort()
		}
		ports = append(ports, next)
	}
	for _, p := range a.GetContainer().GetPortMappings() {
		ports = append(ports, port{
			published: p.HostPort != nil, fixed: p.GetHostPort(), container: p.GetContainerPort(), declared: p.GetContainerPort(),
			service: p.GetServicePort(), protocol: p.GetProtocol(), name: p.GetName(), labels: p.GetLabels(),
			networks: p.GetNetworkNames(), address: p.GetHostIp(), private: p.GetPrivate(),
		})
	}
	return ports
}

// inside returns the port on which the task itself listens, given the host port.
func (p port) inside(host int32) int32 {
	if p.container != 0 {
		return p.container
	}
	return host
}

// withPorts returns the definition for a certain task. Unspecified container ports get a number above 1024, which is
// always the same for the same task, so that its variables, checks and DNS records agree.
func withPorts(definition *pb.App, taskID string) *pb.App {
	if definition.GetRules() == 0 || !slices.ContainsFunc(anyPorts(definition), isZero) {
		return definition
	}
	const first, count = 1025, 1<<16 - 1025
	definition = proto.CloneOf(definition)
	numbers := anyPorts(definition)
	taken := map[int32]bool{}
	for _, p := range portsOf(definition) {
		taken[p.container] = true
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
	if definition.Networks[0].GetMode() != modeContainer {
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

// choosePorts selects free host ports; 0 for unpublished ports. The random selection prevents a recently released port
// from being reused immediately, while clients may still use it to reach the previous task.
func (m *Marathon) choosePorts(wanted []port, free resources.Ranges, named []int32) ([]int32, bool) {
	chosen := make([]int32, len(wanted))
	take := func(i int, number uint64) bool {
		if !free.Contains(only(int32(number))) {
			return false
		}
		// A busy agent can have hundreds of ranges. The last port doesn't need an updated list.
		if chosen[i] = int32(number); len(wanted) > 1 {
			free = free.Subtract(only(int32(number)))
		}
		return true
	}
	for i, p := range wanted {
		if !p.published || p.fixed == 0 {
			continue
		}
		if slices.Contains(chosen[:i], p.fixed) || slices.Contains(named, p.fixed) {
			chosen[i] = p.fixed // The port is used for both TCP and UDP, or is not a resource.
		} else if !take(i, uint64(p.fixed)) {
			return nil, false
		}
	}
	for i, p := range wanted {
		if !p.published || p.fixed != 0 {
			continue
		}
		if free.Count() == 0 {
			return nil, false
		}
		nth := uint64(m.dice.Intn(int(min(free.Count(), 1<<16))))
		at := slices.IndexFunc(free, func(r resources.Range) bool {
			size := r.End - r.Begin + 1
			if nth < size {
				return true
			}
			nth -= size
			return false
		})
		take(i, free[at].Begin+nth)
	}
	return chosen, true
}

// relaunchPorts returns the ports of a relaunched instance: its reserved ports, if its definition still requests the
// same. more contains the additional resources that it needs from the rest of the offer.
func (m *Marathon) relaunchPorts(i *instance, reserved, room resources.Resources, named []int32) (ports []int32, more resources.Resources, enough bool) {
	wanted, own, before := portsOf(i.app.current()), reserved.Ports(), i.ports
	for n := range wanted {
		if !wanted[n].published || len(before) == 0 {
			continue
		}
		if wanted[n].fixed == 0 && own.Contains(only(before[0])) {
			wanted[n].fixed = before[0]
		}
		before = before[1:]
	}
	if ports, enough = m.choosePorts(wanted, own.Add(room.Ports()), named); !enough {
		return nil, more, false
	}
	others := slices.DeleteFunc(slices.Clone(ports), func(number int32) bool { return own.Contains(only(number)) })
	more, _ = room.Find(resources.New(resourcePorts(others, named)))
	return ports, more, true
}

func only(number int32) resources.Ranges {
	return resources.NewRanges(resources.Range{Begin: uint64(number), End: uint64(number)})
}

// servicePortsOf returns the fields that contain the service ports of an app, which load balancers use.
func servicePortsOf(a *pb.App) []*int32 {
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

// portIndex counts the service ports in the latest definitions of all apps, so that a request doesn't read each app.
type portIndex struct {
	users map[int32]int
	next  int32 // all lower assignable ports are in use
}

// indexServicePorts updates the index after the definition of an app may have changed.
func (m *Marathon) indexServicePorts(a *app) {
	ports, index := servicePortsOf(a.definition()), &m.ports
	if slices.EqualFunc(ports, a.servicePorts, func(port *int32, indexed int32) bool { return *port == indexed }) {
		return
	}
	for _, port := range a.servicePorts {
		if index.users[port]--; index.users[port] == 0 {
			delete(index.users, port)
			index.next = max(m.config.FirstPort, min(index.next, port))
		}
	}
	a.servicePorts = nil
	for _, port := range ports {
		a.servicePorts = append(a.servicePorts, *port)
		index.users[*port]++
	}
	for index.users[index.next] > 0 {
		index.next++
	}
}

// servicePorts tracks the additional service ports in use while changes are processed.
type servicePorts struct {
	taken map[int32]bool
	next  int32 // all lower assignable ports are in use
}

func (m *Marathon) servicePorts(changes []change) *servicePorts {
	taken := map[int32]bool{}
	for _, c := range changes {
		for _, port := range servicePortsOf(c.after) {
			taken[*port] = true
		}
	}
	return &servicePorts{taken, m.ports.next}
}

// assignPorts assigns a service port wherever none is specified: the previous one, unless another port of the app uses
// it now, or else the first free one.
func (m *Marathon) assignPorts(c change, ports *servicePorts) bool {
	had, all := servicePortsOf(c.before), servicePortsOf(c.after)
	elsewhere := func(number int32) bool {
		return slices.ContainsFunc(all, func(port *int32) bool { return *port == number })
	}
	for i, port := range all {
		if *port != 0 {
			continue
		}
		if i < len(had) && *had[i] != 0 && !elsewhere(*had[i]) {
			*port = *had[i]
			continue
		}
		for ports.taken[ports.next] || m.ports.users[ports.next] > 0 {
			ports.next++
		}
		if ports.next > m.config.LastPort {
			return false
		}
		*port = ports.next
		ports.taken[ports.next] = true
	}
	return true
}
