package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/trouble"
)

// mostAffected is the number of apps or hosts that a problem lists by name.
const mostAffected = 5

// ingressTroubles returns the problems of balancers, domains and certificates.
func (m *Marathon) ingressTroubles(s *framework.Session) []*trouble.Trouble {
	now, out := s.Now(), &m.journal
	isWanted := func(id string) bool { return m.apps.Get(id) != nil && m.apps.Get(id).wanted() > 0 }
	if m.connected { // Balancers may reach Marathon only through the master.
		m.ingress.NoteAbsences(now, out)
	}
	m.ingress.CheckBalancers(now, out, m.versions.GetFirewalls())
	m.ingress.CheckRequests(now, out, isWanted)
	for _, probe := range m.ingress.Probes() {
		s.Send(actors.PID{Name: Prober, Address: s.Self().Address}, probe)
	}
	ofDomains := m.ingress.Track(now, out, append(m.ingress.Problems(now), m.unservedDomains(s)...), isWanted)
	return slices.Concat(m.ingress.BalancerTroubles(now, m.haproxyApps), m.ingress.UnreachableTroubles(now, isWanted), ofDomains)
}

// frontendOf returns where a balancer serves virtual hosts; empty if that is unknown. It uses the address of the connection,
// regardless of the host that the balancer specifies.
func frontendOf(msg *pb.Listen) string {
	end := strings.LastIndexByte(msg.GetRemoteAddress(), ':')
	if end <= 0 || msg.GetBalancerPort() <= 0 {
		return ""
	}
	return fmt.Sprintf("%s:%d", msg.GetRemoteAddress()[:end], msg.GetBalancerPort())
}

// haproxyApps returns the IDs of the apps with a group of HAProxy.
func (m *Marathon) haproxyApps() (ids []string) {
	for _, a := range m.apps {
		if a.definition().GetLabels()["HAPROXY_GROUP"] != "" {
			ids = append(ids, a.id())
		}
	}
	return ids
}

// portsOfHAProxy calls each for the ports of an app that a connected HAProxy serves, with a function that returns their
// labels. With anyGroup, it assumes that a balancer whose groups are unknown serves all.
func (m *Marathon) portsOfHAProxy(def *pb.App, anyGroup bool, each func(service int32, label func(string) string)) {
	var open []string
	for _, l := range m.listeners.All() {
		open = append(open, l.groups...)
	}
	labels := def.GetLabels()
	for n, p := range definition.PortsOf(def) {
		label := func(name string) string { return strings.TrimSpace(labels[fmt.Sprintf("HAPROXY_%d_%s", n, name)]) }
		groups := strings.Split(cmp.Or(label("GROUP"), labels["HAPROXY_GROUP"]), ",")
		isOpen := func(group string) bool { return slices.Contains(open, strings.TrimSpace(group)) }
		if !strings.EqualFold(label("ENABLED"), "false") && (anyGroup && open == nil || isOpen("*") || slices.ContainsFunc(groups, isOpen)) {
			each(p.Service, label)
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
