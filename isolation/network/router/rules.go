package router

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/routing"
)

// A connection takes a constant number of lookups, however many services and members there are.
var (
	table = &nftables.Table{Family: nftables.TableFamilyIPv4, Name: "router"}

	// classMap has the class of each member, and permitSet the pairs of classes that may connect.
	classMap  = newSet(1, "classes", types(nftables.TypeIPAddr), nftables.TypeMark)
	permitSet = newSet(2, "permits", types(nftables.TypeMark, nftables.TypeMark))
	// sizeMap has the number of targets of each virtual address, pickerMap the chain for each number, and targetMap the
	// target for each address and position. refusedSet has the virtual addresses without targets.
	sizeMap    = newSet(3, "sizes", types(nftables.TypeIPAddr), nftables.TypeMark)
	pickerMap  = newSet(4, "pickers", types(nftables.TypeMark), nftables.TypeVerdict)
	targetMap  = newSet(5, "targets", types(nftables.TypeIPAddr, nftables.TypeMark), nftables.TypeIPAddr)
	refusedSet = newSet(6, "refused", types(nftables.TypeIPAddr))
	// containerSet has each address of this host twice, to match a packet to its own sender.
	containerSet = newSet(7, "containers", types(nftables.TypeIPAddr, nftables.TypeIPAddr))
	// portMap has the address and port of a container for each protocol and port of the host.
	portMap = newSet(8, "ports", types(nftables.TypeInetProto, nftables.TypeInetService), nftables.TypeIPAddr, nftables.TypeInetService)
	// internalSet has the addresses of this host that can't open connections to other networks.
	internalSet = newSet(9, "internal", types(nftables.TypeIPAddr))
)

func types(parts ...nftables.SetDatatype) nftables.SetDatatype {
	if len(parts) == 1 {
		return parts[0]
	}
	return nftables.MustConcatSetType(parts...)
}

// newSet returns a map if there are types of values. With an ID, the library doesn't change the set.
func newSet(id uint32, name string, key nftables.SetDatatype, value ...nftables.SetDatatype) *nftables.Set {
	s := &nftables.Set{Table: table, ID: id, Name: name, KeyType: key, IsMap: len(value) > 0}
	if s.IsMap {
		s.DataType = types(value...)
	}
	if key == nftables.TypeMark {
		s.KeyByteOrder = binaryutil.NativeEndian // only for `nft list`
	}
	return s
}

// chains returns the constant chains. Forged sources are dropped before them, by the reverse path filter and by WireGuard.
func chains(l layout) []chain {
	const nat, filter = nftables.ChainTypeNAT, nftables.ChainTypeFilter
	base := func(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority *nftables.ChainPriority, rules ...rule) chain {
		return chain{&nftables.Chain{Table: table, Name: name, Type: kind, Hooknum: hook, Priority: priority}, rules}
	}
	toNetwork, fromHost := inPrefix(destinationField, l.network), is(sourceField, l.host)
	asGateway := part{&expr.Immediate{Register: first, Data: l.gateway.AsSlice()}, &expr.NAT{Type: expr.NATTypeSourceNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: first}}
	noLeak := newRule("never unencrypted", to(uplinkName), toNetwork, drop)
	established := newRule("checked before", state(expr.CtStateBitESTABLISHED|expr.CtStateBitRELATED), accept)
	return []chain{
		{&nftables.Chain{Table: table, Name: "refuse"}, []rule{
			newRule("TCP", protocol(unix.IPPROTO_TCP), part{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}),
			newRule("other protocols", part{&expr.Reject{Type: unix.NFT_REJECT_ICMP_UNREACH, Code: portUnreachable}}),
		}},
		{&nftables.Chain{Table: table, Name: "groups"}, []rule{
			newRule("the client may reach the target",
				part{&expr.Meta{Key: expr.MetaKeyMARK, Register: first}, &expr.Ct{Key: expr.CtKeyMARK, Register: second}}, lookUp(permitSet), accept),
			newRule("it may not", goTo("refuse")),
		}},
		absentChain(),
		sentChain(),
		base("raw", filter, nftables.ChainHookPrerouting, nftables.ChainPriorityRaw,
			newRule("only the host enters through the uplink", from(uplinkName), toNetwork, not(fromHost), drop)),
		base("prerouting", nat, nftables.ChainHookPrerouting, nftables.ChainPriorityNATDest,
			newRule("services", not(from(tunnelName)), load(destinationField, first), lookUp(sizeMap), setMark,
				part{&expr.Meta{Key: expr.MetaKeyMARK, Register: first}}, lookUp(pickerMap)),
			newRule("published ports", from(uplinkName), is(destinationField, l.uplink), part{
				&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: first},
				&expr.Payload{DestRegister: second, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
			}, lookUp(portMap), part{&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: first, RegProtoMin: second}})),
		base("forward", filter, nftables.ChainHookForward, nftables.ChainPriorityFilter,
			newRule("connections of removed members", part{&expr.Ct{Key: expr.CtKeyMARK, Register: first}, equals(binaryutil.NativeEndian.PutUint32(resetMark)...)}, goTo("refuse")),
			newRule("addresses of this host without a container", not(to(memberPrefix)), inPrefix(destinationField, l.block), goTo("absent")),
			newRule("to servers", to(tunnelName), ofClient, part{&expr.Verdict{Kind: expr.VerdictJump, Chain: "sent"}}),
			newRule("most packets", not(to(uplinkName)), state(expr.CtStateBitESTABLISHED|expr.CtStateBitRELATED), accept),
			newRule("not translated", state(expr.CtStateBitINVALID), drop),
			newRule("services without instances", load(destinationField, first), lookUp(refusedSet), goTo("refuse")),
			// Also a packet that has met a change of its service. The client repeats it.
			newRule("unknown services", inPrefix(destinationField, routing.VirtualRange(l.network)), drop),
			noLeak,
			established,
			newRule("internal members", to(uplinkName), load(sourceField, first), lookUp(internalSet), goTo("refuse")),
			newRule("outgoing traffic", from(memberPrefix), to(uplinkName), accept),
			newRule("from this host, and published ports", from(uplinkName), not(to(uplinkName)), accept),
			newRule("no relay", from(tunnelName), not(to(memberPrefix)), drop),
			newRule("clients", from(tunnelName), note(sourceField, asContact)),
			newRule("from other hosts", from(tunnelName), bytesAt(expr.PayloadBaseNetworkHeader, sourceField+3, 1), accept),
			newRule("between members", load(sourceField, first), lookUp(classMap), setMark,
				load(destinationField, first), lookUp(classMap), part{&expr.Ct{Key: expr.CtKeyMARK, Register: first, SourceRegister: true}}, goTo("groups")),
			newRule("unknown members", goTo("absent"))),
		base("input", filter, nftables.ChainHookInput, nftables.ChainPriorityFilter,
			established,
			newRule("probes", protocol(unix.IPPROTO_ICMP), accept),
			newRule("DNS", from(memberPrefix), bytesAt(expr.PayloadBaseTransportHeader, 2, 0, 53), accept),
			newRule("nothing else", drop)),
		base("output", filter, nftables.ChainHookOutput, nftables.ChainPriorityFilter,
			noLeak,
			newRule("probes of ports", to(tunnelName), protocol(unix.IPPROTO_TCP), ofClient, note(destinationField, asServer)),
			// The offset is that of the destination port in the quoted datagram.
			newRule("clients repeat their queries while the process restarts", protocol(unix.IPPROTO_ICMP),
				bytesAt(expr.PayloadBaseTransportHeader, 0, destinationUnreachable), bytesAt(expr.PayloadBaseTransportHeader, 30, 0, 53), drop)),
		base("postrouting", nat, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource,
			newRule("outgoing traffic", to(uplinkName), part{&expr.Masq{}}),
			newRule("from this host", fromHost, asGateway),
			newRule("from members to themselves", load(sourceField, first), load(destinationField, second), lookUp(containerSet), asGateway)),
	}
}

// picker returns the chain that picks one of a number of targets. It is random, because a counter would be shared by
// services: a client that alternates between two of them would always get the same instances.
func picker(size uint32) chain {
	pick := func(comment string, among uint32) rule {
		return newRule(comment, load(destinationField, first), part{&expr.Numgen{Register: second, Modulus: among, Type: unix.NFT_NG_RANDOM}},
			lookUp(targetMap), part{&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: first}})
	}
	return chain{&nftables.Chain{Table: table, Name: fmt.Sprint("pick-", size)}, []rule{pick("any target", size), pick("it was just removed", 1)}}
}

type chain struct {
	*nftables.Chain
	rules []rule
}

func (c chain) add(conn *nftables.Conn) {
	conn.AddChain(c.Chain)
	for _, r := range c.rules {
		conn.AddRule(&nftables.Rule{Table: table, Chain: c.Chain, Exprs: r.expressions, UserData: userdata.AppendString(nil, userdata.TypeComment, r.comment)})
	}
}

type rule struct {
	comment     string
	expressions part
}

type part = []expr.Any

func newRule(comment string, parts ...part) rule { return rule{comment, slices.Concat(parts...)} }

const (
	// Three adjacent registers of four bytes. The first one also begins the register of 16 bytes with the number 1.
	first, second, third = 1, unix.NFT_REG32_01, unix.NFT_REG32_02
	// Offsets in the header of IPv4.
	sourceField, destinationField = 12, 16
	// A type and a code of ICMP.
	destinationUnreachable, portUnreachable = 3, 3
)

var (
	accept  = part{&expr.Verdict{Kind: expr.VerdictAccept}}
	drop    = part{&expr.Verdict{Kind: expr.VerdictDrop}}
	setMark = part{&expr.Meta{Key: expr.MetaKeyMARK, Register: first, SourceRegister: true}}
)

func goTo(chain string) part { return part{&expr.Verdict{Kind: expr.VerdictGoto, Chain: chain}} }

func equals(value ...byte) *expr.Cmp {
	return &expr.Cmp{Op: expr.CmpOpEq, Register: first, Data: value}
}

// not negates a part that consists of a load and a comparison.
func not(p part) part {
	return part{p[0], &expr.Cmp{Op: expr.CmpOpNeq, Register: first, Data: p[1].(*expr.Cmp).Data}}
}

// from and to match the beginning of an interface's name.
func from(name string) part {
	return part{&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: first}, equals([]byte(name)...)}
}

func to(name string) part {
	return part{&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: first}, equals([]byte(name)...)}
}

func protocol(number byte) part {
	return part{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: first}, equals(number)}
}

func load(field, register uint32) part {
	return part{&expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: field, Len: 4}}
}

func bytesAt(header expr.PayloadBase, offset uint32, value ...byte) part {
	return part{&expr.Payload{DestRegister: first, Base: header, Offset: offset, Len: uint32(len(value))}, equals(value...)}
}

func is(field uint32, address netip.Addr) part {
	return bytesAt(expr.PayloadBaseNetworkHeader, field, address.AsSlice()...)
}

func mask(bits []byte) *expr.Bitwise {
	return &expr.Bitwise{SourceRegister: first, DestRegister: first, Len: 4, Mask: bits, Xor: make([]byte, 4)}
}

func inPrefix(field uint32, prefix netip.Prefix) part {
	return append(load(field, first), mask(net.CIDRMask(prefix.Bits(), 32)), equals(prefix.Addr().AsSlice()...))
}

func state(bits uint32) part {
	return part{
		&expr.Ct{Key: expr.CtKeySTATE, Register: first}, mask(binaryutil.NativeEndian.PutUint32(bits)),
		&expr.Cmp{Op: expr.CmpOpNeq, Register: first, Data: make([]byte, 4)},
	}
}

// lookUp matches the key in the registers. The value of a map replaces it, or is the verdict.
func lookUp(s *nftables.Set) part {
	lookup := &expr.Lookup{SourceRegister: first, SetName: s.Name, SetID: s.ID, IsDestRegSet: s.IsMap}
	if s.IsMap && s.DataType != nftables.TypeVerdict {
		lookup.DestRegister = first
	}
	return part{lookup}
}
