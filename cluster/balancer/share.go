package balancer

import (
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// limitedTime is how long an app is reported after a request has exceeded its share.
const limitedTime = time.Minute

// shares counts the requests in progress of each app, so that one that hangs can't fill the balancer. When three quarters of the limit
// are in use, a top-level group can have half as many requests as there are free places, and its busy apps divide these equally.
// Requests have no time limit, so nothing is taken back: the shares shrink with the free places, and always leave some.
type shares struct {
	limit int

	mu    sync.Mutex
	total int
	byApp map[string]int
	// busyApps is the number of apps with requests, by top-level group. An app outside all groups is a group of its own.
	busyApps map[string]int
	// refused is the time of the last refusal, by app.
	refused map[string]time.Time
}

func newShares(limit int) *shares {
	return &shares{limit: limit, byApp: map[string]int{}, busyApps: map[string]int{}, refused: map[string]time.Time{}}
}

func (s *shares) acquire(id string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, held := s.limit-s.total, s.byApp[id]
	if 4*free <= s.limit && 2*max(held, 1)*s.busyApps[appid.TopLevel(id)] >= free {
		s.refused[id] = now
		return false
	}
	if held == 0 {
		s.busyApps[appid.TopLevel(id)]++
	}
	s.total, s.byApp[id] = s.total+1, held+1
	return true
}

func (s *shares) release(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.byApp[id]--; s.byApp[id] > 0 {
		return
	}
	delete(s.byApp, id)
	group := appid.TopLevel(id)
	if s.busyApps[group]--; s.busyApps[group] == 0 {
		delete(s.busyApps, group)
	}
}

// limited returns the apps that have recently exceeded their share.
func (s *shares) limited(now time.Time) (ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, refused := range s.refused {
		if now.Sub(refused) < limitedTime {
			ids = append(ids, id)
		} else {
			delete(s.refused, id)
		}
	}
	return ids
}

// acquire counts a request or a TCP connection for its app and its client. If it succeeds, release must follow.
func (p *Proxy) acquire(app *appMetrics, client netip.Addr, now time.Time) bool {
	if !p.shares.acquire(app.id, now) {
		p.metrics.refusedShares.Inc()
		app.count(http.StatusServiceUnavailable, 0)
		return false
	}
	if !p.requests.acquire(shareOf(client)) {
		p.metrics.refusedRequests.Inc()
		p.shares.release(app.id)
		return false
	}
	return true
}

func (p *Proxy) release(app *appMetrics, client netip.Addr) {
	p.requests.release(shareOf(client))
	p.shares.release(app.id)
}
