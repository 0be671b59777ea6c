// Package pages disables garbage collection while packages are initialized, until package start enables it.
//
// Its imports are minimal, so that Go initializes it before most packages that fill the heap. It is initialized after
// the shim, which needs the collector because it runs as long as its container.
package pages

import (
	"runtime/debug"

	_ "github.com/troupe-project/troupe/isolation/container/shim"
)

// Collecting is the GC percentage that the runtime derived from GOGC.
var Collecting = debug.SetGCPercent(-1)
