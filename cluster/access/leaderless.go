package access

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/troupe-project/troupe/messages/calls"
)

// A master that reaches no leader doesn't know the grants. Hosts and services can't have any, so they keep all their
// permissions, and root can repair the cluster. For other principals, the master decides by what it has learned before:
//
//	the cluster       reads                          changes
//	has had a grant   if seen without a grant        no
//	has had none      yes                            only without Services: a grant may have been made since
//	unknown           only without Services          only without Services
//
// Without Services, no group has tasks, and no credential is certain to remain for the repair.

// grantsMemory is what a master knows about the existence of grants.
type grantsMemory struct {
	enforced atomic.Pointer[bool]     // nil: unknown
	limited  atomic.Pointer[[]string] // sorted; see limited.go
	saved    atomic.Bool

	revocations atomic.Pointer[Revocations] // see revocations.go

	mu   sync.Mutex // held during a change
	save func(enforced bool) error
}

func (m *grantsMemory) isEnforced() bool {
	enforced := m.enforced.Load()
	return enforced != nil && *enforced
}

// set records whether the cluster has had a grant. If saving fails, the next call repeats it.
func (m *grantsMemory) set(enforced bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setLocked(enforced)
}

func (m *grantsMemory) setLocked(enforced bool) {
	if former := m.enforced.Swap(&enforced); former == nil || *former != enforced || !m.saved.Load() {
		m.saved.Store(m.save == nil || m.save(enforced) == nil)
	}
}

// Remember lets this master know after a restart whether the cluster has had a grant. saved is the value of the last call
// of save; nil: there was none. save must store the Record. Call Remember before the first request.
func (g *Grants) Remember(saved *bool, save func(enforced bool) error) {
	g.memory.enforced.Store(saved)
	g.memory.saved.Store(saved != nil)
	g.memory.save = save
}

// expectsGrants reports whether this master has recorded grants, and has Services with which root can repair their loss.
func (g *Grants) expectsGrants() bool { return g.memory.isEnforced() && len(g.Services) > 0 }

// learn records whether the registry has grants, and whom they limit. Expected grants stay recorded.
func (g *Grants) learn(table *grantTable) {
	g.keepLimited(table.grantees)
	g.memory.set(table.enforced || g.expectsGrants())
}

// lacksGrants reports whether the registry has lost the expected grants, as after the loss of all logs. The limited users are then
// unknown, so all users are limited until a backup is restored or root makes a grant.
func (g *Grants) lacksGrants(table *grantTable) bool {
	return table != nil && !table.enforced && g.expectsGrants()
}

// AreLost reports whether this master leads, and refuses all users because its registry has lost the grants.
func (g *Grants) AreLost(ctx context.Context) bool {
	if !g.IsEnforced() {
		return false
	}
	table, _ := g.store.Load().table(ctx)
	return g.lacksGrants(table)
}

// IsEnforced reports whether this master knows that the cluster has had a grant, even if it doesn't lead.
func (g *Grants) IsEnforced() bool { return g != nil && g.memory.isEnforced() }

// LearnFromLeader lets a standby find out whether the cluster has had a grant. It never forgets a grant, because a new
// leader denies them until it has read its registry.
func (g *Grants) LearnFromLeader(ask func() (enforced, answered bool)) {
	if g == nil || g.memory.isEnforced() && g.memory.saved.Load() {
		return
	}
	if enforced, answered := ask(); answered {
		g.memory.mu.Lock()
		defer g.memory.mu.Unlock()
		g.memory.setLocked(enforced || g.memory.isEnforced())
	}
}

// acceptsUndecided reports whether a principal whose grants are unknown may read.
func (g *Grants) acceptsUndecided(who Principal) bool {
	switch enforced := g.memory.enforced.Load(); {
	case IsToken(who.Name), g.wasLimited(who.Name):
		return false
	case enforced == nil:
		return len(g.Services) == 0
	case *enforced:
		_, seen := g.unlimited.Load(who.Name)
		return seen && !g.isProvided(who)
	}
	return true
}

// refusesUndecided reports whether a request may change something although the grants of its sender are unknown.
func (g *Grants) refusesUndecided(r *http.Request, rule Rule) bool {
	if g == nil || !Of(r).IsUndecided() || !g.memory.isEnforced() && len(g.Services) == 0 {
		return false
	}
	// Some endpoints of Mesos change something with any method, and some of Troupe's read and change in one realm.
	return rule.Realm == ReadWrite || rule.Realm == Scheduler || !rule.Anybody && !onlyReads(r.Method, "")
}

func refuseUndecided(w http.ResponseWriter, who Principal) {
	if who.undecided == errUnknownToLeader { // Repeating the request wouldn't help.
		respond(w, http.StatusForbidden, who.undecided.Error())
		return
	}
	setCode(w, calls.CodeNoLeader)
	respond(w, http.StatusServiceUnavailable, "No leader elected: "+errUndecided.Error())
}

// setCode is a copy of web.SetCode. Package web imports this package, so it can't be called here.
func setCode(w http.ResponseWriter, code string) {
	if _, enabled := w.Header()[calls.CodeHeader]; enabled {
		w.Header().Set(calls.CodeHeader, code)
	}
}
