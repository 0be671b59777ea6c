package balancer

import "github.com/troupe-project/troupe/messages/history"

// takeSample returns the traffic of each app with a route since the last call. It counts each request of a client once, unlike the
// counts for a canary, which count each attempt.
func (p *Proxy) takeSample(float32) *history.Sample {
	p.mu.Lock()
	defer p.mu.Unlock()
	sample := &history.Sample{}
	for id, app := range p.metrics.apps {
		sample.Workloads = append(sample.Workloads, &history.Workload{Name: id, Traffic: app.served.Take()})
	}
	return sample
}
