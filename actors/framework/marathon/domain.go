package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file reads and validates the labels that give an app its domains. route.go sends them to the load balancers,
// certificate.go obtains their certificates, and domainstatus.go explains both.

const (
	maxDomainsPerApp = 100
	// maxDomainLength is the limit of DNS.
	maxDomainLength = 253
)

// domainSpec is an item of the label TROUPE_DOMAIN.
type domainSpec struct {
	name string
	port string // a number or a name; empty: the first port
}

// domainsOf returns the items of a definition's label, which may be invalid.
func domainsOf(definition *pb.App) (specs []domainSpec) {
	label := definition.GetLabels()[pb.DomainLabel]
	if label == "" {
		return nil
	}
	for item := range strings.SplitSeq(label, ",") {
		name, port, _ := strings.Cut(strings.TrimSpace(item), ":")
		specs = append(specs, domainSpec{strings.ToLower(name), port})
	}
	return specs
}

// invalid returns why the name is not a domain; empty if it is one.
func (d domainSpec) invalid() string {
	parts := strings.Split(d.name, ".")
	switch {
	case strings.HasPrefix(d.port, "//"):
		return fmt.Sprintf("'%s:%s' is a URL; expected only its host name, such as shop.example.com", d.name, d.port)
	case strings.HasPrefix(d.name, "*"):
		return fmt.Sprintf("'%s': wildcards are not supported; list each name", d.name)
	case len(d.name) > maxDomainLength:
		return fmt.Sprintf("a name has %d characters, over the limit of %d", len(d.name), maxDomainLength)
	case len(parts) < 2, consistsOf(parts[len(parts)-1], digits),
		slices.ContainsFunc(parts, func(part string) bool { return !isName(part, "-") || len(part) > 63 }):
		return fmt.Sprintf("'%s': expected a domain such as shop.example.com, of letters, digits and hyphens; write international names in Punycode", d.name)
	}
	return ""
}

// isLocal reports whether browsers resolve the name to their own machine. No authority certifies such names.
func isLocal(domain string) bool { return strings.HasSuffix(domain, ".localhost") }

// target returns the port of the domain in a definition: its index or, on a container network, an undeclared number.
func (d domainSpec) target(definition *pb.App) (index, number *int32, found bool) {
	ports, own := portsOf(definition), definition.Networks[0].GetMode() == modeContainer
	wanted, err := strconv.ParseUint(d.port, 10, 16)
	isNumber := err == nil && wanted > 0
	for n, p := range ports {
		matches := d.port == "" || p.name == d.port || isNumber && p.declared == int32(wanted)
		if matches && strings.Contains(cmp.Or(p.protocol, "tcp"), "tcp") && (p.published || own) {
			return new(int32(n)), nil, true
		}
	}
	return nil, new(int32(wanted)), isNumber && own
}

// backend returns the address at which the instance serves a domain; empty if it has none. An instance of an earlier
// version keeps the port of that version.
func (i *instance) backend(domain domainSpec) string {
	definition := i.app.at(i.made.version)
	if definition == nil {
		return ""
	}
	for _, own := range domainsOf(definition) {
		if own.name == domain.name {
			domain = own
		}
	}
	definition = withPorts(definition, i.taskID)
	index, number, found := domain.target(definition)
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
		specs := domainsOf(c.after)
		checkCertificateLabel(p, c.after, len(specs) > 0)
		if len(specs) > maxDomainsPerApp {
			p.add(at, "%d domains are over the limit of %d per app", len(specs), maxDomainsPerApp)
			continue
		}
		for _, spec := range specs {
			owner := claimed[spec.name]
			if known := m.ingress.domains.Get(spec.name); owner == "" && known != nil && !changed[known.owner()] {
				owner = known.owner()
			}
			switch {
			case spec.invalid() != "":
				p.add(at, "%s", spec.invalid())
			case owner == c.id:
				p.add(at, "%s is listed more than once", spec.name)
			case owner != "":
				p.add(at, "%s already belongs to %s; remove it there first", spec.name, m.describeOwner(owner))
			default:
				checkDomainPort(p, c.after, spec)
			}
			claimed[spec.name] = c.id
		}
	}
}

// describeOwner names the app of a domain, if the client may see it.
func (m *Marathon) describeOwner(id string) string {
	if m.rights().Level(id) < rights.Viewer {
		return "an app of another group"
	}
	return "the app " + id
}

func checkDomainPort(p *problems, definition *pb.App, spec domainSpec) {
	if len(definition.Networks) == 0 {
		return // validateNetworks reports this.
	}
	const at = "/labels/" + pb.DomainLabel
	switch _, _, found := spec.target(definition); {
	case found:
	case spec.port == "":
		p.add(at, "%s needs a TCP port, but the app has none that a load balancer can reach; add one, for example with --port", spec.name)
	default:
		p.add(at, "%s: the app has no TCP port '%s' that a load balancer can reach; expected the number or name of one of its ports", spec.name, spec.port)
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
