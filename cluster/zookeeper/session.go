package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/backoff"
)

// DefaultSessionTimeout is the default of the flag zk_session_timeout.
const DefaultSessionTimeout = 10 * time.Second

// MaxMessage limits the size of requests and responses in bytes. ZooKeeper's own limit is 1 MB.
const MaxMessage = 16 << 20

var (
	// ErrExpired means that the session expired, either according to the servers, or because it was disconnected for
	// its whole timeout and may not continue after that.
	ErrExpired = errors.New("ZooKeeper session expired")
	// ErrAuthentication means that the servers rejected the credentials. Retrying doesn't help.
	ErrAuthentication = errors.New("ZooKeeper rejected the credentials")
	// ErrClosed means that Close ended the session.
	ErrClosed = errors.New("ZooKeeper session closed")
)

// Session is a session with an ensemble. It survives lost connections until it expires.
type Session struct {
	Conn     *zk.Conn
	ensemble Ensemble
	servers  *rotation
	*clientLog

	// lapsed means that the session has been disconnected for its whole timeout. outlasts allows it to continue in this
	// case.
	lapsed, outlasts atomic.Bool
	contact          chan bool
	// forgotten is the time since which servers that work for others have rejected the session; otherwise zero.
	forgotten time.Time

	once sync.Once
	done chan struct{}
	err  error
}

// Open connects and returns after the session is established. The servers may grant a different timeout than the
// requested one. It retries until ctx ends, and fails earlier only if the credentials are rejected.
func Open(ctx context.Context, ensemble Ensemble, timeout time.Duration, log zerolog.Logger) (*Session, error) {
	if timeout <= 0 {
		timeout = DefaultSessionTimeout
	}
	s := &Session{ensemble: ensemble, done: make(chan struct{}), contact: make(chan bool, 1), clientLog: newClientLog(log, ensemble)}
	s.servers = newRotation(timeout, ensemble.ManyClients, s.done)
	s.servers.refused = s.refused
	conn, events, err := zk.Connect(ensemble.Servers, timeout,
		zk.WithLogger(s.clientLog), zk.WithLogInfo(false), zk.WithHostProvider(s.servers), zk.WithDialer(s.dial), zk.WithMaxBufferSize(MaxMessage))
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", ensemble, err)
	}
	s.Conn = conn
	ready := make(chan struct{})
	go s.watch(events, ready)
	select {
	case <-ready:
		return s, nil
	case <-s.done:
		return nil, fmt.Errorf("connect to %s: %w", ensemble, s.err)
	case <-ctx.Done():
		s.Close()
		return nil, fmt.Errorf("connect to %s: %w", ensemble, context.Cause(ctx))
	}
}

// dial implements zk.Dialer.
func (s *Session) dial(network, address string, timeout time.Duration) (net.Conn, error) {
	s.calling(address)
	return s.servers.dial(network, address, timeout)
}

// refused is called when a server closed the connection during the session request. Servers that lost their data
// permanently reject clients that have seen newer data than theirs, and only a new session can connect. A server that
// is starting or has no quorum also closes connections, but it serves no other clients, either.
func (s *Session) refused(server string) {
	switch {
	case !s.lapsed.Load() || !serves(context.Background(), server):
		s.forgotten = time.Time{}
	case s.forgotten.IsZero():
		s.forgotten = time.Now()
	case time.Since(s.forgotten) > s.Timeout():
		s.end(ErrExpired)
	}
}

// watch follows the state of the connection. A session can't expire before it is established.
func (s *Session) watch(events <-chan zk.Event, ready chan struct{}) {
	expiry := time.NewTimer(time.Hour)
	expiry.Stop()
	established, connected := false, false
	for {
		select {
		case event, open := <-events:
			switch {
			case !open:
				s.end(ErrClosed)
				return
			case event.Type != zk.EventSession:
			case event.State == zk.StateHasSession:
				expiry.Stop()
				if s.lapsed.Swap(false) {
					s.tell(true)
				}
				connected = true
				s.settle()
				if !established {
					established = true
					go s.authenticate(ready)
				}
			case event.State == zk.StateExpired && established:
				s.end(ErrExpired)
			case event.State == zk.StateAuthFailed:
				s.end(ErrAuthentication)
			case event.State == zk.StateDisconnected && connected:
				// Only the first time, because a server that accepts connections but doesn't respond may be down.
				connected = false
				expiry.Reset(s.Timeout())
			}
		case <-expiry.C:
			s.lapsed.Store(true)
			s.endLapsed()
			s.tell(false)
		}
	}
}

// Timeout returns the session timeout that the servers granted.
func (s *Session) Timeout() time.Duration { return s.servers.timeout() }

// Contact returns a channel for sessions that outlast their timeout. It delivers false when the session has been
// disconnected for its whole timeout, and true when it is connected again. Intermediate changes are skipped if the
// receiver is slow.
func (s *Session) Contact() <-chan bool { return s.contact }

func (s *Session) tell(connected bool) {
	select {
	case <-s.contact:
	default:
	}
	s.contact <- connected
}

// Outlast determines whether the session may continue after it was disconnected for its timeout. If all servers were
// down, they restore their sessions, including nodes and watches, so thousands of clients need not start again at the
// same time. A client that holds something exclusively, such as leadership, must not outlast the timeout.
func (s *Session) Outlast(may bool) {
	s.outlasts.Store(may)
	s.endLapsed()
}

func (s *Session) endLapsed() {
	if s.lapsed.Load() && !s.outlasts.Load() {
		s.end(ErrExpired)
	}
}

// authenticate authenticates before the session is used.
func (s *Session) authenticate(ready chan struct{}) {
	if s.ensemble.User != "" {
		credentials := []byte(s.ensemble.User + ":" + s.ensemble.Password)
		for {
			err := s.Conn.AddAuth("digest", credentials)
			if err == nil {
				break
			}
			if errors.Is(err, zk.ErrAuthFailed) {
				s.end(ErrAuthentication)
				return
			}
			select { // the connection broke; the next one will work
			case <-s.done:
				return
			case <-time.After(s.Timeout() / 10):
			}
		}
	}
	close(ready)
}

func (s *Session) end(err error) {
	s.once.Do(func() {
		s.err = err
		close(s.done)
		go s.disconnect() // it may wait for a server that doesn't respond
	})
}

// disconnect stops the client library. Without a connection, the library first needs time to fail pending requests,
// because it would otherwise discard them without a response.
func (s *Session) disconnect() {
	if s.Conn.State() != zk.StateHasSession {
		select {
		case <-s.servers.given:
		case <-time.After(s.Timeout()):
		}
	}
	s.Conn.Close()
}

// Close ends the session. If a server is reachable, it deletes the session's ephemeral nodes immediately.
func (s *Session) Close() {
	s.once.Do(func() {
		s.err = ErrClosed
		close(s.done)
		s.disconnect()
	})
}

// Done returns a channel that is closed when the session has ended. Err then returns the reason.
func (s *Session) Done() <-chan struct{} { return s.done }

// Err returns nil while the session exists.
func (s *Session) Err() error {
	select {
	case <-s.done:
		return s.err
	default:
		return nil
	}
}

// MakePath creates an empty persistent node and its parents, if they are missing.
func (s *Session) MakePath(node string) error {
	if node == "/" {
		return nil
	}
	exists, _, err := s.Conn.Exists(node)
	if err == nil && exists {
		return nil
	}
	if err := s.MakePath(path.Dir(node)); err != nil {
		return err
	}
	_, err = s.Conn.Create(node, nil, 0, s.ensemble.ACL())
	switch {
	case err == nil, errors.Is(err, zk.ErrNodeExists):
		return nil
	}
	return fmt.Errorf("create %s in ZooKeeper: %w", node, Explain(err))
}

// Explain adds instructions to ZooKeeper errors that a user must fix.
func Explain(err error) error {
	if errors.Is(err, zk.ErrNoAuth) {
		return fmt.Errorf("%w: the node belongs to another user; set the owner's credentials in the URL, zk://user:password@…", err)
	}
	return err
}

// Delays between rounds in which no server responded: the first one, and the maximum for clients without and with
// ManyClients.
const (
	firstPause         = 50 * time.Millisecond
	longestPause       = 100 * time.Millisecond
	longestPauseOfMany = 2 * time.Second
)

// rotation returns the servers in turn, by hostname, because their addresses can change.
//
// After a round in which no server responded, it waits before the next one. The client library's own delay is always
// one second, which would prolong outages. The library uses it only when rotation reports the end of a round, and it
// also checks only then whether it should stop. Therefore rotation reports the end of a round only at the end of the
// session. Meanwhile requests don't fail, but wait for the next connection.
type rotation struct {
	// closing is closed at the end of the session.
	closing <-chan struct{}
	// given is closed when the library has been notified of the end.
	given chan struct{}
	// session is the session timeout in nanoseconds: the requested one until a server has granted one.
	session atomic.Int64
	servers []string
	next    int
	// tried is the number of servers since the last successful connection, and slow the number of those that accepted a
	// connection but didn't respond in time.
	tried int
	slow  int
	// reconnects means that the session was connected before, and may have watches.
	reconnects bool
	pause      time.Duration
	// longest is the maximum of pause.
	longest time.Duration
	// refused is called for servers that close the connection during the session request.
	refused func(server string)
}

func newRotation(session time.Duration, manyClients bool, closing <-chan struct{}) *rotation {
	r := &rotation{closing: closing, given: make(chan struct{}), pause: firstPause, longest: longestPause}
	r.session.Store(int64(session))
	if manyClients {
		r.longest = longestPauseOfMany
	}
	return r
}

func (r *rotation) timeout() time.Duration { return time.Duration(r.session.Load()) }

// Init implements zk.HostProvider. All methods are called by the same goroutine of the library.
func (r *rotation) Init(servers []string) error {
	r.servers = servers
	return nil
}

// Len implements zk.HostProvider.
func (r *rotation) Len() int { return len(r.servers) }

// Next implements zk.HostProvider.
func (r *rotation) Next() (server string, closing bool) {
	if r.tried > 0 && r.tried%len(r.servers) == 0 {
		r.backOff()
	}
	server = r.servers[r.next]
	r.next = (r.next + 1) % len(r.servers)
	r.tried++
	return server, r.isClosing()
}

// backOff waits with exponential backoff and random jitter, so that clients don't reconnect at the same time.
func (r *rotation) backOff() {
	pause := r.pause/2 + rand.N(r.pause)
	r.pause = backoff.Next(r.pause, firstPause, r.longest)
	select {
	case <-r.closing:
	case <-time.After(pause):
	}
}

func (r *rotation) isClosing() bool {
	select {
	case <-r.closing:
	default:
		return false
	}
	select {
	case <-r.given:
	default:
		close(r.given)
	}
	return true
}

// Connected implements zk.HostProvider.
func (r *rotation) Connected() { r.tried, r.slow, r.pause, r.reconnects = 0, 0, firstPause, true }
