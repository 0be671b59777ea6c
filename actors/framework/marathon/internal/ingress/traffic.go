package ingress

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
)

// histogram contains the sum of TrafficCounts.latencies.
type histogram [64]float64

// percentile returns the time in milliseconds within which this number of requests have had a response.
func (h *histogram) percentile(requests float64) float64 {
	n := 0
	for sum := h[0]; sum < requests && n < len(h)-1; sum += h[n] {
		n++
	}
	return math.Ceil(math.Exp2(float64(n) / 4))
}

// Traffic returns what the connected balancers have counted for each version of an app with a canary, the oldest first.
func (g *Ingress) Traffic(now time.Time, id string) (traffic []*pb.VersionTraffic) {
	r := g.routes.Get(id)
	if r == nil || r.sent.GetCanary() == "" {
		return nil
	}
	type total struct {
		errors    float64
		latencies histogram
	}
	var totals ordered.Map[string, *total]
	for b := range g.balancers.Values() {
		for _, counts := range b.last.Traffic {
			if !b.connected(now) || counts.AppId != id || counts.Canary != r.sent.Canary {
				continue
			}
			if !totals.Has(counts.Version) {
				totals.Set(counts.Version, &total{})
			}
			sum := totals.Get(counts.Version)
			sum.errors += float64(counts.Errors)
			for n, count := range counts.Latencies {
				sum.latencies[min(n, len(sum.latencies)-1)] += float64(count)
			}
		}
	}
	for version, sum := range totals.All() {
		one := &pb.VersionTraffic{Version: version, Canary: version == r.sent.Canary, Errors: sum.errors}
		for _, count := range sum.latencies {
			one.Requests += count
		}
		if one.Requests > 0 {
			one.MedianMillis, one.P95Millis = sum.latencies.percentile(0.5*one.Requests), sum.latencies.percentile(0.95*one.Requests)
		}
		traffic = append(traffic, one)
	}
	slices.SortFunc(traffic, func(a, b *pb.VersionTraffic) int { return cmp.Compare(a.Version, b.Version) })
	markFailingCanary(traffic)
	return traffic
}

// A canary fails if it has canaryErrors errors, and its error rate exceeds that of the other versions by canaryMargin.
const canaryErrors, canaryMargin = 5, 0.05

func markFailingCanary(traffic []*pb.VersionTraffic) {
	var requests, errors float64
	for _, t := range traffic {
		if !t.Canary {
			requests, errors = requests+t.Requests, errors+t.Errors
		}
	}
	for _, t := range traffic {
		t.Failing = t.Canary && t.Errors >= canaryErrors && t.Errors/t.Requests >= errors/max(requests, 1)+canaryMargin
	}
}

// InstanceFailing is the cause for a domain that has an instance whose requests fail.
const InstanceFailing = "instance_failing"

// failingInstance returns the problem of the first instance of a domain that fails nearly all requests of a balancer; nil if there is
// none. Canaries have their own report.
func (g *Ingress) failingInstance(now time.Time, r *route, served *pb.Domain) *pb.DomainProblem {
	for b := range g.balancers.Values() {
		for _, address := range b.last.Failing {
			if n := slices.Index(served.Backends, address); n >= 0 && b.connected(now) && served.Versions[n] != r.sent.Canary {
				return &pb.DomainProblem{
					Cause: InstanceFailing, Text: "nearly all requests to the instance at " + address + " get no response or a status of 500 or more",
					Advice: "An HTTP health check replaces such an instance by itself. To replace it now, use `" +
						text.ShellLine("troupe", "app", "restart", r.sent.AppId) + "`.",
				}
			}
		}
	}
	return nil
}

// failsAll reports whether the balancer has found that each of these versions of an app fails nearly all requests.
func (b *balancer) failsAll(id string, versions []string) bool {
	works := func(version string) bool {
		return !slices.ContainsFunc(b.last.Traffic, func(c *pb.TrafficCounts) bool { return c.Canary == "" && c.AppId == id && c.Version == version })
	}
	return len(versions) > 0 && !slices.ContainsFunc(versions, works)
}
