// Package proxy is the built-in load balancer, which serves the domains of Marathon's apps. It is not meant for use
// outside Troupe.
//
// A Feed follows the routes and certificates in Marathon, and keeps a copy on disk. A Server accepts connections, and
// its Proxy passes each request to a ready instance:
//
//	server := &proxy.Server{Feed: &proxy.Feed{…}, Listen: listen, MaxConnections: 10_000}
//	err := server.Run(ctx)
//
// The proxy reports to Marathon which removed instances still process its requests, and Marathon kills them afterwards.
// If an instance fails, requests go to another one as long as this can't repeat an effect.
package proxy

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Proxy is the HTTP handler for all domains.
type Proxy struct {
	log      zerolog.Logger
	table    atomic.Pointer[table]
	requests limiter
	metrics  *metrics
	// certified reports whether a domain has a certificate.
	certified func(domain string) bool
	// securePort and plainPort are the ports for redirects, such as :8443; empty for the usual ones.
	securePort, plainPort string
	// users returns the users in a secret; nil if it is unknown.
	users     func(secret string) *users
	verifier  *verifier
	accessLog *accessLog // nil: there is none
	stall     time.Duration
	trusted   []netip.Prefix
	// stopping makes responses close their connections.
	stopping atomic.Bool

	mu sync.Mutex
	// backends contains those of the table, and retired ones with requests in progress, by address.
	backends map[string]*backend
}

// table contains the routes. It doesn't change after it has been published.
type table struct {
	hosts      map[string]*host // by domain
	thumbprint string
}

// site is a domain or a path with its instances.
type site struct {
	route    *pb.Domain
	app      *appMetrics
	allowed  []netip.Prefix
	backends []*backend
	versions []*versionMetrics // of the backends
	turn     atomic.Uint32
}

// newProxy returns a proxy without routes that processes at most maxRequests at the same time.
func newProxy(log zerolog.Logger, maxRequests int, certified func(domain string) bool) *Proxy {
	p := &Proxy{log: log, requests: limiter{limit: maxRequests}, metrics: newMetrics(), certified: certified, verifier: newVerifier(), stall: stallTimeout, backends: map[string]*backend{}}
	p.table.Store(&table{})
	return p
}

// Use implements Consumer.
func (p *Proxy) Use(routes map[string]*pb.Route, thumbprint string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	former := p.table.Load()
	next, used := &table{hosts: make(map[string]*host, len(former.hosts)), thumbprint: thumbprint}, make(map[*backend]bool, len(p.backends))
	for id, route := range routes {
		app := p.metrics.of(id, route)
		for _, domain := range domainsOf(route) {
			one := former.site(domain)
			if one == nil || one.route != domain {
				one = &site{route: domain, app: app, versions: make([]*versionMetrics, len(domain.Backends))}
				one.allowed, _ = pb.ParseNetworks(domain.Allow) // An invalid list allows nobody.
				for n, address := range domain.Backends {
					if n < len(domain.Versions) {
						one.versions[n] = app.versions[domain.Versions[n]]
					}
					if p.backends[address] == nil {
						p.backends[address] = newBackend(address, p.log)
					}
					one.backends = append(one.backends, p.backends[address])
				}
			}
			for _, b := range one.backends {
				used[b] = true
				b.retired.Store(false)
			}
			h := next.hosts[domain.Name]
			if h == nil {
				h = &host{source: domain.Source, paths: map[string]*site{}}
				next.hosts[domain.Name] = h
			}
			h.paths[strings.ToLower(domain.Path)], h.longest = one, max(h.longest, len(domain.Path))
		}
	}
	p.table.Store(next)
	for _, b := range p.backends {
		b.retired.Store(!used[b])
	}
	p.metrics.keep(routes)
}

// Report implements Consumer. It also releases retired backends without requests.
func (p *Proxy) Report(to *pb.FetchRoutes) {
	p.mu.Lock()
	defer p.mu.Unlock()
	to.Traffic = p.metrics.traffic()
	for address, b := range p.backends {
		switch {
		case !b.retired.Load():
			if b.down.Load() {
				to.Down = append(to.Down, address)
			}
		case b.active.Load() > 0:
			to.Busy = append(to.Busy, address)
		default:
			b.close()
			delete(p.backends, address)
		}
	}
}

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o := &outcome{ResponseWriter: w, began: time.Now(), client: p.clientOf(r)}
	if p.accessLog != nil {
		defer p.accessLog.add(r, o)
	}
	p.route(o, r)
	o.complete = true // An aborted response panics.
}

// route responds to a request, or forwards it to its app.
func (p *Proxy) route(w *outcome, r *http.Request) {
	if r.ContentLength != 0 && r.ProtoMajor == 1 { // The server reads the body even if the handler doesn't.
		http.NewResponseController(w).SetReadDeadline(time.Now().Add(p.stall))
	}
	if len(r.TransferEncoding) > 0 || p.stopping.Load() {
		w.Header().Set("Connection", "close") // For responses of the proxy itself; see exchange.closeIfNeeded.
	}
	domain, routes := domainOf(r.Host), p.table.Load()
	h, from := routes.host(domain), w.client
	if h == nil {
		p.metrics.unrouted.Inc()
		p.respond(w, http.StatusNotFound, "no app has this domain")
		return
	}
	to, also, ambiguous := h.find(sentPath(r.URL))
	if to != nil {
		w.app = to.app.id
	}
	switch served := from.secure || h.source == pb.Domain_NONE; {
	case r.Method == http.MethodConnect:
		p.respond(w, http.StatusMethodNotAllowed, "CONNECT is not supported")
	case h.source == pb.Domain_ACME && routes.thumbprint != "" && challengeToken(r.URL.Path) != "": // A CDN may redirect it to HTTPS.
		p.respond(w, http.StatusOK, challengeToken(r.URL.Path)+"."+routes.thumbprint)
	case to != nil && to.route.Redirect != "":
		target := routes.host(to.route.Redirect)
		p.redirect(w, r, from, to.route.Redirect, target == nil || target.source != pb.Domain_NONE, "moved")
	case !served && !p.certified(domain):
		p.respond(w, http.StatusServiceUnavailable, "this domain has no certificate yet")
	case !served:
		p.redirect(w, r, from, domain, true, "use HTTPS")
	case ambiguous:
		p.respond(w, http.StatusBadRequest, "the path must not contain ..")
	case to == nil:
		p.respond(w, http.StatusNotFound, "no app has this path")
	default:
		for _, protected := range append(also, to) {
			if !p.admit(w, r, protected, from) {
				return
			}
		}
		p.forward(w, r, domain, to)
	}
}

// domainOf returns the name in a Host header or a TLS handshake as the routes contain it.
func domainOf(host string) string {
	if strings.Contains(host, ":") {
		host, _, _ = net.SplitHostPort(host)
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// challengeToken returns the token in the path of an HTTP-01 challenge; empty for other paths.
func challengeToken(path string) string {
	if token, found := strings.CutPrefix(path, pb.ChallengePath); found && isToken(token) {
		return token
	}
	return ""
}

// isToken reports whether a text is in Base64 for URLs, as tokens and thumbprints are.
func isToken(text string) bool {
	return text != "" && strings.Trim(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

// respond sends a response of the proxy itself.
func (p *Proxy) respond(w http.ResponseWriter, status int, text string) {
	p.respondWith(w, status, "text/plain; charset=utf-8", text)
}

func (p *Proxy) respondWith(w http.ResponseWriter, status int, contentType, text string) {
	http.NewResponseController(w).SetWriteDeadline(time.Now().Add(p.stall))
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	if status != http.StatusOK {
		text += "\n"
	}
	fmt.Fprint(w, text)
}
