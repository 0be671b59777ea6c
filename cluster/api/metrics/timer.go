package metrics

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Timer measures durations. /metrics/snapshot contains statistics of recent values with the names of Mesos, and
// Prometheus a histogram of all values. Create it with NewTimer. Methods can be called concurrently.
type Timer struct {
	key       string
	histogram prometheus.Histogram

	mu     sync.Mutex
	latest []time.Duration // a ring buffer with at most timerReadings values
	next   int
}

// timerReadings is the number of values for percentiles.
const timerReadings = 1000

// NewTimer creates a timer. key is the prefix of its names in a snapshot, such as "registrar/state_store_ms". Without a
// key, it is only exported to Prometheus, with the given name.
func NewTimer(key, name, help string) *Timer {
	return &Timer{key: key, histogram: prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: name, Help: help,
		// An allocation can take a tenth of a millisecond, and a takeover half a minute.
		Buckets: []float64{.0001, .0002, .0005, .001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5, 10, 30},
	})}
}

// Observe adds a value.
func (t *Timer) Observe(took time.Duration) {
	t.histogram.Observe(took.Seconds())
	if t.key == "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.latest) < timerReadings {
		t.latest = append(t.latest, took)
		return
	}
	t.latest[t.next] = took
	t.next = (t.next + 1) % timerReadings
}

// percentiles of a timer with their names in Mesos.
var percentiles = []struct {
	name  string
	share float64
}{{"min", 0}, {"p50", 0.5}, {"p90", 0.9}, {"p95", 0.95}, {"p99", 0.99}, {"p999", 0.999}, {"p9999", 0.9999}, {"max", 1}}

// AddTo adds the last value and the percentiles of the last thousand, in milliseconds. As in Mesos, a timer without
// values has only a count.
func (t *Timer) AddTo(s Snapshot) {
	if t.key == "" {
		return
	}
	t.mu.Lock()
	readings, last := slices.Clone(t.latest), (t.next+timerReadings-1)%timerReadings
	t.mu.Unlock()
	s[t.key+"/count"] = float64(len(readings))
	if len(readings) == 0 {
		return
	}
	milliseconds := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	s[t.key] = milliseconds(readings[min(last, len(readings)-1)])
	slices.Sort(readings)
	for _, p := range percentiles {
		s[t.key+"/"+p.name] = milliseconds(interpolate(readings, p.share))
	}
}

// interpolate returns the percentile of the sorted values by linear interpolation.
func interpolate(sorted []time.Duration, share float64) time.Duration {
	at := share * float64(len(sorted)-1)
	below := int(at)
	if below+1 >= len(sorted) {
		return sorted[len(sorted)-1]
	}
	return sorted[below] + time.Duration((at-float64(below))*float64(sorted[below+1]-sorted[below]))
}

// MasterTimers contains the timers of a master's node, across all terms in which it leads.
type MasterTimers struct {
	Allocation, AllocationWait, Fetch, Store, Takeover, Launch, Update *Timer
}

// NewMasterTimers returns new timers.
func NewMasterTimers() *MasterTimers {
	return &MasterTimers{
		Allocation:     NewTimer("allocator/mesos/allocation_run_ms", "troupe_allocator_run_seconds", "Duration of an allocation run."),
		AllocationWait: NewTimer("allocator/mesos/allocation_run_latency_ms", "troupe_allocator_run_wait_seconds", "Time that an allocation run waits in the allocator's queue."),
		Fetch:          NewTimer("registrar/state_fetch_ms", "troupe_registrar_fetch_seconds", "Time to read the masters' state."),
		Store:          NewTimer("registrar/state_store_ms", "troupe_registrar_store_seconds", "Time until a change of the masters' state is durable."),
		Takeover:       NewTimer("", "troupe_master_takeover_seconds", "Time from the election until the master is ready."),
		Launch:         NewTimer("", "troupe_master_task_launch_seconds", "Time from accepting an offer until the task is running."),
		Update:         NewTimer("", "troupe_master_task_update_seconds", "Time from a task's state change until the master receives it, according to the clocks of both hosts."),
	}
}

// All lists the timers.
func (t *MasterTimers) All() []*Timer {
	return []*Timer{t.Allocation, t.AllocationWait, t.Fetch, t.Store, t.Takeover, t.Launch, t.Update}
}

// AgentTimers contains the timers of an agent's node.
type AgentTimers struct{ Masterless, ImagePull, DockerPull *Timer }

// NewAgentTimers returns new timers.
func NewAgentTimers() *AgentTimers {
	return &AgentTimers{
		Masterless: NewTimer("", "troupe_agent_masterless_seconds", "Time that the agent was not registered with a master, after its start and after a master was lost."),
		ImagePull:  NewTimer("containerizer/mesos/provisioner/docker_store/image_pull_ms", "troupe_agent_image_pull_seconds", "Time to pull an image, without a Docker engine."),
		DockerPull: NewTimer("containerizer/docker/image_pull_ms", "troupe_agent_docker_pull_seconds", "Time to pull an image with the Docker engine."),
	}
}

// All lists the timers.
func (t *AgentTimers) All() []*Timer { return []*Timer{t.Masterless, t.ImagePull, t.DockerPull} }
