package transport

import (
	"container/list"
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync/atomic"
	"time"
)

// acceptedConn is a connection accepted by the port. Closing it frees its slot. If the client has sent data that no
// handler received by then, the connection counts as garbage; the HTTP server doesn't report this.
// Connections closed without sending data don't count: port scanners and health checks of load balancers open them.
type acceptedConn struct {
	net.Conn
	port        *port
	host        netip.Addr    // of the client
	idleElement *list.Element // in connectionLimits.idle; like since and purpose, guarded by its mutex
	since       time.Time
	served      bool // whether it has had a response
	purpose     purpose
	linked      atomic.Bool            // see Linked
	oneWay      atomic.Bool            // see Transport.OneWay
	unheard     atomic.Pointer[string] // short description of data that no handler received; nil: none
	closed      atomic.Bool
	cancel      context.CancelFunc // ends the wait for a handshake
}

// says records that a client has begun to send data, and heard that a handler received it.
func (v *acceptedConn) says(what string) { v.unheard.Store(&what) }

func (v *acceptedConn) heard() {
	v.unheard.Store(nil)
	v.oneWay.Store(false)
	v.port.connections.serving(v)
}

// rests records that no handler uses the connection any longer.
func (v *acceptedConn) rests() {
	if v.linked.Load() {
		return
	}
	v.port.use(v, asking)
	v.port.connections.resting(v)
}

// NetConn returns the underlying connection, like tls.Conn.
func (v *acceptedConn) NetConn() net.Conn { return v.Conn }

// Write discards the response to a one-way request if the client has closed the connection. After an error, the HTTP server
// would not read the requests that have arrived since.
func (v *acceptedConn) Write(p []byte) (int, error) {
	n, err := v.Conn.Write(p)
	if err != nil && v.oneWay.Load() && !errors.Is(err, os.ErrDeadlineExceeded) {
		return len(p), nil
	}
	return n, err
}

func (v *acceptedConn) Close() error {
	if v.closed.CompareAndSwap(false, true) {
		v.port.leave(v)
		v.cancel()
	}
	return v.Conn.Close()
}

// acceptedConnOf returns the acceptedConn that conn wraps.
func acceptedConnOf(conn net.Conn) *acceptedConn {
	for {
		if v, ok := conn.(*acceptedConn); ok {
			return v
		}
		conn = conn.(interface{ NetConn() net.Conn }).NetConn()
	}
}

type visitorKey struct{}

// Subscribed records that the response to the request with this context is an event stream. Until it ends, idle
// connections from the same host stay open. Subscribed does nothing if the request didn't arrive over a Transport.
func Subscribed(request context.Context) {
	if v, ok := request.Value(visitorKey{}).(*acceptedConn); ok {
		v.port.use(v, listening)
	}
}

// Linked records that the connection of the request with this context belongs to the peer of a Link. It stays open
// however long it is idle, because the peer would take its end for the loss of this node.
func Linked(request context.Context) {
	if v, ok := request.Value(visitorKey{}).(*acceptedConn); ok && !v.linked.Swap(true) {
		v.port.use(v, linking)
	}
}

// OneWay declares that the client of a request may close its connection without reading the response. The server still handles this
// request and the following ones. The context of the returned request ends only when the transport stops or finish is called. The
// handler must call finish before it returns.
func (t *Transport) OneWay(r *http.Request) (_ *http.Request, finish func()) {
	if v, ok := r.Context().Value(visitorKey{}).(*acceptedConn); ok {
		v.oneWay.Store(true)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	stop := context.AfterFunc(t.ctx, cancel)
	return r.WithContext(ctx), func() {
		stop()
		cancel()
	}
}

// listenTo makes the HTTP server record when its clients send data and when a request reaches the handler.
func listenTo(web *http.Server) {
	handler, connContext := web.Handler, web.ConnContext
	web.IdleTimeout = -1 // see connectionLimits
	web.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		if connContext != nil {
			ctx = connContext(ctx, conn)
		}
		return context.WithValue(ctx, visitorKey{}, acceptedConnOf(conn))
	}
	// A connection becomes active when a request has been read or turned out to be invalid, and idle after the
	// response.
	web.ConnState = func(conn net.Conn, state http.ConnState) {
		v := acceptedConnOf(conn)
		switch {
		case state == http.StateIdle:
			v.unheard.Store(nil)
			v.rests()
		case state == http.StateActive && v.unheard.Load() == nil:
			v.says("a request")
		}
	}
	web.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Context().Value(visitorKey{}).(*acceptedConn).heard()
		handler.ServeHTTP(w, r)
	})
}
