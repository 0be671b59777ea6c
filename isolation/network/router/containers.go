package router

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/network/internal/firewall"
	"github.com/troupe-project/troupe/messages/local"
)

// dockerNameServer is where Docker serves DNS. The configurations of many images name it, such as those for nginx.
var dockerNameServer = netip.AddrFrom4([4]byte{127, 0, 0, 11})

// containers is the wanted state of the interfaces and published ports of containers.
type containers struct {
	attachments []*local.Attachment
	ports       []firewall.Port // of the host, each leading to the same port of the uplink
	// written means that the interfaces exist, except those with errors, and published that the host has the ports.
	written, published bool
	errors             map[string]string // by ID
}

// disconnected contains the indexes of the interfaces that containers have left. They are down, and the kernel deletes them
// with the namespaces of their containers, many at once. A request to delete one would wait about 20 ms for RCU callbacks.
type disconnected struct{ recent, overdue map[int]bool }

func (k *kernel) setAttachments(attachments []*local.Attachment) {
	isInternal := map[netip.Addr]bool{}
	var ports []firewall.Port
	published := map[destination]netip.AddrPort{}
	for _, a := range attachments {
		address, ok := parseAddress(a.Address)
		if !ok {
			continue
		}
		isInternal[address] = a.Internal
		for _, port := range a.Ports { // The latest container gets a port: the task that had it before has ended.
			published[destination{protocol: protocols[port.Protocol], port: uint16(port.Host)}] = netip.AddrPortFrom(address, uint16(port.Container))
			on, _ := netip.ParseAddr(port.Address)
			ports = append(ports, firewall.Port{
				Host: uint16(port.Host), Container: uint16(port.Host), Protocol: port.Protocol, Address: on,
				Private: port.Private, Protected: port.Protected,
			})
		}
	}
	for _, port := range k.filter.setContainers(isInternal, published) {
		port.address = k.uplink.address
		k.flows.restrict(port)
	}
	k.containers = containers{attachments: attachments, ports: ports, published: k.containers.published && slices.Equal(ports, k.containers.ports)}
}

// attachmentErrors returns the reasons why containers have no interface or ports, by their IDs.
func (k *kernel) attachmentErrors() map[string]string {
	if k.containers.written && k.containers.published {
		return k.containers.errors
	}
	all := map[string]string{}
	for _, a := range k.containers.attachments {
		all[a.Id] = "the router isn't ready: " + cmp.Or(k.problem, "its host has no addresses")
	}
	return all
}

func (k *kernel) writeContainers() error {
	if !k.containers.written {
		if err := k.space.do(k.writeInterfaces); err != nil {
			return fmt.Errorf("change the interfaces of containers: %w", err)
		}
		k.containers.written = true
	}
	if !k.containers.published {
		if err := firewall.Update(firewall.Container{ID: k.Dir, Interface: uplinkName, Address: k.uplink.address, Ports: k.containers.ports}); err != nil {
			return fmt.Errorf("publish ports on the host: %w", err)
		}
		k.containers.published = true
	}
	return nil
}

// memberInterface is the router's end of a container's interface. It is complete when it is up and has its address as alias.
type memberInterface struct {
	index int
	isUp  bool
	alias string
}

func (m memberInterface) link() netlink.Link {
	return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: m.index}}
}

// interfaceList contains the interfaces of containers by name. Reading them from the kernel costs as much as creating one,
// so a series of changes shares the list for listLifetime.
type interfaceList struct {
	byName map[string]memberInterface
	read   time.Time
}

const listLifetime = time.Second

// refresh reads the list if it is too old. It runs in the namespace.
func (l *interfaceList) refresh() error {
	if time.Since(l.read) < listLifetime {
		return nil
	}
	links, err := memberLinks()
	if err != nil {
		return err
	}
	*l = interfaceList{byName: map[string]memberInterface{}, read: time.Now()}
	for _, link := range links {
		a := link.Attrs()
		l.byName[a.Name] = memberInterface{a.Index, a.Flags&net.FlagUp != 0, a.Alias}
	}
	return nil
}

// writeInterfaces runs in the namespace.
func (k *kernel) writeInterfaces() error {
	if err := k.interfaces.refresh(); err != nil {
		return err
	}
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE) // Otherwise, each request opens a socket.
	if err != nil {
		return err
	}
	defer handle.Close()
	k.containers.errors = map[string]string{}
	missing, isAttached := map[string]*local.Attachment{}, map[string]bool{}
	for _, a := range k.containers.attachments {
		name := memberLink(a.Id)
		isAttached[name] = true
		if address, _ := parseAddress(a.Address); k.block.Contains(address) {
			missing[name] = a
		} else {
			k.containers.errors[a.Id] = fmt.Sprintf("the address %s is not in the block %s of this host", a.Address, k.block)
		}
	}
	for name, existing := range k.interfaces.byName {
		var err error
		switch a := missing[name]; {
		case a != nil && existing.isUp && existing.alias == a.Address:
			delete(missing, name)
		case isAttached[name]: // The interface is incomplete or outdated.
			err = handle.LinkDel(existing.link())
			delete(k.interfaces.byName, name)
		case existing.isUp:
			err = handle.LinkSetDown(existing.link())
			k.interfaces.byName[name] = memberInterface{index: existing.index}
			fallthrough
		default:
			k.disconnected.recent[existing.index] = true
		}
		if err != nil && !errors.Is(err, unix.ENODEV) {
			k.interfaces.read = time.Time{}
			return err
		}
	}
	for name, a := range missing {
		if err := k.connect(handle, name, a); err != nil {
			k.interfaces.read = time.Time{} // The interface may exist.
			k.containers.errors[a.Id] = fmt.Sprintf("create the interface %s: %v", a.Interface, err)
		}
	}
	return nil
}

// deleteDisconnected deletes the interfaces that were already disconnected at its previous call, in the background. They
// still exist if another program keeps the namespace of their container. The kernel doesn't reuse their indexes.
func (k *kernel) deleteDisconnected() {
	overdue := k.disconnected.overdue
	if len(overdue)+len(k.disconnected.recent) == 0 {
		return
	}
	k.disconnected = disconnected{recent: map[int]bool{}, overdue: k.disconnected.recent}
	go k.space.do(func() error {
		for index := range overdue {
			netlink.LinkDel(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}}) // After an error, the next change finds it again.
		}
		return nil
	})
}

func memberLink(id string) string {
	return fmt.Sprintf("%s%x", memberPrefix, sha256.Sum256([]byte(id)))[:unix.IFNAMSIZ-1]
}

func memberLinks() ([]netlink.Link, error) {
	links, err := netlink.LinkList()
	for errors.Is(err, netlink.ErrDumpInterrupted) { // A container has just exited.
		links, err = netlink.LinkList()
	}
	return slices.DeleteFunc(links, func(link netlink.Link) bool { return !strings.HasPrefix(link.Attrs().Name, memberPrefix) }), err
}

// hasContainers reports whether an interface is left. The kernel removes it with the namespace of its container.
func (k *kernel) hasContainers() bool {
	var links []netlink.Link
	err := k.space.do(func() (err error) {
		links, err = memberLinks()
		return err
	})
	return err != nil || len(links) > 0
}

// connect creates the pair of interfaces for a container. It runs in the namespace.
func (k *kernel) connect(handle *netlink.Handle, name string, a *local.Attachment) error {
	space, err := os.Open(a.Namespace)
	if err != nil {
		return err
	}
	defer space.Close()
	address, gateway := netip.MustParseAddr(a.Address), k.layout().gateway
	link := &netlink.Veth{LinkAttrs: linkAttributes(name, k.uplink.mtu), PeerName: a.Interface, PeerNamespace: netlink.NsFd(space.Fd())}
	link.NumTxQueues, link.NumRxQueues = 1, 1 // as on the bridge
	if err := handle.LinkAdd(link); err != nil {
		return err
	}
	err = cmp.Or(
		firewall.SetNew("conf/"+name+"/route_localnet", "1"), // for dockerNameServer
		handle.AddrAdd(link, &netlink.Addr{IPNet: single(gateway)}),
		handle.LinkSetUp(link),
		host.RunInNetwork(a.Namespace, func() error { return k.setUpContainer(a.Interface, address, gateway) }),
	)
	if err != nil {
		return err
	}
	// The route comes last, because clients may already be trying the port of a replaced container.
	err = cmp.Or(
		firewall.AwaitActive(handle, link.Index),
		handle.RouteReplace(&netlink.Route{LinkIndex: link.Index, Dst: single(address), Scope: netlink.SCOPE_LINK}),
	)
	if err != nil {
		return err
	}
	k.interfaces.byName[name] = memberInterface{link.Index, true, a.Address}
	return handle.LinkSetAlias(link, a.Address)
}

// setUpContainer configures the interface in a container. Only the route to the network has the MTU of the tunnel, so
// other traffic isn't slowed down.
func (k *kernel) setUpContainer(name string, address, gateway netip.Addr) error {
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer handle.Close()
	link, err := handle.LinkByName(name)
	if err != nil {
		return err
	}
	// The network has no IPv6, whose autoconfiguration would only send packets. The kernel may lack it.
	host.WriteFile("/proc/sys/net/ipv6/conf/"+name+"/disable_ipv6", []byte("1"), 0)
	via := func(to *net.IPNet, table, mtu int) error {
		return handle.RouteAdd(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: to, Gw: gateway.AsSlice(), Src: address.AsSlice(), Table: table, MTU: mtu})
	}
	err = cmp.Or(
		firewall.SetNew("ip_unprivileged_port_start", "0"), // as on the bridge
		firewall.SetNew("conf/"+name+"/route_localnet", "1"),
		handle.AddrAdd(link, &netlink.Addr{IPNet: single(address)}),
		handle.LinkSetUp(link),
		handle.RouteAdd(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: single(gateway), Scope: netlink.SCOPE_LINK}),
		via(ipNet(k.network), unix.RT_TABLE_MAIN, k.mtu),
		via(single(dockerNameServer), unix.RT_TABLE_LOCAL, 0),
	)
	if err != nil {
		return err
	}
	if err := via(nil, unix.RT_TABLE_MAIN, 0); !errors.Is(err, unix.EEXIST) { // Otherwise, another network has the default route.
		return err
	}
	return nil
}
