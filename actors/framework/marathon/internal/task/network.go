package task

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// joinNetwork completes the container of a task or pod for the network "troupe". Without JoinsService, the container is
// only a client.
func (l Launch) joinNetwork(container *mesos.ContainerInfo) {
	joined := routing.Joined(container)
	if joined == nil || definition.SharedNetwork(l.Definition) == nil || !l.HasNetwork {
		return
	}
	service, instance := "", ""
	if l.JoinsService {
		service, instance = l.Definition.GetId(), l.ID
	}
	joined.Labels = Labels(definition.SharedNetwork(l.Definition).Labels) // Containers of type DOCKER have none on other networks.
	routing.Describe(joined, definition.NetworkGroups(l.Definition), service, instance)
}

// networks returns the networks that a container of type MESOS joins.
func networks(def *pb.App, ports []int32, bridge string) []*mesos.NetworkInfo {
	var infos []*mesos.NetworkInfo
	for _, network := range def.GetNetworks() {
		switch network.GetMode() {
		case definition.ModeBridge:
			infos = append(infos, &mesos.NetworkInfo{Name: &bridge, Labels: Labels(network.GetLabels())})
		case definition.ModeContainer:
			infos = append(infos, &mesos.NetworkInfo{Name: network.Name, Labels: Labels(network.GetLabels())})
		}
	}
	eachMapping(def, ports, func(p definition.Port, host, container uint32, protocol string) {
		// With several networks, each port specifies its own.
		into := infos[max(0, slices.IndexFunc(infos, func(info *mesos.NetworkInfo) bool { return slices.Contains(p.Networks, info.GetName()) }))]
		into.PortMappings = append(into.PortMappings, &mesos.NetworkInfo_PortMapping{
			HostPort: &host, ContainerPort: &container, Protocol: &protocol,
		})
	})
	return infos
}

// eachMapping iterates over the host ports that are mapped into the container.
func eachMapping(def *pb.App, ports []int32, each func(p definition.Port, host, container uint32, protocol string)) {
	if def.Networks[0].GetMode() == definition.ModeHost {
		return
	}
	for i, p := range definition.PortsOf(def) {
		if ports[i] == 0 {
			continue
		}
		for protocol := range strings.SplitSeq(p.Protocol, ",") {
			each(p, uint32(ports[i]), uint32(p.Inside(ports[i])), protocol)
		}
	}
}

// discovery describes a range of a definition's ports for DNS and load balancers.
func discovery(def *pb.App, ports []int32, first, last int) *mesos.DiscoveryInfo {
	info := &mesos.DiscoveryInfo{Visibility: mesos.DiscoveryInfo_FRAMEWORK.Enum(), Name: new(definition.Hostname(def.GetId())), Ports: &mesos.Ports{}}
	for i, p := range definition.PortsOf(def) {
		if i < first || i >= last {
			continue
		}
		number := cmp.Or(ports[i], p.Container)
		for protocol := range strings.SplitSeq(p.Protocol, ",") {
			described := &mesos.Port{Number: new(uint32(number)), Protocol: &protocol, Labels: Labels(scoped(def, p))}
			if p.Name != "" {
				described.Name = &p.Name
			}
			info.Ports.Ports = append(info.Ports.Ports, described)
		}
	}
	return info
}

// scoped returns a port's labels, including the network scope if the task doesn't use the host's network.
func scoped(def *pb.App, p definition.Port) map[string]string {
	if def.Networks[0].GetMode() == definition.ModeHost {
		return p.Labels
	}
	all := map[string]string{"network-scope": "host"}
	if !p.Published {
		all["network-scope"] = "container"
		if name := def.Networks[0].GetName(); name != "" {
			all["network-name"] = name
		}
		if len(p.Networks) > 0 {
			all["network-name"] = p.Networks[0]
		}
	}
	maps.Copy(all, p.Labels)
	return all
}

// listHostPorts adds the label for the ports of a task that are not in its resources, or are limited to one address.
func listHostPorts(def *pb.App, task *mesos.TaskInfo, ports []int32, taken resources.Resources) {
	var listed []routing.HostPort
	eachMapping(def, ports, func(p definition.Port, host, _ uint32, protocol string) {
		if address, _ := netip.ParseAddr(p.Address); address.IsValid() || p.Fixed != 0 && !taken.Ports().Contains(values.PortRange(p.Fixed)) {
			listed = append(listed, routing.HostPort{Number: uint16(host), Protocol: protocol, Address: address})
		}
	})
	if task.Labels = routing.WithHostPorts(task.Labels, listed); task.Executor != nil {
		task.Executor.Labels = routing.WithHostPorts(task.Executor.Labels, listed)
	}
}

// listPortAccess adds the labels from which masters and agents derive who can reach the ports of a task. chosen contains the task's host
// ports, which begin at the index first of definition.PortsOf.
func listPortAccess(def *pb.App, task *mesos.TaskInfo, first int, chosen []int32) {
	var fixed, private []uint16
	byAccess := map[definition.Access][]uint16{}
	access := definition.AccessOf(def)[first:]
	for i, p := range definition.PortsOf(def)[first:][:len(chosen)] {
		if p.Fixed != 0 && resources.New(task.Resources...).Ports().Contains(values.PortRange(p.Fixed)) {
			fixed = append(fixed, uint16(p.Fixed))
		}
		if access[i] != definition.Open {
			private, byAccess[access[i]] = append(private, uint16(chosen[i])), append(byAccess[access[i]], uint16(chosen[i]))
		}
	}
	withClosed := func(labels *mesos.Labels) *mesos.Labels {
		labels = routing.WithListedPorts(labels, routing.PrivatePortsLabel, private)
		labels = routing.WithListedPorts(labels, routing.ProtectedPortsLabel, byAccess[definition.Closed])
		return routing.WithListedPorts(labels, routing.FirewalledPortsLabel, byAccess[definition.Firewalled])
	}
	task.Labels = withClosed(routing.WithListedPorts(task.Labels, routing.FixedPortsLabel, fixed))
	if task.Executor != nil {
		task.Executor.Labels = withClosed(task.Executor.Labels)
	}
}
