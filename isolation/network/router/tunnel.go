package router

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/troupe-project/troupe/messages/routing"
)

const (
	// maxMTU fits into the packets of nearly all networks, including VPNs and those of clouds.
	maxMTU = 1280
	// overhead is the size of the headers of WireGuard, UDP and IPv6.
	overhead = 80
	// sessionLifetime is how long a peer uses a session.
	sessionLifetime = device.RejectAfterTime
	// maxGreetings is the number of peers above which handshakes wait for the first packet, unless they must replace sessions. With the
	// first service of a cluster, all routers start at once, and would make a handshake for each pair of hosts.
	maxGreetings = 8
)

// tunnelMTU returns the MTU of a tunnel that uses an address of the host.
func tunnelMTU(endpoint netip.Addr) int {
	addresses, _ := netlink.AddrList(nil, netlink.FAMILY_ALL)
	for _, address := range addresses {
		if prefixOf(address.IPNet).Addr() != endpoint {
			continue
		}
		if link, err := netlink.LinkByIndex(address.LinkIndex); err == nil {
			return min(maxMTU, link.Attrs().MTU-overhead)
		}
	}
	return maxMTU
}

// tunnel is the WireGuard interface. It is in the router's namespace, and its UDP socket in that of the host. It exists
// from the first peer, so a cluster with one host opens no port.
type tunnel struct {
	space     namespace
	keyFile   string
	port, mtu int
	// greet starts the handshake with the router of a new peer.
	greet func(own, other netip.Addr)
	// noSessions means that no peer can have a session with this host yet.
	noSessions bool

	wanted map[wgtypes.Key]peer
	// device is nil until it is needed. It has the peers in written, and the route for the layout.
	device  wireGuard
	written map[wgtypes.Key]peer
	routed  layout
	// isCurrent means that the wanted peers are written.
	isCurrent bool
}

type peer struct {
	endpoint netip.AddrPort
	blocks   []netip.Prefix
}

// wireGuard is the kernel's implementation or wireguard-go.
type wireGuard interface {
	configure(wgtypes.Config) error
	close()
}

// setPeers makes a peer of each host, except the one with the own block.
func (t *tunnel) setPeers(hosts []*routing.Host, ownBlock string) {
	t.wanted, t.isCurrent = map[wgtypes.Key]peer{}, false
	for _, host := range hosts {
		block, _ := netip.ParsePrefix(host.Block)
		endpoint, _ := netip.ParseAddrPort(host.Endpoint) // Without one, the peer can still connect to this host.
		if key, err := wgtypes.NewKey(host.PublicKey); err == nil && block.Addr().Is4() && host.Block != ownBlock {
			t.wanted[key] = peer{endpoint, append(t.wanted[key].blocks, block)}
		}
	}
}

// write changes the peers that differ, so that the sessions of the others continue.
func (t *tunnel) write(l layout) error {
	if t.isCurrent && (t.device == nil || t.routed == l) {
		return nil
	}
	if t.device == nil && len(t.wanted) == 0 && t.space.do(hasTunnel) != nil {
		t.isCurrent = true
		return nil
	}
	err := t.open()
	if err == nil {
		err = t.writeRoute(l)
	}
	if err == nil {
		err = t.writePeers(l)
	}
	if t.isCurrent = err == nil; err == nil {
		return nil
	}
	if t.device != nil {
		t.device.close()
		t.device, t.routed = nil, layout{}
	}
	if errors.Is(err, unix.EADDRINUSE) {
		return fmt.Errorf("UDP port %d is in use; choose another one with the agent's flag --network_port", t.port)
	}
	return fmt.Errorf("configure the tunnel: %w", err)
}

func hasTunnel() error {
	_, err := netlink.LinkByName(tunnelName)
	return err
}

func (t *tunnel) open() error {
	if t.device != nil {
		return nil
	}
	key, err := readKey(t.keyFile)
	if err != nil {
		return err
	}
	t.written = map[wgtypes.Key]peer{}
	attributes := linkAttributes(tunnelName, t.mtu)
	attributes.Namespace = netlink.NsFd(t.space.file.Fd())
	// Only a device of the kernel outlasts a process. Its socket stays in the namespace that has created it.
	if t.space.do(hasTunnel) == nil || netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: attributes}) == nil {
		err = t.space.do(t.openKernelDevice)
	} else {
		err = t.openUserspaceDevice()
	}
	if err != nil {
		return err
	}
	return t.device.configure(wgtypes.Config{PrivateKey: &key, ListenPort: &t.port})
}

func (t *tunnel) writeRoute(l layout) error {
	if t.routed == l {
		return nil
	}
	t.routed = l
	return t.space.do(func() error {
		link, err := netlink.LinkByName(tunnelName)
		if err != nil {
			return err
		}
		return cmp.Or(netlink.LinkSetMTU(link, t.mtu), netlink.LinkSetUp(link),
			netlink.RouteReplace(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: ipNet(l.network), Src: l.gateway.AsSlice(), Scope: netlink.SCOPE_LINK}))
	})
}

func (t *tunnel) writePeers(l layout) error {
	var change wgtypes.Config
	var added []netip.Addr
	for key := range t.written {
		if _, remains := t.wanted[key]; !remains {
			change.Peers = append(change.Peers, wgtypes.PeerConfig{PublicKey: key, Remove: true})
		}
	}
	for key, p := range t.wanted {
		if former := t.written[key]; former.endpoint == p.endpoint && slices.Equal(former.blocks, p.blocks) {
			continue
		}
		config := wgtypes.PeerConfig{PublicKey: key, ReplaceAllowedIPs: true}
		if p.endpoint.IsValid() {
			config.Endpoint = net.UDPAddrFromAddrPort(p.endpoint)
		}
		for _, block := range p.blocks {
			config.AllowedIPs = append(config.AllowedIPs, *ipNet(block))
		}
		change.Peers, added = append(change.Peers, config), append(added, routing.RouterAddress(p.blocks[0]))
	}
	if err := t.device.configure(change); err != nil {
		return err
	}
	if t.noSessions && len(added) > maxGreetings {
		added = nil
	}
	t.written, t.noSessions = t.wanted, false
	for _, other := range added {
		t.greet(l.gateway, other)
	}
	return nil
}

type kernelDevice struct{ client *wgctrl.Client }

// openKernelDevice runs in the namespace. It adopts the peers of a previous process.
func (t *tunnel) openKernelDevice() error {
	client, err := wgctrl.New()
	if err != nil {
		return err
	}
	t.device = kernelDevice{client}
	existing, err := client.Device(tunnelName)
	if err != nil {
		return err
	}
	for _, p := range existing.Peers {
		var found peer
		if p.Endpoint != nil {
			found.endpoint = netip.AddrPortFrom(p.Endpoint.AddrPort().Addr().Unmap(), p.Endpoint.AddrPort().Port())
		}
		for _, block := range p.AllowedIPs {
			found.blocks = append(found.blocks, prefixOf(&block))
		}
		t.written[p.PublicKey] = found
	}
	return nil
}

func (d kernelDevice) configure(config wgtypes.Config) error {
	return d.client.ConfigureDevice(tunnelName, config)
}

func (d kernelDevice) close() { d.client.Close() }

type userspaceDevice struct{ device *device.Device }

// fixedMTU keeps wireguard-go from looking for the interface in the namespace of the host.
type fixedMTU struct {
	tun.Device
	mtu int
}

func (f fixedMTU) MTU() (int, error) { return f.mtu, nil }

func (t *tunnel) openUserspaceDevice() error {
	var created tun.Device
	err := t.space.do(func() (err error) {
		created, err = tun.CreateTUN(tunnelName, t.mtu)
		return err
	})
	if err == nil {
		t.device = userspaceDevice{device.NewDevice(fixedMTU{created, t.mtu}, conn.NewDefaultBind(), device.NewLogger(device.LogLevelSilent, ""))}
	}
	return err
}

// configure uses the text protocol of wireguard-go (https://www.wireguard.com/xplatform/).
func (d userspaceDevice) configure(config wgtypes.Config) error {
	var text strings.Builder
	if config.PrivateKey != nil {
		fmt.Fprintf(&text, "private_key=%x\nlisten_port=%d\n", config.PrivateKey[:], *config.ListenPort)
	}
	for _, p := range config.Peers {
		fmt.Fprintf(&text, "public_key=%x\n", p.PublicKey[:])
		if p.Remove {
			text.WriteString("remove=true\n")
			continue
		}
		if p.Endpoint != nil {
			fmt.Fprintf(&text, "endpoint=%s\n", p.Endpoint)
		}
		text.WriteString("replace_allowed_ips=true\n")
		for _, block := range p.AllowedIPs {
			fmt.Fprintf(&text, "allowed_ip=%s\n", &block)
		}
	}
	if err := d.device.IpcSet(text.String()); err != nil {
		return err
	}
	return d.device.Up()
}

func (d userspaceDevice) close() { d.device.Close() }
