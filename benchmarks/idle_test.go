package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/procfs"
)

// busyFor returns the times of a processor that waits for its disk until a duration has passed.
func busyFor(duration time.Duration) func() procfs.CPUStat {
	began := time.Now()
	return func() procfs.CPUStat {
		busy := min(time.Since(began), duration)
		return procfs.CPUStat{Iowait: busy.Seconds(), Idle: (time.Since(began) - busy).Seconds()}
	}
}

func TestStoredFiguresNeedAnIdleMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if err := awaitIdle(t.Context(), busyFor(time.Minute)); err != nil || time.Since(began) != time.Minute+idleWindow {
			t.Errorf("a machine that is busy for a minute: got %v after %v", err, time.Since(began))
		}
		if err := awaitIdle(t.Context(), busyFor(time.Hour)); err == nil || !strings.Contains(err.Error(), "still 100% busy") {
			t.Errorf("a machine that stays busy: got %v", err)
		}
	})
}
