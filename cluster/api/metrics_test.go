package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func metricsOf(t *testing.T, data []byte) map[string]float64 {
	t.Helper()
	var metrics map[string]float64
	if err := json.Unmarshal(data, &metrics); err != nil {
		t.Fatal(err)
	}
	return metrics
}

// TestMetricNamesOfMesos compares the names of metrics with recorded ones, and the values of gauges from the view.
// Metrics of other parts (allocator, registrar, fetcher, …) are not tested here.
func TestMetricNamesOfMesos(t *testing.T) {
	for _, test := range []struct {
		golden  string
		handler http.Handler
		others  []string // name prefixes of metrics from other parts
		counted []string // parts of counters' names, whose values don't come from the view
	}{
		{
			"master-metrics_snapshot", goldenMaster(t),
			[]string{
				"allocator/event_queue", "allocator/mesos/allocation_run", "allocator/mesos/event_queue", "allocator/mesos/offer_filters/",
				"allocator/mesos/quota/roles//", "registrar/", "master/event_queue", "master/task_error/", "master/uptime_secs",
			},
			[]string{"/calls", "/events", "/offers/", "/operations", "/tasks/terminal/"},
		},
		{
			"agent-metrics_snapshot", goldenAgent(t),
			[]string{"containerizer/", "slave/executor_directory_max", "slave/recovery_time_secs"}, nil,
		},
	} {
		response := request(test.handler, "GET", "/metrics/snapshot", "")
		compareHeaders(t, response, test.golden)
		got, want := metricsOf(t, bodyOf(t, response)), metricsOf(t, golden(t, test.golden+".body"))
		for name, value := range want {
			has := func(part string) bool { return strings.Contains(name, part) }
			starts := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
			if slices.ContainsFunc(test.others, starts) || starts("master/frameworks/") && slices.ContainsFunc(test.counted, has) {
				continue
			}
			if _, found := got[name]; !found {
				t.Errorf("%s is missing", name)
			}
			isGauge := starts("allocator/mesos/resources/") || starts("master/frameworks_") || starts("master/slaves_") || has("cpus_") || has("mem_") || has("disk_") ||
				has("/active/") || has("/shares/") || has("/consumed") || has("executors_running") || has("frameworks_active") || has("tasks_running")
			if isGauge && !starts("system/") && got[name] != value {
				t.Errorf("%s is %v, Mesos showed %v", name, got[name], value)
			}
		}
	}
}

// Gauges that are written separately for each framework are in the same order as if all names had been sorted, whatever
// the names of frameworks and roles.
func TestMetricsOfManyFrameworks(t *testing.T) {
	m := goldenMaster(t)
	for i, name := range []string{"b", "a", "a b", "a/b", `"quoted"`, "", "é", "a"} {
		m.view.Receive(nil, m.config.Actor, &local.MasterViewChanged{Facts: []*local.MasterFact{
			{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
				Framework: &mesos.FrameworkInfo{
					Name: &name, User: proto.String("root"), Id: frameworkID(100 + i), Roles: []string{"x", "x-y", `x"y`, "ö", "x"},
				},
				Connected: i%2 == 0, SuppressedRoles: []string{"x-y"},
			}}},
		}})
	}
	inOne := func(data []byte) []string {
		fields := strings.Split(strings.Trim(string(data), "{}"), ",")
		return slices.DeleteFunc(fields, func(field string) bool { return !strings.HasPrefix(field, `"master/frameworks`) })
	}
	want := m.Metrics().JSON()
	got := bodyOf(t, request(m, "GET", "/metrics/snapshot", ""))
	if !json.Valid(got) || !slices.Equal(inOne(got), inOne(want)) {
		t.Errorf("got %q\nwant %q", inOne(got), inOne(want))
	}
	if got, want := metricsOf(t, got), metricsOf(t, want); len(got) != len(want) {
		t.Errorf("%d metrics; want %d", len(got), len(want))
	}
	if len(inOne(got)) < 8*10 {
		t.Errorf("only %d are of frameworks", len(inOne(got)))
	}
}

// All metrics have a name for Prometheus.
func TestPrometheusHasAllMetrics(t *testing.T) {
	for daemon, handler := range map[string]http.Handler{"master": goldenMaster(t), "agent": goldenAgent(t)} {
		response := request(handler, "GET", "/metrics", "")
		text := string(bodyOf(t, response))
		if response.StatusCode != http.StatusOK || !strings.Contains(text, `troupe_cpus{amount="total",daemon="`) {
			t.Fatalf("%s: %s %s", daemon, response.Status, text)
		}
		for line := range strings.Lines(text) {
			if strings.HasPrefix(line, "troupe_other{") {
				t.Errorf("%s: metrics.catalog has no row for %s", daemon, line)
			}
		}
	}
}

// Dashboards and alerts refer only to existing metrics. Otherwise they would silently show nothing.
func TestDashboardAndAlertsUseExistingMetrics(t *testing.T) {
	served := string(bodyOf(t, request(goldenMaster(t), "GET", "/metrics", ""))) + string(bodyOf(t, request(goldenAgent(t), "GET", "/metrics", "")))
	// Metrics that exist only with a node or after a failure.
	gauges := metrics.Snapshot{"master/task_failed/source_slave/reason_x": 0, "master/event_queue_longest_wait_ms": 0, "transport/connections_allowed": 0, "transport/connections_of_agents": 0}
	w := httptest.NewRecorder()
	metrics.Prometheus(func() metrics.Snapshot { return gauges }, nil).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	served += w.Body.String()
	for _, file := range []string{"grafana.json", "alerts.yml"} {
		text, err := os.ReadFile("../../docs/monitoring/" + file)
		if err != nil {
			t.Fatal(err)
		}
		names := regexp.MustCompile(`troupe_[a-z_]+`).FindAllString(string(text), -1)
		if len(names) == 0 {
			t.Errorf("%s names no metric", file)
		}
		for _, name := range names {
			if strings.HasPrefix(name, "troupe_lb_") {
				continue // Package balancer checks its own metrics.
			}
			if !strings.Contains(served, "\n"+name+" ") && !strings.Contains(served, "\n"+name+"{") {
				t.Errorf("%s: %s does not exist", file, name)
			}
		}
	}
}

// TestSystem reads the load and memory of this host.
func TestSystem(t *testing.T) {
	response := request(goldenMaster(t), "GET", "/system/stats.json", "")
	compareHeaders(t, response, "master-system_stats.json")
	got, want := metricsOf(t, bodyOf(t, response)), metricsOf(t, golden(t, "master-system_stats.json.body"))
	if len(got) != len(want) || got["mem_total_bytes"] < 1<<20 || got["cpus_total"] < 1 {
		t.Errorf("got %v, Mesos answered %v", got, want)
	}
}

// An invalid timeout is rejected, so that clients notice it.
func TestSnapshotTimeout(t *testing.T) {
	m := goldenMaster(t)
	for timeout, status := range map[string]int{"5secs": http.StatusOK, "abc": http.StatusBadRequest, "": http.StatusBadRequest} {
		if response := request(m, "GET", "/metrics/snapshot?timeout="+timeout, ""); response.StatusCode != status {
			t.Errorf("timeout=%s: got %s", timeout, response.Status)
		}
	}
}

// BenchmarkMetrics reads the metrics of ten thousand frameworks, in the formats of Mesos and Prometheus.
func BenchmarkMetrics(b *testing.B) {
	m := goldenMaster(b)
	for i := range 10_000 {
		m.view.Receive(nil, m.config.Actor, &local.MasterViewChanged{Facts: []*local.MasterFact{
			{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
				Framework: &mesos.FrameworkInfo{Name: proto.String(fmt.Sprint("framework ", i)), User: proto.String("root"), Id: frameworkID(i)}, Active: true, Connected: true,
			}}},
		}})
	}
	for _, path := range []string{"/metrics/snapshot", "/metrics"} {
		b.Run(path, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				w := httptest.NewRecorder()
				w.Body = nil // storing megabytes would take most of the time
				m.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
			}
		})
	}
}
