package agent

import (
	"maps"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// diskRetry is the interval of tests while the disk accepts no writes.
const diskRetry = 5 * time.Second

// disk is the state of the disk with work_dir.
//
// If it accepts no writes, the agent can still report the states of its tasks (store.go, termination.go). It can't
// launch new tasks, because the next agent wouldn't know them. The master stops offering its resources until the disk
// is writable again.
type disk struct {
	watch actors.Timer
	// asked is set while a measurement is in progress.
	asked bool
	// refusal is the error of the last test write; empty if the disk is writable.
	refusal string
	// returns is set after the disk has become writable again, while missing records are written.
	returns bool
	// used is the used fraction of the disk at the last measurement.
	used float64
}

// impediment returns the reason why no tasks can be launched, or "".
func (d *disk) impediment() string {
	if d.refusal == "" {
		return ""
	}
	return "it can't write to its work_dir: " + d.refusal
}

// reported returns the impediment for a message to the master; nil: none.
func (d *disk) reported() *string {
	if d.refusal == "" {
		return nil
	}
	return new(d.impediment())
}

// watchDisk measures the disk periodically, and more frequently while it is not writable.
func (a *Agent) watchDisk(ctx actors.Context) {
	interval := time.Duration(a.config.GetDiskWatchIntervalNanos())
	if a.disk.refusal != "" {
		interval = min(interval, diskRetry)
	}
	a.disk.watch = ctx.After(interval, &local.DiskWatchDue{})
}

func (a *Agent) diskWatchDue(ctx actors.Context) {
	a.measureDisk(ctx)
	a.watchDisk(ctx)
}

func (a *Agent) measureDisk(ctx actors.Context) {
	a.disk.asked = true
	ctx.Send(a.checkpoint, &local.MeasureDiskUsage{})
}

// testDisk tests the disk after a write has failed.
func (a *Agent) testDisk(ctx actors.Context) {
	if !a.disk.asked && a.disk.refusal == "" {
		a.measureDisk(ctx)
	}
}

// diskUsageMeasured removes old directories earlier if the disk is full.
func (a *Agent) diskUsageMeasured(ctx actors.Context, msg *local.DiskUsageMeasured) {
	a.disk.asked = false
	a.updateDiskState(ctx, msg.GetRefusal())
	if msg.GetError() != "" {
		ctx.Log().Error().Str("error", msg.GetError()).Msg("failed to measure disk usage")
		return
	}
	used := msg.GetUsedFraction()
	if !a.images.collector.IsZero() { // Unused images go first, so only the usage that the collector has left since the last time counts.
		used, a.disk.used = min(used, a.disk.used), used
	}
	delay := time.Duration(a.config.GetGcDelayNanos())
	a.removeGarbage(ctx, ctx.Now().Add(delay-AllowedAge(a.config, used)))
}

// updateDiskState reports when the disk is no longer writable, and when it is writable again and missing records have been
// written.
func (a *Agent) updateDiskState(ctx actors.Context, refusal string) {
	switch {
	case refusal != "" && a.disk.refusal == "":
		ctx.Log().Error().Str("error", refusal).Msg("can't write to work_dir; launching no tasks until this is possible")
		a.disk.refusal = refusal
		a.retryStores(ctx) // They fail again, and then nothing waits for them.
		a.diskChanged(ctx)
	case refusal == "" && a.disk.refusal != "" && !a.disk.returns:
		a.disk.returns = true
		a.retryStores(ctx)
		a.resumeLaunches(ctx)
	case refusal != "":
		a.disk.returns = false
	}
}

// resumeLaunches allows launches again after the final states of earlier tasks are on disk. If the agent failed before
// that, the next one would consider these tasks running.
func (a *Agent) resumeLaunches(ctx actors.Context) {
	if !a.disk.returns || a.hasBacklog() {
		return
	}
	ctx.Log().Info().Msg("work_dir is writable again; launching tasks")
	a.disk.refusal, a.disk.returns = "", false
	a.diskChanged(ctx)
}

// hasBacklog reports whether final states of tasks are missing on disk.
func (a *Agent) hasBacklog() bool {
	late := func(w write) bool {
		switch w.(type) {
		case *backlogWrite, *abandonment:
			return true
		}
		return false
	}
	for _, w := range a.stores.writes { // any order: only whether there is one
		if late(w) {
			return true
		}
	}
	for _, w := range a.stores.retries { // any order: only whether there is one
		if late(w) {
			return true
		}
	}
	return false
}

func (a *Agent) diskChanged(ctx actors.Context) {
	if a.disk.watch != 0 { // Otherwise recovery is in progress, and will start the timer.
		ctx.Cancel(a.disk.watch)
		a.watchDisk(ctx)
	}
	a.selfChanged()
	a.updateMaster(ctx)
}

// retryStores immediately retries all failed writes. Their timers then have no effect.
func (a *Agent) retryStores(ctx actors.Context) {
	for _, id := range slices.Sorted(maps.Keys(a.stores.retries)) {
		w := a.stores.retries[id]
		delete(a.stores.retries, id)
		w.again(ctx, a)
	}
}
