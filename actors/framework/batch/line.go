package batch

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// The master divides the cluster among the roles, one for each top-level group. Within a role, jobs wait in lines, one for each
// shape. If the first job of a line doesn't fit, none of the others does, so placement reads only the first ones.

// role contains the jobs of a top-level group that can start an item.
type role struct {
	name  string
	lines ordered.Map[shape, *line]
	// offers is empty between turns, except while they are gathered; see place.
	offers []*mesos.Offer
	// revive means that declined offers may suit now.
	revive, suppressed bool
	// refusal is why the master doesn't allow the role.
	refusal string
	// idleSweeps counts the sweeps for which it has been empty or refused.
	idleSweeps int
	// sweepsWithoutOffer counts those for which it has had jobs since its last offer.
	sweepsWithoutOffer int
}

// size contains the amounts of the resources in sizeNames.
type size [3]resources.Milli

var sizeNames = [3]string{"cpus", "mem", "gpus"}

func sizeOf(cpus, mem, gpus float64) size {
	return size{resources.FromFloat(cpus), resources.FromFloat(mem), resources.FromFloat(gpus)}
}

// holds returns how often a need fits, up to a limit.
func (s size) holds(need size, limit int) int {
	for i := range s {
		if need[i] > 0 {
			limit = min(limit, int(s[i]/need[i]))
		}
	}
	return limit
}

// shape is equal for jobs that fit the same offers.
type shape struct {
	size   size
	tasks  uint32
	spread bool
	// avoider is the ID of a job that avoids agents.
	avoider uint32
	// hosts is the key of the job's rules for hosts.
	hosts string
}

// maxLines limits the lines that deployers create in a role, because each offer is compared with all of them.
const maxLines = 1000

// line contains at least one job, sorted by ID.
type line struct {
	shape shape
	jobs  []*job
	// since is the time of its last launch, or of its creation.
	since float64
	// starving means that it has been passed over since then, or that its role hasn't caught up yet. The master collects room for it.
	starving bool
}

func topLevel(group string) string {
	top, _, _ := strings.Cut(strings.TrimPrefix(group, "/"), "/")
	return "/" + top
}

func (j *job) role() string { return cmp.Or(topLevel(j.spec().Group)[1:], resources.AnyRole) }

func (j *job) shape() shape {
	spec := j.spec()
	result := shape{size: sizeOf(spec.Cpus, spec.Mem, float64(spec.Gpus)), tasks: spec.Tasks, spread: spec.Spread && spec.Tasks > 1, hosts: j.hosts.key}
	if len(j.progress.Avoided) > 0 {
		result.avoider = j.id()
	}
	return result
}

// tasksOn returns how many tasks of an item fit into some resources of an agent.
func (j *job) tasksOn(agent, host string, free size) int {
	switch need := j.shape(); {
	case slices.Contains(j.progress.Avoided, agent), !j.hosts.allows(host):
		return 0
	case need.spread:
		return free.holds(need.size, 1)
	default:
		return free.holds(need.size, int(need.tasks))
	}
}

func (l *line) position(j *job) int {
	at, _ := slices.BinarySearchFunc(l.jobs, j.id(), func(other *job, id uint32) int { return cmp.Compare(other.id(), id) })
	return at
}

// updateLine keeps a job in the line of its shape while it can start an item.
func (q *queue) updateLine(s *framework.Session, j *job) {
	r := q.roles.Get(j.role())
	if l := j.line; l != nil && (!j.canStart() || l.shape != j.shape()) {
		if at := l.position(j); at == 0 {
			l.jobs[0], l.jobs = nil, l.jobs[1:]
		} else {
			l.jobs = slices.Delete(l.jobs, at, at+1)
		}
		if j.line = nil; len(l.jobs) == 0 {
			r.lines.Delete(l.shape)
		}
	}
	if j.line != nil || !j.canStart() {
		return
	}
	if r == nil {
		r, q.rolesChanged = &role{name: j.role()}, true
		q.roles.Set(r.name, r)
	}
	if j.line = r.lines.Get(j.shape()); j.line == nil {
		j.line, r.revive, r.idleSweeps = &line{shape: j.shape(), since: now(s)}, true, 0
		r.lines.Set(j.shape(), j.line)
	}
	if j.prefersNetwork() && (!q.network.isWanted || len(j.line.jobs) == 0 && j.progress.Started == 0) {
		q.network.isWanted = true
		q.network.ask(s)
	}
	j.line.jobs = slices.Insert(j.line.jobs, j.line.position(j), j)
}

// compareLines puts starving lines first, by how long they have waited. The others follow in the order of submission.
func compareLines(a, b *line) int {
	switch {
	case a.starving && !b.starving:
		return -1
	case b.starving && !a.starving:
		return 1
	case a.starving && a.since != b.since:
		return cmp.Compare(a.since, b.since)
	}
	return cmp.Compare(a.jobs[0].id(), b.jobs[0].id())
}

// requestOffers tells the master which roles need offers, and reports whether any does.
func (q *queue) requestOffers(s *framework.Session) (waiting bool) {
	if !q.connected {
		return false
	}
	if q.rolesChanged {
		q.sendRoles(s)
	}
	for r := range q.roles.Values() {
		idle := r.lines.Len() == 0
		switch {
		case r.refusal != "":
		case idle && !r.suppressed:
			s.Suppress(r.name)
		case !idle && (r.revive || r.suppressed):
			s.Revive(r.name)
		}
		r.revive, r.suppressed, waiting = false, idle, waiting || !idle
	}
	return waiting
}

// sendRoles subscribes to the roles, all suppressed. requestOffers then revives those with jobs.
func (q *queue) sendRoles(s *framework.Session) {
	names := []string{resources.AnyRole}
	for r := range q.roles.Values() {
		if r.suppressed = true; r.refusal == "" && r.name != resources.AnyRole {
			names = append(names, r.name)
		}
	}
	s.TakePart(names, names)
	s.Suppress() // The SDK then expects no offers.
	q.rolesChanged = false
}

// dropRefusedRoles leaves the roles that a refusal names, so that they don't block the others.
func (q *queue) dropRefusedRoles(s *framework.Session, reason string) {
	words := strings.FieldsFunc(reason, func(c rune) bool { return strings.ContainsRune(` ,'"{}`, c) })
	for r := range q.roles.Values() {
		if r.refusal == "" && r.name != resources.AnyRole && strings.Contains(strings.ToLower(reason), "role") && slices.Contains(words, r.name) {
			r.refusal, r.idleSweeps = reason, 0
			q.sendRoles(s)
		}
	}
}

// roleSweeps is the number of sweeps after which an empty role is left, and a refused one is tried again. The master stores each
// change of the roles.
const roleSweeps = int(5 * time.Minute / sweepInterval)

// reviveSweeps is the number of sweeps without an offer after which a role asks again.
const reviveSweeps = int(30 * time.Second / sweepInterval)

func (q *queue) sweepRoles() {
	for r := range q.roles.Values() {
		if r.lines.Len() > 0 { // Calls can overtake each other, so the master may have applied an earlier one last.
			r.sweepsWithoutOffer++
			r.revive = r.revive || r.sweepsWithoutOffer%reviveSweeps == 0
			q.rolesChanged = q.rolesChanged || r.sweepsWithoutOffer%roleSweeps == 0
		}
		for l := range r.lines.Values() { // A gang needs its offers together, but those that were declined at different times return apart.
			r.revive = r.revive || l.shape.tasks > 1
		}
		if r.idleSweeps++; r.lines.Len() > 0 && r.refusal == "" || q.gatherings.Has(r.name) {
			r.idleSweeps = 0
		}
		if r.idleSweeps < roleSweeps {
			continue
		}
		if r.refusal, q.rolesChanged = "", true; r.lines.Len() == 0 {
			q.roles.Delete(r.name)
		}
	}
}
