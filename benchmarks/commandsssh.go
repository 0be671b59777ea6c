package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
)

// roundTrip is the delay of the connection to the SSH server, in both directions together.
const roundTrip = 30 * time.Millisecond

// sshHost is a distant SSH server that runs `troupe relay`, and notes the requests that pass it.
type sshHost struct {
	net.Listener
	troupe string
	// programs contains a script that gives ssh its configuration.
	programs string

	mu       sync.Mutex
	requests []relayedRequest
}

type relayedRequest struct {
	at   time.Time
	line string
}

func (e *environment) startSSHHost(ctx context.Context) *sshHost {
	h := &sshHost{Listener: must(net.Listen("tcp", "127.0.0.1:0")), troupe: e.troupe, programs: e.folder("ssh")}
	key := must(ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))))
	config := &ssh.ServerConfig{NoClientAuth: true} // The relay reaches nothing that its clients on this machine can't reach.
	config.AddHostKey(key)
	script := fmt.Sprintf("#!/bin/sh\nexec %s -F none -oUserKnownHostsFile=/dev/null -oStrictHostKeyChecking=no \"$@\"\n", must(exec.LookPath("ssh")))
	check(os.WriteFile(filepath.Join(h.programs, "ssh"), []byte(script), 0o700))
	go func() {
		for {
			client, err := h.Accept()
			if err != nil {
				return
			}
			go h.serve(ctx, client, config)
		}
	}()
	return h
}

func (h *sshHost) serve(ctx context.Context, client net.Conn, config *ssh.ServerConfig) {
	near, far := net.Pipe()
	go delay(near, client)
	go delay(client, near)
	_, channels, requests, err := ssh.NewServerConn(far, config)
	if err != nil {
		return
	}
	go ssh.DiscardRequests(requests)
	for opened := range channels {
		session, requests, err := opened.Accept()
		if err != nil {
			return
		}
		go func() {
			for request := range requests {
				if request.Reply(request.Type == "exec", nil); request.Type == "exec" {
					relay := exec.CommandContext(ctx, h.troupe, "relay")
					relay.Stdin, relay.Stdout = io.TeeReader(session, h), session
					go func() { relay.Run(); session.Close() }()
				}
			}
		}()
	}
}

// delay copies a stream, and holds back each part for half a round trip.
func delay(to io.WriteCloser, from io.Reader) {
	type part struct {
		due  time.Time
		data []byte
	}
	parts := make(chan part, 4096)
	go func() {
		defer to.Close()
		for one := range parts {
			time.Sleep(time.Until(one.due))
			to.Write(one.data)
		}
	}()
	defer close(parts)
	for buffer := make([]byte, 64<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		parts <- part{time.Now().Add(roundTrip / 2), bytes.Clone(buffer[:n])}
	}
}

var requestLine = regexp.MustCompile(`((?:GET|HEAD|POST|PUT|PATCH|DELETE) /\S*) HTTP/1\.1\r\n`)

// Write receives the input of the relay.
func (h *sshHost) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, match := range requestLine.FindAllSubmatch(p, -1) {
		h.requests = append(h.requests, relayedRequest{time.Now(), string(match[1])})
	}
	return len(p), nil
}

// takeRequests returns the requests since the last call, in round trips. A request that has waited for a response arrives at least a round
// trip after the request for it.
func (h *sshHost) takeRequests() (trips [][]string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var began time.Time
	for _, request := range h.requests {
		if request.at.Sub(began) >= roundTrip {
			trips, began = append(trips, nil), request.at
		}
		trips[len(trips)-1] = append(trips[len(trips)-1], request.line)
	}
	h.requests = nil
	return trips
}
