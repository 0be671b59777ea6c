package marathon

import (
	"net/netip"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/termination"
)

// A named port is a fixed hostPort outside the resources of an agent; see routing.PortsAttribute. Marathon knows which
// ones its own instances use. If the host needs the port for anything else, the agent refuses the task, and the app
// avoids that agent.

// refusalTime is how long an app avoids an agent that has refused a port.
const refusalTime = 30 * time.Second

// portRefusal is a refusal of an app's task by an agent.
type portRefusal struct {
	agentID, configuration string
	until                  time.Time
}

// splitAttributes separates the agent's own attributes in an offer from the one that lists the ports that tasks can name.
func splitAttributes(offer *mesos.Offer) (own []*mesos.Attribute, nameable *mesos.Value_Ranges) {
	all := offer.GetAttributes()
	if last := len(all) - 1; last >= 0 && all[last].GetName() == routing.PortsAttribute {
		return all[:last:last], all[last].GetRanges()
	}
	return all, nil
}

// namedPorts returns the ports of a definition that are named ports on the agent of an offer. Confined apps get none,
// because ports such as 443 speak for the whole host.
func namedPorts(definition *pb.App, offer *mesos.Offer) (named []int32) {
	for _, mapping := range definition.GetContainer().GetPortMappings() {
		number := mapping.GetHostPort()
		if number == 0 || definition.GetConfined() {
			continue
		}
		if _, nameable := splitAttributes(offer); slices.ContainsFunc(nameable.GetRange(), func(r *mesos.Value_Range) bool {
			return r.GetBegin() <= uint64(number) && uint64(number) <= r.GetEnd()
		}) {
			named = append(named, number)
		}
	}
	return named
}

// balancerPorts returns the fixed ports of a definition that load balancers have, as host:port.
func (m *Marathon) balancerPorts(s *framework.Session, definition *pb.App) (taken []string) {
	for _, mapping := range definition.GetContainer().GetPortMappings() {
		if number := mapping.GetHostPort(); number != 0 && mapping.GetProtocol() != "udp" {
			taken = append(taken, m.ingress.Listeners(s.Now(), number)...)
		}
	}
	return taken
}

// lacksPorts reports whether the named ports or the addresses of an app are known to be unavailable on an agent.
func (m *Marathon) lacksPorts(s *framework.Session, d *demand, offer *mesos.Offer, named []int32) bool {
	if d.purpose == forInstances && slices.ContainsFunc(d.app.refusals, func(r portRefusal) bool {
		return r.agentID == offer.GetAgentId().GetValue() && s.Now().Before(r.until) && r.configuration == configurationOf(d.definition())
	}) {
		return true
	}
	return len(named) > 0 && m.usesPorts(offer.GetHostname(), named)
}

// usesPorts reports whether an instance on a host has one of the ports.
func (m *Marathon) usesPorts(host string, named []int32) bool {
	isNamed := func(number int32) bool { return slices.Contains(named, number) }
	for _, other := range m.apps {
		for _, i := range other.instances { // Several agents can share a host.
			if slices.ContainsFunc(i.ports, isNamed) && i.agent.host == host && !i.state.IsTerminal() && i.state != mesos.TaskState_TASK_UNREACHABLE {
				return true
			}
		}
	}
	return false
}

// noteRefusal records it if a task has failed because its agent has refused a port, and reports whether that is so.
func (a *app) noteRefusal(s *framework.Session, i *instance, status *mesos.TaskStatus) bool {
	if i.started != 0 || termination.Of(status).GetCause() != termination.PortRefused {
		return false
	}
	a.refusals = slices.DeleteFunc(a.refusals, func(r portRefusal) bool { return !s.Now().Before(r.until) })
	a.refusals = append(a.refusals, portRefusal{i.agent.id.GetValue(), i.made.configuration, s.Now().Add(refusalTime)})
	return true
}

// resourcePorts returns the resource for those of the chosen ports that are not named ports.
func resourcePorts(chosen, named []int32) *mesos.Resource {
	if len(named) > 0 {
		chosen = slices.DeleteFunc(slices.Clone(chosen), func(number int32) bool { return slices.Contains(named, number) })
	}
	return portsResource(chosen)
}

// listHostPorts adds the label for the ports of a task that are not in its resources, or are limited to one address.
func listHostPorts(definition *pb.App, task *mesos.TaskInfo, ports []int32, taken resources.Resources) {
	var listed []routing.HostPort
	eachMapping(definition, ports, func(p port, host, _ uint32, protocol string) {
		if address, _ := netip.ParseAddr(p.address); address.IsValid() || p.fixed != 0 && !taken.Ports().Contains(only(p.fixed)) {
			listed = append(listed, routing.HostPort{Number: uint16(host), Protocol: protocol, Address: address})
		}
	})
	if task.Labels = routing.WithHostPorts(task.Labels, listed); task.Executor != nil {
		task.Executor.Labels = routing.WithHostPorts(task.Executor.Labels, listed)
	}
}

func validateHostIP(p *problems, at string, mapping *pb.PortMapping) {
	switch address, _ := netip.ParseAddr(mapping.GetHostIp()); {
	case mapping.HostIp == nil:
	case !address.Is4() || address.IsUnspecified() || address.IsMulticast():
		p.add(at+"/hostIp", "expected an IPv4 address of the host, such as 127.0.0.1, not '%s'; remove the field to use all addresses", mapping.GetHostIp())
	case mapping.HostPort == nil:
		p.add(at+"/hostIp", "the port is not published; add a hostPort, which can be 0")
	}
}
