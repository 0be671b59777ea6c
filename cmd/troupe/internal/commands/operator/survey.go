package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
)

// surveyed is the state of one master with a built-in quorum, according to itself. Masters of different clusters have
// different leaders.
type surveyed struct {
	address string
	shown   *local.QuorumShown // nil if it didn't answer or has no quorum
	missing bool               // it didn't answer
	err     error              // why shown is nil
}

// surveyTimeout is the timeout for each master, so that a failed one doesn't delay the result.
const surveyTimeout = 2 * time.Second

// survey queries all listed masters, and those that they mention.
func survey(ctx context.Context, listed []cli.Endpoint) []surveyed {
	var all []surveyed
	for len(listed) > 0 {
		found := make([]surveyed, len(listed))
		var asked sync.WaitGroup
		for i, master := range listed {
			asked.Go(func() { found[i] = ownView(ctx, master) })
		}
		asked.Wait()
		all = append(all, found...)
		var named []cli.Endpoint
		for _, one := range found {
			for _, member := range one.shown.GetMembers() {
				known := func(s surveyed) bool { return s.address == member.Address }
				next := func(e cli.Endpoint) bool { return e.Address == member.Address }
				if !slices.ContainsFunc(all, known) && !slices.ContainsFunc(named, next) {
					named = append(named, cli.Endpoint{Access: listed[0].Access, Address: member.Address})
				}
			}
		}
		listed = named
	}
	return all
}

func ownView(ctx context.Context, master cli.Endpoint) surveyed {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	shown := &local.QuorumShown{}
	if err := master.Get(ctx, "/quorum", shown); err != nil {
		_, answered := errors.AsType[*cli.HTTPError](err)
		return surveyed{address: master.Address, missing: !answered, err: err}
	}
	return surveyed{address: master.Address, shown: shown}
}

// leads reports whether the master considers itself the leader.
func (s surveyed) leads() bool {
	return slices.ContainsFunc(s.shown.GetMembers(), func(m *local.QuorumMember) bool { return m.Leading && m.Address == s.address })
}

// quorumTroubles returns problems that the queried master doesn't know: between masters, or of one that can't participate.
func quorumTroubles(all []surveyed, known []*trouble.Trouble) (found []*trouble.Trouble) {
	var leaders []string
	for _, one := range all {
		if one.leads() {
			leaders = append(leaders, fmt.Sprintf("%s (cluster %s)", one.address, one.shown.Id))
		}
	}
	if len(leaders) > 1 {
		found = append(found, &trouble.Trouble{
			Kind: "two_clusters", Severity: trouble.Severity_CRITICAL,
			Text: "masters of different clusters lead: " + strings.Join(leaders, " and ") + ". Stop the masters of the cluster that isn't needed",
			Next: "troupe masters"})
	}
	severity := trouble.Severity_WARNING
	if len(leaders) == 0 {
		severity = trouble.Severity_CRITICAL
	}
	byReason := map[string][]string{}
	var reasons []string
	for _, one := range all {
		reason := cmp.Or(one.shown.GetWaiting(), one.shown.GetProblem())
		host, _, _ := net.SplitHostPort(one.address)
		if reason == "" || slices.ContainsFunc(known, func(t *trouble.Trouble) bool {
			return t.Kind == trouble.KindMasterOutside && slices.Contains(t.Hosts, host)
		}) {
			continue
		}
		if byReason[reason] == nil {
			reasons = append(reasons, reason)
		}
		byReason[reason] = append(byReason[reason], one.address)
	}
	for _, reason := range reasons {
		masters := byReason[reason]
		outside := trouble.MasterOutside(masters[0], reason, severity)
		if len(masters) > 1 { // They wait for the same.
			outside.Affected, outside.AffectedCount = masters, uint32(len(masters))
		}
		found = append(found, outside)
	}
	return found
}
