package marathon

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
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
		return r.agentID == offer.GetAgentId().GetValue() && s.Now().Before(r.until) && r.configuration == definition.ConfigurationOf(d.definition())
	}) {
		return true
	}
	return len(named) > 0 && (m.lacksGift(d.app, d.definition(), named) || m.usesPorts(offer.GetHostname(), named))
}

// usesPorts reports whether an instance on a host has one of the ports.
func (m *Marathon) usesPorts(host string, named []int32) bool {
	isNamed := func(number int32) bool { return slices.Contains(named, number) }
	for _, other := range m.apps {
		for _, i := range other.instances { // Several agents can share a host.
			if slices.ContainsFunc(i.ports, isNamed) && i.agent.Host == host && !i.state.IsTerminal() && i.state != mesos.TaskState_TASK_UNREACHABLE {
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
