package router

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
)

// limitMemory keeps huge pages out of the heap of the process. If the host runs out of memory, the kernel kills
// containers first, since all of them depend on this process.
func limitMemory() {
	unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0)
	os.WriteFile("/proc/self/oom_score_adj", []byte("-900"), 0)
}

// memory returns unused memory of the process to the host.
type memory struct {
	// allocated is the sum of all allocations at the previous call of release, and released that at the last release.
	allocated, released uint64
	// lastChange is the time of the last change of the table.
	lastChange time.Time
}

// release frees garbage after a burst of allocations has ended. The first time, it also unmaps the pages of the program,
// most of which only its initialization has used. This saves about 25 MB. It returns false during a burst.
func (m *memory) release() bool {
	const calm, worthwhile = 256 << 10, 2 << 20
	const rolloutGap = 3 * time.Second // longer than the time between the changes of a rollout
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	previous := m.allocated
	if m.allocated = sample[0].Value.Uint64(); m.allocated-previous > calm || time.Since(m.lastChange) < rolloutGap {
		return false
	}
	if m.released == 0 || m.allocated-m.released >= worthwhile {
		debug.FreeOSMemory()
		m.released = m.allocated
		host.UnmapProgram()
	}
	return true
}
