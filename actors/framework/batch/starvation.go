package batch

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/resources"
)

// Small jobs would take every gap before a large one fits, so the master collects room for starving lines. That room bypasses the
// master's fair sharing. A line therefore doesn't starve because of a role with a smaller share than its own.

// overtakingTime is how long smaller jobs can pass a line before it is starving.
const overtakingTime = 5 * time.Second

func (s size) plus(other size, times int) size {
	for i := range s {
		s[i] += other[i] * resources.Milli(times)
	}
	return s
}

// countAttempts adds attempts of a job to the sums of its role.
func (q *queue) countAttempts(j *job, count int) {
	name := j.role()
	q.used[name] = q.used[name].plus(j.shape().size, count*int(j.spec().Tasks))
	if q.running[name] += count * j.weight(); q.running[name] == 0 {
		delete(q.running, name)
		delete(q.used, name)
	}
}

func (q *queue) share(r *role) float64 { return q.shareOf(r, q.used[r.name]) }

// shareOf returns the weighted dominant share of resources in a role. Until the capacity is known, only CPUs count.
func (q *queue) shareOf(r *role, used size) (share float64) {
	for i, total := range cmp.Or(q.total, size{1}) {
		if total > 0 {
			share = max(share, float64(used[i])/float64(total))
		}
	}
	return share / cmp.Or(q.capacity.GetWeights()[r.name], 1)
}

// isNext reports whether no waiting role has a smaller share.
func (q *queue) isNext(r *role) bool {
	for other := range q.roles.Values() {
		if other.lines.Len() > 0 && q.share(other) < q.share(r) {
			return false
		}
	}
	return true
}

// isFarBehind reports whether a role would have a smaller share than a waiting one even with a further item.
func (q *queue) isFarBehind(r *role, item shape) bool {
	share := q.shareOf(r, q.used[r.name].plus(item.size, int(item.tasks)))
	for other := range q.roles.Values() {
		if other.lines.Len() > 0 && share < q.share(other) {
			return true
		}
	}
	return false
}

// markOvertaken marks the lines that wait while a role has started a smaller shape.
func (q *queue) markOvertaken(s *framework.Session, by *role, started shape) {
	for r := range q.roles.Values() {
		if r != by && q.share(r) >= q.share(by) {
			continue
		}
		for l := range r.lines.Values() {
			if isLarger := l.shape.tasks > started.tasks || started.size.holds(l.shape.size, 1) == 0; isLarger {
				l.markStarving(s)
			}
		}
	}
}

func (l *line) markStarving(s *framework.Session) {
	l.starving = l.starving || since(s, l.since).Abs() >= overtakingTime
}

// maxDemands is the number of demands for each role.
const maxDemands = 4

func (q *queue) listDemands() (list []framework.Demand) {
	for r := range q.roles.Values() {
		lines := slices.DeleteFunc(slices.Collect(r.lines.Values()), func(l *line) bool { return !l.starving })
		slices.SortFunc(lines, compareLines)
		for _, l := range lines[:min(len(lines), maxDemands)] {
			j := l.jobs[0]
			list = append(list, framework.Demand{
				Name: fmt.Sprintf("job %d since %.3f", j.id(), l.since), Role: r.name,
				Resources: j.need(), Tasks: int(l.shape.tasks), Spread: l.shape.spread, Avoid: q.avoidedAgents(j),
			})
		}
	}
	return list
}
