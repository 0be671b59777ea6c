package ingress

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Routes and protection belong to a version of an app. An instance gets only the requests that its own definition asks for,
// so an update that removes a password or moves a path has no effect on the former instances. The exception is protection
// that an update adds, which applies to all instances at once.

// Variant contains the instances of one version that serve a domain.
type Variant struct {
	Definition *pb.App
	Backends   []string
	Version    string
	Canary     bool
	// Unmet is the first label of the definition that the built-in balancer doesn't implement; empty if there is none.
	Unmet string
}

// claim is a domain in a version of an app.
type claim struct {
	Domain
	// former means that the latest version doesn't have the domain, so it yields to other apps.
	former bool
	// pending means that an update has no instance for the domain, or for the target of the redirect. It yields to the route
	// that has the requests so far.
	pending     bool
	certificate string // the label
	target      string // of a redirect
}

// overrides reports whether the claim of an earlier version counts instead of a later one for the same requests. A redirect
// only counts instead of a domain if its target isn't pending, so two redirects never point at each other.
func (c claim) overrides(later claim) bool {
	if c.pending != later.pending {
		return later.pending
	}
	return later.Redirect && !c.Redirect
}

// claimsOf returns the valid domains of an app's versions, the latest one first. A domain that instances still serve doesn't
// become a redirect yet, and a redirect stays until its replacement works.
func claimsOf(versions []*pb.App, isPending func(Domain) bool) (claims []claim) {
	for n, definition := range versions {
		specs := slices.DeleteFunc(DomainsOf(definition), func(spec Domain) bool { return spec.Invalid() != "" })
		for _, spec := range specs {
			next := claim{Domain: spec, former: n > 0, certificate: definition.Labels[pb.CertificateLabel]}
			if spec.IsTCP() {
				next.certificate = ""
			}
			if spec.Redirect {
				next.target, next.pending = RedirectTarget(specs), isPending(firstExact(specs))
			} else {
				next.pending = isPending(spec)
			}
			switch at := slices.IndexFunc(claims, func(c claim) bool { return c.Name == spec.Name && c.Key() == spec.Key() }); {
			case at < 0:
				claims = append(claims, next)
			case next.overrides(claims[at]):
				next.former = claims[at].former
				claims[at] = next
			}
		}
	}
	return claims
}

// Serves returns the domain of a definition by which its instances get the requests for a domain of any version: the same
// one, or one with a shorter path that the instances receive.
func Serves(definition *pb.App, wanted Domain) (own Domain, found bool) {
	for _, spec := range DomainsOf(definition) {
		covers := spec.Key() == wanted.Key() || spec.covers(wanted) && (spec.Path == "" || definition.Labels[pb.StripPathLabel] != "true")
		isLonger := !found || len(spec.Path) > len(own.Path)
		if covers && !spec.Redirect && spec.TLS == wanted.TLS && isLonger {
			own, found = spec, true
		}
	}
	return own, found
}

// password is a secret with users, as a definition names it.
type password struct {
	label    string
	confined bool
}

// check reports whether the app may use the secret. Earlier versions have stored the label without a check.
func (p password) check(id string) error {
	return secrets.CheckScope(p.label, appid.Parent(id), p.confined)
}

// addEntries adds the entries for a target to a route: one for each set of rules that its instances have. base contains what
// they have in common.
func (r *route) addEntries(to *pb.Route, base *pb.Domain, target *Target, latest *pb.App) {
	var entries []*pb.Domain
	for _, v := range target.Variants {
		entry := proto.CloneOf(base)
		entry.StripPath = target.Path != "" && v.Definition.Labels[pb.StripPathLabel] == "true"
		entry.Allow = cmp.Or(v.Definition.Labels[pb.AllowLabel], latest.Labels[pb.AllowLabel])
		entry.Denied = v.Unmet != ""
		if target.IsTCP() {
			own, _ := Serves(v.Definition, target.Domain)
			entry.Tcp = &pb.TcpListener{Port: own.TCP, Tls: own.TLS, ProxyProtocol: own.ProxyProtocol}
			entry.Tcp.Exclusive = definition.HasPrimary(v.Definition)
		}
		for _, def := range []*pb.App{v.Definition, latest} {
			if p := (password{def.Labels[pb.PasswordLabel], def.GetConfined()}); p.label != "" && entry.Password == "" && target.IsHTTP() {
				entry.Password = secrets.Name(p.label)
				entry.Denied = entry.Denied || p.check(to.AppId) != nil // A balancer may have the secret for an app of its group.
				if !slices.Contains(r.passwords, p) {
					r.passwords = append(r.passwords, p)
				}
			}
		}
		if at := slices.IndexFunc(entries, func(other *pb.Domain) bool { return sameRules(entry, other) }); at >= 0 {
			entry = entries[at]
		} else {
			entries = append(entries, entry)
		}
		if v.Unmet == "" {
			entry.Backends, entry.Versions = append(entry.Backends, v.Backends...), append(entry.Versions, slices.Repeat([]string{v.Version}, len(v.Backends))...)
			if v.Canary {
				to.Canary = v.Version
			}
		}
	}
	if slices.ContainsFunc(entries, func(entry *pb.Domain) bool { return !entry.Denied }) {
		entries = slices.DeleteFunc(entries, (*pb.Domain).GetDenied)
	}
	if target.Redirect {
		entries = append(entries, base)
	}
	for _, entry := range entries {
		switch {
		case !target.IsHTTP():
			to.TcpDomains = append(to.TcpDomains, entry)
		case target.IsWildcard() || entry.Path+entry.Redirect+entry.Password+entry.Allow != "":
			to.ExtendedDomains = append(to.ExtendedDomains, entry)
		default:
			to.Domains = append(to.Domains, entry)
		}
	}
}

func sameRules(a, b *pb.Domain) bool {
	sameProtection := a.Allow == b.Allow && a.Password == b.Password && a.Denied == b.Denied
	return sameProtection && a.StripPath == b.StripPath && proto.Equal(a.Tcp, b.Tcp)
}

// entries returns those for a domain in the route of an app that has no rival for it. For a domain that only provides a certificate, they
// are those of its TCP port.
func (r *route) entries(spec Domain) []*pb.Domain {
	all := slices.Concat(r.sent.Domains, r.sent.ExtendedDomains)
	if !spec.IsHTTP() {
		all, spec.Name = slices.Clone(r.sent.TcpDomains), tcpName(spec.publicPort())
	}
	return slices.DeleteFunc(all, func(one *pb.Domain) bool { return one.Name != spec.Name || one.Path != spec.Path })
}
