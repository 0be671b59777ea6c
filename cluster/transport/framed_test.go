package transport_test

import (
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/troupe-project/troupe/actors"
)

// turnsOf is a proxy that counts how often the direction of the traffic changes.
func turnsOf(t *testing.T, node *node) (address string, turns *atomic.Int32) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	turns = new(atomic.Int32)
	go func() {
		caller, err := listener.Accept()
		if err != nil {
			return
		}
		called, err := net.Dial("tcp", node.wire.Address())
		if err != nil {
			caller.Close()
			return
		}
		pass := func(to, from net.Conn, parity int32) {
			defer to.Close()
			buffer := make([]byte, 64<<10)
			for {
				n, err := from.Read(buffer)
				if err != nil {
					return
				}
				if now := turns.Load(); now%2 == parity {
					turns.Store(now + 1)
				}
				to.Write(buffer[:n])
			}
		}
		go pass(called, caller, 0)
		pass(caller, called, 1)
	}()
	return listener.Addr().String(), turns
}

// After a failover, ten thousand agents return at once, and each additional round trip is one for each of them.
func TestMessageAfterOneRoundTrip(t *testing.T) {
	master, agent := begin(t), begin(t)
	address, turns := turnsOf(t, master)
	agent.messenger.Send(actors.PID{Name: "echo", Address: address}, text("hello"))
	agent.expect(text("hello"))
	if got := turns.Load(); got != 4 {
		t.Errorf("the response came in turn %d; want hello, hello, message, response", got)
	}
}

// Browsers may send requests that begin like the request for frames.
func TestHTTPOptionsOnSamePort(t *testing.T) {
	master := begin(t)
	request, err := http.NewRequest(http.MethodOptions, "http://"+master.wire.Address()+"/state", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if got, err := io.ReadAll(response.Body); string(got) != "hello /state" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
