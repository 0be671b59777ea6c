package balancer

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

func domainsOf(route *pb.Route) []*pb.Domain {
	return slices.Concat(route.Domains, route.ExtendedDomains, route.TcpDomains)
}

// admit returns the rules that a request passes. If it passes none, admit responds.
func (p *Proxy) admit(w http.ResponseWriter, r *http.Request, all []*rules, from client) (passed []*rules) {
	if len(all) == 1 && all[0].isOpen() {
		return all
	}
	status, text := 0, ""
	// A password that is correct for one version can be wrong for another, and must not be verified at each request.
	for _, verify := range []bool{false, true} {
		passed = nil
		for _, one := range all {
			if refusal, reason := p.check(r, one, from, verify); refusal == 0 {
				passed = append(passed, one)
			} else if verify && status != http.StatusUnauthorized {
				status, text = refusal, reason
			}
		}
		if passed != nil && verify || slices.ContainsFunc(passed, func(one *rules) bool { return one.Password != "" }) {
			return passed
		}
	}
	if status != http.StatusForbidden {
		w.Header().Set("WWW-Authenticate", `Basic realm="Restricted", charset="UTF-8"`)
	}
	p.respond(w, status, cmp.Or(text, strings.ToLower(http.StatusText(status))))
	return nil
}

// check returns the status with which rules refuse a request; 0: they don't. Without verify, it accepts only known passwords.
func (p *Proxy) check(r *http.Request, by *rules, from client, verify bool) (status int, text string) {
	switch {
	case by.Denied:
		return http.StatusForbidden, "this domain has a protection that the load balancer can't enforce; see `troupe why " + domainOf(r.Host) + "`"
	case by.Allow != "" && (from.unknown || !contains(by.allowed, from.address)):
		return http.StatusForbidden, "your address is not allowed"
	case by.Password == "":
		return 0, ""
	}
	u := p.users(by.Password)
	if u == nil || len(u.hashes) == 0 {
		return http.StatusForbidden, "the passwords of this site are missing or invalid"
	}
	return p.verifier.verify(r, shareOf(from.address), u, verify), ""
}

func (r *rules) isOpen() bool { return !r.Denied && r.Allow == "" && r.Password == "" }

// admits reports whether a request that has passed some rules also passes these. The routes may have changed since.
func (r *rules) admits(passed []*rules) bool {
	return !r.Denied && slices.ContainsFunc(passed, func(other *rules) bool {
		return (r.Allow == "" || r.Allow == other.Allow) && (r.Password == "" || r.Password == other.Password)
	})
}

// redirect sends a client to a path at a domain, with the same query.
func (p *Proxy) redirect(w http.ResponseWriter, r *http.Request, from client, domain, path string, secure bool, text string) {
	scheme, port := "http://", p.plainPort
	if secure {
		scheme, port = "https://", p.securePort
	}
	if from.proxied { // The ports of a proxy in front are unknown.
		port = ""
	}
	target := scheme + domain + port + cmp.Or(escapeSpaces(path), "/")
	if r.URL.ForceQuery || r.URL.RawQuery != "" {
		target += "?" + r.URL.RawQuery
	}
	w.Header().Set("Location", target)
	p.respond(w, http.StatusPermanentRedirect, text)
}
