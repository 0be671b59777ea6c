package ingress

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file reports the problems of balancers. The loss of a balancer is only a warning while another balancer can serve its clients.

const (
	balancerUnit  = "troupe-lb"
	startBalancer = "sudo systemctl enable --now " + balancerUnit
	// restartTime is how long a balancer can be stopped before this is reported.
	restartTime = time.Minute
	// maxAffected is the number of apps that a problem lists by name.
	maxAffected = 5
)

// BalancerTroubles returns at most one problem of each kind for each host. haproxyApps returns the IDs of the apps that HAProxy serves.
func (g *Ingress) BalancerTroubles(now time.Time, haproxyApps func() []string) (found []*trouble.Trouble) {
	var worst ordered.Map[string, *trouble.Trouble]
	for m := range g.roster.Values() {
		for _, one := range []*trouble.Trouble{g.absence(now, m, haproxyApps), g.closure(m.record), g.blockage(now, m, haproxyApps)} {
			if key := one.GetKind() + " " + m.record.Host; one.GetSeverity() > worst.Get(key).GetSeverity() {
				one.Hosts = []string{m.record.Host}
				worst.Set(key, one)
			}
		}
	}
	found = slices.Collect(worst.Values())
	if g.HasDomains() && g.serving(now) == nil && !now.Before(g.withdrawals.notBefore) {
		none := &trouble.Trouble{Kind: "no_balancer", Severity: trouble.Severity_CRITICAL, Next: startBalancer, Text: "apps have domains, but no load balancer is connected"}
		for id := range g.routes.All() {
			addAffected(none, id)
		}
		found = append(found, none)
	}
	return found
}

// UnreachableTroubles reports each app with a domain in a group while no balancer is reachable. Users who are limited to groups don't see
// the problems of the balancers themselves.
func (g *Ingress) UnreachableTroubles(now time.Time, isWanted func(id string) bool) (found []*trouble.Trouble) {
	if !g.HasDomains() || g.isReachable(now) || now.Before(g.withdrawals.notBefore) {
		return nil
	}
	for id, r := range g.routes.All() {
		if len(r.specs) > 0 && path.Dir(id) != "/" && isWanted(id) {
			found = append(found, &trouble.Trouble{
				Kind: "domain_unreachable", Text: "clients can't reach the domains of app " + id + ", because no load balancer is reachable",
				Affected: []string{"app " + id}, AffectedCount: 1, Step: reason.Do(reason.Explain, id),
			})
		}
	}
	return found
}

func addAffected(to *trouble.Trouble, id string) {
	if to.AffectedCount++; to.AffectedCount <= maxAffected {
		to.Affected = append(to.Affected, "app "+id)
	}
}

// absence returns the problem of a missing balancer; nil if it isn't missing. The loss of the last balancer for domains stays a warning,
// because no_balancer reports the outage as critical.
func (g *Ingress) absence(now time.Time, m *rosterEntry, haproxyApps func() []string) *trouble.Trouble {
	b := m.record
	if !m.isMissing() || !b.FollowsEvents && !g.HasDomains() || b.Stopped && m.missingFor(now) < restartTime {
		return nil
	}
	one := &trouble.Trouble{Kind: "balancer_gone", Severity: trouble.Severity_WARNING, Since: b.MissingSince, Unit: balancerUnit, Next: balancerLog(b.Host)}
	state, isDown := "is disconnected; it is down, or doesn't learn of new instances and certificates", false
	switch {
	case b.Stopped:
		state, one.Next = "was stopped; requests fail while domains point to this host", text.ShellLine("ssh", b.Host)+" "+startBalancer
	case !b.FollowsEvents:
	case b.ProbeFailure != "":
		state, isDown = fmt.Sprintf("is down: port %d doesn't accept connections: %s", b.HttpPort, b.ProbeFailure), true
	case g.hasOn(b.Host, func(other *pb.BalancerRecord) bool { return other.Haproxy && other.Stopped }):
		state, isDown = "was stopped", true
	default:
		state = "is disconnected; HAProxy there doesn't learn of new tasks"
	}
	if b.FollowsEvents { // The balancer for HAProxy may run without the systemd unit.
		one.Next = text.ShellLine("ssh", b.Host) + " journalctl _COMM=troupe --lines=20"
	}
	if isDown && !g.hasOtherHAProxy(b.Host) {
		for _, id := range haproxyApps() {
			one.Severity = trouble.Severity_CRITICAL
			addAffected(one, id)
		}
	}
	one.Text = "load balancer on " + b.Host + " " + state + " (if it was removed, use `" + text.ShellLine("troupe", "forget", "lb", b.Host) + "`)"
	return one
}

// closure returns the problem of a balancer that has failed to open its ports; nil otherwise.
func (g *Ingress) closure(b *pb.BalancerRecord) *trouble.Trouble {
	if b.ClosedSince == 0 || !g.HasDomains() {
		return nil
	}
	return &trouble.Trouble{
		Kind: "balancer_closed", Severity: trouble.Severity_CRITICAL, Since: b.ClosedSince, Next: balancerLog(b.Host),
		Text: "load balancer on " + b.Host + " has started, but hasn't opened its ports",
	}
}

// blockage returns the problem of a balancer whose ports the host's firewall closes; nil otherwise.
func (g *Ingress) blockage(now time.Time, m *rosterEntry, haproxyApps func() []string) *trouble.Trouble {
	b := m.record
	if b.BlockedSince == 0 {
		return nil
	}
	one := &trouble.Trouble{
		Kind: "balancer_blocked", Severity: trouble.Severity_WARNING, Since: b.BlockedSince, Next: text.ShellLine("ssh", b.Host) + " sudo nft list ruleset",
		Text: blockedText(b) + "; add a rule that accepts TCP to " + portList(b.BlockedPorts),
	}
	if !m.isMissing() && (g.HasDomains() && !g.isReachable(now) || b.Haproxy && !g.hasOtherHAProxy(b.Host) && len(haproxyApps()) > 0) {
		one.Severity, one.Text = trouble.Severity_CRITICAL, "no load balancer is reachable: "+one.Text
	}
	return one
}

func blockedText(b *pb.BalancerRecord) string {
	return "the firewall of " + b.Host + " closes " + portList(b.BlockedPorts) + " of its load balancer"
}

func portList(ports []int32) string {
	if len(ports) == 1 {
		return fmt.Sprint("port ", ports[0])
	}
	return "ports " + strings.ReplaceAll(strings.Trim(fmt.Sprint(ports), "[]"), " ", " and ")
}

// isReachable reports whether clients can reach any balancer that serves domains.
func (g *Ingress) isReachable(now time.Time) bool {
	for key, b := range g.balancers.All() {
		if m := g.roster.Get(key); b.isServing(now) && (m == nil || !blocks(m.record, 0)) {
			return true
		}
	}
	return false
}

// hasOtherHAProxy reports whether reachable HAProxy instances on other hosts serve all groups that HAProxy serves on this host.
func (g *Ingress) hasOtherHAProxy(host string) bool {
	var others int
	var served []string
	for m := range g.roster.Values() {
		if b := m.record; m.streams > 0 && b.Host != host && !g.hasOn(b.Host, func(r *pb.BalancerRecord) bool { return r.BlockedSince != 0 }) {
			others, served = others+1, append(served, b.Groups...)
		}
	}
	lacksGroup := g.hasOn(host, func(r *pb.BalancerRecord) bool {
		return slices.ContainsFunc(r.Groups, func(group string) bool { return !slices.Contains(served, group) })
	})
	return others > 0 && (!lacksGroup || slices.Contains(served, "*"))
}

// hasOn reports whether the roster has a matching entry for a host.
func (g *Ingress) hasOn(host string, matches func(*pb.BalancerRecord) bool) bool {
	for m := range g.roster.Values() {
		if m.record.Host == host && matches(m.record) {
			return true
		}
	}
	return false
}

func balancerLog(host string) string {
	return text.ShellLine("ssh", host) + " journalctl --unit=" + balancerUnit + " --lines=20"
}
