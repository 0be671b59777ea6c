// Package balancer is the built-in load balancer, which serves the domains of Marathon's apps.
//
// A Feed follows the routes and certificates in Marathon, and keeps a copy on disk. A Server accepts connections, and
// its Proxy passes each request to a ready instance:
//
//	server := &balancer.Server{Feed: &balancer.Feed{…}, Listen: listen, MaxConnections: 10_000}
//	err := server.Run(ctx)
//
// The proxy reports to Marathon which removed instances still process its requests, and Marathon kills them afterwards.
// If an instance fails, requests go to another one as long as this can't repeat an effect.
package balancer

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/requestlog"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Proxy is the HTTP handler for all domains.
type Proxy struct {
	log      zerolog.Logger
	failures zerolog.Logger // drops most lines while many requests fail
	table    atomic.Pointer[table]
	requests limiter
	shares   *shares
	metrics  *metrics
	// certified reports whether a domain has a certificate.
	certified func(domain string) bool
	// securePort and plainPort are the ports for redirects, such as :8443; empty for the usual ones.
	securePort, plainPort string
	// users returns the users in a secret; nil if it is unknown.
	users     func(secret string) *users
	verifier  *verifier
	accessLog *accessLog      // nil: there is none
	kept      *requestlog.Log // nil without a Server
	stall     time.Duration
	loss      time.Duration
	patience  patience
	trusted   []netip.Prefix
	// stopping makes responses close their connections.
	stopping atomic.Bool
	// drawsCheck decides whether to check a new instance.
	drawsCheck func() bool
	// reportNow makes the feed call Report without delay.
	reportNow    func()
	wakeTimeout  time.Duration
	compressions atomic.Int64 // number of responses in relayCompressed
	// connections contains each open *backendConnection, also those of WebSockets to backends that were released.
	connections sync.Map

	mu sync.Mutex
	// backends contains those of the table, and retired ones with requests in progress, by address.
	backends map[string]*backend
}

// table contains the routes. It doesn't change after it has been published.
type table struct {
	router     pb.Router[*site]
	sites      map[siteKey]*site
	sources    map[string]pb.Domain_Source // by domain
	ports      map[int32]*site
	thumbprint string
	replaced   chan struct{} // closed when the next table has been published
}

type siteKey struct{ name, path string }

// site is a domain, a path or a TCP port with its instances.
type site struct {
	siteKey
	route *pb.Route
	app   *appMetrics
	// rules has several elements while the versions of the app differ in them.
	rules   []*rules
	members []member
	turn    atomic.Uint32
}

// rules is an entry of a route.
type rules struct {
	*pb.Domain
	allowed []netip.Prefix
}

// member is an instance of a site.
type member struct {
	*backend
	rules   *rules
	version *versionMetrics
}

// newProxy returns a proxy without routes that processes at most maxRequests at the same time.
func newProxy(log zerolog.Logger, maxRequests int, certified func(domain string) bool) *Proxy {
	p := &Proxy{log: log, requests: limiter{limit: maxRequests}, metrics: newMetrics(), certified: certified, verifier: newVerifier(), stall: stallTimeout, patience: defaultPatience, backends: map[string]*backend{}}
	p.shares, p.loss = newShares(maxRequests), lossTimeout
	p.failures = log.Sample(&zerolog.BurstSampler{Burst: failuresLogged, Period: time.Minute})
	p.reportNow, p.wakeTimeout = func() {}, wakeTimeout
	p.drawsCheck = func() bool { return true }
	p.table.Store(&table{replaced: make(chan struct{})})
	return p
}

// Use implements Consumer.
func (p *Proxy) Use(routes map[string]*pb.Route, thumbprint string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	former := p.table.Load()
	next := &table{sites: make(map[siteKey]*site, len(former.sites)), sources: make(map[string]pb.Domain_Source, len(former.sources)), thumbprint: thumbprint}
	next.ports = map[int32]*site{}
	used := make(map[*backend]bool, len(p.backends))
	for id, route := range routes {
		app := p.metrics.of(id, route)
		for _, domain := range domainsOf(route) {
			if domain.Tcp == nil && slices.Contains(route.TcpDomains, domain) { // It only needs its certificate.
				next.sources[domain.Name] = domain.Source
				next.router.AddName(domain.Name)
				continue
			}
			key := siteKey{domain.Name, domain.Path}
			one := former.sites[key]
			if one == nil || one.route != route {
				if one = next.sites[key]; one == nil || one.route != route {
					one = &site{siteKey: key, route: route, app: app}
				}
				p.addEntry(one, domain)
			}
			for _, m := range one.members {
				used[m.backend] = true
				m.retired.Store(false)
			}
			if next.sites[key] = one; domain.Tcp != nil {
				next.ports[domain.Tcp.Port] = one
				continue
			}
			next.sources[domain.Name] = domain.Source
			next.router.Add(domain.Name, domain.Path, one)
		}
	}
	next.replaced = make(chan struct{})
	p.table.Store(next)
	defer close(former.replaced)
	for _, b := range p.backends {
		b.retired.Store(!used[b])
	}
	p.metrics.keep(routes)
}

// addEntry adds the instances in an entry of a route to its site.
func (p *Proxy) addEntry(to *site, entry *pb.Domain) {
	own := &rules{Domain: entry}
	own.allowed, _ = pb.ParseNetworks(entry.Allow) // An invalid list allows nobody.
	to.rules = append(to.rules, own)
	for n, address := range entry.Backends {
		if p.backends[address] == nil {
			p.backends[address] = newBackend(address, &p.connections, p.log)
		}
		m := member{backend: p.backends[address], rules: own}
		if n < len(entry.Versions) {
			m.version = to.app.versions[entry.Versions[n]]
		}
		to.members = append(to.members, m)
	}
	// A large app changes often. Its first instances would otherwise get the next requests of all balancers each time.
	const manyInstances = 8
	if len(to.members) > manyInstances {
		to.turn.Store(rand.Uint32())
	}
}

// Report implements Consumer. It also releases retired backends without requests.
func (p *Proxy) Report(to *pb.FetchRoutes) {
	if to.Term != "" { // Otherwise, the routes are those of the copy, and their instances may have ended.
		p.checkNew()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reportActivity(time.Now(), to)
	to.Limited = p.shares.limited(time.Now())
	to.Traffic, to.Recovered = p.metrics.traffic(time.Now())
	for address, b := range p.backends {
		switch {
		case !b.retired.Load():
			if b.down.Load() {
				to.Down = append(to.Down, address)
			}
			if b.hasOutage(time.Now()) {
				to.Failing = append(to.Failing, address)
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
	if r.ProtoMajor > 1 {
		r.Context().Value(connectionKey{}).(*clientConnection).isMultiplexed.Store(true)
	}
	defer p.record(r, o)
	p.route(o, r)
	o.complete = true // An aborted response panics.
	o.discardUpload(r)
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
	match, from := routes.router.Find(domain, sentPath(r.URL)), w.client
	if match.Name == "" {
		p.metrics.unrouted.Inc()
		p.respond(w, http.StatusNotFound, "no app has this domain")
		return
	}
	to, source := match.Site, routes.sources[match.Name]
	if to != nil {
		w.app = to.app.id
	}
	switch served := from.secure || source == pb.Domain_NONE; {
	case !isWellFormed(r):
		p.respond(w, http.StatusBadRequest, "invalid method or host")
	case r.Method == http.MethodConnect:
		p.respond(w, http.StatusMethodNotAllowed, "CONNECT is not supported")
	case source == pb.Domain_ACME && routes.thumbprint != "" && pb.ChallengeToken(r.URL.Path) != "": // A CDN may redirect it to HTTPS.
		p.respond(w, http.StatusOK, pb.ChallengeToken(r.URL.Path)+"."+routes.thumbprint)
	case to != nil && to.rules[0].Redirect != "":
		target, path := to.rules[0].RedirectOf(sentPath(r.URL))
		source, known := routes.sources[target]
		p.redirect(w, r, from, target, path, !known || source != pb.Domain_NONE, "moved")
	case !served && !p.certified(domain):
		p.respond(w, http.StatusServiceUnavailable, "this domain has no certificate yet")
	case !served:
		p.redirect(w, r, from, domain, sentPath(r.URL), true, "use HTTPS")
	case match.Ambiguous:
		p.respond(w, http.StatusBadRequest, "the path must not contain ..")
	case to == nil:
		p.respond(w, http.StatusNotFound, "no app has this path")
	default:
		for _, guard := range match.Guards {
			for _, one := range guard.rules { // Any version of the app may have the page.
				if p.admit(w, r, []*rules{one}, from) == nil {
					return
				}
			}
		}
		if passed := p.admit(w, r, to.rules, from); passed != nil {
			p.forward(w, r, to, passed)
		}
	}
}

// domainOf returns the name in a Host header or a TLS handshake as the routes contain it.
func domainOf(host string) string {
	if strings.Contains(host, ":") {
		host, _, _ = net.SplitHostPort(host)
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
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
