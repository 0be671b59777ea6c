package usage

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"

	"github.com/troupe-project/troupe/cluster/internal/samples"
	"github.com/troupe-project/troupe/messages/history"
)

// Load is the usage of one or several hosts. It includes the processes that are not tasks.
type Load struct {
	CPUs      float64 `json:"cpus"`
	CPUsTotal float64 `json:"cpus_total"`
	// Mem doesn't count caches that the kernel can reclaim. Both values are in bytes.
	Mem      float64 `json:"mem"`
	MemTotal float64 `json:"mem_total"`
}

func (l Load) plus(other Load) Load {
	return Load{l.CPUs + other.CPUs, l.CPUsTotal + other.CPUsTotal, l.Mem + other.Mem, l.MemTotal + other.MemTotal}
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
	all, byTime := Loads{Hosts: map[string]Load{}, Samples: []LoadSample{}, Interval: history.Minute.Seconds()}, map[int64]Load{}
	for _, response := range responses {
		maps.Copy(all.Hosts, response.Hosts)
		for _, one := range response.Samples {
			byTime[one.Time] = byTime[one.Time].plus(one.Load)
		}
	}
	for at, sum := range byTime {
		all.Samples = append(all.Samples, LoadSample{at, sum})
	}
	slices.SortFunc(all.Samples, func(a, b LoadSample) int { return cmp.Compare(a.Time, b.Time) })
	return all
}

// hostMeter measures this host. Only latest is safe for concurrent use.
type hostMeter struct {
	latest atomic.Pointer[Load]
	before hostReading
	waits  waitMeter
}

// measure returns the usage in the seconds since its last call; nil if that is unknown.
func (h *hostMeter) measure(at time.Time, seconds float32) *history.Usage {
	usage := &history.Usage{}
	h.waits.measure(at, func(resource string) string { return "/proc/pressure/" + resource }, usage)
	before := h.before
	now, known := readHost()
	if h.before = now; !known || before.ticks == 0 || now.ticks <= before.ticks {
		return nil
	}
	now.CPUs = now.CPUsTotal * min(1, max(0, (now.busy-before.busy)/(now.ticks-before.ticks)))
	h.latest.Store(&now.Load)
	usage.Cpus, usage.CpusTotal = float32(now.CPUs)*seconds, float32(now.CPUsTotal)*seconds
	usage.Mem, usage.MemTotal = float32(now.Mem)*seconds, float32(now.MemTotal)*seconds
	return usage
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

// Loads returns the response of the agent with this ID. It is empty until the first measurement.
func (h *History) Loads(agent string) Loads {
	latest, now := h.host.latest.Load(), time.Now()
	if latest == nil {
		return SumLoads()
	}
	loads := Loads{Hosts: map[string]Load{agent: *latest}}
	query := history.Query{Since: now.Add(-keep).Truncate(history.Minute), Until: now, Interval: history.Minute}
	for _, one := range samples.Select(h.WorkDir, "", query, func(history.Key) bool { return false }).Intervals {
		if average := func(sum float32) float64 { return float64(sum / one.Seconds) }; one.Host.GetCpusTotal() > 0 {
			load := Load{average(one.Host.Cpus), average(one.Host.CpusTotal), average(one.Host.Mem), average(one.Host.MemTotal)}
			loads.Samples = append(loads.Samples, LoadSample{one.Time, load})
		}
	}
	return SumLoads(loads)
}
