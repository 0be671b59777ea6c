package balancer

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-project/troupe/cluster/internal/samples"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// metrics are those of a proxy. Proxy.mu protects apps.
type metrics struct {
	registry                                      *prometheus.Registry
	requests, errors, retries                     *prometheus.CounterVec
	latency                                       *prometheus.HistogramVec
	versionRequests, versionErrors                *prometheus.CounterVec
	versionLatency                                *prometheus.HistogramVec
	unrouted, refusedRequests, refusedConnections prometheus.Counter
	refusedShares, droppedLines                   prometheus.Counter
	apps                                          map[string]*appMetrics
}

type appMetrics struct {
	id              string
	requests        [5]prometheus.Counter // by the first digit of the status
	errors, retries prometheus.Counter
	latency         prometheus.Observer
	served          samples.Counter
	activity        activity
	route           *pb.Route
	versions        map[string]*versionMetrics
}

const metricsPrefix = "troupe_lb_"

func newMetrics() *metrics {
	m := &metrics{registry: prometheus.NewRegistry(), apps: map[string]*appMetrics{}}
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		vector := prometheus.NewCounterVec(prometheus.CounterOpts{Name: metricsPrefix + name, Help: help}, labels)
		m.registry.MustRegister(vector)
		return vector
	}
	m.requests = counter("requests_total", "Requests by the class of their status.", "app", "code")
	m.errors = counter("errors_total", "Requests that no instance has answered.", "app")
	m.retries = counter("retries_total", "Further attempts after an instance has failed.", "app")
	refused := counter("refused_total", "Requests and connections that were not passed to an app.", "reason")
	m.unrouted, m.refusedRequests, m.refusedConnections = refused.WithLabelValues("unknown_domain"), refused.WithLabelValues("request_limit"), refused.WithLabelValues("connection_limit")
	m.refusedShares = refused.WithLabelValues("app_share")
	m.droppedLines = counter("access_log_dropped_total", "Lines that couldn't be written to the access log.").WithLabelValues()
	m.latency = prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: metricsPrefix + "request_duration_seconds", Help: "Time until the header of the response."}, []string{"app"})
	m.versionRequests = counter("version_requests_total", "Attempts at the instances of a version.", "app", "version")
	m.versionErrors = counter("version_errors_total", "Attempts without a response, or with a status of 500 or more.", "app", "version")
	m.versionLatency = prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: metricsPrefix + "version_duration_seconds", Help: "Time until the result of an attempt."}, []string{"app", "version"})
	m.registry.MustRegister(m.latency, m.versionLatency)
	return m
}

func (m *metrics) gauge(name, help string, value func() float64) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: metricsPrefix + name, Help: help}, value))
}

// of returns the metrics of an app, and creates them if necessary.
func (m *metrics) of(id string, route *pb.Route) *appMetrics {
	if m.apps[id] == nil {
		app := &appMetrics{id: id, errors: m.errors.WithLabelValues(id), retries: m.retries.WithLabelValues(id), latency: m.latency.WithLabelValues(id)}
		for n := range app.requests {
			app.requests[n] = m.requests.WithLabelValues(id, statusClass(n))
		}
		app.versions, m.apps[id] = map[string]*versionMetrics{}, app
	}
	if m.apps[id].route != route {
		m.useVersions(id, route)
	}
	return m.apps[id]
}

func statusClass(index int) string { return strconv.Itoa(index+1) + "xx" }

// keep removes the metrics of apps without a route.
func (m *metrics) keep(routes map[string]*pb.Route) {
	for id, app := range m.apps {
		if routes[id] != nil {
			continue
		}
		for n := range app.requests {
			m.requests.DeleteLabelValues(id, statusClass(n))
		}
		m.errors.DeleteLabelValues(id)
		m.retries.DeleteLabelValues(id)
		m.latency.DeleteLabelValues(id)
		m.useVersions(id, &pb.Route{})
		delete(m.apps, id)
	}
}

func (a *appMetrics) count(status int, latency time.Duration) {
	a.requests[min(max(status/100, 1), len(a.requests))-1].Inc()
	a.latency.Observe(latency.Seconds())
	a.served.Count(status, latency)
}
