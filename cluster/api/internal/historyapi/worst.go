package historyapi

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/history"
)

const (
	maxSpells, maxCauses = 10, 8

	// An interval is bad if these shares of its requests fail or are slow. A request is slow if it takes slowFactor times the usual
	// 95th percentile, and at least minSlow.
	badErrors, badSlow = 0.01, 0.05
	slowFactor         = 2
	minSlow            = 100 * time.Millisecond

	// A resource is short from these shares.
	shortCPUs, shortMem, shortDisk = 0.85, 0.95, 0.98
	shortThrottled, shortPressure  = 0.25, 0.25
	// Processes also wait for CPUs on a host that is far from full.
	shortCPUPressure = 0.5

	// A problem that began earlier than this many seconds before a spell doesn't explain its beginning.
	problemLead = 300
)

// markLoss marks the first minutes after the loss of a host as bad, because the requests that clients still send to it aren't counted.
// Later minutes aren't marked, because a host that never returns would otherwise hide all later spells.
func (s *sum) markLoss(loss history.Event) {
	loss.End = min(loss.End, loss.Time+problemLead-1)
	for i, at := range s.times {
		s.intervals[i].hasLostHost = s.intervals[i].hasLostHost || overlaps(loss, at, at+s.step())
	}
}

// worst returns the runs of intervals with failed or slow requests, or with the loss of a host. Without any requests, a shortage or a
// restart also counts.
func (s *sum) worst(report *history.Report) []history.Spell {
	type spell struct {
		first, end int
		harm       float64
	}
	var spells []spell
	harmOf := s.harm(report)
	for i := range s.intervals {
		harm, last := harmOf(i), len(spells)-1
		if s.intervals[i].hasLostHost { // It would have had about as many requests as each of the others.
			harm += max(1, float64(s.intervals[i].traffic.Requests())/float64(max(1, len(s.involved))))
		}
		switch {
		case harm == 0:
		case last >= 0 && spells[last].end == i:
			spells[last].end, spells[last].harm = i+1, spells[last].harm+harm
		default:
			spells = append(spells, spell{i, i + 1, harm})
		}
	}
	slices.SortFunc(spells, func(a, b spell) int { return cmp.Or(cmp.Compare(b.harm, a.harm), cmp.Compare(b.first, a.first)) })
	worst := []history.Spell{}
	for _, one := range spells[:min(len(spells), maxSpells)] {
		var traffic *history.Traffic
		for _, part := range s.intervals[one.first:one.end] {
			traffic = traffic.Add(part.traffic)
		}
		since, until := s.times[one.first], s.times[one.end-1]+s.step()
		causes := append(eventCauses(report.Events, since, until), s.shortages(report, one.first, one.end)...)
		worst = append(worst, history.Spell{
			Time: since, End: until, Requests: traffic.Requests(), Errors: traffic.GetErrors(), P95Millis: traffic.Percentile(0.95),
			Causes: causes[:min(len(causes), maxCauses)],
		})
	}
	return worst
}

// harm returns a function that weighs an interval, with 0 for a good one.
func (s *sum) harm(report *history.Report) func(int) float64 {
	var latencies []float64
	if report.Traffic != nil {
		latencies = slices.Sorted(slices.Values(slices.DeleteFunc(slices.Clone(report.Traffic.P95Millis), math.IsNaN)))
	}
	if len(latencies) == 0 {
		return func(i int) float64 {
			if report.Usage.Restarts[i] > 0 || len(s.shortages(report, i, i+1)) > 0 {
				return 1
			}
			return 0
		}
	}
	usual := time.Duration(latencies[len(latencies)/4]) * time.Millisecond // The median would be slow if most of the range is.
	limit := max(slowFactor*usual, minSlow)
	return func(i int) float64 {
		t := s.intervals[i].traffic
		requests, errors, slow := float64(t.Requests()), float64(t.GetErrors()), float64(t.SlowerThan(limit))
		if errors < badErrors*requests && slow < badSlow*requests {
			return 0
		}
		return errors + slow
	}
}

// eventCauses returns the texts of the events during a spell and just before it. Of the events of one kind and app, it takes the first.
func eventCauses(events []history.Event, since, until int64) []string {
	causes, seen := []string{}, map[[3]string]bool{}
	for _, e := range events {
		key := [3]string{e.Kind, e.Name}
		if e.Name == "" {
			key[2] = e.Text
		}
		isOld := e.Kind == history.Problem && e.Time < since-problemLead
		if overlaps(e, since-slack, until) && !isOld && !seen[key] {
			causes, seen[key] = append(causes, e.Text), true
		}
	}
	return causes[:min(len(causes), maxCauses/2)]
}

// shortages describes the resources that the selected workloads lacked in a range of intervals, each at its peak.
func (s *sum) shortages(report *history.Report, first, end int) (found []string) {
	// check adds a text with the highest share if that reaches the limit, and reports whether it does.
	check := func(limit float64, format, subject string, share func(int) float64) (isShort bool) {
		for i := first; i < end; i++ {
			if value := share(i); value >= limit {
				isShort, limit = true, value
			}
		}
		if isShort {
			found = append(found, fmt.Sprintf(format, subject, 100*limit))
		}
		return isShort
	}
	at := func(series history.Series) func(int) float64 { return func(i int) float64 { return series[i] } }
	for _, h := range s.hosts {
		if !s.query.SelectsAll() && !slices.Contains(h.runs[max(first-1, 0):end], true) {
			continue
		}
		share := func(used, total history.Series) func(int) float64 {
			return func(i int) float64 { return used[i] / total[i] }
		}
		if check(shortCPUs, "the CPUs of %s were %.0f%% busy", h.Hostname, share(h.CPUs, h.CPUsTotal)) ||
			check(shortCPUPressure, "processes on %s waited for CPUs %.0f%% of the time", h.Hostname, at(h.CPUPressure)) {
			found[len(found)-1] += h.busiestIn(first, end)
		}
		if !check(shortMem, "the memory of %s was %.0f%% full", h.Hostname, share(h.Mem, h.MemTotal)) {
			check(shortPressure, "processes on %s waited for memory %.0f%% of the time", h.Hostname, at(h.MemPressure))
		}
		check(shortDisk, "the disk of %s was %.0f%% full", h.Hostname, share(h.Disk, h.DiskTotal))
		check(shortPressure, "processes on %s waited for disks %.0f%% of the time", h.Hostname, at(h.IOPressure))
	}
	check(shortThrottled, "%s were throttled by their CPU limit %.0f%% of the time", "instances", at(report.Usage.Throttled))
	check(shortPressure, "%s waited for memory %.0f%% of the time", "instances", at(report.Usage.MemPressure))
	return found
}

// busiestIn returns a clause about the workload with the most CPU time in one interval of a range. That needn't be the interval in which
// the host was busiest, because a full host is at about 100% in all of them.
func (h *host) busiestIn(first, end int) (clause string) {
	most := 0.0
	for i := first; i < end; i++ {
		if cpus := h.BusiestCPUs[i]; cpus > most {
			most, clause = cpus, fmt.Sprintf(", and %s used %.2f CPUs", h.Busiest[i], cpus)
		}
	}
	return clause
}
