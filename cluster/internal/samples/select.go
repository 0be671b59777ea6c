package samples

import (
	"cmp"
	"maps"
	"slices"

	"github.com/troupe-project/troupe/messages/history"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// maxExits limits a Selection to the latest exits.
const maxExits = 5000

// Select adds up the samples of a host for a query. It omits the workloads that the reader may not view. A directory can be empty.
func Select(agentDir, balancerDir string, query history.Query, mayView func(history.Key) bool) *history.Selection {
	s := &selector{
		query: query, mayView: mayView,
		intervals: map[int64]*history.Interval{}, workloads: map[history.Key]*workload{}, routed: map[string]*workload{},
	}
	for sample := range Read(agentDir, query.Interval, query.Since, query.Until, "") {
		s.addUsage(sample)
	}
	// A load balancer has samples of all apps of the cluster, and most queries select few.
	prefix := appid.Absolute(cmp.Or(query.App, query.Group, query.Job, query.Name))
	for sample := range Read(balancerDir, query.Interval, query.Since, query.Until, prefix) {
		s.addTraffic(sample)
	}
	selection := &history.Selection{Exits: s.exits[max(0, len(s.exits)-maxExits):]}
	for _, start := range slices.Sorted(maps.Keys(s.intervals)) {
		selection.Intervals = append(selection.Intervals, s.intervals[start])
	}
	for _, one := range s.workloads {
		if one.total != nil {
			selection.Totals = append(selection.Totals, one.total)
		}
	}
	return selection
}

type selector struct {
	query     history.Query
	mayView   func(history.Key) bool
	intervals map[int64]*history.Interval
	workloads map[history.Key]*workload
	routed    map[string]*workload // the apps of the load balancer by their IDs
	exits     []*history.Workload
}

// workload caches the decisions about a workload, which occurs in hundreds of samples.
type workload struct {
	visible bool
	total   *history.Workload // nil unless it is visible and selected
}

func (s *selector) workload(key history.Key) *workload {
	found := s.workloads[key]
	if found == nil {
		found = &workload{visible: s.mayView(key)}
		if found.visible && s.query.Selects(key) {
			found.total = key.Workload()
		}
		s.workloads[key] = found
	}
	return found
}

// totalOfApp returns the total for an app of the load balancer, or nil unless it is visible and selected.
func (s *selector) totalOfApp(id string) *history.Workload {
	found := s.routed[id]
	if found == nil {
		found = s.workload(history.Key{Name: id, Group: appid.Parent(id)})
		s.routed[id] = found
	}
	return found.total
}

func (s *selector) interval(start int64) *history.Interval {
	if s.intervals[start] == nil {
		s.intervals[start] = &history.Interval{Time: start}
	}
	return s.intervals[start]
}

func (s *selector) addUsage(sample *history.Sample) {
	sum := s.interval(sample.Time)
	sum.Seconds, sum.Host = sum.Seconds+sample.Seconds, sum.Host.Add(sample.Host)
	sum.AgentStarted = cmp.Or(sum.AgentStarted, sample.AgentStarted)
	for _, one := range sample.Workloads {
		known := s.workload(one.Key())
		if !known.visible {
			continue
		}
		if cpus := one.Usage.GetCpus(); cpus > sum.Busiest.GetUsage().GetCpus() {
			sum.Busiest = one.Key().Workload()
			sum.Busiest.Usage = &history.Usage{Cpus: cpus}
		}
		if one.Exit != nil {
			exit := one.Key().Workload()
			exit.Exit, exit.Usage = one.Exit, &history.Usage{Restarts: one.Usage.GetRestarts()}
			s.exits = append(s.exits, exit)
		}
		if known.total != nil {
			sum.Usage, known.total.Usage = sum.Usage.Add(one.Usage), known.total.Usage.Add(one.Usage)
		}
	}
}

func (s *selector) addTraffic(sample *history.Sample) {
	sum := s.interval(sample.Time)
	sum.TrafficSeconds += sample.Seconds
	for _, one := range sample.Workloads {
		if total := s.totalOfApp(one.Name); total != nil {
			sum.Traffic, total.Traffic = sum.Traffic.Add(one.Traffic), total.Traffic.Add(one.Traffic)
		}
	}
}
