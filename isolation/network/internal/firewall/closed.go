package firewall

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Many firewalls accept by policy, and end with a rule such as `iifname eth0 drop` or `ct state new reject`. This file finds
// such rules by applying them to a probe: the first packet of a TCP connection from a stranger to a port that Troupe could
// choose. The probe arrives at every interface. Exceptions for it don't count, since they may open only this port.

const probePort = 31234

// probeHeaders contains the beginning of the probe's headers. Its source is 203.0.113.7, and its destination is unknown.
var probeHeaders = map[expr.PayloadBase][]byte{
	expr.PayloadBaseNetworkHeader:   {0: 0x45, 8: 64, 9: unix.IPPROTO_TCP, 12: 203, 13: 0, 14: 113, 15: 7},
	expr.PayloadBaseTransportHeader: {0: 0xc0, 2: probePort >> 8, 3: probePort & 0xff, 12: 0x50, 13: tcpSYN},
}

// rejectsAllPorts reports whether a chain, or one to which it leads, has a rule that rejects the probe.
func rejectsAllPorts(conn *nftables.Conn, rules []*nftables.Rule, depth int) bool {
	for _, r := range rules {
		verdicts, conditional := applyToProbe(conn, r)
		for _, verdict := range verdicts {
			switch {
			case verdict.Kind == expr.VerdictDrop:
				return true
			case verdict.Chain != "" && depth < maxChainDepth:
				if nested, _ := conn.GetRules(r.Table, &nftables.Chain{Name: verdict.Chain}); rejectsAllPorts(conn, nested, depth+1) {
					return true
				}
			case !conditional:
				return false // Later rules are never reached.
			}
		}
	}
	return false
}

// applyToProbe returns what a rule does with the probe at different interfaces; nothing if it has an unknown condition.
func applyToProbe(conn *nftables.Conn, r *nftables.Rule) (verdicts []*expr.Verdict, conditional bool) {
	drop := []*expr.Verdict{{Kind: expr.VerdictDrop}}
	var value []byte // of the last load; nil for the interface
	for _, e := range r.Exprs {
		holds := true
		switch e := e.(type) {
		case *expr.Counter, *expr.Log:
			continue
		case *expr.Verdict:
			return []*expr.Verdict{e}, conditional
		case *expr.Reject:
			return drop, conditional
		case *expr.Target:
			if e.Name == "REJECT" {
				return drop, conditional
			}
			holds = false
		case *expr.Meta, *expr.Payload, *expr.Ct, *expr.Fib:
			value, holds = loadFromProbe(e)
		case *expr.Bitwise:
			value = applyMask(value, e)
		case *expr.Cmp:
			holds = value == nil || compares(value, e)
		case *expr.Range:
			holds = isInRange(value, e)
		case *expr.Lookup:
			elements, _ := conn.GetSetElements(&nftables.Set{Table: r.Table, Name: e.SetName})
			found := elementsWith(elements, value)
			if e.IsDestRegSet && e.DestRegister == unix.NFT_REG_VERDICT {
				return verdictsOf(found), true
			}
			holds = !e.IsDestRegSet && (value == nil || len(found) > 0 != e.Invert)
		case *expr.Match:
			if e.Name == "comment" {
				continue
			}
			holds = matchesProbe(e.Info, probePort)
		default:
			holds = false
		}
		if conditional = true; !holds {
			break
		}
	}
	return nil, conditional
}

func applyMask(value []byte, e *expr.Bitwise) []byte {
	value = slices.Clone(value)
	for i := range min(len(value), len(e.Mask), len(e.Xor)) {
		value[i] = value[i]&e.Mask[i] ^ e.Xor[i]
	}
	return value
}

func compares(value []byte, e *expr.Cmp) bool {
	order := bytes.Compare(value, e.Data)
	return map[expr.CmpOp]bool{
		expr.CmpOpEq: order == 0, expr.CmpOpNeq: order != 0, expr.CmpOpLt: order < 0, expr.CmpOpLte: order <= 0, expr.CmpOpGt: order > 0, expr.CmpOpGte: order >= 0,
	}[e.Op]
}

func isInRange(value []byte, e *expr.Range) bool {
	return (bytes.Compare(value, e.FromData) >= 0 && bytes.Compare(value, e.ToData) <= 0) == (e.Op == expr.CmpOpEq)
}

// loadFromProbe returns a property of the probe; nil for its interface.
func loadFromProbe(load expr.Any) (value []byte, isKnown bool) {
	switch load := load.(type) {
	case *expr.Meta:
		value, isKnown = map[expr.MetaKey][]byte{
			expr.MetaKeyIIF: nil, expr.MetaKeyIIFNAME: nil, expr.MetaKeyL4PROTO: {unix.IPPROTO_TCP}, expr.MetaKeyNFPROTO: {unix.NFPROTO_IPV4},
		}[load.Key]
	case *expr.Payload:
		if header := probeHeaders[load.Base]; int(load.Offset+load.Len) <= len(header) {
			return header[load.Offset:][:load.Len], true
		}
	case *expr.Ct:
		return binary.NativeEndian.AppendUint32(nil, expr.CtStateBitNEW), load.Key == expr.CtKeySTATE
	case *expr.Fib:
		return binary.NativeEndian.AppendUint32(nil, unix.RTN_LOCAL), load.ResultADDRTYPE && load.FlagDADDR
	}
	return value, isKnown
}

// elementsWith returns the element of a set that contains a value, if there is one. For nil, it returns all elements.
func elementsWith(elements []nftables.SetElement, value []byte) []nftables.SetElement {
	if value == nil {
		return elements
	}
	hasIntervals := slices.ContainsFunc(elements, func(e nftables.SetElement) bool { return e.IntervalEnd })
	var last *nftables.SetElement // at or before the value
	for i, e := range elements {
		if order := bytes.Compare(e.Key, value); order > 0 || order < 0 && !hasIntervals {
			continue
		}
		if last == nil || bytes.Compare(e.Key, last.Key) > 0 || bytes.Equal(e.Key, last.Key) && last.IntervalEnd {
			last = &elements[i]
		}
	}
	if last == nil || last.IntervalEnd {
		return nil
	}
	return []nftables.SetElement{*last}
}

// verdictsOf returns the values in the elements of a verdict map, which the library leaves encoded.
func verdictsOf(elements []nftables.SetElement) (verdicts []*expr.Verdict) {
	for _, element := range elements {
		attributes, _ := nl.ParseRouteAttr(element.Val)
		verdict := &expr.Verdict{Kind: expr.VerdictContinue}
		for _, attribute := range attributes {
			if attribute.Attr.Type == unix.NFTA_VERDICT_CHAIN {
				verdict.Chain = unix.ByteSliceToString(attribute.Value)
			} else if attribute.Attr.Type == unix.NFTA_VERDICT_CODE && len(attribute.Value) == 4 {
				verdict.Kind = expr.VerdictKind(int32(binary.BigEndian.Uint32(attribute.Value)))
			}
		}
		verdicts = append(verdicts, verdict)
	}
	return verdicts
}

// matchesProbe evaluates an extension of iptables for a probe to a port.
func matchesProbe(info xt.InfoAny, port uint16) bool {
	switch info := info.(type) {
	case *xt.ConntrackMtinfo3: // With the alias, it is -m state.
		return info.MatchFlags&^uint16(xt.ConntrackStateAlias) == uint16(xt.ConntrackState) && (info.InvertFlags == 0) == (uint32(info.StateMask)&expr.CtStateBitNEW != 0)
	case *xt.Tcp:
		hasPort := info.DstPorts[0] <= port && port <= info.DstPorts[1]
		return info.SrcPorts == [2]uint16{0, 0xffff} && info.Option == 0 && hasPort == (info.InvFlags&xt.TcpInvDestPorts == 0) &&
			(tcpSYN&info.FlagsMask == info.FlagsCmp) == (info.InvFlags&xt.TcpInvFlags == 0)
	case *xt.AddrTypeV1:
		return info.Source == 0 && info.Dest&(1<<unix.RTN_LOCAL) != 0 && info.Flags == 0
	}
	return false
}

// legacyRejectsAllPorts is like rejectsAllPorts for a line of `iptables --list-rules INPUT`.
func legacyRejectsAllPorts(line string) bool {
	general := strings.NewReplacer("! -i ", "-i ", "! -s ", "-i ", "--tcp-flags FIN,SYN,RST,ACK SYN", "", "--dport 1:65535", "", "--dst-type LOCAL", "")
	words := strings.Fields(general.Replace(line))
	for ; len(words) >= 2; words = words[2:] {
		switch option, value := words[0], words[1]; option {
		case "-P":
			return slices.Contains(words, "DROP")
		case "-j":
			return value == "DROP" || value == "REJECT"
		case "-A", "-i", "-m":
		case "-p":
			if value != "tcp" {
				return false
			}
		case "--state", "--ctstate":
			if !strings.Contains(value, "NEW") {
				return false
			}
		default:
			return false
		}
	}
	return false
}
