package firewall

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Policy is the packet filter in the network namespace of one container. There it sees the addresses that the container and
// its clients use, on every kind of network, and neither a reload of the host's firewall nor the end of the agent removes it.
// It checks only the first packet of a connection, so established ones continue. The zero value allows everything.
type Policy struct {
	// Confined limits outgoing connections to IPv4 and to source ports above 1023, and enables the next four fields.
	// Their first match decides.
	Confined bool
	// OpenPorts are allowed.
	OpenPorts []netip.AddrPort
	// ClosedPorts are refused.
	ClosedPorts []PortRange
	// Neighbors are allowed.
	Neighbors []netip.Addr
	// ClosedSubnets are refused.
	ClosedSubnets []netip.Prefix

	// PrivatePorts are ports of the container that accept connections only from Clients and ClientSubnets.
	PrivatePorts  []Port
	Clients       []netip.Addr
	ClientSubnets []netip.Prefix

	// Overlay is the range of the network "troupe", whose router checks the groups. It is invalid on other networks.
	Overlay netip.Prefix
}

// PortRange is a range of ports at some addresses.
type PortRange struct {
	First, Last uint16
	// Addresses is empty for all addresses.
	Addresses []netip.Addr
}

// IsEmpty reports whether the policy allows everything.
func (p Policy) IsEmpty() bool { return !p.Confined && len(p.PrivatePorts) == 0 }

// policyInterface connects a container to its host. Its other interfaces lead only to containers of its own groups.
const policyInterface = "eth0\x00"

// Write sets the policy of a network namespace in one transaction. isNew means that the namespace has none yet, which
// saves the kernel's wait after a deletion.
func (p Policy) Write(namespace int, isNew bool) error {
	conn, err := nftables.New(nftables.WithNetNSFd(namespace), nftables.WithSockOptions(enlargeForPolicy))
	if err != nil {
		return err
	}
	w := &policyWriter{conn: conn, table: &nftables.Table{Family: nftables.TableFamilyINet, Name: prefix}}
	if !isNew {
		conn.DelTable(conn.AddTable(w.table)) // The addition ensures that there is one to delete.
	}
	if !p.IsEmpty() {
		conn.AddTable(w.table)
	}
	if p.Confined {
		w.addOutput(p)
		w.addSourcePorts()
	}
	if len(p.PrivatePorts) > 0 {
		w.addInput(p)
	}
	if w.err != nil {
		return w.err
	}
	return conn.Flush()
}

func enlargeForPolicy(conn *netlink.Conn) error {
	const size = 16 << 20 // for the addresses of a large cluster; the kernel allocates only what is used
	return errors.Join(conn.SetWriteBuffer(size), conn.SetReadBuffer(size))
}

// policyWriter adds the parts of a policy to a transaction.
type policyWriter struct {
	conn  *nftables.Conn
	table *nftables.Table
	err   error
}

var (
	acceptPacket = part{&expr.Verdict{Kind: expr.VerdictAccept}}
	dropPacket   = part{&expr.Verdict{Kind: expr.VerdictDrop}}
)

// addRefusal adds the chain that refuses a connection, and returns the verdict that leads there.
func (w *policyWriter) addRefusal() part {
	w.addChain(&nftables.Chain{Name: "refuse"},
		newRule("TCP", hasProtocol(expr.CmpOpEq, unix.IPPROTO_TCP), part{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}),
		newRule("other protocols", dropPacket)) // The sender gets EPERM.
	return part{&expr.Verdict{Kind: expr.VerdictGoto, Chain: "refuse"}}
}

func (w *policyWriter) addOutput(p Policy) {
	refuse := w.addRefusal()
	rules := append(laterPackets(expr.MetaKeyOIFNAME), newRule("IPv6", hasFamily(unix.NFPROTO_IPV6), refuse))
	if p.Overlay.IsValid() {
		rules = append(rules, newRule("the router checks its network", inSubnet(destination, p.Overlay), acceptPacket))
	}
	rules = append(rules, w.destinationRules(p, refuse)...)
	w.addChain(&nftables.Chain{Name: "output", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookOutput, Priority: nftables.ChainPriorityFilter}, rules...)
}

// destinationRules returns the rules for the ports and subnets of a confined policy.
func (w *policyWriter) destinationRules(p Policy, refuse part) (rules []rule) {
	rules = append(rules, newRule("ports of the own groups, and fixed ports", w.toPorts("open_ports", p.OpenPorts), acceptPacket))
	for n, closed := range p.ClosedPorts {
		var toHosts part
		if len(closed.Addresses) > 0 {
			toHosts = w.inSet(destination, fmt.Sprint("agents_", n), closed.Addresses)
		}
		rules = append(rules, newRule("other ports of tasks", toHosts, hasProtocol(expr.CmpOpNeq, unix.IPPROTO_ICMP),
			portInRange(destinationPort, closed.First, closed.Last), refuse))
	}
	rules = append(rules, newRule("the host, and containers of the own groups", w.inSet(destination, "neighbors", p.Neighbors), acceptPacket))
	for _, subnet := range p.ClosedSubnets {
		rules = append(rules, newRule("other containers", inSubnet(destination, subnet), refuse))
	}
	return rules
}

// addSourcePorts replaces source ports below 1024, which NFS servers take as proof of root. The host's masquerading never
// turns a higher port into such a one.
func (w *policyWriter) addSourcePorts() {
	const firstEphemeral, lastEphemeral = 32768, 60999
	replace := part{
		&expr.Immediate{Register: first, Data: binary.BigEndian.AppendUint16(nil, firstEphemeral)},
		&expr.Immediate{Register: second, Data: binary.BigEndian.AppendUint16(nil, lastEphemeral)},
		&expr.NAT{Type: expr.NATTypeSourceNAT, Family: unix.NFPROTO_IPV4, RegProtoMin: first, RegProtoMax: second, Specified: true},
	}
	isPrivileged := append(onInterface(expr.MetaKeyOIFNAME, expr.CmpOpEq), portInRange(sourcePort, 0, 1023)...)
	w.addChain(&nftables.Chain{Name: "postrouting", Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityNATSource},
		// The connections that a running container has accepted before its first policy look new, too.
		newRule("TCP from privileged ports", opensTCP(expr.CmpOpEq), isPrivileged, replace),
		newRule("UDP from privileged ports", hasProtocol(expr.CmpOpEq, unix.IPPROTO_UDP), isPrivileged, replace))
}

func (w *policyWriter) addInput(p Policy) {
	rules := append(laterPackets(expr.MetaKeyIIFNAME), newRule("hosts of the cluster", w.inSet(source, "clients", p.Clients), acceptPacket))
	if p.Overlay.IsValid() {
		rules = append(rules, newRule("the router checks its network", inSubnet(source, p.Overlay), acceptPacket))
	}
	for _, subnet := range p.ClientSubnets {
		rules = append(rules, newRule("containers of this host", inSubnet(source, subnet), acceptPacket))
	}
	for _, port := range p.PrivatePorts {
		rules = append(rules, newRule("private port", toPort(protocols[port.Protocol], port.Container), dropPacket))
	}
	w.addChain(&nftables.Chain{Name: "input", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter}, rules...)
}

// laterPackets returns the rules that accept all packets except those that open a connection on policyInterface.
func laterPackets(direction expr.MetaKey) []rule {
	return []rule{
		newRule("other interfaces", onInterface(direction, expr.CmpOpNeq), acceptPacket),
		newRule("established TCP connections", opensTCP(expr.CmpOpNeq), acceptPacket),
		newRule("other established flows", hasProtocol(expr.CmpOpNeq, unix.IPPROTO_TCP), connectionBits(expr.CtKeySTATE, established, some), acceptPacket),
		newRule("neighbor discovery", hasProtocol(expr.CmpOpEq, unix.IPPROTO_ICMPV6), acceptPacket),
	}
}

func (w *policyWriter) addChain(chain *nftables.Chain, rules ...rule) {
	chain.Table = w.table
	w.conn.AddChain(chain)
	for _, r := range rules {
		w.conn.AddRule(r.in(chain))
	}
}

// addSet adds a set, and returns the expression that looks up the key in the registers.
func (w *policyWriter) addSet(name string, kind nftables.SetDatatype, keys elements) *expr.Lookup {
	set := &nftables.Set{Table: w.table, Name: name, KeyType: kind}
	w.err = errors.Join(w.err, w.conn.AddSet(set, nil), inPieces(w.conn.SetAddElements, set, keys.without(nil)))
	return &expr.Lookup{SourceRegister: first, SetName: name, SetID: set.ID}
}

// inSet matches packets whose source or destination is one of the addresses.
func (w *policyWriter) inSet(offset uint32, name string, addresses []netip.Addr) part {
	keys := elements{}
	for _, one := range addresses {
		keys[string(one.AsSlice())] = ""
	}
	return append(loadAddress(offset), w.addSet(name, nftables.TypeIPAddr, keys))
}

// toPorts matches packets with one of the destinations.
func (w *policyWriter) toPorts(name string, destinations []netip.AddrPort) part {
	keys := elements{}
	for _, one := range destinations {
		keys[string(one.Addr().AsSlice())+padded(one.Port())] = ""
	}
	return append(loadAddress(destination), &expr.Payload{DestRegister: second, Base: expr.PayloadBaseTransportHeader, Offset: destinationPort, Len: 2},
		w.addSet(name, nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeInetService), keys))
}

// Offsets in the headers of TCP and UDP.
const sourcePort, destinationPort, tcpFlags = 0, 2, 13

// Bits in tcpFlags.
const tcpSYN, tcpRST, tcpACK = 0x02, 0x04, 0x10

func portInRange(offset uint32, from, to uint16) part {
	return part{
		&expr.Payload{DestRegister: first, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2},
		&expr.Cmp{Op: expr.CmpOpGte, Register: first, Data: binary.BigEndian.AppendUint16(nil, from)},
		&expr.Cmp{Op: expr.CmpOpLte, Register: first, Data: binary.BigEndian.AppendUint16(nil, to)},
	}
}

// opensTCP matches the packets of TCP that have SYN without ACK, or all its other ones.
func opensTCP(operator expr.CmpOp) part {
	return append(hasProtocol(expr.CmpOpEq, unix.IPPROTO_TCP), &expr.Payload{DestRegister: first, Base: expr.PayloadBaseTransportHeader, Offset: tcpFlags, Len: 1},
		masked([]byte{tcpSYN | tcpACK}), &expr.Cmp{Op: operator, Register: first, Data: []byte{tcpSYN}})
}

// loadAddress matches IPv4, and loads the source or destination into the first register.
func loadAddress(offset uint32) part {
	return append(hasFamily(unix.NFPROTO_IPV4), &expr.Payload{DestRegister: first, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 4})
}

func inSubnet(offset uint32, subnet netip.Prefix) part {
	return append(loadAddress(offset), masked(net.CIDRMask(subnet.Bits(), 32)), &expr.Cmp{Op: expr.CmpOpEq, Register: first, Data: subnet.Masked().Addr().AsSlice()})
}

func masked(bits []byte) *expr.Bitwise {
	return &expr.Bitwise{SourceRegister: first, DestRegister: first, Len: uint32(len(bits)), Mask: bits, Xor: make([]byte, len(bits))}
}

func onInterface(direction expr.MetaKey, operator expr.CmpOp) part {
	return hasMeta(direction, operator, []byte(policyInterface)...)
}

func hasProtocol(operator expr.CmpOp, protocol byte) part {
	return hasMeta(expr.MetaKeyL4PROTO, operator, protocol)
}

func hasFamily(family byte) part { return hasMeta(expr.MetaKeyNFPROTO, expr.CmpOpEq, family) }

func hasMeta(key expr.MetaKey, operator expr.CmpOp, value ...byte) part {
	return part{&expr.Meta{Key: key, Register: first}, &expr.Cmp{Op: operator, Register: first, Data: value}}
}
