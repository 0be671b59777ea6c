package transport

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/troupe-project/troupe/messages/stack"
)

// This file sends frames directly over a connection. An idle peer then costs one goroutine and one socket, whereas
// HTTP/2 requires several goroutines, buffers and tables.

const (
	// framedProtocol is the protocol that a node offers in the TLS handshake (ALPN).
	framedProtocol = "troupe-frames"
	// framedRequest requests frames on an unencrypted connection. The node's first frame in base64 and the end of the
	// request follow. The peer's first frame comes directly after framedAnswer, so the upgrade costs no additional
	// round trip. Mesos masters treat it like any other HTTP request. They close the
	// connection if a path doesn't begin with a slash.
	framedRequest = "OPTIONS /" + framedProtocol + " HTTP/1.1\r\nHost: troupe\r\nConnection: Upgrade\r\nUpgrade: " + framedProtocol + "\r\nFrame: "
	framedAnswer  = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + framedProtocol + "\r\n\r\n"
	endOfRequest  = "\r\n\r\n"
)

// framed is a connection that carries only frames.
type framed struct {
	net.Conn
	*stream
}

func newFramed(conn net.Conn) framed {
	return framed{conn, &stream{in: bufio.NewReaderSize(conn, inAdvance), out: conn}}
}

// acceptFrames accepts a peer's request for frames. conn must return its first frame.
func acceptFrames(conn net.Conn) framed {
	f := newFramed(conn)
	f.request = func(frame []byte) []byte { return append([]byte(framedAnswer), frame...) }
	return f
}

// errNotOurs means that the peer doesn't support frames. It may be a Mesos master.
var errNotOurs = errors.New("no answer from a Troupe node")

// requestFrames requests frames from the peer on an unencrypted connection.
func requestFrames(conn net.Conn) *stream {
	s := newFramed(conn).stream
	s.request = func(frame []byte) []byte {
		return append(base64.StdEncoding.AppendEncode([]byte(framedRequest), frame[lengthSize:]), endOfRequest...)
	}
	s.answer = func(in *bufio.Reader) error {
		answer, err := http.ReadResponse(in, nil)
		if err == nil && answer.StatusCode != http.StatusSwitchingProtocols {
			return errNotOurs
		}
		return err
	}
	return s
}

// firstFrame returns the frame contained in a request for frames, preceded by its length.
func firstFrame(request []byte) ([]byte, error) {
	encoded := bytes.TrimSuffix(request[len(framedRequest):], []byte(endOfRequest))
	size := base64.StdEncoding.DecodedLen(len(encoded))
	frame := make([]byte, lengthSize+size)
	n, err := base64.StdEncoding.Decode(frame[lengthSize:], encoded)
	binary.BigEndian.PutUint32(frame, uint32(n))
	return frame[:lengthSize+n], err
}

// serveFrames accepts peers that use frames until the port is closed.
func (t *Transport) serveFrames() {
	for {
		conn, err := t.port.frames.Accept()
		if err != nil {
			return
		}
		t.running.Go(func() { t.serveFramed(conn.(framed)) }) // The port's listener for frames returns only this type.
	}
}

// serveFramed serves the stream of one peer.
func (t *Transport) serveFramed(f framed) {
	stack.Grow()
	conn := f.Conn
	stop := context.AfterFunc(t.ctx, func() { conn.Close() })
	end := func(err error) {
		conn.SetWriteDeadline(time.Now().Add(time.Second))
		f.refuse(err)
		stop()
		acceptedConnOf(conn).rests()
		conn.Close()
	}
	s, err := t.acceptSession(t.ctx, f.stream, conn)
	if err != nil {
		end(err)
		return
	}
	t.running.Go(func() { end(s.run()) }) // A new goroutine, because the stack of this one has grown.
}
