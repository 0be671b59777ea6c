// Package race tells tests whether they run under the race detector.
package race

import (
	"runtime/debug"
	"slices"
)

// Enabled reports whether this binary was built with the race detector.
func Enabled() bool {
	build, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
