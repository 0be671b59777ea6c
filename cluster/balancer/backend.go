package balancer

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/backoff"
)

const (
	// connectTimeout allows for one lost packet, and lookupTimeout is added for the first connection to a host name.
	connectTimeout = 1500 * time.Millisecond
	lookupTimeout  = 2 * time.Second
	// New requests avoid a host that has acknowledged nothing for silenceTimeout. Its connections end after lossTimeout.
	silenceTimeout, lossTimeout = 2 * time.Second, 30 * time.Second
	// probeInterval is the pause between connection attempts to an instance that is down. Each timeout doubles it, up to
	// maxProbeInterval, because the instance or its host may be overloaded.
	probeInterval, maxProbeInterval = 250 * time.Millisecond, 8 * time.Second
	// checkWait limits how long a report waits for the first connections to new instances.
	checkWait = 500 * time.Millisecond
	// enoughInstances is the number of instances of a version that get such a connection.
	enoughInstances = 3
	// manyInstances is the size above which an app gets none. In its rollout, all balancers would connect to the first new instances at once.
	manyInstances = 10
	// backendIdleTimeout is shorter than the timeouts of common servers, which begin at two seconds. A POST that is sent
	// while the server closes the connection can't be repeated.
	backendIdleTimeout = 1500 * time.Millisecond
	maxIdleConnections = 512 // per instance
	maxResponseHeader  = 256 << 10
)

// keepAlive shows within four seconds that a host is silent while a request waits for its response. closeSilent ends the connection.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second, Count: 100}

// backend is the port of an instance.
type backend struct {
	address string
	log     zerolog.Logger
	// multiplexed speaks HTTP/2 without TLS, for gRPC.
	multiplexed *http.Transport
	active      atomic.Int64 // number of requests in progress
	// retired: it is in no route. down: it gets requests only if there is no other one, until probe succeeds.
	retired, down, closed atomic.Bool
	checked               bool // or skipped by checkNew; protected by Proxy.mu
	// resolved is the address of the first connection. An instance never moves, so it doesn't depend on DNS afterwards.
	resolved atomic.Pointer[string]

	connections *sync.Map // see Proxy

	mu     sync.Mutex
	idle   []*connection // the oldest first
	outage outage
}

func newBackend(address string, connections *sync.Map, log zerolog.Logger) *backend {
	b := &backend{address: address, connections: connections, log: log}
	if _, err := netip.ParseAddrPort(address); err == nil {
		b.resolved.Store(&address)
	}
	b.multiplexed = &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := b.dial(ctx)
			if err != nil {
				return nil, err
			}
			return conn, nil
		},
		DisableCompression: true, IdleConnTimeout: backendIdleTimeout, MaxResponseHeaderBytes: maxResponseHeader,
		Protocols: &http.Protocols{}, HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: receiveWindow},
	}
	b.multiplexed.Protocols.SetUnencryptedHTTP2(true)
	return b
}

// dialError means that the instance has received nothing.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

func (b *backend) connect(ctx context.Context) (*net.TCPConn, error) {
	dialer, address := net.Dialer{Timeout: connectTimeout + lookupTimeout, KeepAliveConfig: keepAlive}, b.address
	if resolved := b.resolved.Load(); resolved != nil {
		dialer.Timeout, address = connectTimeout, *resolved
	}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	b.resolved.Store(new(conn.RemoteAddr().String()))
	return conn.(*net.TCPConn), nil
}

func (b *backend) dial(ctx context.Context) (*backendConnection, error) {
	conn, err := b.connect(ctx)
	if err != nil {
		if ctx.Err() == nil {
			b.markDown(err)
		}
		return nil, dialError{err}
	}
	tracked := &backendConnection{socket: newSocket(conn), backend: b}
	b.connections.Store(tracked, nil)
	return tracked, nil
}

func (b *backend) markDown(reason error) {
	if b.down.CompareAndSwap(false, true) {
		b.log.Warn().Str("instance", b.address).Err(reason).Msg("instance doesn't respond; preferring others")
		go b.probe()
	}
}

// checkNew connects once to new instances, so that the report that confirms a route also says whether it works.
func (p *Proxy) checkNew() {
	due := p.selectChecks()
	if len(due) == 0 {
		return
	}
	var checks sync.WaitGroup
	for b := range due {
		checks.Go(func() {
			if conn, err := b.dial(context.Background()); err == nil {
				conn.Close()
			}
		})
	}
	waiting, done := context.WithTimeout(context.Background(), checkWait)
	go func() { checks.Wait(); done() }()
	<-waiting.Done()
}

// selectChecks returns the new instances among the first enoughInstances of their version; requests find the failures of the others. A failed
// check causes no further ones, or an overloaded cluster would connect all balancers to all instances, and never recover.
func (p *Proxy) selectChecks() map[*backend]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	due := map[*backend]bool{}
	for _, one := range p.table.Load().sites {
		known := map[*versionMetrics]int{}
		for _, m := range one.members {
			if m.checked {
				known[m.version]++
			}
		}
		for _, m := range one.members {
			if !m.checked && known[m.version] < enoughInstances && len(one.members) <= manyInstances {
				if known[m.version]++; p.drawsCheck() {
					due[m.backend] = true
				}
			}
			m.checked = true
		}
	}
	return due
}

// probe waits until the instance accepts connections again, so that no request has to find out.
func (b *backend) probe() {
	for pause := probeInterval; sleep.For(context.Background(), pause) && !b.closed.Load(); {
		conn, err := b.connect(context.Background())
		if err == nil {
			conn.Close()
			b.down.Store(false)
			b.log.Info().Str("instance", b.address).Msg("instance accepts connections again")
			return
		}
		if pause = backoff.Next(pause, probeInterval, maxProbeInterval); !os.IsTimeout(err) {
			pause = probeInterval
		}
	}
}

func (b *backend) close() {
	b.closed.Store(true)
	b.closeIdle(0)
	b.multiplexed.CloseIdleConnections()
}

// backendConnection is a connection to an instance that closeSilent can find.
type backendConnection struct {
	*socket
	backend *backend
	// repeatableAt is set while a request waits for its response, and another instance of this site may get it instead.
	repeatableAt atomic.Pointer[siteKey]
	// exclusive means that it ends when the instance leaves the routes.
	exclusive atomic.Bool
}

// Close implements net.Conn.
func (c *backendConnection) Close() error {
	c.backend.connections.Delete(c)
	return c.TCPConn.Close()
}

// silence returns for how long the host hasn't acknowledged data or probes; 0 if it does. The kernel would retry for 15 minutes. Its own
// limit, TCP_USER_TIMEOUT, would also end an upload to an instance that only pauses reading.
func (c *backendConnection) silence() (length time.Duration) {
	c.raw.Control(func(socket uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(socket), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil && (info.Retransmits >= 3 || info.Probes >= 2) {
			length = time.Duration(info.Last_ack_recv) * time.Millisecond
		}
	})
	return length
}

var errSilent = errors.New("its host doesn't acknowledge data")

// closeSilent closes idle connections, and those to lost hosts or former primaries, until ctx ends.
func (p *Proxy) closeSilent(ctx context.Context) {
	for interval := silenceTimeout; sleep.UntilNext(ctx, interval); {
		interval = silenceTimeout // A connection that doesn't exist yet can't be silent earlier.
		p.mu.Lock()
		all := slices.Collect(maps.Values(p.backends))
		p.mu.Unlock()
		for _, b := range all {
			b.closeIdle(backendIdleTimeout)
		}
		silent := map[*backendConnection]time.Duration{}
		for key := range p.connections.Range {
			interval = silenceTimeout / 4
			conn := key.(*backendConnection)
			if conn.exclusive.Load() && conn.backend.retired.Load() {
				conn.abort()
			} else if length := conn.silence(); length >= silenceTimeout {
				silent[conn] = length
				conn.backend.markDown(errSilent)
			}
		}
		for conn, length := range silent {
			// Marathon removes an instance from the routes when the cluster has given up its host.
			if length >= p.loss || conn.backend.retired.Load() || p.canRepeat(conn) {
				conn.abort()
			}
		}
	}
}

// canRepeat reports whether the request on a connection can go to an instance that responds.
func (p *Proxy) canRepeat(conn *backendConnection) bool {
	key := conn.repeatableAt.Load()
	if key == nil {
		return false
	}
	to := p.table.Load().sites[*key]
	return to != nil && slices.ContainsFunc(to.members, func(m member) bool { return !m.down.Load() })
}

// abort discards unsent data. If the host returns, it must not receive a request that another instance has processed.
func (c *backendConnection) abort() {
	c.SetLinger(0)
	c.Close()
}
