package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

const (
	// The host is checked every idleInterval. While a router runs, it is also checked after changes of its routes, but at
	// most every hostInterval. A kernel that lacks features is checked again after retryInterval.
	hostInterval  = 3 * time.Second
	idleInterval  = 30 * time.Second
	retryInterval = time.Minute
	// maxRoutes limits the report of a host with a full routing table.
	maxRoutes = 1000
)

// watchHost keeps the host's part of the report up to date, until the router is closed.
func (r *Router) watchHost() {
	unavailable, checked := missingFeature(), time.Now()
	changed := make(chan struct{})
	unwatched := r.inHost(func() error { return watchRoutes(r.ctx, changed) })
	for {
		if unavailable != "" && time.Since(checked) > retryInterval {
			unavailable, checked = missingFeature(), time.Now()
		}
		report := &routing.RouterReport{
			Unavailable: cmp.Or(r.options.Unavailable, unavailable), Cni: r.options.HasCNI != nil && r.options.HasCNI(),
			Endpoint: r.options.Endpoint.String(), PublicKey: r.publicKey,
		}
		err := r.inHost(func() (err error) {
			report.Routes, err = foreignRoutes()
			return err
		})
		r.mu.Lock()
		if err != nil { // The routes changed while they were read.
			report.Routes = r.host.GetRoutes()
		}
		r.host = report
		r.report()
		idle, cancel := context.WithTimeout(r.ctx, idleInterval)
		wasNeeded := r.isNeeded()
		r.await(idle, r.isNeeded)
		r.mu.Unlock()
		if r.pause(hostInterval) && wasNeeded && unwatched == nil && err == nil {
			select {
			case <-changed:
			case <-idle.Done():
			}
		}
		if cancel(); r.ctx.Err() != nil {
			return
		}
	}
}

// report sends the report to the agent if it has changed. The first one asks for the table.
func (r *Router) report() {
	if r.host == nil {
		return
	}
	report := proto.CloneOf(r.host)
	if r.ofProcess != nil {
		proto.Merge(report, r.ofProcess)
	}
	if r.reported == nil || !proto.Equal(report, r.reported) {
		r.notify(&local.RouterChanged{Report: report, NeedsTable: r.reported == nil})
		r.reported = report
	}
}

// foreignRoutes returns the destinations in all routing tables, except default routes and those of routers and the bridge.
func foreignRoutes() (routes []string, err error) {
	isOwn := map[int]bool{}
	err = netlink.RouteListFilteredIter(netlink.FAMILY_V4, &netlink.Route{Table: unix.RT_TABLE_UNSPEC}, netlink.RT_FILTER_TABLE, func(route netlink.Route) bool {
		if route.Type != unix.RTN_UNICAST || prefixOf(route.Dst).Bits() < 8 {
			return true
		}
		own, known := isOwn[route.LinkIndex]
		if !known {
			link, err := netlink.LinkByIndex(route.LinkIndex)
			own = err != nil && route.LinkIndex != 0 || err == nil && firewall.IsLink(link.Attrs().Name)
			isOwn[route.LinkIndex] = own
		}
		if !own {
			routes = append(routes, prefixOf(route.Dst).String())
		}
		return len(routes) < maxRoutes
	})
	slices.Sort(routes)
	return slices.Compact(routes), err
}

// missingFeature tries the features of the kernel in a temporary namespace. It returns "" if a router can run.
func missingFeature() string {
	err := host.RunInThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("the agent can't create network namespaces: %w", err)
		}
		if err := netlink.LinkAdd(&netlink.Veth{LinkAttrs: linkAttributes("a", 0), PeerName: "b"}); err != nil {
			return fmt.Errorf("its kernel lacks the module veth: %w", err)
		}
		f, some := newFilter(func(do func() error) error { return do() }), netip.MustParseAddr("10.0.0.1")
		defer f.close()
		f.setTargets(some, []netip.Addr{some})
		if err := f.write(layout{netip.PrefixFrom(some, 14).Masked(), netip.PrefixFrom(some, 24).Masked(), some, some, some}); err != nil {
			return fmt.Errorf("its kernel lacks nftables with the modules nft_nat, nft_masq, nft_ct, nft_numgen and nft_reject_ipv4: %w", err)
		}
		if netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: linkAttributes(tunnelName, 0)}) == nil {
			return nil
		}
		device, err := os.OpenFile("/dev/net/tun", os.O_RDWR, 0)
		if err != nil {
			return errors.New("it has neither the kernel module wireguard nor the device /dev/net/tun")
		}
		return device.Close()
	})
	if err != nil {
		first, _, _ := strings.Cut(err.Error(), "\n") // nftables reports each failed message of a transaction.
		return first
	}
	return ""
}
