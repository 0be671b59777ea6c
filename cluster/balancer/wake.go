package balancer

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file serves apps that sleep without requests. Marathon decides, from the reports of all balancers; see sleep.go in its package.

const (
	// wakeTimeout is how long a request waits for the first instance of an app.
	wakeTimeout = time.Minute
	// wakeRetry is the Retry-After of a request that has waited in vain.
	wakeRetry = "5"
)

var errStillWaking = errors.New("the app is still starting")

// activity follows the admitted requests of an app. A request only increments two counters; the reports read the clock.
type activity struct {
	begun, ended atomic.Uint64
	waiting      atomic.Int64 // number of requests that wait for an instance

	// Proxy.mu protects the other fields.
	seen      uint64 // ended at idleSince
	idleSince time.Time
	route     *pb.Route // at the last report
}

// isIdle reports whether an app has had no request in progress for its idle time. The time begins again when the app gets other instances,
// so that a new version runs for that long even without visitors.
func (a *activity) isIdle(now time.Time, route *pb.Route) bool {
	hasInstances := slices.ContainsFunc(domainsOf(route), func(d *pb.Domain) bool { return len(d.Backends) > 0 })
	isRenewed := a.route == nil || hasInstances && !proto.Equal(route, a.route)
	if ended := a.ended.Load(); a.begun.Load() != a.seen || isRenewed {
		a.seen, a.idleSince = ended, now
	}
	a.route = route
	return now.Sub(a.idleSince) >= time.Duration(route.IdleSeconds)*time.Second
}

// reportActivity needs Proxy.mu. A request counts before it reads the routes, so either this report sees the request, or the request
// sees the routes that the report confirms.
func (p *Proxy) reportActivity(now time.Time, to *pb.FetchRoutes) {
	for id, app := range p.metrics.apps {
		switch {
		case app.route.IdleSeconds == 0:
		case app.activity.waiting.Load() > 0:
			to.Waiting = append(to.Waiting, id)
		case !app.route.Asleep && app.activity.isIdle(now, app.route):
			to.Idle = append(to.Idle, id)
		}
	}
}

// awaitInstance waits until an app that can sleep has an instance for the request. It returns errNoInstance for any other app.
func (x *exchange) awaitInstance() error {
	var timeout <-chan time.Time
	for {
		routes := x.proxy.table.Load()
		to := routes.sites[x.site]
		switch {
		case to == nil || to.app != x.app:
			return errNoInstance
		case slices.ContainsFunc(to.members, func(m member) bool { return m.rules.admits(x.passed) }):
			return nil
		case len(to.members) > 0 || to.route.IdleSeconds == 0:
			return errNoInstance
		}
		if timeout == nil {
			timeout = time.After(x.proxy.wakeTimeout)
			defer x.app.activity.waiting.Add(-1)
			if x.app.activity.waiting.Add(1) == 1 {
				x.proxy.reportNow()
			}
		}
		select {
		case <-routes.replaced:
		case <-timeout:
			return errStillWaking
		case <-x.request.Context().Done():
			return errNoInstance
		}
	}
}
