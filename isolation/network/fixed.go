package network

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/messages/routing"
)

// A container on the network "troupe" can have fixed addresses, at which its neighbors reach it: the containers of this
// agent with an address in the same subnet of the same group. Each address is on a bridge inside the container, with a
// pair of interfaces to the bridge of each neighbor. Nothing exists outside the containers, so groups can use the same
// subnet, and nothing has to be removed or recovered.

// fixedFile is the name of the file that lists the fixed interfaces of a container.
const fixedFile = "addresses.json"

type fixedInterface struct {
	routing.FixedAddress
	Name string
}

// neighbor is the fixed interface of another container.
type neighbor struct {
	fixedInterface
	folder string
}

// addFixedAddresses creates the fixed interfaces of a container, after those of its attachments.
func (i *cni) addFixedAddresses(folder string, attachments []attachment) error {
	at := slices.IndexFunc(attachments, func(a attachment) bool { return a.usesOnly(routerPlugin) })
	if at < 0 {
		return nil
	}
	info := attachments[at].info()
	addresses, err := routing.FixedAddresses(routing.Label(info, routing.AddressesLabel), info.GetGroups())
	if err != nil || len(addresses) == 0 {
		return err
	}
	i.fixing.Lock() // Otherwise, two new containers could miss each other.
	defer i.fixing.Unlock()
	var created []fixedInterface
	for n, address := range addresses {
		own, neighbors := fixedInterface{address, fmt.Sprint("eth", len(attachments)+n)}, i.neighbors(address)
		isTaken := func(address netip.Addr) bool {
			return slices.ContainsFunc(neighbors, func(other neighbor) bool { return other.Address.Addr() == address })
		}
		if routing.Label(info, routing.ServiceLabel) == "" { // A one-off command must not take the address of its app.
			own.Address = netip.PrefixFrom(highestFree(own.Address, func(a netip.Addr) bool { return a == address.Address.Addr() || isTaken(a) }), own.Address.Bits())
		}
		if !address.Address.Contains(own.Address.Addr()) || isTaken(own.Address.Addr()) {
			return fmt.Errorf("another container in %s has the address %s", address.Group, address.Address.Addr())
		}
		if err := own.create(folder, neighbors); err != nil {
			return fmt.Errorf("create an interface with the address %s: %w", own.Address, err)
		}
		created = append(created, own)
	}
	return host.WriteJSON(filepath.Join(folder, fixedFile), created)
}

func (i *cni) neighbors(of routing.FixedAddress) (found []neighbor) {
	for _, folder := range i.runningWith(fixedFile) {
		var interfaces []fixedInterface
		host.ReadJSON(filepath.Join(folder, fixedFile), &interfaces) // It fails if the container has just ended.
		for _, one := range interfaces {
			if one.Reaches(of) {
				found = append(found, neighbor{one, folder})
			}
		}
	}
	return found
}

// highestFree returns the highest address for a host in a subnet that is not taken.
func highestFree(subnet netip.Prefix, isTaken func(netip.Addr) bool) netip.Addr {
	address := broadcastOf(subnet).Prev()
	for isTaken(address) {
		address = address.Prev()
	}
	return address
}

func broadcastOf(subnet netip.Prefix) netip.Addr {
	broadcast := subnet.Addr().As4()
	binary.BigEndian.PutUint32(broadcast[:], binary.BigEndian.Uint32(broadcast[:])|^uint32(0)>>subnet.Bits())
	return netip.AddrFrom4(broadcast)
}

// create creates the interface in the container of a folder, and connects it.
func (f fixedInterface) create(folder string, neighbors []neighbor) error {
	return host.RunInNetwork(filepath.Join(folder, networkNamespace), func() error {
		// The hardware address follows from the address, so the caches of neighbors are valid for the next instance.
		address := f.Address.Addr().AsSlice()
		bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: f.Name, TxQLen: -1, HardwareAddr: append([]byte{0x02, 0x42}, address...)}}
		if err := netlink.LinkAdd(bridge); err != nil {
			return err
		}
		err := cmp.Or(netlink.AddrAdd(bridge, &netlink.Addr{IPNet: &net.IPNet{IP: address, Mask: net.CIDRMask(f.Address.Bits(), 32)}}), netlink.LinkSetUp(bridge))
		for _, other := range neighbors {
			if failure := f.connect(folder, other); isNamespace(filepath.Join(other.folder, networkNamespace)) { // Otherwise, it has just ended.
				err = cmp.Or(err, failure)
			}
		}
		return err
	})
}

// connect creates the pair of interfaces to a neighbor. It runs in the namespace of the container.
func (f fixedInterface) connect(folder string, other neighbor) error {
	space, err := os.Open(filepath.Join(other.folder, networkNamespace))
	if err != nil {
		return err
	}
	defer space.Close()
	name := ("peer" + hash(folder+other.folder+f.Name))[:unix.IFNAMSIZ-1]
	if err := netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: name, TxQLen: -1}, PeerName: name, PeerNamespace: netlink.NsFd(space.Fd())}); err != nil {
		return err
	}
	return cmp.Or(addPort(f.Name, name), host.RunInNetwork(space.Name(), func() error { return addPort(other.Name, name) }))
}

// addPort adds an interface to a bridge. Isolated ports don't forward to each other, which would make loops.
func addPort(bridgeName, name string) error {
	bridge, err := netlink.LinkByName(bridgeName)
	if err != nil {
		return err
	}
	port, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	if err := cmp.Or(netlink.LinkSetMaster(port, bridge), netlink.LinkSetIsolated(port, true)); err != nil {
		return err
	}
	return netlink.LinkSetUp(port)
}
