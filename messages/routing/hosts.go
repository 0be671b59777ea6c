package routing

import (
	"math/big"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
)

// Hosts is sorted by agent ID. It is replaced, never modified, so tables and messages share it: every router has all hosts.
type Hosts []*Host

// Index returns the position of an agent's host, or where it would be.
func (h Hosts) Index(agentID string) (position int, found bool) {
	return slices.BinarySearchFunc(h, agentID, func(host *Host, id string) int { return strings.Compare(host.AgentId, id) })
}

// Get returns the host of an agent; nil if it has none.
func (h Hosts) Get(agentID string) *Host {
	if position, found := h.Index(agentID); found {
		return h[position]
	}
	return nil
}

// after returns the result of a change.
func (h Hosts) after(change *Change) Hosts {
	byID := func(a, b *Host) int { return strings.Compare(a.AgentId, b.AgentId) }
	if change.AllHosts && slices.IsSortedFunc(change.Hosts, byID) {
		return change.Hosts
	}
	var dropped keys
	dropped.add(change.RemovedHosts)
	next := slices.Clone(change.Hosts)
	for _, host := range change.Hosts {
		dropped.add([]string{host.AgentId})
	}
	for _, host := range h {
		if !change.AllHosts && !dropped[host.AgentId] {
			next = append(next, host)
		}
	}
	slices.SortFunc(next, byID)
	return next
}

// differences returns the IDs of the agents whose hosts differ between two lists.
func (h Hosts) differences(next Hosts) []string {
	ids := make([]string, 0, max(len(next)-len(h), 0))
	for _, host := range next {
		if former := h.Get(host.AgentId); former == nil || former != host && !proto.Equal(former, host) {
			ids = append(ids, host.AgentId)
		}
	}
	for _, host := range h {
		if next.Get(host.AgentId) == nil {
			ids = append(ids, host.AgentId)
		}
	}
	return ids
}

// BlockSet is a big-endian number in which bit n stands for the block with the index n.
type BlockSet []byte

// With returns a set that also contains a block of the range.
func (s BlockSet) With(network netip.Prefix, block string) BlockSet { return s.set(network, block, 1) }

// Without returns a set that doesn't contain a block of the range.
func (s BlockSet) Without(network netip.Prefix, block string) BlockSet {
	return s.set(network, block, 0)
}

func (s BlockSet) set(network netip.Prefix, block string, bit uint) BlockSet {
	parsed, _ := netip.ParsePrefix(block)
	index := BlockIndex(network, parsed.Addr())
	if index < 0 {
		return s
	}
	bits := new(big.Int).SetBytes(s)
	return bits.SetBit(bits, index, bit).Bytes()
}

// Contains reports whether an address is in one of the blocks.
func (s BlockSet) Contains(network netip.Prefix, address netip.Addr) bool {
	index := BlockIndex(network, address)
	return index >= 0 && index/8 < len(s) && s[len(s)-1-index/8]&(1<<(index%8)) != 0
}
