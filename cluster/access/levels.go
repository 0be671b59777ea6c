package access

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// levels returns the levels of a principal in the groups of a service. It combines grants and ACLs: the permission to
// change the service is Admin in /, and the one to read from it is Viewer. The error is the reason why a rule or a
// read-only credential prevents all changes.
func (g *Guard) levels(who Principal, to Service) (levels map[string]rights.Level, noChange error) {
	set := rightsOf(g.authorizer(), who, []rights.Action{rights.GetEndpoint, rights.RunTask, rights.TeardownFramework})
	levels = map[string]rights.Level{}
	if who.limits != nil && set.MaySomewhere(rights.GetEndpoint, servicePath(to.Name)) {
		levels = maps.Clone(who.limits.levels)
	}
	if set.CheckService(to.Name) == nil {
		levels["/"] = max(levels["/"], rights.Viewer)
	}
	switch noChange = set.CheckControl(to.Principal); {
	case who.ReadOnly:
		noChange = errors.New("Not Authorized to perform this action: " + who.Name + " may only read")
	case noChange == nil:
		levels["/"] = rights.Admin
	case who.limited:
		noChange = onlyRules(set).CheckControl(to.Principal)
	}
	if noChange != nil {
		for group, level := range levels {
			levels[group] = min(level, rights.Viewer)
		}
	}
	return levels, noChange
}

func servicePath(name string) string { return "/services/" + name }

// onlyRules returns permissions that allow everything that no rule denies.
func onlyRules(set rights.Set) (rules rights.Set) {
	for _, one := range set {
		rules = append(rules, &local.Rights{Action: one.Action, Rules: one.Rules, Otherwise: true})
	}
	return rules
}

// Levels returns the levels of a request's sender by group, for the objects that masters store, such as grants.
func (g *Guard) Levels(r *http.Request) map[string]rights.Level { return g.ownLevels(Of(r)) }

// AdmitsAdmin reports whether the sender of a request is an admin of / who may also use another endpoint. It is for
// endpoints without authentication that show more to these clients.
func (g *Guard) AdmitsAdmin(r *http.Request, endpoint string) bool {
	if g == nil {
		return true
	}
	authenticators := g.closed()
	if len(authenticators) == 0 {
		authenticators = g.Optional
	}
	who, _ := g.identify(authenticators, "", r)
	rule, _ := Find(g.Group, endpoint)
	isEligible := !slices.Contains(g.Disabled, endpoint) && !who.isUndecided() && !who.IsBalancer()
	return isEligible && g.allows(who, rule, endpoint) && g.ownLevels(who)["/"] == rights.Admin
}

func (g *Guard) ownLevels(who Principal) map[string]rights.Level {
	marathon := Service{Name: "marathon"}
	if g != nil && g.Grants != nil && len(g.Grants.Services) > 0 {
		marathon.Principal = g.Grants.Services[0]
	}
	who.ReadOnly = who.ReadOnly || who.Name == "" && g.IsClosed()
	levels, _ := g.levels(who, marathon)
	return levels
}

// highest returns the highest of the levels.
func highest(levels map[string]rights.Level) (most rights.Level) {
	for _, level := range levels {
		most = max(most, level)
	}
	return most
}

// checkLimits returns an error if a principal's levels don't allow an entry point, whatever its objects.
func (g *Guard) checkLimits(who Principal, rule Rule) error {
	if rule.Groups && !rule.Forwards && rule.Realm != Marathon && len(rule.Needs)+len(rule.Within) == 0 && highest(g.ownLevels(who)) == rights.None {
		return who.lacks(rights.Viewer) // Only levels decide here.
	}
	needed := rights.Viewer
	if rule.Realm == Scheduler {
		needed = rights.Deployer
	}
	if !who.limited || rule.Anybody || who.limits.levels["/"] == rights.Admin || rule.Groups && highest(who.limits.levels) >= needed {
		return nil
	}
	actions := slices.Concat(rule.Needs, rule.Within)
	if len(actions) == 0 && (rule.Forwards || rule.Groups) {
		actions = slices.DeleteFunc(Actions(), func(action rights.Action) bool {
			return (!rule.Groups || needed > rights.Viewer) && action == rights.GetEndpoint
		})
	}
	if slices.ContainsFunc(actions, rightsOf(g.authorizer(), who, actions).MayAny) {
		return nil
	}
	if rule.Groups && needed == rights.Deployer && highest(who.limits.levels) > rights.None {
		return errors.New("Not authorized: " + who.Name + " may only read, and frameworks require the level deployer. An admin grants it with `troupe access grant`")
	}
	return who.lacks(rights.Admin)
}

// lacks returns the error for a limited principal that needs a level in all groups.
func (p Principal) lacks(level rights.Level) error {
	if p.ReadsMetrics() && highest(p.Grants()) == rights.None {
		return errors.New("Not authorized: " + p.Name + " only reads metrics")
	}
	if p.limited && highest(p.Grants()) == rights.None {
		return errors.New("Not authorized: " + p.Name + " has no grant. An admin gives one with `troupe access grant " + p.Name + " viewer GROUP`")
	}
	return rights.Levels(nil).Require(level, "/")
}

// IsLimited reports whether only grants and explicit rules of the ACLs allow the principal anything.
func (p Principal) IsLimited() bool { return p.limited }

// isUndecided reports whether a master has refused a valid credential, because it doesn't know the grants.
func (p Principal) isUndecided() bool { return p.undecided != nil }

// Grants returns the levels of a limited principal by group, before the ACLs apply. The caller must not modify them.
func (p Principal) Grants() map[string]rights.Level {
	if p.limits == nil {
		return nil
	}
	return p.limits.levels
}

// watchGrants returns a request that is canceled when its sender loses a grant or is revoked, which ends streams and
// terminals. Call done after the response.
func (g *Guard) watchGrants(r *http.Request) (watched *http.Request, done func()) {
	admitted := Of(r)
	keeps := func(again *http.Request) bool { return g.keepsGrants(again, admitted) }
	if secret := g.revocableSecret(admitted); secret != nil {
		keeps = func(*http.Request) bool { return bytes.Equal(secret, g.Grants.Credentials.secret(admitted.Name)) }
	} else if admitted.Name == "" || admitted.masters == nil && (g.Grants == nil || g.Grants.isSystem(admitted.Name) && !admitted.limited) {
		return r, func() {}
	}
	// A hijacked connection can outlast the context of its request: the server cancels it when the client stops sending.
	granted, revoke := context.WithCancel(context.Background())
	ctx, cancel := context.WithCancel(context.WithValue(r.Context(), grantedKey{}, granted))
	watcher := time.AfterFunc(recheckInterval, func() {
		for again := r.WithContext(granted); keeps(again); {
			if !sleep.UntilNext(granted, recheckInterval) {
				return
			}
		}
		revoke()
		cancel()
	})
	return r.WithContext(ctx), func() { watcher.Stop(); revoke(); cancel() }
}

// revocableSecret returns the secret of a host or a client at a master, which a revocation changes; nil for other
// principals.
func (g *Guard) revocableSecret(who Principal) []byte {
	if g.Grants == nil || who.secretless || !g.Grants.Credentials.isAdded(who.Name) {
		return nil
	}
	return g.Grants.Credentials.secret(who.Name)
}

type grantedKey struct{}

// OnRevocation calls end if the sender of a request loses a grant, for handlers that have hijacked their connection. Call
// stop before the handler returns.
func OnRevocation(r *http.Request, end func()) (stop func() bool) {
	granted, watched := r.Context().Value(grantedKey{}).(context.Context)
	if !watched {
		granted = context.Background()
	}
	return context.AfterFunc(granted, end)
}

// keepsGrants reports whether a principal still has all levels that it had at the beginning of a request.
func (g *Guard) keepsGrants(r *http.Request, admitted Principal) bool {
	var now Principal
	var err error
	if admitted.masters != nil {
		now, err = admitted.masters.Authenticate(r)
	} else {
		now, err = g.Grants.limit(r, admitted)
	}
	switch {
	case err != nil:
		return !admitted.limited && !errors.Is(err, errUnproved)
	case !now.limited:
		return true
	case !admitted.limited:
		return now.limits.levels["/"] == rights.Admin
	}
	for group, user := range admitted.HostUsers() {
		if now.HostUsers()[group] != user {
			return false
		}
	}
	return includes(now.limits.levels, admitted.limits.levels)
}

// includes reports whether the first levels allow everything that the second ones do.
func includes(now, before map[string]rights.Level) bool {
	has := rights.Levels(now)
	for group, level := range before {
		if has.Level(group) < level {
			return false
		}
	}
	return true
}
