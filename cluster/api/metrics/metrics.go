// Package metrics generates the response of /metrics/snapshot, a flat JSON object of numbers with the names of Mesos.
// Counters come from the actors (through the runtime) and from the HTTP endpoints (Counters), and gauges from various
// parts.
package metrics

import (
	"maps"
	"runtime"
	"slices"
	"sync"

	"github.com/prometheus/procfs"

	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/messages/codec"
)

// Counters contains the counters of the HTTP endpoints. The zero value is ready to use. Methods can be called
// concurrently.
type Counters struct {
	mu     sync.Mutex
	counts map[string]int64
}

// Add adds n to the counter with this name.
func (c *Counters) Add(name string, n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = map[string]int64{}
	}
	c.counts[name] += n
}

// Snapshot contains the values of all metrics by name.
type Snapshot map[string]float64

// AddCounters adds the values of counters. Several sources can contribute to the same counter.
func (s Snapshot) AddCounters(counts map[string]int64) {
	for name, n := range counts {
		s[name] += float64(n)
	}
}

// AddTo adds these counters to a snapshot.
func (c *Counters) AddTo(s Snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.AddCounters(c.counts)
}

// Zero adds the given metrics with the value zero if they are missing, because dashboards expect them.
func (s Snapshot) Zero(names ...string) {
	for _, name := range names {
		s[name] += 0
	}
}

// Names returns the sorted names.
func (s Snapshot) Names() []string { return slices.Sorted(maps.Keys(s)) }

// JSON returns a JSON object, sorted by name.
func (s Snapshot) JSON() []byte { return append(s.append([]byte{'{'}, s.Names()), '}') }

// JSONAround returns the JSON in two parts, between which the caller inserts metrics that all begin with the prefix,
// each with a comma before it. The snapshot must not contain such names, and must contain a name that precedes the
// prefix.
func (s Snapshot) JSONAround(prefix string) (before, after []byte) {
	all := s.Names()
	at, _ := slices.BinarySearch(all, prefix)
	before = s.append([]byte{'{'}, all[:at])
	if at < len(all) {
		after = []byte{','}
	}
	return before, append(s.append(after, all[at:]), '}')
}

func (s Snapshot) append(dst []byte, names []string) []byte {
	for i, name := range names {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(codec.AppendText(dst, name), ':')
		dst = codec.AppendDouble(dst, s[name])
	}
	return dst
}

// System contains the load and memory of the host. Unavailable values are omitted from responses.
type System struct {
	CPUs int
	// Load contains the averages over 1, 5 and 15 minutes.
	Load      [3]float64
	HasLoad   bool
	MemTotal  int64 // in bytes
	MemFree   int64
	HasMemory bool
}

// ReadSystem reads /proc.
func ReadSystem() System {
	s := System{CPUs: runtime.NumCPU()} // the CPUs that this process may use, which can be fewer than the host has
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return s
	}
	if stat, err := proc.Stat(); err == nil {
		s.CPUs = max(s.CPUs, len(stat.CPU))
	}
	if load, err := proc.LoadAvg(); err == nil {
		s.Load, s.HasLoad = [3]float64{load.Load1, load.Load5, load.Load15}, true
	}
	if memory, err := proc.Meminfo(); err == nil && memory.MemTotalBytes != nil && memory.MemFreeBytes != nil {
		s.MemTotal, s.MemFree, s.HasMemory = int64(*memory.MemTotalBytes), int64(*memory.MemFreeBytes), true
	}
	return s
}

// AddTo adds the system/ gauges to a snapshot.
func (s System) AddTo(snapshot Snapshot) {
	snapshot["system/cpus_total"] = float64(s.CPUs)
	if s.HasLoad {
		snapshot["system/load_1min"] = s.Load[0]
		snapshot["system/load_5min"] = s.Load[1]
		snapshot["system/load_15min"] = s.Load[2]
	}
	if s.HasMemory {
		snapshot["system/mem_total_bytes"] = float64(s.MemTotal)
		snapshot["system/mem_free_bytes"] = float64(s.MemFree)
	}
}

// JSON returns the response of /system/stats.json.
func (s System) JSON() []byte {
	dst := []byte{'{'}
	if s.HasLoad {
		dst = state.Double(dst, "avg_load_15min", s.Load[2])
		dst = state.Double(dst, "avg_load_1min", s.Load[0])
		dst = state.Double(dst, "avg_load_5min", s.Load[1])
	}
	dst = state.Int(dst, "cpus_total", int64(s.CPUs))
	if s.HasMemory {
		dst = state.Int(dst, "mem_free_bytes", s.MemFree)
		dst = state.Int(dst, "mem_total_bytes", s.MemTotal)
	}
	return append(dst, '}')
}
