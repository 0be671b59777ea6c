package services

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

// A change of the routes ends the requests of all balancers at once. Their next requests need no new connections.
func TestConnectionsOfManyClientsAreKept(t *testing.T) {
	const clients = 40
	var arrived sync.WaitGroup
	var connections sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		connections.Store(r.RemoteAddr, true)
		arrived.Done()
		arrived.Wait()
	}))
	defer server.Close()
	client := http.Client{Transport: NewTransport(&http.Transport{})}
	for range 2 {
		var requests sync.WaitGroup
		arrived.Add(clients)
		for range clients {
			requests.Go(func() {
				if _, err := client.Head(server.URL); err != nil {
					t.Error(err)
				}
			})
		}
		requests.Wait()
	}
	count := 0
	for range connections.Range {
		count++
	}
	if count != clients {
		t.Errorf("got %d connections, want %d", count, clients)
	}
}
