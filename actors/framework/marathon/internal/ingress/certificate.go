package ingress

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/backoff"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Certifier is the name of the adapter that orders and stores certificates.
const Certifier = "certificates"

const (
	// maxPending is the number of certificates that the adapter works on at the same time.
	maxPending = 8
	// The pause after a refused order doubles from orderInterval to maxOrderInterval. Authorities block accounts with
	// frequent failures. After a temporary failure, it doubles from temporaryInterval to orderInterval.
	temporaryInterval, orderInterval, maxOrderInterval = 10 * time.Second, time.Hour, 24 * time.Hour
	// Renewal information is requested at the interval that the authority names, within these limits (RFC 9773, 4.3.2).
	minInfoInterval, maxInfoInterval = time.Minute, 24 * time.Hour
	// checkTimeout is how long the challenge URL of a domain must fail before a certificate is ordered anyway. The
	// authority may reach an address that Marathon can't, such as the public one of its own network.
	checkTimeout = 5 * time.Minute
	// A step without a result is repeated after minRetry, and then with exponential backoff up to maxRetry. That
	// leaves time for a check, so a corrected domain is noticed within a minute.
	minRetry, maxRetry = 2 * time.Second, 40 * time.Second
	// slowOrder is the time after which an order for a domain without a certificate is reported.
	slowOrder = 45 * time.Second
	// ownReload is the interval at which the secret of a team's own certificate is read.
	ownReload = 5 * time.Second
)

// certificate is the schedule for the certificate of a domain.
type certificate struct {
	source pb.Domain_Source
	secret string // only for OWN
	// stored is the last result without an error; nil until the first one.
	stored *pb.CertificateTended
	// problem is the error of the last step; invalid means that the team's secret is its cause.
	problem string
	invalid bool
	// pending means that the adapter works on step, since the time started.
	pending bool
	step    pb.TendCertificate_Step
	started time.Time
	// next is the earliest time of the next step, and pause the last delay after a step without a result.
	next  time.Time
	pause time.Duration
	// checkFailsSince is zero unless the last check of the challenge URL has failed.
	checkFailsSince time.Time
	// suggested is the time at which the authority wants the stored certificate renewed; zero if it is unknown. nextInfo is
	// the time to ask again, and renewed that of the last renewal.
	suggested, nextInfo, renewed time.Time
	// requested means that a client waits for a renewal, and renewing that the pending step is its order. renewalError is
	// the reason why the last such order has failed.
	requested, renewing bool
	renewalError        string
}

// sourceOf returns where the certificate of a domain comes from. secret is the label of its app.
func (g *Ingress) sourceOf(domain, secret string) (pb.Domain_Source, string) {
	switch {
	case secret != "":
		return pb.Domain_OWN, secrets.Name(secret)
	case g.ACMEDirectory == "" || isLocal(domain):
		return pb.Domain_NONE, ""
	}
	return pb.Domain_ACME, ""
}

// Scheme returns the X-Forwarded-Proto that load balancers send for a domain of a definition.
func (g *Ingress) Scheme(definition *pb.App, domain Domain) string {
	secret := definition.GetLabels()[pb.CertificateLabel]
	if d := g.domains.Get(domain.Name); secret == "" && d != nil { // Another app of the domain may have the certificate.
		secret = d.secret
	}
	if source, _ := g.sourceOf(domain.Name, secret); source == pb.Domain_NONE {
		return "http"
	}
	return "https"
}

// use starts again if the source has changed, and reports this.
func (c *certificate) use(source pb.Domain_Source, secret string) (changed bool) {
	if changed = c.source != source || c.secret != secret; changed {
		*c = certificate{source: source, secret: secret}
	}
	return changed
}

func (c *certificate) lifetime() time.Duration {
	return c.stored.GetNotAfter().AsTime().Sub(c.stored.GetNotBefore().AsTime())
}

// renewal returns the time at which the stored certificate is due for renewal.
func (c *certificate) renewal() time.Time {
	end := c.stored.GetNotAfter().AsTime()
	switch {
	case c.stored.GetFormerDirectory() != "": // The current authority may be one for tests, which clients don't trust.
		return end.Add(-c.lifetime() / 30)
	case c.suggested.IsZero():
		return end.Add(-c.lifetime() / 3)
	}
	// An authority that always suggests an immediate renewal must not cause a loop, nor a late one an expiry.
	margin := min(end.Sub(c.suggested), end.Sub(c.renewed.Add(orderInterval)))
	return end.Add(-max(margin, c.lifetime()/4))
}

// isCurrent reports whether there is a certificate that isn't due for renewal.
func (c *certificate) isCurrent(now time.Time) bool {
	return c.stored.GetCertificate() != "" && now.Before(c.renewal())
}

// isFreeOf reports whether a certificate is known not to have a problem of this kind.
func (c *certificate) isFreeOf(now time.Time, kind string) bool {
	switch has := c.stored.GetCertificate() != ""; {
	case c.source == pb.Domain_NONE:
		return true
	case kind == kindExpires, kind == keptCause:
		return has && !c.expiresSoon(now)
	case c.source == pb.Domain_OWN:
		return has && !c.invalid
	}
	return c.isCurrent(now)
}

// isMissing reports whether it is known that a domain lacks its certificate.
func (c *certificate) isMissing() bool { return c.stored != nil && c.stored.Certificate == "" }

// nextOrder returns the earliest time of an order after the last failure.
func (c *certificate) nextOrder() time.Time {
	failure := c.stored.GetFailure()
	if failure.GetRetryAfter() != nil {
		return failure.RetryAfter.AsTime()
	}
	first, limit := orderInterval, maxOrderInterval
	if failure.GetTemporary() {
		first, limit = temporaryInterval, orderInterval
	}
	return failure.GetTime().AsTime().Add(backoff.Nth(failure.GetRepetitions(), first, limit))
}

// isThrottled reports whether the authority has asked for a pause that hasn't ended.
func (c *certificate) isThrottled(now time.Time) bool {
	return now.Before(c.stored.GetFailure().GetRetryAfter().AsTime())
}

// due returns the step to take now, if any.
func (c *certificate) due(now time.Time) (step pb.TendCertificate_Step, due bool) {
	switch {
	case c.source == pb.Domain_NONE || c.pending || now.Before(c.next):
		return 0, false
	case c.stored == nil || c.source == pb.Domain_OWN:
		return pb.TendCertificate_LOAD, true
	case c.requested:
		return pb.TendCertificate_ORDER_UNCHECKED, true
	case c.isCurrent(now):
		return pb.TendCertificate_FETCH_RENEWAL_INFO, c.stored.FormerDirectory == "" && !now.Before(c.nextInfo)
	case now.Before(c.nextOrder()):
		return pb.TendCertificate_ORDER_IF_CORRECTED, c.stored.Failure.GetCorrectable()
	case !c.checkFailsSince.IsZero() && now.Sub(c.checkFailsSince) >= checkTimeout:
		return pb.TendCertificate_ORDER_UNCHECKED, true
	}
	return pb.TendCertificate_ORDER, true
}

// mayStart reports whether a step that is due can start. Orders wait until the balancers can answer their challenges.
func (g *Ingress) mayStart(now time.Time, d *domain, step pb.TendCertificate_Step) bool {
	switch {
	case step == pb.TendCertificate_LOAD:
		return true
	case g.ReadOnly:
		return false
	case step == pb.TendCertificate_FETCH_RENEWAL_INFO: // A slow authority must not delay the other steps.
		return g.pending < maxPending/2
	}
	return g.serving(now) != nil && g.distributed(now, max(d.number, g.thumbprintNumber))
}

// startSteps starts the steps that are due. The longest wait comes first, so that failing domains can't occupy the adapter.
func (g *Ingress) startSteps(s *framework.Session, apps Apps) {
	now := s.Now()
	for g.pending < maxPending {
		var first *certificate
		var request *pb.TendCertificate
		for name, d := range g.domains.All() {
			c := &d.certificate
			step, due := c.due(now)
			if !due || first != nil && !c.next.Before(first.next) || !g.mayStart(now, d, step) {
				continue
			}
			first, request = c, &pb.TendCertificate{Name: &pb.CertificateName{Domain: name, Secret: c.secret}, Step: step, Replaces: c.stored.GetCertificate()}
			request.Confined, request.Thumbprint = apps.IsRestricted(d.owner()), g.thumbprint
		}
		if first == nil {
			return
		}
		first.pending, first.step, first.started = true, request.Step, now
		first.renewing = first.requested && request.Step != pb.TendCertificate_LOAD
		g.pending++
		s.Send(actors.PID{Name: Certifier, Address: s.Self().Address}, request)
	}
}

func (g *Ingress) finishStep(s *framework.Session, msg *pb.CertificateTended) {
	g.pending--
	g.changed = true
	if msg.Thumbprint != "" && msg.Thumbprint != g.thumbprint {
		g.number++
		g.thumbprint, g.thumbprintNumber = msg.Thumbprint, g.number
	}
	d := g.domains.Get(msg.Name.GetDomain())
	if d == nil || !d.certificate.pending || d.certificate.secret != msg.Name.GetSecret() {
		return
	}
	if d.certificate.pending = false; d.certificate.step == pb.TendCertificate_FETCH_RENEWAL_INFO {
		d.certificate.recordInfo(s.Now(), msg)
		return
	}
	if msg.Error == "" && (d.certificate.stored == nil || msg.Certificate != d.certificate.stored.Certificate) {
		for _, id := range d.claims {
			g.dirty.Set(id, true)
		}
	}
	d.certificate.record(s.Now(), msg)
}

// record stores the result of a step, and sets the time of the next one.
func (c *certificate) record(now time.Time, result *pb.CertificateTended) {
	if result.AccountReplaced {
		c.next = now.Add(minRetry)
		return
	}
	first := c.stored == nil
	c.problem, c.invalid = result.Error, result.Invalid
	if result.Error == "" && !first && result.Certificate != c.stored.Certificate {
		if c.stored.Certificate != "" {
			c.renewed = now
		}
		c.suggested, c.nextInfo, c.requested, c.renewalError = time.Time{}, time.Time{}, false, ""
	} else if c.renewing || c.requested && (result.Error != "" || now.Before(result.Failure.GetRetryAfter().AsTime())) {
		c.requested, c.renewalError = false, cmp.Or(result.Error, result.Failure.GetReason(), result.CheckFailure)
	}
	if result.Error == "" {
		c.stored = result
		if result.CheckFailure == "" {
			c.checkFailsSince = time.Time{}
		} else if c.checkFailsSince.IsZero() {
			c.checkFailsSince = now
		}
	}
	switch {
	case c.source == pb.Domain_OWN:
		c.next = now.Add(ownReload)
	case result.Error == "" && (first || c.isCurrent(now)):
		c.pause = 0
	case result.Error == "" && result.CheckFailure == "" && result.Failure == nil:
		// The new certificate is already due for renewal, so this host's clock or that of the authority is wrong.
		c.next = now.Add(orderInterval)
	default:
		c.pause = backoff.Next(c.pause, minRetry, maxRetry)
		c.next = now.Add(c.pause)
	}
}

// recordInfo stores the authority's renewal information. After a failure, the last one remains valid.
func (c *certificate) recordInfo(now time.Time, result *pb.CertificateTended) {
	if result.SuggestedRenewal != nil {
		c.suggested = result.SuggestedRenewal.AsTime()
	}
	c.nextInfo = now.Add(orderInterval)
	if result.InfoInterval != nil {
		c.nextInfo = now.Add(min(max(result.InfoInterval.AsDuration(), minInfoInterval), maxInfoInterval))
	}
}

// Renew orders new certificates for the domains of an app, or for the one with this name, regardless of their age and of
// failed orders. It returns the names of the domains, or the reason why it can't.
func (g *Ingress) Renew(now time.Time, id, name string) (names []string, refusal error) {
	for _, spec := range g.routed(id) {
		d := g.domains.Get(spec.Name)
		if g.rival(id, spec.Domain) != "" || d.certificate.source != pb.Domain_ACME || name != "" && spec.Name != name {
			continue
		}
		if c := &d.certificate; c.isThrottled(now) {
			return nil, fmt.Errorf("the authority accepts no order for %s before %s: %s", spec.Name, c.nextOrder().Format(minuteFormat), c.stored.Failure.Reason)
		}
		names = append(names, spec.Name)
	}
	switch {
	case len(names) == 0:
		return nil, fmt.Errorf("%s has no certificate that Marathon orders; to replace your own certificate, set its secret again", cmp.Or(name, id))
	case g.ReadOnly:
		return nil, errors.New("this cluster is a drill, which orders no certificates")
	case g.serving(now) == nil:
		return nil, errors.New("no load balancer is running to answer the challenges; start one with: " + startBalancer)
	}
	for _, name := range names {
		c := &g.domains.Get(name).certificate
		c.requested, c.renewalError, c.next = true, "", time.Time{}
	}
	g.changed = true
	return names, nil
}

// findCertificate tells the API which certificate a balancer gets for a domain.
func (g *Ingress) findCertificate(s *framework.Session, msg *pb.FindCertificate) {
	d := g.domains.Get(msg.Domain)
	if d == nil || d.certificate.source == pb.Domain_NONE {
		s.Reply(&pb.Refused{Status: notFound, Message: "No app has a certificate for '" + msg.Domain + "'"})
		return
	}
	s.Reply(&pb.CertificateName{Domain: msg.Domain, Secret: d.certificate.secret})
}
