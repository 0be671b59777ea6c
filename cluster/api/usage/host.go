package usage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"github.com/troupe-project/troupe/cluster/sleep"
)

// hostPeriod is the time for which the history of a host has one sample.
const hostPeriod = time.Minute

// Load is the usage of one or several hosts. It includes the processes that are not tasks.
type Load struct {
	CPUs      float64 `json:"cpus"`
	CPUsTotal float64 `json:"cpus_total"`
	// Mem doesn't count caches that the kernel can reclaim. Both values are in bytes.
	Mem      float64 `json:"mem"`
	MemTotal float64 `json:"mem_total"`
}

// plus returns l + factor × other.
func (l Load) plus(factor float64, other Load) Load {
	return Load{l.CPUs + factor*other.CPUs, l.CPUsTotal + factor*other.CPUsTotal, l.Mem + factor*other.Mem, l.MemTotal + factor*other.MemTotal}
}

// LoadSample is the average load in the period that begins at Time, in seconds since 1970.
type LoadSample struct {
	Time int64 `json:"time"`
	Load
}

// Loads is the response of /host-usage.
type Loads struct {
	// Hosts contains the latest measurements by agent ID.
	Hosts map[string]Load `json:"hosts"`
	// Samples are the sums for these hosts in the last hour, oldest first. Interval is the time between two samples, in seconds.
	Samples  []LoadSample `json:"samples"`
	Interval float64      `json:"interval"`
}

// SumLoads combines the responses of agents.
func SumLoads(responses ...Loads) Loads {
	all, byTime := Loads{Hosts: map[string]Load{}, Samples: []LoadSample{}, Interval: hostPeriod.Seconds()}, map[int64]Load{}
	for _, response := range responses {
		maps.Copy(all.Hosts, response.Hosts)
		for _, one := range response.Samples {
			byTime[one.Time] = byTime[one.Time].plus(1, one.Load)
		}
	}
	for at, sum := range byTime {
		all.Samples = append(all.Samples, LoadSample{at, sum})
	}
	slices.SortFunc(all.Samples, func(a, b LoadSample) int { return cmp.Compare(a.Time, b.Time) })
	return all
}

// Host contains the load of this host in the last hour. It is lost when the agent restarts.
type Host struct {
	mu      sync.Mutex
	latest  Load
	samples []LoadSample
	count   float64 // the number of measurements in the last sample
}

// Run measures the host at each interval until ctx ends.
func (h *Host) Run(ctx context.Context) {
	before, _ := readHost()
	for sleep.UntilNext(ctx, Interval) {
		now, known := readHost()
		if known && before.ticks > 0 && now.ticks > before.ticks {
			now.CPUs = now.CPUsTotal * min(1, max(0, (now.busy-before.busy)/(now.ticks-before.ticks)))
			h.add(time.Now().Round(Interval), now.Load)
		}
		before = now
	}
}

// hostReading is one measurement. Load.CPUs is unset, because it is the difference of two readings. busy and ticks are the used and
// the total CPU time since the host has started.
type hostReading struct {
	Load
	busy, ticks float64
}

func readHost() (r hostReading, known bool) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return r, false
	}
	stat, err := proc.Stat()
	if err != nil {
		return r, false
	}
	memory, err := proc.Meminfo()
	if err != nil || memory.MemTotalBytes == nil || memory.MemAvailableBytes == nil {
		return r, false
	}
	cpu := stat.CPUTotal
	r.busy = cpu.User + cpu.Nice + cpu.System + cpu.IRQ + cpu.SoftIRQ + cpu.Steal
	r.ticks = r.busy + cpu.Idle + cpu.Iowait
	r.CPUsTotal, r.MemTotal = float64(len(stat.CPU)), float64(*memory.MemTotalBytes)
	r.Mem = r.MemTotal - float64(*memory.MemAvailableBytes)
	return r, true
}

func (h *Host) add(at time.Time, load Load) {
	h.mu.Lock()
	defer h.mu.Unlock()
	start := at.Truncate(hostPeriod).Unix()
	// The list can contain later samples if the clock was set back.
	h.samples = slices.DeleteFunc(h.samples, func(one LoadSample) bool { return one.Time > start || one.Time < start-int64(keep.Seconds()) })
	if len(h.samples) == 0 || h.samples[len(h.samples)-1].Time != start {
		h.samples, h.count = append(h.samples, LoadSample{Time: start}), 0
	}
	last := &h.samples[len(h.samples)-1]
	h.count++
	h.latest, last.Load = load, last.plus(1/h.count, load.plus(-1, last.Load))
}

// Loads returns the response of the agent with this ID. It is empty until the first measurement.
func (h *Host) Loads(agent string) Loads {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.samples) == 0 {
		return SumLoads()
	}
	return SumLoads(Loads{Hosts: map[string]Load{agent: h.latest}, Samples: h.samples})
}
