package firewall

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Many firewalls accept by policy, and end with a rule such as `iifname eth0 drop` or `ct state new reject`. This file
// recognizes rules that reject new TCP connections whatever their addresses and ports are.

// rejectsAllPorts reports whether a chain, or one to which it leads, has such a rule.
func rejectsAllPorts(conn *nftables.Conn, rules []*nftables.Rule, depth int) bool {
	for _, r := range rules {
		action, conditional := generalAction(r.Exprs)
		switch action := action.(type) {
		case *expr.Reject:
			return true
		case *expr.Target:
			if action.Name == "REJECT" {
				return true
			}
		case *expr.Lookup:
			if slices.ContainsFunc(verdictsOf(conn, r.Table, action), func(v *expr.Verdict) bool { return rejects(conn, r.Table, v, depth) }) {
				return true
			}
		case *expr.Verdict:
			if rejects(conn, r.Table, action, depth) {
				return true
			}
			if action.Chain == "" && !conditional {
				return false // Later rules are never reached.
			}
		}
	}
	return false
}

// rejects reports whether a verdict drops packets, or leads to a chain that rejects all ports.
func rejects(conn *nftables.Conn, table *nftables.Table, verdict *expr.Verdict, depth int) bool {
	if verdict.Chain == "" || depth == maxChainDepth {
		return verdict.Kind == expr.VerdictDrop
	}
	nested, _ := conn.GetRules(table, &nftables.Chain{Name: verdict.Chain})
	return rejectsAllPorts(conn, nested, depth+1)
}

// verdictsOf returns the values of a verdict map. The library leaves them encoded.
func verdictsOf(conn *nftables.Conn, table *nftables.Table, lookup *expr.Lookup) (verdicts []*expr.Verdict) {
	elements, _ := conn.GetSetElements(&nftables.Set{Table: table, Name: lookup.SetName})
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

// generalAction returns what a rule does; nil unless its conditions can hold for all new TCP connections over IPv4 that
// arrive at some interface.
func generalAction(expressions []expr.Any) (action expr.Any, conditional bool) {
	var loaded expr.Any // the property that the next comparison refers to
	for _, e := range expressions {
		switch e := e.(type) {
		case *expr.Counter, *expr.Log:
			continue
		case *expr.Reject, *expr.Target, *expr.Verdict:
			return e, conditional
		case *expr.Meta, *expr.Payload, *expr.Ct:
			loaded = e
		case *expr.Bitwise:
			if state, _ := loaded.(*expr.Ct); state == nil || len(e.Mask) != 4 || binary.NativeEndian.Uint32(e.Mask)&expr.CtStateBitNEW == 0 {
				return nil, true
			}
		case *expr.Cmp:
			if !holdsInGeneral(loaded, e) {
				return nil, true
			}
		case *expr.Lookup:
			if !isInterface(loaded) && !isProtocol(loaded) {
				return nil, true
			}
			if e.IsDestRegSet && e.DestRegister == unix.NFT_REG_VERDICT && isInterface(loaded) { // iifname vmap { … }
				return e, true
			}
		case *expr.Match:
			if e.Name == "comment" {
				continue
			}
			if info, _ := e.Info.(*xt.ConntrackMtinfo3); info == nil || info.MatchFlags != uint16(xt.ConntrackState) ||
				(info.InvertFlags == 0) != (uint32(info.StateMask)&expr.CtStateBitNEW != 0) {
				return nil, true
			}
		default:
			return nil, true
		}
		conditional = true
	}
	return nil, conditional
}

func holdsInGeneral(loaded expr.Any, comparison *expr.Cmp) bool {
	is := func(value byte) bool {
		return slices.Equal(comparison.Data, []byte{value}) == (comparison.Op == expr.CmpOpEq)
	}
	switch meta, _ := loaded.(*expr.Meta); {
	case isInterface(loaded):
		return true
	case isProtocol(loaded):
		return is(unix.IPPROTO_TCP)
	case meta != nil:
		return meta.Key == expr.MetaKeyNFPROTO && is(unix.NFPROTO_IPV4)
	}
	state, _ := loaded.(*expr.Ct)
	return state != nil && state.Key == expr.CtKeySTATE && comparison.Op == expr.CmpOpNeq
}

func isInterface(loaded expr.Any) bool {
	meta, _ := loaded.(*expr.Meta)
	return meta != nil && (meta.Key == expr.MetaKeyIIF || meta.Key == expr.MetaKeyIIFNAME)
}

func isProtocol(loaded expr.Any) bool {
	const protocolOffset = 9 // in the header of IPv4
	if field, _ := loaded.(*expr.Payload); field != nil {
		return field.Base == expr.PayloadBaseNetworkHeader && field.Offset == protocolOffset && field.Len == 1
	}
	meta, _ := loaded.(*expr.Meta)
	return meta != nil && meta.Key == expr.MetaKeyL4PROTO
}

// legacyRejectsAllPorts is like rejectsAllPorts for a line of `iptables --list-rules INPUT`.
func legacyRejectsAllPorts(line string) bool {
	words := strings.Fields(strings.ReplaceAll(line, "! -i ", "-i "))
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
