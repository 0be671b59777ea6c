package main

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// A machine is idle if its processors work, or wait for a disk or the hypervisor, for less than idleShare of an idleWindow. The load
// average would remember the previous benchmark for minutes.
const (
	idleShare   = 0.05
	idleWindow  = 2 * time.Second
	idleTimeout = 10 * time.Minute
)

// awaitIdleMachine returns an error if the machine stays busy.
func awaitIdleMachine(ctx context.Context) error {
	syscall.Sync()
	return awaitIdle(ctx, func() procfs.CPUStat { return must(must(procfs.NewDefaultFS()).Stat()).CPUTotal })
}

func awaitIdle(ctx context.Context, readTimes func() procfs.CPUStat) error {
	for began, windows := time.Now(), 1; ; windows++ {
		before := readTimes()
		if err := pause(ctx, idleWindow); err != nil {
			return err
		}
		after := readTimes()
		busy := busyTime(after) - busyTime(before)
		switch share := busy / (busy + after.Idle - before.Idle); {
		case share < idleShare:
			return nil
		case time.Since(began) > idleTimeout:
			return fmt.Errorf("the machine is still %.0f%% busy after %v; stop other programs, or omit --write", 100*share, idleTimeout)
		case windows == 3: // The kernel has had time to clean up after the previous benchmark.
			fmt.Fprintf(os.Stderr, "waiting for an idle machine; it is %.0f%% busy\n", 100*share)
		}
	}
}

func busyTime(t procfs.CPUStat) float64 {
	return t.User + t.Nice + t.System + t.Iowait + t.IRQ + t.SoftIRQ + t.Steal
}
