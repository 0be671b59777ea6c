package shim

import (
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/internal/plain"
	"github.com/troupe-project/troupe/isolation/process"
)

// idleDelay is the time, in nanoseconds, after which a shim expects a long wait and releases memory. If tasks follow
// one another, the shim would soon need this memory again.
const idleDelay = 100e6

// constantsReleased is true after the constants were released. This is done only once, because few pages are loaded
// again.
var constantsReleased bool

// awaitAgent waits until the socket to the agent has one of the events, or an error condition.
func awaitAgent(events int16) {
	if !constantsReleased && !awaitEvent(fdAgent, events, idleDelay) {
		releaseConstants()
		constantsReleased = true
	}
	awaitEvent(fdAgent, events, forever)
}

// releaseConstants releases the pages with the binary's constants. When the Go runtime starts, it reads the types of
// the whole program. These 7 MB would count as memory of the shim, although it doesn't need them again. The pages stay
// in the page cache, and the kernel loads them again if necessary. Code pages are not released, because those in memory
// are in use.
func releaseConstants() {
	maps, err := process.ReadFile("/proc/self/maps")
	if err != nil {
		return
	}
	start, end := constants(string(maps), uint64(uintptr(unsafe.Pointer(unsafe.StringData(environmentMode)))))
	syscall.RawSyscall(syscall.SYS_MADVISE, uintptr(start), uintptr(end-start), syscall.MADV_DONTNEED)
}

// constants returns the mapping that contains the given address of a constant. The argument maps consists of lines such
// as
//
//	013b6000-026f5000 r--p 00fb6000 fe:00 1234   /usr/bin/troupe
//
// The result is empty if the mapping is writable, because changes would be lost.
func constants(maps string, address uint64) (start, end uint64) {
	for maps != "" {
		var line string
		line, maps = cut(maps, '\n')
		fields := plain.Fields(line)
		if len(fields) < 2 {
			continue
		}
		from, to := cut(fields[0], '-')
		start, _ = plain.ParseUint(from, 16)
		end, _ = plain.ParseUint(to, 16)
		if start <= address && address < end && plain.Index(fields[1], 'w') < 0 {
			return start, end
		}
	}
	return 0, 0
}
