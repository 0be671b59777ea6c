package ingress

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Certifier is the name of the adapter that orders and stores certificates.
const Certifier = "certificates"

const (
	// maxPending is the number of certificates that the adapter works on at the same time.
	maxPending = 8
	// orderInterval is the minimum time after a failed order. Authorities block accounts with frequent failures.
	orderInterval = time.Hour
	// checkTimeout is how long the challenge URL of a domain must fail before a certificate is ordered anyway. The
	// authority may reach an address that Marathon can't, such as the public one of its own network.
	checkTimeout = 5 * time.Minute
	// A step without a result is repeated after minRetry, and then with exponential backoff up to maxRetry.
	minRetry, maxRetry = 2 * time.Second, time.Minute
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
	pending bool
	// next is the earliest time of the next step, and pause the last delay after a step without a result.
	next  time.Time
	pause time.Duration
	// checkFailsSince is zero unless the last check of the challenge URL has failed.
	checkFailsSince time.Time
}

// sourceOf returns where the certificate of a domain comes from.
func (g *Ingress) sourceOf(domain string, definition *pb.App) (source pb.Domain_Source, secret string) {
	switch secret = definition.GetLabels()[pb.CertificateLabel]; {
	case secret != "":
		return pb.Domain_OWN, secrets.Name(secret)
	case g.ACMEDirectory == "" || isLocal(domain):
		return pb.Domain_NONE, ""
	}
	return pb.Domain_ACME, ""
}

// use starts again if the source has changed, and reports this.
func (c *certificate) use(source pb.Domain_Source, secret string) (changed bool) {
	if changed = c.source != source || c.secret != secret; changed {
		*c = certificate{source: source, secret: secret}
	}
	return changed
}

// renewal returns the time after two thirds of the certificate's lifetime.
func (c *certificate) renewal() time.Time {
	begin, end := c.stored.GetNotBefore().AsTime(), c.stored.GetNotAfter().AsTime()
	return begin.Add(end.Sub(begin) / 3 * 2)
}

// nextOrder returns the earliest time of an order after the last failure.
func (c *certificate) nextOrder() time.Time {
	return c.stored.GetFailure().GetTime().AsTime().Add(orderInterval)
}

// due returns the step to take now, if any.
func (c *certificate) due(now time.Time) (step pb.TendCertificate_Step, due bool) {
	switch {
	case c.source == pb.Domain_NONE || c.pending || now.Before(c.next):
		return 0, false
	case c.stored == nil || c.source == pb.Domain_OWN:
		return pb.TendCertificate_LOAD, true
	case c.stored.Certificate != "" && now.Before(c.renewal()):
		return 0, false
	case now.Before(c.nextOrder()):
		// An unchecked order was expected to fail. It doesn't delay the order after the domain has been corrected.
		return pb.TendCertificate_ORDER, c.stored.Failure.GetUnchecked()
	case !c.checkFailsSince.IsZero() && now.Sub(c.checkFailsSince) >= checkTimeout:
		return pb.TendCertificate_ORDER_UNCHECKED, true
	}
	return pb.TendCertificate_ORDER, true
}

// startSteps starts the steps that are due. Orders wait until the balancers can answer their challenges. The
// longest wait comes first, so that failing domains can't occupy the adapter.
func (g *Ingress) startSteps(s *framework.Session, apps Apps) {
	now := s.Now()
	for g.pending < maxPending {
		var first *certificate
		var request *pb.TendCertificate
		for name, d := range g.domains.All() {
			c := &d.certificate
			step, due := c.due(now)
			if !due || first != nil && !c.next.Before(first.next) ||
				step != pb.TendCertificate_LOAD && (g.serving(now) == nil || !g.distributed(now, max(d.number, g.thumbprintNumber))) {
				continue
			}
			first, request = c, &pb.TendCertificate{Name: &pb.CertificateName{Domain: name, Secret: c.secret}, Step: step, Replaces: c.stored.GetCertificate()}
			request.Confined = apps.Definition(d.owner()).GetConfined()
		}
		if first == nil {
			return
		}
		first.pending = true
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
	if msg.Error == "" && msg.Certificate != d.certificate.stored.GetCertificate() {
		g.dirty.Set(d.owner(), true)
	}
	d.certificate.record(s.Now(), msg)
}

// record stores the result of a step, and sets the time of the next one.
func (c *certificate) record(now time.Time, result *pb.CertificateTended) {
	first := c.stored == nil
	c.pending, c.problem, c.invalid = false, result.Error, result.Invalid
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
	case result.Error == "" && (first || result.Certificate != "" && now.Before(c.renewal())):
		c.pause = 0
	case result.Error == "" && result.CheckFailure == "" && result.Failure == nil:
		// The new certificate is already due for renewal, so this host's clock or that of the authority is wrong.
		c.next = now.Add(orderInterval)
	default:
		c.pause = min(max(2*c.pause, minRetry), maxRetry)
		c.next = now.Add(c.pause)
	}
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
