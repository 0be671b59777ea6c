package marathon

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file connects apps with their domains: it validates the labels, and finds the instances and ports for package
// internal/ingress.

// Certifier is the name of the adapter that orders and stores certificates; see TendCertificate. The scheduler decides
// when it does so, and never sees a key.
const Certifier = ingress.Certifier

const maxDomainsPerApp = 100

// routedApps implements ingress.Apps.
type routedApps struct{ m *Marathon }

func (r routedApps) Definition(id string) *pb.App { return r.m.apps.Get(id).definition() }

func (r routedApps) Versions(id string) []*pb.App {
	a := r.m.apps.Get(id)
	if a.definition() == nil {
		return nil
	}
	versions := []*pb.App{a.definition()}
	for _, i := range a.instances {
		if own := i.routedAs(); own != nil && !i.record.GetKilling() && !slices.Contains(versions, own) {
			versions = append(versions, own)
		}
	}
	return versions
}

func (r routedApps) Pending(id string) func(ingress.Domain) bool {
	a, versions := r.m.apps.Get(id), r.Versions(id)
	if d := r.m.locks[id]; d != nil { // The update may stop the former instances first.
		at := slices.IndexFunc(d.record.Before, func(before *pb.App) bool { return before.GetId() == id })
		if at >= 0 && d.record.Before[at].GetInstances() > 0 {
			versions = append(versions, d.record.Before[at])
		}
	}
	return func(domain ingress.Domain) bool {
		lacks := func(definition *pb.App) bool {
			_, has := ingress.Serves(definition, domain)
			return !has
		}
		return len(versions) > 1 && slices.ContainsFunc(versions, lacks) && len(a.serving(domain)) == 0
	}
}

// routedAs returns the definition with the routes of an instance; nil if it isn't stored any more.
func (i *instance) routedAs() *pb.App { return i.app.at(i.made.version) }

func (r routedApps) Serve(id string, targets []*ingress.Target) {
	a, versions := r.m.apps.Get(id), r.Versions(id)
	for _, target := range targets {
		if target.Redirect {
			continue
		}
		latest := protectionOf(a.definition(), target.Domain, target.Secure)
		variantOf := func(definition *pb.App) ingress.Variant {
			own, _ := ingress.Serves(definition, target.Domain)
			return ingress.Variant{Definition: definition, Unmet: cmp.Or(latest.unmet, protectionOf(definition, own, target.Secure).unmet)}
		}
		target.HSTS = latest.hsts
		serving := a.serving(target.Domain)
		if r.m.closing.Has(id) {
			serving = nil
		}
		for _, i := range serving {
			if last := len(target.Variants) - 1; last < 0 || target.Variants[last].Definition != i.routedAs() {
				target.Variants = append(target.Variants, variantOf(i.routedAs()))
			}
			v := &target.Variants[len(target.Variants)-1]
			v.Backends, v.Version, v.Canary = append(v.Backends, i.backend(target.Domain)), i.configuration(), v.Canary || i.isCanaryOf(a.definition())
		}
		for _, definition := range versions { // Without instances, the latest version with the domain decides who gets status 503.
			if _, has := ingress.Serves(definition, target.Domain); has && len(target.Variants) == 0 {
				target.Variants = append(target.Variants, variantOf(definition))
			}
		}
	}
}

func (r routedApps) IsRestricted(id string) bool {
	return r.Definition(id).GetConfined() && !r.m.apps.Get(id).record.GetAdminsOnly()
}

func (r routedApps) Runs(task string) bool {
	return r.m.instances[task] != nil && r.m.instances[task].runs()
}

func (r routedApps) Removing(group string) bool {
	for _, a := range r.m.apps {
		if a.definition() == nil && appid.Parent(a.id()) == group && slices.ContainsFunc(a.instances, (*instance).runs) {
			return true
		}
	}
	return false
}

func (r routedApps) Withdrawn(s *framework.Session, task string) {
	if i := r.m.instances[task]; i != nil {
		if i.withdrawing = false; i.record.GetKilling() {
			i.requestKill(s)
		}
	}
}

// serving returns the instances that get the requests for a domain: the ready ones. If there are none, it returns those that have
// passed all checks, but haven't run for the minimum time or have an agent that only the master may have lost.
func (a *app) serving(domain ingress.Domain) []*instance {
	var ready, likely []*instance
	for _, i := range a.instances {
		switch {
		case i.backend(domain) == "", domain.IsTCP() && !i.hasAppName():
		case i.ready():
			ready = append(ready, i)
		case i.passesChecks() && !i.record.GetKilling() && (i.runs() || i.isUnreachable()):
			likely = append(likely, i)
		}
	}
	if len(ready) == 0 {
		return likely
	}
	return ready
}

// configuration returns the version of the instance, ignoring changes that only scale its app.
func (i *instance) configuration() string {
	return cmp.Or(i.app.at(i.made.version).GetVersionInfo().GetLastConfigChangeAt(), i.made.version)
}

// leaveRoutes delays the kill of an instance that balancers may use.
func (m *Marathon) leaveRoutes(s *framework.Session, i *instance) {
	var addresses []string
	if i.runs() {
		for _, domain := range ingress.DomainsOf(i.routedAs()) {
			addresses = append(addresses, i.backend(domain))
		}
	}
	if i.withdrawing = len(addresses) > 0; i.withdrawing {
		m.ingress.Withdraw(s, i.taskID, addresses)
		m.ingress.Reroute(i.app.id(), i.app.definition())
	}
}

// portOfDomain returns the port of a domain in a definition: its index or, on a container network, an undeclared number.
func portOfDomain(d ingress.Domain, def *pb.App) (index, number *int32, found bool) {
	if n := definition.DomainPort(def, d.Port); n >= 0 {
		return new(int32(n)), nil, true
	}
	wanted, err := strconv.ParseUint(d.Port, 10, 16)
	return nil, new(int32(wanted)), err == nil && wanted > 0 && def.Networks[0].GetMode() == definition.ModeContainer
}

// backend returns the address at which the instance serves a domain; empty if its version doesn't.
func (i *instance) backend(domain ingress.Domain) string {
	def := i.routedAs()
	domain, found := ingress.Serves(def, domain)
	if !found {
		return ""
	}
	def = definition.WithPorts(def, i.taskID)
	index, number, found := portOfDomain(domain, def)
	if !found || len(i.addresses) == 0 && (index == nil || i.hostPorts(def)[*index] == 0) {
		return ""
	}
	return i.address(def, number, index, "")
}

// domainClaims contains the apps that have domains.
type domainClaims struct {
	paths map[string]string // by Domain.Key
	// names contains apps by their names, and covered by the wildcards that cover these; one app of each group.
	names, covered map[string][]string
}

func (c domainClaims) add(id string, spec ingress.Domain) {
	c.paths[spec.Key()] = id
	note := func(apps map[string][]string, name string) {
		if !slices.ContainsFunc(apps[name], func(other string) bool { return appid.Parent(other) == appid.Parent(id) }) {
			apps[name] = append(apps[name], id)
		}
	}
	note(c.names, spec.Name)
	note(c.covered, pb.WildcardOf(spec.Name))
}

// rival returns an app of another group that has the name, a wildcard that covers it, or a name that it covers.
func (c domainClaims) rival(id string, spec ingress.Domain) string {
	for _, other := range slices.Concat(c.names[spec.Name], c.names[pb.WildcardOf(spec.Name)], c.covered[spec.Name]) {
		if appid.Parent(other) != appid.Parent(id) {
			return other
		}
	}
	return ""
}

// checkDomains rejects invalid domains, and those of other apps.
func (m *Marathon) checkDomains(p *refusal.Problems, changes []definition.Change) {
	changed, hasDomains := map[string]bool{}, false
	for _, c := range changes {
		changed[c.ID], hasDomains = true, hasDomains || len(ingress.DomainsOf(c.After)) > 0
		for _, id := range c.Predecessors() {
			changed[id] = changed[id] || m.rights().Level(id) >= rights.Deployer
		}
	}
	claims := domainClaims{map[string]string{}, map[string][]string{}, map[string][]string{}}
	if hasDomains {
		m.ingress.Claims(func(id string, spec ingress.Domain) {
			if !changed[id] {
				claims.add(id, spec)
			}
		})
	}
	for _, c := range changes {
		p.At = c.At
		specs := ingress.DomainsOf(c.After)
		checkRoutingLabels(p, c.After, specs)
		if len(specs) > maxDomainsPerApp {
			p.Add("/labels/"+pb.DomainLabel, "%d domains are over the limit of %d per app", len(specs), maxDomainsPerApp)
			continue
		}
		for _, spec := range specs {
			at := "/labels/" + pb.DomainLabel
			if spec.Redirect {
				at = "/labels/" + pb.RedirectLabel
			} else if spec.IsTCP() {
				at = "/tcp"
			}
			switch owner, rival := claims.paths[spec.Key()], claims.rival(c.ID, spec); {
			case spec.Invalid() != "":
				p.Add(at, "%s", spec.Invalid())
			case owner == c.ID:
				p.Add(at, "%s is listed more than once", spec.Key())
			case owner != "" && spec.IsTCP():
				p.Add(at, "%s already belongs to %s; choose another port, or remove it there first", spec.Name, m.describeOwner(owner))
			case owner != "":
				p.Add(at, "%s already belongs to %s; choose another domain, or remove it there first", spec.Key(), m.describeOwner(owner))
			case spec.IsTCP():
				m.checkTCPPort(p, c.After, spec, specs)
			case rival != "":
				p.Add(at, "%s overlaps with a domain of %s; only apps of one group can share a domain", spec.Key(), m.describeOwner(rival))
			case spec.IsWildcard() && c.After.Labels[pb.CertificateLabel] == "" && !strings.HasSuffix(spec.Name, ".localhost"):
				p.Add(at, "'%s': a wildcard needs your own certificate; set it with `troupe app update --certificate=SECRET`", spec.Name)
			case !spec.Redirect:
				checkDomainPort(p, c.After, spec)
			case ingress.RedirectTarget(specs) == "" || strings.HasPrefix(ingress.RedirectTarget(specs)+"/", spec.Name+"/"):
				p.Add(at, "%s needs another domain without a wildcard as its target", spec.Name)
			}
			claims.add(c.ID, spec)
		}
	}
}

func (m *Marathon) renewCertificates(s *framework.Session, msg *pb.RenewCertificates) {
	id := appid.Absolute(msg.AppId)
	if m.apps.Get(id).definition() == nil {
		s.Reply(refusal.NotFound("App '%s' does not exist", id))
		return
	}
	names, err := m.ingress.Renew(s.Now(), id, strings.ToLower(msg.Domain))
	if err != nil {
		s.Reply(refusal.Conflict("%v", err))
		return
	}
	isOther := func(status *pb.DomainStatus) bool { return !slices.Contains(names, status.Name) }
	s.Reply(&pb.RenewalsStarted{Domains: slices.DeleteFunc(m.ingress.Statuses(s.Now(), id, m.describeOwner), isOther)})
}

// describeOwner names the app of a domain, if the client may see it.
func (m *Marathon) describeOwner(id string) string {
	if m.rights().Level(id) < rights.Viewer {
		return "an app of another group"
	}
	return "the app " + id
}

func checkDomainPort(p *refusal.Problems, definition *pb.App, spec ingress.Domain) {
	if len(definition.Networks) == 0 {
		return // validateNetworks reports this.
	}
	const at = "/labels/" + pb.DomainLabel
	switch _, _, found := portOfDomain(spec, definition); {
	case found, spec.CertificateFor != 0:
	case spec.Port == "" && len(definition.Tcp) > 0:
		p.Add(at, "%s has no use, because the app has neither a port for HTTP nor tls: true in tcp; add one of these", spec.Name)
	case spec.Port == "":
		p.Add(at, "%s needs a TCP port, but the app has none that a load balancer can reach; add one with `troupe app update --port=PORT` or, in a Compose file, with expose", spec.Name)
	default:
		p.Add(at, "%s: the app has no TCP port '%s' that a load balancer can reach; expected the number or name of one of its ports", spec.Name, spec.Port)
	}
}

func checkRoutingLabels(p *refusal.Problems, definition *pb.App, specs []ingress.Domain) {
	labels := []string{pb.CertificateLabel, pb.PasswordLabel, pb.AllowLabel, pb.StripPathLabel, pb.RedirectLabel, pb.CompressLabel}
	for _, label := range labels {
		at, value := "/labels/"+label, definition.GetLabels()[label]
		var err error
		switch {
		case value == "":
		case len(specs) == 0, label != pb.AllowLabel && specs[0].IsTCP():
			p.Add(at, "requires the label %s", pb.DomainLabel)
		case label == pb.PasswordLabel && !slices.ContainsFunc(specs, ingress.Domain.IsHTTP):
			p.Add(at, "protects only HTTP; to limit the clients of a TCP port, use %s", pb.AllowLabel)
		case label == pb.CertificateLabel, label == pb.PasswordLabel:
			err = secrets.CheckScope(value, appid.Parent(definition.GetId()), definition.GetConfined())
		case label == pb.AllowLabel:
			_, err = pb.ParseNetworks(value)
		case (label == pb.StripPathLabel || label == pb.CompressLabel) && value != "true" && value != "false":
			p.Add(at, "expected true or false")
		}
		if err != nil {
			p.Add(at, "%v", err)
		}
	}
}
