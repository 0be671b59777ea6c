package ingress

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// expiryWarning is how long before its expiry a certificate is reported.
	expiryWarning = 14 * 24 * time.Hour
	minuteFormat  = "2006-01-02 15:04 UTC"
	// keptCause is the problem of a certificate that works, but isn't from the current ACME server.
	keptCause = "certificate_kept"
	// RequestsLimited is the cause for an app that has exceeded its share of a balancer.
	RequestsLimited = "requests_limited"
)

// Statuses returns the domains of an app, with the reasons why they don't work. describe names another app.
func (g *Ingress) Statuses(now time.Time, id string, describe func(id string) string) (statuses []*pb.DomainStatus) {
	r := g.routes.Get(id)
	if r == nil {
		return nil
	}
	for _, spec := range r.specs {
		d := g.domains.Get(spec.Name)
		c := &d.certificate
		status := &pb.DomainStatus{Name: spec.Name, Url: urlOf(spec.Name, c.source, g.serving(now)) + spec.Path}
		if !spec.IsHTTP() {
			status.Url = g.tcpURL(now, r, spec.Domain)
		}
		if rival := g.rival(id, spec.Domain); rival != "" {
			if !spec.former {
				status.Problems = []*pb.DomainProblem{{Cause: "domain_taken", Text: "it belongs to " + describe(rival), Advice: "Remove it from one of the apps."}}
				if spec.pending && appid.Parent(rival) == appid.Parent(id) {
					status.Problems[0] = &pb.DomainProblem{Cause: "route_deferred", Text: "requests for " + spec.Name + spec.Path + " take their former route until a new instance is ready"}
				}
				statuses = append(statuses, status)
			}
			continue
		}
		if spec.IsTCP() && slices.ContainsFunc(r.specs, func(other claim) bool { return other.CertificateFor == spec.TCP }) {
			continue // That domain has the status of the port.
		}
		statuses = append(statuses, status)
		if c.stored.GetCertificate() != "" {
			status.Expires = c.stored.NotAfter.AsTime().Format(time.RFC3339)
		}
		if c.source == pb.Domain_ACME {
			status.Directory, status.Certificate, status.RenewalError = g.ACMEDirectory, c.stored.GetCertificate(), c.renewalError
		}
		served := &pb.Domain{Name: spec.Name, Redirect: spec.target} // the sum of its entries
		for _, entry := range r.entries(spec.Domain) {
			served.Backends, served.Denied = append(served.Backends, entry.Backends...), entry.Denied
			served.Versions, served.Tcp = append(served.Versions, entry.Versions...), entry.Tcp
			status.Routes = append(status.Routes, &pb.Domain{
				Path: entry.Path, StripPath: entry.StripPath, Redirect: entry.Redirect, Password: entry.Password, Allow: entry.Allow, Denied: entry.Denied,
				Versions: slices.Compact(slices.Sorted(slices.Values(entry.Versions))), Tcp: entry.Tcp,
			})
		}
		status.Problems = g.routeProblems(now, r, served)
		if !spec.IsHTTP() {
			status.Problems = append(status.Problems, g.portProblems(now, r, spec.publicPort())...)
		}
		if unmet := r.unmet.Get(spec.Name + spec.Path); served.Denied && unmet != "" && (g.hasBuiltin(now) || g.serving(now) == nil) {
			status.Problems = append(status.Problems, denial(unmet))
		}
		if problem := g.passwordProblem(now, id); problem != nil && !spec.Redirect && spec.IsHTTP() {
			status.Problems = append(status.Problems, problem)
		}
		if problem := c.explain(now, spec.Name); problem != nil && (!problem.Pending || g.serving(now) != nil) {
			status.Problems = append(status.Problems, problem)
		}
	}
	return statuses
}

// urlOf returns the address of a domain at a balancer, which may be nil.
func urlOf(domain string, source pb.Domain_Source, at *pb.Balancer) string {
	scheme, port, usual := "https", at.GetHttpsPort(), int32(443)
	if source == pb.Domain_NONE {
		scheme, port, usual = "http", at.GetHttpPort(), 80
	}
	if port != 0 && port != usual {
		domain += ":" + strconv.Itoa(int(port))
	}
	return scheme + "://" + domain
}

// routeProblems returns the reasons why requests for a domain don't reach an instance.
func (g *Ingress) routeProblems(now time.Time, r *route, served *pb.Domain) (found []*pb.DomainProblem) {
	switch {
	case !g.distributed(now, r.number), g.serving(now) == nil && now.Before(g.withdrawals.notBefore):
		found = append(found, &pb.DomainProblem{Cause: "route_pending", Text: "the load balancers haven't confirmed its route yet", Pending: true})
	case g.serving(now) == nil:
		found = append(found, &pb.DomainProblem{Cause: "no_balancer", Text: "no load balancer is running", Advice: "Start one on each host that the domain points to: " + startBalancer})
	}
	if lacksInstance := len(served.Backends) == 0 && !served.Denied && served.Redirect == ""; lacksInstance && !r.sent.Asleep {
		text := "no ready instance has its port" + values.IfText(served.Tcp == nil, ", so requests get status 503")
		if r.sent.IdleSeconds > 0 {
			text += " after waiting for a minute"
		}
		found = append(found, &pb.DomainProblem{Cause: "no_ready_instance", Text: text})
	}
	for key, b := range g.balancers.All() {
		host := b.last.Balancer.GetHost()
		if !b.connected(now) {
			continue
		}
		if m := g.roster.Get(key); m != nil && !isLocal(served.Name) && blocks(m.record, served.Tcp.GetPort()) {
			found = append(found, &pb.DomainProblem{
				Cause: "balancer_blocked", Text: blockedText(m.record), Advice: "Add a rule that accepts TCP to " + portList(m.record.BlockedPorts) + ".",
			})
		}
		if at := slices.IndexFunc(served.Backends, func(address string) bool { return slices.Contains(b.last.Down, address) }); at >= 0 {
			instances := "the instance at " + served.Backends[at]
			if areAllDown(served.Backends, b.last.Down) {
				instances += " or to any other, so all requests fail"
			}
			found = append(found, &pb.DomainProblem{
				Cause: "instance_down", Text: "the load balancer on " + host + " can't connect to " + instances,
				Advice: "Check that the app listens on this port, on all addresses. For an instance without a host port, " + host + " must run an agent.",
			})
		}
		if slices.Contains(b.last.Limited, r.sent.AppId) {
			found = append(found, &pb.DomainProblem{
				Cause: RequestsLimited, Text: "the load balancer on " + host + " is nearly full, and refuses requests beyond the app's share",
				Advice: "If the app hangs, restart it. If it needs more connections, raise max_connections in /etc/troupe/lb.yaml.",
			})
		}
		if slices.Contains(b.last.Lacking, served.Name) {
			found = append(found, &pb.DomainProblem{
				Cause: "certificate_not_received", Text: "the load balancer on " + host + " hasn't received the certificate yet",
				Advice: "Show its log: " + balancerLog(host), Pending: true,
			})
		}
	}
	if g.failing.Has(r.sent.AppId) && len(served.Backends) > 0 {
		problem := &pb.DomainProblem{
			Cause: "requests_failing", Text: "nearly all requests get no response or a status of 500 or more, although its instances are ready",
			Advice: "Look for the cause in `" + text.ShellLine("troupe", "app", "logs", r.sent.AppId, "--tail=50") + "`.",
		}
		if !g.failsRequests(now, r) {
			problem.Text = "nearly all requests have failed, and no load balancer has seen a recovery yet"
			problem.Advice = "This ends within a minute after requests succeed. " + problem.Advice
		}
		found = append(found, problem)
	} else if problem := g.failingInstance(now, r, served); problem != nil {
		found = append(found, problem)
	}
	return found
}

func areAllDown(backends, down []string) bool {
	return len(backends) > 0 && !slices.ContainsFunc(backends, func(address string) bool { return !slices.Contains(down, address) })
}

// IsUnreachable reports whether a connected balancer can't connect to any instance behind a domain of an app with routes.
func (g *Ingress) IsUnreachable(now time.Time, id, domain string) bool {
	r := g.routes.Get(id)
	for _, spec := range r.specs {
		var backends []string
		for _, entry := range r.entries(spec.Domain) {
			backends = append(backends, entry.Backends...)
		}
		for b := range g.balancers.Values() {
			if spec.Name == domain && b.connected(now) && areAllDown(backends, b.last.Down) {
				return true
			}
		}
	}
	return false
}

// explain returns why the certificate is missing or needs attention; nil if it doesn't.
func (c *certificate) explain(now time.Time, domain string) *pb.DomainProblem {
	has, failure := c.stored.GetCertificate() != "", c.stored.GetFailure()
	lack := "it has no certificate: "
	if has {
		lack = "its certificate can't be renewed: "
		if now.After(c.stored.NotAfter.AsTime()) {
			lack = "its certificate " + c.expiry(now) + ", and can't be renewed: "
		}
	}
	replace := "Store a certificate chain with its key: cat fullchain.pem key.pem | " + text.ShellLine("troupe", "secret", "set", c.secret)
	switch {
	case c.source == pb.Domain_NONE:
	case c.invalid:
		return &pb.DomainProblem{Cause: "certificate_invalid", Text: "its own certificate can't be used: " + c.problem, Advice: replace}
	case c.source == pb.Domain_OWN && has:
		if c.expiresSoon(now) {
			return &pb.DomainProblem{Cause: "certificate_expires", Text: "its certificate " + c.expiry(now), Advice: replace}
		}
	case c.requested:
		return &pb.DomainProblem{Cause: "certificate_pending", Text: "a new certificate is being obtained", Pending: true}
	case c.isCurrent(now) && c.stored.FormerDirectory != "":
		return &pb.DomainProblem{
			Cause: keptCause, Text: "its certificate is from the former ACME server " + c.stored.FormerDirectory + ", and is kept until " + c.renewal().Format(minuteFormat),
			Advice: "If clients trust the current server, replace it with " + renewCommand(domain) + ".",
		}
	case c.isCurrent(now):
	case c.problem != "":
		return &pb.DomainProblem{Cause: "certificate_unavailable", Text: lack + c.problem, Advice: "Marathon tries again within a minute."}
	case c.stored.GetCheckFailure() != "":
		return &pb.DomainProblem{
			Cause: "domain_elsewhere", Text: lack + c.stored.CheckFailure,
			Advice: "Point all A and AAAA records of " + domain + " to hosts that run troupe-lb, and open their port 80. Marathon checks again within a minute.",
		}
	case failure != nil:
		advice := "Marathon orders again at " + c.nextOrder().Format(minuteFormat)
		if failure.Correctable {
			advice += ", or within a minute after you correct the address"
		}
		if advice += "."; !c.isThrottled(now) {
			advice += " To order at once, use " + renewCommand(domain) + "."
		}
		return &pb.DomainProblem{Cause: "order_failed", Text: lack + "the order failed: " + failure.Reason, Advice: advice}
	case !has && c.pending && now.Sub(c.started) >= slowOrder:
		return &pb.DomainProblem{
			Cause: "certificate_unavailable", Text: lack + "the ACME server hasn't completed the order",
			Advice: "Check that Marathon's host can reach that server. Marathon keeps trying.",
		}
	case !has:
		return &pb.DomainProblem{Cause: "certificate_pending", Text: "its certificate is being obtained", Pending: true}
	}
	return nil
}

func renewCommand(domain string) string {
	return "`" + text.ShellLine("troupe", "app", "renew", domain) + "`"
}

// expiresSoon reports whether the expiry needs attention. An ordered certificate with a short lifetime is always close
// to it, so it counts only if its renewal is overdue.
func (c *certificate) expiresSoon(now time.Time) bool {
	if c.stored.GetCertificate() == "" {
		return false
	}
	left := c.stored.NotAfter.AsTime().Sub(now)
	return left < expiryWarning && (c.source == pb.Domain_OWN || left < c.lifetime()/6)
}

func (c *certificate) expiry(now time.Time) string {
	end := c.stored.NotAfter.AsTime()
	if now.After(end) {
		return "expired at " + end.Format(minuteFormat)
	}
	return "expires at " + end.Format(minuteFormat)
}

// Problems finds denied domains, unusable passwords, and certificates that are missing or expire soon. Pass them to Track.
func (g *Ingress) Problems(now time.Time) (found []*pb.ProblemRecord) {
	if g.domains.Len() == 0 {
		return nil
	}
	g.changed = true // Certificates become due as time passes.
	g.expireReports(now)
	for id, r := range g.routes.All() {
		for name, label := range r.unmet.All() {
			if g.hasBuiltin(now) {
				found = append(found, &pb.ProblemRecord{AppId: id, Subject: name, Trouble: &trouble.Trouble{
					Kind: kindDenied, Severity: trouble.Severity_CRITICAL, Step: reason.Do(reason.Explain, id),
					Affected: []string{"app " + id}, AffectedCount: 1,
					Text: fmt.Sprintf("domain %s of app %s: %s; use HAProxy, or remove the label", name, id, denial(label).Text),
				}})
			}
		}
	}
	for name, d := range g.domains.All() {
		c := &d.certificate
		problem, soon := c.explain(now, name), c.expiresSoon(now)
		if !soon && (problem == nil || problem.Pending) {
			continue
		}
		id := g.certificateOwner(name)
		one := &trouble.Trouble{
			Severity: trouble.Severity_WARNING, Step: reason.Do(reason.Explain, id), Affected: []string{"app " + id}, AffectedCount: 1,
		}
		if soon {
			one.Kind, one.Text = kindExpires, fmt.Sprintf("certificate of %s %s", name, c.expiry(now))
		} else if problem.Cause == keptCause {
			one.Kind, one.Text, one.Severity = keptCause, fmt.Sprintf("domain %s: %s", name, problem.Text), trouble.Severity_NOTICE
		} else {
			one.Kind, one.Text = "certificate_failing", fmt.Sprintf("domain %s: %s", name, problem.Text)
		}
		if has := c.stored.GetCertificate() != ""; !has && g.isKept(now, name) {
			one.Text += "; the load balancers use its former certificate"
		} else if !has || now.After(c.stored.NotAfter.AsTime()) {
			one.Severity = trouble.Severity_CRITICAL
		}
		found = append(found, &pb.ProblemRecord{Subject: name, Trouble: one})
	}
	return append(found, g.passwordProblems(now)...)
}

// isKept reports whether all balancers serve a domain with an earlier certificate. Marathon forgets that one when it restarts.
func (g *Ingress) isKept(now time.Time, name string) bool {
	for b := range g.balancers.Values() {
		if b.connected(now) && !slices.Contains(b.last.Kept, name) {
			return false
		}
	}
	return g.serving(now) != nil
}

// hasBuiltin reports whether a connected balancer may be the built-in one.
func (g *Ingress) hasBuiltin(now time.Time) bool {
	for b := range g.balancers.Values() {
		if b.connected(now) && !b.last.Balancer.GetHaproxy() {
			return true
		}
	}
	return false
}

// HasOnlyHAProxy reports whether balancers are serving, and none of them is the built-in one.
func (g *Ingress) HasOnlyHAProxy(now time.Time) bool {
	return g.serving(now) != nil && !g.hasBuiltin(now)
}

// hasBuiltinAt reports whether a connected built-in balancer has this HTTP port of a host; 0 stands for any port.
func (g *Ingress) hasBuiltinAt(now time.Time, host string, port int32) bool {
	for b := range g.balancers.Values() {
		if at := b.last.Balancer; b.connected(now) && !at.GetHaproxy() && at.GetHost() == host && (port == 0 || at.GetHttpPort() == port) {
			return true
		}
	}
	return false
}

// HAProxyHosts returns the hosts on which HAProxy serves domains.
func (g *Ingress) HAProxyHosts(now time.Time) (hosts []string) {
	for b := range g.balancers.Values() {
		if at := b.last.Balancer; b.connected(now) && at.GetHaproxy() && at.GetHttpPort() > 0 && !slices.Contains(hosts, at.GetHost()) {
			hosts = append(hosts, at.GetHost())
		}
	}
	return hosts
}

// denial explains why the built-in balancer denies the requests for a domain.
func denial(label string) *pb.DomainProblem {
	return &pb.DomainProblem{
		Cause: "protection_unsupported", Text: "the built-in load balancer denies all requests, because it can't enforce the label " + label,
		Advice: "Use `troupe app update --password=SECRET` or `troupe app update --allow=RANGE`, and then remove the label. Or serve the app with HAProxy (`troupe lb --domain_certificates`).",
	}
}
