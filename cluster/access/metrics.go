package access

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// A token for metrics has no grant. Only the endpoints with Rule.Metrics admit it, and daemons that don't know such tokens refuse it
// like any user without a grant.

// CreateMetricsToken stores a token that only reads metrics, and doesn't expire. This requires Admin in /.
func (g *Guard) CreateMetricsToken(r *http.Request, store *Store, name string) (Credential, error) {
	return g.addToken(r, store, name, &local.AccessToken{Metrics: true}, nil)
}

// ReadsMetrics reports whether the principal is a token for metrics.
func (p Principal) ReadsMetrics() bool { return p.limits != nil && p.limits.metrics }

// serveMetrics passes on the request of a token for metrics. It sees all objects that no rule of the ACLs hides.
func (g *Guard) serveMetrics(rule Rule, endpoint string, next http.Handler, w http.ResponseWriter, r *http.Request) {
	set := onlyRules(rightsOf(g.Authorizer, Of(r), slices.Concat(rule.Needs, rule.Within)))
	if !set.May(rights.GetEndpoint, cmp.Or(rule.Path, endpoint)) {
		refuse(w, http.StatusForbidden)
		return
	}
	if end, admitted := g.requests.begin(w, Of(r), rule); admitted {
		defer end()
		next.ServeHTTP(w, r.WithContext(withRights(r.Context(), set)))
	}
}
