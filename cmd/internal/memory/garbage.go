// Package memory adapts the garbage collector and the heap to the work of a process.
package memory

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// garbage limits the garbage that accumulates before a collection: room in bytes, but at least and at most these
// percentages of the live heap.
type garbage struct {
	room        uint64
	least, most int
}

var (
	muchGarbage   = garbage{room: 512 << 20, least: 100, most: 400} // Go's default is 100.
	littleGarbage = garbage{room: 32 << 20, least: 40, most: 200}
)

// ReduceGC makes the garbage collector of this process run less often, by allowing half a gigabyte of garbage. By
// default, it runs whenever the heap has doubled. With a small heap, that happens all the time, and takes a fifth of a
// busy master's time. If GOGC is set, it remains in effect.
func ReduceGC() { muchGarbage.allow(func() bool { return false }) }

// LimitHeap makes the garbage collector run whenever there are 32 MB of garbage, or with a large heap, at less than
// half of the live heap. This is for a process that shares the machine with others and holds much data. During a burst
// of work, the heap may double, and afterwards unused memory is returned to the system. If GOGC is set, it remains in
// effect, and GOMEMLIMIT always applies.
func LimitHeap() { littleGarbage.allow(afterBursts(debug.FreeOSMemory)) }

// A burst is at least this many collections with less than calm between them.
const (
	burst = 5
	calm  = 3 * time.Second // A busy process with a heap of 200 MB collects about every two seconds.
	// burstPercent is the least GOGC during a burst. With 40, a third of Marathon's time for many launches goes into collections.
	burstPercent = 100
)

// afterBursts returns a function to call after each collection, which reports whether there is a burst. It calls
// giveBack when a burst is over. The runtime itself keeps memory for the next collection, but after a burst, nothing
// triggers one. Returning memory takes a collection, which doesn't count as a burst.
func afterBursts(giveBack func()) (collected func() (isBurst bool)) {
	var collections atomic.Int32
	over := time.AfterFunc(calm, func() {
		if collections.Swap(0) >= burst {
			giveBack()
		}
	})
	return func() bool {
		over.Reset(calm)
		return collections.Add(1) >= burst
	}
}

// allow adjusts the garbage collector to the live heap and calls collected after each collection.
func (g garbage) allow(collected func() (isBurst bool)) {
	if os.Getenv("GOGC") != "" {
		return
	}
	debug.SetGCPercent(g.most)
	EachCollection(func() bool {
		percent := g.percent(liveHeap())
		if collected() {
			percent = max(percent, burstPercent)
		}
		debug.SetGCPercent(percent)
		return true
	})
}

// percent returns the value of GOGC for this many live bytes.
func (g garbage) percent(live uint64) int {
	if live == 0 {
		return g.most
	}
	return int(min(max(100*g.room/live, uint64(g.least)), uint64(g.most)))
}

func liveHeap() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
