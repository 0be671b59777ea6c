// Package traffic provides the requests, errors and latency of each app in the last hour, for the web UI.
//
// A load balancer has a Counter for each app. At the end of each Interval, it sends the counts with its requests for routes.
// Marathon's API adds up the counts of all balancers in a History. No decision depends on these numbers, so they are neither stored
// nor sent again, and no actor receives them.
package traffic

import (
	"math"
	"net/http"
	"sync/atomic"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Interval is the period of a count. All balancers count between its multiples, so that their counts can be added up.
const Interval = 10 * time.Second

// Buckets is the length of TrafficCounts.latencies. The last bucket begins at 46 seconds.
const Buckets = 64

// Bucket returns the index in TrafficCounts.latencies that counts a request.
func Bucket(latency time.Duration) int {
	return min(int(math.Ceil(4*math.Log2(max(latency.Seconds()*1000, 1)))), Buckets-1)
}

// Counter counts the requests of an app. It is safe for concurrent use.
type Counter struct {
	errors    atomic.Uint64
	latencies [Buckets]atomic.Uint64
}

// Count adds a request with the status of its response.
func (c *Counter) Count(status int, latency time.Duration) {
	c.latencies[Bucket(latency)].Add(1)
	if status >= http.StatusInternalServerError {
		c.errors.Add(1)
	}
}

// Take returns the counts since the last call; nil if there was no request.
func (c *Counter) Take(app string) *pb.TrafficCounts {
	var latencies []uint64
	for n := range c.latencies {
		if count := c.latencies[n].Swap(0); count > 0 {
			latencies = append(append(latencies, make([]uint64, n-len(latencies))...), count)
		}
	}
	if latencies == nil {
		return nil
	}
	return &pb.TrafficCounts{AppId: app, Errors: c.errors.Swap(0), Latencies: latencies}
}
