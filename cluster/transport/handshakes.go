package transport

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"runtime"
	"sync"
)

// handshakeQueue limits the TLS handshakes that compute at the same time. After a failover, all hosts connect at once. Go runs goroutines in
// their order, so a heartbeat of the quorum would wait for all of their key exchanges, and cause the next election.
//
// The newest handshake is served first. Otherwise, an overloaded node would serve only clients that are about to give up, and a master or an
// operator would wait for the whole queue. connectionLimits limits its length, and the time in it.
type handshakeQueue struct {
	mu      sync.Mutex
	free    int
	waiting list.List // of channels, each closed when its turn begins
}

func newHandshakeQueue() *handshakeQueue {
	return &handshakeQueue{free: max(1, runtime.GOMAXPROCS(0)/2)}
}

// acquire waits for a turn. It returns false if ctx ends first.
func (q *handshakeQueue) acquire(ctx context.Context) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.free > 0 {
		q.free--
		return true
	}
	turn := make(chan struct{})
	place := q.waiting.PushBack(turn)
	q.mu.Unlock()
	select {
	case <-turn:
	case <-ctx.Done():
	}
	q.mu.Lock()
	select {
	case <-turn:
		return true
	default:
		q.waiting.Remove(place)
		return false
	}
}

func (q *handshakeQueue) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if newest := q.waiting.Back(); newest != nil {
		close(q.waiting.Remove(newest).(chan struct{}))
	} else {
		q.free++
	}
}

// queuedConn is a connection whose handshake takes a turn. The turn lasts from the client's complete hello until the server begins to send
// its response, so a slow client delays no other.
type queuedConn struct {
	net.Conn
	queue   *handshakeQueue
	hasTurn bool // changes only during the handshake
}

// awaitTurn is the GetConfigForClient of a server on a queuedConn.
func awaitTurn(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	c := hello.Conn.(*queuedConn)
	c.hasTurn = c.queue.acquire(hello.Context())
	return nil, hello.Context().Err()
}

func (c *queuedConn) endTurn() {
	if c.hasTurn {
		c.hasTurn = false
		c.queue.release()
	}
}

func (c *queuedConn) Write(p []byte) (int, error) {
	c.endTurn()
	return c.Conn.Write(p)
}

// NetConn returns the underlying connection, like tls.Conn.
func (c *queuedConn) NetConn() net.Conn { return c.Conn }
