package traffic

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

const (
	// keep is the age at which counts are removed.
	keep = time.Hour
	// maxSkew is the largest accepted difference between the end of an interval and the arrival of its counts.
	maxSkew = time.Minute
	// reportDelay is the time in which each balancer sends its next request for routes.
	reportDelay = 3 * time.Second
	// maxApps limits the memory: about 30 KB for each app that gets requests during the whole hour.
	maxApps = 2000
)

// History contains the counts of the last hour. The zero value is empty. It is safe for concurrent use.
type History struct {
	mu sync.Mutex
	// intervals contains the samples by the end of their interval, in seconds since 1970, and by app. It omits apps without requests,
	// and intervals that no balancer has reported.
	intervals map[int64]map[string]*sample
}

type sample struct {
	requests, errors uint64
	median, p95      float32
	// latencies is released when no further counts can arrive.
	latencies *[Buckets]uint64
}

// Add records what one balancer has counted in the interval that ends at a time, in seconds since 1970. It ignores invalid times.
func (h *History) Add(now time.Time, end int64, counts []*pb.TrafficCounts) {
	if at := time.Unix(end, 0); now.Sub(at).Abs() > maxSkew || !at.Truncate(Interval).Equal(at) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.intervals == nil {
		h.intervals = map[int64]map[string]*sample{}
	}
	if h.intervals[end] == nil {
		h.expire(now)
		h.intervals[end] = map[string]*sample{}
	}
	apps := h.intervals[end]
	for _, one := range counts {
		if apps[one.AppId] == nil && len(apps) < maxApps {
			apps[one.AppId] = &sample{latencies: &[Buckets]uint64{}}
		}
		if s := apps[one.AppId]; s != nil && s.latencies != nil { // The clock may have been set back.
			s.add(one)
		}
	}
}

func (h *History) expire(now time.Time) {
	for end, apps := range h.intervals {
		if age := now.Sub(time.Unix(end, 0)); age.Abs() > keep {
			delete(h.intervals, end)
		} else if age > maxSkew {
			for _, s := range apps {
				s.latencies = nil
			}
		}
	}
}

func (s *sample) add(counts *pb.TrafficCounts) {
	s.errors += counts.Errors
	for n, count := range counts.Latencies {
		s.requests += count
		s.latencies[min(n, Buckets-1)] += count
	}
	s.median, s.p95 = s.percentile(0.5), s.percentile(0.95)
}

// percentile returns the time in milliseconds within which this share of the requests has had a response.
func (s *sample) percentile(share float64) float32 {
	n := 0
	for sum := s.latencies[0]; float64(sum) < share*float64(s.requests) && n < Buckets-1; sum += s.latencies[n] {
		n++
	}
	return float32(math.Ceil(math.Exp2(float64(n) / 4)))
}

// Series is the traffic of an app in the format of Marathon's API. Each list has one element for each interval, oldest first.
type Series struct {
	// Interval is in seconds, and Times are the ends of the intervals in seconds since 1970.
	Interval float64  `json:"interval"`
	Times    []int64  `json:"times"`
	Requests []uint64 `json:"requests"`
	// Errors are the responses with a status of 500 or more, including those of the balancer.
	Errors []uint64 `json:"errors"`
	// MedianMillis and P95Millis measure the time until the header of the response. They are rounded up by at most a fifth, and are 0
	// for an interval without requests.
	MedianMillis []float32 `json:"medianMillis"`
	P95Millis    []float32 `json:"p95Millis"`
}

// Of returns the complete intervals of an app; nil if no balancer has reported any.
func (h *History) Of(now time.Time, app string) *Series {
	h.mu.Lock()
	defer h.mu.Unlock()
	series := &Series{Interval: Interval.Seconds()}
	for _, end := range slices.Sorted(maps.Keys(h.intervals)) {
		if age := now.Sub(time.Unix(end, 0)); age < reportDelay || age > keep {
			continue
		}
		var s sample
		if found := h.intervals[end][app]; found != nil {
			s = *found
		}
		series.Times, series.Requests, series.Errors = append(series.Times, end), append(series.Requests, s.requests), append(series.Errors, s.errors)
		series.MedianMillis, series.P95Millis = append(series.MedianMillis, s.median), append(series.P95Millis, s.p95)
	}
	if series.Times == nil {
		return nil
	}
	return series
}
