package access

import (
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// Limits of the stored entries.
const (
	mostGrantees = 10_000 // including tokens, and users whose grants were revoked
	mostTokens   = 1_000
	// mostGrantsEach limits the grants of a principal in each top-level group, and the number of these groups. The grants
	// must fit into the header of a request to a service.
	mostGrantsEach = 100
)

// Limits of a top-level group, which apply to its admins. They leave room for the other groups.
const (
	mostGranteesOfGroup = 1_000
	mostTokensOfGroup   = 100
	mostGrantsOfGroup   = 5_000
	// mostRevoked is the number of users or tokens without grants, which count for no group, beyond which more are removed.
	mostRevoked = 100
)

// mostRequests limits the concurrent requests of a limited principal at one daemon, including streams and terminals.
const mostRequests = 200

func topLevel(group string) string { return "/" + appid.TopLevel(group) }

// checkGrantsEach returns an error if a principal has too many grants after it got one for a group. Each top-level group has
// its own limit, so that its admins can't use up the grants of the others.
func (e *editor) checkGrantsEach(grantee *local.Grantee, group string) error {
	counts := map[string]int{}
	for _, grant := range grantee.Grants {
		counts[topLevel(grant.Group)]++
	}
	if len(counts) > mostGrantsEach {
		return invalid("%s would have more than %d grants in different top-level groups; give it one for /", grantee.Principal, mostGrantsEach)
	}
	if counts[topLevel(group)] > mostGrantsEach {
		return invalid("%s would have more than %d grants in %s; give it one for a group above them", grantee.Principal, mostGrantsEach, topLevel(group))
	}
	for _, share := range e.caller.Shares(rights.Admin, group) {
		if limit := share.Limit(mostGrantsEach); grantsIn(share, grantee) > limit {
			return invalid("%s would have more than %d grants in %s; give it one for a group above them", grantee.Principal, limit, share.Group)
		}
		if !slices.Contains(e.grown, share) {
			e.grown = append(e.grown, share)
		}
	}
	return nil
}

func grantsIn(share rights.Share, grantee *local.Grantee) (n int) {
	for _, grant := range grantee.Grants {
		if share.Contains(grant.Group) {
			n++
		}
	}
	return n
}

// checkShares returns an error if the changes have increased a number of a group beyond its limit.
func (e *editor) checkShares(before map[string]*local.Grantee) error {
	for _, share := range e.grown {
		had, has := countIn(share, before), countIn(share, e.grantees)
		for i, kind := range []struct {
			name  string
			limit int
		}{{"tokens", mostTokensOfGroup}, {"principals with grants", mostGranteesOfGroup}, {"grants", mostGrantsOfGroup}} {
			if limit := share.Limit(kind.limit); has[i] > limit && has[i] > had[i] {
				return invalid("the group %s would have %d %s, over its limit of %d; revoke unused ones, or ask an admin of / to make this change",
					share.Group, has[i], kind.name, limit)
			}
		}
	}
	return nil
}

// countIn returns the numbers of tokens, principals and grants in a share.
func countIn(share rights.Share, grantees map[string]*local.Grantee) [3]int {
	var tokens, principals, grants int
	for name, grantee := range grantees {
		n := grantsIn(share, grantee)
		if n == 0 {
			continue
		}
		if principals, grants = principals+1, grants+n; IsToken(name) {
			tokens++
		}
	}
	return [3]int{tokens, principals, grants}
}

// removeRevoked removes the entries from which the admin of a group has revoked the last grant, if there are many of them.
// Otherwise, granting and revoking would fill the cluster's limits. The entry of a credential stays, because of Grants.Permissive.
func (e *editor) removeRevoked(before map[string]*local.Grantee) {
	if e.grants == nil || e.caller.Level("/") == rights.Admin {
		return
	}
	revoked := map[bool]int{} // by IsToken
	for name, grantee := range e.grantees {
		if len(grantee.Grants) == 0 {
			revoked[IsToken(name)]++
		}
	}
	for name, grantee := range e.grantees {
		if len(grantee.Grants) == 0 && grantee != before[name] && revoked[IsToken(name)] > mostRevoked && e.grants.Credentials.secret(name) == nil {
			delete(e.grantees, name)
		}
	}
}

// withoutCrowdedGroups returns the levels outside of the top-level groups in which a user has more than mostGrantsEach. That
// is possible through several groups of the identity provider, and must not lock the user out of other top-level groups.
func withoutCrowdedGroups(levels map[string]rights.Level) map[string]rights.Level {
	counts, rest := map[string]int{}, map[string]rights.Level{}
	for group := range levels {
		counts[topLevel(group)]++
	}
	for group, level := range levels {
		if counts[topLevel(group)] <= mostGrantsEach || group == topLevel(group) {
			rest[group] = level
		}
	}
	return rest
}

// openRequests counts the requests that are being handled, by principal.
type openRequests struct {
	mu     sync.Mutex
	counts map[string]int
}

// begin counts a request, or responds and returns false if its sender has too many. Call end after the response.
func (o *openRequests) begin(w http.ResponseWriter, who Principal, rule Rule) (end func(), ok bool) {
	// Other daemons ask for the principal's grants at an endpoint for anybody. A refusal would end its streams there.
	if !who.limited || rule.Anybody || who.Grants()["/"] == rights.Admin {
		return func() {}, true
	}
	if o.add(who.Name, 1) > mostRequests {
		o.add(who.Name, -1)
		respond(w, http.StatusTooManyRequests, fmt.Sprintf("%s has %d open requests, streams and terminals, which is the limit; close some", who.Name, mostRequests))
		return nil, false
	}
	return func() { o.add(who.Name, -1) }, true
}

func (o *openRequests) add(name string, n int) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.counts == nil {
		o.counts = map[string]int{}
	}
	count := o.counts[name] + n
	if o.counts[name] = count; count == 0 {
		delete(o.counts, name)
	}
	return count
}
