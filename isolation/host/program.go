package host

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// UnmapProgram drops the read-only pages of the program. The kernel maps them again from the page cache when they are used.
func UnmapProgram() {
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
