package balancer

import (
	"context"
	"encoding/base64"
	"net/url"
	"strconv"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/internal/traffic"
	"github.com/troupe-project/troupe/cluster/sleep"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// servedQuerySize is the size of a query from which no further counts are added. Marathon refuses a request of more than 128 KB.
const servedQuerySize = 32 << 10

// served contains the counts of the last interval that haven't been sent to Marathon; see package traffic. They count each request of
// a client once. The counts for a canary can't replace them, because those count each attempt, and only during a deployment.
type served struct {
	mu     sync.Mutex
	end    time.Time // zero: there is nothing to send
	counts []*pb.TrafficCounts
}

// countServed replaces the counts at the end of each interval, until ctx ends.
func (p *Proxy) countServed(ctx context.Context, to *served) {
	for sleep.UntilNext(ctx, traffic.Interval) {
		var all []*pb.TrafficCounts
		p.mu.Lock()
		for id, app := range p.metrics.apps {
			if counts := app.served.Take(id); counts != nil {
				all = append(all, counts)
			}
		}
		p.mu.Unlock()
		to.mu.Lock()
		to.end, to.counts = time.Now().Round(traffic.Interval), all
		to.mu.Unlock()
	}
}

func (s *served) hasCounts() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.counts) > 0
}

// moveTo adds as many counts to a query as fit. The others remain for the next one.
func (s *served) moveTo(query url.Values) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.end.IsZero() {
		return
	}
	query.Set("served_until", strconv.FormatInt(s.end.Unix(), 10))
	for size := len(query.Encode()); len(s.counts) > 0 && size < servedQuerySize; s.counts = s.counts[1:] {
		text := encodeCounts(s.counts[0])
		query.Add("served", text)
		size += len("&served=") + len(text)
	}
	if len(s.counts) == 0 {
		s.end = time.Time{}
	}
}

func encodeCounts(counts *pb.TrafficCounts) string {
	content, _ := proto.Marshal(counts) // Its texts come from a valid message.
	return base64.RawURLEncoding.EncodeToString(content)
}
