package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// A published port can move to another service of its Compose project, for example to a new proxy. Clients know the port by its
// host, so the service that has it stops first, whatever the order of their steps, and the other one prefers that host.

// freedPort is the last place of a port that its service no longer publishes.
type freedPort struct{ project, agentID string }

// portsOnlyIn returns the definition.ComposePorts of a definition that another one lacks.
func portsOnlyIn(def, other *pb.App) []int32 {
	kept := definition.ComposePorts(other)
	return slices.DeleteFunc(definition.ComposePorts(def), func(port int32) bool { return slices.Contains(kept, port) })
}

// portTaker returns the service that needs a port of an earlier definition of an app, because their deployment moves the port and
// has reached that service; empty if there is none.
func (m *Marathon) portTaker(a *app, earlier *pb.App) string {
	d := m.locks[a.id()]
	if d == nil {
		return ""
	}
	for _, port := range portsOnlyIn(earlier, a.definition()) {
		for _, before := range d.record.GetBefore() {
			id := before.GetId()
			if now := m.running(id); id != a.id() && appid.Parent(id) == appid.Parent(a.id()) && now.GetInstances() > 0 && slices.Contains(portsOnlyIn(now, before), port) {
				return id
			}
		}
	}
	return ""
}

// takePorts prepares the launch of a service that may get ports of others. It reports whether the service waits for them to stop.
func (m *Marathon) takePorts(s *framework.Session, a *app) (waits bool) {
	ports, project := definition.ComposePorts(a.current()), appid.Parent(a.id())
	if len(ports) == 0 {
		return false
	}
	for other := range m.apps.Below(project) {
		for _, i := range active(other.instances) {
			if i.isUnreachable() || m.portTaker(other, other.at(i.made.version)) != a.id() {
				continue
			}
			if waits = true; !i.record.GetKilling() {
				m.decommission(s, i)
				m.markDirty(other.id())
			}
		}
	}
	if waits {
		a.pauseForHome(s)
		return true
	}
	for _, port := range ports {
		if freed := m.freedPorts[port]; freed.project == project {
			a.queue.home = freed.agentID
			delete(m.freedPorts, port)
		}
	}
	return false
}

// noteFreedPorts remembers the agent of an instance that has ended, for the ports that its service no longer publishes.
func (m *Marathon) noteFreedPorts(a *app, ended *instance) {
	for _, port := range portsOnlyIn(a.at(ended.made.version), a.definition()) {
		if m.freedPorts == nil {
			m.freedPorts = map[int32]freedPort{}
		}
		m.freedPorts[port] = freedPort{appid.Parent(a.id()), ended.agent.id.GetValue()}
	}
}
