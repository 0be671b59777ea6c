package transport_test

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/stream"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/wire"
)

// subscribing serves an event stream at /events, like those for frameworks and executors, and a greeting at other
// paths.
func subscribing(s *setting) {
	greet := s.web
	s.web = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/events" {
			greet.ServeHTTP(w, r)
			return
		}
		stream.New(web.ApplicationJSON, 0).Serve(r.Context(), w)
	})
}

// from opens a connection from a loopback address and sends text.
func from(t *testing.T, n *node, ip, words string) net.Conn {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	conn, err := dialer.DialContext(t.Context(), "tcp", n.wire.Address())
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

const events = "GET /events HTTP/1.1\r\nHost: a\r\n\r\n"

// listen opens an event stream from a loopback address.
func listen(t *testing.T, n *node, ip string) net.Conn {
	t.Helper()
	conn := from(t, n, ip, events)
	if _, err := conn.Read(make([]byte, 1000)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// Clients based on libmesos keep a second connection for their calls, and take its end for the loss of the master.
// Idle connections from a host with an event stream therefore stay open until the stream ends, whether they have been
// used or not.
func TestIdleConnectionsOfSubscribersAreKept(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	n := begin(t, subscribing, func(s *setting) {
		s.Limits.Greeting, s.Limits.Idle = short, short
		s.Limits.Silence = 500 * time.Millisecond // the port checks for idle connections every twelfth of that
	})
	stream := listen(t, n, "127.0.0.2")
	silent, asked := from(t, n, "127.0.0.2", ""), from(t, n, "127.0.0.2", request)
	expectAnswer(t, asked)
	// Later connections from other hosts are closed one after the other, so these have been checked several times.
	for range 2 {
		expectClosed(t, from(t, n, "127.0.0.3", ""))
		visitor := from(t, n, "127.0.0.3", request)
		expectAnswer(t, visitor)
		expectClosed(t, visitor)
	}
	for _, conn := range []net.Conn{silent, asked} {
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
		expectAnswer(t, conn)
	}
	stream.Close()
	expectClosed(t, silent)
	expectClosed(t, asked)
}

// If there are too many connections, those from hosts without an event stream are closed first.
func TestSubscribersStayConnectedAtLimit(t *testing.T) {
	n := begin(t, subscribing, func(s *setting) { s.Limits.Connections = 4 })
	listen(t, n, "127.0.0.2")
	call := from(t, n, "127.0.0.2", "")
	var strangers []net.Conn
	for range 20 {
		strangers = append(strangers, from(t, n, "127.0.0.3", ""))
	}
	for _, stranger := range strangers[:18] { // There is room for two.
		expectClosed(t, stranger)
	}
	expectAnswer(t, from(t, n, "127.0.0.3", request))
	io.WriteString(call, request)
	expectAnswer(t, call)
}

// gauge returns a gauge of the node's transport.
func (n *node) gauge(wanted string) (found float64) {
	n.wire.Gauges(func(name string, value float64) {
		if name == wanted {
			found = value
		}
	})
	return found
}

// Each purpose has a reserved share of a sixteenth, here two of 32 connections, so that neither agents nor frameworks
// can lock out others.
func TestConnectionsPerPeer(t *testing.T) {
	const limit, kept = 32, 2
	const most = limit - 2*kept
	setUp := func(t *testing.T) *node {
		return begin(t, subscribing, func(s *setting) { s.Limits.Connections = limit })
	}
	expectRoom := func(t *testing.T, n *node, crowd string) {
		t.Helper()
		n.expectCount("transport/connections_refused", 1)
		if got, allowed := n.gauge("transport/connections_of_"+crowd), n.gauge("transport/connections_allowed"); got != most || allowed != limit {
			t.Errorf("%s have %v of %v connections, want %d of %d", crowd, got, allowed, most, limit)
		}
		expectAnswer(t, from(t, n, "127.0.0.3", request))
	}
	t.Run("agents", func(t *testing.T) {
		n := setUp(t)
		for i := range most + 1 {
			f, hello := forge(t, n), hello()
			*hello.Incarnation += uint64(i)
			f.Send(&wire.Frame{Hello: hello})
			if i == most {
				f.AwaitEnd()
				continue
			}
			f.receive()
		}
		expectRoom(t, n, "agents")
		listen(t, n, "127.0.0.2")
	})
	t.Run("frameworks", func(t *testing.T) {
		n := setUp(t)
		for range most {
			listen(t, n, "127.0.0.2")
		}
		expectClosed(t, from(t, n, "127.0.0.2", events))
		expectRoom(t, n, "frameworks")
		agent := begin(t)
		agent.messenger.Send(n.configured("echo"), text("hello"))
		agent.expect(text("hello"))
	})
}
