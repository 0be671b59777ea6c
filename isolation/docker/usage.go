package docker

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Usage returns the resource usage of a container.
func (c *Containerizer) Usage(ctx context.Context, id *mesos.ContainerID) (*mesos.ResourceStatistics, error) {
	ct := c.find(id)
	if ct == nil || !ct.isRunning() {
		return nil, fmt.Errorf("%w: %s", container.ErrUnknownContainer, container.Key(id))
	}
	c.mu.Lock()
	groups := ct.groups
	statistics := &mesos.ResourceStatistics{Timestamp: new(float64(time.Now().UnixMicro()) / 1e6)}
	container.Allocate(statistics, ct.resources, ct.limits)
	c.mu.Unlock()
	return statistics, c.measure(ctx, ct.state, groups, statistics)
}

// measure adds the usage of a container to statistics that contain its allocation. The usage is read from the cgroups,
// or from the engine if they are not available.
func (c *Containerizer) measure(ctx context.Context, started state, groups *cgroups.ExternalGroups, statistics *mesos.ResourceStatistics) error {
	if c.options.EnableCFS && statistics.CpusLimit == nil {
		statistics.CpusLimit = statistics.CpusSoftLimit
	}
	if groups != nil && groups.Measure(statistics) == nil {
		if table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", started.PID)); err == nil && len(started.Addresses) > 0 {
			network.CountTraffic(string(table), statistics, func(name string) bool { return name != "lo" })
		}
		return nil
	}
	var now types.StatsResponse
	err := c.call(ctx, "measure a container", func(ctx context.Context, api *client.Client) error {
		answer, err := api.ContainerStats(ctx, started.ID, client.ContainerStatsOptions{})
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		return json.NewDecoder(answer.Body).Decode(&now)
	})
	if err == nil {
		fill(statistics, &now)
	}
	return err
}

func fill(statistics *mesos.ResourceStatistics, now *types.StatsResponse) {
	seconds := func(nanos uint64) *float64 { return new(float64(nanos) / 1e9) }
	statistics.CpusUserTimeSecs = seconds(now.CPUStats.CPUUsage.UsageInUsermode)
	statistics.CpusSystemTimeSecs = seconds(now.CPUStats.CPUUsage.UsageInKernelmode)
	statistics.CpusNrPeriods = new(uint32(now.CPUStats.ThrottlingData.Periods))
	statistics.CpusNrThrottled = new(uint32(now.CPUStats.ThrottlingData.ThrottledPeriods))
	statistics.CpusThrottledTimeSecs = seconds(now.CPUStats.ThrottlingData.ThrottledTime)
	statistics.MemTotalBytes = &now.MemoryStats.Usage
	of := func(names ...string) *uint64 { // The first name is used in cgroup v1, the second in v2.
		for _, name := range names {
			if value, measured := now.MemoryStats.Stats[name]; measured {
				return &value
			}
		}
		return nil
	}
	statistics.MemRssBytes, statistics.MemAnonBytes = of("total_rss", "anon"), of("total_rss", "anon")
	statistics.MemCacheBytes, statistics.MemFileBytes = of("total_cache", "file"), of("total_cache", "file")
	statistics.MemMappedFileBytes = of("total_mapped_file", "file_mapped")
	statistics.Processes = new(uint32(now.PidsStats.Current))
	if len(now.Networks) == 0 {
		return
	}
	var sum types.NetworkStats
	for _, one := range now.Networks { // any order: the values are added up
		sum.RxBytes, sum.RxPackets, sum.RxErrors, sum.RxDropped = sum.RxBytes+one.RxBytes, sum.RxPackets+one.RxPackets, sum.RxErrors+one.RxErrors, sum.RxDropped+one.RxDropped
		sum.TxBytes, sum.TxPackets, sum.TxErrors, sum.TxDropped = sum.TxBytes+one.TxBytes, sum.TxPackets+one.TxPackets, sum.TxErrors+one.TxErrors, sum.TxDropped+one.TxDropped
	}
	statistics.NetRxBytes, statistics.NetRxPackets, statistics.NetRxErrors, statistics.NetRxDropped = &sum.RxBytes, &sum.RxPackets, &sum.RxErrors, &sum.RxDropped
	statistics.NetTxBytes, statistics.NetTxPackets, statistics.NetTxErrors, statistics.NetTxDropped = &sum.TxBytes, &sum.TxPackets, &sum.TxErrors, &sum.TxDropped
}
