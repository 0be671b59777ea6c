package balancer

import (
	"net/url"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/internal/traffic"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// The counts of many apps are sent once, in several requests that Marathon accepts.
func TestServedCountsAreSplit(t *testing.T) {
	s, sent := &served{end: time.Unix(1000, 0)}, 0
	for range 1500 {
		s.counts = append(s.counts, &pb.TrafficCounts{AppId: "/shop/web", Latencies: make([]uint64, traffic.Buckets)})
	}
	for range 10 {
		query := url.Values{}
		s.moveTo(query)
		if sent += len(query["served"]); len(query.Encode()) > 2*servedQuerySize || query.Has("served") != (query.Get("served_until") == "1000") {
			t.Errorf("got %d bytes for the time %q", len(query.Encode()), query.Get("served_until"))
		}
	}
	if sent != 1500 {
		t.Errorf("got %d counts, want 1500", sent)
	}
}
