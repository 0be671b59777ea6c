package router

import (
	"fmt"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strings"

	"golang.org/x/sys/unix"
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
}

// release frees garbage after a burst of allocations has ended. The first time, it also unmaps the pages of the program,
// most of which only its initialization has used. This saves about 25 MB.
func (m *memory) release() {
	const calm, worthwhile = 256 << 10, 2 << 20
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	previous := m.allocated
	if m.allocated = sample[0].Value.Uint64(); m.allocated-previous > calm || m.released > 0 && m.allocated-m.released < worthwhile {
		return
	}
	debug.FreeOSMemory()
	m.released = m.allocated
	unmapProgram()
}

// unmapProgram drops the read-only pages of the program. The kernel maps them again from the page cache when they are used.
func unmapProgram() {
	maps, _ := os.ReadFile("/proc/self/maps")
	program, _ := os.Readlink("/proc/self/exe")
	for line := range strings.Lines(string(maps)) {
		var start, end uintptr
		var permissions string
		_, err := fmt.Sscanf(line, "%x-%x %s", &start, &end, &permissions)
		// Only code, and constants at a fixed address. Those of a position-independent program contain relocations.
		if err == nil && strings.HasSuffix(line, " "+program+"\n") && (permissions == "r-xp" || permissions == "r--p" && end < 1<<31) {
			unix.Syscall(unix.SYS_MADVISE, start, end-start, unix.MADV_DONTNEED)
		}
	}
}
