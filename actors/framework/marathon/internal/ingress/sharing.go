package ingress

import (
	"slices"

	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// The apps of one group can share a domain by paths.

// assignPaths decides which apps get the requests and choose the certificates of domains whose claims have changed.
func (g *Ingress) assignPaths(specs []Domain) {
	for _, spec := range specs {
		d := g.domains.Get(spec.Name)
		if d == nil {
			continue
		}
		formerTakers := d.takers
		d.takers, d.certifying = ordered.Map[string, string]{}, d.owner()
		for _, id := range d.claims {
			if appid.Parent(id) != appid.Parent(d.owner()) {
				continue
			}
			r := g.routes.Get(id)
			if r.certificate != "" && g.routes.Get(d.certifying).certificate == "" {
				d.certifying = id
			}
			for _, own := range r.specs {
				if own.Name == spec.Name && !d.takers.Has(own.Key()) {
					if d.takers.Set(own.Key(), id); formerTakers.Get(own.Key()) != id {
						g.dirty.Set(id, true)
					}
				}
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

// Claims calls each for the domains of all apps.
func (g *Ingress) Claims(each func(id string, spec Domain)) {
	for id, r := range g.routes.All() {
		for _, spec := range r.specs {
			each(id, spec)
		}
	}
}

// served returns the entry for a domain in the route of an app that has no rival for it.
func (r *route) served(spec Domain) *pb.Domain {
	all := slices.Concat(r.sent.Domains, r.sent.ExtendedDomains)
	return all[slices.IndexFunc(all, func(one *pb.Domain) bool { return one.Name == spec.Name && one.Path == spec.Path })]
}

// OutdatedBalancers returns the hosts of the built-in balancers that don't support version.Routing.
func (g *Ingress) OutdatedBalancers() (hosts []string) {
	for b := range g.balancers.Values() {
		if at := b.last.Balancer; !at.GetExtended() && !at.GetHaproxy() {
			hosts = append(hosts, at.GetHost())
		}
	}
	return hosts
}
