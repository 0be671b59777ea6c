package firewall

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/pattern"
)

// This file converts the rules of nftables and iptables-legacy to the steps of a visit; see visitors.go.

const portOffset = 2 // in the header of TCP

// tableReader reads each chain and set of a table once for all visits.
type tableReader struct {
	conn   *nftables.Conn
	table  *nftables.Table
	chains map[string][]*nftables.Rule
	sets   map[string][]nftables.SetElement
}

func newTableReader(conn *nftables.Conn, t *nftables.Table) tableReader {
	return tableReader{conn, t, map[string][]*nftables.Rule{}, map[string][]nftables.SetElement{}}
}

func (t tableReader) rules(chain string) (_ []*nftables.Rule, err error) {
	if _, isKnown := t.chains[chain]; !isKnown {
		if t.chains[chain], err = t.conn.GetRules(t.table, &nftables.Chain{Name: chain}); err != nil {
			delete(t.chains, chain)
		}
	}
	return t.chains[chain], err
}

func (t tableReader) elements(set string) []nftables.SetElement {
	if _, isKnown := t.sets[set]; !isKnown {
		t.sets[set], _ = t.conn.GetSetElements(&nftables.Set{Table: t.table, Name: set})
	}
	return t.sets[set]
}

func (v visit) nftChains(t tableReader) chainReader {
	return func(name string) (steps []step) {
		rules, err := t.rules(name)
		if err != nil {
			return accepting
		}
		for _, r := range rules {
			steps = append(steps, v.nftSteps(t, r)...)
		}
		return steps
	}
}

// field is a value that a rule has loaded; nil if it is unknown.
type field struct {
	value            []byte
	isSource, isPort bool
}

// test adds the result of a comparison of the field, and reports whether the rule may still apply.
func (c *conditions) test(f field, holds bool) bool {
	switch {
	case f.value == nil:
		c.uncertain = true
	case f.isSource:
		c.addSource(holds)
	default:
		c.namesPort = c.namesPort || f.isPort
		return holds
	}
	return true
}

// nftSteps converts a rule to at most one step. A verdict map has a step for each verdict if its key is unknown or is the source
// address.
func (v visit) nftSteps(t tableReader, r *nftables.Rule) (steps []step) {
	var c conditions
	var loaded field
	comparedWith := func(value []byte) {
		if loaded.isPort && len(value) >= 2 {
			v.comparedWith(binary.BigEndian.Uint16(value))
		}
	}
	for _, e := range r.Exprs {
		applies := true
		switch e := e.(type) {
		case *expr.Counter, *expr.Log, *expr.Objref:
		case *expr.Verdict:
			return []step{{c, *e}}
		case *expr.Reject:
			return []step{{c, expr.Verdict{Kind: expr.VerdictDrop}}}
		case *expr.Queue:
			return []step{{c, expr.Verdict{Kind: expr.VerdictAccept}}}
		case *expr.Target:
			return []step{{c, verdictOfTarget(e.Name)}}
		case *expr.Meta, *expr.Payload, *expr.Ct, *expr.Fib:
			loaded = v.load(e)
		case *expr.Bitwise:
			if loaded.value = applyMask(loaded.value, e); loaded.isPort { // The ports that match a mask are no range.
				loaded.value = nil
			}
		case *expr.Cmp: // A prefix, such as that of an interface's name, is shorter than the field.
			comparedWith(e.Data)
			applies = c.test(loaded, compares(loaded.value[:min(len(loaded.value), len(e.Data))], e))
			// Only after >= can a second comparison of the same field follow, for the end of a range. Otherwise the field is reset,
			// because the library omits a following load that it doesn't know.
			if e.Op != expr.CmpOpGte {
				loaded = field{}
			}
		case *expr.Range:
			comparedWith(e.FromData)
			comparedWith(e.ToData)
			applies = c.test(loaded, isInRange(loaded.value, e))
		case *expr.Lookup:
			set := t.elements(e.SetName)
			for _, element := range set {
				comparedWith(element.Key)
			}
			if !e.IsDestRegSet {
				applies = c.test(loaded, loaded.value != nil && len(elementsWith(set, loaded.value)) > 0 != e.Invert)
			} else if e.DestRegister == unix.NFT_REG_VERDICT {
				if c.test(loaded, !loaded.isSource); loaded.isSource {
					loaded.value = nil
				}
				for _, verdict := range verdictsOf(elementsWith(set, loaded.value)) {
					steps = append(steps, step{c, *verdict})
				}
				return steps
			}
			loaded = field{}
		case *expr.Match:
			applies = v.matches(&c, e)
		default:
			c.uncertain, loaded = true, field{}
		}
		if !applies {
			break
		}
	}
	return nil
}

// verdictOfTarget converts a target of iptables that is not a chain.
func verdictOfTarget(name string) expr.Verdict {
	kind, decides := map[string]expr.VerdictKind{
		"ACCEPT": expr.VerdictAccept, "NFQUEUE": expr.VerdictAccept, "SYNPROXY": expr.VerdictAccept,
		"DROP": expr.VerdictDrop, "REJECT": expr.VerdictDrop, "RETURN": expr.VerdictReturn,
	}[name]
	if !decides {
		kind = expr.VerdictContinue
	}
	return expr.Verdict{Kind: kind}
}

// load returns a property of the visit. The parts of a concatenation are unknown, because they use further registers.
func (v visit) load(e expr.Any) field {
	switch e := e.(type) {
	case *expr.Meta:
		switch {
		case e.Register != unix.NFT_REG_1:
			return field{}
		case e.Key == expr.MetaKeyIIFNAME:
			return field{value: append([]byte(v.Link), make([]byte, max(0, unix.IFNAMSIZ-len(v.Link)))...)}
		case e.Key == expr.MetaKeyIIF:
			return field{value: binary.NativeEndian.AppendUint32(nil, uint32(v.Index))}
		}
	case *expr.Payload:
		header := slices.Clone(probeHeaders[e.Base])
		isNetwork, isTransport := e.Base == expr.PayloadBaseNetworkHeader, e.Base == expr.PayloadBaseTransportHeader
		if isNetwork {
			header = append(header, v.Address.AsSlice()...)
		} else if isTransport {
			binary.BigEndian.PutUint16(header[portOffset:], v.port)
		}
		if e.DestRegister != unix.NFT_REG_1 || int(e.Offset+e.Len) > len(header) {
			return field{}
		}
		return field{header[e.Offset:][:e.Len], isNetwork && e.Offset == source, isTransport && e.Offset == portOffset}
	case *expr.Ct:
		if e.Register != unix.NFT_REG_1 {
			return field{}
		} else if e.Key == expr.CtKeySTATUS { // Its destination wasn't translated.
			return field{value: make([]byte, 4)}
		}
	}
	if value, isKnown := loadFromProbe(e); isKnown {
		return field{value: value}
	}
	return field{}
}

// matches evaluates an extension of iptables, and reports whether the rule may still apply.
func (v visit) matches(c *conditions, e *expr.Match) bool {
	switch info := e.Info.(type) {
	case *xt.Tcp:
		c.namesPort = c.namesPort || info.DstPorts != [2]uint16{0, 0xffff}
		v.comparedWith(info.DstPorts[:]...)
		return matchesProbe(info, v.port)
	case *xt.ConntrackMtinfo3:
		if info.MatchFlags&^uint16(xt.ConntrackStateAlias) == uint16(xt.ConntrackState) {
			return matchesProbe(info, v.port)
		}
	case *xt.AddrTypeV1:
		if info.Source == 0 && info.Flags == 0 {
			return matchesProbe(info, v.port)
		}
	case *xt.Unknown:
		if ports, isInverted := destinationsOfMultiport(*info); e.Name == "multiport" && ports != "" {
			c.namesPort = true
			return v.isListed(ports) != isInverted
		}
	}
	c.uncertain = c.uncertain || e.Name != "comment"
	return true
}

// destinationsOfMultiport converts a struct xt_multiport_v1 to the argument of --dports; empty if it has another option.
func destinationsOfMultiport(info []byte) (ports string, isInverted bool) {
	const forDestination, capacity, values, rangeFlags, inversion = 1, 15, 2, 32, 47
	if len(info) <= inversion || info[0] != forDestination {
		return "", false
	}
	for n := range min(int(info[1]), capacity) {
		ports += fmt.Sprint(binary.NativeEndian.Uint16(info[values+2*n:]), map[bool]string{true: ":", false: ","}[info[rangeFlags+n] != 0])
	}
	return strings.TrimSuffix(ports, ","), info[inversion] != 0
}

// isListed reports whether a list such as 22,8000:8999 contains the port.
func (v visit) isListed(list string) bool {
	return slices.ContainsFunc(strings.Split(list, ","), func(element string) bool {
		bounds := strings.Split(element, ":")
		first, _ := strconv.Atoi(bounds[0])
		last, _ := strconv.Atoi(bounds[len(bounds)-1])
		v.comparedWith(uint16(first), uint16(last))
		return first <= int(v.port) && int(v.port) <= last
	})
}

// isRejectedByLegacy applies the output of `iptables --list-rules`.
func (v visit) isRejectedByLegacy(rules []string) bool {
	all := func(name string) (steps []step) {
		for _, line := range inLegacyChain(name, rules) {
			if s, applies := v.legacyStep(line, rules); applies {
				steps = append(steps, s)
			}
		}
		return steps
	}
	return isRejected(all, "INPUT", slices.Contains(rules, "-P INPUT DROP"))
}

// quotedText matches a comment or the prefix of a log.
var quotedText = pattern.Of(`"(\\.|[^"])*"`)

func (v visit) legacyStep(line string, rules []string) (s step, applies bool) {
	words := strings.Fields(quotedText().ReplaceAllString(line, "text"))
	for n := 2; n+1 < len(words); n++ {
		option, value, isInverted := words[n], words[n+1], words[n-1] == "!"
		var holds bool
		switch network, _ := netip.ParsePrefix(value); option {
		case "-j", "-g":
			if s.Verdict = verdictOfTarget(value); slices.Contains(rules, "-N "+value) {
				s.Verdict = expr.Verdict{Kind: map[string]expr.VerdictKind{"-j": expr.VerdictJump, "-g": expr.VerdictGoto}[option], Chain: value}
			}
			return s, true
		case "-s":
			s.addSource(network.Contains(stranger) != isInverted)
			continue
		case "-d":
			holds = network.Contains(v.Address)
		case "-i":
			prefix, isWildcard := strings.CutSuffix(value, "+")
			holds = value == v.Link || isWildcard && strings.HasPrefix(v.Link, prefix)
		case "-p":
			holds = value == "tcp"
		case "--dport", "--dports":
			holds, s.namesPort = v.isListed(value), true
		case "--state", "--ctstate":
			holds = strings.Contains(value, "NEW")
		case "--dst-type":
			holds = strings.Contains(value, "LOCAL")
		default:
			s.uncertain = s.uncertain || strings.HasPrefix(option, "-") && option != "-m" && option != "--comment"
			continue
		}
		if holds == isInverted {
			break
		}
	}
	return s, false
}
