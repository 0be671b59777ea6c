package historytest

import (
	"math"
	"path"
	"time"

	"github.com/troupe-project/troupe/cluster/internal/samples"
	"github.com/troupe-project/troupe/messages/history"
)

// The week in this file is calm, except for an hour from SlowSpell, in which Neighbor takes the CPUs. Half a day later, it has a gap.

// Neighbor is the app that causes the slow spell.
const Neighbor = "/reports/import"

// SlowSpell is three days before the start of the process.
var SlowSpell = time.Now().Add(-3 * history.Day).Truncate(time.Hour)

// WriteAgent writes the usage of a host with four CPUs and these apps.
func WriteAgent(workDir string, apps []string) error {
	return writeWeek(workDir, func(seconds, load float32, isSlow bool) *history.Sample {
		usage := func(cpus, total, gigabytes float32) *history.Usage {
			u := &history.Usage{Cpus: cpus * seconds, CpusTotal: total * seconds, Mem: gigabytes * seconds * 1e9, WaitMeasured: seconds}
			if u.MemTotal = 2 * u.Mem; isSlow {
				u.CpuWait = 0.7 * seconds
			}
			return u
		}
		sample := &history.Sample{Host: usage(load, 4, 4)}
		for _, app := range apps {
			sample.Workloads = append(sample.Workloads,
				&history.Workload{Name: app, Group: path.Dir(app), Usage: usage(load/10, 0.25, 0.2)})
		}
		if isSlow {
			sample.Host = usage(4, 4, 4)
			sample.Workloads = append(sample.Workloads,
				&history.Workload{Name: Neighbor, Group: path.Dir(Neighbor), Usage: usage(3.5, 1, 1)})
		}
		return sample
	})
}

// WriteBalancer writes the traffic of these apps.
func WriteBalancer(workDir string, apps []string) error {
	return writeWeek(workDir, func(seconds, load float32, isSlow bool) *history.Sample {
		usual, requests := history.Bucket(10*time.Millisecond), uint64(seconds*load)
		if isSlow {
			usual = history.Bucket(time.Second)
		}
		traffic, sample := &history.Traffic{Latencies: make([]uint64, usual+8)}, &history.Sample{}
		for n := range 8 {
			traffic.Latencies[usual+n] = requests >> n
		}
		for _, app := range apps {
			sample.Workloads = append(sample.Workloads,
				&history.Workload{Name: app, Traffic: traffic})
		}
		return sample
	})
}

// writeWeek stores what measure returns for each interval. The load follows the time of day, between 0.2 and 1.8.
func writeWeek(workDir string, measure func(seconds, load float32, isSlow bool) *history.Sample) error {
	store, now := samples.NewStore(workDir), time.Now().Truncate(time.Minute)
	defer store.Close()
	for at, step := now.Add(-history.Week).Truncate(history.Quarter), history.Quarter; at.Before(now); at = at.Add(step) {
		if now.Sub(at) < history.Day+time.Hour {
			step = history.Minute
		}
		since := at.Sub(SlowSpell)
		if since >= 12*time.Hour && since < 18*time.Hour {
			continue
		}
		load := 1 + 0.8*math.Sin(2*math.Pi*since.Hours()/24)
		sample := measure(float32(step.Seconds()), float32(load), since >= 0 && since < time.Hour)
		sample.Time, sample.Seconds = at.Unix(), float32(step.Seconds())
		if err := store.Add(sample); err != nil {
			return err
		}
	}
	return nil
}
