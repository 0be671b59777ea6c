package balancer

import (
	"errors"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
)

const (
	// maxAttempts is the number of times that a request is sent.
	maxAttempts = 4
	// routeWait is how long a request waits for a route to its instances. After a boot, the agent's router creates it.
	routeWait = 5 * time.Second
)

var errNoInstance = errors.New("no ready instance")

// exchange is a request with its response. This file selects the instances.
type exchange struct {
	*outcome
	proxy   *Proxy
	control *http.ResponseController
	request *http.Request
	site    siteKey
	app     *appMetrics
	passed  []*rules
	// compresses is Route.Compress.
	compresses bool
	// A request with a body has either content or outcome.body.
	content []byte

	// attempted got the last attempt.
	attempted *backend
	// backend counts this request as active; nil: none does.
	backend *backend
	version *versionMetrics // of backend
	rules   *rules          // of backend
	conn    *connection     // nil for gRPC
	// reusable means that the response is complete, and allows another request on conn.
	reusable bool
}

// forward passes a request to an instance.
func (p *Proxy) forward(w *outcome, r *http.Request, to *site, passed []*rules) {
	if len(to.members) == 0 && to.route.StopMessage != "" {
		p.sendStopMessage(w, r, to.route.StopMessage)
		return
	}
	if !p.acquire(to.app, w.client.address, w.began) {
		if r.ProtoMajor == 1 { // The connection would take the place that the request didn't get.
			w.Header().Set("Connection", "close")
		}
		w.Header().Set("Retry-After", "1")
		p.respond(w, http.StatusServiceUnavailable, "too many requests in progress")
		return
	}
	defer p.release(to.app, w.client.address)
	to.app.activity.begun.Add(1)
	defer to.app.activity.ended.Add(1)
	x := &exchange{outcome: w, proxy: p, control: http.NewResponseController(w.ResponseWriter), request: r, site: to.siteKey, app: to.app, passed: passed}
	x.compresses = to.route.Compress
	defer x.end()
	delete(w.Header(), "Connection") // An upgrade and interim responses keep the connection.
	abortOn(x.prepareBody())
	response, err := x.send()
	switch {
	case err != nil:
		x.sendFailure(err)
	case response.StatusCode == http.StatusSwitchingProtocols:
		x.tunnel(response)
	case response.ContentLength < 0 && !r.ProtoAtLeast(1, 1):
		x.relayUntilClose(response)
	default:
		if x.conn == nil {
			defer response.Body.Close()
		}
		if x.mayCompress(response) {
			x.relayCompressed(response)
		} else {
			x.relay(response)
		}
	}
}

func (x *exchange) end() {
	x.disconnect()
	x.release()
	x.body.end()
}

func (x *exchange) disconnect() {
	if x.conn != nil {
		x.conn.finish(x.reusable)
		x.conn = nil
	}
}

func (x *exchange) release() {
	if x.backend != nil {
		x.backend.active.Add(-1)
		x.backend = nil
	}
}

// send returns the final response of an instance. It tries other instances while this is safe.
func (x *exchange) send() (*http.Response, error) {
	var tried []*backend
	ctx, err := x.request.Context(), errNoInstance
	unsent := true
	var sent time.Time // of the last attempt
	for len(tried) < maxAttempts {
		b := x.choose(tried, unsent)
		if b == nil && len(tried) == 0 {
			if obstacle := x.awaitInstance(); obstacle != nil {
				return nil, obstacle
			}
			continue
		}
		if b == nil {
			break
		}
		if err != errNoInstance {
			x.app.retries.Inc()
		}
		x.noteAttempt(b)
		var response *http.Response
		sent = time.Now()
		silence := x.watchSilence(sent)
		response, err = x.attempt(sent)
		if silence.Stop(); err == nil && x.isUnexpected(response) {
			err = errUpgrade
		}
		if err == nil {
			waited := time.Since(sent)
			x.version.count(response.StatusCode, waited)
			if !promisesBody(response) {
				x.observer().add(sent.Add(waited), resultOf(response.StatusCode))
			}
			x.waited = sent.Sub(x.began) + waited
			x.app.count(response.StatusCode, x.waited)
			return response, nil
		}
		x.disconnect()
		x.release()
		if errors.Is(err, syscall.ENETUNREACH) && !x.body.isStarted() && time.Since(x.began) < routeWait && sleep.For(ctx, routeWait/100) {
			continue
		}
		if tried = append(tried, b); !x.body.hasFailed() { // A client that has left may have waited too long.
			x.version.count(http.StatusBadGateway, time.Since(sent))
		}
		_, unsent = errors.AsType[dialError](err)
		if ctx.Err() != nil || x.body.isStarted() || !unsent && !x.isRepeatable() {
			break
		}
	}
	switch {
	case unsent: // Refused connections have their own report.
	case x.hasClientFailed():
		if x.observer().addUnanswered(sent, time.Now()) {
			x.app.count(http.StatusGatewayTimeout, time.Since(x.began))
			x.app.errors.Inc()
		}
	default:
		x.observer().add(time.Now(), failed)
	}
	return nil, err
}

func (x *exchange) noteAttempt(b *backend) {
	if x.attempted, x.instance = b, b.address; x.version != nil {
		x.outcome.version = x.version.name
	}
}

// attempt sends the request to the chosen instance.
func (x *exchange) attempt(now time.Time) (*http.Response, error) {
	if isGRPC(x.request) {
		return x.backend.multiplexed.RoundTrip(x.grpcRequest())
	}
	if x.conn = x.backend.take(now); x.conn != nil {
		response, err := x.conn.roundTrip(x)
		if err == nil || !x.conn.wasStale(err) || !x.isRepeatable() {
			return response, err
		}
		x.disconnect()
	}
	conn, err := x.backend.dial(x.request.Context())
	if err != nil {
		return nil, err
	}
	x.conn = newConnection(conn)
	return x.conn.roundTrip(x)
}

// isRepeatable reports whether the request may be repeated although an instance may have processed it (RFC 9110).
func (x *exchange) isRepeatable() bool {
	switch x.request.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodPut, http.MethodDelete:
		return x.body == nil
	}
	return x.body == nil && x.request.Header.Get("Idempotency-Key") != ""
}

// choose returns the next instance, and counts the request as active there; nil: there is none. It prefers instances
// that accept connections. With again, it returns a tried one if there is no other.
func (x *exchange) choose(tried []*backend, again bool) *backend {
	for {
		to := x.proxy.table.Load().sites[x.site]
		// The path may have moved to another app, whose protection the request hasn't passed.
		if to == nil || to.app != x.app || len(to.members) == 0 {
			return nil
		}
		var best *backend
		const unfit = 4
		least, first := unfit, int(to.turn.Add(1)%uint32(len(to.members)))
		for n := 0; n < len(to.members) && least > 0; n++ {
			at := (first + n) % len(to.members)
			b, penalty := to.members[at].backend, 0
			if !to.members[at].rules.admits(x.passed) {
				continue
			}
			if b.down.Load() {
				penalty++
			}
			if slices.Contains(tried, b) {
				if penalty += 2; !again {
					continue
				}
			}
			if penalty < least {
				best, least, x.version, x.rules = b, penalty, to.members[at].version, to.members[at].rules
			}
		}
		if best == nil {
			return nil
		}
		// In this order, either Report sees the request, or the request sees that the table has changed.
		best.active.Add(1)
		if x.backend = best; !best.retired.Load() {
			return best
		}
		x.release()
	}
}
