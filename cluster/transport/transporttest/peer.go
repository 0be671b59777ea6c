// Package transporttest connects to a node like another node, and sends arbitrary frames for tests.
package transporttest

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/wire"
)

// Peer is the test's end of a stream.
type Peer struct {
	// Close closes the connection without sending anything.
	Close func()

	t   *testing.T
	in  *bufio.Reader
	out io.Writer
	// begin converts the first sent frame, and begun reads the data before the first received one. Nil if not
	// required.
	begin func(frame []byte) []byte
	begun func() error
}

// Connect opens a connection, which is closed at the end of the test.
func Connect(t *testing.T, address string) *Peer {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), hosttest.Patience)
	t.Cleanup(cancel)
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	p := &Peer{Close: cancel, t: t}
	p.upgrade(conn)
	return p
}

// upgrade requests frames. The request contains the first one.
func (p *Peer) upgrade(conn net.Conn) {
	p.in, p.out = bufio.NewReader(conn), conn
	p.begin = func(frame []byte) []byte {
		return fmt.Appendf(nil, "OPTIONS /troupe-frames HTTP/1.1\r\nHost: troupe\r\nConnection: Upgrade\r\nUpgrade: troupe-frames\r\nFrame: %s\r\n\r\n",
			base64.StdEncoding.EncodeToString(frame[4:]))
	}
	p.begun = func() error {
		_, err := http.ReadResponse(p.in, nil)
		return err
	}
}

// Send sends a frame. It returns false if the node has already closed the stream.
func (p *Peer) Send(frame *wire.Frame) bool {
	p.t.Helper()
	encoded, err := proto.Marshal(frame)
	if err != nil {
		p.t.Fatal(err)
	}
	return p.Write(uint32(len(encoded)), encoded)
}

// Write sends arbitrary bytes, preceded by a length that may be wrong.
func (p *Peer) Write(length uint32, frame []byte) bool {
	b := append(binary.BigEndian.AppendUint32(nil, length), frame...)
	if p.begin != nil {
		b, p.begin = p.begin(b), nil
	} else if p.awaitBeginning() != nil {
		return false
	}
	_, err := p.out.Write(b)
	return err == nil
}

// Receive returns the node's next frame. If the node rejects the peer, the error contains the reason.
func (p *Peer) Receive() (*wire.Frame, error) {
	if err := p.awaitBeginning(); err != nil {
		return nil, err
	}
	head := make([]byte, 4)
	if _, err := io.ReadFull(p.in, head); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(head)
	body := make([]byte, length&^(1<<31))
	if _, err := io.ReadFull(p.in, body); err != nil {
		return nil, err
	}
	if length != uint32(len(body)) {
		return nil, fmt.Errorf("refused: %s", body)
	}
	frame := &wire.Frame{}
	return frame, proto.Unmarshal(body, frame)
}

// awaitBeginning returns when the node has accepted the protocol. Only the first frame may be sent earlier.
func (p *Peer) awaitBeginning() error {
	if p.begun == nil {
		return nil
	}
	err := p.begun()
	p.begun = nil
	return err
}

// AwaitEnd waits until the node closes the stream.
func (p *Peer) AwaitEnd() {
	for {
		if _, err := p.Receive(); err != nil {
			return
		}
	}
}
