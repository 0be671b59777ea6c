package ingress

import (
	"slices"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// A rename deletes an app before it creates the successor. Meanwhile, the app with the next shorter path must not get the
// requests: it doesn't require the password, and may answer with status 200. So the path keeps an entry without instances.

// vacancyTime is how long a path stays closed after the deleted apps of its group have stopped.
const vacancyTime = 15 * time.Second

// vacancy is a path of a deleted app.
type vacancy struct {
	name, path, group string
	protected         bool
	until             time.Time
}

// vacate closes the paths of a deleted app.
func (g *Ingress) vacate(now time.Time, id string) {
	r := g.routes.Get(id)
	if r == nil || r.sent == nil {
		return
	}
	protects := func(entry *pb.Domain) bool { return entry.Password+entry.Allow != "" || entry.Denied }
	for _, spec := range r.specs {
		if entries := r.entries(spec.Domain); spec.Path != "" && len(entries) > 0 {
			g.vacancies.Set(spec.Key(), &vacancy{
				name: spec.Name, path: spec.Path, group: appid.Parent(id), protected: slices.ContainsFunc(entries, protects), until: now.Add(vacancyTime),
			})
		}
	}
}

// endVacancies opens the paths that no successor has taken in time.
func (g *Ingress) endVacancies(now time.Time, apps Apps) {
	for key, v := range g.vacancies.All() {
		if latest := now.Add(vacancyTime); v.until.After(latest) || apps.Removing(v.group) { // The clock may have been set back.
			v.until = latest
		}
		if now.Before(v.until) {
			continue
		}
		g.vacancies.Delete(key)
		if d := g.domains.Get(v.name); d != nil {
			for _, id := range d.claims {
				g.dirty.Set(id, true)
			}
		}
	}
}

// addVacancies adds the closed paths of a domain to the route of its owner. A protected path is denied, which also covers its
// other spellings.
func (g *Ingress) addVacancies(to *pb.Route) {
	for key, v := range g.vacancies.All() {
		d := g.domains.Get(v.name)
		if d != nil && d.owner() == to.AppId && appid.Parent(to.AppId) == v.group && !d.takers.Has(key) {
			to.ExtendedDomains = append(to.ExtendedDomains, &pb.Domain{
				Name: v.name, Path: v.path, Denied: v.protected, Source: d.published.GetSource(), Certificate: d.published.GetCertificate(),
			})
		}
	}
}
