package memory

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
)

const (
	// idleInterval is the time between two checks. A process is idle if it allocates less than idleAllocations in it,
	// or than its live heap. Garbage that accumulates slowly, as while hosts join, would fragment the heap.
	// The checks coincide with those of a node's monitor.
	idleInterval    = 4 * time.Second
	idleAllocations = 1 << 20
	// worthReleasing is the least garbage for a release, which takes a collection.
	worthReleasing = 2 << 20
	// smallHeap limits the duration of that collection, and the page faults when the work continues.
	smallHeap = 64 << 20
)

// ReleaseWhenIdle returns the garbage of a small heap to the system whenever the process becomes idle, until ctx ends.
// The runtime would keep it for minutes, although it is half of the private memory of a daemon in a small cluster.
func ReleaseWhenIdle(ctx context.Context) {
	var a activity
	allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	for sleep.UntilNext(ctx, idleInterval) {
		if metrics.Read(allocated); a.shouldRelease(allocated[0].Value.Uint64(), liveHeap()) {
			debug.FreeOSMemory()
		}
	}
}

// activity has the sum of all allocations at the previous check, and at the last release.
type activity struct{ checked, released uint64 }

func (a *activity) shouldRelease(allocated, live uint64) bool {
	isIdle := allocated-a.checked < max(idleAllocations, live)
	if a.checked = allocated; !isIdle || allocated-a.released < max(worthReleasing, live/2) || live > smallHeap {
		return false
	}
	a.released = allocated
	return true
}
