package marathon

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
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

func (r routedApps) Serve(id string, targets []*ingress.Target) {
	a := r.m.apps.Get(id)
	instances := a.serving()
	for _, target := range targets {
		protection := protectionOf(a.definition(), target.Domain, target.Secure)
		target.Unmet, target.HSTS = protection.unmet, protection.hsts
		for _, i := range instances {
			if address := i.backend(target.Domain); address != "" {
				target.Backends = append(target.Backends, address)
			}
		}
	}
}

func (r routedApps) Runs(task string) bool {
	return r.m.instances[task] != nil && r.m.instances[task].runs()
}

func (r routedApps) Withdrawn(s *framework.Session, task string) {
	if i := r.m.instances[task]; i != nil {
		if i.withdrawing = false; i.record.GetKilling() {
			i.requestKill(s)
		}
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

// leaveRoutes delays the kill of an instance that balancers may use.
func (m *Marathon) leaveRoutes(s *framework.Session, i *instance) {
	var addresses []string
	if i.runs() {
		for _, domain := range append(ingress.DomainsOf(i.app.at(i.made.version)), m.ingress.Routed(i.app.id())...) {
			addresses = append(addresses, i.backend(domain))
		}
	}
	if i.withdrawing = len(addresses) > 0; i.withdrawing {
		m.ingress.Withdraw(s, i.taskID, addresses)
		m.ingress.Reroute(i.app.id(), i.app.definition())
	}
}

// portOfDomain returns the port of a domain in a definition: its index or, on a container network, an undeclared number.
func portOfDomain(d ingress.Domain, definition *pb.App) (index, number *int32, found bool) {
	ports, own := portsOf(definition), definition.Networks[0].GetMode() == modeContainer
	wanted, err := strconv.ParseUint(d.Port, 10, 16)
	isNumber := err == nil && wanted > 0
	for n, p := range ports {
		matches := d.Port == "" || p.name == d.Port || isNumber && p.declared == int32(wanted)
		if matches && strings.Contains(cmp.Or(p.protocol, "tcp"), "tcp") && (p.published || own) {
			return new(int32(n)), nil, true
		}
	}
	return nil, new(int32(wanted)), isNumber && own
}

// backend returns the address at which the instance serves a domain; empty if it has none. An instance of an earlier
// version keeps the port of that version.
func (i *instance) backend(domain ingress.Domain) string {
	definition := i.app.at(i.made.version)
	if definition == nil {
		return ""
	}
	for _, own := range ingress.DomainsOf(definition) {
		if own.Name == domain.Name {
			domain = own
		}
	}
	definition = withPorts(definition, i.taskID)
	index, number, found := portOfDomain(domain, definition)
	if !found || len(i.addresses) == 0 && (index == nil || i.hostPorts(definition)[*index] == 0) {
		return ""
	}
	return i.address(definition, number, index, "")
}

// checkDomains rejects invalid domains, and those of other apps.
func (m *Marathon) checkDomains(p *problems, changes []change) {
	const at = "/labels/" + pb.DomainLabel
	changed, claimed := map[string]bool{}, map[string]string{}
	for _, c := range changes {
		changed[c.id] = true
	}
	for _, c := range changes {
		p.at = c.at
		specs := ingress.DomainsOf(c.after)
		checkCertificateLabel(p, c.after, len(specs) > 0)
		if len(specs) > maxDomainsPerApp {
			p.add(at, "%d domains are over the limit of %d per app", len(specs), maxDomainsPerApp)
			continue
		}
		for _, spec := range specs {
			owner := claimed[spec.Name]
			if current := m.ingress.Owner(spec.Name); owner == "" && !changed[current] {
				owner = current
			}
			switch {
			case spec.Invalid() != "":
				p.add(at, "%s", spec.Invalid())
			case owner == c.id:
				p.add(at, "%s is listed more than once", spec.Name)
			case owner != "":
				p.add(at, "%s already belongs to %s; remove it there first", spec.Name, m.describeOwner(owner))
			default:
				checkDomainPort(p, c.after, spec)
			}
			claimed[spec.Name] = c.id
		}
	}
}

func (m *Marathon) renewCertificates(s *framework.Session, msg *pb.RenewCertificates) {
	id := appid.Absolute(msg.AppId)
	if m.apps.Get(id).definition() == nil {
		s.Reply(refuse(notFound, "App '%s' does not exist", id))
		return
	}
	names, err := m.ingress.Renew(s.Now(), id, strings.ToLower(msg.Domain))
	if err != nil {
		s.Reply(refuse(conflict, "%v", err))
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

func checkDomainPort(p *problems, definition *pb.App, spec ingress.Domain) {
	if len(definition.Networks) == 0 {
		return // validateNetworks reports this.
	}
	const at = "/labels/" + pb.DomainLabel
	switch _, _, found := portOfDomain(spec, definition); {
	case found:
	case spec.Port == "":
		p.add(at, "%s needs a TCP port, but the app has none that a load balancer can reach; add one, for example with --port", spec.Name)
	default:
		p.add(at, "%s: the app has no TCP port '%s' that a load balancer can reach; expected the number or name of one of its ports", spec.Name, spec.Port)
	}
}

func checkCertificateLabel(p *problems, definition *pb.App, hasDomains bool) {
	const at = "/labels/" + pb.CertificateLabel
	secret := definition.GetLabels()[pb.CertificateLabel]
	if secret == "" {
		return
	}
	if !hasDomains {
		p.add(at, "requires the label %s", pb.DomainLabel)
	} else if err := secrets.CheckScope(secret, appid.Parent(definition.GetId()), definition.GetConfined()); err != nil {
		p.add(at, "%v", err)
	}
}
