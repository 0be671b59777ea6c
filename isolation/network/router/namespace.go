package router

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/internal/bridge"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
)

// Names of the interfaces in the namespace.
const (
	uplinkName   = "uplink"
	tunnelName   = "tunnel.troupe" // It must not exist on the host, where the kernel's device is created.
	memberPrefix = "member"
)

// namespace is the network namespace of a router.
type namespace struct{ file *os.File }

// namespaceSettings replace those that a namespace inherits from the host. The reverse path filter drops forged sources:
// the interface of a member has a route only to its address.
var namespaceSettings = map[string]string{
	"forwarding": "1", "rp_filter": "1", "send_redirects": "0", "accept_redirects": "0", "accept_source_route": "0", "accept_local": "0",
	"route_localnet": "0", "proxy_arp": "0", "arp_filter": "0", "arp_ignore": "0", "arp_announce": "2",
}

// openNamespace opens the namespace in a directory, which it creates if necessary.
func openNamespace(dir string) (namespace, error) {
	if !isNamespace(dir + namespaceFile) {
		if err := createNamespace(dir + namespaceFile); err != nil {
			return namespace{}, err
		}
	}
	file, err := os.Open(dir + namespaceFile)
	return namespace{file}, err
}

func createNamespace(file string) error {
	return host.RunInThread(func() error {
		if err := cmp.Or(os.WriteFile(file, nil, 0o600), unix.Unshare(unix.CLONE_NEWNET)); err != nil {
			return err
		}
		os.WriteFile("/proc/sys/net/ipv6/conf/default/disable_ipv6", []byte("1"), 0) // The kernel may lack IPv6.
		for name, value := range namespaceSettings {
			if err := cmp.Or(firewall.Set("conf/all/"+name, value), firewall.Set("conf/default/"+name, value)); err != nil {
				return err
			}
		}
		if err := netlink.LinkSetUp(&netlink.Device{LinkAttrs: linkAttributes("lo", 0)}); err != nil {
			return err
		}
		return unix.Mount("/proc/thread-self/ns/net", file, "", unix.MS_BIND, "")
	})
}

// removeNamespace removes the namespace and the directory of a router whose process has ended, or is about to end.
func removeNamespace(dir string) error {
	// Containers can have a copy of the mount, which keeps the namespace and the port of its tunnel.
	host.RunInNetwork(dir+namespaceFile, func() error { return netlink.LinkDel(&netlink.Device{LinkAttrs: linkAttributes(tunnelName, 0)}) })
	err := bridge.Disconnect(dir, uplinkName)
	unix.Unmount(dir+namespaceFile, unix.MNT_DETACH) // It fails after a reboot, when nothing is mounted.
	return errors.Join(err, os.RemoveAll(dir))
}

func isNamespace(file string) bool {
	var status unix.Statfs_t
	return unix.Statfs(file, &status) == nil && status.Type == unix.NSFS_MAGIC
}

func (n namespace) path() string { return fmt.Sprint("/proc/self/fd/", n.file.Fd()) }

// do calls a function in the namespace. Sockets that it opens remain there.
func (n namespace) do(do func() error) error { return host.RunInNetwork(n.path(), do) }

// setGateway makes an address the only one of the router in the network.
func (n namespace) setGateway(gateway netip.Addr) error {
	return n.do(func() error {
		// Otherwise a late packet counts as invalid and is not translated, which can reset its connection.
		os.WriteFile("/proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal", []byte("1"), 0)
		loopback := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1, Name: "lo"}}
		addresses, err := netlink.AddrList(loopback, netlink.FAMILY_V4)
		for _, address := range addresses {
			if former := prefixOf(address.IPNet).Addr(); !former.IsLoopback() && former != gateway {
				err = errors.Join(err, netlink.AddrDel(loopback, &address))
			}
		}
		return errors.Join(err, netlink.AddrReplace(loopback, &netlink.Addr{IPNet: single(gateway)}))
	})
}

// uplink is the connection of the namespace to the built-in bridge, in which the router's directory is the container's ID.
type uplink struct {
	address, gateway netip.Addr
	// index is that of the interface on the host.
	index, mtu int
}

// openUplink finds the uplink, or creates it if any part is missing.
func openUplink(space namespace, dir string) (uplink, error) {
	if found, err := findUplink(space, dir); err == nil {
		return found, nil
	}
	if _, _, err := bridge.Connect(bridge.Container{ID: dir, Interface: uplinkName, Namespace: space.path()}); err != nil {
		return uplink{}, err
	}
	return findUplink(space, dir)
}

func findUplink(space namespace, dir string) (found uplink, err error) {
	outer, err := netlink.LinkByName(firewall.Link(dir, uplinkName))
	if err != nil {
		return found, err
	}
	found.index, found.mtu = outer.Attrs().Index, outer.Attrs().MTU
	err = space.do(func() error {
		routes, err := netlink.RouteGet(net.IPv4(192, 0, 2, 1)) // any address outside the network; nothing is sent
		if err == nil {
			found.address, _ = netip.AddrFromSlice(routes[0].Src.To4())
			found.gateway, _ = netip.AddrFromSlice(routes[0].Gw.To4())
		}
		return err
	})
	if err != nil {
		return found, err
	}
	routes, err := found.routes()
	if err == nil && !slices.ContainsFunc(routes, func(route netlink.Route) bool { return prefixOf(route.Dst).Addr() == found.address }) {
		err = errors.New("the host has no route to the router")
	}
	return found, err
}

func (u uplink) routes() ([]netlink.Route, error) {
	for {
		routes, err := netlink.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{LinkIndex: u.index}, netlink.RT_FILTER_OIF)
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			return routes, err
		}
	}
}

// setRoutes replaces the routes of the host through the router.
func (u uplink) setRoutes(network, block netip.Prefix, mtu int) error {
	routes, err := u.routes()
	for _, route := range routes {
		if to := prefixOf(route.Dst); route.Gw != nil && (to != network && to != block || route.MTU != mtu) {
			err = errors.Join(err, netlink.RouteDel(&route))
		}
	}
	return errors.Join(err, u.addRoutes(network, block, mtu))
}

// addRoutes adds the missing routes with which the host reaches the network. If it has several routers, each gets the
// packets for its block, and the oldest one all others.
func (u uplink) addRoutes(network, block netip.Prefix, mtu int) error {
	for _, to := range []netip.Prefix{network, block} {
		err := netlink.RouteAdd(&netlink.Route{
			LinkIndex: u.index, Dst: ipNet(to), Gw: u.address.AsSlice(), Src: u.gateway.AsSlice(), MTU: mtu, Priority: 1000 + u.index,
		})
		if err != nil && !errors.Is(err, unix.EEXIST) {
			return err
		}
	}
	return nil
}

func linkAttributes(name string, mtu int) netlink.LinkAttrs {
	attributes := netlink.NewLinkAttrs()
	attributes.Name, attributes.MTU = name, mtu
	return attributes
}

func ipNet(prefix netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: prefix.Addr().AsSlice(), Mask: net.CIDRMask(prefix.Bits(), 32)}
}

func single(address netip.Addr) *net.IPNet { return ipNet(netip.PrefixFrom(address, 32)) }

// prefixOf converts an IPv4 network. nil stands for the default route.
func prefixOf(network *net.IPNet) netip.Prefix {
	if network == nil {
		return netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	}
	address, _ := netip.AddrFromSlice(network.IP)
	bits, _ := network.Mask.Size()
	return netip.PrefixFrom(address.Unmap(), bits)
}
