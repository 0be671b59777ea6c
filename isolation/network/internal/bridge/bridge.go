// Package bridge connects containers to the host without CNI plugins. It replaces Docker's network bridge: containers
// reach each other and the networks of the host, and ports of the host lead into containers.
//
//	result, err := bridge.Connect(bridge.Container{ID: "c1", Namespace: "/run/…/ns", Interface: "eth0", Ports: ports})
//	...
//	err = bridge.Disconnect("c1", "eth0")
//
// Every container has a pair of interfaces and one route on the host. Their names depend only on the container, so that
// Disconnect needs no records. The kernel removes interfaces and routes with the container's namespace. It also
// guarantees unique addresses, because a second route to the same one fails. While the process runs, it restores the
// rules for the ports of its containers after a reload of the host's firewall.
package bridge

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
)

// Container describes a container to connect.
type Container struct {
	// ID and Interface identify the connection. Interface is the name in the container.
	ID, Interface string
	// Namespace is the file of the network namespace.
	Namespace string
	Ports     []Port
}

// Port is a port of the host that leads into a container. Protocol is tcp or udp.
type Port struct {
	Host, Container uint16
	Protocol        string
	// Address is that of a routing.HostPort.
	Address netip.Addr
	// Private means that the port is in the task's routing.PrivatePortsLabel.
	Private bool
	// Protected means that the port is in the task's routing.ProtectedPortsLabel.
	Protected bool
}

// Connect connects a container and returns its address and the one of the host. After an error, call Disconnect.
func Connect(c Container) (address, gateway netip.Addr, err error) {
	link := firewall.Link(c.ID, c.Interface)
	if err := removeLink(link); err != nil { // An earlier container with this ID.
		return address, gateway, err
	}
	routes, err := firewall.Routes()
	if err != nil {
		return address, gateway, err
	}
	subnet, err := freeSubnet(routes)
	if err != nil {
		return address, gateway, err
	}
	gateway = subnet.Addr().Next()
	handle, err := netlink.NewHandle(syscall.NETLINK_ROUTE) // Otherwise, each request opens a socket.
	if err != nil {
		return address, gateway, err
	}
	defer handle.Close()
	outer, err := addLink(handle, link, c, gateway, defaultMTU(routes))
	if err != nil {
		return address, gateway, fmt.Errorf("create the interface %s: %w", link, err)
	}
	if address, err = addRoute(handle, outer, subnet); err != nil {
		return address, gateway, err
	}
	if err := setUpContainer(c, address, gateway); err != nil {
		return address, gateway, fmt.Errorf("configure the interface %s in the container: %w", c.Interface, err)
	}
	if err := firewall.AwaitActive(handle, outer.Attrs().Index); err != nil {
		return address, gateway, fmt.Errorf("activate the interface %s: %w", link, err)
	}
	connected := firewall.Container{ID: c.ID, Interface: c.Interface, Address: address, IsPrepared: true}
	for _, port := range c.Ports {
		connected.Ports = append(connected.Ports, firewall.Port(port))
	}
	return address, gateway, firewall.Add(connected)
}

// Disconnect removes everything that Connect created, even if that failed or was interrupted.
func Disconnect(id, on string) error {
	return errors.Join(removeLink(firewall.Link(id, on)), firewall.Remove(id, on))
}

// destination returns the addresses to which a route leads.
func destination(route netlink.Route) netip.Prefix {
	if route.Dst == nil {
		return netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	}
	address, _ := netip.AddrFromSlice(route.Dst.IP)
	ones, _ := route.Dst.Mask.Size()
	return netip.PrefixFrom(address.Unmap(), ones)
}

// isDefault reports whether a route is the default one, or a part of it. VPNs override it with 0.0.0.0/1 and 128.0.0.0/1.
func isDefault(route netlink.Route) bool { return destination(route).Bits() < 8 }

// freeSubnet returns the first subnet that overlaps with no network of the host.
func freeSubnet(routes []netlink.Route) (netip.Prefix, error) {
	for _, subnet := range firewall.Subnets {
		if !slices.ContainsFunc(routes, func(route netlink.Route) bool {
			return !isDefault(route) && !destination(route).IsSingleIP() && subnet.Overlaps(destination(route)) // Containers have single addresses.
		}) {
			return subnet, nil
		}
	}
	return netip.Prefix{}, fmt.Errorf("the host uses all subnets for containers, %v; describe another one in --network_cni_config_dir", firewall.Subnets)
}

// defaultMTU returns the lowest MTU of the host's default routes, or 0 for the kernel's default.
func defaultMTU(routes []netlink.Route) (mtu int) {
	for _, route := range routes {
		if !isDefault(route) {
			continue
		}
		if link, err := netlink.LinkByIndex(route.LinkIndex); err == nil && (mtu == 0 || link.Attrs().MTU < mtu) {
			mtu = link.Attrs().MTU
		}
	}
	return mtu
}

// addLink creates a pair of interfaces, and configures the one on the host.
func addLink(handle *netlink.Handle, name string, c Container, gateway netip.Addr, mtu int) (netlink.Link, error) {
	space, err := os.Open(c.Namespace)
	if err != nil {
		return nil, err
	}
	defer space.Close()
	pair := netlink.NewLinkAttrs()
	pair.Name, pair.MTU, pair.HardwareAddr = name, mtu, newHardwareAddress()
	pair.NumTxQueues, pair.NumRxQueues = 1, 1 // Otherwise, the kernel creates one for each CPU, and removes the others again.
	if err := handle.LinkAdd(&netlink.Veth{LinkAttrs: pair, PeerName: c.Interface, PeerNamespace: netlink.NsFd(space.Fd())}); err != nil {
		return nil, err
	}
	for setting, value := range map[string]string{"forwarding": "1", "accept_redirects": "0", "send_redirects": "0", "accept_source_route": "0"} {
		if err := firewall.SetNew("conf/"+name+"/"+setting, value); err != nil {
			return nil, err
		}
	}
	link, err := handle.LinkByName(name)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(firewall.Prepare(name, gateway), handle.AddrAdd(link, &netlink.Addr{IPNet: single(gateway)})); err != nil {
		return nil, err
	}
	return link, handle.LinkSetUp(link)
}

// newHardwareAddress returns a random, locally administered address. udev replaces one that the kernel has chosen, possibly after
// the container has stored it in its ARP cache.
func newHardwareAddress() net.HardwareAddr {
	address := binary.BigEndian.AppendUint64(nil, rand.Uint64())[:6]
	address[0] = 0x02
	return address
}

func single(address netip.Addr) *net.IPNet {
	return &net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(32, 32)}
}

// addRoute chooses a free address of the subnet and adds the route to it.
func addRoute(handle *netlink.Handle, link netlink.Link, subnet netip.Prefix) (netip.Addr, error) {
	hosts := uint32(1)<<(32-subnet.Bits()) - 3 // without the network, the gateway and the broadcast address
	first, base := rand.Uint32N(hosts), subnet.Addr().As4()
	for n := range hosts {
		offset := 2 + (first+n)%hosts
		address := netip.AddrFrom4([4]byte{base[0], base[1], base[2] + byte(offset>>8), base[3] + byte(offset)})
		err := handle.RouteAdd(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: single(address), Scope: netlink.SCOPE_LINK})
		if !errors.Is(err, syscall.EEXIST) {
			return address, err
		}
	}
	return netip.Addr{}, fmt.Errorf("all addresses of %s are in use", subnet)
}

// setUpContainer configures the interface in the container.
func setUpContainer(c Container, address, gateway netip.Addr) error {
	return host.RunInNetwork(c.Namespace, func() error {
		handle, err := netlink.NewHandle(syscall.NETLINK_ROUTE)
		if err != nil {
			return err
		}
		defer handle.Close()
		link, err := handle.LinkByName(c.Interface)
		if err != nil {
			return err
		}
		own := link.Attrs().Index
		err = cmp.Or(
			firewall.SetNew("ip_unprivileged_port_start", "0"), // Programs of other users than root can listen on port 80, as in Docker.
			handle.AddrAdd(link, &netlink.Addr{IPNet: single(address)}),
			handle.LinkSetUp(link),
			handle.RouteAdd(&netlink.Route{LinkIndex: own, Dst: single(gateway), Scope: netlink.SCOPE_LINK}),
		)
		if err != nil {
			return err
		}
		err = handle.RouteAdd(&netlink.Route{LinkIndex: own, Gw: gateway.AsSlice()})
		if errors.Is(err, syscall.EEXIST) { // Another network of the container has the default route.
			return nil
		}
		return err
	})
}
