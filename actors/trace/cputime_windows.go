package trace

import "time"

var processStart = time.Now()

// processorTime returns the elapsed time, which is an upper bound of the CPU time used by the current thread.
func processorTime() time.Duration { return time.Since(processStart) }
