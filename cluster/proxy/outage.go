package proxy

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// This file finds the versions of apps that fail nearly all requests. The balancer decides, because only it sees paths and clients.

const (
	// A sample lasts at least sampleTime, and has at least sampleSize requests. Two failed ones in a row are an outage.
	sampleTime = 30 * time.Second
	sampleSize = 5
	// manySources is the number of paths or clients with errors that one broken URL with one client doesn't explain.
	manySources = 3
	// outageForgotten is the time without requests after which errors don't count any more.
	outageForgotten = 10 * time.Minute
)

// outage follows the requests of a version from its first error. The zero value has seen none.
type outage struct {
	sample
	failedSamples int
	lastError     time.Time
	answered      bool // A request has succeeded since lastError.
}

type sample struct {
	began            time.Time
	requests, errors int
	// Where the errors occurred: at the route's own path, such as the home page, and at up to manySources paths and clients.
	atRoot  bool
	paths   []uint64 // hashes, because paths can be long
	clients []netip.Addr
}

var pathSeed = maphash.MakeSeed()

// add counts a request. path is the part below the path of the route.
func (o *outage) add(now time.Time, failed bool, path string, client netip.Addr) {
	if o.expire(now); o.began.IsZero() {
		if !failed {
			return
		}
		o.began = now
	}
	o.requests, o.answered = o.requests+1, !failed
	if failed {
		o.errors, o.lastError = o.errors+1, now
		o.atRoot = o.atRoot || strings.Trim(path, "/") == ""
		o.paths, o.clients = withSource(o.paths, maphash.String(pathSeed, path)), withSource(o.clients, client)
	}
	switch {
	case o.requests < sampleSize || now.Sub(o.began) < sampleTime:
	case !o.sampleFails():
		*o = outage{}
	case failed: // The errors must last until the end of the sample.
		o.sample, o.failedSamples = sample{began: now}, o.failedSamples+1
	}
}

// sampleFails requires less for an outage to continue than to begin, so that it is reported once.
func (o *outage) sampleFails() bool {
	isWide := o.atRoot || len(o.paths) == manySources || len(o.clients) == manySources
	if o.lasts() {
		return o.errors == o.requests || isWide && 2*o.errors >= o.requests
	}
	return isWide && 10*o.errors >= 9*o.requests
}

// expire forgets errors that have stopped.
func (o *outage) expire(now time.Time) {
	if o.began.IsZero() {
		return
	}
	if quiet := now.Sub(o.lastError); quiet >= outageForgotten || o.answered && quiet >= sampleTime {
		*o = outage{}
	}
}

func (o *outage) lasts() bool { return o.failedSamples >= 2 }

func withSource[T comparable](known []T, source T) []T {
	if len(known) == manySources || slices.Contains(known, source) {
		return known
	}
	return append(known, source)
}

// watchOutage counts the result of a request for the version of its last attempt.
func (x *exchange) watchOutage(now time.Time, failed bool) {
	if v := x.version; v != nil {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.outage.add(now, failed, strings.TrimPrefix(x.request.URL.Path, x.site.path), x.client.address)
	}
}
