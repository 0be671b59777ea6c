package node

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cmd/node/internal/portfeed"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// isTroupe connects only to the master, so the other addresses are only values.
func TestPortsOfTroupe(t *testing.T) {
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, map[string]string{
			"/slaves": `{"slaves": [{"pid": "slave(1)@198.51.100.1:6000"}]}`,
		}[r.URL.Path])
	}))
	defer master.Close()
	cluster := &daemons{own: 6000, ranges: [][2]uint16{{31000, 32000}}}
	check := func(want bool, addresses string) {
		t.Helper()
		for address := range strings.FieldsSeq(addresses) {
			if got := cluster.isTroupe(t.Context(), netip.MustParseAddrPort(address)); got != want {
				t.Errorf("%s: got %v, want %v", address, got, want)
			}
		}
	}
	check(true, "203.0.113.1:5050") // Any host can be a master until one has answered.
	check(false, "203.0.113.1:5000")
	feed := portfeed.New(func(actors.Message) {})
	cluster.fetch = feed.Daemons
	feed.Receive(nil, actors.PID{}, &local.PortSourceChanged{Source: local.PortSourceChanged_MESSAGES})
	feed.Receive(nil, actors.PID{}, &wire.ChangePorts{First: true, Change: &routing.PortChange{
		Hosts: []*routing.PortHost{{AgentId: "S0", Endpoint: "198.51.100.3:6001"}}, Servers: &routing.Servers{Masters: []string{"198.51.100.4:7001"}},
	}})
	check(true, "198.51.100.3:6001 198.51.100.3:31005 198.51.100.4:7001 198.51.100.4:4400")
	check(false, "198.51.100.1:6000 198.51.100.3:5000")

	// A master of Apache Mesos is asked over HTTP.
	cluster.known = nil
	feed.Former = portfeed.Former{HTTP: master.Client(), Leader: func(context.Context) (string, error) { return master.URL + "/", nil }, Authorize: func(*http.Request) {}}
	feed.Receive(nil, actors.PID{}, &local.PortSourceChanged{Source: local.PortSourceChanged_HTTP})
	check(true, "198.51.100.1:6000 198.51.100.1:8080 198.51.100.1:31005 "+master.Listener.Addr().String())
	check(false, "203.0.113.1:5050 203.0.113.1:6000 203.0.113.1:31005 198.51.100.1:5000 198.51.100.1:443")
}
