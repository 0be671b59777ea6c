package marathon

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// ingress contains what load balancers need to serve domains. All of it follows from the apps, from the stored
// certificates and from the requests of balancers, so none of it is stored.
//
// Balancers request the changes after the last one that they have applied. Each request therefore confirms that change,
// which lets Marathon wait until no balancer uses an instance before it kills the instance (see withdrawal.go).
type ingress struct {
	term string // empty until the first balancer connects
	// number counts the changes of routes. Balancers that haven't confirmed complete get all routes, because one was removed.
	number, complete uint64
	routes           ordered.Map[string, *route]  // by app ID
	domains          ordered.Map[string, *domain] // by name
	// dirty contains the apps whose routes may have changed in this turn.
	//
	// Invariant: it is empty between turns.
	dirty     ordered.Map[string, bool]
	balancers ordered.Map[string, *balancer] // by host and name
	// thumbprint is that of the ACME account, which the change thumbprintNumber has set.
	thumbprint       string
	thumbprintNumber uint64
	tending          int // number of requests to the Certifier without a response
	withdrawals      withdrawals
	// news means that routes or confirmations have changed in this turn.
	news bool
}

// route contains the domains of an app.
type route struct {
	specs  []domainSpec // valid ones only
	sent   *pb.Route
	number uint64 // of its last change
}

// domain is a name in the label of an app.
type domain struct {
	// claims are the IDs of the apps with this domain; the first one has it. Requests can't create a second claim, but
	// the rollback of a deployment can.
	claims      []string
	number      uint64 // of the change that added it
	certificate certificate
	unmet       string // the label because of which the built-in balancer denies all requests; see protection.go
}

func (d *domain) owner() string { return d.claims[0] }

// balancer is a load balancer that fetches routes.
type balancer struct {
	last *pb.FetchRoutes
	seen time.Time
	// waiter has sent last, and has no response yet, while timer runs.
	waiter actors.PID
	timer  actors.Timer
}

const (
	maxBalancers = 1000
	// maxRoutesWait limits the time for which a request waits for changes.
	maxRoutesWait = 2 * time.Second
	// balancerTimeout is the time without a request after which a balancer counts as disconnected.
	balancerTimeout = 10 * time.Second
	// balancerForgotten is the time after which a disconnected balancer is not reported any more.
	balancerForgotten = 24 * time.Hour
)

func (b *balancer) connected(now time.Time) bool { return now.Sub(b.seen) < balancerTimeout }

// confirms reports whether a balancer has applied a change.
func (g *ingress) confirms(b *balancer, number uint64) bool {
	return b.last.Term == g.term && b.last.Number >= number
}

// distributed reports whether all connected balancers have applied a change.
func (g *ingress) distributed(now time.Time, number uint64) bool {
	for b := range g.balancers.Values() {
		if b.connected(now) && !g.confirms(b, number) {
			return false
		}
	}
	return true
}

// serving returns a connected balancer with an open port; nil if there is none.
func (g *ingress) serving(now time.Time) *pb.Balancer {
	for b := range g.balancers.Values() {
		if b.connected(now) && b.last.Balancer.GetHttpPort() > 0 {
			return b.last.Balancer
		}
	}
	return nil
}

func (m *Marathon) fetchRoutes(s *framework.Session, msg *pb.FetchRoutes) {
	g, key := &m.ingress, msg.Balancer.GetHost()+" "+msg.Balancer.GetName()
	if g.term == "" {
		g.term = s.NewID()
	}
	g.forgetBalancers(s.Now())
	if former := g.balancers.Get(key); former != nil {
		m.sendRoutes(s, former)
	} else if g.balancers.Len() >= maxBalancers {
		s.Reply(refuse(forbidden, "There are already %d load balancers, which is the limit", maxBalancers))
		return
	}
	g.news = true
	if msg.Stopping {
		g.balancers.Delete(key)
		s.Reply(&pb.RoutesFetched{})
		return
	}
	wait := min(max(msg.Wait.AsDuration(), 0), maxRoutesWait)
	g.balancers.Set(key, &balancer{last: msg, seen: s.Now(), waiter: s.Sender(), timer: s.After(wait, &pb.RoutesDue{Balancer: key})})
}

func (g *ingress) forgetBalancers(now time.Time) {
	for key, b := range g.balancers.All() {
		if now.Sub(b.seen) > balancerForgotten {
			g.balancers.Delete(key)
		}
	}
}

// sendRoutes responds to the request of a balancer, if one is waiting.
func (m *Marathon) sendRoutes(s *framework.Session, b *balancer) {
	if b == nil || b.timer == 0 {
		return
	}
	g := &m.ingress
	s.Cancel(b.timer)
	b.timer = 0
	fetched := &pb.RoutesFetched{Term: g.term, Number: g.number, Complete: !g.confirms(b, g.complete), Thumbprint: g.thumbprint}
	if !g.confirms(b, g.number) {
		for r := range g.routes.Values() {
			if fetched.Complete || r.number > b.last.Number {
				fetched.Routes = append(fetched.Routes, r.sent)
			}
		}
	}
	m.journal.Send(b.waiter, fetched)
}

// reroute marks an app whose domains or instances may have changed.
func (m *Marathon) reroute(id string) {
	if m.ingress.routes.Has(id) || m.apps.Get(id).definition().GetLabels()[pb.DomainLabel] != "" {
		m.ingress.dirty.Set(id, true)
	}
}

// settleRoutes ends a turn: it updates the routes of changed apps, sends them, and continues whatever has waited for
// the balancers.
func (m *Marathon) settleRoutes(s *framework.Session) {
	g := &m.ingress
	for id := range g.dirty.All() { // A domain can move between two apps, so all claims come first.
		m.claimDomains(id)
	}
	for id := range g.dirty.All() {
		g.dirty.Delete(id)
		m.updateRoute(id)
	}
	if !g.news {
		return
	}
	g.news = false
	for b := range g.balancers.Values() {
		if !g.confirms(b, g.number) {
			m.sendRoutes(s, b)
		}
	}
	m.endWithdrawals(s)
	m.tendCertificates(s)
}

// claimDomains makes the domains agree with the label of an app.
func (m *Marathon) claimDomains(id string) {
	g := &m.ingress
	specs := slices.DeleteFunc(domainsOf(m.apps.Get(id).definition()), func(spec domainSpec) bool { return spec.invalid() != "" })
	r := g.routes.Get(id)
	if r == nil {
		r = &route{}
		g.routes.Set(id, r)
	}
	if slices.Equal(specs, r.specs) {
		return
	}
	for _, former := range r.specs {
		d := g.domains.Get(former.name)
		if d == nil || slices.ContainsFunc(specs, func(spec domainSpec) bool { return spec.name == former.name }) {
			continue
		}
		if d.claims = slices.DeleteFunc(d.claims, func(other string) bool { return other == id }); len(d.claims) == 0 {
			g.domains.Delete(former.name)
		} else {
			g.dirty.Set(d.owner(), true)
		}
	}
	for _, spec := range specs {
		switch d := g.domains.Get(spec.name); {
		case d == nil:
			g.domains.Set(spec.name, &domain{claims: []string{id}})
		case !slices.Contains(d.claims, id):
			d.claims = append(d.claims, id)
		}
	}
	r.specs = specs
}

// updateRoute gives the route of an app a new number if it has changed.
func (m *Marathon) updateRoute(id string) {
	g, a := &m.ingress, m.apps.Get(id)
	r := g.routes.Get(id)
	if len(r.specs) == 0 {
		g.routes.Delete(id)
		if r.sent != nil {
			g.number++
			g.complete, g.news = g.number, true
		}
		return
	}
	next, instances := &pb.Route{AppId: id}, a.serving()
	for _, spec := range r.specs {
		d := g.domains.Get(spec.name)
		if d.owner() != id {
			continue
		}
		if d.number == 0 {
			d.number = g.number + 1
		}
		g.news = d.certificate.use(m.sourceOf(spec.name, a.definition())) || g.news
		served := &pb.Domain{Name: spec.name, Source: d.certificate.source, Certificate: d.certificate.stored.GetCertificate()}
		protection := protectionOf(a.definition(), spec, served.Source != pb.Domain_NONE)
		d.unmet, served.Denied, served.Hsts = protection.unmet, protection.unmet != "", protection.hsts
		for _, i := range instances {
			if address := i.backend(spec); address != "" && !served.Denied {
				served.Backends = append(served.Backends, address)
			}
		}
		next.Domains = append(next.Domains, served)
	}
	if !proto.Equal(next, r.sent) {
		g.number++
		r.sent, r.number, g.news = next, g.number, true
	}
}

// serving returns the instances that get requests: the ready ones. If there are none, it returns those that have passed
// all checks, but haven't run for the minimum time or have an agent that only the master may have lost.
func (a *app) serving() []*instance {
	var ready, likely []*instance
	for _, i := range a.instances {
		checked := (i.made.healthChecks == 0 || i.healthy()) && (i.record.GetReadiness() == nil || i.record.Readiness.GetReady())
		switch {
		case i.ready():
			ready = append(ready, i)
		case checked && !i.record.GetKilling() && (i.runs() || i.isUnreachable()):
			likely = append(likely, i)
		}
	}
	if len(ready) == 0 {
		return likely
	}
	return ready
}
