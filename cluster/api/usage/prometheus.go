package usage

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// quotaPeriod is the period of CPU limits in microseconds.
const quotaPeriod = 100_000

// metric is a metric of containers, with the name that cAdvisor uses.
type metric struct {
	name, help string
	kind       prometheus.ValueType
	value      func(*reading) (value float64, known bool)
}

// of converts an optional value.
func of[N uint32 | uint64 | float64](value *N) (float64, bool) {
	if value == nil {
		return 0, false
	}
	return float64(*value), true
}

var metrics = []metric{
	{"container_cpu_usage_seconds_total", "CPU time of all processes.", prometheus.CounterValue, func(r *reading) (float64, bool) {
		return r.GetCpusUserTimeSecs() + r.GetCpusSystemTimeSecs(), r.CpusUserTimeSecs != nil
	}},
	{"container_cpu_user_seconds_total", "CPU time in user mode.", prometheus.CounterValue, func(r *reading) (float64, bool) { return of(r.CpusUserTimeSecs) }},
	{"container_cpu_system_seconds_total", "CPU time in the kernel.", prometheus.CounterValue, func(r *reading) (float64, bool) { return of(r.CpusSystemTimeSecs) }},
	{"container_cpu_cfs_periods_total", "Periods of the CPU limit in which the container was active.", prometheus.CounterValue, func(r *reading) (float64, bool) { return of(r.CpusNrPeriods) }},
	{"container_cpu_cfs_throttled_periods_total", "Periods in which the CPU limit stopped the container.", prometheus.CounterValue, func(r *reading) (float64, bool) { return of(r.CpusNrThrottled) }},
	{"container_cpu_cfs_throttled_seconds_total", "Time for which the CPU limit stopped the container.", prometheus.CounterValue, func(r *reading) (float64, bool) { return of(r.CpusThrottledTimeSecs) }},
	{"container_memory_usage_bytes", "Memory in use, including the file cache.", prometheus.GaugeValue, func(r *reading) (float64, bool) {
		return of(cmp.Or(r.MemTotalBytes, r.MemRssBytes))
	}},
	{"container_memory_working_set_bytes", "Memory in use, without inactive files.", prometheus.GaugeValue, func(r *reading) (float64, bool) {
		return float64(r.workingSet), r.MemRssBytes != nil
	}},
	{"container_memory_rss", "Anonymous memory in bytes.", prometheus.GaugeValue, func(r *reading) (float64, bool) { return of(r.MemRssBytes) }},
	{"container_memory_cache", "File cache in bytes.", prometheus.GaugeValue, func(r *reading) (float64, bool) { return of(r.MemCacheBytes) }},
	{"container_spec_memory_limit_bytes", "Memory limit.", prometheus.GaugeValue, func(r *reading) (float64, bool) { return of(r.MemLimitBytes) }},
	{"container_spec_cpu_quota", "CPU time per period, in microseconds.", prometheus.GaugeValue, func(r *reading) (float64, bool) {
		return r.GetCpusLimit() * quotaPeriod, r.CpusLimit != nil
	}},
	{"container_spec_cpu_period", "Period of the CPU limit, in microseconds.", prometheus.GaugeValue, func(r *reading) (float64, bool) { return quotaPeriod, r.CpusLimit != nil }},
	{"container_network_receive_bytes_total", "Received bytes, in containers with their own network.", prometheus.CounterValue, func(r *reading) (float64, bool) { return of(r.NetRxBytes) }},
	{"container_network_transmit_bytes_total", "Transmitted bytes, in containers with their own network.", prometheus.CounterValue, func(r *reading) (float64, bool) { return of(r.NetTxBytes) }},
	{"container_fs_usage_bytes", "Disk usage of the sandbox.", prometheus.GaugeValue, func(r *reading) (float64, bool) { return of(r.DiskUsedBytes) }},
	{"container_start_time_seconds", "Time when the first task in the container started, in seconds since 1970.", prometheus.GaugeValue, func(r *reading) (float64, bool) {
		for _, status := range r.tasks[0].Task.Statuses {
			return status.GetTimestamp(), true
		}
		return 0, false
	}},
	{"container_last_seen", "Time of the measurement, in seconds since 1970.", prometheus.GaugeValue, func(r *reading) (float64, bool) { return of(r.Timestamp) }},
}

// Prometheus returns a handler that measures the containers for each request, as far as the client may view them.
func (m *Meter) Prometheus() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		registry := prometheus.NewRegistry()
		registry.MustRegister(&collector{m, r.Context(), access.Rights(r)})
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}).ServeHTTP(w, r)
	})
}

// collector reads the usage for one request.
type collector struct {
	meter *Meter
	ctx   context.Context
	who   rights.Set
}

// Describe sends nothing, because the metrics depend on the isolators.
func (c *collector) Describe(chan<- *prometheus.Desc) {}

var labels = []string{"name", "image", "id", "app", "framework", "role"}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	readings := c.meter.read(c.ctx, c.who)
	for _, m := range metrics {
		description := prometheus.NewDesc(m.name, m.help, labels, nil)
		for _, r := range readings {
			if value, known := m.value(r); known {
				ch <- prometheus.MustNewConstMetric(description, m.kind, value, r.labels()...)
			}
		}
	}
}

// labels returns the values of the labels. A container with several tasks has the name of its executor.
func (r *reading) labels() []string {
	task := r.tasks[0]
	name, app := task.Task.GetTaskId().GetValue(), view.AppOf(task.Task)
	// A deployer's framework chooses its IDs and names, and must not add series to the apps and jobs of others.
	if group := secrets.FrameworkGroup(task.Framework); group != "" && !appid.Inside(app, group) {
		app = group + "/" + strings.TrimPrefix(app, "/")
	}
	if len(r.tasks) > 1 {
		name = task.Executor.Executor.GetExecutorId().GetValue()
	}
	role := task.Framework.GetRole()
	for _, resource := range task.Task.Resources {
		role = cmp.Or(resource.GetAllocationInfo().GetRole(), role)
	}
	image := cmp.Or(task.Task.GetContainer().GetDocker().GetImage(), task.Task.GetContainer().GetMesos().GetImage().GetDocker().GetName(),
		task.Task.GetContainer().GetMesos().GetImage().GetAppc().GetName())
	values := []string{name, image, cmp.Or(r.cgroup, r.key()), app, task.Framework.GetName(), role}
	for i, value := range values {
		values[i] = strings.ToValidUTF8(value, "\uFFFD") // as Prometheus requires
	}
	return values
}
