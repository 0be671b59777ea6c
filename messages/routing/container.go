package routing

import (
	"slices"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// WithdrawalTimeout is how long an agent waits for the routers before it kills an instance.
const WithdrawalTimeout = 2 * time.Second

// Joined returns the container's entry for the network; nil if it has none.
func Joined(container *mesos.ContainerInfo) *mesos.NetworkInfo {
	for _, network := range container.GetNetworkInfos() {
		if network.GetName() == Name {
			return network
		}
	}
	return nil
}

// Describe sets the groups of a container on the network, and its service and instance unless it is only a client. It
// replaces labels with which a definition could pose as an instance of another app.
func Describe(network *mesos.NetworkInfo, groups []string, service, instance string) {
	labels := slices.DeleteFunc(slices.Clone(network.GetLabels().GetLabels()), func(label *mesos.Label) bool {
		return label.GetKey() == ServiceLabel || label.GetKey() == InstanceLabel
	})
	if service != "" {
		labels = append(labels, &mesos.Label{Key: new(ServiceLabel), Value: &service}, &mesos.Label{Key: new(InstanceLabel), Value: &instance})
	}
	if network.Groups, network.Labels = groups, nil; len(labels) > 0 {
		network.Labels = &mesos.Labels{Labels: labels}
	}
}

// MemberOf returns the member that a described container with an address is; otherwise nil. The instance of a client is
// the given ID.
func MemberOf(container *mesos.ContainerInfo, agentID, id string) *Member {
	network := Joined(container)
	if len(network.GetGroups()) == 0 || len(network.GetIpAddresses()) == 0 {
		return nil
	}
	member := &Member{Address: network.IpAddresses[0].GetIpAddress(), AgentId: agentID, Instance: id, Groups: network.Groups}
	for _, label := range network.GetLabels().GetLabels() {
		switch label.GetKey() {
		case ServiceLabel:
			member.Service = label.GetValue()
		case InstanceLabel:
			member.Instance = label.GetValue()
		}
	}
	return member
}
