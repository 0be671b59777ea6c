package access

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/local"
)

// A credential without an entry in the registry has all permissions, and the restore of an older backup removes entries. Each master
// therefore records the limited credentials on its own disk. The set only grows: standbys exchange it with the leader, which
// returns the missing entries to the registry, without grants.

// LimitedPath is the endpoint at which standbys exchange the limited credentials with the leader.
const LimitedPath = "/access/limited"

// Limited returns the sorted names of the credentials that have had a grant. The caller must not modify them.
func (g *Grants) Limited() []string {
	if names := g.memory.limited.Load(); names != nil {
		return *names
	}
	return []string{}
}

func (g *Grants) wasLimited(name string) bool {
	_, found := slices.BinarySearch(g.Limited(), name)
	return found
}

// keepLimited records that principals have had a grant. It omits those that are limited without a record, such as tokens.
func (g *Grants) keepLimited(grantees map[string]*local.Grantee) {
	g.AddLimited(slices.DeleteFunc(slices.Collect(maps.Keys(grantees)), func(name string) bool {
		return IsToken(name) || strings.HasPrefix(name, groupPrefix) || g.Provider && g.Credentials.secret(name) == nil
	}))
}

// AddLimited adds names to the record. It also repeats a save that has failed.
func (g *Grants) AddLimited(names []string) {
	names = slices.DeleteFunc(slices.Clone(names), g.wasLimited)
	m := &g.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(names) > 0 {
		m.limited.Store(new(slices.Compact(slices.Sorted(slices.Values(slices.Concat(g.Limited(), names))))))
		m.saved.Store(false)
		m.setLocked(true)
	} else if enforced := m.enforced.Load(); enforced != nil {
		m.setLocked(*enforced)
	}
}

// SynchronizeLimited merges this master's record with the registry if it leads, and otherwise with the record of the leader.
func (g *Grants) SynchronizeLimited(ctx context.Context) error {
	if !g.IsEnforced() {
		return nil
	}
	store := g.store.Load()
	if store == nil {
		leader, found := g.LeaderAsService()
		if !found {
			return nil
		}
		return errors.Join(g.exchangeLimited(ctx, leader), g.exchangeRevocations(ctx, leader))
	}
	table, err := store.table(ctx)
	if err != nil || !table.enforced { // An entry would hide that all grants are lost.
		return err
	}
	return store.update(ctx, false, func(grantees map[string]*local.Grantee) error {
		g.keepLimited(grantees) // A principal can get its credential after its grant.
		missing := slices.DeleteFunc(slices.Clone(g.Limited()), func(name string) bool { return grantees[name] != nil || g.isSystem(name) })
		for _, name := range missing[:min(len(missing), limitedPerWrite)] {
			grantees[name] = &local.Grantee{Principal: name}
		}
		return nil
	})
}

// limitedPerWrite keeps a change below largestWrite. The next synchronization continues it.
const limitedPerWrite = 300

// LeaderAsService returns the client of a standby for the leader. It authenticates as a service, because masters have no principal of their own.
func (g *Grants) LeaderAsService() (leader rest.Client, found bool) {
	if g == nil || g.Leader.Leader == nil {
		return leader, false
	}
	for _, name := range g.Services {
		if secret := g.Credentials.secret(name); secret != nil {
			proof := &http.Request{Header: http.Header{}}
			proof.SetBasicAuth(name, string(secret))
			return rest.Client{HTTP: g.Leader.Client, Leader: g.Leader.Leader, Header: proof.Header}, true
		}
	}
	return leader, false
}

func (g *Grants) exchangeLimited(ctx context.Context, leader rest.Client) error {
	var known []string
	if _, err := leader.Call(ctx, http.MethodGet, LimitedPath, nil, &known); err != nil {
		return err
	}
	g.AddLimited(known)
	if len(g.Limited()) == len(known) {
		return nil
	}
	_, err := leader.Call(ctx, http.MethodPost, LimitedPath, g.Limited(), nil)
	return err
}
