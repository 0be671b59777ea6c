package marathon

import (
	"net/url"
	"strings"
)

// Router finds the site that gets a request. The built-in load balancer and `troupe why` both use it. The zero value has
// no sites.
type Router[Site any] struct{ hosts map[string]*host[Site] }

type host[Site any] struct {
	paths   map[string]prefix[Site] // by path in lower case
	longest int                     // length of the longest path
}

type prefix[Site any] struct {
	path string
	site Site
}

// Match is the result of Router.Find.
type Match[Site any] struct {
	// Name is the domain or the wildcard that covers it; empty if there is neither.
	Name string
	// Site has the longest prefix of the path; the zero value if none has one.
	Site Site
	// Guards are the sites of longer prefixes that an app may read into the path, as in //admin or /ADMIN. The request must
	// also pass their protection.
	Guards []Site
	// Ambiguous means that the path may leave its prefix, so the request must be refused.
	Ambiguous bool
}

// AddName makes a name known, even if it gets no site.
func (r *Router[Site]) AddName(name string) {
	if r.hosts == nil {
		r.hosts = map[string]*host[Site]{}
	}
	if r.hosts[name] == nil {
		r.hosts[name] = &host[Site]{paths: map[string]prefix[Site]{}}
	}
}

// Add sets the site for the name and path of a Domain.
func (r *Router[Site]) Add(name, path string, site Site) {
	r.AddName(name)
	h := r.hosts[name]
	h.paths[strings.ToLower(path)], h.longest = prefix[Site]{path, site}, max(h.longest, len(path))
}

// Find routes a domain in lower case, and a path as the client has sent it.
func (r *Router[Site]) Find(domain, path string) (m Match[Site]) {
	h := r.hosts[domain]
	if h == nil {
		domain = WildcardOf(domain)
		if h = r.hosts[domain]; h == nil {
			return m
		}
	}
	if m.Name = domain; h.longest == 0 {
		m.Site = h.paths[""].site
		return m
	}
	matched := -1
	h.along(path, func(one prefix[Site]) {
		if matched < 0 && strings.HasPrefix(path, one.path) {
			m.Site, matched = one.site, len(one.path)
		}
	})
	path, m.Ambiguous = loosely(path)
	h.along(path, func(one prefix[Site]) {
		if matched >= 0 && len(one.path) > matched {
			m.Guards = append(m.Guards, one.site)
		}
	})
	return m
}

// along visits the prefixes of a path if case is ignored, the longest first.
func (h *host[Site]) along(path string, visit func(prefix[Site])) {
	for end := min(len(path), h.longest); end >= 0; end-- {
		if end == 0 || end == len(path) || path[end] == '/' {
			if found, exists := h.paths[strings.ToLower(path[:end])]; exists {
				visit(found)
			}
		}
	}
}

// loosely returns a path as the most tolerant app reads it, and whether it then has a segment "..".
func loosely(path string) (_ string, ascends bool) {
	for range 3 {
		if decoded, err := url.PathUnescape(path); err == nil {
			path = decoded
		}
	}
	var clean strings.Builder
	clean.Grow(len(path))
	for segment := range strings.FieldsFuncSeq(strings.ToLower(strings.ToUpper(path)), func(c rune) bool { return c == '/' || c == '\\' }) {
		if end := strings.IndexAny(segment, ";?#\x00"); end >= 0 {
			segment = segment[:end]
		}
		ascends = ascends || strings.TrimSpace(segment) == ".."
		if segment = strings.TrimRight(segment, ". \t"); segment != "" {
			clean.WriteByte('/')
			clean.WriteString(segment)
		}
	}
	return clean.String(), ascends
}

// ForwardedPath returns the path that the instances receive for one that the domain matches.
func (d *Domain) ForwardedPath(path string) string {
	if d.StripPath {
		path = path[len(d.Path):]
	}
	if path == "" {
		return "/"
	}
	return path
}

// RedirectOf returns the domain and the path to which a redirect sends a path. The result is below the path of the target.
func (d *Domain) RedirectOf(path string) (domain, _ string) {
	domain, _, _ = strings.Cut(d.Redirect, "/")
	if base := d.Redirect[len(domain):]; !strings.HasPrefix(path+"/", base+"/") {
		path = base + path
	}
	return domain, path
}
