package firewall

import (
	"errors"
	"math"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/troupe-project/troupe/messages/resources"
)

// This file finds out whether the visitors of a web site can reach a port. It follows the first packet of a connection through
// the input chains. If a rule has an unknown condition, it assumes the result that leaves the port open.
//
// A rule that accepts only some sources opens the port if it also names the port, as a rule for the servers of a CDN does. If it names
// no port, it is assumed to be for trusted hosts, and doesn't open the port to visitors.

// Entrance is an address of the host with its interface.
type Entrance struct {
	Link    string
	Index   int
	Address netip.Addr
}

// visit is a connection from stranger to a port.
type visit struct {
	Entrance
	port uint16
	// last is the highest port for which all conditions so far have had the same result.
	last *uint16
}

// comparedWith records the ports in a condition. Its result can change at such a port, and after it.
func (v visit) comparedWith(ports ...uint16) {
	for _, port := range ports {
		if port > v.port {
			*v.last = min(*v.last, port-1)
		} else if port == v.port {
			*v.last = port
		}
	}
}

var stranger = netip.AddrFrom4([4]byte(probeHeaders[expr.PayloadBaseNetworkHeader][source:]))

// ClosedPorts returns the TCP ports that a firewall of the host closes at all entrances.
func ClosedPorts(entrances []Entrance) (resources.Ranges, error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, err
	}
	defer conn.CloseLasting()
	_, legacy, legacyErr := legacyRules()
	firewalls := []func(visit) bool{func(v visit) bool { return v.isRejectedByLegacy(legacy) }}
	err = forFirewalls(conn, func(chain *nftables.Chain, _ []*nftables.Rule) {
		if *chain.Hooknum == *nftables.ChainHookInput {
			t := newTableReader(conn, chain.Table)
			firewalls = append(firewalls, func(v visit) bool { return isRejected(v.nftChains(t), chain.Name, dropsByPolicy(chain)) })
		}
	})
	return rejectedPorts(entrances, firewalls...), errors.Join(err, legacyErr)
}

// rejectedPorts visits the first port of each range that the rules treat alike.
func rejectedPorts(entrances []Entrance, firewalls ...func(visit) bool) resources.Ranges {
	var closed []resources.Range
	for port := 1; port <= math.MaxUint16 && len(entrances) > 0; {
		last := uint16(math.MaxUint16)
		isOpen := func(at Entrance) bool {
			return !slices.ContainsFunc(firewalls, func(rejects func(visit) bool) bool { return rejects(visit{at, uint16(port), &last}) })
		}
		if !slices.ContainsFunc(entrances, isOpen) {
			closed = append(closed, resources.Range{Begin: uint64(port), End: uint64(last)})
		}
		port = int(last) + 1
	}
	return resources.NewRanges(closed...)
}

// conditions describes how the conditions of a rule, and of the jumps to it, apply to a visit.
type conditions struct {
	// uncertain means that the conditions hold for only some visitors, or are unknown.
	uncertain bool
	// restricted means that the conditions hold for only some sources, which don't include stranger.
	restricted bool
	// namesPort means that a condition tests the destination port.
	namesPort bool
}

// addSource adds a condition on the source.
func (c *conditions) addSource(holdsForStranger bool) {
	c.uncertain, c.restricted = true, c.restricted || !holdsForStranger
}

// step is a rule that may apply to a visit.
type step struct {
	conditions
	expr.Verdict
}

// chainReader returns the steps of a chain.
type chainReader func(name string) []step

// accepting replaces the steps of a chain that can't be read.
var accepting = []step{{Verdict: expr.Verdict{Kind: expr.VerdictAccept}}}

func isRejected(all chainReader, first string, dropsByPolicy bool) bool {
	verdict := follow(all, first, conditions{}, 0)
	return verdict == expr.VerdictDrop || verdict == expr.VerdictReturn && dropsByPolicy
}

// follow returns VerdictAccept if a chain may accept visitors, VerdictDrop if it rejects all, and otherwise VerdictReturn.
func follow(all chainReader, name string, outer conditions, depth int) expr.VerdictKind {
	if depth > maxChainDepth {
		return expr.VerdictAccept
	}
	for _, s := range all(name) {
		c := conditions{outer.uncertain || s.uncertain, outer.restricted || s.restricted, outer.namesPort || s.namesPort}
		isForVisitors, kind := !c.restricted || c.namesPort, s.Kind
		if s.Chain != "" {
			if kind = follow(all, s.Chain, c, depth+1); kind == expr.VerdictAccept {
				return kind
			} else if kind == expr.VerdictReturn && s.Kind == expr.VerdictJump {
				continue
			}
		}
		switch {
		case kind == expr.VerdictAccept && isForVisitors, kind == expr.VerdictDrop && !c.uncertain, kind == expr.VerdictReturn && !s.uncertain:
			return kind
		case kind == expr.VerdictReturn && isForVisitors: // Some visitors skip the rest.
			outer.uncertain = true
		}
	}
	return expr.VerdictReturn
}
