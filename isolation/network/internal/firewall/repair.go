package firewall

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/network/internal/resolvconf"
	"github.com/troupe-project/troupe/isolation/process"
)

// repairDelay is the time between a change of the host's network and the repair. It combines the changes of a reload.
const repairDelay = 200 * time.Millisecond

// watch starts the repairs after changes of nftables, of routing rules and of the addresses and settings of interfaces. They last as long as the process.
var watch = sync.OnceValue(func() error {
	changed := make(chan struct{}, 1)
	notify := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	for protocol, groups := range map[int]uint32{
		unix.NETLINK_NETFILTER: 1 << (unix.NFNLGRP_NFTABLES - 1),
		unix.NETLINK_ROUTE:     1<<(unix.RTNLGRP_IPV4_NETCONF-1) | unix.RTMGRP_IPV4_RULE | unix.RTMGRP_IPV4_IFADDR,
	} {
		socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, protocol)
		if err == nil {
			err = unix.Bind(socket, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups})
		}
		if err != nil {
			return fmt.Errorf("subscribe to changes of the host's firewall: %w", err)
		}
		go func() {
			events := os.NewFile(uintptr(socket), "netlink")
			for ignored := make([]byte, 1); ; notify() {
				if _, err := events.Read(ignored); err != nil && !errors.Is(err, unix.ENOBUFS) { // ENOBUFS stands for many events.
					return
				}
			}
		}()
	}
	go func() {
		for range changed {
			time.Sleep(repairDelay)
			unlock := lock()
			if len(containers) > 0 {
				if err := repair(); err != nil {
					warn(err, "failed to restore the firewall rules of containers; retrying")
					time.AfterFunc(time.Second, notify)
				}
			}
			notifySubscribers()
			unlock()
		}
	}()
	return nil
})

// repair makes the kernel's state match the containers. It writes only differences, since each write causes another
// repair.
func repair() error {
	h, err := readHost()
	if err != nil {
		return err
	}
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return err
	}
	defer conn.CloseLasting()
	if rejects, err := rejectsIncoming(conn); err == nil {
		hasFirewall = rejects
	}
	updateRelays()
	warn(writeRoutingRules(h.subnets), "failed to change the routing rules; a VPN may get the packets for containers")
	if !h.hasContainers {
		return removeAll(conn, h)
	}
	restored, err := writeTable(conn, h)
	if err != nil {
		return fmt.Errorf("write the nftables table %s: %w", table.Name, err)
	}
	warn(writeExceptions(conn, exceptions(h.nameServer)),
		"the host's firewall may block containers; allow forwarding from and to the interfaces "+prefix+"* in its configuration")
	redirectFlows(restored)
	return setForwarding(slices.Concat(h.uplinks, slices.Collect(maps.Keys(containers))), "1") // only now that the table restricts it
}

// removeAll undoes all changes of the host.
func removeAll(conn *nftables.Conn, h host) error {
	if _, err := conn.ListTableOfFamily(table.Name, table.Family); err == nil {
		if err := setForwarding(h.uplinks, "0"); err != nil {
			return err
		}
		conn.DelTable(table)
		if err := conn.Flush(); err != nil {
			return fmt.Errorf("remove the nftables table %s: %w", table.Name, err)
		}
	}
	warn(writeExceptions(conn, nil), "failed to remove the rules for containers from the host's firewall")
	return nil
}

// host is the state of the host that determines the rules.
type host struct {
	hasContainers bool
	// routed contains the addresses of the containers of all agents.
	routed map[netip.Addr]bool
	// subnets are those of the bridge and of the network "troupe" that contain containers.
	subnets []netip.Prefix
	// uplinks are the other interfaces, unless the host is a router. They must forward packets, but only to containers.
	// ip_forward stays 0, so it still shows that the host isn't a router after a restart of the agent.
	uplinks []string
	// nameServer is the result of resolvconf.LocalServer.
	nameServer netip.Addr
}

func readHost() (host, error) {
	h := host{routed: map[netip.Addr]bool{}, nameServer: resolvconf.LocalServer(resolvconf.Read(resolvconf.File))}
	interfaces, err := net.Interfaces()
	if err != nil {
		return h, err
	}
	isContainer, isRouter := map[int]bool{}, hasSetting("ip_forward", "1")
	for _, i := range interfaces {
		if strings.HasPrefix(i.Name, prefix) {
			h.hasContainers, isContainer[i.Index] = true, true
		} else if !isRouter && i.Flags&net.FlagLoopback == 0 {
			h.uplinks = append(h.uplinks, i.Name)
		}
	}
	routes, err := Routes()
	for _, route := range routes {
		if isContainer[route.LinkIndex] && route.Dst != nil {
			to := prefixOf(route.Dst)
			if h.routed[to.Addr()] = true; !slices.Contains(h.subnets, subnetOf(to)) {
				h.subnets = append(h.subnets, subnetOf(to))
			}
		}
	}
	return h, err
}

// Routes returns the main routing table.
func Routes() ([]netlink.Route, error) {
	for {
		routes, err := netlink.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{Table: unix.RT_TABLE_MAIN}, netlink.RT_FILTER_TABLE)
		if err == nil {
			return routes, nil
		}
		if !errors.Is(err, nl.ErrDumpInterrupted) {
			return nil, fmt.Errorf("list routes: %w", err)
		}
	}
}

// writeTable creates what is missing in the table, in one transaction. It returns the containers whose ports it has added.
func writeTable(conn *nftables.Conn, h host) (restored []Container, err error) {
	for _, set := range sets {
		if _, missing := conn.GetSetByName(table, set.Name); missing != nil {
			conn.AddTable(table)
			if err := conn.AddSet(set, nil); err != nil {
				return nil, err
			}
		}
	}
	current := map[*nftables.Set]elements{}
	for _, set := range sets {
		current[set] = readElements(conn, set)
	}
	wanted := wantedElements(h, current)
	for _, set := range sets {
		if err := errors.Join(
			inPieces(conn.SetDeleteElements, set, current[set].without(wanted[set])),
			inPieces(conn.SetAddElements, set, wanted[set].without(current[set])),
		); err != nil {
			return nil, err
		}
	}
	for _, c := range chains(h.nameServer) {
		rules, _ := conn.GetRules(table, c.Chain) // none if the chain is missing
		if !slices.EqualFunc(rules, c.rules, func(a *nftables.Rule, b rule) bool { return bytes.Equal(a.UserData, b.userData()) }) {
			conn.FlushChain(conn.AddChain(c.Chain))
			for _, r := range c.rules {
				conn.AddRule(r.in(c.Chain))
			}
		}
	}
	for _, c := range containers {
		if lacksPorts(c, current) {
			restored = append(restored, c)
		}
	}
	return restored, conn.Flush()
}

// wantedElements returns the contents of all sets: the entries of existing containers, also of other agents, and those of
// the own containers. If two containers have the same port, the first one keeps it.
func wantedElements(h host, current map[*nftables.Set]elements) map[*nftables.Set]elements {
	wanted := map[*nftables.Set]elements{portMap: {}, outerMap: {}, limitedMap: {}, addressSet: {}, uplinkSet: {}}
	others := maps.Clone(h.routed)
	for _, c := range containers {
		if delete(others, c.Address); h.routed[c.Address] {
			maps.Copy(wanted[addressSet], addressElement(c))
		}
	}
	for _, set := range portMaps {
		ownPorts := map[[2]string]bool{}
		for _, c := range containers {
			for key, target := range portElements(c, set) {
				if h.routed[c.Address] {
					wanted[set][key], ownPorts[[2]string{key, target}] = target, true
				}
			}
		}
		for key, target := range current[set] {
			if others[addressIn(target)] || ownPorts[[2]string{key, target}] {
				wanted[set][key] = target
			}
		}
	}
	for key := range current[addressSet] {
		if h.routed[addressIn(key)] {
			wanted[addressSet][key] = ""
		}
	}
	for _, name := range h.uplinks {
		wanted[uplinkSet][name+strings.Repeat("\x00", unix.IFNAMSIZ-len(name))] = ""
	}
	return wanted
}

// addressIn returns the address at the beginning of a key or value.
func addressIn(data string) netip.Addr { return netip.AddrFrom4([4]byte([]byte(data))) }

// elements maps the keys of a set to their values, which are empty unless it is a map.
type elements map[string]string

// readElements returns the contents of a set; none if it is missing.
func readElements(conn *nftables.Conn, set *nftables.Set) elements {
	found, _ := conn.GetSetElements(set)
	all := elements{}
	for _, element := range found {
		all[string(element.Key)] = string(element.Val)
	}
	return all
}

func (e elements) without(other elements) (rest []nftables.SetElement) {
	for key, value := range e {
		if otherValue, exists := other[key]; !exists || otherValue != value {
			rest = append(rest, nftables.SetElement{Key: []byte(key), Val: []byte(value)})
		}
	}
	return rest
}

// inPieces adds or deletes elements in messages that stay below the 64 KB of a netlink attribute.
func inPieces(change func(*nftables.Set, []nftables.SetElement) error, set *nftables.Set, all []nftables.SetElement) error {
	for piece := range slices.Chunk(all, 1000) {
		if err := change(set, piece); err != nil {
			return err
		}
	}
	return nil
}

// lasting is the connection of withConnection, or nil.
var lasting *nftables.Conn

// withConnection calls use with a connection that stays open. Closing one after any deletion in the namespace waits for an
// RCU grace period, about 10 ms.
func withConnection(use func(*nftables.Conn) error) (err error) {
	if lasting == nil {
		if lasting, err = nftables.New(nftables.AsLasting()); err != nil {
			return err
		}
	}
	if err = use(lasting); err != nil { // The connection can have unsent messages, or unread responses.
		lasting.CloseLasting()
		lasting = nil
	}
	return err
}

// changeElements replaces the entries of one container, without reading the state of the host. The zero Container has none.
// It fails if a new port leads to another container, or if the table is incomplete.
func changeElements(from, to Container) error {
	return withConnection(func(conn *nftables.Conn) error {
		for _, set := range slices.Concat(portMaps, []*nftables.Set{addressSet}) {
			before, after := elementsOf(from, set), elementsOf(to, set)
			removed := before.without(after)
			if len(removed) > 0 { // A repair may have removed an entry, and a port may lead to another container.
				current, err := conn.GetSetElements(set)
				if err != nil {
					return err
				}
				removed = slices.DeleteFunc(removed, func(e nftables.SetElement) bool {
					return !slices.ContainsFunc(current, func(c nftables.SetElement) bool { return bytes.Equal(c.Key, e.Key) && bytes.Equal(c.Val, e.Val) })
				})
			}
			if err := errors.Join(inPieces(conn.SetDeleteElements, set, removed), inPieces(conn.SetAddElements, set, after.without(before))); err != nil {
				return err
			}
		}
		return conn.Flush()
	})
}

// elementsOf returns the entries of a container in addressSet or one of portMaps.
func elementsOf(c Container, set *nftables.Set) elements {
	if set == addressSet && c.Address.IsValid() {
		return addressElement(c)
	}
	return portElements(c, set)
}

// lacksPorts reports whether an entry of a container is missing in portMaps.
func lacksPorts(c Container, contents map[*nftables.Set]elements) bool {
	return slices.ContainsFunc(portMaps, func(set *nftables.Set) bool { return len(portElements(c, set).without(contents[set])) > 0 })
}

// IsPublished reports whether a port leads to a container of any agent of this host, on any address.
func IsPublished(port uint16, protocol string) bool {
	conn, err := nftables.New()
	if err != nil {
		return false
	}
	for _, set := range portMaps {
		for key, target := range readElements(conn, set) {
			if !strings.HasSuffix(key, portKey(port, protocol)) {
				continue
			}
			if h, _ := readHost(); h.routed[addressIn(target)] {
				return true
			}
		}
	}
	return false
}

func setForwarding(interfaces []string, value string) error {
	for _, name := range interfaces {
		if err := Set("conf/"+name+"/forwarding", value); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

const settings = "/proc/sys/net/ipv4/"

func hasSetting(name, value string) bool {
	current, err := process.ReadFile(settings + name)
	return err == nil && string(current) == value+"\n"
}

// Set changes a setting of IPv4 unless it has the value already.
func Set(name, value string) error {
	if hasSetting(name, value) {
		return nil
	}
	return SetNew(name, value)
}

// SetNew is like Set for a new interface or namespace, whose value is not worth reading first.
func SetNew(name, value string) error {
	file, err := syscall.Open(settings+name, syscall.O_WRONLY|syscall.O_CLOEXEC, 0)
	if err == nil {
		_, err = syscall.Write(file, []byte(value))
		syscall.Close(file)
	}
	if err != nil {
		return &os.PathError{Op: "write", Path: settings + name, Err: err}
	}
	return nil
}
