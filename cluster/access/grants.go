package access

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// Grants finds the levels of principals in groups. Only masters have it: other daemons get the result from the leading
// master, so there is one decision point.
//
// All principals except hosts, Services and Admins are users. Users are limited: where no rule of the ACLs matches, they have only the
// permissions of their levels. A master that reaches no leader doesn't know the levels, and refuses users.
type Grants struct {
	// Credentials are those of the master; nil: it has none.
	Credentials *Credentials
	// Services are the principals of the frameworks that run the tasks of groups.
	Services []string
	// Admins are further principals that need no grant. Tokens and users of the identity provider can't be among them.
	Admins []string
	// Permissive means that a credential needs no grant, as in Mesos. One that has ever had a grant is still limited.
	Permissive bool
	// Provider means that users log in at an identity provider.
	Provider bool
	// Leader decides while this master doesn't lead.
	Leader Masters

	store  atomic.Pointer[Store]
	memory grantsMemory
}

// Lead makes the store of a term the source of all decisions; nil: the term has ended. Call it before the store is used.
func (g *Grants) Lead(store *Store) {
	if g == nil {
		return
	}
	if store != nil {
		store.memory = &g.memory
	}
	g.store.Store(store)
}

// IsGranted reports whether a grant names a group, one of its subgroups, or a parent other than /. Only the leading master knows that.
func (g *Grants) IsGranted(ctx context.Context, group string) (bool, error) {
	table, err := g.store.Load().table(ctx)
	if err != nil {
		return false, err
	}
	for _, grantee := range table.grantees {
		for _, grant := range grantee.Grants {
			if strings.HasPrefix(grant.Group+"/", group+"/") || strings.HasPrefix(group, grant.Group+"/") {
				return true, nil
			}
		}
	}
	return false, nil
}

// limits are the grants of a limited principal.
type limits struct {
	levels   map[string]rights.Level // by group
	users    map[string]string       // by group
	services []string
	metrics  bool // see Principal.ReadsMetrics
}

// errUndecided means that the grants of a principal are unknown.
var errUndecided = errors.New("permissions can't be checked while no master leads; try again in a moment, or use the credential of a host or a service")

var errUnknownToLeader = errors.New("permissions can't be checked, because the leading master doesn't accept this credential; give all masters the same credentials")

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

// isSystem reports whether a principal is a host, a service or one of Admins. These are never limited.
func (g *Grants) isSystem(name string) bool {
	if g == nil {
		return false
	}
	return slices.Contains(g.Services, name) || slices.Contains(g.Admins, name) || g.Credentials.isAdded(name)
}

// isUser reports whether a principal is authenticated, and can have grants.
func (g *Grants) isUser(who Principal) bool {
	return who.Name != "" && (who.secretless || IsToken(who.Name) || !g.isSystem(who.Name))
}

// isExempt reports whether Permissive applies to a user, unless the registry has an entry for it.
func (g *Grants) isExempt(who Principal) bool {
	isProvided := g.Provider && who.secretless
	return g.Permissive && !isProvided && !IsToken(who.Name) && !slices.Contains(g.memory.limited, who.Name)
}

// standbyTimeout is how long a standby master waits for the decision of the leader.
const standbyTimeout = time.Second

// limit returns a principal that this master has authenticated, with its current grants.
func (g *Grants) limit(r *http.Request, who Principal) (Principal, error) {
	if g == nil || !g.isUser(who) {
		return who, nil
	}
	store := g.store.Load()
	if table, err := store.table(r.Context()); err == nil && who.taskSecret != "" {
		return store.limitTask(r.Context(), who, g.Services), nil
	} else if err == nil {
		return g.limitBy(table, who), nil
	}
	decided, err := g.Leader.authenticate(r, standbyTimeout)
	switch isDecided := err == nil && decided.Name == who.Name; {
	case isDecided && decided.limited:
		return decided, nil
	case isDecided, g.isExempt(who):
		return who, nil
	case errors.Is(err, errUnproved):
		return Principal{}, errUnknownToLeader
	}
	return Principal{}, errUndecided
}

func (g *Grants) limitBy(table *grantTable, who Principal) Principal {
	own := table.grantees[who.Name]
	who.limited, who.limits = g.isUser(who) && (own != nil || !g.isExempt(who)), nil
	if !who.limited {
		return who
	}
	who.limits = &limits{levels: map[string]rights.Level{}, users: map[string]string{}, services: g.Services}
	if IsToken(who.Name) && !isValid(own.GetToken(), who.token) {
		return who
	}
	who.limits.add(own)
	for _, group := range who.Groups {
		who.limits.add(table.grantees[groupPrefix+group])
	}
	return who
}

// ofNode returns the principal of an agent or a framework. Only credentials can belong to users.
func (g *Grants) ofNode(name string) Principal {
	who := Principal{Name: name}
	if g == nil || g.Credentials.secret(name) == nil || g.isSystem(name) {
		return who
	}
	table, err := g.store.Load().table(context.Background())
	if err == nil {
		return g.limitBy(table, who)
	}
	// The recovery of the registry can end before the master handles the message. A refused node connects again.
	if !g.isExempt(who) {
		who.limited, who.limits = true, &limits{}
	}
	return who
}

func (l *limits) add(grantee *local.Grantee) {
	l.metrics = l.metrics || grantee.GetToken().GetMetrics()
	for _, grant := range grantee.GetGrants() {
		level, _ := rights.ParseLevel(grant.GetLevel()) // A level of a later version allows nothing.
		l.levels[grant.GetGroup()] = max(l.levels[grant.GetGroup()], level)
		if grant.GetUser() != "" {
			l.users[grant.GetGroup()] = grant.GetUser()
		}
	}
}

// apply replaces the default of the ACLs for an action by the grants. acls is nil if there are none.
func (l *limits) apply(action rights.Action, acls *local.Rights) *local.Rights {
	one := &local.Rights{Action: action.ACL, Rules: acls.GetRules(), Otherwise: l.levels["/"] == rights.Admin}
	if one.Otherwise || action.Level() == rights.Admin {
		return one
	}
	for _, group := range slices.Sorted(maps.Keys(l.levels)) {
		if l.levels[group] >= action.Level() {
			one.Groups = append(one.Groups, group)
		}
	}
	switch {
	case action == rights.ViewFramework:
		one.Services = l.services
	case action == rights.GetEndpoint && l.levels["/"] >= rights.Viewer: // The metrics contain the names of all roles.
		one.Rules = append(slices.Clip(one.Rules), &local.Rights_Rule{Objects: []string{"/metrics/snapshot"}, Allowed: true})
	}
	return one
}
