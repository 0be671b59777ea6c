// Package standby lets all instances of a service accept requests. Standby instances forward them to the leader.
package standby

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/sleep"
)

const (
	// patience is how long a request waits for a leader. An election takes less than a second.
	patience = 10 * time.Second
	// connectTimeout is the timeout for connecting to the leader.
	connectTimeout = 5 * time.Second
	// dialAgain is the delay before another connection attempt to the leader or its successor.
	dialAgain = 50 * time.Millisecond
	// answerTimeout is the timeout for the leader's response.
	answerTimeout = time.Minute
)

// Front is the HTTP handler of an instance. Create it with New.
type Front struct {
	// TLS is the configuration for connections to the leader; nil: unencrypted.
	TLS *tls.Config

	self, via string
	proxy     *httputil.ReverseProxy
	transport *http.Transport
	leaders   atomic.Int64 // number of calls of Follow

	mu      sync.Mutex
	leader  string       // host:port of the leader; empty: none
	handler http.Handler // not nil: this instance leads
	changed chan struct{}
}

// New returns the Front of the instance with the address self, as host:port. via is the name of the header that lists
// the instances that have forwarded a request.
func New(self, via string) *Front {
	f := &Front{self: self, via: via, changed: make(chan struct{})}
	f.transport = &http.Transport{DialContext: f.dialLeader, ResponseHeaderTimeout: answerTimeout, MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute}
	f.proxy = &httputil.ReverseProxy{Rewrite: f.rewrite, Transport: f.transport, ErrorHandler: sendFailure}
	return f
}

// Follow sets the address of the leader; empty: none.
func (f *Front) Follow(leader string) {
	f.leaders.Add(1)
	f.change(func() { f.leader = leader })
	f.transport.CloseIdleConnections()
}

// Lead makes this instance respond to requests with the handler, until the returned function is called. This also
// cancels responses in progress.
func (f *Front) Lead(handler http.Handler) (resign func()) {
	term, end := context.WithCancel(context.Background())
	f.change(func() { f.handler = during(term, handler) })
	return func() {
		f.change(func() { f.handler = nil })
		end()
	}
}

func (f *Front) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
	close(f.changed)
	f.changed = make(chan struct{})
}

// during cancels requests at the end of the term.
func during(term context.Context, handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(term, cancel)()
		handler.ServeHTTP(w, r.WithContext(ctx))
	})
}

// Leader returns the current leader, as far as this instance knows. leads is set if it is this instance, and it is
// ready.
func (f *Front) Leader() (address string, leads bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.leader, f.handler != nil
}

// Await waits until requests can be handled: by the returned handler of this instance, or, if it is nil, by the leader
// at the returned address. Both are empty if there was no leader within the timeout.
func (f *Front) Await(ctx context.Context) (handler http.Handler, leader string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		f.mu.Lock()
		handler, leader, changed := f.handler, f.leader, f.changed
		f.mu.Unlock()
		if handler != nil || leader != "" && leader != f.self {
			return handler, leader
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ""
		}
	}
}

// ServeHTTP implements http.Handler.
func (f *Front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch handler, leader := f.Await(r.Context()); {
	case handler != nil:
		handler.ServeHTTP(w, r)
	case leader == "":
		send(w, http.StatusBadGateway, "Could not determine the current leader")
	case slices.Contains(r.Header.Values(f.via), f.self):
		// Two instances that consider each other the leader would forward the request forever.
		send(w, http.StatusBadGateway, "Detected proxying loop.")
	default:
		f.proxy.ServeHTTP(w, r)
	}
}

func (f *Front) rewrite(r *httputil.ProxyRequest) {
	// The host only identifies connections, so that those to a former leader are not reused.
	r.Out.URL.Scheme, r.Out.URL.Host = "http", fmt.Sprint("leader-", f.leaders.Load())
	r.Out.Header["X-Forwarded-For"] = r.In.Header["X-Forwarded-For"]
	r.SetXForwarded()
	r.Out.Host = r.In.Host
	r.Out.Header.Add(f.via, f.self)
	// The transport checks the end of a body with one more read. It would fail if the response has begun, and abort the response.
	if r.Out.ContentLength > 0 {
		r.Out.Body = io.NopCloser(io.LimitReader(r.Out.Body, r.Out.ContentLength))
	}
}

// dialLeader connects to the current leader. If the connection fails, nothing was sent yet, so the next leader can get
// the request.
func (f *Front) dialLeader(ctx context.Context, network, _ string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	dialer := net.Dialer{Timeout: connectTimeout}
	for {
		leader, _ := f.Leader()
		conn, err := dialer.DialContext(ctx, network, leader)
		if err == nil && f.TLS != nil {
			return f.encrypt(ctx, conn, leader)
		}
		if err == nil || leader != "" && !errors.Is(err, syscall.ECONNREFUSED) {
			return conn, err
		}
		if !sleep.For(ctx, dialAgain) {
			return nil, err
		}
	}
}

func (f *Front) encrypt(ctx context.Context, conn net.Conn, leader string) (net.Conn, error) {
	config := f.TLS.Clone()
	config.ServerName, _, _ = net.SplitHostPort(leader)
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}

// Scheme returns the URL scheme of the leader.
func (f *Front) Scheme() string {
	if f.TLS != nil {
		return "https"
	}
	return "http"
}

// sendFailure reports a leader that did not respond. It may still have executed the request.
func sendFailure(w http.ResponseWriter, _ *http.Request, err error) {
	var network net.Error
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		send(w, http.StatusBadGateway, "Connection to leader refused.")
	case errors.As(err, &network) && network.Timeout():
		send(w, http.StatusGatewayTimeout, "Connection to leader timed out.")
	default:
		send(w, http.StatusBadGateway, "The leader did not respond: "+err.Error())
	}
}

func send(w http.ResponseWriter, status int, message string) {
	web.Value(w, status, map[string]string{"message": message})
}
