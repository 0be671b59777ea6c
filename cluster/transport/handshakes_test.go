package transport_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func expectWaiting(t *testing.T, waiting func() int, want int) {
	t.Helper()
	hosttest.Eventually(t, "waiting handshakes", func() error {
		if got := waiting(); got != want {
			return fmt.Errorf("got %d, want %d", got, want)
		}
		return nil
	})
}

// beginHandshake connects a client that sends its hello, and nothing more.
func beginHandshake(t *testing.T, server *node, ours *authority) {
	t.Helper()
	conn, err := net.Dial("tcp", server.wire.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go tls.Client(conn, &tls.Config{RootCAs: ours.pool, ServerName: "127.0.0.1", VerifyConnection: func(tls.ConnectionState) error {
		<-t.Context().Done()
		return nil
	}}).Handshake()
}

func TestHandshakesWaitAndMessagesDoNot(t *testing.T) {
	ours := found(t)
	master := begin(t, secured(ours.certify()), func(s *setting) { s.Limits.Greeting = 10 * patience })
	connected, joining := begin(t, secured(ours.certify())), begin(t, secured(ours.certify()))
	connected.messenger.Send(master.configured("echo"), text("first"))
	connected.expect(text("first"))

	waiting, release := master.wire.OccupyHandshakes()
	joining.messenger.Send(master.configured("echo"), text("hello"))
	expectWaiting(t, waiting, 1)
	beginHandshake(t, master, ours)
	expectWaiting(t, waiting, 2)
	connected.messenger.Send(master.configured("echo"), text("heartbeat"))
	connected.expect(text("heartbeat"))

	release() // The stalled client gets the only turn, and must not keep it.
	joining.expect(text("hello"))
}

func TestClosedConnectionLeavesTheQueueOfHandshakes(t *testing.T) {
	ours := found(t)
	master := begin(t, secured(ours.certify()), func(s *setting) { s.Limits.Connections = 1 })
	waiting, _ := master.wire.OccupyHandshakes()
	beginHandshake(t, master, ours)
	expectWaiting(t, waiting, 1)
	next, err := net.Dial("tcp", master.wire.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	expectWaiting(t, waiting, 0)
}
