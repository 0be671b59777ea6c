package transport_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// knock opens a connection to a node and sends text.
func knock(t *testing.T, n *node, words string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", n.wire.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience))
	if _, err := io.WriteString(conn, words); err != nil {
		t.Fatal(err)
	}
	return conn
}

const request = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"

// visit makes a request and keeps the connection open.
func visit(t *testing.T, n *node) net.Conn {
	t.Helper()
	conn := knock(t, n, request)
	expectAnswer(t, conn)
	return conn
}

func expectAnswer(t *testing.T, conn net.Conn) {
	t.Helper()
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	io.Copy(io.Discard, response.Body)
}

// expectClosed waits until the node has closed the connection.
func expectClosed(t *testing.T, conn net.Conn) {
	t.Helper()
	_, err := io.Copy(io.Discard, conn)
	if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
		t.Error("the connection stays open")
	}
}

// Connections with a request in progress stay open, and new ones beyond the limit are closed.
func TestConnectionLimit(t *testing.T) {
	arrived, release := make(chan struct{}), make(chan struct{})
	n := begin(t, func(s *setting) {
		s.Limits.Connections = 3
		s.web = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			arrived <- struct{}{}
			<-release
		})
	})
	var served []net.Conn
	for range 3 {
		served = append(served, knock(t, n, request))
		<-arrived
	}
	expectClosed(t, knock(t, n, ""))
	n.expectCount("transport/connections_refused", 1)
	close(release)
	for _, conn := range served {
		expectAnswer(t, conn)
	}
}

// Clients that send a request at once are served, however many connections are silent. The oldest silent one is
// closed.
func TestManySilentConnections(t *testing.T) {
	n := begin(t, func(s *setting) {
		s.Limits.Connections = 3
		s.Limits.Greeting = time.Hour
	})
	silent := []net.Conn{knock(t, n, ""), knock(t, n, ""), knock(t, n, "")}
	for i := range 2 {
		visit(t, n)
		expectClosed(t, silent[i])
		n.expectCount("transport/connections_refused", int64(i+1))
	}
	io.WriteString(silent[2], request)
	expectAnswer(t, silent[2])
}

// Idle connections are also closed after a response if there are too many.
func TestManyIdleConnections(t *testing.T) {
	n := begin(t, func(s *setting) { s.Limits.Connections = 3 })
	for range 3 {
		visit(t, n)
	}
	for range 10_000 { // the server may not have recorded yet that its responses are complete
		if _, err := http.ReadResponse(bufio.NewReader(knock(t, n, request)), nil); err == nil {
			return
		}
	}
	t.Error("new connections are rejected")
}

// No handler receives this data, and the HTTP server doesn't report it.
var garbage = map[string]string{
	"no request line": "\x00\xff garbage\r\n\r\n",
	"endless path":    "GET /" + strings.Repeat("a", 2<<20) + " HTTP/1.1\r\nHost: a\r\n\r\n",
	"negative length": "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: -5\r\n\r\n",
	"TLS":             "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
	"half a greeting": "PO",
	"no frame":        "OPTIONS /troupe-frames HTTP/1.1\r\nHost: troupe\r\nConnection: Upgrade\r\nUpgrade: troupe-frames\r\nFrame: ?\r\n\r\n",
}

func TestInvalidConnectionsAreCounted(t *testing.T) {
	n := begin(t)
	count := int64(0)
	for name, words := range garbage {
		t.Run(name, func(t *testing.T) {
			conn, err := net.Dial("tcp", n.wire.Address())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			io.WriteString(conn, words) // the node may close the connection before everything is written
			conn.(*net.TCPConn).CloseWrite()
			conn.SetDeadline(time.Now().Add(patience))
			expectClosed(t, conn)
			count++
			n.expectCount("transport/garbage", count)
		})
	}
}

// Port scanners and health checks open and close connections without sending data. Clients disconnect after the
// response.
func TestEmptyConnectionsAreNotCounted(t *testing.T) {
	master, agent := begin(t), begin(t)
	agent.messenger.Send(master.configured("echo"), text("hello"))
	agent.expect(text("hello"))
	agent.leave(t)
	for _, conn := range []net.Conn{knock(t, master, ""), visit(t, master), knock(t, master, "GET / HTTP/1.0\r\n\r\n")} {
		conn.(*net.TCPConn).CloseWrite()
		expectClosed(t, conn)
	}
	master.expectCount("transport/streams_broken", 1)
	if garbage := master.Counters()["transport/garbage"]; garbage != 0 {
		t.Errorf("%d connections were counted as invalid", garbage)
	}
}

// A client that uses TLS on a port without it gets an error immediately, instead of waiting for its timeout.
func TestTLSOnUnencryptedPort(t *testing.T) {
	n := begin(t)
	client := http.Client{Timeout: patience}
	_, err := client.Get("https://" + n.wire.Address())
	if err == nil || !strings.Contains(err.Error(), "HTTP response to HTTPS client") {
		t.Errorf("the error is %v", err)
	}
}
