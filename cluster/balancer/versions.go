package balancer

import (
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/history"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// versionMetrics count the attempts at the instances of one version. A failed attempt counts even if another instance
// then responds, because it says something about the version.
type versionMetrics struct {
	name             string
	requests, errors prometheus.Counter
	latency          prometheus.Observer

	mu sync.Mutex
	// trial counts for Marathon since the app has had its canary; nil: it has none.
	trial  *pb.TrafficCounts
	outage outage
}

// count accepts nil, which stands for an unknown version.
func (v *versionMetrics) count(status int, latency time.Duration) {
	if v == nil {
		return
	}
	failed := status >= http.StatusInternalServerError
	if v.requests.Inc(); failed {
		v.errors.Inc()
	}
	v.latency.Observe(latency.Seconds())
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.trial == nil {
		return
	}
	if failed {
		v.trial.Errors++
	}
	v.trial.Latencies[history.Bucket(latency)]++
}

// useVersions makes the metrics of an app agree with the versions in its route.
func (m *metrics) useVersions(id string, route *pb.Route) {
	app := m.apps[id]
	former := app.versions
	app.route, app.versions = route, map[string]*versionMetrics{}
	for _, domain := range domainsOf(route) {
		for _, version := range domain.Versions {
			if former[version] == nil {
				former[version] = &versionMetrics{
					name: version, requests: m.versionRequests.WithLabelValues(id, version), errors: m.versionErrors.WithLabelValues(id, version),
					latency: m.versionLatency.WithLabelValues(id, version),
				}
			}
			app.versions[version] = former[version]
		}
	}
	for version, v := range former {
		if app.versions[version] == nil {
			m.versionRequests.DeleteLabelValues(id, version)
			m.versionErrors.DeleteLabelValues(id, version)
			m.versionLatency.DeleteLabelValues(id, version)
		}
		v.mu.Lock()
		v.outage.mark(time.Now(), route.Failing)
		if route.Canary == "" {
			v.trial = nil
		} else if route.Canary != v.trial.GetCanary() {
			v.trial = &pb.TrafficCounts{AppId: id, Canary: route.Canary, Version: version, Latencies: make([]uint64, history.Buckets)}
		}
		v.mu.Unlock()
	}
}

// traffic returns the counts of the apps with a canary, and an entry without counts for each version with an outage. The entries of an
// app are adjacent. recovered contains the apps that Marathon has marked as failing, and that have a working version.
func (m *metrics) traffic(now time.Time) (counts []*pb.TrafficCounts, recovered []string) {
	for _, app := range m.apps {
		works := false
		for _, v := range app.versions {
			v.mu.Lock()
			if v.trial != nil {
				counts = append(counts, proto.CloneOf(v.trial))
			}
			if v.outage.expire(now); v.outage.isConfirmed() {
				counts = append(counts, &pb.TrafficCounts{AppId: app.id, Version: v.name})
			}
			works = works || !v.outage.lasts()
			v.mu.Unlock()
		}
		if works && app.route.GetFailing() {
			recovered = append(recovered, app.id)
		}
	}
	return counts, recovered
}
