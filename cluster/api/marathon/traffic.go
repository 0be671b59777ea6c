package marathon

import (
	"context"
	"math"
	"net/http"
	"net/url"
	"time"

	"github.com/troupe-project/troupe/messages/history"
)

// trafficTimeout is longer than the master waits for its agents.
const trafficTimeout = 12 * time.Second

// trafficSeries is the result of embed=traffic. Each list has one element for each finished interval of the last hour in which a
// load balancer had a route to the app, oldest first.
type trafficSeries struct {
	// Interval is in seconds, and Times are the ends of the intervals in seconds since 1970.
	Interval int64     `json:"interval"`
	Times    []int64   `json:"times"`
	Requests []float64 `json:"requests"`
	Errors   []float64 `json:"errors"`
	// The percentiles are 0 for an interval without requests.
	MedianMillis []float64 `json:"medianMillis"`
	P95Millis    []float64 `json:"p95Millis"`
}

// trafficOf asks the leading master, and returns nil if that has no such intervals. The caller must have authorized the client.
func (g *Gateway) trafficOf(ctx context.Context, app string) *trafficSeries {
	if g.Master == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, trafficTimeout)
	defer cancel()
	var report history.Report
	_, err := g.Master().Call(ctx, http.MethodGet, history.Path+"?events=false&app="+url.QueryEscape(app), nil, &report)
	if err != nil || report.Traffic == nil {
		return nil
	}
	orZero := func(value float64) float64 {
		if math.IsNaN(value) {
			return 0
		}
		return value
	}
	from, s := report.Traffic, &trafficSeries{Interval: report.Interval}
	for i, start := range report.Times {
		if end := start + report.Interval; end <= time.Now().Unix() && !math.IsNaN(from.Requests[i]) {
			s.Times, s.Requests, s.Errors = append(s.Times, end), append(s.Requests, from.Requests[i]), append(s.Errors, from.Errors[i])
			s.MedianMillis = append(s.MedianMillis, orZero(from.MedianMillis[i]))
			s.P95Millis = append(s.P95Millis, orZero(from.P95Millis[i]))
		}
	}
	if s.Times == nil {
		return nil
	}
	return s
}
