package balancer

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// The limits for clients, which docs/reference/load-balancer.md lists.
const (
	// headerTimeout applies to the TLS handshake, and to the header of each request.
	headerTimeout = 10 * time.Second
	maxHeader     = 32 << 10
	// stallTimeout is how long a client can neither send the next part of a body nor accept one.
	stallTimeout = time.Minute
	idleTimeout  = 90 * time.Second
	// firstRequestTimeout is how long a balancer that stops waits for the request of a connection that it has accepted.
	firstRequestTimeout = 2 * time.Second
	// maxStreams is the number of concurrent requests on an HTTP/2 connection.
	maxStreams = 100
	// receiveWindow limits the unread data of an HTTP/2 connection.
	receiveWindow = 512 << 10
)

// limiter counts the connections or requests of clients. When half of its limit is in use, it refuses clients that hold a
// tenth, so that one client can't exclude the others.
type limiter struct {
	limit int

	mu       sync.Mutex
	total    int
	byClient map[netip.Addr]int
}

// shareOf identifies a client for the limits. A client with IPv6 has a whole network.
func shareOf(client netip.Addr) netip.Addr {
	if client.Is6() {
		network, _ := client.Prefix(64)
		return network.Addr()
	}
	return client
}

// acquire counts a connection or request. The zero address stands for many clients, so it has no share.
func (l *limiter) acquire(client netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= l.limit || client.IsValid() && 2*l.total >= l.limit && 10*l.byClient[client] >= l.limit {
		return false
	}
	if l.byClient == nil {
		l.byClient = map[netip.Addr]int{}
	}
	l.total++
	l.byClient[client]++
	return true
}

func (l *limiter) release(client netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	if l.byClient[client]--; l.byClient[client] == 0 {
		delete(l.byClient, client)
	}
}

func (l *limiter) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// connections limits the client connections of all listeners. At the limit, a new connection replaces one without a
// request in progress.
type connections struct {
	limiter
	refused func()
	trusted []netip.Prefix

	openMu sync.Mutex
	open   map[*clientConnection]bool
}

type clientConnection struct {
	*socket
	all    *connections
	client netip.Addr
	// idleSince is the time in nanoseconds since which it waits for a complete request; 0: it has one.
	idleSince atomic.Int64
	// activeSince is the time in nanoseconds since which it has requests in progress; 0: it has none, or is a WebSocket.
	activeSince atomic.Int64
	// isUsed means that a request has arrived.
	isUsed atomic.Bool
	// needsAlert means that the end of TLS would end the body of the current response.
	needsAlert atomic.Bool
	once       sync.Once
	// isMultiplexed means that it has had a request with HTTP/2. Its writes then go through batch.
	isMultiplexed atomic.Bool
	batch         batchWriter
}

// Write implements net.Conn.
func (c *clientConnection) Write(data []byte) (int, error) {
	if c.isMultiplexed.Load() {
		return c.batch.write(c.socket, data)
	}
	return c.socket.Write(data)
}

// Close implements net.Conn.
func (c *clientConnection) Close() error {
	c.once.Do(func() {
		c.batch.finish(c.socket)
		c.all.openMu.Lock()
		delete(c.all.open, c)
		c.all.openMu.Unlock()
		c.all.release(c.client)
	})
	return c.TCPConn.Close()
}

// fatalAlert is the TLS record for internal_error. Package tls can't send it. It isn't encrypted, which is an error for a client, too.
const fatalAlert = "\x15\x03\x03\x00\x02\x02\x50"

// abort closes the socket below TLS, which would otherwise tell the client that it has received everything.
func (c *clientConnection) abort(deadline time.Time) {
	if c.needsAlert.Load() { // With TLS, nginx takes even a reset for an orderly end.
		c.SetWriteDeadline(deadline)
		if _, err := c.Write([]byte(fatalAlert)); err == nil {
			c.SetLinger(-1) // A reset would discard the alert.
		}
	}
	c.TCPConn.Close()
}

// underlying returns the connection below TLS.
func underlying(conn net.Conn) *clientConnection {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	return conn.(*clientConnection)
}

// connectionKey is the key of the clientConnection in the context of a request.
type connectionKey struct{}

// withConnection is the ConnContext of an http.Server.
func withConnection(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, underlying(conn))
}

// noteState is the ConnState of an http.Server.
func noteState(conn net.Conn, state http.ConnState) {
	var since int64
	if state == http.StateNew || state == http.StateIdle {
		since = time.Now().UnixNano()
	}
	client := underlying(conn)
	client.idleSince.Store(since)
	if since = 0; state == http.StateActive {
		since = time.Now().UnixNano()
	}
	client.activeSince.Store(since)
	client.isUsed.Store(state != http.StateNew)
}

// admit returns nil if there is no room for the connection.
func (a *connections) admit(conn *net.TCPConn) *clientConnection {
	c := &clientConnection{socket: newSocket(conn), all: a}
	if peer := parseAddress(conn.RemoteAddr().String()); !contains(a.trusted, peer) {
		c.client = shareOf(peer)
	}
	if !a.acquire(c.client) {
		if idle := a.findIdle(c.client); idle != nil {
			idle.TCPConn.Close() // The new connection must not wait for its last batch.
			idle.Close()
		}
		if !a.acquire(c.client) {
			return nil
		}
	}
	a.openMu.Lock()
	defer a.openMu.Unlock()
	if a.open == nil {
		a.open = map[*clientConnection]bool{}
	}
	a.open[c] = true
	return c
}

// findIdle returns the longest idle connection of a random sample that can make room for a client; nil: there is none.
// A client that is over its share can only replace its own connections.
func (a *connections) findIdle(client netip.Addr) (oldest *clientConnection) {
	const sample = 64
	a.mu.Lock()
	onlyOwn := 10*a.byClient[client] >= a.limit
	a.mu.Unlock()
	a.openMu.Lock()
	defer a.openMu.Unlock()
	seen, least := 0, time.Now().Add(-time.Second).UnixNano() // A newer one is about to send its request.
	for c := range a.open {
		if since := c.idleSince.Load(); since != 0 && since < least && (!onlyOwn || c.client == client) {
			oldest, least = c, since
		}
		if seen++; seen == sample {
			break
		}
	}
	return oldest
}

// limitedListener closes connections for which there is no room.
type limitedListener struct {
	*net.TCPListener
	all *connections
}

// Accept implements net.Listener.
func (l limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.AcceptTCP()
		if errors.Is(err, os.ErrDeadlineExceeded) { // See Server.drain.
			time.Sleep(drainInterval)
			continue
		}
		if err != nil {
			return nil, err
		}
		if admitted := l.all.admit(conn); admitted != nil {
			return admitted, nil
		}
		l.all.refused()
		conn.SetLinger(0)
		conn.Close()
	}
}
