package libprocess

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/internal/relay"
)

const (
	// queueLimit is the maximum number of queued bytes for a peer that doesn't read. A larger message is accepted if
	// the queue is empty.
	queueLimit = 16 << 20
	// writeTimeout is the timeout of a single write.
	writeTimeout = time.Minute
	// lastWords is the time for writing queued messages at shutdown.
	lastWords = time.Second
)

var (
	errSlow     = errors.New("peer reads too slowly")
	errLeaving  = errors.New("node is shutting down")
	errPanicked = errors.New("failed to handle a message")
	errAnew     = errors.New("peer authenticated again")
	errClosed   = errors.New("peer closed the connection")
)

// peer is a libprocess program, identified by its listen address, with the connection to it.
type peer struct {
	server    *Server
	address   netip.AddrPort
	host      netip.Addr // from which it connects
	encrypted bool

	dialed  chan struct{} // closed when conn or failure is set
	conn    net.Conn
	failure error
	// flushing is locked during a write.
	flushing sync.Mutex

	mu              sync.Mutex
	over            bool
	queue           net.Buffers
	queued          int
	relayed         relay.Backlog
	writing         bool
	members         map[string]member // by ID, as in the fields below
	authentications map[string]*authentication
	principals      map[string]string
}

// connect opens the connection.
func (p *peer) connect(ctx context.Context) {
	defer close(p.dialed)
	p.conn, p.failure = p.server.config.Transport.DialBack(ctx, p.address.String(), p.encrypted)
	if p.failure == nil {
		go p.listen()
	}
}

// settle waits until all queued messages are written, or for a short timeout.
func (p *peer) settle() {
	defer time.AfterFunc(lastWords, func() { p.conn.Close() }).Stop()
	p.flushing.Lock()
	defer p.flushing.Unlock()
}

// listen reads and discards the responses until the connection ends.
func (p *peer) listen() {
	_, err := io.Copy(io.Discard, p.conn)
	if err == nil {
		err = errClosed
	}
	p.end(err)
}

// member is a process of a peer that communicates with an actor of this node.
type member interface {
	// lost is called when the connection to the peer has ended.
	lost(cause error)
}

// end removes the peer and notifies all its members.
func (p *peer) end(cause error) {
	p.mu.Lock()
	if p.over {
		p.mu.Unlock()
		return
	}
	p.over = true
	p.queue, p.queued = nil, 0
	members := p.members
	p.members = nil
	p.mu.Unlock()
	p.conn.Close()
	p.server.forget(p)
	for _, one := range members { // any order: members are independent
		one.lost(cause)
	}
}

// find returns the member with this ID, or nil. An unknown peer (nil) has no members.
func (p *peer) find(id string) member {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.members[id]
}

// join adds a member, and replaces a previous one with the same ID. It fails if the peer has disconnected.
func (p *peer) join(id string, one member) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over {
		return errClosed
	}
	p.members[id] = one
	return nil
}

// send queues a message from a process of this node. It never blocks.
func (p *peer) send(from, to string, message proto.Message) {
	body, err := proto.Marshal(message)
	if err != nil {
		p.server.config.Log.Error().Err(err).Str("to", to).Msgf("failed to send %s", mesosName(message))
		return
	}
	p.write(p.server.encode(from, UPID{to, p.address}, mesosName(message), body), relay.Is(message))
}

// encode encodes a message like libprocess, with the whole body in one chunk.
func (s *Server) encode(from string, to UPID, name string, body []byte) net.Buffers {
	sender := from + "@" + s.address
	head := fmt.Appendf(nil, "POST /%s/%s HTTP/1.1\r\nUser-Agent: libprocess/%s\r\nLibprocess-From: %s\r\nConnection: Keep-Alive\r\nHost: %s\r\n",
		to.ID, name, sender, sender, to.Address)
	if len(body) == 0 {
		return net.Buffers{append(head, "\r\n"...)}
	}
	return net.Buffers{fmt.Appendf(head, "Transfer-Encoding: chunked\r\n\r\n%x\r\n", len(body)), body, []byte("\r\n0\r\n\r\n")}
}

func (p *peer) write(parts net.Buffers, isRelayed bool) {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over {
		return
	}
	if isRelayed {
		if !p.relayed.Add(p.queued, size, queueLimit) {
			return
		}
	} else if others := p.relayed.Others(p.queued); others > 0 && others+size > queueLimit {
		go p.end(errSlow)
		return
	}
	p.queue, p.queued = append(p.queue, parts...), p.queued+size
	if !p.writing {
		p.writing = true
		p.flushing.Lock()
		go p.flush()
	}
}

// flush writes messages until the queue is empty.
func (p *peer) flush() {
	defer p.flushing.Unlock()
	for {
		p.mu.Lock()
		next := p.queue
		p.queue, p.queued = nil, 0
		p.writing = len(next) > 0
		p.mu.Unlock()
		if len(next) == 0 {
			return
		}
		p.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := next.WriteTo(p.conn); err != nil {
			p.end(err)
			return
		}
	}
}
