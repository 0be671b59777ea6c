package router

import (
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"
)

// A router reads all connections only for an instance with which it may have one.
func TestSearchesNeedContact(t *testing.T) {
	f, virtual := newFlows(), netip.MustParseAddr("10.111.192.1")
	near, far := netip.MustParseAddr("10.108.1.2"), netip.MustParseAddr("10.108.2.2")
	expect := func(what string, want bool) {
		t.Helper()
		f.clean()
		stale := f.take()
		if (stale != nil) != want {
			t.Fatalf("%s: search for %+v, want one: %v", what, stale, want)
		}
		if stale != nil { // It finds a connection from the router of the far host to the near member.
			s := f.newSearch(stale)
			s.MatchConntrackFlow(&netlink.ConntrackFlow{Forward: netlink.IPTuple{SrcIP: routerOf(far).AsSlice()}, Reverse: netlink.IPTuple{SrcIP: near.AsSlice()}})
			f.addContacts(s.contacted, true)
		}
	}
	for _, remove := range []func(netip.Addr){
		func(member netip.Addr) { f.setRemoved(member, true) },
		func(target netip.Addr) { f.restrict(destination{address: virtual}, target) },
	} {
		f.addContacts(nil, false)
		remove(far)
		expect("unknown contacts", true)
		remove(far)
		expect("no contact", false)
		remove(near)
		expect("an idle connection", true)
		f.addContacts(addressSet{far: true}, true)
		remove(far)
		expect("new traffic", true)
		remove(near.Next())
		expect("another member of a contacted host", false)
		f.addContacts(addressSet{routerOf(far): true}, true)
		remove(far)
		expect("a member of this host", true)
	}
	f.restrict(destination{address: virtual})
	expect("unknown former targets", true)
	f.evict(virtual, []netip.Addr{far})
	expect("a new primary", true)
}

func flowTo(virtual, target netip.Addr) *netlink.ConntrackFlow {
	flow := &netlink.ConntrackFlow{}
	flow.Forward.DstIP, flow.Reverse.SrcIP = virtual.AsSlice(), target.AsSlice()
	return flow
}

// A service can get a target after the search for its stale flows has begun.
func TestSearchSparesLaterTargets(t *testing.T) {
	f, virtual := newFlows(), netip.MustParseAddr("10.111.192.1")
	former, later := netip.MustParseAddr("10.108.1.2"), netip.MustParseAddr("10.108.2.2")
	f.restrict(destination{address: virtual})
	f.clean()
	s := f.newSearch(f.take())
	f.setTargets(virtual, []netip.Addr{later})
	for target, want := range map[netip.Addr]bool{former: true, later: false} {
		if ends := s.MatchConntrackFlow(flowTo(virtual, target)); ends != want {
			t.Errorf("the search ends the flow to %s: %v", target, ends)
		}
	}
}

func TestEvictionSparesLaterTargets(t *testing.T) {
	f, virtual := newFlows(), netip.MustParseAddr("10.111.192.1")
	former, primary, later := netip.MustParseAddr("10.108.1.2"), netip.MustParseAddr("10.108.2.2"), netip.MustParseAddr("10.108.3.2")
	f.setTargets(virtual, []netip.Addr{primary})
	f.evict(virtual, []netip.Addr{primary})
	f.clean()
	s := f.newSearch(f.take())
	expect := func(target netip.Addr, want bool) {
		t.Helper()
		if resets := s.isEvicted(flowTo(virtual, target)); resets != want {
			t.Errorf("the search resets the connection to %s: %v", target, resets)
		}
	}
	f.setTargets(virtual, nil)
	expect(former, true)
	expect(primary, false)
	f.setTargets(virtual, []netip.Addr{later})
	expect(former, true)
	expect(later, false)
}
