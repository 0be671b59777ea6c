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

// cleanInterval is the minimum time between two searches for stale flows, each of which reads all connections.
const cleanInterval = 500 * time.Millisecond

// destination is a virtual address with all its ports, or a published port.
type destination struct {
	address  netip.Addr
	protocol byte
	port     uint16
}

// flows makes the kernel forget translations to removed targets. Otherwise a steady UDP sender would keep its target
// permanently, and a TCP client would repeat its first packet to a dead host. Established TCP connections continue until
// their member is removed or given up, or an exclusive service gets another target; see resets.go.
type flows struct {
	// These wait until the filter has the new targets.
	unwritten, unwrittenEvictions remainingTargets
	wake                          chan struct{}

	mu                 sync.Mutex
	pending, evictions remainingTargets
	// removed contains the members whose connections are not reset yet.
	removed map[netip.Addr]bool
}

type remainingTargets map[destination][]netip.Addr

func startFlows(space namespace, log zerolog.Logger) *flows {
	f := &flows{
		unwritten: remainingTargets{}, unwrittenEvictions: remainingTargets{}, pending: remainingTargets{}, evictions: remainingTargets{},
		removed: map[netip.Addr]bool{}, wake: make(chan struct{}, 1),
	}
	go func() {
		for range f.wake {
			f.mu.Lock()
			remaining, evictions, removed := f.pending, f.evictions, f.removed
			f.pending, f.evictions, f.removed = remainingTargets{}, remainingTargets{}, map[netip.Addr]bool{}
			f.mu.Unlock()
			err := space.do(func() (err error) {
				if len(remaining) > 0 {
					_, err = netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, remaining)
				}
				if len(removed)+len(evictions) > 0 {
					err = errors.Join(err, resetConnections(removed, evictions))
				}
				return err
			})
			if err != nil {
				log.Warn().Err(err).Msg("failed to end the flows to removed instances")
			}
			time.Sleep(cleanInterval)
		}
	}()
	return f
}

// restrict marks the flows to a destination for deletion, except those with one of the targets.
func (f *flows) restrict(to destination, targets []netip.Addr) { f.unwritten[to] = targets }

// evict marks the connections through a virtual address for a reset, except those with one of the targets.
func (f *flows) evict(virtual netip.Addr, targets []netip.Addr) {
	f.unwrittenEvictions[destination{address: virtual}] = targets
}

// setRemoved marks the connections of a member for a reset, or undoes this for a new member with its address.
func (f *flows) setRemoved(member netip.Addr, isRemoved bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if delete(f.removed, member); isRemoved {
		f.removed[member] = true
	}
}

// clean ends the marked flows in the background.
func (f *flows) clean() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.unwritten)+len(f.unwrittenEvictions)+len(f.removed) == 0 {
		return
	}
	maps.Copy(f.pending, f.unwritten)
	maps.Copy(f.evictions, f.unwrittenEvictions)
	f.unwritten, f.unwrittenEvictions = remainingTargets{}, remainingTargets{}
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (r remainingTargets) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	if tcp, ok := flow.ProtoInfo.(*netlink.ProtoInfoTCP); flow.Forward.Protocol == unix.IPPROTO_TCP && (!ok || tcp.State != nl.TCP_CONNTRACK_SYN_SENT) {
		return false
	}
	return r.excludes(flow)
}

// excludes reports whether a flow leads to a target that its destination no longer has.
func (r remainingTargets) excludes(flow *netlink.ConntrackFlow) bool {
	address, _ := netip.AddrFromSlice(flow.Forward.DstIP.To4())
	target, _ := netip.AddrFromSlice(flow.Reverse.SrcIP.To4())
	targets, changed := r[destination{address: address}]
	if !changed {
		targets, changed = r[destination{address, flow.Forward.Protocol, flow.Forward.DstPort}]
	}
	return changed && !slices.Contains(targets, target)
}
