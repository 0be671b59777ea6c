package router

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Each search for stale flows reads all connections. The pause after it is pauseFactor times its duration, within these limits, so that
// an overloaded host searches less often.
const minSearchPause, maxSearchPause, pauseFactor = 500 * time.Millisecond, 5 * time.Second, 20

// searchDelay lets the replacement of a container start first, and its changes share the search. While the kernel walks its table, it
// delays other changes of namespaces and mounts by about 10 ms. A TCP client repeats its first packet only after a second.
const searchDelay = 100 * time.Millisecond

// destination is a virtual address with all its ports, or a published port.
type destination struct {
	address  netip.Addr
	protocol byte
	port     uint16
}

// flows makes the kernel forget translations to removed targets. Otherwise a steady UDP sender would keep its target
// permanently, and a TCP client would repeat its first packet to a dead host. Established TCP connections continue until
// their member is removed or given up, or an exclusive service gets another target; see resets.go.
//
// A search takes milliseconds even without connections, because the kernel walks its whole hash table. In a rollout, each router would
// search for each instance, so it searches only if it may have a connection with that instance.
type flows struct {
	// unwritten waits until the filter has the new targets.
	unwritten *staleFlows
	wake      chan struct{}

	mu      sync.Mutex
	pending *staleFlows
	// targets contains the current targets of each virtual address. They can change until a search has read all connections.
	targets map[netip.Addr][]netip.Addr
	// contacted contains the members in the open connections of the last search, and those with traffic since then; nil if they are unknown.
	// The address of this router stands for all members of its host.
	contacted addressSet
}

type addressSet map[netip.Addr]bool

// staleFlows describes the flows that a search ends.
type staleFlows struct {
	// restricted contains the destinations that have lost a target.
	restricted map[destination]bool
	// evictions contains the last targets of exclusive services, by virtual address. These keep their connections even if the service has
	// no current target.
	evictions map[netip.Addr][]netip.Addr
	// removed contains the members whose connections are reset.
	removed map[netip.Addr]bool
	// The flows belong to these members, unless anyMember is set.
	members   addressSet
	anyMember bool
}

func newStaleFlows() *staleFlows {
	return &staleFlows{
		restricted: map[destination]bool{}, evictions: map[netip.Addr][]netip.Addr{}, removed: map[netip.Addr]bool{}, members: addressSet{},
	}
}

func newFlows() *flows {
	return &flows{
		unwritten: newStaleFlows(), pending: newStaleFlows(), targets: map[netip.Addr][]netip.Addr{}, wake: make(chan struct{}, 1),
	}
}

// run searches after each call of clean that needs it.
func (f *flows) run(space namespace, log zerolog.Logger) {
	for range f.wake {
		time.Sleep(searchDelay)
		stale := f.take()
		if stale == nil {
			continue
		}
		s, began := f.newSearch(stale), time.Now()
		err := space.do(func() error {
			_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, s)
			return errors.Join(err, s.resetConnections())
		})
		if f.addContacts(s.contacted, err == nil); err != nil {
			log.Warn().Err(err).Msg("failed to end the flows to removed instances")
		}
		time.Sleep(min(max(pauseFactor*time.Since(began), minSearchPause), maxSearchPause) - searchDelay)
	}
}

// take returns the pending flows; nil if none of them can exist. The caller passes the members that its search finds to addContacts.
func (f *flows) take() *staleFlows {
	f.mu.Lock()
	defer f.mu.Unlock()
	stale, mayExist := f.pending, f.pending.anyMember
	for member := range stale.members {
		mayExist = mayExist || f.contacted == nil || f.contacted[member] || f.contacted[routerOf(member)]
	}
	if f.pending = newStaleFlows(); !mayExist {
		return nil
	}
	f.contacted = addressSet{}
	return stale
}

// addContacts adds members with which there may be connections. Unless the set is complete, that applies to all members until the next search.
func (f *flows) addContacts(members addressSet, isComplete bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !isComplete {
		f.contacted = nil
	} else if f.contacted != nil {
		maps.Copy(f.contacted, members)
	}
}

// setTargets must be called before the filter gets the targets, so that no search ends the flows to them.
func (f *flows) setTargets(virtual netip.Addr, targets []netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(targets) == 0 {
		delete(f.targets, virtual)
	} else {
		f.targets[virtual] = targets
	}
}

func (f *flows) isTarget(virtual, target netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.targets[virtual], target)
}

// restrict marks the flows to a destination for deletion, except those with a current target of a virtual address. lost contains the
// former targets; empty if they are unknown.
func (f *flows) restrict(to destination, lost ...netip.Addr) {
	f.unwritten.restricted[to], f.unwritten.anyMember = true, f.unwritten.anyMember || len(lost) == 0
	for _, target := range lost {
		f.unwritten.members[target] = true
	}
}

// evict marks the connections through a virtual address for a reset, except those with one of these or the current targets.
func (f *flows) evict(virtual netip.Addr, targets []netip.Addr) {
	f.unwritten.evictions[virtual], f.unwritten.anyMember = targets, true
}

// setRemoved marks the connections of a member for a reset, or undoes this for a new member with its address.
func (f *flows) setRemoved(member netip.Addr, isRemoved bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if isRemoved {
		f.unwritten.removed[member], f.unwritten.members[member] = true, true
	} else {
		delete(f.unwritten.removed, member)
		delete(f.pending.removed, member)
	}
}

func (f *flows) hasMarks() bool { return f.unwritten.anyMember || len(f.unwritten.members) > 0 }

// clean ends the marked flows in the background. The contacts must include all traffic before the last change of the filter.
func (f *flows) clean() {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.Copy(f.pending.restricted, f.unwritten.restricted)
	maps.Copy(f.pending.evictions, f.unwritten.evictions)
	maps.Copy(f.pending.removed, f.unwritten.removed)
	maps.Copy(f.pending.members, f.unwritten.members)
	f.pending.anyMember = f.pending.anyMember || f.unwritten.anyMember
	f.unwritten = newStaleFlows()
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// search is one pass over all flows. It selects those to delete, and collects their members and the established TCP connections.
type search struct {
	*staleFlows
	flows       *flows
	contacted   addressSet
	established []*netlink.ConntrackFlow
}

func (f *flows) newSearch(stale *staleFlows) *search {
	return &search{staleFlows: stale, flows: f, contacted: addressSet{}}
}

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (s *search) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	tcp, ok := flow.ProtoInfo.(*netlink.ProtoInfoTCP)
	if ok && (tcp.State == nl.TCP_CONNTRACK_TIME_WAIT || tcp.State == nl.TCP_CONNTRACK_CLOSE) {
		return false
	}
	for _, direction := range []netlink.IPTuple{flow.Forward, flow.Reverse} {
		if sender, ok := netip.AddrFromSlice(direction.SrcIP.To4()); ok && sender != routerOf(sender) {
			s.contacted[sender] = true
		}
	}
	if ok && tcp.State == nl.TCP_CONNTRACK_ESTABLISHED {
		s.established = append(s.established, flow)
	}
	return (flow.Forward.Protocol != unix.IPPROTO_TCP || ok && tcp.State == nl.TCP_CONNTRACK_SYN_SENT) && s.hasLostTarget(flow)
}

// hasLostTarget reports whether a flow leads to a target that its destination no longer has.
func (s *search) hasLostTarget(flow *netlink.ConntrackFlow) bool {
	address, target := translationOf(flow)
	port := destination{address, flow.Forward.Protocol, flow.Forward.DstPort}
	return (s.restricted[destination{address: address}] || s.restricted[port]) && !s.flows.isTarget(address, target)
}

// isEvicted reports whether a flow leads to a former target of an exclusive service.
func (s *search) isEvicted(flow *netlink.ConntrackFlow) bool {
	address, target := translationOf(flow)
	kept, isMarked := s.evictions[address]
	return isMarked && !slices.Contains(kept, target) && !s.flows.isTarget(address, target)
}

// translationOf returns the address to which the client has sent a flow, and the one that responds.
func translationOf(flow *netlink.ConntrackFlow) (address, target netip.Addr) {
	address, _ = netip.AddrFromSlice(flow.Forward.DstIP.To4())
	target, _ = netip.AddrFromSlice(flow.Reverse.SrcIP.To4())
	return address, target
}
