package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/api/internal/services"
	"github.com/troupe-project/troupe/cluster/internal/lookup"
	"github.com/troupe-project/troupe/messages/trouble"
)

// lookupTimeout keeps a busy actor from delaying a request for metrics, which include the number of problems.
const lookupTimeout = time.Second

// lookups contains the problems for which the master asks its actor or the registrar.
type lookups struct{ network, secrets, tokens, unprotected lookup.Problems }

func (l *lookups) areKnown() bool {
	return !slices.ContainsFunc([]*lookup.Problems{&l.network, &l.secrets, &l.tokens, &l.unprotected}, (*lookup.Problems).AreUnknown)
}

// ownTroubles returns the problems that this master's node and its parts have found.
func (m *Master) ownTroubles() (all []*trouble.Trouble) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	if m.config.Troubles != nil {
		all = m.config.Troubles()
	}
	all = slices.Concat(all, m.alerts.FailingReceivers(), m.snapshots.Troubles(), m.lookups.network.Refresh(ctx, m.networkTroubles), m.firewallTroubles(),
		m.lookups.secrets.Refresh(ctx, m.secrets.Missing), m.lookups.tokens.Refresh(ctx, m.grants.ExpiringTokens))
	if m.config.Members != nil && m.config.Services != nil {
		all = append(all, services.WithoutStandby(m.services.Find(nil), m.config.Services.All(), m.config.Members(), time.Now(), m.hostLabel)...)
	}
	return all
}

// hostLabel returns a hostname for messages, with the name in its host's record.
func (m *Master) hostLabel(hostname string) string {
	if name := m.hostName(hostname); name != hostname {
		return name + " (" + hostname + ")"
	}
	return hostname
}

// hostName returns the name in a host's record, or else the hostname.
func (m *Master) hostName(hostname string) string {
	if m.config.JoinedAt == nil {
		return hostname
	}
	return cmp.Or(m.config.JoinedAt(hostname), hostname)
}
