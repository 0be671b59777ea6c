// Package verbosity changes the log level of this process, permanently or temporarily. Several APIs can change it. The
// last change applies, and the usual level is restored when its duration has passed.
package verbosity

import (
	"sync"
	"time"

	"github.com/rs/zerolog"
)

var state struct {
	sync.Mutex
	raised  uint32
	usual   zerolog.Level // the level that restore sets
	restore *time.Timer   // nil: the log has its usual level
}

// Raised returns the number of Mesos' verbose levels by which the log level is raised.
func Raised() uint32 {
	state.Lock()
	defer state.Unlock()
	return state.raised
}

// Raise raises the log level by a number of Mesos' verbose levels for the duration. All values except 0 have the same
// effect.
func Raise(levels uint32, duration time.Duration) {
	state.Lock()
	defer state.Unlock()
	level := usual()
	if levels > 0 {
		level = min(level, zerolog.DebugLevel)
	}
	show(level, levels)
	restoreAfter(duration)
}

// Set sets the log level for the duration; 0: permanently.
func Set(level zerolog.Level, duration time.Duration) {
	state.Lock()
	defer state.Unlock()
	usual()
	show(level, 0)
	if duration > 0 {
		restoreAfter(duration)
	}
}

// usual cancels the temporary change, if there is one, and returns the level without it.
func usual() zerolog.Level {
	if state.restore == nil {
		state.usual = zerolog.GlobalLevel()
	} else {
		state.restore.Stop()
		state.restore = nil
	}
	return state.usual
}

func show(level zerolog.Level, raised uint32) {
	state.raised = raised
	zerolog.SetGlobalLevel(level)
}

func restoreAfter(duration time.Duration) {
	var timer *time.Timer
	timer = time.AfterFunc(duration, func() {
		state.Lock()
		defer state.Unlock()
		if state.restore == timer { // otherwise another change was made while this one waited for the lock
			show(state.usual, 0)
			state.restore = nil
		}
	})
	state.restore = timer
}
