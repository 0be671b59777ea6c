package balancer

import (
	"hash/maphash"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// This file finds the versions and instances that fail nearly all requests. The balancer decides, because only it sees paths and clients.

const (
	// A sample lasts at least sampleTime, and has at least sampleSize requests. An outage begins after outageSamples consecutive
	// samples have failed.
	sampleTime    = 30 * time.Second
	sampleSize    = 5
	outageSamples = 2
	// manySources is the number of paths or clients with errors that one broken URL with one client doesn't explain.
	manySources = 3
	// outageForgotten is the time without requests after which errors no longer show that an outage continues.
	outageForgotten = 10 * time.Minute
)

// patience decides how a request without a response counts, depending on how long it has waited.
type patience struct {
	// If the client leaves after usual, the request has failed. If it leaves between least and usual, the request is abandoned.
	least, usual time.Duration
	// After longest, the request has failed, even if its client still waits.
	longest time.Duration
}

// defaultPatience counts a request as failed if a client with a timeout of ten seconds gives up. It allows long polls of ten minutes.
var defaultPatience = patience{least: 1500 * time.Millisecond, usual: 9 * time.Second, longest: 11 * time.Minute}

// result is what a request shows about an instance.
type result int

const (
	succeeded result = iota
	failed
	// abandoned means that an impatient client has left. Such requests show an outage only if they come from manySources clients.
	abandoned
)

func resultOf(status int) result {
	if status >= http.StatusInternalServerError {
		return failed
	}
	return succeeded
}

// outage follows the requests of a version or an instance from its first error. The zero value has seen none.
type outage struct {
	sample
	failedSamples int
	lastError     time.Time
	answered      bool // A request has succeeded since lastError.
	// assumed means that no recent request has confirmed the outage, and none has shown its end.
	assumed bool
	// marked is the last value of Route.Failing.
	marked bool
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
func (o *outage) add(now time.Time, r result, path string, client netip.Addr) {
	if o.expire(now); o.began.IsZero() {
		if r == succeeded {
			return
		}
		o.began = now
	}
	o.requests, o.answered = o.requests+1, r == succeeded
	if r != succeeded {
		o.errors, o.lastError, o.clients = o.errors+1, now, withSource(o.clients, client)
	}
	if r == failed {
		o.atRoot, o.paths = o.atRoot || strings.Trim(path, "/") == "", withSource(o.paths, maphash.String(pathSeed, path))
	}
	switch {
	case o.requests < sampleSize || now.Sub(o.began) < sampleTime:
	case !o.sampleFails():
		o.end()
	case r != succeeded: // The errors must last until the end of the sample.
		o.sample, o.failedSamples, o.assumed = sample{began: now}, o.failedSamples+1, false
	}
}

func (o *outage) end() { *o = outage{marked: o.marked} }

// mark records Route.Failing. If Marathon knows an outage that this version doesn't have, as after a restart or a deployment, the
// version assumes it until requests succeed. The first sample then begins later, because a hanging request fails only when its client
// leaves.
func (o *outage) mark(now time.Time, failing bool) {
	if failing && !o.marked && !o.lasts() {
		*o = outage{sample: sample{began: now.Add(sampleTime)}, lastError: now.Add(sampleTime), failedSamples: outageSamples, assumed: true}
	}
	o.marked = failing
	o.expire(now)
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
	quiet := now.Sub(o.lastError)
	o.assumed = o.assumed || quiet >= outageForgotten
	if o.answered && quiet >= sampleTime || o.assumed && !(o.marked && o.lasts()) {
		o.end()
	}
}

func (o *outage) lasts() bool { return o.failedSamples >= outageSamples }

// isConfirmed reports whether recent requests show the outage.
func (o *outage) isConfirmed() bool { return o.lasts() && !o.assumed }

func (b *backend) hasOutage(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.outage.expire(now)
	return b.outage.isConfirmed()
}

func withSource[T comparable](known []T, source T) []T {
	if len(known) == manySources || slices.Contains(known, source) {
		return known
	}
	return append(known, source)
}

// observer counts the result of a request for the instance that got the last attempt, and for its version. It can be used after the
// exchange has ended.
type observer struct {
	instance *backend
	version  *versionMetrics // nil: unknown
	path     string
	client   netip.Addr
	body     *streamedBody
	patience *patience
	// isStream means that the client expects a stream, whose header may arrive only with the first message.
	isStream bool
}

func (x *exchange) observer() observer {
	r := x.request
	isStream := strings.HasPrefix(r.Header.Get("Accept"), "text/event-stream") || isGRPC(r) && r.Header["Grpc-Timeout"] == nil
	return observer{x.attempted, x.version, strings.TrimPrefix(r.URL.Path, x.site.path), x.client.address, x.body, &x.proxy.patience, isStream}
}

func (o observer) add(now time.Time, r result) {
	o.instance.mu.Lock()
	o.instance.outage.add(now, r, o.path, o.client)
	o.instance.mu.Unlock()
	if v := o.version; v != nil {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.outage.add(now, r, o.path, o.client)
	}
}

// addUnanswered counts a request that has had no response until now, and reports whether that is a timeout. The time of an upload
// doesn't count.
func (o observer) addUnanswered(sent, now time.Time) (timedOut bool) {
	since, isComplete := o.body.sentSince(sent)
	switch waited := now.Sub(since); {
	case o.isStream || !isComplete || waited < o.patience.least:
		return false
	case waited >= o.patience.usual:
		o.add(now, failed)
	default:
		o.add(now, abandoned)
	}
	return true
}

// promisesBody reports whether a response is successful and announces a body of a known length. Such a response is counted when its
// body has ended. A stream has no length, and is counted at its header.
func promisesBody(response *http.Response) bool {
	return response.ContentLength > 0 && resultOf(response.StatusCode) == succeeded
}

// observeBody counts a response for which promisesBody is true. interrupted is the error of the last read of the body, or nil. That
// read began at since.
func (x *exchange) observeBody(interrupted error, since time.Time) {
	switch {
	case interrupted == nil:
		x.observer().add(time.Now(), succeeded)
	case x.hasClientFailed():
		x.observer().addUnanswered(since, time.Now())
	default:
		x.observer().add(time.Now(), failed)
	}
}

// watchSilence starts a timer that counts the request as unanswered after patience.longest.
func (x *exchange) watchSilence(sent time.Time) *time.Timer {
	o := x.observer()
	return time.AfterFunc(o.patience.longest, func() { o.addUnanswered(sent, time.Now()) })
}
