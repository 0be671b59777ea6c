package zookeeper

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/go-zookeeper/zk"
)

// firstPatience is the initial timeout for a server's response to a session request.
const firstPatience = time.Second

// handshake is a connection with a shorter timeout for the first response than that of the client library, which is
// more than six times the session timeout. A server that is starting may accept a request and never respond.
type handshake struct {
	net.Conn
	server   string
	rotation *rotation
	patience time.Duration
	state    handshakeState
	// answer is the beginning of the server's response, as far as it was received.
	answer []byte
}

type handshakeState uint8

const (
	unbounded handshakeState = iota // no deadline is set yet
	waiting                         // for the first response
	answered
)

// SetReadDeadline is first called before the first response is read.
func (h *handshake) SetReadDeadline(deadline time.Time) error {
	if h.state == unbounded {
		h.state = waiting
		if soon := time.Now().Add(h.patience); soon.Before(deadline) {
			deadline = soon
		}
	}
	return h.Conn.SetReadDeadline(deadline)
}

func (h *handshake) Read(into []byte) (int, error) {
	n, err := h.Conn.Read(into)
	h.learn(into[:n])
	if h.state == waiting {
		h.state = answered
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			h.rotation.slow++
		case err != nil:
			h.rotation.refused(h.server)
		}
	}
	return n, err
}

// Write returns the error for a lost connection. The client library passes it to the caller of the request, who would otherwise get the
// socket's own error, and give up although the session lives.
func (h *handshake) Write(data []byte) (int, error) {
	n, err := h.Conn.Write(data)
	if err != nil {
		err = fmt.Errorf("%w: %w", zk.ErrConnectionClosed, err)
	}
	return n, err
}

// learn reads the granted session timeout, which the client library doesn't expose. The response begins with its
// length, the protocol version and the timeout in milliseconds, 4 bytes each.
func (h *handshake) learn(read []byte) {
	const enough = 12
	if len(h.answer) == enough {
		return
	}
	h.answer = append(h.answer, read[:min(len(read), enough-len(h.answer))]...)
	if len(h.answer) < enough {
		return
	}
	if granted := int32(binary.BigEndian.Uint32(h.answer[8:])); granted > 0 { // otherwise the session doesn't exist
		h.rotation.session.Store(int64(granted) * int64(time.Millisecond))
	}
}

// dial connects to a server. If no server responded in time, the timeout doubles in the next round, up to a third of
// the session timeout.
func (r *rotation) dial(network, address string, timeout time.Duration) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, timeout)
	if err != nil {
		return nil, err
	}
	if r.reconnects {
		conn = newWatchOrder(conn)
	}
	patience, session := firstPatience, r.timeout()
	for round := 0; round < r.slow/len(r.servers) && patience < session; round++ {
		patience *= 2
	}
	return &handshake{Conn: conn, server: address, rotation: r, patience: min(patience, session/3)}, nil
}
