package proxy

import (
	"bytes"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
)

const (
	// maxAttempts is the number of times that a request is sent.
	maxAttempts = 4
	// smallBody is the size up to which a request body is read first, so that it can be sent again. Larger ones are streamed.
	smallBody  = 16 << 10
	bufferSize = 32 << 10
)

var (
	errNoInstance = errors.New("no ready instance")
	errBody       = errors.New("incomplete request body")
)

// exchange is a request with its response. For httputil.ReverseProxy, it is both the transport, which selects
// instances, and the response writer, which limits the time that the client can stall.
type exchange struct {
	*outcome
	proxy   *Proxy
	control *http.ResponseController
	domain  string
	site    siteKey
	passed  []*rules
	rules   *rules // of backend
	app     *appMetrics
	body    *streamedBody // nil for other bodies
	// backend counts this request as active; nil: none does.
	backend *backend
	version *versionMetrics // of backend
	// left is the number of bytes of the response that haven't been written; negative: unknown.
	left     int64
	upgraded bool
	trailer  func() http.Header // of the request, complete after its body
	// closes means that the connection ends after the response.
	closes bool

	// headerDue sends the header if the body is late; nil: there is no such timer. It holds headerSent.
	headerDue  *time.Timer
	headerSent sync.WaitGroup
}

// forward passes a request to an instance.
func (p *Proxy) forward(w *outcome, r *http.Request, domain string, to *site, passed []*rules) {
	share := shareOf(w.client.address)
	if !p.requests.acquire(share) {
		p.metrics.refusedRequests.Inc()
		w.Header().Set("Retry-After", "1")
		p.respond(w, http.StatusServiceUnavailable, "too many requests in progress")
		return
	}
	defer p.requests.release(share)
	x := &exchange{outcome: w, proxy: p, control: http.NewResponseController(w.ResponseWriter), domain: domain, site: to.siteKey, passed: passed, app: to.app}
	defer x.end()
	// The server hides a Content-Length next to Transfer-Encoding, and the latter in HTTP/1.0. A proxy in front may have
	// seen another end of such a request, so no further one may follow (RFC 9112, section 6.1).
	x.closes = len(r.TransferEncoding) > 0 || !r.ProtoAtLeast(1, 1)
	w.Header().Del("Connection") // An upgrade and interim responses keep the connection.
	x.control.EnableFullDuplex() // Otherwise, the header of the response discards the rest of an upload.
	reverse := httputil.ReverseProxy{Rewrite: x.rewrite, Transport: x, ErrorHandler: sendFailure, BufferPool: buffers{}, ErrorLog: discard}
	if to.rules[0].Hsts && w.client.secure {
		reverse.ModifyResponse = requireHTTPS
	}
	reverse.ServeHTTP(x, r)
}

// requireHTTPS adds the header that HAProxy sends for HAPROXY_{n}_USE_HSTS.
func requireHTTPS(response *http.Response) error {
	response.Header.Set("Strict-Transport-Security", "max-age=15768000")
	return nil
}

var discard = log.New(io.Discard, "", 0)

func (x *exchange) end() {
	x.stopHeaderTimer()
	x.release()
	x.body.end()
	if x.left != 0 && !x.upgraded { // The server still sends the end of the response.
		x.control.SetWriteDeadline(time.Now().Add(x.proxy.stall))
	}
}

func (x *exchange) release() {
	if x.backend != nil {
		x.backend.active.Add(-1)
		x.backend = nil
	}
}

// rewrite replaces what the client claims about its connection.
func (x *exchange) rewrite(r *httputil.ProxyRequest) {
	for name := range r.Out.Header {
		if isForwarding(name) {
			delete(r.Out.Header, name)
		}
	}
	r.Out.Header["X-Forwarded-For"] = []string{x.client.String()}
	r.Out.Header["X-Forwarded-Host"] = []string{r.In.Host}
	r.Out.Header["X-Forwarded-Proto"] = []string{x.client.scheme()}
	r.Out.Header["X-Real-Ip"] = r.Out.Header["X-Forwarded-For"]
	r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.RawQuery = "http", "instance", r.In.URL.RawQuery
	x.trailer = func() http.Header { return r.In.Trailer }
}

// stripPath returns a request as the chosen instance expects it.
func (x *exchange) stripPath(r *http.Request) *http.Request {
	if !x.rules.StripPath {
		return r
	}
	stripped, target := r.WithContext(r.Context()), *r.URL
	target.RawPath, target.Path = x.rules.ForwardedPath(sentPath(r.URL)), x.rules.ForwardedPath(r.URL.Path)
	stripped.URL, stripped.Header = &target, r.Header.Clone()
	stripped.Header["X-Forwarded-Prefix"] = []string{x.rules.Path}
	return stripped
}

// isForwarding reports whether apps trust a header to come from a proxy. Many of them treat _ as -.
func isForwarding(name string) bool {
	if name[0] != 'X' {
		return false
	}
	name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
	return strings.HasPrefix(name, "x-forwarded-") || name == "x-real-ip"
}

// routeWait is how long a request waits for a route to its instances. After a boot, the agent's router creates it.
const routeWait = 5 * time.Second

// RoundTrip implements http.RoundTripper. It tries other instances while this is safe.
func (x *exchange) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := x.prepareBody(r); err != nil {
		return nil, errors.Join(errBody, err)
	}
	var tried []*backend
	err := errNoInstance
	for unsent := true; len(tried) < maxAttempts; {
		b := x.choose(tried, unsent)
		if b == nil {
			break
		}
		if err != errNoInstance {
			x.app.retries.Inc()
			r = r.WithContext(r.Context()) // The transport may still read the previous one.
			if r.GetBody != nil {
				r.Body, _ = r.GetBody()
			}
		}
		var response *http.Response
		sent := time.Now()
		if x.instance = b.address; x.version != nil {
			x.outcome.version = x.version.name
		}
		if response, err = b.roundTrip(x.stripPath(r)); err == nil {
			x.version.count(response.StatusCode, time.Since(sent))
			x.received(response)
			return response, nil
		}
		x.release()
		if errors.Is(err, syscall.ENETUNREACH) && time.Since(x.began) < routeWait && sleep.For(r.Context(), routeWait/100) {
			continue
		}
		if tried = append(tried, b); !x.body.hasFailed() { // A client that has left may have waited too long.
			x.version.count(http.StatusBadGateway, time.Since(sent))
		}
		_, unsent = errors.AsType[dialError](err)
		if r.Context().Err() != nil || x.body.isStarted() || !unsent && (x.body != nil || !isIdempotent(r)) {
			break
		}
	}
	return nil, err
}

func (x *exchange) received(response *http.Response) {
	x.app.count(response.StatusCode, time.Since(x.began))
	x.left = response.ContentLength
	if x.upgraded = response.StatusCode == http.StatusSwitchingProtocols; x.upgraded {
		x.status = response.StatusCode
		x.release() // A WebSocket has no end for which an update could wait.
		return
	}
	if response.Request.Method == http.MethodHead {
		x.left = -1
	}
}

// isIdempotent reports whether a request may be repeated although an instance may have processed it (RFC 9110).
func isIdempotent(r *http.Request) bool {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodPut, http.MethodDelete:
		return true
	}
	return r.Header.Get("Idempotency-Key") != ""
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

// sendFailure responds to a request that no instance has answered. The text reveals no address.
func sendFailure(w http.ResponseWriter, r *http.Request, err error) {
	x := w.(*exchange)
	status, text := http.StatusBadGateway, "the app didn't respond"
	switch {
	case r.Context().Err() != nil, errors.Is(err, errBody), x.body.hasFailed():
		panic(http.ErrAbortHandler) // It is the client that has failed.
	case x.upgraded:
	case errors.Is(err, errNoInstance):
		status, text = http.StatusServiceUnavailable, "the app has no ready instance"
		fallthrough
	default:
		x.app.count(status, time.Since(x.began))
	}
	x.app.errors.Inc()
	x.proxy.log.Debug().Str("domain", x.domain).Err(err).Msg("request failed")
	x.closeIfNeeded()
	if !x.upgraded && strings.Contains(r.Header.Get("Accept"), "text/html") {
		x.proxy.respondWith(x.outcome, status, "text/html; charset=utf-8", unavailablePage)
		return
	}
	x.proxy.respond(x.outcome, status, text)
}

// unavailablePage is for the visitors of a site, so it names neither the app nor Troupe.
const unavailablePage = `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Temporarily unavailable</title>
<h1>Temporarily unavailable</h1>
<p>This site can't be reached right now. Please try again in a moment.
`

// closeIfNeeded ends the connection after the response if the next request on it can't be read safely, or if the
// balancer is stopping.
func (x *exchange) closeIfNeeded() {
	if x.closes || x.body.isUnread() || x.proxy.stopping.Load() {
		x.Header().Set("Connection", "close")
	}
}

// headerDelay is how long a header waits for the first bytes of its body, which saves a packet for most responses.
const headerDelay = 10 * time.Millisecond

// WriteHeader implements http.ResponseWriter.
func (x *exchange) WriteHeader(status int) {
	if status < http.StatusOK {
		x.outcome.WriteHeader(status)
		return
	}
	if header := x.Header(); header["Content-Type"] == nil {
		header["Content-Type"] = nil // Otherwise, the server guesses one.
	}
	x.closeIfNeeded()
	x.outcome.WriteHeader(status)
	if x.left > 0 { // ReverseProxy flushes responses of unknown length.
		x.headerSent.Add(1)
		x.headerDue = time.AfterFunc(headerDelay, func() {
			defer x.headerSent.Done()
			x.flush()
		})
	}
}

// stopHeaderTimer must precede each use of the response writer after WriteHeader.
func (x *exchange) stopHeaderTimer() {
	if x.headerDue != nil && !x.headerDue.Stop() {
		x.headerSent.Wait()
	}
	x.headerDue = nil
}

// Write implements http.ResponseWriter. It leaves nothing in the server's buffer while it waits for the rest.
func (x *exchange) Write(data []byte) (n int, err error) {
	x.stopHeaderTimer()
	x.control.SetWriteDeadline(time.Now().Add(x.proxy.stall))
	n, err = x.outcome.Write(data)
	if x.left > 0 {
		x.left -= int64(n)
	}
	if x.left > 0 && err == nil {
		err = x.control.Flush()
	}
	if x.left != 0 { // The instance can take any time.
		x.control.SetWriteDeadline(time.Time{})
	}
	return n, err
}

// FlushError is called by ReverseProxy for responses of unknown length.
func (x *exchange) FlushError() error {
	x.stopHeaderTimer()
	return x.flush()
}

func (x *exchange) flush() error {
	x.control.SetWriteDeadline(time.Now().Add(x.proxy.stall))
	defer x.control.SetWriteDeadline(time.Time{})
	return x.control.Flush()
}

// prepareBody replaces the body of a request by one that another attempt can use.
func (x *exchange) prepareBody(r *http.Request) error {
	if r.Body == nil {
		return nil
	}
	body := &streamedBody{from: r.Body, control: x.control, stall: x.proxy.stall, multiplexed: r.ProtoMajor > 1}
	if isGRPC(r) {
		body.stall = 0 // A client can keep a stream open without sending.
	}
	if r.ContentLength < 0 || r.ContentLength > smallBody || r.Header.Get("Expect") != "" {
		if x.body, r.Body = body, body; r.ContentLength < 0 {
			body.passTrailer(x.trailer, r)
		}
		return nil
	}
	content, err := io.ReadAll(body)
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }
	r.Body, _ = r.GetBody()
	return err
}

// streamedBody is the body of a request, which fails if the client stalls. Its methods for the exchange accept nil.
type streamedBody struct {
	from        io.Reader
	control     *http.ResponseController
	stall       time.Duration // 0: no limit
	multiplexed bool          // The deadline of HTTP/2 also expires between two reads.
	atEnd       func()        // optional

	mu sync.Mutex
	// The transport can still read after the exchange has ended, when neither from nor control may be used any more.
	started, complete, failed, ended bool
	reading                          sync.WaitGroup
}

// passTrailer copies the client's trailer to a request at the end of the body.
func (b *streamedBody) passTrailer(received func() http.Header, to *http.Request) {
	trailer := http.Header{}
	b.atEnd = func() {
		for name, values := range received() {
			if name != "" && name != "Forwarded" && !isForwarding(name) {
				trailer[name] = values
			}
		}
	}
	b.atEnd() // The header announces the names that the client has announced.
	if to.Trailer = trailer; len(trailer) > 0 {
		to.TransferEncoding = []string{"chunked"} // Otherwise, the transport may omit an empty body with its trailer.
	}
}

// Read implements io.Reader.
func (b *streamedBody) Read(into []byte) (int, error) {
	open := false
	b.update(func() {
		open = true
		b.reading.Add(1)
		if b.started = true; b.stall > 0 {
			b.control.SetReadDeadline(time.Now().Add(b.stall))
		}
	})
	if !open {
		return 0, b.result()
	}
	defer b.reading.Done()
	n, err := b.from.Read(into)
	b.update(func() {
		if b.complete = err == io.EOF; b.complete && b.atEnd != nil {
			b.atEnd()
		}
		if b.failed, b.ended = err != nil && err != io.EOF, err != nil; b.multiplexed || err == io.EOF {
			b.control.SetReadDeadline(time.Time{})
		}
	})
	return n, err
}

// Close keeps the body open for the next attempt, unless it has been read. The server closes it at the end.
func (b *streamedBody) Close() error {
	if closer, ok := b.from.(io.Closer); ok && b.multiplexed && b.isStarted() {
		return closer.Close() // The transport of HTTP/2 waits for its read to return.
	}
	return nil
}

func (b *streamedBody) update(change func()) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.ended {
		change()
	}
}

// end interrupts a read in progress, which the server of HTTP/1 doesn't allow after the handler has returned.
func (b *streamedBody) end() {
	interrupted := false
	b.update(func() { b.ended, interrupted = true, !b.multiplexed })
	if interrupted {
		b.control.SetReadDeadline(time.Now())
		b.reading.Wait()
		b.control.SetReadDeadline(time.Now().Add(time.Second)) // Unread data would reset the connection before the response arrives.
	}
}

// result returns the error for reads after the end.
func (b *streamedBody) result() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.complete {
		return io.EOF
	}
	return errBody
}

// isUnread reports whether the next bytes of an HTTP/1 connection still belong to the body.
func (b *streamedBody) isUnread() bool { return b != nil && !b.multiplexed && b.result() != io.EOF }

func (b *streamedBody) isStarted() bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.started
}

func (b *streamedBody) hasFailed() bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failed
}

// buffers implements httputil.BufferPool.
type buffers struct{}

var bufferPool = sync.Pool{New: func() any { return new([bufferSize]byte) }}

func (buffers) Get() []byte     { return bufferPool.Get().(*[bufferSize]byte)[:] }
func (buffers) Put(used []byte) { bufferPool.Put((*[bufferSize]byte)(used)) }
