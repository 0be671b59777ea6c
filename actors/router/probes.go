package router

import (
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// A router only probes related hosts, whose members can exchange packets with its own. Each round probes:
//
//   - the hosts on which a decision depends; see peer.isWatched
//   - the hosts that haven't answered their last probe, until they count as failed
//   - one of the failed hosts, in turn
//   - the host of one instance that may have been given up; see unlistedMember
//   - every rotationRounds, one of all hosts, in turn, which finds a blocked tunnel before it is needed. This pauses while more than
//     fewPeers hosts don't answer: WireGuard repeats its handshake with each of them, which would keep an overloaded cluster busy.

const (
	probeInterval = time.Second
	// maxMisses is the number of unanswered probes after which a host has failed.
	maxMisses = 3
	// rotationRounds is high because a probe of an unused host also costs a handshake and a keepalive of WireGuard.
	rotationRounds = 10
	// useRounds is how long a host stays in use after repeated traffic. A single exchange costs only one probe.
	useRounds = 10
	// unlistedRounds is the time in which the agent of an instance without an endpoint usually begins to stop it.
	unlistedRounds = 5
	// fewPeers is the number of related hosts up to which each round probes all of them.
	fewPeers = 4
)

// probes is the state of probing other hosts.
type probes struct {
	// peers contains the related hosts by the address of their routers. order has these addresses, beginning after this host, so that
	// routers probe different hosts at a time. outdated means that the table has changed since both were derived.
	peers    map[string]*peer
	order    []string
	outdated bool
	// databases contains the members of each database by its service.
	databases map[string][]*routing.Member
	unlisted  []unlistedMember // the oldest first
	// traffic is the kernel's report for the next round.
	traffic *local.TrafficSeen

	round int
	// returned means that a failed host has answered since the last round. The other failed ones may be back, too.
	returned   bool
	probeTimer actors.Timer
}

type peer struct {
	agentID string
	// small and large count the rounds that have probed the host since its last answer of any size, and of the full MTU. The latest probe
	// can still be answered.
	small, large int
	// usedIn is the last round in which this host was its client, and usedUntil the last one in which it counts as in use.
	usedIn, usedUntil int
	// contacted means that there has been a connection in either direction.
	contacted bool
	// hasDatabase means that it has a member of a database.
	hasDatabase bool
}

// unlistedMember has lost its endpoint in a round. If its agent doesn't stop it, it may have been given up with its host, and its idle
// connections must be reset. One probe decides that. Probing until it has stopped would connect all pairs of hosts in a rollout.
type unlistedMember struct {
	address string
	round   int
}

func (p *peer) isSilent() bool  { return p.small > maxMisses }
func (p *peer) hasFailed() bool { return p.large > maxMisses }

// isWatched reports whether a failure of the host must be noticed at once. That also applies without traffic to the members of a database,
// whose names and primary depend on it.
func (p *peer) isWatched(round int) bool { return round <= p.usedUntil || p.hasDatabase }

func isDatabase(service *routing.Service) bool {
	return service.GetHostname() != "" || service.GetExclusive()
}

// updateProbes follows a change of the table.
func (r *Router) updateProbes(ctx actors.Context, touched routing.Touched) {
	removed := slices.DeleteFunc(touched.Endpoints, func(instance string) bool { return r.table.Endpoints[instance] != nil })
	for _, id := range touched.Targets {
		if delete(r.databases, id); isDatabase(r.table.Services[id]) {
			r.databases[id] = r.table.MembersOf(id)
		} else if len(removed) > 0 {
			for _, member := range r.table.MembersOf(id) {
				if _, found := slices.BinarySearch(removed, member.Instance); found && member.AgentId != r.agentID {
					r.unlisted = append(r.unlisted, unlistedMember{member.Address, r.round})
				}
			}
		}
	}
	if r.outdated = true; r.probeTimer == 0 && len(r.table.Hosts) > 1 {
		// Routers start together, and two hosts that begin a handshake with each other at the same time both fail.
		const phaseStep = 37 * time.Millisecond
		position, _ := r.table.Hosts.Index(r.agentID)
		r.probeTimer = ctx.After(probeInterval+time.Duration(position)*phaseStep%probeInterval, &local.ProbesDue{})
	}
}

// reviewPeers derives the peers from the table.
func (r *Router) reviewPeers() {
	former, related := r.peers, r.classes.relatedHosts()
	r.peers, r.order, r.outdated = make(map[string]*peer, len(related)), nil, false
	own, _ := slices.BinarySearch(related, r.agentID)
	for _, id := range slices.Concat(related[own:], related[:own]) {
		address := routerAddress(r.table.Hosts.Get(id))
		if id == r.agentID || address == "" {
			continue
		}
		p := former[address]
		if p == nil || p.agentID != id {
			p = &peer{agentID: id}
		}
		p.hasDatabase = false
		r.peers[address], r.order = p, append(r.order, address)
	}
	for _, members := range r.databases { // any order: it only sets flags
		for _, member := range members {
			if p := r.peerOf(member); p != nil {
				p.hasDatabase = true
			}
		}
	}
}

// peerOf returns the host of a member; nil unless the member is related.
func (r *Router) peerOf(member *routing.Member) *peer {
	if member == nil || !r.classes.isRelated(member.Address) {
		return nil
	}
	return r.peers[routerAddress(r.table.Hosts.Get(member.AgentId))]
}

// takeUnlisted returns the host of the next unlisted member that is due for its probe; nil if there is none.
func (r *Router) takeUnlisted() *peer {
	for len(r.unlisted) > 0 && r.round > r.unlisted[0].round+unlistedRounds {
		member := r.table.Members[r.unlisted[0].address]
		r.unlisted = r.unlisted[1:]
		if p := r.peerOf(member); p != nil && p.contacted && p.small == 0 && !member.Withdrawn && r.table.Endpoints[member.Instance] == nil {
			return p
		}
	}
	return nil
}

// noteTraffic marks the peers in the kernel's report.
func (s *probes) noteTraffic() {
	for _, address := range s.traffic.GetServers() {
		if p := s.peers[address]; p != nil && p.usedIn != s.round {
			if p.usedUntil = s.round; p.usedIn > 0 && s.round-p.usedIn <= useRounds {
				p.usedUntil += useRounds
			}
			p.contacted, p.usedIn = true, s.round
		}
	}
	for _, address := range s.traffic.GetContacts() {
		if p := s.peers[address]; p != nil {
			p.contacted = true
		}
	}
	s.traffic = nil
}

// duePeers returns the addresses to probe in this round.
func (s *probes) duePeers(unlisted *peer) (due []string) {
	var failed []string
	unanswered := 0
	for _, address := range s.order {
		if s.peers[address].isSilent() {
			unanswered++
		}
	}
	for n, address := range s.order {
		hasTurn := len(s.order) <= fewPeers || unanswered <= fewPeers && s.round%(rotationRounds*len(s.order)) == rotationRounds*n
		switch p := s.peers[address]; {
		case hasTurn || p.isWatched(s.round) || p == unlisted:
			due = append(due, address)
		case p.hasFailed() && !s.returned:
			failed = append(failed, address)
		case p.large > 0:
			due = append(due, address)
		}
	}
	if len(failed) > 0 {
		due = append(due, failed[s.round%len(failed)])
	}
	return due
}

// probe evaluates the previous round of probes and starts the next one.
func (r *Router) probe(ctx actors.Context) {
	if r.round++; r.outdated {
		r.reviewPeers()
	}
	r.noteTraffic()
	request := &local.ProbeHosts{}
	for _, address := range r.duePeers(r.takeUnlisted()) {
		// The answer to a large probe shows that all is well. Without it, a small one tells a silent host from a small MTU.
		p := r.peers[address]
		if !p.isSilent() {
			request.Addresses = append(request.Addresses, address)
		}
		if p.large > 0 {
			request.Small = append(request.Small, address)
		}
		p.small, p.large = min(p.small, maxMisses)+1, min(p.large, maxMisses)+1
	}
	if r.returned = false; len(request.Addresses)+len(request.Small) > 0 {
		ctx.Send(r.kernel, request)
	}
	r.skipFailedHosts(ctx)
	if r.probeTimer = 0; len(r.table.Hosts) > 1 {
		r.probeTimer = ctx.After(probeInterval, &local.ProbesDue{})
	}
}

func (r *Router) probeAnswered(ctx actors.Context, msg *local.ProbeAnswered) {
	p := r.peers[msg.Address]
	if p == nil {
		return
	}
	changed := p.isSilent() || msg.Large && p.hasFailed()
	// The host is back. Its large probes get a new chance, so that they aren't reported just before their answer.
	if msg.Large || p.isSilent() {
		p.large = 0
	}
	if p.small = 0; changed {
		r.returned = true
		r.skipFailedHosts(ctx)
	}
}

// skipFailedHosts updates the targets of the services on hosts that have failed or returned, and the report.
func (r *Router) skipFailedHosts(ctx actors.Context) {
	former := r.skipped
	r.skipped = map[string]bool{}
	for _, p := range r.peers { // any order: it fills a set
		if p.isSilent() {
			r.skipped[p.agentID] = true
		}
	}
	var services []string
	for _, id := range slices.Concat(slices.Sorted(maps.Keys(former)), slices.Sorted(maps.Keys(r.skipped))) {
		if former[id] != r.skipped[id] {
			for _, member := range r.table.MembersOn(id) {
				services = append(services, r.table.ServicesOf(member)...)
			}
		}
	}
	slices.Sort(services)
	change := &local.ChangeKernel{}
	if r.updateTargets(change, slices.Compact(services)); len(change.Services)+len(change.LostMembers) > 0 {
		ctx.Send(r.kernel, change)
	}
	r.report(ctx)
}

// report sends the report to the agent if it has changed. The first one asks for the table.
func (r *Router) report(ctx actors.Context) {
	if r.host == nil {
		return
	}
	report := proto.CloneOf(r.host)
	for _, p := range r.peers { // any order: the result is sorted
		if p.hasFailed() {
			report.FailedProbes = append(report.FailedProbes, &routing.FailedProbe{AgentId: p.agentID, OnlyLarge: p.small < maxMisses})
		}
	}
	slices.SortFunc(report.FailedProbes, func(a, b *routing.FailedProbe) int { return strings.Compare(a.AgentId, b.AgentId) })
	if r.reported == nil || !proto.Equal(report, r.reported) {
		ctx.Send(r.agent, &local.RouterChanged{Report: report, NeedsTable: r.reported == nil})
		r.reported = report
	}
}
