// Package start delays garbage collection, which short commands don't need. At the start, memory mostly contains
// package-level tables and the flags of commands. Nearly all of it is in use, and scanning it would take as long as the
// whole command `troupe --help`.
package start

import (
	"os"
	"runtime/debug"

	"github.com/troupe-project/troupe/cmd/internal/memory"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/start/pages"
)

// atFirst is the GC percentage until the first collection. Commands that allocate less than about 8 MB end before it.
const atFirst = 300

// CollectGarbage enables the garbage collector, which package pages has disabled.
func CollectGarbage() {
	if os.Getenv("GOGC") != "" {
		debug.SetGCPercent(pages.Collecting)
		return
	}
	debug.SetGCPercent(atFirst)
	memory.EachCollection(func() bool {
		if now := debug.SetGCPercent(pages.Collecting); now != atFirst {
			debug.SetGCPercent(now) // It was configured explicitly.
		}
		return false
	})
}
