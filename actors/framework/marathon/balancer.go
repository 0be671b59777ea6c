package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// frontend is where a load balancer serves virtual hosts.
type frontend struct {
	address string // address of the connection, regardless of the host that the balancer specifies
	port    int32
	// failure is the result of the last check since the balancer disconnected; empty if the port was open or hasn't
	// been checked.
	failure string
	// replaced means that the built-in balancer has taken over the port.
	replaced bool
}

const (
	frontendTimeout = 2 // seconds
	// mostAffected is the number of apps that are listed by name.
	mostAffected = 5
)

func (m *Marathon) recordBalancer(host string, msg *pb.Listen) {
	m.frontends.Delete(host)
	if end := strings.LastIndexByte(msg.GetRemoteAddress(), ':'); end > 0 && msg.GetBalancerPort() > 0 {
		port := msg.GetBalancerPort()
		m.frontends.Set(host, &frontend{address: fmt.Sprintf("%s:%d", msg.GetRemoteAddress()[:end], port), port: port})
	}
}

// missingBalancers reports balancers that have disconnected. HAProxy may still be running without them, so their ports
// are checked.
func (m *Marathon) missingBalancers(s *framework.Session) (found []*trouble.Trouble) {
	for _, missing := range m.balancers.Missing(s.Now()) {
		at := cmp.Or(m.frontends.Get(missing.Name), &frontend{})
		if at.replaced || m.ingress.HasBuiltinAt(s.Now(), missing.Name, at.port) {
			m.frontends.Set(missing.Name, &frontend{replaced: true})
			continue
		}
		one := &trouble.Trouble{
			Kind: "balancer_gone", Severity: trouble.Severity_WARNING, Since: inSeconds(missing.Since),
			Next: text.ShellLine("ssh", missing.Name) + " journalctl _COMM=troupe --lines=20",
			Text: "load balancer on " + missing.Name + " is disconnected; HAProxy there doesn't learn of new tasks (forgotten after a day)",
		}
		if at.port > 0 {
			s.Send(actors.PID{Name: Prober, Address: s.Self().Address}, &pb.Probe{
				Balancer: missing.Name, Protocol: "TCP", Address: at.address, TimeoutSeconds: frontendTimeout,
			})
			if at.failure != "" {
				one.Severity = trouble.Severity_CRITICAL
				one.Text = fmt.Sprintf("load balancer on %s is down: port %d doesn't accept connections: %s", missing.Name, at.port, at.failure)
				one.Affected, one.AffectedCount = m.balancedApps()
			}
		}
		found = append(found, one)
	}
	return found
}

func (m *Marathon) frontendProbed(msg *pb.Probed) {
	if at := m.frontends.Get(msg.Balancer); at != nil {
		at.failure = msg.Failure
	}
}

// balancedApps returns some names of apps that load balancers serve, and the number of all.
func (m *Marathon) balancedApps() (names []string, count uint32) {
	for _, a := range m.apps {
		if a.definition().GetLabels()["HAPROXY_GROUP"] == "" {
			continue
		}
		if count++; count <= mostAffected {
			names = append(names, "app "+a.id())
		}
	}
	return names, count
}

// portsOfHAProxy calls each for the ports of an app that a connected HAProxy serves, with a function that returns their
// labels. With anyGroup, it assumes that a balancer whose groups are unknown serves all.
func (m *Marathon) portsOfHAProxy(definition *pb.App, anyGroup bool, each func(service int32, label func(string) string)) {
	var open []string
	for _, l := range m.listeners.All() {
		open = append(open, l.groups...)
	}
	labels := definition.GetLabels()
	for n, p := range portsOf(definition) {
		label := func(name string) string { return strings.TrimSpace(labels[fmt.Sprintf("HAPROXY_%d_%s", n, name)]) }
		groups := strings.Split(cmp.Or(label("GROUP"), labels["HAPROXY_GROUP"]), ",")
		isOpen := func(group string) bool { return slices.Contains(open, strings.TrimSpace(group)) }
		if !strings.EqualFold(label("ENABLED"), "false") && (anyGroup && open == nil || isOpen("*") || slices.ContainsFunc(groups, isOpen)) {
			each(p.service, label)
		}
	}
}

// servedPorts returns the service ports of an app that a connected HAProxy serves. The built-in balancer serves none.
func (m *Marathon) servedPorts(definition *pb.App) (served []int32) {
	m.portsOfHAProxy(definition, false, func(service int32, label func(string) string) {
		if other, _ := strconv.ParseUint(label("PORT"), 10, 16); other > 0 {
			service = int32(other)
		}
		if service > 0 {
			served = append(served, service)
		}
	})
	return served
}
