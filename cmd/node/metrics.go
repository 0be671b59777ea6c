package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/agent"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/isolation/fetch"
	"github.com/troupe-project/troupe/messages/local"
)

// timed makes the runtime measure the duration of allocation runs.
func timed(kinds map[actors.Kind]actors.Spec, timers *metrics.MasterTimers) map[actors.Kind]actors.Spec {
	spec := kinds["allocator"]
	spec.Measure = func(msg actors.Message) func(time.Duration) {
		if _, ok := msg.(*local.AllocationDue); ok {
			return timers.Allocation.Observe
		}
		return nil
	}
	kinds["allocator"] = spec
	return kinds
}

// timerDelays returns a function that receives the delays of all timers of a master's node, and records those of
// allocation runs.
func timerDelays(timers *metrics.MasterTimers) func(actors.Message, time.Duration) {
	return func(msg actors.Message, by time.Duration) {
		if _, ok := msg.(*local.AllocationDue); ok {
			timers.AllocationWait.Observe(by)
		}
	}
}

// timedStore measures the response times and the size of a registry.
type timedStore struct {
	store  statestore.Store
	timers *metrics.MasterTimers
	sizes  map[string]int // of the entries
	total  *atomic.Int64
	read   *atomic.Bool
}

func (f *front) timedStore(store statestore.Store) statestore.Store {
	f.registry.Store(0)
	f.registryRead.Store(false)
	return &timedStore{store: store, timers: f.timers, sizes: map[string]int{}, total: &f.registry, read: &f.registryRead}
}

// Fetch implements statestore.Store.
func (s *timedStore) Fetch() ([]*local.Entry, error) {
	begin := time.Now()
	entries, err := s.store.Fetch()
	if err == nil {
		s.timers.Fetch.Observe(time.Since(begin))
		s.put(entries)
		s.read.Store(true)
	}
	return entries, err
}

// Store implements statestore.Store.
func (s *timedStore) Store(put []*local.Entry, remove []string) error {
	begin := time.Now()
	if err := s.store.Store(put, remove); err != nil {
		return err
	}
	s.timers.Store.Observe(time.Since(begin))
	for _, key := range remove {
		s.total.Add(-int64(s.sizes[key]))
		delete(s.sizes, key)
	}
	s.put(put)
	return nil
}

func (s *timedStore) put(entries []*local.Entry) {
	for _, entry := range entries {
		size := len(entry.Key) + len(entry.Value)
		s.total.Add(int64(size - s.sizes[entry.Key]))
		s.sizes[entry.Key] = size
	}
}

// report sends metrics to Graphite until the node stops, if an address is configured.
func (n *Node) report(graphite metrics.Graphite, snapshot func() metrics.Snapshot, log zerolog.Logger) {
	if graphite.Address == "" {
		return
	}
	graphite.Snapshot, graphite.Log = snapshot, log
	if graphite.Interval <= 0 {
		graphite.Interval = time.Minute
	}
	n.background(graphite.Run)
}

// background calls run until the node stops.
func (n *Node) background(run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		run(ctx)
	}()
	n.atStop(func() error {
		cancel()
		<-ended
		return nil
	})
}

// gauges adds metrics.
type gauges func(add func(name string, value float64))

// agentGauges returns the metrics of the agent's mailbox, connections and containers.
func (n *Node) agentGauges(metered []gauges) gauges {
	return func(add func(name string, value float64)) {
		n.mailboxGauges(agentName, add)
		n.transport.Gauges(add)
		for _, one := range metered {
			one(add)
		}
	}
}

func fetcherGauges(fetcher *fetch.Fetcher) gauges {
	return func(add func(name string, value float64)) {
		now := fetcher.Metrics()
		add("containerizer/fetcher/cache_size_total_bytes", float64(now.CacheSizeTotalBytes))
		add("containerizer/fetcher/cache_size_used_bytes", float64(now.CacheSizeUsedBytes))
		add("containerizer/fetcher/task_fetches_succeeded", float64(now.TaskFetchesSucceeded))
		add("containerizer/fetcher/task_fetches_failed", float64(now.TaskFetchesFailed))
	}
}

// diskGauges returns the maximum age of sandboxes at the current disk usage.
func diskGauges(store *checkpoint.Store, config *local.AgentConfig) gauges {
	return func(add func(name string, value float64)) {
		if used, err := store.DiskUsage(); err == nil {
			add("slave/executor_directory_max_allowed_age_secs", agent.AllowedAge(config, used).Seconds())
		}
	}
}
