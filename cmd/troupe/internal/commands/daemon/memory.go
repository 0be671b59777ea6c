package daemon

import (
	"context"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/memory"
	"github.com/troupe-project/troupe/isolation/host"
)

// usualStartup is the time after which a daemon has usually finished its start.
const usualStartup = 3 * time.Second

// saveMemory returns memory that the daemon doesn't use to the system, until ctx ends. Half of the program's pages are
// only used by the initialization of packages and flags, so they are unmapped once.
func saveMemory(ctx context.Context) {
	time.AfterFunc(usualStartup, host.UnmapProgram)
	go memory.ReleaseWhenIdle(ctx)
}
