// Package historytest fills the work directories of daemons with a week of samples.
package historytest

import (
	"fmt"
	"path"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/internal/samples"
	"github.com/troupe-project/troupe/messages/history"
)

// Apps returns IDs such as /project-03/service-1, with five apps in each project.
func Apps(count int) (ids []string) {
	for n := range count {
		ids = append(ids, fmt.Sprintf("/project-%02d/service-%d", n/5, n%5))
	}
	return ids
}

// WriteUsage stores the samples of an agent on which these apps ran until end. The agent must not be running.
func WriteUsage(t testing.TB, workDir string, apps []string, end time.Time) {
	const minute, megabyte = 60, 1 << 20
	usage := &history.Usage{
		Cpus: 3, CpusTotal: 6, Mem: 50 * megabyte * minute, MemTotal: 64 * megabyte * minute, Disk: 10 * megabyte * minute,
		Periods: 600, ThrottledPeriods: 9, CpuWait: 1, MemWait: 1, IoWait: 1, WaitMeasured: minute,
	}
	sample := &history.Sample{Host: &history.Usage{
		Cpus: 70, CpusTotal: 4 * minute, Mem: 3e9 * minute, MemTotal: 8e9 * minute, Disk: 2e10 * minute, DiskTotal: 8e10 * minute,
		CpuWait: 1, MemWait: 1, IoWait: 1, WaitMeasured: minute,
	}}
	for _, id := range apps {
		sample.Workloads = append(sample.Workloads, &history.Workload{Name: id, Group: path.Dir(id), User: "nobody", Usage: usage})
	}
	write(t, workDir, sample, end)
}

// WriteTraffic stores the samples of a load balancer. In each minute, each app has had requests that took from 1 ms to a second.
func WriteTraffic(t testing.TB, workDir string, apps []string, end time.Time) {
	traffic := &history.Traffic{Errors: 1, Latencies: make([]uint64, history.Bucket(time.Second))}
	for n := range traffic.Latencies {
		traffic.Latencies[n] = uint64(1000 >> (max(n-8, 8-n) / 3))
	}
	sample := &history.Sample{}
	for _, id := range apps {
		sample.Workloads = append(sample.Workloads, &history.Workload{Name: id, Traffic: traffic})
	}
	write(t, workDir, sample, end)
}

// write covers more time than a store keeps. To save time, the quarter hours of earlier days get only one minute each.
func write(t testing.TB, workDir string, sample *history.Sample, end time.Time) {
	store := samples.NewStore(workDir)
	defer store.Close()
	for at := end.Add(-history.Week - history.Day); at.Before(end); at = at.Add(time.Minute) {
		if end.Sub(at) > history.Day+2*time.Hour && at.Minute()%15 != 0 {
			continue
		}
		sample.Time, sample.Seconds = at.Unix(), 60
		if err := store.Add(sample); err != nil {
			t.Fatal(err)
		}
	}
}
