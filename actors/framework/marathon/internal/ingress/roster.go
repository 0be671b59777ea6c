package ingress

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/resources"
)

// The roster contains all balancers that have ever connected, with their problems. It is stored, so a problem doesn't expire, and survives
// a restart of Marathon. An entry remains until another balancer replaces it, or an operator removes it.
//
// A balancer for HAProxy has an entry for its event stream. It has a second entry if it also fetches routes to get their certificates.

const (
	// streamTimeout is how long a balancer can be without an event stream before it counts as missing.
	streamTimeout = 5 * time.Second
	// returnTimeout is the time that balancers get to connect after a failover of Marathon or the master.
	returnTimeout = 30 * time.Second
	// startTimeout is the time that a balancer gets to open its ports.
	startTimeout = 20 * time.Second
	// maxName limits each stored text of a balancer, in bytes.
	maxName = 500
)

// rosterEntry is the state of a known balancer.
type rosterEntry struct {
	record *pb.BalancerRecord
	// streams is the number of the balancer's open event streams.
	streams int
	// seen is the time of the last contact. A balancer without a stream counts as missing once deadline has passed.
	seen, deadline time.Time
}

func routesKey(b *pb.Balancer) string { return b.GetHost() + " " + b.GetName() }

// rosterKey returns the key of an entry. For a balancer that fetches routes, it equals the key in Ingress.balancers.
func rosterKey(record *pb.BalancerRecord) string {
	if record.FollowsEvents {
		return record.Host
	}
	return record.Host + " " + record.Name
}

func (m *rosterEntry) isMissing() bool { return m.record.MissingSince != 0 }

// update applies a change to a copy of the record, and stores the copy if it differs.
func (m *rosterEntry) update(out *journal.Journal, change func(*pb.BalancerRecord)) {
	next := proto.CloneOf(m.record)
	if change(next); !proto.Equal(next, m.record) {
		m.record = next
		out.Keep(keyBalancer+rosterKey(next), next)
	}
}

// enroll returns the entry of a balancer, and creates it if necessary. It returns nil if the balancer can't be stored.
func (g *Ingress) enroll(out *journal.Journal, record *pb.BalancerRecord) *rosterEntry {
	key := rosterKey(record)
	if record.Host == "" || strings.Contains(record.Host, " ") || len(key) > maxName || !utf8.ValidString(key) {
		return nil
	}
	if !g.roster.Has(key) && g.roster.Len() < maxBalancers {
		g.roster.Set(key, &rosterEntry{record: record})
		out.Keep(keyBalancer+key, record)
	}
	return g.roster.Get(key)
}

func (g *Ingress) dismiss(out *journal.Journal, key string) {
	g.roster.Delete(key)
	out.Forget(keyBalancer + key)
}

// noteFetch records a request for routes. A missing balancer has returned only when it has opened its ports.
func (g *Ingress) noteFetch(now time.Time, out *journal.Journal, at *pb.Balancer) {
	if at.GetTransient() {
		return
	}
	m := g.enroll(out, &pb.BalancerRecord{Host: at.GetHost(), Name: at.GetName(), Haproxy: at.GetHaproxy()})
	if m == nil {
		return
	}
	if m.seen, m.deadline = now, now.Add(balancerTimeout); at.HttpPort == 0 {
		return
	}
	if m.record.HttpPort == 0 { // A balancer that restarts with other ports has another name.
		for key, other := range g.roster.All() {
			if other != m && other.record.Host == at.Host && other.record.Stopped {
				g.dismiss(out, key)
			}
		}
	}
	m.update(out, func(r *pb.BalancerRecord) {
		r.Haproxy, r.HttpPort, r.HttpsPort = at.Haproxy, at.HttpPort, at.HttpsPort
		r.MissingSince, r.Stopped, r.ClosedSince = 0, false, 0
	})
}

// noteStop records that a balancer has announced its exit.
func (g *Ingress) noteStop(now time.Time, out *journal.Journal, at *pb.Balancer) {
	if m := g.roster.Get(routesKey(at)); m != nil && !m.isMissing() {
		m.update(out, func(r *pb.BalancerRecord) { r.MissingSince, r.Stopped = inSeconds(now), true })
	}
}

// StreamOpened records a new event stream, unless its client is not a balancer. Probes check the balancer's HTTP port at address.
func (g *Ingress) StreamOpened(out *journal.Journal, msg *pb.Listen, address string) {
	m := g.enroll(out, &pb.BalancerRecord{Host: msg.GetBalancer(), Haproxy: true, FollowsEvents: true})
	if m == nil {
		return
	}
	m.streams++
	m.update(out, func(r *pb.BalancerRecord) {
		r.HttpPort, r.Address, r.Groups, r.MissingSince, r.ProbeFailure = msg.GetBalancerPort(), address, nil, 0, ""
		if len(strings.Join(msg.BalancerGroups, ",")) <= maxName {
			r.Groups = msg.BalancerGroups
		}
	})
}

// StreamClosed records the end of a balancer's event stream.
func (g *Ingress) StreamClosed(now time.Time, host string) {
	if m := g.roster.Get(host); m != nil && m.streams > 0 {
		m.streams--
		m.seen, m.deadline = now, now.Add(streamTimeout)
	}
}

// Probes returns the checks that show whether HAProxy still runs on the hosts of missing balancers. Pass the results to Probed.
func (g *Ingress) Probes() (probes []*pb.Probe) {
	const timeoutSeconds = 2
	for m := range g.roster.Values() {
		if m.isMissing() && m.record.Address != "" {
			probes = append(probes, &pb.Probe{Balancer: m.record.Host, Protocol: "TCP", Address: m.record.Address, TimeoutSeconds: timeoutSeconds})
		}
	}
	return probes
}

// Probed records the result of a check.
func (g *Ingress) Probed(out *journal.Journal, result *pb.Probed) {
	if m := g.roster.Get(result.Balancer); m != nil && m.isMissing() {
		m.update(out, func(r *pb.BalancerRecord) { r.ProbeFailure = result.Failure })
	}
}

// NoteAbsences marks the balancers whose deadline has passed as missing.
func (g *Ingress) NoteAbsences(now time.Time, out *journal.Journal) {
	for m := range g.roster.Values() {
		if latest := now.Add(returnTimeout); m.deadline.After(latest) { // The clock was set back.
			m.deadline = latest
		}
		if m.streams == 0 && !m.isMissing() && !now.Before(m.deadline) {
			m.update(out, func(r *pb.BalancerRecord) { r.MissingSince = inSeconds(m.seen) })
		}
	}
}

// CheckBalancers removes replaced balancers, and records which balancers haven't opened their ports or are blocked by a firewall. If
// firewalls has no report for a host, its balancers keep their last result.
func (g *Ingress) CheckBalancers(now time.Time, out *journal.Journal, firewalls []*local.HostFirewall) {
	for key, m := range g.roster.All() {
		if g.isReplaced(now, m) {
			g.dismiss(out, key)
			continue
		}
		m.update(out, func(r *pb.BalancerRecord) {
			if b := g.balancers.Get(key); b != nil && b.connected(now) && !b.closedSince.IsZero() && now.Sub(b.closedSince) >= startTimeout {
				r.ClosedSince, r.MissingSince, r.Stopped = cmp.Or(r.ClosedSince, inSeconds(b.closedSince)), 0, false
			}
			closed, closedTCP := r.BlockedPorts, resources.Ranges(nil)
			if at, isKnown := slices.BinarySearchFunc(firewalls, r.Host, func(f *local.HostFirewall, host string) int { return cmp.Compare(f.Host, host) }); isKnown {
				closed, closedTCP = firewalls[at].ClosedPorts, resources.RangesFromProto(firewalls[at].ClosedRanges)
			}
			if r.BlockedPorts = g.blockedPorts(r, closed, closedTCP); r.BlockedPorts == nil {
				r.BlockedSince = 0
			} else {
				r.BlockedSince = cmp.Or(r.BlockedSince, inSeconds(now))
			}
		})
	}
}

// isReplaced reports whether the built-in balancer has replaced a missing HAProxy on the same host, or the reverse.
func (g *Ingress) isReplaced(now time.Time, m *rosterEntry) bool {
	gone := m.record
	if !m.isMissing() {
		return false
	}
	if gone.FollowsEvents {
		return g.hasBuiltinAt(now, gone.Host, gone.HttpPort)
	}
	next := g.roster.Get(gone.Host)
	if next == nil || next.streams == 0 {
		return false
	}
	if gone.Haproxy { // The balancer for HAProxy was restarted, and no longer fetches certificates.
		return gone.Stopped
	}
	return next.record.HttpPort == gone.HttpPort || next.record.HttpPort == 0 && gone.Stopped
}

// blockedPorts returns the closed ports that the clients of a balancer need. closedTCP applies only to the TCP ports of apps, because a
// balancer with unusual ports for HTTP may be behind a proxy on its host.
func (g *Ingress) blockedPorts(b *pb.BalancerRecord, closed []int32, closedTCP resources.Ranges) (blocked []int32) {
	const usualHTTPS = 443
	if listener, _ := netip.ParseAddrPort(b.Name); len(closed)+len(closedTCP) == 0 || listener.Addr().IsLoopback() {
		return nil
	}
	plain, secure := b.HttpPort, cmp.Or(b.HttpsPort, usualHTTPS)
	if b.Haproxy { // The labels of apps decide which port HAProxy needs, so only the loss of both counts.
		if slices.Contains(closed, plain) && slices.Contains(closed, secure) {
			return []int32{plain, secure}
		}
		return nil
	}
	for name, d := range g.domains.All() {
		port := b.HttpsPort
		if d.certificate.source == pb.Domain_NONE {
			port = cmp.Or(d.tcp, plain)
		}
		isClosed := slices.Contains(closed, port) || closedTCP.Has(uint64(d.tcp))
		if !isLocal(name) && isClosed && !slices.Contains(blocked, port) {
			blocked = append(blocked, port)
		}
	}
	slices.Sort(blocked)
	return blocked
}

// IsWebPort reports whether a known balancer serves HTTP or HTTPS at a port.
func (g *Ingress) IsWebPort(port int32) bool {
	for m := range g.roster.Values() {
		if port != 0 && (m.record.HttpPort == port || m.record.HttpsPort == port) {
			return true
		}
	}
	return false
}

// forgetBalancers removes the balancers on a host that have a problem. A balancer that is still running is added again by its next
// request.
func (g *Ingress) forgetBalancers(now time.Time, out *journal.Journal, host string) (found bool) {
	for key, m := range g.roster.All() {
		switch r := m.record; {
		case r.Host != host || r.MissingSince+r.ClosedSince+r.BlockedSince == 0:
			continue
		case m.streams > 0:
			m.update(out, func(r *pb.BalancerRecord) { r.BlockedSince, r.BlockedPorts = 0, nil })
		default:
			g.dismiss(out, key)
		}
		if b := g.balancers.Get(key); b != nil && !b.connected(now) {
			g.balancers.Delete(key)
		}
		found = true
	}
	return found
}

// awaitsBalancer reports whether a balancer that fetches routes has stopped serving so recently that it may only be restarting.
func (g *Ingress) awaitsBalancer(now time.Time) bool {
	for key, m := range g.roster.All() {
		b := g.balancers.Get(key)
		if isAway := b == nil || !b.isServing(now); isAway && !m.record.FollowsEvents && m.record.ClosedSince == 0 && (!m.isMissing() || m.missingFor(now) < restartTime) {
			return true
		}
	}
	return false
}

func (m *rosterEntry) missingFor(now time.Time) time.Duration {
	return time.Duration((inSeconds(now) - m.record.MissingSince) * float64(time.Second))
}

// usesOnlyHAProxy is like HasOnlyHAProxy, but also false while a built-in balancer is missing.
func (g *Ingress) usesOnlyHAProxy(now time.Time) bool {
	for m := range g.roster.Values() {
		if !m.record.Haproxy {
			return false
		}
	}
	return g.HasOnlyHAProxy(now)
}

func inSeconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }
