package firewall

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/routing"
)

// The rules are the same for any number of containers, so the cost of a packet doesn't grow with them.
var (
	table = &nftables.Table{Family: nftables.TableFamilyIPv4, Name: prefix}
	// portMap maps the protocol and port of the host to the address and port of a container.
	portMap = &nftables.Set{Table: table, Name: "ports", IsMap: true,
		KeyType:  nftables.MustConcatSetType(nftables.TypeInetProto, nftables.TypeInetService),
		DataType: nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeInetService)}
	// outerMap is like portMap for the ports with the address routing.ExceptLoopback.
	outerMap = &nftables.Set{Table: table, Name: "outer_ports", IsMap: true, KeyType: portMap.KeyType, DataType: portMap.DataType}
	// limitedMap is like portMap for the ports with another Address, which is the first part of the key.
	limitedMap = &nftables.Set{Table: table, Name: "limited_ports", IsMap: true,
		KeyType:  nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeInetProto, nftables.TypeInetService),
		DataType: nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeInetService)}
	// addressSet contains the address of each container twice, so that it can also match a packet to its own sender.
	addressSet = &nftables.Set{Table: table, Name: "containers", KeyType: nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeIPAddr)}
	// uplinkSet contains host.uplinks.
	uplinkSet = &nftables.Set{Table: table, Name: "uplinks", KeyType: nftables.TypeIFName, KeyByteOrder: binaryutil.NativeEndian}
	sets      = []*nftables.Set{portMap, outerMap, limitedMap, addressSet, uplinkSet}
	portMaps  = sets[:3]
)

var protocols = map[string]byte{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP}

// portElements returns the entries of a container in one of portMaps. Each part of a key or value has four bytes.
func portElements(c Container, set *nftables.Set) elements {
	all := elements{}
	for _, port := range c.Ports {
		into, key := portMap, portKey(port.Host, port.Protocol)
		if port.Address == routing.ExceptLoopback {
			into = outerMap
		} else if port.Address.IsValid() {
			into, key = limitedMap, string(port.Address.AsSlice())+key
		}
		if into == set {
			all[key] = string(c.Address.AsSlice()) + padded(port.Container)
		}
	}
	return all
}

func portKey(port uint16, protocol string) string {
	return string([]byte{protocols[protocol], 0, 0, 0}) + padded(port)
}

func padded(port uint16) string { return string(binary.BigEndian.AppendUint32(nil, uint32(port)<<16)) }

func addressElement(c Container) elements {
	return elements{string(slices.Repeat(c.Address.AsSlice(), 2)): ""}
}

// rule is identified by its comment: a repair replaces rules with another one.
type rule struct {
	comment string
	parts   []part
}

type part = []expr.Any

func newRule(comment string, parts ...part) rule { return rule{comment, parts} }

func (r rule) userData() []byte { return userdata.AppendString(nil, userdata.TypeComment, r.comment) }

func (r rule) in(chain *nftables.Chain) *nftables.Rule {
	return &nftables.Rule{Table: chain.Table, Chain: chain, UserData: r.userData(), Exprs: slices.Concat(r.parts...)}
}

type chain struct {
	*nftables.Chain
	rules []rule
}

// chains returns the contents of the table. If nameServer is valid, containers reach it at the host's address.
func chains(nameServer netip.Addr) []chain {
	notToLoopback := part{
		&expr.Payload{DestRegister: first, Base: expr.PayloadBaseNetworkHeader, Offset: destination, Len: 1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: first, Data: []byte{127}},
	}
	published := newRule("published ports", toThisHost(), translate(portMap, first, second))
	exceptLoopback := newRule("ports on the addresses outside loopback", notToLoopback, toThisHost(), translate(outerMap, first, second))
	limited := append(part{&expr.Payload{DestRegister: first, Base: expr.PayloadBaseNetworkHeader, Offset: destination, Len: 4}}, translate(limitedMap, second, third)...)
	outgoing := []rule{published, exceptLoopback, newRule("ports on one address", limited)}
	// A neighbor can send packets for 127.0.0.1 to this host.
	incoming, local := []rule{published, exceptLoopback, newRule("ports on one address except loopback", notToLoopback, limited)}, []rule(nil)
	if nameServer.IsValid() {
		comment, server := fmt.Sprint("name server ", nameServer), &expr.Immediate{Register: first, Data: nameServer.AsSlice()}
		for _, subnet := range Subnets {
			for _, protocol := range []byte{unix.IPPROTO_UDP, unix.IPPROTO_TCP} {
				incoming = append(incoming, newRule(comment, fromContainer(), address(destination, subnet.Addr().Next().AsSlice()), toPort(protocol, 53),
					part{server, &expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: first}}))
			}
		}
		// Such servers often answer only clients on the same host.
		local = []rule{newRule(comment, fromContainer(), address(destination, nameServer.AsSlice()),
			part{server, &expr.NAT{Type: expr.NATTypeSourceNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: first}})}
	}
	masquerade, drop, loopback := part{&expr.Masq{}}, part{&expr.Verdict{Kind: expr.VerdictDrop}}, []byte{127}
	const nat, filter = nftables.ChainTypeNAT, nftables.ChainTypeFilter
	newChain := func(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority *nftables.ChainPriority, rules ...rule) chain {
		return chain{&nftables.Chain{Table: table, Name: name, Type: kind, Hooknum: hook, Priority: priority}, rules}
	}
	return []chain{
		newChain("raw", filter, nftables.ChainHookPrerouting, nftables.ChainPriorityRaw,
			newRule("protect services on the loopback interface", fromContainer(), address(destination, loopback), drop)),
		newChain("prerouting", nat, nftables.ChainHookPrerouting, nftables.ChainPriorityNATDest, incoming...),
		newChain("input", nat, nftables.ChainHookInput, nftables.ChainPriorityNATSource, local...),
		newChain("output", nat, nftables.ChainHookOutput, nftables.ChainPriorityNATDest, outgoing...),
		newChain("forward", filter, nftables.ChainHookForward, nftables.ChainPriorityFilter,
			newRule("no routing while net.ipv4.ip_forward is 0", isUplink(expr.MetaKeyIIFNAME), isUplink(expr.MetaKeyOIFNAME), drop),
			// A neighbor can add a route to the addresses of containers.
			newRule("other machines reach only published ports", toContainer(), link(expr.MetaKeyIIFNAME, expr.CmpOpNeq),
				connectionBits(expr.CtKeySTATE, established, none), connectionBits(expr.CtKeySTATUS, translatedDestination, none), drop)),
		newChain("postrouting", nat, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource,
			newRule("from containers to other hosts", isContainer(source, source), link(expr.MetaKeyOIFNAME, expr.CmpOpNeq), masquerade),
			newRule("from containers to their own ports", isContainer(source, destination), masquerade),
			newRule("from the loopback interface to containers", address(source, loopback), toContainer(), masquerade)),
		newChain("checked", filter, nftables.ChainHookPostrouting, nftables.ChainPriorityLast,
			newRule("the interfaces of containers drop packets without this mark", toContainer(), part{
				&expr.Immediate{Register: first, Data: binaryutil.NativeEndian.PutUint32(checkedMark)},
				&expr.Meta{Key: expr.MetaKeyMARK, Register: first, SourceRegister: true},
			})),
	}
}

// Three adjacent registers of four bytes. The first one also begins the register of 16 bytes with the number 1.
const first, second, third = 1, unix.NFT_REG32_01, unix.NFT_REG32_02

// Offsets in the header of IPv4.
const source, destination = 12, 16

// translate changes the destination as in one of portMaps. The key begins in the first register, and ends with the
// protocol and the port.
func translate(set *nftables.Set, protocolRegister, portRegister uint32) part {
	return part{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: protocolRegister},
		&expr.Payload{DestRegister: portRegister, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Lookup{SourceRegister: first, DestRegister: first, IsDestRegSet: true, SetName: set.Name},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: first, RegProtoMin: second},
	}
}

// address matches the beginning of the source or destination.
func address(offset uint32, begin []byte) part {
	return part{
		&expr.Payload{DestRegister: first, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(len(begin))},
		&expr.Cmp{Op: expr.CmpOpEq, Register: first, Data: begin},
	}
}

// isContainer matches packets with the address of the same container at both offsets.
func isContainer(a, b uint32) part {
	return part{
		&expr.Payload{DestRegister: first, Base: expr.PayloadBaseNetworkHeader, Offset: a, Len: 4},
		&expr.Payload{DestRegister: second, Base: expr.PayloadBaseNetworkHeader, Offset: b, Len: 4},
		&expr.Lookup{SourceRegister: first, SetName: addressSet.Name},
	}
}

func link(key expr.MetaKey, operator expr.CmpOp) part {
	return part{&expr.Meta{Key: key, Register: first}, &expr.Cmp{Op: operator, Register: first, Data: []byte(prefix)}}
}

func fromContainer() part { return link(expr.MetaKeyIIFNAME, expr.CmpOpEq) }
func toContainer() part   { return link(expr.MetaKeyOIFNAME, expr.CmpOpEq) }

func isUplink(key expr.MetaKey) part {
	return part{&expr.Meta{Key: key, Register: first}, &expr.Lookup{SourceRegister: first, SetName: uplinkSet.Name}}
}

const (
	// established contains the states of packets that belong to a known connection.
	established = expr.CtStateBitESTABLISHED | expr.CtStateBitRELATED
	// translatedDestination is IPS_DST_NAT in the status of a connection.
	translatedDestination = 1 << 5
	// none and some are the comparisons of connectionBits.
	none, some = expr.CmpOpEq, expr.CmpOpNeq
)

// connectionBits matches the packets of connections that have none or some of these bits in their state or status.
func connectionBits(key expr.CtKey, bits uint32, comparison expr.CmpOp) part {
	return part{
		&expr.Ct{Key: key, Register: first}, masked(binaryutil.NativeEndian.PutUint32(bits)),
		&expr.Cmp{Op: comparison, Register: first, Data: make([]byte, 4)},
	}
}

// toThisHost matches packets to any address of the host.
func toThisHost() part {
	return part{
		&expr.Fib{Register: first, ResultADDRTYPE: true, FlagDADDR: true},
		&expr.Cmp{Op: expr.CmpOpEq, Register: first, Data: binary.NativeEndian.AppendUint32(nil, unix.RTN_LOCAL)},
	}
}

func toPort(protocol byte, port uint16) part {
	return part{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: first}, &expr.Cmp{Op: expr.CmpOpEq, Register: first, Data: []byte{protocol}},
		&expr.Payload{DestRegister: first, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Cmp{Op: expr.CmpOpEq, Register: first, Data: binary.BigEndian.AppendUint16(nil, port)},
	}
}
