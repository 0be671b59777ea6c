// Package natroute lets a host behind 1:1 NAT reach its own public address, if the router doesn't send such packets back.
// One local route does this for all programs and containers of the host:
//
//	if !natroute.IsLocal(public) {
//		err = natroute.Add(public)
//	}
//
// The route is on no interface, so the host doesn't use the address for other connections. It lasts until the next boot.
package natroute

import (
	"errors"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// protocol identifies the routes of Troupe. No routing daemon has this number.
const protocol = 116

// IsLocal reports whether packets to an address stay on this host. It sends none.
func IsLocal(address net.IP) bool {
	routes, _ := netlink.RouteGet(address) // An address without a route is not local.
	return address.IsLoopback() || len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL
}

// Add makes an address local. It needs root.
func Add(address net.IP) error {
	const loopback = 1
	return netlink.RouteReplace(&netlink.Route{
		Dst: netlink.NewIPNet(address), LinkIndex: loopback, Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_LOCAL, Scope: netlink.SCOPE_HOST, Protocol: protocol,
	})
}

// RemoveAll undoes all calls of Add.
func RemoveAll() error {
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Table: unix.RT_TABLE_LOCAL, Protocol: protocol}, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
	for _, route := range routes {
		err = errors.Join(err, netlink.RouteDel(&route))
	}
	return err
}
