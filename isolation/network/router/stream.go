package router

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/troupe-project/troupe/actors"
)

// stream carries messages between an agent and its router process. Both run the same program.
type stream struct {
	net.Conn
	reader *bufio.Reader
	// peer is the router process, on the agent's side.
	peer *os.Process
}

func newStream(connection net.Conn) *stream {
	return &stream{Conn: connection, reader: bufio.NewReader(connection)}
}

// withSocketPath calls use with a path of the socket that is below the limit of 108 bytes.
func withSocketPath(dir string, use func(path string) error) error {
	opened, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer opened.Close()
	return use(fmt.Sprint("/proc/self/fd/", opened.Fd(), socketFile))
}

// dial connects to the process of a directory.
func dial(dir string) (*stream, error) {
	var connection *net.UnixConn
	err := withSocketPath(dir, func(path string) (err error) {
		connection, err = net.DialUnix("unix", nil, &net.UnixAddr{Name: path})
		return err
	})
	if err != nil {
		return nil, err
	}
	s := newStream(connection)
	raw, err := connection.SyscallConn()
	if err == nil {
		raw.Control(func(fd uintptr) {
			var peer *unix.Ucred
			if peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
				s.peer, err = os.FindProcess(int(peer.Pid)) // It refers to this process even if the ID is reused.
			}
		})
	}
	if err != nil {
		connection.Close()
		return nil, err
	}
	return s, nil
}

// kill ends the process, and closes the stream.
func (s *stream) kill() {
	if s.peer.Pid > 0 { // It is 0 for a process in another PID namespace.
		s.peer.Kill()
	}
	s.Close()
}

// send closes the stream after an error, because a part of the message may have been written.
func (s *stream) send(msg actors.Message, timeout time.Duration) error {
	wrapped, err := anypb.New(msg)
	var encoded bytes.Buffer // Separate writes of length and content would wake the peer twice.
	if err == nil {
		_, err = protodelim.MarshalTo(&encoded, wrapped)
	}
	if err == nil {
		s.SetWriteDeadline(time.Now().Add(timeout))
		_, err = s.Write(encoded.Bytes())
	}
	if err != nil {
		return errors.Join(err, s.Close())
	}
	return nil
}

// receiveAll calls handle for each message until the stream ends, and closes it.
func (s *stream) receiveAll(handle func(actors.Message)) {
	defer s.Close()
	for {
		wrapped := &anypb.Any{}
		if err := (protodelim.UnmarshalOptions{MaxSize: -1}).UnmarshalFrom(s.reader, wrapped); err != nil {
			return
		}
		if msg, err := wrapped.UnmarshalNew(); err == nil {
			handle(msg)
		}
	}
}
