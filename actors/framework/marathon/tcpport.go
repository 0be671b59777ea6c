package marathon

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file validates the field tcp. Otherwise, a TCP port of the load balancers is an ingress.Domain, and a gift.

// ownPorts are the default TCP ports of Troupe's services.
var ownPorts = map[int32]string{
	80: "load balancer", 443: "load balancer", 9090: "load balancer", 5050: "master", 5051: "agent", 8080: "Marathon", 8443: "Marathon",
	4400: "Chronos", 4443: "Chronos", 4500: "batch queue", 4543: "batch queue",
}

// checkTCPPort checks a port of a definition with these domains.
func (m *Marathon) checkTCPPort(p *refusal.Problems, def *pb.App, spec ingress.Domain, domains []ingress.Domain) {
	n := slices.IndexFunc(def.Tcp, func(one *pb.TcpPort) bool { return one.GetPort() == spec.TCP })
	entry, at := def.Tcp[n], fmt.Sprintf("/tcp(%d)", n)
	if len(def.Networks) == 0 {
		return // validateNetworks reports this.
	}
	hasCertificate := func(d ingress.Domain) bool { return !d.IsTCP() && m.ingress.Scheme(def, d) == "https" }
	isProtected := func(d ingress.Domain) bool {
		return def.Labels[pb.PasswordLabel] != "" && d.IsHTTP() && !d.Redirect && leadToSamePort(def, d, spec)
	}
	switch _, _, found := portOfDomain(spec, def); {
	case entry.To != nil && entry.PortName != nil:
		p.Add(at, "to and portName can't be used together")
	case !found:
		p.Add(at, "the app has no TCP port '%s' that a load balancer can reach; set to or portName to one of its ports", spec.Port)
	case spec.TLS && !slices.ContainsFunc(domains, hasCertificate):
		p.Add(at+"/tls", "requires a domain with a certificate; add a public domain, or set the label %s", pb.CertificateLabel)
	case slices.ContainsFunc(domains, isProtected):
		p.Add(at, "would bypass the password of the app's domain, which leads to the same port")
	case def.CanSleep():
		p.Add(at, "can't be used with autoscale.idleSeconds, because only HTTP requests wake an app")
	}
}

func leadToSamePort(def *pb.App, a, b ingress.Domain) bool {
	index := definition.DomainPort(def, a.Port)
	return a.Port == b.Port || index >= 0 && index == definition.DomainPort(def, b.Port)
}

// publishedPortsOf returns the TCP ports of the hosts that a definition names.
func publishedPortsOf(def *pb.App) (numbers []int32) {
	for _, port := range definition.PortsOf(def) {
		if port.Published && port.Fixed != 0 && (port.Protocol == "" || strings.Contains(port.Protocol, "tcp")) {
			numbers = append(numbers, port.Fixed)
		}
	}
	return numbers
}

// checkPortConflicts rejects a new port of the load balancers that the hosts need for something else, and the reverse.
func (m *Marathon) checkPortConflicts(p *refusal.Problems, changes []definition.Change) {
	isRelevant := func(c definition.Change) bool { return len(c.After.GetTcp())+len(publishedPortsOf(c.After)) > 0 }
	if !slices.ContainsFunc(changes, isRelevant) {
		return
	}
	balanced, published := m.portOwners(changes)
	for _, c := range changes {
		p.At = c.At
		for n, entry := range c.After.GetTcp() {
			at, port := fmt.Sprintf("/tcp(%d)/port", n), entry.GetPort()
			switch {
			case slices.ContainsFunc(c.Before.GetTcp(), func(former *pb.TcpPort) bool { return former.GetPort() == port }):
			case m.serviceAt(port) != "":
				p.Add(at, "Troupe's %s uses port %d; choose another one", m.serviceAt(port), port)
			case m.taskPorts().Contains(values.PortRange(port)):
				p.Add(at, "agents give port %d to tasks; choose one outside %s", port, m.taskPorts())
			case published[port] != "":
				p.Add(at, "%s publishes port %d on its host; choose another port, or remove it there", m.describeOwner(published[port]), port)
			}
		}
		for _, port := range publishedPortsOf(c.After) {
			if balanced[port] != "" && !slices.Contains(publishedPortsOf(c.Before), port) {
				p.Add("/", "port %d can't be published, because the load balancers open it for %s", port, m.describeOwner(balanced[port]))
			}
		}
	}
}

// portOwners returns the apps that have ports of the load balancers and of hosts after some changes.
func (m *Marathon) portOwners(changes []definition.Change) (balanced, published map[int32]string) {
	balanced, published = map[int32]string{}, map[int32]string{}
	note := func(def *pb.App) {
		for _, entry := range def.GetTcp() {
			balanced[entry.GetPort()] = def.GetId()
		}
		for _, port := range publishedPortsOf(def) {
			published[port] = def.GetId()
		}
	}
	changed := map[string]bool{}
	for _, c := range changes {
		changed[c.ID] = true
		note(c.After)
	}
	for _, a := range m.apps {
		if !changed[a.id()] {
			note(a.definition())
		}
	}
	return balanced, published
}

// serviceAt returns the service of Troupe that has a port by default or in this cluster; empty if there is none.
func (m *Marathon) serviceAt(port int32) string {
	for _, server := range m.versions.GetServers() {
		if strings.HasSuffix(server.Address, fmt.Sprint(":", port)) {
			return server.Name
		}
	}
	if m.ingress.IsWebPort(port) {
		return "load balancer"
	}
	return ownPorts[port]
}
