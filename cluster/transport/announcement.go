package transport

import (
	"hash/fnv"
	"slices"
	"strings"
	"time"
)

// Each frame of a leading master contains a hash of the list of masters. A node that receives the hash of the list that it knows
// doesn't have to ask for the leader or for new masters. Every frame repeats the hash, so no change can be missed.

// Announce sets whether this node leads, and the addresses of the members of its quorum, if it has one.
func (t *Transport) Announce(leads bool, masters []string) {
	var hash uint64
	if leads {
		hash = hashOfMasters(masters)
	}
	if t.masters.Swap(hash) != hash {
		for _, s := range t.list() {
			s.tell()
		}
	}
}

// LeaderConfirmation returns the time until the last frame of the node that was passed to Follow is older than maxAge. It is 0
// unless that frame has announced that the node leads these masters.
func (t *Transport) LeaderConfirmation(masters []string, maxAge time.Duration) (validity time.Duration) {
	for _, s := range t.list() {
		if s.dialed && t.follows(s.peer.Address) && s.masters.Load() == hashOfMasters(masters) {
			validity = max(validity, maxAge-time.Duration(max(t.now()-s.heard.Load(), 0)))
		}
	}
	return validity
}

// hashOfMasters is never 0, and doesn't depend on the order.
func hashOfMasters(masters []string) uint64 {
	sum := fnv.New32a()
	sum.Write([]byte(strings.Join(slices.Sorted(slices.Values(masters)), ",")))
	return uint64(sum.Sum32()) + 1
}
