package access

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/calls"
)

// Sites keeps pages of other web sites from reading what a daemon shows without a credential. A browser sends their
// requests from its own host, so neither a firewall nor a loopback address stops them. A page can read a response in two
// ways: as a script (JSONP), or under a name of its own site that resolves to the daemon's address (DNS rebinding).
type Sites struct {
	// Own returns the names of the daemon.
	Own func() []string
	// Allowed contains further names of the daemon, and those of sites that may use JSONP. *.example.com stands for all
	// names in a domain, and * for all names.
	Allowed []string
}

// probePaths are answered under every name. Load balancers and nodes that look for the leader use them without a
// credential, and they reveal nothing about tasks.
var probePaths = []string{"/health", "/master/health", "/slave(1)/health", "/ping", "/redirect", "/master/redirect"}

// RefuseOtherSites returns a handler that refuses the requests that Sites describes, unless they have a valid credential.
func (g *Guard) RefuseOtherSites(next http.Handler) http.Handler {
	if g == nil || g.Sites == nil {
		return next
	}
	authenticators := slices.Clone(g.Optional)
	for _, realm := range slices.Sorted(maps.Keys(g.Authenticators)) {
		authenticators = append(authenticators, g.Authenticators[realm]...)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		foreignName := !g.Sites.isOwn(hostName(r.Host)) && !slices.Contains(probePaths, r.URL.Path)
		if r.Header.Get(calls.ProgramHeader) != "" || !foreignName && !g.Sites.isForeignScript(r) {
			next.ServeHTTP(w, r)
			return
		}
		// A page can send any credential to its own site, and endpoints without authentication don't verify it.
		who, challenges := g.identify(authenticators, g.Prefix+string(ReadOnly), g.withSession(r))
		if !who.IsZero() {
			next.ServeHTTP(w, r)
			return
		}
		w, _ = g.audit(w, r, Rule{}, "")
		switch {
		case who.isUndecided():
			refuseUndecided(w, who)
		case !foreignName:
			respond(w, http.StatusForbidden, "JSONP for a page of another site requires a credential, or the name of that site in --allowed_hosts")
		default:
			status := http.StatusForbidden
			if len(challenges) > 0 { // Many clients send their credential only after a challenge.
				w.Header().Set("WWW-Authenticate", challenges[0])
				status = http.StatusUnauthorized
			}
			if who.RefuseExpired(w) {
				return
			}
			respond(w, status, fmt.Sprintf("The host name %.253q requires a credential. Use an IP address, or add the name to --allowed_hosts of this service", hostName(r.Host)))
		}
	})
}

// hostName returns the normalized name or address in host[:port].
func hostName(host string) string {
	return strings.ToLower(strings.TrimSuffix((&url.URL{Host: host}).Hostname(), "."))
}

// isOwn reports whether no other site can have this name. Browsers always send one.
func (s *Sites) isOwn(name string) bool {
	if _, err := netip.ParseAddr(name); err == nil || name == "" || name == "localhost" {
		return true
	}
	return matchesName(s.Allowed, name) || s.Own != nil && matchesName(s.Own(), name)
}

func matchesName(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		domain, isWildcard := strings.CutPrefix(hostName(pattern), "*")
		return name == domain || isWildcard && strings.HasSuffix(name, domain)
	})
}

// isForeignScript reports whether a page of another origin may have requested JSONP.
func (s *Sites) isForeignScript(r *http.Request) bool {
	if !wantsJSONP(r) {
		return false
	}
	page, err := url.Parse(r.Referer())
	switch {
	case err != nil:
		return true
	case matchesName(s.Allowed, hostName(page.Host)):
		return false
	case !SameOrigin(r):
		return true
	case r.Header.Get("Sec-Fetch-Site") != "":
		return false
	case page.Host != "":
		return page.Host != r.Host
	}
	// Without TLS, browsers send Sec-Fetch-Site only to loopback addresses, and a page can suppress its referrer. It can't
	// change the user agent for a script.
	return strings.HasPrefix(r.UserAgent(), "Mozilla/")
}

// wantsJSONP parses the query as the endpoints do, for which a semicolon also separates parameters.
func wantsJSONP(r *http.Request) bool {
	return slices.ContainsFunc(strings.FieldsFunc(r.URL.RawQuery, func(c rune) bool { return c == '&' || c == ';' }), func(parameter string) bool {
		name, _, _ := strings.Cut(parameter, "=")
		name, _ = url.QueryUnescape(name) // The endpoints ignore an invalid one.
		return name == "jsonp"
	})
}
