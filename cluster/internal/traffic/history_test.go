package traffic

import (
	"fmt"
	"testing"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

func counted(requests, status int, latency time.Duration) []*pb.TrafficCounts {
	var c Counter
	for range requests {
		c.Count(status, latency)
	}
	return []*pb.TrafficCounts{c.Take("/web")}
}

func TestCounterRestartsAtZero(t *testing.T) {
	var c Counter
	c.Count(502, time.Hour)
	if first, second := c.Take("/web"), c.Take("/web"); first.Errors != 1 || first.Latencies[Buckets-1] != 1 || second != nil {
		t.Errorf("got %v, then %v", first, second)
	}
}

// The counts of several balancers are added up. An interval without requests differs from one without a report.
func TestHistory(t *testing.T) {
	var h History
	expect := func(now int64, app, want string) {
		t.Helper()
		if got := fmt.Sprint(h.Of(time.Unix(now, 0), app)); got != want {
			t.Errorf("%s at %d: got %s, want %s", app, now, got, want)
		}
	}
	h.Add(time.Unix(1001, 0), 1000, counted(90, 404, 4*time.Millisecond))
	expect(1001, "/web", "<nil>") // Another balancer may still report.
	h.Add(time.Unix(1002, 0), 1000, counted(10, 503, 250*time.Millisecond))
	h.Add(time.Unix(1011, 0), 1010, nil)
	h.Add(time.Unix(1101, 0), 1100, counted(1, 200, 0))
	for _, invalid := range []int64{0, 1000, 1095, 2000, -1 << 63} {
		h.Add(time.Unix(1101, 0), invalid, counted(1, 200, 0))
	}
	expect(2010, "/web", "&{10 [1000 1010 1100] [100 0 1] [10 0 0] [4 0 1] [256 0 1]}")
	expect(1020, "/other", "&{10 [1000 1010] [0 0] [0 0] [0 0] [0 0]}")
	expect(4650, "/web", "&{10 [1100] [1] [0] [1] [1]}")

	h.Add(time.Unix(4651, 0), 4650, nil)
	if len(h.intervals) != 2 || h.intervals[1100]["/web"].latencies != nil {
		t.Errorf("old counts remain in memory: %v", h.intervals)
	}
}
