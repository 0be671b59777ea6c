package tunnel

import (
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/hashicorp/yamux"
)

// Command is the subcommand of troupe that runs Relay.
const Command = "relay"

// The protocol: the relay prints the greeting, and then serves yamux. Each stream begins with a line that contains an address.
// The response is a line with connected, refused or the text of an error.
const (
	greeting  = "troupe relay 1\n"
	connected = "connected"
	refused   = "refused"
)

func settings() *yamux.Config {
	config := yamux.DefaultConfig()
	config.LogOutput = io.Discard
	// ssh detects a lost host. A ping of yamux would wait behind an upload, and time out on a slow line.
	config.EnableKeepAlive, config.ConnectionWriteTimeout, config.StreamOpenTimeout = false, time.Hour, 0
	config.MaxStreamWindowSize = 2 << 20 // as large as the window of ssh
	return config
}

// Relay opens the connections that a Tunnel requests, until its input ends.
func Relay(input io.Reader, output io.WriteCloser) error {
	if _, err := io.WriteString(output, greeting); err != nil {
		return err
	}
	session, err := yamux.Server(pipes{input, output}, settings())
	if err != nil {
		return err
	}
	for {
		stream, err := session.AcceptStream()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		go relay(stream)
	}
}

// dialer ends an idle connection about eight seconds after its other host has disappeared.
var dialer = net.Dialer{Timeout: 5 * time.Second, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: 2 * time.Second, Count: 3}}

func relay(stream *yamux.Stream) {
	defer stream.Close()
	address, err := readLine(stream)
	if err != nil {
		return
	}
	target, err := dialer.Dial("tcp", address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		fmt.Fprintln(stream, refused)
		return
	}
	if err != nil {
		fmt.Fprintln(stream, errors.Unwrap(err)) // The Tunnel adds the address.
		return
	}
	defer target.Close()
	fmt.Fprintln(stream, connected)
	ended := make(chan struct{}, 2)
	go func() { io.Copy(target, stream); ended <- struct{}{} }()
	go func() { io.Copy(stream, target); ended <- struct{}{} }()
	<-ended
}

// readLine reads a line, and nothing after it.
func readLine(r io.Reader) (string, error) {
	const limit = 1024
	var line []byte
	for next := []byte{0}; len(line) < limit; line = append(line, next[0]) {
		if _, err := io.ReadFull(r, next); err != nil {
			return "", err
		}
		if next[0] == '\n' {
			return string(line), nil
		}
	}
	return "", fmt.Errorf("line exceeds %d bytes", limit)
}
