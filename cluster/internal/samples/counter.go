package samples

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/messages/history"
)

// Counter counts the requests of an app. It is safe for concurrent use.
type Counter struct {
	errors    atomic.Uint64
	latencies [history.Buckets]atomic.Uint64
}

// Count adds a request with the status of its response.
func (c *Counter) Count(status int, latency time.Duration) {
	c.latencies[history.Bucket(latency)].Add(1)
	if status >= http.StatusInternalServerError {
		c.errors.Add(1)
	}
}

// Take returns the counts since the last call.
func (c *Counter) Take() *history.Traffic {
	taken := &history.Traffic{Errors: c.errors.Swap(0)}
	for n := range c.latencies {
		if c.latencies[n].Load() > 0 {
			taken.Latencies = append(append(taken.Latencies, make([]uint64, n-len(taken.Latencies))...), c.latencies[n].Swap(0))
		}
	}
	return taken
}
