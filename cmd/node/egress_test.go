package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

// isTroupe connects only to the master, so the other addresses are only values.
func TestPortsOfTroupe(t *testing.T) {
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, map[string]string{
			"/slaves": `{"slaves": [{"pid": "slave(1)@198.51.100.1:6000"}]}`, "/masters": `{"members": [{"address": "198.51.100.2:7000"}]}`,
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
	cluster.fetch = daemonsAt(master.Client(), func() (string, error) { return master.URL + "/", nil }, func(*http.Request) {})
	check(true, "198.51.100.1:6000 198.51.100.1:8080 198.51.100.1:31005 198.51.100.2:7000 198.51.100.2:4400 "+master.Listener.Addr().String())
	check(false, "203.0.113.1:5050 203.0.113.1:6000 203.0.113.1:31005 198.51.100.1:5000 198.51.100.1:443")
}
