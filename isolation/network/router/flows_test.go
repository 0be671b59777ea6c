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
			s := &search{staleFlows: stale, contacted: addressSet{}}
			s.MatchConntrackFlow(&netlink.ConntrackFlow{Forward: netlink.IPTuple{SrcIP: routerOf(far).AsSlice()}, Reverse: netlink.IPTuple{SrcIP: near.AsSlice()}})
			f.addContacts(s.contacted, true)
		}
	}
	for _, remove := range []func(netip.Addr){
		func(member netip.Addr) { f.setRemoved(member, true) },
		func(target netip.Addr) { f.restrict(destination{address: virtual}, nil, target) },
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
	f.restrict(destination{address: virtual}, nil)
	expect("unknown former targets", true)
	f.evict(virtual, []netip.Addr{far})
	expect("a new primary", true)
}

func TestSearchSparesLaterTargets(t *testing.T) {
	f, service := newFlows(), destination{address: netip.MustParseAddr("10.111.192.1")}
	former, later := netip.MustParseAddr("10.108.1.2"), netip.MustParseAddr("10.108.2.2")
	f.restrict(service, nil)
	f.clean()
	f.spare(service, []netip.Addr{later})
	stale := f.take()
	for target, want := range map[netip.Addr]bool{former: true, later: false} {
		flow := &netlink.ConntrackFlow{}
		flow.Forward.DstIP, flow.Reverse.SrcIP = service.address.AsSlice(), target.AsSlice()
		if ends := stale.remaining.excludes(flow); ends != want {
			t.Errorf("the search ends the flow to %s: %v", target, ends)
		}
	}
}
