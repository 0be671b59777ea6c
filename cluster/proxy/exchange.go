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
	http.ResponseWriter
	proxy   *Proxy
	control *http.ResponseController
	domain  string
	app     *appMetrics
	began   time.Time
	body    *streamedBody // nil for other bodies
	// backend counts this request as active; nil: none does.
	backend *backend
	// left is the number of bytes of the response that haven't been written; negative: unknown.
	left     int64
	upgraded bool
}

// forward passes a request to an instance.
func (p *Proxy) forward(w http.ResponseWriter, r *http.Request, domain string, to *site) {
	client := clientOf(r.RemoteAddr)
	if !p.requests.acquire(client) {
		p.metrics.refusedRequests.Inc()
		w.Header().Set("Retry-After", "1")
		p.respond(w, http.StatusServiceUnavailable, "too many requests in progress")
		return
	}
	defer p.requests.release(client)
	x := &exchange{ResponseWriter: w, proxy: p, control: http.NewResponseController(w), domain: domain, app: to.app, began: time.Now()}
	defer x.end()
	w.Header()["Content-Type"] = nil // Otherwise, the server guesses one.
	reverse := httputil.ReverseProxy{Rewrite: rewrite, Transport: x, ErrorHandler: sendFailure, BufferPool: buffers{}, ErrorLog: discard}
	if to.route.Hsts && r.TLS != nil {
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
func rewrite(r *httputil.ProxyRequest) {
	for name := range r.Out.Header {
		if isForwarding(name) {
			delete(r.Out.Header, name)
		}
	}
	r.SetXForwarded()
	r.Out.Header["X-Real-Ip"] = r.Out.Header["X-Forwarded-For"]
	r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.RawQuery = "http", "instance", r.In.URL.RawQuery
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
		if response, err = b.roundTrip(r); err == nil {
			x.received(response)
			return response, nil
		}
		x.release()
		if errors.Is(err, syscall.ENETUNREACH) && time.Since(x.began) < routeWait && sleep.For(r.Context(), routeWait/100) {
			continue
		}
		tried = append(tried, b)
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
		to := x.proxy.table.Load().sites[x.domain]
		if to == nil || len(to.backends) == 0 {
			return nil
		}
		var best *backend
		const unfit = 4
		least, first := unfit, int(to.turn.Add(1)%uint32(len(to.backends)))
		for n := 0; n < len(to.backends) && least > 0; n++ {
			b, penalty := to.backends[(first+n)%len(to.backends)], 0
			if b.down.Load() {
				penalty++
			}
			if slices.Contains(tried, b) {
				if penalty += 2; !again {
					continue
				}
			}
			if penalty < least {
				best, least = b, penalty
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
	x.proxy.respond(x.ResponseWriter, status, text)
}

// Write implements http.ResponseWriter. It leaves nothing in the server's buffer while it waits for the rest.
func (x *exchange) Write(data []byte) (n int, err error) {
	x.control.SetWriteDeadline(time.Now().Add(x.proxy.stall))
	n, err = x.ResponseWriter.Write(data)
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
	x.control.SetWriteDeadline(time.Now().Add(x.proxy.stall))
	defer x.control.SetWriteDeadline(time.Time{})
	return x.control.Flush()
}

// Unwrap lets ReverseProxy take over the connection of a WebSocket.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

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
		x.body, r.Body = body, body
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

	mu sync.Mutex
	// The transport can still read after the exchange has ended, when control must not be used any more.
	started, failed, ended bool
}

// Read implements io.Reader.
func (b *streamedBody) Read(into []byte) (int, error) {
	b.update(func() {
		if b.started = true; b.stall > 0 {
			b.control.SetReadDeadline(time.Now().Add(b.stall))
		}
	})
	n, err := b.from.Read(into)
	b.update(func() {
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

func (b *streamedBody) end() { b.update(func() { b.ended = true }) }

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
