package preflight

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

func TestStartingRouterIsAwaited(t *testing.T) {
	var requests atomic.Int32
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			io.WriteString(w, `{"starting": true}`)
		} else {
			io.WriteString(w, `{"unavailable": "no nftables"}`)
		}
	}))
	defer master.Close()
	leader := &cli.Endpoint{Access: cli.Access{Scheme: "http", Client: master.Client()}, Address: master.Listener.Addr().String()}
	if network, err := networkOf(t.Context(), leader); err != nil || network.Unavailable != "no nftables" {
		t.Errorf("got %v, %v; want the state after the router has started", network, err)
	}
}
