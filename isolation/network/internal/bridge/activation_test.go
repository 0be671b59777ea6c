package bridge

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
)

// The end of a pair that was set up first sends its first ARP request, instead of dropping it.
func TestFirstPacketIsSent(t *testing.T) {
	hosttest.NeedRoot(t, "to create networks")
	for range 40 { // Without the wait, about one packet in 15 is dropped.
		err := newSpace(t).do(func() error {
			handle, err := netlink.NewHandle(syscall.NETLINK_ROUTE)
			if err != nil {
				return err
			}
			defer handle.Close()
			os.WriteFile("/proc/sys/net/ipv6/conf/default/disable_ipv6", []byte("1"), 0) // Its packets would count too.
			link := &netlink.Veth{LinkAttrs: netlink.NewLinkAttrs(), PeerName: "second"}
			link.Name = "first"
			if err := handle.LinkAdd(link); err != nil {
				return err
			}
			peer, err := handle.LinkByName("second")
			if err != nil {
				return err
			}
			other := netip.MustParseAddr("192.0.2.2")
			err = cmp.Or(
				handle.AddrAdd(link, &netlink.Addr{IPNet: single(other.Prev())}), handle.LinkSetUp(link),
				handle.RouteAdd(&netlink.Route{LinkIndex: link.Index, Dst: single(other), Scope: netlink.SCOPE_LINK}),
			)
			if err != nil {
				return err
			}
			connection, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: other.AsSlice(), Port: 9})
			if err != nil {
				return err
			}
			defer connection.Close()
			if err := cmp.Or(handle.LinkSetUp(peer), firewall.AwaitActive(handle, link.Index)); err != nil {
				return err
			}
			connection.Write(nil)
			after, err := handle.LinkByIndex(link.Index)
			if err == nil && after.Attrs().Statistics.TxPackets == 0 {
				return errors.New("the packet was dropped")
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
