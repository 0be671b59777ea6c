// Package history defines the week of history that hosts keep: the samples on their disks, and the Report that the leading master
// makes of them for a Query.
//
//	var report history.Report
//	err := leader.Get(ctx, history.Path+"?app=/shop/web&since=-3600", &report)
package history

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	// Path is the master's endpoint for a Report, and SamplesPath is the agents' endpoint for a Selection.
	Path, SamplesPath = "/history", "/samples"

	// Hosts keep a sample of each Minute for a Day, and of each Quarter for a Week.
	Minute, Day   = time.Minute, 24 * time.Hour
	Quarter, Week = 15 * time.Minute, 7 * Day
)

// Key identifies a workload.
type Key struct {
	Kind              Workload_Kind
	Name, Group, User string
}

// Key returns the identity of the workload.
func (x *Workload) Key() Key { return Key{x.Kind, x.Name, x.Group, x.User} }

// Workload returns a workload without measurements.
func (k Key) Workload() *Workload {
	return &Workload{Kind: k.Kind, Name: k.Name, Group: k.Group, User: k.User}
}

// Add adds the measurements of another workload.
func (x *Workload) Add(other *Workload) {
	x.Usage, x.Traffic = x.Usage.Add(other.Usage), x.Traffic.Add(other.Traffic)
	if other.Exit != nil && (x.Exit == nil || x.Exit.Stopped && !other.Exit.Stopped) {
		x.Exit = other.Exit
	}
}

// Workloads contains sums by workload.
type Workloads map[Key]*Workload

// Add adds the measurements of a workload, which it doesn't change.
func (all Workloads) Add(one *Workload) {
	key := one.Key()
	if all[key] == nil {
		all[key] = key.Workload()
	}
	all[key].Add(one)
}

// Sorted returns the workloads by name.
func (all Workloads) Sorted() []*Workload {
	list := make([]*Workload, 0, len(all))
	for _, one := range all {
		list = append(list, one)
	}
	slices.SortFunc(list, func(a, b *Workload) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind)) })
	return list
}

// Add adds another usage, and returns x. Like append, it allocates the result if x is nil.
func (x *Usage) Add(other *Usage) *Usage {
	if other == nil {
		return x
	}
	if x == nil {
		x = &Usage{}
	}
	x.Cpus, x.CpusTotal = x.Cpus+other.Cpus, x.CpusTotal+other.CpusTotal
	x.Mem, x.MemTotal = x.Mem+other.Mem, x.MemTotal+other.MemTotal
	x.Disk, x.DiskTotal = x.Disk+other.Disk, x.DiskTotal+other.DiskTotal
	x.Periods, x.ThrottledPeriods = x.Periods+other.Periods, x.ThrottledPeriods+other.ThrottledPeriods
	x.CpuWait, x.MemWait, x.IoWait = x.CpuWait+other.CpuWait, x.MemWait+other.MemWait, x.IoWait+other.IoWait
	x.WaitMeasured += other.WaitMeasured
	x.Restarts += other.Restarts
	return x
}

// Buckets is the maximum length of Traffic.Latencies. The last bucket begins at 46 seconds.
const Buckets = 64

// Bucket returns the index in Traffic.Latencies that counts a request.
func Bucket(latency time.Duration) int {
	return min(int(math.Ceil(4*math.Log2(max(latency.Seconds()*1000, 1)))), Buckets-1)
}

// Add adds other traffic, and returns x. Like append, it allocates the result if x is nil.
func (x *Traffic) Add(other *Traffic) *Traffic {
	if other == nil {
		return x
	}
	if x == nil {
		x = &Traffic{}
	}
	x.Errors += other.Errors
	if missing := min(len(other.Latencies), Buckets) - len(x.Latencies); missing > 0 {
		x.Latencies = append(x.Latencies, make([]uint64, missing)...)
	}
	for n, count := range other.Latencies {
		x.Latencies[min(n, Buckets-1)] += count
	}
	return x
}

// Requests returns the number of all requests.
func (x *Traffic) Requests() uint64 { return x.countFrom(0) }

// SlowerThan returns the number of requests that have certainly waited longer.
func (x *Traffic) SlowerThan(latency time.Duration) uint64 { return x.countFrom(Bucket(latency) + 1) }

func (x *Traffic) countFrom(bucket int) (sum uint64) {
	latencies := x.GetLatencies()
	for _, count := range latencies[min(bucket, len(latencies)):] {
		sum += count
	}
	return sum
}

// Percentile returns the milliseconds within which this share of the requests has had a response; 0 without requests. The result is
// rounded up by at most a fifth, and to a whole number.
func (x *Traffic) Percentile(share float64) float64 {
	remaining := share * float64(x.Requests())
	for n, count := range x.GetLatencies() {
		if remaining -= float64(count); count > 0 && remaining <= 0 {
			return math.Ceil(math.Exp2(float64(n) / 4))
		}
	}
	return 0
}
