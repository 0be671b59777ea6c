package tunnel

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"

	"github.com/hashicorp/yamux"
)

// Dial returns before the relay has even started. A client must still see a refused connection as one, because it may repeat that request.
func TestDialDoesNotWaitForRelay(t *testing.T) {
	near, far := net.Pipe()
	fromClient, toRelay := io.Pipe()
	defer near.Close()
	session, err := yamux.Client(near, settings())
	if err != nil {
		t.Fatal(err)
	}
	through := &Tunnel{login: &login{done: make(chan struct{}), session: session}}
	close(through.login.done)
	received := make(chan []byte, 100)
	go func() {
		defer close(received)
		for {
			buffer := make([]byte, 4096)
			n, err := far.Read(buffer)
			if err != nil {
				return
			}
			received <- buffer[:n]
		}
	}()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	early, err := through.Dial(t.Context(), "tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer early.Close()

	go func() {
		defer toRelay.Close()
		for data := range received {
			toRelay.Write(data)
		}
	}()
	fromRelay, output := io.Pipe()
	go Relay(fromClient, output)
	io.CopyN(io.Discard, fromRelay, int64(len(greeting)))
	go io.Copy(far, fromRelay)
	client := &http.Client{Transport: &http.Transport{DialContext: through.Dial, DisableKeepAlives: true}}
	if response, err := client.Get(server.URL); err != nil || response.StatusCode != http.StatusNotFound {
		t.Fatalf("got %v, %v", response, err)
	}
	server.Listener.Close()
	_, err = client.Post(server.URL, "text/plain", nil)
	if failed, is := errors.AsType[*net.OpError](err); !is || failed.Op != "dial" || !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("got %v for a closed port", err)
	}
}
