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

const (
	probeInterval = time.Second
	// maxMisses is the number of unanswered probes after which a host has failed.
	maxMisses = 3
)

// probes counts the probes of each size that were sent to a host since its last answer. The latest can still be answered.
type probes struct {
	agentID      string
	small, large int
}

// probe evaluates the previous round of probes and starts the next one.
func (r *Router) probe(ctx actors.Context) {
	former, round := r.probed, &local.ProbeHosts{}
	r.probed = map[string]*probes{}
	for _, id := range r.classes.relatedHosts() {
		address := routerAddress(r.table.Hosts[id])
		if id == r.agentID || address == "" {
			continue
		}
		next := &probes{agentID: id, small: 1, large: 1}
		if p := former[address]; p != nil && p.agentID == id {
			next.small, next.large = min(p.small, maxMisses)+1, min(p.large, maxMisses)+1
		}
		r.probed[address], round.Addresses = next, append(round.Addresses, address)
	}
	if len(round.Addresses) > 0 {
		ctx.Send(r.kernel, round)
	}
	r.skipFailedHosts(ctx)
	if r.probeTimer = 0; len(r.table.Hosts) > 1 {
		r.probeTimer = ctx.After(probeInterval, &local.ProbesDue{})
	}
}

func (r *Router) probeAnswered(ctx actors.Context, msg *local.ProbeAnswered) {
	p := r.probed[msg.Address]
	if p == nil {
		return
	}
	changed := p.small > maxMisses || msg.Large && p.large > maxMisses
	// The host is back. Its large probes get a new chance, so that they aren't reported just before their answer.
	if msg.Large || p.small > maxMisses {
		p.large = 0
	}
	if p.small = 0; changed {
		r.skipFailedHosts(ctx)
	}
}

// skipFailedHosts updates the targets of the services on hosts that have failed or returned, and the report.
func (r *Router) skipFailedHosts(ctx actors.Context) {
	former := r.skipped
	r.skipped = map[string]bool{}
	for _, p := range r.probed { // any order: it fills a set
		if p.small > maxMisses {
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
	for _, p := range r.probed { // any order: the result is sorted
		if p.small > maxMisses || p.large > maxMisses {
			report.FailedProbes = append(report.FailedProbes, &routing.FailedProbe{AgentId: p.agentID, OnlyLarge: p.small < maxMisses})
		}
	}
	slices.SortFunc(report.FailedProbes, func(a, b *routing.FailedProbe) int { return strings.Compare(a.AgentId, b.AgentId) })
	if r.reported == nil || !proto.Equal(report, r.reported) {
		ctx.Send(r.agent, &local.RouterChanged{Report: report, NeedsTable: r.reported == nil})
		r.reported = report
	}
}
