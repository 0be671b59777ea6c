// Package transporttest connects to a node like another node, and sends arbitrary frames for tests. It is not meant for
// use outside Troupe.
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

// Protocol is a protocol for carrying frames.
type Protocol string

const (
	// Frames is the preferred protocol.
	Frames Protocol = "frames"
	// GRPC is the protocol of nodes of the first releases.
	GRPC Protocol = "gRPC"
)

// Protocols contains all protocols that a node accepts.
var Protocols = []Protocol{Frames, GRPC}

// Peer is the test's end of a stream.
type Peer struct {
	// Close closes the connection without sending anything.
	Close func()

	t    *testing.T
	mark string // precedes the length of a frame
	in   *bufio.Reader
	out  io.Writer
	// begin converts the first sent frame, and begun reads the data before the first received one. Nil if not
	// required.
	begin func(frame []byte) []byte
	begun func() error
}

// Connect opens a connection, which is closed at the end of the test.
func Connect(t *testing.T, address string, protocol Protocol) *Peer {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), hosttest.Patience)
	t.Cleanup(cancel)
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	p := &Peer{Close: cancel, t: t}
	if protocol == GRPC {
		p.call(ctx, conn)
	} else {
		p.upgrade(conn)
	}
	return p
}

// upgrade uses frames directly. The request for them contains the first frame.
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

// call uses gRPC.
func (p *Peer) call(ctx context.Context, conn net.Conn) {
	http2 := &http.Protocols{}
	http2.SetUnencryptedHTTP2(true)
	client := &http.Transport{Protocols: http2, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	sent, out := io.Pipe()
	received, in := io.Pipe()
	p.mark, p.in, p.out = "\x00", bufio.NewReader(received), out
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node/troupe.wire.Wire/Connect", sent)
	if err != nil {
		p.t.Fatal(err)
	}
	request.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	go func() {
		response, err := client.RoundTrip(request)
		if err == nil {
			_, err = io.Copy(in, response.Body)
		}
		in.CloseWithError(err)
	}()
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
	b := append(binary.BigEndian.AppendUint32([]byte(p.mark), length), frame...)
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
	head := make([]byte, len(p.mark)+4)
	if _, err := io.ReadFull(p.in, head); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(head[len(p.mark):])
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
