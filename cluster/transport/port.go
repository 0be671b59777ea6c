package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/stack"
)

// port is the node's only TCP port. It detects the protocol of each connection and passes it to the matching
// listener.
type port struct {
	listener    net.Listener
	limits      Limits
	tls         *certificates
	unencrypted func(*http.Request) bool // see Config
	note        func(what *repeatedWarning, client net.Addr, detail string)
	refusals    repeatedWarning
	garbage     repeatedWarning

	connections *connectionLimits
	handshakes  *handshakeQueue
	frames      *connListener // nodes
	web         *connListener
	pending     sync.WaitGroup // connections whose protocol is still unknown
}

func newPort(listener net.Listener, limits Limits, tls *certificates, note func(*repeatedWarning, net.Addr, string)) *port {
	return &port{
		listener: listener, limits: limits, tls: tls, note: note, handshakes: newHandshakeQueue(),
		refusals:    repeatedWarning{counter: "transport/connections_refused", message: "refusing connections"},
		garbage:     repeatedWarning{counter: "transport/garbage", message: "closed invalid connections"},
		connections: &connectionLimits{limit: limits.Connections, silence: limits.Greeting, pause: limits.Idle, subscribers: map[netip.Addr]int{}},
		frames:      newConnListener(listener.Addr()), web: newConnListener(listener.Addr()),
	}
}

// serve accepts connections until the listener is closed.
func (p *port) serve() {
	ctx, cancel := context.WithCancel(context.Background())
	defer p.pending.Wait()
	defer cancel()
	for {
		conn, err := p.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			// The most likely cause is a lack of file descriptors. Retrying immediately would spin until one is free.
			time.Sleep(10 * time.Millisecond)
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		v := p.admit(conn, cancel)
		p.pending.Go(func() {
			defer cancel()
			p.sort(ctx, v)
		})
	}
}

// admit registers a new connection, and closes another one if there are too many.
func (p *port) admit(conn net.Conn, cancel context.CancelFunc) *acceptedConn {
	v := &acceptedConn{Conn: conn, port: p, cancel: cancel}
	if client, err := netip.ParseAddrPort(conn.RemoteAddr().String()); err == nil {
		v.host = client.Addr().Unmap()
	}
	p.makeRoom(p.connections.acquire(v))
	return v
}

// use sets the purpose of a connection, and reports whether it is still open.
func (p *port) use(v *acceptedConn, purpose purpose) bool {
	p.makeRoom(p.connections.use(v, purpose))
	return !v.closed.Load()
}

func (p *port) makeRoom(crowdedOut *acceptedConn) {
	if crowdedOut != nil {
		p.refuse(crowdedOut, "the number of connections is limited by the limit of open files (ulimit -n, or LimitNOFILE= in systemd)")
	}
}

func (p *port) refuse(v *acceptedConn, why string) {
	v.unheard.Store(nil) // counted as refused, not as garbage
	p.note(&p.refusals, v.RemoteAddr(), why)
	v.Close()
}

// leave releases the slot of a closed connection.
func (p *port) leave(v *acceptedConn) {
	if said := v.unheard.Load(); said != nil {
		p.note(&p.garbage, v.RemoteAddr(), *said)
	}
	p.connections.release(v)
}

// sort detects the protocol of a connection. A client can wait before it sends data until its slot is needed. Its
// first data starts the greeting timeout.
func (p *port) sort(ctx context.Context, v *acceptedConn) {
	stack.Grow()
	stop := context.AfterFunc(ctx, func() { v.Close() })
	defer stop()
	side, ready := p.recognize(ctx, v)
	if ready == nil {
		v.Close()
		return
	}
	v.SetDeadline(time.Time{})
	side.give(ready)
}

// post is the beginning of the requests that can be exempt from TLS.
const post = "POST"

// handshake is the first byte of TLS: the type of its first record.
const handshake = 0x16

// longestRequest is the maximum size of a request for frames, including the first frame. Longer requests are passed
// to the HTTP server.
const longestRequest = 8 << 10

func (p *port) recognize(ctx context.Context, v *acceptedConn) (*connListener, net.Conn) {
	head := make([]byte, 0, 256)
	for !isRecognizable(head) {
		head = slices.Grow(head, 1)
		n, err := v.Read(head[len(head):cap(head)])
		if err != nil {
			return nil, nil
		}
		if len(head) == 0 {
			v.SetDeadline(time.Now().Add(p.limits.Greeting))
		}
		head = head[:len(head)+n]
		v.says(fmt.Sprintf("%q", head[:min(len(head), len(post))]))
	}
	conn := &prefixedConn{Conn: v, head: head}
	switch {
	case p.tls == nil && head[0] == handshake: // Without a response, the client would wait for its timeout.
		io.WriteString(v, "HTTP/1.0 400 Bad Request\r\nConnection: close\r\n\r\nThis port requires HTTP, not HTTPS.\n")
		return nil, nil
	case p.unencrypted != nil && bytes.HasPrefix(head, []byte(post)):
	case p.tls != nil && (head[0] == handshake || !p.tls.files.Downgrade):
		return p.handshakeTLS(ctx, v, conn)
	case bytes.HasPrefix(head, []byte(framedRequest)) && bytes.HasSuffix(head, []byte(endOfRequest)):
		frame, err := firstFrame(head)
		if err != nil {
			return nil, nil
		}
		conn.head = frame
		return p.frames, acceptFrames(conn)
	}
	return p.web, newCaller(conn)
}

// requireTLS closes unencrypted connections at their first request that isn't exempt from TLS.
func (p *port) requireTLS(next http.Handler) http.Handler {
	if p.tls == nil || p.tls.files.Downgrade || p.unencrypted == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS == nil && (r.Method != http.MethodPost || !p.unencrypted(r)) {
			panic(http.ErrAbortHandler)
		}
		next.ServeHTTP(w, r)
	})
}

// isRecognizable reports whether the first bytes of a connection are sufficient to detect its protocol.
func isRecognizable(head []byte) bool {
	for _, known := range []string{post, framedRequest} {
		if len(head) < len(known) && string(head) == known[:len(head)] {
			return false
		}
	}
	return !bytes.HasPrefix(head, []byte(framedRequest)) || bytes.HasSuffix(head, []byte(endOfRequest)) || len(head) > longestRequest
}

func (p *port) handshakeTLS(ctx context.Context, v *acceptedConn, conn net.Conn) (*connListener, net.Conn) {
	queued := &queuedConn{Conn: conn, queue: p.handshakes}
	secure := tls.Server(queued, p.tls.Now().server)
	err := secure.HandshakeContext(ctx)
	queued.endTurn()
	if err != nil {
		v.says(err.Error())
		return nil, nil
	}
	state := secure.ConnectionState()
	if state.NegotiatedProtocol != framedProtocol {
		return p.awaitRequest(v, secure)
	}
	if p.tls.mutual() && len(state.VerifiedChains) == 0 {
		p.refuse(v, "a node without a certificate")
		return nil, nil
	}
	return p.frames, newFramed(secure)
}

// awaitRequest waits for the first byte after the TLS handshake, so that this time doesn't count toward the HTTP
// server's timeouts.
func (p *port) awaitRequest(v *acceptedConn, secure *tls.Conn) (*connListener, net.Conn) {
	v.unheard.Store(nil) // a health check may end here
	v.SetDeadline(time.Time{})
	head := make([]byte, 1)
	if _, err := io.ReadFull(secure, head); err != nil {
		return nil, nil
	}
	return p.web, &secureCaller{newCaller(&prefixedConn{Conn: secure, head: head}), secure}
}

// prefixedConn is a connection whose first bytes have already been read.
type prefixedConn struct {
	net.Conn
	head []byte
}

// NetConn returns the underlying connection, like tls.Conn.
func (b *prefixedConn) NetConn() net.Conn { return b.Conn }

func (b *prefixedConn) Read(p []byte) (int, error) {
	if len(b.head) > 0 {
		n := copy(p, b.head)
		if b.head = b.head[n:]; len(b.head) == 0 {
			b.head = nil // Release the memory: connections can stay open for a long time.
		}
		return n, nil
	}
	return b.Conn.Read(p)
}

// connListener is the net.Listener for connections with one protocol.
type connListener struct {
	address net.Addr
	conns   chan net.Conn
	closed  chan struct{}
	close   func()
}

func newConnListener(address net.Addr) *connListener {
	h := &connListener{address: address, conns: make(chan net.Conn), closed: make(chan struct{})}
	h.close = sync.OnceFunc(func() { close(h.closed) })
	return h
}

func (h *connListener) give(conn net.Conn) {
	select {
	case h.conns <- conn:
	case <-h.closed:
		conn.Close()
	}
}

func (h *connListener) Accept() (net.Conn, error) {
	select {
	case conn := <-h.conns:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *connListener) Close() error {
	h.close()
	return nil
}

func (h *connListener) Addr() net.Addr { return h.address }
