//go:build unix

package trace

import (
	"time"

	"golang.org/x/sys/unix"
)

// processorTime returns the CPU time used by the current thread.
func processorTime() time.Duration {
	var used unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used); err != nil {
		panic(err) // supported by Linux and macOS
	}
	return time.Duration(used.Nano())
}
