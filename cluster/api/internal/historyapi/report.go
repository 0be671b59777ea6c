package historyapi

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/history"
)

// minBusiest is the share of a host's CPU time from which a workload is named. Below it, other processes have made the host busy.
const minBusiest = 0.1

// sum adds up the selections of the hosts as they arrive, so that a large cluster needs little memory.
type sum struct {
	query   history.Query
	mayView func(history.Key) bool

	times     []int64
	intervals []interval
	hosts     []*host
	hostCount int // also those beyond history.MaxHosts
	// involved contains the hosts that have run a selected workload or passed on its requests.
	involved map[string]bool
	missing  []history.Missing
	totals   history.Workloads
	// seconds is the longest time that a host has measured.
	seconds float64
	events  []event
}

// interval contains the sums of all hosts. Each host's amounts are divided by the seconds that it has measured.
type interval struct {
	usage                  *history.Usage
	traffic                *history.Traffic
	requestRate, errorRate float64
	incomplete             bool
	hasLostHost            bool // see markLoss
}

type host struct {
	*history.HostSeries
	// runs marks the intervals in which a selected workload ran there.
	runs []bool
}

func newSum(query history.Query, mayView func(history.Key) bool) *sum {
	s := &sum{query: query, mayView: mayView, times: []int64{}, missing: []history.Missing{}, totals: history.Workloads{}}
	s.involved = map[string]bool{}
	for at := query.Since; at.Before(query.Until); at = at.Add(query.Interval) {
		s.times = append(s.times, at.Unix())
	}
	s.intervals = make([]interval, len(s.times))
	return s
}

func (s *sum) step() int64 { return int64(s.query.Interval.Seconds()) }

func (s *sum) miss(hostname string, reason error) {
	s.missing = append(s.missing, history.Missing{Hostname: hostname, Reason: reason.Error()})
}

// add adds the response of an agent, which can have fewer restrictions than the master.
func (s *sum) add(hostname string, selection *history.Selection) error {
	if slices.ContainsFunc(selection.Totals, func(one *history.Workload) bool { return !s.mayView(one.Key()) }) {
		return errors.New("its agent doesn't enforce permissions, so its sums contain other groups")
	}
	for _, one := range selection.Totals {
		one.User = "" // The agent and the load balancer have an entry each.
		s.totals.Add(one)
	}
	measured, seconds := make([]*history.Interval, len(s.times)), 0.0
	for _, one := range selection.Intervals {
		if i, found := slices.BinarySearch(s.times, one.Time); found {
			measured[i], seconds = one, seconds+float64(one.Seconds)
			s.intervals[i].add(one)
		}
	}
	s.seconds = max(s.seconds, seconds)
	h := s.newHost(hostname, measured)
	if slices.ContainsFunc(measured, s.involves) {
		s.involved[hostname] = true
	}
	s.addGaps(hostname, measured)
	s.addExits(hostname, selection.Exits)
	if s.query.SelectsAll() || slices.Contains(h.runs, true) {
		s.addStarts(hostname, measured)
		if s.hostCount++; s.hostCount <= history.MaxHosts {
			s.hosts = append(s.hosts, h)
		}
	}
	return nil
}

// involves reports whether a host has worked for the selection in an interval, which can be nil.
func (s *sum) involves(one *history.Interval) bool {
	return s.query.SelectsAll() || one.GetUsage() != nil || one.GetTraffic().Requests() > 0
}

func (sum *interval) add(one *history.Interval) {
	if u := one.Usage; u != nil && one.Seconds > 0 {
		for _, amount := range []*float32{&u.Cpus, &u.CpusTotal, &u.Mem, &u.MemTotal, &u.Disk} {
			*amount /= one.Seconds
		}
		sum.usage = sum.usage.Add(u)
	}
	if t := one.Traffic; t != nil && one.TrafficSeconds > 0 {
		sum.traffic = sum.traffic.Add(t)
		sum.requestRate += float64(t.Requests()) / float64(one.TrafficSeconds)
		sum.errorRate += float64(t.Errors) / float64(one.TrafficSeconds)
	}
}

// seriesOf returns a value for each element of a list, and a gap for nil.
func seriesOf[T any](list []*T, value func(*T) float64) history.Series {
	series := make(history.Series, len(list))
	for i, one := range list {
		if series[i] = math.NaN(); one != nil {
			series[i] = value(one)
		}
	}
	return series
}

// ratio is NaN if nothing was measured.
func ratio[N float32 | uint32](part, whole N) float64 {
	if whole <= 0 {
		return math.NaN()
	}
	return float64(part) / float64(whole)
}

func pressureOf(usage []*history.Usage) history.Pressure {
	return history.Pressure{
		CPUPressure: seriesOf(usage, func(u *history.Usage) float64 { return ratio(u.CpuWait, u.WaitMeasured) }),
		MemPressure: seriesOf(usage, func(u *history.Usage) float64 { return ratio(u.MemWait, u.WaitMeasured) }),
		IOPressure:  seriesOf(usage, func(u *history.Usage) float64 { return ratio(u.IoWait, u.WaitMeasured) }),
	}
}

func (s *sum) newHost(hostname string, measured []*history.Interval) *host {
	n := len(measured)
	h := &host{HostSeries: &history.HostSeries{Hostname: hostname, Busiest: make([]string, n)}, runs: make([]bool, n)}
	usage := make([]*history.Usage, n)
	for i, one := range measured {
		usage[i], h.runs[i] = one.GetHost(), one.GetUsage() != nil
		busiest := one.GetBusiest()
		if busiest != nil && s.mayView(busiest.Key()) && busiest.Usage.GetCpus() >= minBusiest*one.Host.GetCpus() {
			h.Busiest[i] = busiest.Name
		} else if one != nil {
			one.Busiest = nil
		}
	}
	// A total of 0 means that the agent couldn't measure the resource.
	amounts := func(used, total func(*history.Usage) float32) (history.Series, history.Series) {
		average := func(amount func(*history.Usage) float32) history.Series {
			return seriesOf(measured, func(one *history.Interval) float64 {
				if total(one.Host) == 0 {
					return math.NaN()
				}
				return ratio(amount(one.Host), one.Seconds)
			})
		}
		return average(used), average(total)
	}
	h.CPUs, h.CPUsTotal = amounts((*history.Usage).GetCpus, (*history.Usage).GetCpusTotal)
	h.Mem, h.MemTotal = amounts((*history.Usage).GetMem, (*history.Usage).GetMemTotal)
	h.Disk, h.DiskTotal = amounts((*history.Usage).GetDisk, (*history.Usage).GetDiskTotal)
	h.BusiestCPUs = seriesOf(measured, func(one *history.Interval) float64 { return ratio(one.Busiest.GetUsage().GetCpus(), one.Seconds) })
	h.Pressure = pressureOf(usage)
	return h
}

// report returns everything but the events and the worst spells.
func (s *sum) report() *history.Report {
	slices.SortFunc(s.hosts, func(a, b *host) int { return cmp.Compare(a.Hostname, b.Hostname) })
	slices.SortFunc(s.missing, func(a, b history.Missing) int { return cmp.Compare(a.Hostname, b.Hostname) })
	report := &history.Report{
		Interval: s.step(), Times: s.times, Incomplete: make([]bool, len(s.times)), Usage: s.usageSeries(), Traffic: s.trafficSeries(),
		Hosts: []*history.HostSeries{}, Missing: s.missing, Workloads: s.workloads(), Events: []history.Event{}, Worst: []history.Spell{},
	}
	for i, one := range s.intervals {
		report.Incomplete[i] = one.incomplete || len(s.missing) > 0
	}
	if s.hostCount > history.MaxHosts {
		s.hosts = nil
	}
	for _, h := range s.hosts {
		report.Hosts = append(report.Hosts, h.HostSeries)
	}
	return report
}

func (s *sum) usageSeries() history.UsageSeries {
	usage := make([]*history.Usage, len(s.intervals))
	for i, one := range s.intervals {
		usage[i] = one.usage
	}
	amount := func(get func(*history.Usage) float32) history.Series {
		return seriesOf(usage, func(u *history.Usage) float64 { return float64(get(u)) })
	}
	return history.UsageSeries{
		CPUs: amount((*history.Usage).GetCpus), CPUsRequested: amount((*history.Usage).GetCpusTotal),
		Mem: amount((*history.Usage).GetMem), MemRequested: amount((*history.Usage).GetMemTotal),
		Disk: amount((*history.Usage).GetDisk), Pressure: pressureOf(usage),
		Throttled: seriesOf(usage, func(u *history.Usage) float64 { return ratio(u.ThrottledPeriods, max(u.Periods, 1)) }),
		Restarts:  seriesOf(usage, func(u *history.Usage) float64 { return float64(u.Restarts) }),
	}
}

func (s *sum) trafficSeries() *history.TrafficSeries {
	routed, isRouted := make([]*interval, len(s.intervals)), false
	for i := range s.intervals {
		if s.intervals[i].traffic != nil {
			routed[i], isRouted = &s.intervals[i], true
		}
	}
	if !isRouted {
		return nil
	}
	percentile := func(share float64) history.Series {
		return seriesOf(routed, func(one *interval) float64 { return cmp.Or(one.traffic.Percentile(share), math.NaN()) })
	}
	return &history.TrafficSeries{
		Requests:     seriesOf(routed, func(one *interval) float64 { return float64(one.traffic.Requests()) }),
		Errors:       seriesOf(routed, func(one *interval) float64 { return float64(one.traffic.Errors) }),
		RequestRate:  seriesOf(routed, func(one *interval) float64 { return one.requestRate }),
		ErrorRate:    seriesOf(routed, func(one *interval) float64 { return one.errorRate }),
		MedianMillis: percentile(0.5), P95Millis: percentile(0.95), P99Millis: percentile(0.99),
	}
}

func (s *sum) workloads() []history.Total {
	average := func(amount float32) float64 {
		if value := float64(amount) / s.seconds; value > 0 && !math.IsInf(value, 0) {
			return value
		}
		return 0
	}
	totals := []history.Total{}
	for _, one := range s.totals.Sorted() {
		totals = append(totals, history.Total{
			Kind: strings.ToLower(one.Kind.String()), Name: one.Name,
			CPUs: average(one.Usage.GetCpus()), Mem: math.Round(average(one.Usage.GetMem())), Restarts: one.Usage.GetRestarts(),
			Requests: one.Traffic.Requests(), Errors: one.Traffic.GetErrors(), P95Millis: one.Traffic.Percentile(0.95),
		})
	}
	slices.SortStableFunc(totals, func(a, b history.Total) int { return cmp.Compare(b.CPUs, a.CPUs) })
	return totals
}
