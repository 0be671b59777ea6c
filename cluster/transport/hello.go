package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/wire"
)

// This file opens streams. Each side begins with a hello.

// acceptSession creates a session with a peer that has connected and sends a hello, or returns why it was rejected.
func (t *Transport) acceptSession(ctx context.Context, stream *stream, conn net.Conn) (*session, error) {
	visitor := acceptedConnOf(conn)
	visitor.heard()
	impatience := time.AfterFunc(t.limits.Greeting, func() { conn.Close() })
	defer impatience.Stop()
	hello, words, err := receiveHello(stream)
	if errors.Is(err, errMalformed) {
		t.violated(conn.RemoteAddr().String(), err)
	}
	if err != nil {
		return nil, err
	}
	if !visitor.port.use(visitor, linking) {
		return nil, errors.New("maximum number of nodes reached")
	}
	if t.config.Mesh != nil {
		return t.acceptPeer(ctx, stream, conn, hello, words)
	}
	if err := t.admit(ctx, stream, conn, &hello, words); err != nil {
		return nil, err
	}
	if hello.Version != "" {
		if err := t.checkFloor(hello, hello.Version); err != nil {
			return nil, err
		}
	}
	if !impatience.Stop() {
		return nil, errSilent
	}
	s := newSession(t, hello, false, stream, func() { conn.Close() })
	if err := t.enter(s); err != nil {
		t.violated(hello.text(), err)
		return nil, err
	}
	return s, nil
}

// receiveHello receives and checks the first frame. authentication is the peer's first authentication message, or
// empty.
func receiveHello(stream *stream) (peer Peer, authentication string, err error) {
	in, err := stream.receive()
	if err != nil {
		return Peer{}, "", err
	}
	defer in.free()
	hello := &wire.Hello{}
	if in.hello == nil || len(in.items) > 0 {
		return Peer{}, "", fmt.Errorf("%w: first frame is not a hello", errMalformed)
	}
	if err := proto.Unmarshal(in.hello, hello); err != nil {
		return Peer{}, "", fmt.Errorf("%w: hello: %w", errMalformed, err)
	}
	if peer, err = parseHello(hello); err == nil && hello.GetRemoved() {
		err = errRemoved
	}
	return peer, hello.GetAuthentication(), err
}

// dial opens a stream to an address and exchanges hellos, within Limits.Greeting. failures is the number of previous
// failed attempts.
func (t *Transport) dial(address string, failures int) (*session, error) {
	ctx, cancel := context.WithCancelCause(t.ctx)
	impatience := time.AfterFunc(t.limits.Greeting, func() { cancel(errSilent) })
	timeout := t.config.Access.VerdictTimeout(failures)
	stream, peer, err := t.open(ctx, address, func(stream *stream) (Peer, error) {
		return t.identify(stream, timeout, func() { cancel(errUndecided) })
	})
	if !impatience.Stop() && err == nil {
		err = errSilent
	}
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		cancel(nil)
		return nil, err
	}
	return newSession(t, peer, true, stream, func() { cancel(nil) }), nil
}

// open connects to a node and greets it. The connection ends with ctx.
func (t *Transport) open(ctx context.Context, address string, greet func(*stream) (Peer, error)) (*stream, Peer, error) {
	conn, err := t.tls.dial(ctx, address, framedProtocol)
	if err != nil {
		return nil, Peer{}, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	var stream *stream
	secure, isSecure := conn.(*tls.Conn)
	switch {
	case !isSecure:
		stream = requestFrames(conn)
	case secure.ConnectionState().NegotiatedProtocol == framedProtocol:
		stream = newFramed(conn).stream
	default:
		return nil, Peer{}, errNotOurs
	}
	peer, err := greet(stream)
	// Use the dialed address, whatever address the peer advertises, because actors on this node know the peer by it.
	peer.Address = address
	if errors.Is(err, errRemoved) && t.config.Removed != nil && isSecure && len(secure.ConnectionState().VerifiedChains) > 0 {
		t.config.Removed(peer)
	}
	if err != nil {
		return nil, peer, err
	}
	if err = t.checkDialed(ctx, peer); err != nil {
		stream.refuse(err)
	}
	return stream, peer, err
}
