package access

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// Grants finds the levels of principals in groups. Only masters have it: other daemons get the result from the leading
// master, so there is one decision point.
//
// Until the first grant, no principal is limited. From then on, tokens, users of the identity provider and principals
// that ever had a grant are limited: where no rule of the ACLs matches, they have only the permissions of their levels.
type Grants struct {
	// Credentials are those of the master; nil: it has none.
	Credentials *Credentials
	// Services are the principals of the frameworks that run the tasks of groups.
	Services []string
	// Provider means that users log in at an identity provider.
	Provider bool
	// Leader decides while this master doesn't lead.
	Leader Masters

	store atomic.Pointer[Store]
	// memory and unlimited contain what this master has learned, for times without a leading master.
	memory    grantsMemory
	unlimited sync.Map // names of principals
}

// Lead makes the store of a term the source of all decisions; nil: the term has ended. Call it before the store is used.
func (g *Grants) Lead(store *Store) {
	if g == nil {
		return
	}
	if store != nil {
		store.learned, store.memory = g.learn, &g.memory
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
}

// errUndecided means that the grants of a principal are unknown.
var errUndecided = errors.New("permissions can't be checked while no master leads; try again in a moment, or use the credential of a host or a service")

var errUnknownToLeader = errors.New("permissions can't be checked, because the leading master doesn't accept this credential; give all masters the same credentials")

// isSystem reports whether a principal belongs to a host or a service. These are never limited.
func (g *Grants) isSystem(name string) bool {
	if g == nil {
		return false
	}
	return slices.Contains(g.Services, name) || g.Credentials.isAdded(name)
}

// isUser reports whether a principal is authenticated, and is neither a host nor a service.
func (g *Grants) isUser(who Principal) bool {
	return who.Name != "" && (who.secretless || !g.isSystem(who.Name))
}

// standbyTimeout is how long a standby master waits for the decision of the leader.
const standbyTimeout = time.Second

// limit returns a principal that this master has authenticated, with its current grants.
func (g *Grants) limit(r *http.Request, who Principal) (Principal, error) {
	if g == nil || !g.isUser(who) {
		return who, nil
	}
	if table, err := g.store.Load().table(r.Context()); err == nil {
		return g.remember(g.limitBy(table, who)), nil
	}
	decided, err := g.Leader.authenticate(r, standbyTimeout)
	if err == nil && decided.Name == who.Name {
		if g.remember(decided).limited {
			return decided, nil
		}
		return who, nil
	}
	if who.undecided = errUndecided; errors.Is(err, errUnproved) {
		who.undecided = errUnknownToLeader
	}
	if !g.acceptsUndecided(who) {
		return Principal{}, who.undecided
	}
	return who, nil
}

func (g *Grants) remember(who Principal) Principal {
	if who.limited {
		g.memory.set(true)
		g.unlimited.Delete(who.Name)
	} else if !who.secretless {
		g.unlimited.LoadOrStore(who.Name, true)
	}
	return who
}

func (g *Grants) isProvided(who Principal) bool { return g.Provider && who.secretless }

func (g *Grants) limitBy(table *grantTable, who Principal) Principal {
	own := table.grantees[who.Name]
	isRecorded := g.isUser(who) && (g.lacksGrants(table) || g.wasLimited(who.Name))
	who.limited, who.limits = isRecorded || table.enforced && (own != nil || IsToken(who.Name) || g.isProvided(who)), nil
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
		return g.remember(g.limitBy(table, who))
	}
	// The recovery of the registry can end before the master handles the message. A refused node connects again.
	if g.memory.isEnforced() && !g.acceptsUndecided(who) {
		who.limited, who.limits = true, &limits{}
	}
	return who
}

func (l *limits) add(grantee *local.Grantee) {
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
