package router

import (
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// An address without a member is that of an ended container, or of a new one whose table is still on its way. A router can't tell which,
// least of all after a reboot. Like a bridge that waits for ARP, it therefore drops the first packets of a connection, and refuses a
// repetition. It must not leave this to the host of the address, which would admit the connection to a former copy of a database's member.

const (
	// tableWait ends before the repetition of a TCP handshake after three seconds.
	tableWait = 2500 * time.Millisecond
	// attemptMemory covers the later repetitions.
	attemptMemory = 20 * time.Second
)

// The kernel adds a connection to both sets with its first packet. If they are full, its packets are only dropped.
var waitingSet, attemptSet = newConnectionSet(20, "waiting", tableWait), newConnectionSet(21, "attempts", attemptMemory)

// newConnectionSet returns a set whose keys are the source, the destination, and both ports. It has the defaultCapacity.
func newConnectionSet(id uint32, name string, timeout time.Duration) *nftables.Set {
	s := newSet(id, name, types(nftables.TypeIPAddr, nftables.TypeIPAddr, nftables.TypeMark))
	s.Dynamic, s.HasTimeout, s.Timeout = true, true, timeout
	return s
}

// absentChain returns the chain for packets that can't be delivered.
func absentChain() chain {
	key := slices.Concat(load(sourceField, first), load(destinationField, second),
		part{&expr.Payload{DestRegister: third, Base: expr.PayloadBaseTransportHeader, Len: 4}})
	addTo := func(s *nftables.Set) part {
		return part{&expr.Dynset{SrcRegKey: first, SetID: s.ID, SetName: s.Name, Operation: unix.NFT_DYNSET_OP_ADD}}
	}
	return chain{&nftables.Chain{Table: table, Name: "absent"}, []rule{
		newRule("the client is new, or the target is starting", load(destinationField, first), lookUp(classMap), drop),
		newRule("the table may be late", key, lookUp(waitingSet), drop),
		newRule("the container has ended", key, lookUp(attemptSet), goTo("refuse")),
		newRule("first packets", key, addTo(waitingSet), addTo(attemptSet)),
		newRule("the client repeats them", drop),
	}}
}
