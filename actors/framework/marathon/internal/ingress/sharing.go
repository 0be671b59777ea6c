package ingress

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// The apps of one group can share a domain by paths.

// assignPaths decides which apps get the requests and choose the certificates of domains whose claims have changed.
func (g *Ingress) assignPaths(specs []claim) {
	assigned := map[string]bool{}
	for _, spec := range specs {
		d := g.domains.Get(spec.Name)
		if d == nil || assigned[spec.Name] {
			continue
		}
		assigned[spec.Name] = true
		formerTakers := d.takers
		g.dirty.Set(d.owner(), true) // It has the vacancies, and may be replaced.
		g.assignName(spec.Name, d)
		for key, id := range d.takers.All() {
			if formerTakers.Get(key) != id {
				g.dirty.Set(id, true)
			}
		}
		for key, id := range formerTakers.All() {
			if d.takers.Get(key) != id && slices.Contains(d.claims, id) {
				g.dirty.Set(id, true)
			}
		}
		g.dirty.Set(d.owner(), true)
	}
}

// assignName sets the owner, the takers and the certificate of a domain. The latest versions of apps have precedence, unless
// they are pending. A path that had a taker never returns to a shorter one while it is claimed, because that may lack its protection.
func (g *Ingress) assignName(name string, d *domain) {
	wants := func(id string) bool {
		return slices.ContainsFunc(g.routes.Get(id).specs, func(spec claim) bool { return spec.Name == name && !spec.former })
	}
	if at := slices.IndexFunc(d.claims, wants); at > 0 {
		d.claims[0], d.claims[at] = d.claims[at], d.claims[0]
	}
	type candidate struct {
		claim
		id string
	}
	var latest, former, pending []candidate
	before := d.takers
	for _, id := range d.claims {
		for _, spec := range g.routes.Get(id).specs {
			switch {
			case spec.Name != name || appid.Parent(id) != appid.Parent(d.owner()):
			case spec.former:
				former = append(former, candidate{spec, id})
			case spec.pending && before.Get(spec.Key()) != id:
				pending = append(pending, candidate{spec, id})
			default:
				latest = append(latest, candidate{spec, id})
			}
		}
	}
	all := slices.Concat(latest, former, pending)
	wildcard := pb.WildcardOf(name)
	usesWildcard := wildcard != name && g.domains.Has(wildcard) && before.Len() == 0 && !slices.ContainsFunc(all, func(c candidate) bool { return !c.pending })
	d.takers, d.secret = ordered.Map[string, string]{}, ""
	for _, c := range all {
		covers := func(other candidate) bool { return !other.pending && other.covers(c.Domain) }
		yields := c.pending && !before.Has(c.Key()) && !g.vacancies.Has(c.Key()) && (usesWildcard || slices.ContainsFunc(all, covers))
		if !yields && !d.takers.Has(c.Key()) {
			d.takers.Set(c.Key(), c.id)
			d.secret = cmp.Or(d.secret, c.certificate)
		}
	}
}

// certificateOwner returns the app that has chosen the certificate of a domain.
func (g *Ingress) certificateOwner(name string) string {
	d := g.domains.Get(name)
	for _, id := range d.claims {
		if slices.ContainsFunc(g.routes.Get(id).specs, func(spec claim) bool { return spec.Name == name && spec.certificate == d.secret }) {
			return id
		}
	}
	return d.owner()
}

// rival returns the app because of which an app doesn't get the requests for one of its domains; empty if it gets them.
func (g *Ingress) rival(id string, spec Domain) string {
	d := g.domains.Get(spec.Name)
	switch taker := d.takers.Get(spec.Key()); taker {
	case id:
		return ""
	case "":
		return d.owner()
	default:
		return taker
	}
}

// Claims calls each for the domains in the latest definitions of all apps.
func (g *Ingress) Claims(each func(id string, spec Domain)) {
	for id, r := range g.routes.All() {
		for _, spec := range r.specs {
			if !spec.former {
				each(id, spec.Domain)
			}
		}
	}
}

// AppsOf returns the apps with a domain, and those with the wildcard that covers it.
func (g *Ingress) AppsOf(name string) (ids []string) {
	for _, name := range []string{name, pb.WildcardOf(name)} {
		if d := g.domains.Get(name); d != nil {
			ids = append(ids, d.claims...)
		}
	}
	return ids
}
