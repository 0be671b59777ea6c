package proxy

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// host contains the sites of a domain.
type host struct {
	source  pb.Domain_Source
	paths   map[string]*site // by path in lower case
	longest int              // length of the longest path
}

func domainsOf(route *pb.Route) []*pb.Domain {
	return slices.Concat(route.Domains, route.ExtendedDomains)
}

// host returns nil if no app has the domain.
func (t *table) host(domain string) *host {
	if exact := t.hosts[domain]; exact != nil {
		return exact
	}
	return t.hosts[pb.WildcardOf(domain)]
}

// site returns the current site with the name and path of a route; nil if there is none.
func (t *table) site(route *pb.Domain) *site {
	if h := t.hosts[route.Name]; h != nil {
		return h.paths[strings.ToLower(route.Path)]
	}
	return nil
}

// along returns the sites whose paths begin a path if case is ignored, the longest first.
func (h *host) along(path string) (sites []*site) {
	for end := min(len(path), h.longest); end >= 0; end-- {
		if end == 0 || end == len(path) || path[end] == '/' {
			if found := h.paths[strings.ToLower(path[:end])]; found != nil {
				sites = append(sites, found)
			}
		}
	}
	return sites
}

// find returns the site of a path as it was sent; nil if there is none. Apps may read a path more loosely, so a request
// must also pass the protection of the sites in also. ambiguous means that the path may leave its prefix.
func (h *host) find(path string) (to *site, also []*site, ambiguous bool) {
	if h.longest == 0 {
		return h.paths[""], nil, false
	}
	for _, one := range h.along(path) {
		if to == nil && strings.HasPrefix(path, one.route.Path) {
			to = one
		}
	}
	loose, ambiguous := loosely(path)
	for _, one := range h.along(loose) {
		if to != nil && len(one.route.Path) > len(to.route.Path) {
			also = append(also, one)
		}
	}
	return to, also, ambiguous
}

// loosely returns a path as the most tolerant app reads it, and whether it then has a segment "..".
func loosely(path string) (_ string, ascends bool) {
	for range 3 {
		if decoded, err := url.PathUnescape(path); err == nil {
			path = decoded
		}
	}
	var clean strings.Builder
	for segment := range strings.FieldsFuncSeq(strings.ToLower(strings.ToUpper(path)), func(c rune) bool { return c == '/' || c == '\\' }) {
		if end := strings.IndexAny(segment, ";?#\x00"); end >= 0 {
			segment = segment[:end]
		}
		ascends = ascends || strings.TrimSpace(segment) == ".."
		if segment = strings.TrimRight(segment, ". \t"); segment != "" {
			clean.WriteString("/" + segment)
		}
	}
	return clean.String(), ascends
}

// admit reports whether a request passes the protection of a site. Otherwise, it responds.
func (p *Proxy) admit(w http.ResponseWriter, r *http.Request, to *site, from client) bool {
	if to.route.Denied {
		p.respond(w, http.StatusForbidden, "this domain has a protection that the load balancer can't enforce; see `troupe why "+domainOf(r.Host)+"`")
		return false
	}
	if to.route.Allow != "" && (from.unknown || !contains(to.allowed, from.address)) {
		p.respond(w, http.StatusForbidden, "your address is not allowed")
		return false
	}
	if to.route.Password == "" {
		return true
	}
	u := p.users(to.route.Password)
	if u == nil || len(u.hashes) == 0 {
		p.respond(w, http.StatusForbidden, "the passwords of this site are missing or invalid")
		return false
	}
	status := p.verifier.verify(r, shareOf(from.address), u)
	if status != 0 {
		w.Header().Set("WWW-Authenticate", `Basic realm="Restricted", charset="UTF-8"`)
		p.respond(w, status, strings.ToLower(http.StatusText(status)))
	}
	return status == 0
}

// redirect sends a client to the same path at a domain.
func (p *Proxy) redirect(w http.ResponseWriter, r *http.Request, from client, domain string, secure bool, text string) {
	scheme, port := "http://", p.plainPort
	if secure {
		scheme, port = "https://", p.securePort
	}
	if from.proxied { // The ports of a proxy in front are unknown.
		port = ""
	}
	target := scheme + domain + port + cmp.Or(escapeSpaces(sentPath(r.URL)), "/")
	if r.URL.ForceQuery || r.URL.RawQuery != "" {
		target += "?" + r.URL.RawQuery
	}
	w.Header().Set("Location", target)
	p.respond(w, http.StatusPermanentRedirect, text)
}
