package ingress

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/journal"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Marathon learns the problems of domains from the balancers and the Certifier. After a restart of Marathon or of a balancer, these
// reports are missing for some time. Marathon therefore stores each problem, and reports it until the app or domain is seen healthy or is
// removed.

// KeyPrefix is the prefix of the keys that an Ingress stores. Restore deletes unknown entries with this prefix. Other unknown
// entries keep Marathon from leading.
const KeyPrefix = "marathon/lost/"

const (
	keyBalancer = KeyPrefix + "balancer/"
	keyProblem  = KeyPrefix + "problem/"
	keyFailing  = KeyPrefix + "failing"
)

// The kinds of problems that are used in several files.
const (
	KindUnserved = "domain_unserved"
	kindExpires  = "certificate_expires"
	kindDenied   = "domain_denied"
)

// Restore loads an entry with KeyPrefix.
func (g *Ingress) Restore(now time.Time, out *journal.Journal, entry *local.Entry) error {
	balancer, problem := &pb.BalancerRecord{}, &pb.ProblemRecord{}
	switch {
	case strings.HasPrefix(entry.Key, keyBalancer):
		if err := journal.Read(entry, balancer); err != nil {
			return err
		}
		if key := rosterKey(balancer); !g.roster.Has(key) { // The balancer may have opened its event stream before this entry is loaded.
			g.roster.Set(key, &rosterEntry{record: balancer, seen: now, deadline: now.Add(returnTimeout)})
		}
	case strings.HasPrefix(entry.Key, keyProblem):
		if err := journal.Read(entry, problem); err != nil {
			return err
		}
		g.problems.Set(problemKey(problem), problem)
	case strings.HasPrefix(entry.Key, keyFailing+"/"):
		g.failing.Set(strings.TrimPrefix(entry.Key, keyFailing), true)
	case strings.HasPrefix(entry.Key, keyStopMessage+"/"):
		stopped := &pb.Route{}
		if err := journal.Read(entry, stopped); err != nil {
			return err
		}
		g.stopMessages.Set(stopped.AppId, stopped.StopMessage)
	default: // An earlier version has stored a lost task.
		out.Forget(entry.Key)
	}
	return nil
}

func problemKey(p *pb.ProblemRecord) string {
	return p.Trouble.GetKind() + " " + p.AppId + " " + p.Subject
}

// NeedsChecks reports whether problems can begin or end as time passes.
func (g *Ingress) NeedsChecks() bool {
	for m := range g.roster.Values() {
		if m.record.Haproxy {
			return true
		}
	}
	return g.HasDomains() || g.problems.Len()+g.failing.Len() > 0
}

// IsUnserved reports whether an app has a problem of KindUnserved.
func (g *Ingress) IsUnserved(id string) bool {
	return g.problems.Has(problemKey(&pb.ProblemRecord{AppId: id, Trouble: &trouble.Trouble{Kind: KindUnserved}}))
}

// Track stores the problems that were just found, and returns all that haven't ended. isWanted reports whether an app should
// have instances.
func (g *Ingress) Track(now time.Time, out *journal.Journal, found []*pb.ProblemRecord, isWanted func(id string) bool) (open []*trouble.Trouble) {
	var current ordered.Map[string, bool]
	for _, p := range found {
		key := problemKey(p)
		current.Set(key, true)
		former := g.problems.Get(key)
		if p.Trouble.Severity > trouble.Severity_NOTICE {
			p.Trouble.Since = cmp.Or(former.GetTrouble().GetSince(), p.Trouble.Since, inSeconds(now))
		}
		if !proto.Equal(p, former) {
			g.problems.Set(key, p)
			out.Keep(keyProblem+key, p)
		}
	}
	for key, p := range g.problems.All() {
		if current.Has(key) || !g.hasEnded(now, p, isWanted) {
			open = append(open, proto.CloneOf(p.Trouble))
			continue
		}
		g.problems.Delete(key)
		out.Forget(keyProblem + key)
	}
	return open
}

// hasEnded reports whether a stored problem that the last check didn't find is known to be resolved.
func (g *Ingress) hasEnded(now time.Time, p *pb.ProblemRecord, isWanted func(id string) bool) bool {
	if p.AppId == "" {
		d := g.domains.Get(p.Subject)
		return d == nil || d.certificate.isFreeOf(now, p.Trouble.GetKind())
	}
	r := g.routes.Get(p.AppId)
	switch kind := p.Trouble.GetKind(); {
	case r == nil:
		return true
	case kind == kindDenied:
		return !r.unmet.Has(p.Subject) || g.usesOnlyHAProxy(now)
	case kind == unusablePasswords:
		return len(r.passwords) == 0 || g.isObserved(now, r) && g.passwordProblem(now, p.AppId) == nil
	}
	return !isWanted(p.AppId) || slices.Contains([]string{"no_ready_instance", "domain_taken"}, p.Trouble.Reason) || g.isObserved(now, r)
}

// isObserved reports whether the reports of the balancers would show the problems of a route.
func (g *Ingress) isObserved(now time.Time, r *route) bool {
	return g.serving(now) != nil && g.distributed(now, r.number) && !g.awaitsBalancer(now) && (g.hasBuiltin(now) || g.usesOnlyHAProxy(now))
}

// CheckRequests marks the apps that fail nearly all requests. It removes the mark when a balancer has seen requests succeed again. The
// mark is sent with the route, so that a restarted balancer also watches for the recovery.
func (g *Ingress) CheckRequests(now time.Time, out *journal.Journal, isWanted func(id string) bool) {
	for id, r := range g.routes.All() {
		if !g.failing.Has(id) && isWanted(id) && g.failsRequests(now, r) {
			g.failing.Set(id, true)
			g.dirty.Set(id, true)
			out.Keep(keyFailing+id, &pb.ProblemRecord{AppId: id})
		}
	}
	for id := range g.failing.All() {
		if r := g.routes.Get(id); r == nil || !isWanted(id) || !g.failsRequests(now, r) && g.hasRecovered(now, r) {
			g.failing.Delete(id)
			g.Reroute(id, nil)
			out.Forget(keyFailing + id)
		}
	}
}

// failsRequests reports whether a balancer finds that all versions behind one of an app's domains fail.
func (g *Ingress) failsRequests(now time.Time, r *route) bool {
	for b := range g.balancers.Values() {
		if !b.connected(now) || len(b.last.Traffic) == 0 {
			continue
		}
		for _, spec := range r.specs {
			var versions []string
			for _, entry := range r.entries(spec.Domain) {
				versions = append(versions, entry.Versions...)
			}
			if b.failsAll(r.sent.AppId, versions) {
				return true
			}
		}
	}
	return false
}

// hasRecovered reports whether a balancer has seen the requests for an app succeed. HAProxy can't report a recovery, so it is assumed.
func (g *Ingress) hasRecovered(now time.Time, r *route) bool {
	for b := range g.balancers.Values() {
		if b.isServing(now) && !b.last.Balancer.GetHaproxy() && slices.Contains(b.last.Recovered, r.sent.AppId) {
			return true
		}
	}
	return g.usesOnlyHAProxy(now)
}
