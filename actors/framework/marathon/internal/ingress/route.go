// Package ingress contains what load balancers need to serve the domains of Marathon's apps: routes and certificates. All of
// it follows from the apps, from the stored certificates and from the requests of balancers. Only the known balancers (roster.go),
// the open problems (problem.go) and the messages of stopped apps (maintenance.go) are stored.
//
// The scheduler reports changed apps, passes on the messages of balancers and of the Certifier, and ends each turn with Settle:
//
//	g.Reroute(id, definition)
//	g.Receive(s, &journal, msg)
//	g.Settle(s, &journal, apps)
//
// Balancers request the changes after the last one that they have applied. Each request therefore confirms that change,
// which lets Marathon wait until no balancer uses an instance before it kills the instance (see withdrawal.go).
package ingress

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Apps is what the ingress needs from the scheduler.
type Apps interface {
	// Definition returns the latest definition of an app; nil if it has none.
	Definition(id string) *pb.App
	// Versions returns the latest definition, followed by the others that still have instances; nil if it has none.
	Versions(id string) []*pb.App
	// Pending returns a test for the domains that only some versions in an app's update have, and that no instance serves.
	Pending(id string) func(Domain) bool
	// Serve completes the domains of an app with its instances, and with the protection that labels for HAProxy require.
	Serve(id string, targets []*Target)
	// IsRestricted reports whether a deployer may have chosen the domains of an app.
	IsRestricted(id string) bool
	// Runs reports whether a task is running.
	Runs(task string) bool
	// Removing reports whether a deleted app of a group still has a running instance.
	Removing(group string) bool
	// Withdrawn is called when a task may be killed; see Withdraw.
	Withdrawn(s *framework.Session, task string)
}

// Target describes where the requests for a domain go. Apps.Serve sets the fields after Secure.
type Target struct {
	Domain
	Secure bool // It has a certificate.
	// Variants is empty only for a redirect.
	Variants []Variant
	HSTS     bool
}

// Ingress is a part of the scheduler's state. The zero value is ready to use.
type Ingress struct {
	// ACMEDirectory is the URL at which the Certifier orders certificates; empty means that it doesn't.
	ACMEDirectory string
	// ReadOnly means that stored certificates are served, but the authority gets no requests.
	ReadOnly bool

	term string // empty until the first balancer connects
	// number counts the changes of routes. Balancers that haven't confirmed complete get all routes, because a removal was forgotten.
	number, complete uint64
	routes           ordered.Map[string, *route]  // by app ID
	domains          ordered.Map[string, *domain] // by name
	// removed contains the numbers of the changes that have removed routes, by app ID, oldest first.
	removed ordered.Map[string, uint64]
	// dirty contains the apps whose routes may have changed in this turn.
	//
	// Invariant: it is empty between turns.
	dirty     ordered.Map[string, bool]
	balancers ordered.Map[string, *balancer]         // by host and name
	roster    ordered.Map[string, *rosterEntry]      // by rosterKey
	problems  ordered.Map[string, *pb.ProblemRecord] // by problemKey
	failing   ordered.Map[string, bool]              // IDs of the apps with Route.Failing
	// stopMessages is indexed by app ID; see maintenance.go.
	stopMessages ordered.Map[string, string]
	vacancies    ordered.Map[string, *vacancy] // by Domain.Key
	// thumbprint is that of the ACME account, which the change thumbprintNumber has set.
	thumbprint       string
	thumbprintNumber uint64
	pending          int // number of requests to the Certifier without a response
	withdrawals      withdrawals
	// changed means that routes or confirmations have changed in this turn.
	changed bool
}

// route contains the domains of an app.
type route struct {
	specs     []claim
	sent      *pb.Route
	number    uint64     // of its last change
	passwords []password // of sent
	// unmet contains the labels because of which the built-in balancer denies requests, by the name and path of the domain.
	unmet ordered.Map[string, string]
}

// domain is a name in the label of an app.
type domain struct {
	// claims are the IDs of the apps with this domain; it belongs to the group of the first one. Requests can't create
	// conflicting claims, but the rollback of a deployment can.
	claims      []string
	takers      ordered.Map[string, string] // the app that gets the requests, by Domain.Key
	secret      string                      // the label that chooses the certificate
	published   *pb.Domain                  // the source and certificate in the routes
	number      uint64                      // of the change that added it
	certificate certificate
	tcp         int32 // Domain.TCP
}

func (d *domain) owner() string { return d.claims[0] }

// balancer is a load balancer that fetches routes.
type balancer struct {
	last *pb.FetchRoutes
	seen time.Time
	// closedSince is the time since which it has no open port; zero while it has one.
	closedSince time.Time
	// waiter has sent last, and has no response yet, while timer runs.
	waiter actors.PID
	timer  actors.Timer
	// confirmed is the time of its last confirmation of a change. isPaused means that timer ends the pause after it.
	confirmed time.Time
	isPaused  bool
}

const (
	maxBalancers = 1000
	// About checkingBalancers connect to a new instance to check it. If all did, each host would pay for the apps of all others.
	checkingBalancers = 10
	// maxRemoved is the number of removals that a balancer can miss before it gets all routes.
	maxRemoved = 1000
	// maxRoutesWait limits the time for which a request waits for changes.
	maxRoutesWait = 2 * time.Second
	// A balancer that has confirmed a change gets the next ones together, after changePause for each pausedGroup balancers, and at
	// most maxRoutesWait. Otherwise, a deployment would cost a response for each instance and balancer. A balancer with
	// waiting requests gets them at once.
	changePause, pausedGroup = 200 * time.Millisecond, 10
	// balancerTimeout is the time without a request after which a balancer counts as disconnected.
	balancerTimeout = 10 * time.Second
	// reportLifetime is how long the last request of a disconnected balancer is kept. The request shows which routes the balancer has.
	reportLifetime = 24 * time.Hour
)

// HTTP status codes of refusals.
const forbidden, notFound = 403, 404

func (b *balancer) connected(now time.Time) bool { return now.Sub(b.seen) < balancerTimeout }

func (b *balancer) isServing(now time.Time) bool {
	return b.connected(now) && b.last.Balancer.GetHttpPort() > 0
}

// confirms reports whether a balancer has applied a change.
func (g *Ingress) confirms(b *balancer, number uint64) bool {
	return b.last.Term == g.term && b.last.Number >= number
}

// distributed reports whether all connected balancers have applied a change.
func (g *Ingress) distributed(now time.Time, number uint64) bool {
	for b := range g.balancers.Values() {
		if b.connected(now) && !g.confirms(b, number) {
			return false
		}
	}
	return true
}

// serving returns a connected balancer with an open port; nil if there is none.
func (g *Ingress) serving(now time.Time) *pb.Balancer {
	for b := range g.balancers.Values() {
		if b.isServing(now) {
			return b.last.Balancer
		}
	}
	return nil
}

// Listeners returns host:port for each connected balancer that has a port.
func (g *Ingress) Listeners(now time.Time, port int32) (addresses []string) {
	for b := range g.balancers.Values() {
		if at := b.last.Balancer; b.connected(now) && (at.GetHttpPort() == port || at.GetHttpsPort() == port) {
			addresses = append(addresses, fmt.Sprint(at.GetHost(), ":", port))
		}
	}
	return addresses
}

// Receive handles a request of a balancer or an operator, a response of the Certifier, or a timer.
func (g *Ingress) Receive(s *framework.Session, out *journal.Journal, msg actors.Message) {
	switch msg := msg.(type) {
	case *pb.FetchRoutes:
		g.fetchRoutes(s, out, msg)
	case *pb.RoutesDue:
		g.sendRoutes(s, out, g.balancers.Get(msg.Balancer))
	case *pb.WithdrawalsDue:
		g.withdrawals.ticking, g.changed = false, true
	case *pb.ForgetBalancers:
		if g.forgetBalancers(s.Now(), out, msg.Host) {
			out.Answer(s, &pb.BalancersForgotten{})
		} else {
			s.Reply(&pb.Refused{Status: notFound, Message: "No load balancer on '" + msg.Host + "' is missing"})
		}
	case *pb.FindCertificate:
		g.findCertificate(s, msg)
	case *pb.FindPasswords:
		g.findPasswords(s, msg)
	case *pb.CertificateTended:
		g.finishStep(s, msg)
	}
}

func (g *Ingress) fetchRoutes(s *framework.Session, out *journal.Journal, msg *pb.FetchRoutes) {
	key := routesKey(msg.Balancer)
	if g.term == "" {
		g.term = s.NewID()
	}
	b, former := &balancer{last: msg, seen: s.Now(), closedSince: s.Now(), waiter: s.Sender()}, g.balancers.Get(key)
	if former != nil {
		if !former.closedSince.IsZero() && former.connected(s.Now()) {
			b.closedSince = former.closedSince
		}
		if b.confirmed = former.confirmed; msg.Number != former.last.Number {
			b.confirmed = s.Now()
		}
		g.sendRoutes(s, out, former)
	} else if g.expireReports(s.Now()); g.balancers.Len() >= maxBalancers {
		s.Reply(&pb.Refused{Status: forbidden, Message: fmt.Sprintf("There are already %d load balancers, which is the limit", maxBalancers)})
		return
	}
	g.changed = g.changed || msg.Stopping || !g.isRepetition(s.Now(), former, msg)
	if msg.Stopping {
		g.noteStop(s.Now(), out, msg.Balancer)
		g.balancers.Delete(key)
		s.Reply(&pb.RoutesFetched{})
		return
	}
	g.noteFetch(s.Now(), out, msg.Balancer)
	if msg.Balancer.GetHttpPort() > 0 || !g.HasDomains() { // That of a local cluster waits for a domain.
		b.closedSince = time.Time{}
	}
	b.timer = s.After(min(max(msg.Wait.AsDuration(), 0), maxRoutesWait), &pb.RoutesDue{Balancer: key})
	g.balancers.Set(key, b)
}

// isRepetition reports whether a request changes nothing that Settle waits for, so that Settle needn't visit all balancers.
func (g *Ingress) isRepetition(now time.Time, b *balancer, next *pb.FetchRoutes) bool {
	return b != nil && b.connected(now) && g.confirms(b, g.number) && next.Term == b.last.Term && next.Number == b.last.Number &&
		slices.Equal(next.Busy, b.last.Busy) && proto.Equal(next.Balancer, b.last.Balancer)
}

// sendChanges responds to the waiting request of a balancer with outdated routes, now or at the end of its pause.
func (g *Ingress) sendChanges(s *framework.Session, out *journal.Journal, key string, b *balancer) {
	if b.timer == 0 || b.isPaused || g.confirms(b, g.number) {
		return
	}
	pause := min(time.Duration(g.balancers.Len()/pausedGroup)*changePause, maxRoutesWait)
	if len(b.last.Waiting) > 0 {
		pause = 0
	}
	if elapsed := s.Now().Sub(b.confirmed).Abs(); elapsed < pause { // The clock may have been set back.
		s.Cancel(b.timer)
		b.timer, b.isPaused = s.After(pause-elapsed, &pb.RoutesDue{Balancer: key}), true
		return
	}
	g.sendRoutes(s, out, b)
}

func (g *Ingress) expireReports(now time.Time) {
	for key, b := range g.balancers.All() {
		if now.Sub(b.seen) > reportLifetime {
			g.balancers.Delete(key)
		}
	}
}

// sendRoutes responds to the request of a balancer, if one is waiting.
func (g *Ingress) sendRoutes(s *framework.Session, out *journal.Journal, b *balancer) {
	if b == nil || b.timer == 0 {
		return
	}
	s.Cancel(b.timer)
	b.timer = 0
	fetched := &pb.RoutesFetched{Term: g.term, Number: g.number, Complete: !g.confirms(b, g.complete), Thumbprint: g.thumbprint}
	fetched.SkippedChecks = uint32(g.balancers.Len() / checkingBalancers)
	if !g.confirms(b, g.number) {
		for r := range g.routes.Values() {
			if fetched.Complete || r.number > b.last.Number {
				fetched.Routes = append(fetched.Routes, r.sent)
			}
		}
		for id, number := range g.removed.All() {
			if !fetched.Complete && number > b.last.Number {
				fetched.Routes = append(fetched.Routes, &pb.Route{AppId: id})
			}
		}
	}
	out.Send(b.waiter, fetched)
}

// Reroute marks an app whose domains or instances may have changed. definition is nil for a deleted app.
func (g *Ingress) Reroute(id string, definition *pb.App) {
	if g.routes.Has(id) || definition.GetLabels()[pb.DomainLabel] != "" || len(definition.GetTcp()) > 0 {
		g.dirty.Set(id, true)
	}
}

// HasDomains reports whether any app has a domain.
func (g *Ingress) HasDomains() bool { return g.domains.Len() > 0 }

// routed returns the domains in the route of an app.
func (g *Ingress) routed(id string) []claim {
	if r := g.routes.Get(id); r != nil {
		return r.specs
	}
	return nil
}

// Settle ends a turn: it updates the routes of changed apps, sends them, and continues whatever has waited for
// the balancers.
func (g *Ingress) Settle(s *framework.Session, out *journal.Journal, apps Apps) {
	if g.changed {
		g.endVacancies(s.Now(), apps)
	}
	var affected []claim
	for id := range g.dirty.All() { // A domain can move between two apps, so all claims come first.
		if apps.Definition(id) == nil {
			g.vacate(s.Now(), id)
		}
		affected = append(affected, g.claimDomains(id, claimsOf(apps.Versions(id), apps.Pending(id)))...)
	}
	g.assignPaths(affected)
	for g.dirty.Len() > 0 { // A new certificate also changes the routes of the other apps of its domain.
		for id := range g.dirty.All() {
			g.dirty.Delete(id)
			g.updateRoute(id, apps)
		}
	}
	if !g.changed {
		return
	}
	g.changed = false
	for key, b := range g.balancers.All() {
		g.sendChanges(s, out, key, b)
	}
	g.endWithdrawals(s, apps)
	g.startSteps(s, apps)
}

// claimDomains makes the domains agree with the labels of an app. It returns the former and the new claims if they differ.
func (g *Ingress) claimDomains(id string, specs []claim) (affected []claim) {
	r := g.routes.Get(id)
	if r == nil {
		r = &route{}
		g.routes.Set(id, r)
	}
	if slices.Equal(specs, r.specs) {
		return nil
	}
	affected = slices.Concat(r.specs, specs)
	for _, former := range r.specs {
		d := g.domains.Get(former.Name)
		if d == nil || slices.ContainsFunc(specs, func(spec claim) bool { return spec.Name == former.Name }) {
			continue
		}
		if d.claims = slices.DeleteFunc(d.claims, func(other string) bool { return other == id }); len(d.claims) == 0 {
			g.domains.Delete(former.Name)
		} else {
			g.dirty.Set(d.owner(), true)
		}
	}
	for _, spec := range specs {
		switch d := g.domains.Get(spec.Name); {
		case d == nil:
			g.domains.Set(spec.Name, &domain{claims: []string{id}, tcp: spec.TCP})
		case !slices.Contains(d.claims, id):
			d.claims = append(d.claims, id)
		}
	}
	r.specs = specs
	return affected
}

// updateRoute gives the route of an app a new number if it has changed.
func (g *Ingress) updateRoute(id string, apps Apps) {
	r := g.routes.Get(id)
	if len(r.specs) == 0 {
		g.routes.Delete(id)
		if r.sent != nil {
			g.noteRemoval(id)
		}
		return
	}
	var targets []*Target
	var bases []*pb.Domain // of the targets
	for _, spec := range r.specs {
		d := g.domains.Get(spec.Name)
		if g.rival(id, spec.Domain) != "" {
			continue
		}
		if d.number == 0 {
			d.number = g.number + 1
		}
		if !spec.IsTCP() {
			g.changed = d.certificate.use(g.sourceOf(spec.Name, d.secret)) || g.changed
		}
		if current := (&pb.Domain{Source: d.certificate.source, Certificate: d.certificate.stored.GetCertificate()}); !proto.Equal(current, d.published) {
			d.published = current
			for _, other := range d.claims {
				g.dirty.Set(other, true)
			}
		}
		served := g.servedAs(r, spec)
		targets = append(targets, &Target{Domain: served.Domain, Secure: d.certificate.source != pb.Domain_NONE})
		bases = append(bases, &pb.Domain{Name: spec.Name, Path: spec.Path, Redirect: served.target, Source: d.published.Source, Certificate: d.published.Certificate})
	}
	apps.Serve(id, targets)
	latest := apps.Definition(id)
	next := &pb.Route{
		AppId: id, Failing: g.failing.Has(id), StopMessage: g.StopMessage(id), Compress: latest.GetLabels()[pb.CompressLabel] == "true",
	}
	if !g.IsStopped(latest) {
		next.IdleSeconds, next.Asleep = latest.GetAutoscale().GetIdleSeconds(), latest.IsAsleep()
	}
	r.passwords, r.unmet = nil, ordered.Map[string, string]{}
	for n, target := range targets {
		bases[n].Hsts = target.HSTS
		for _, v := range target.Variants {
			if v.Unmet != "" {
				r.unmet.Set(target.Name+target.Path, v.Unmet)
			}
		}
		r.addEntries(next, bases[n], target, latest)
	}
	g.addVacancies(next)
	if !proto.Equal(next, r.sent) {
		g.number++
		r.sent, r.number, g.changed = next, g.number, true
		g.removed.Delete(id)
	}
}

// noteRemoval makes the removal of a route a change. Balancers get it as a route with only the ID of the app.
func (g *Ingress) noteRemoval(id string) {
	if oldest, number, _ := g.removed.Oldest(); g.removed.Len() == maxRemoved {
		g.removed.Delete(oldest)
		g.complete = number
	}
	g.number++
	g.removed.Set(id, g.number)
	g.changed = true
}

// servedAs returns the claim whose instances and rules apply to the requests for another one. A name with a certificate is served
// like the target of its redirect while that has none, because clients couldn't follow the redirect, and would remember it.
func (g *Ingress) servedAs(r *route, spec claim) claim {
	at := slices.IndexFunc(r.specs, func(other claim) bool { return !other.Redirect && other.Name == spec.target && other.Path == "" })
	if at >= 0 && g.domains.Get(spec.Name).certificate.stored.GetCertificate() != "" && g.domains.Get(spec.target).certificate.isMissing() {
		return r.specs[at]
	}
	return spec
}
