package marathon

import (
	"cmp"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// listPortAccess adds the labels from which masters and agents derive who can reach the ports of a task. chosen contains the
// host port for each wanted one.
func listPortAccess(definition *pb.App, task *mesos.TaskInfo, wanted []port, chosen []int32) {
	var fixed, private []uint16
	for i, p := range wanted {
		if p.fixed != 0 && resources.New(task.Resources...).Ports().Contains(only(p.fixed)) {
			fixed = append(fixed, uint16(p.fixed))
		}
		if p.private {
			private = append(private, uint16(chosen[i]))
		}
	}
	var protected []uint16
	if isProtected(definition) {
		protected = private
	}
	withClosed := func(labels *mesos.Labels) *mesos.Labels {
		return routing.WithListedPorts(routing.WithListedPorts(labels, routing.PrivatePortsLabel, private), routing.ProtectedPortsLabel, protected)
	}
	task.Labels = withClosed(routing.WithListedPorts(task.Labels, routing.FixedPortsLabel, fixed))
	if task.Executor != nil {
		task.Executor.Labels = withClosed(task.Executor.Labels)
	}
}

func validatePrivate(p *problems, at string, a *pb.App, mapping *pb.PortMapping) {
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
		p.add(at+"/private", "the port is not published; add a hostPort, which can be 0")
	case len(a.Networks) > 1 || a.Networks[0].GetMode() != modeBridge && sharedNetwork(a) == nil:
		p.add(at+"/private", "a private port needs the mode %s, or the network %s as the only one", modeBridge, routing.Name)
	case slices.ContainsFunc(a.Container.PortMappings, conflicts):
		p.add(at+"/private", "another mapping of this port is not private; make both private, or neither")
	}
}
