package framework

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	storeCheckInterval = 5 * time.Second
	// storePatience is how long a change may wait for the store before the framework reports a problem.
	storePatience = 30 * time.Second
)

// storeWatch notices a store that accepts no changes. The scheduler can't report that itself, because its reports wait in the outbox.
type storeWatch struct {
	timer actors.Timer
	// waited is the time for which no change after durable has been stored, in whole intervals.
	waited  time.Duration
	durable uint64
}

func (w *storeWatch) isStalled() bool { return w.waited >= storePatience }

// awaitsStore ignores the time without a master, which is a problem of its own.
func (f *Framework) awaitsStore() bool {
	return f.storing() && f.link.subscribed && !f.ended && f.config.StorePid != ""
}

// watchStore is called at the end of each turn. The timer isn't canceled, so a series of writes needs only one for each interval.
func (f *Framework) watchStore(ctx actors.Context) {
	w, waits := &f.storeWatch, f.awaitsStore()
	if !waits || w.durable != f.outbox.durable {
		wasStalled := w.isStalled()
		w.durable, w.waited = f.outbox.durable, 0
		if w.timer != 0 {
			w.waited = -storeCheckInterval // The current interval has begun before this wait.
		}
		if wasStalled {
			f.renewReport(ctx)
		}
	}
	if waits && w.timer == 0 && !w.isStalled() {
		w.timer = ctx.After(storeCheckInterval, &local.StoreCheckDue{})
	}
}

func (f *Framework) storeCheckDue(ctx actors.Context) {
	w := &f.storeWatch
	w.timer, w.waited = 0, w.waited+storeCheckInterval
	if w.isStalled() {
		ctx.Log().Error().Stringer("waited", w.waited).Msg("failed to store the state; all messages wait for the store")
		f.renewReport(ctx)
	}
}

func stalledStore() *trouble.Trouble {
	return &trouble.Trouble{
		Kind: trouble.StoreStalled, Severity: trouble.Severity_CRITICAL, Next: "troupe masters", Step: reason.Do(reason.ListMasters),
		Text: "the state can't be stored, so no tasks are started and no requests are answered; check the disks of the masters, " +
			"ZooKeeper or the scheduler, whichever stores it",
	}
}
