package router

import (
	"fmt"
	"net/netip"
	"testing"

	"golang.zx2c4.com/wireguard/conn/bindtest"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun/tuntest"

	"github.com/troupe-project/troupe/messages/routing"
)

// The first router of a host in a large cluster makes no handshakes in advance, except with hosts that join later.
func TestGreetings(t *testing.T) {
	for _, c := range []struct {
		noSessions  bool
		peers, want int
	}{{true, 3, 3}, {true, 30, 1}, {false, 30, 30}} {
		var peers []*routing.Host
		for n := range c.peers {
			peers = append(peers, &routing.Host{PublicKey: fmt.Appendf(nil, "%32d", n), Block: fmt.Sprintf("10.108.%d.0/24", n)})
		}
		greeted := 0
		created := device.NewDevice(tuntest.NewChannelTUN().TUN(), bindtest.NewChannelBinds()[0], device.NewLogger(device.LogLevelSilent, ""))
		t.Cleanup(created.Close)
		tested := tunnel{device: userspaceDevice{created}, noSessions: c.noSessions, greet: func(_, _ netip.Addr) { greeted++ }}
		for _, known := range [][]*routing.Host{peers[1:], peers} {
			tested.setPeers(known, "")
			if err := tested.writePeers(layout{}); err != nil {
				t.Fatal(err)
			}
		}
		if greeted != c.want {
			t.Errorf("%+v: %d greetings", c, greeted)
		}
	}
}
