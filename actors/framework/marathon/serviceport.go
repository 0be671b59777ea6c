package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
)

// portIndex counts the service ports in the latest definitions of all apps, so that a request doesn't read each app.
type portIndex struct {
	users map[int32]int
	next  int32 // all lower assignable ports are in use
}

// indexServicePorts updates the index after the definition of an app may have changed.
func (m *Marathon) indexServicePorts(a *app) {
	ports, index := definition.ServicePortsOf(a.definition()), &m.ports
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

func (m *Marathon) servicePorts(changes []definition.Change) *servicePorts {
	taken := map[int32]bool{}
	for _, c := range changes {
		for _, port := range definition.ServicePortsOf(c.After) {
			taken[*port] = true
		}
	}
	return &servicePorts{taken, m.ports.next}
}

// assignPorts assigns a service port wherever none is specified: the previous one, unless another port of the app uses
// it now, or else the first free one.
func (m *Marathon) assignPorts(c definition.Change, ports *servicePorts) bool {
	had, all := definition.ServicePortsOf(c.Before), definition.ServicePortsOf(c.After)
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
