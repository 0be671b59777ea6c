package framework

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// ReportTroubles reports problems of the framework to the master, which shows them to the operators of the cluster.
// Each report replaces the previous one; an empty report means that there are no problems. Mesos masters don't support
// this.
func (s *Session) ReportTroubles(troubles ...*trouble.Trouble) {
	s.framework.replaceTroubles(s, troubles)
}

// ReportFurtherTroubles is like ReportTroubles, but the master continues to report the framework's failing, slow and unhealthy tasks.
func (s *Session) ReportFurtherTroubles(troubles ...*trouble.Trouble) {
	s.framework.revise(s, &wire.ReportTroubles{Troubles: troubles, OnlyStore: new(true)})
}

func (f *Framework) replaceTroubles(ctx actors.Context, troubles []*trouble.Trouble) {
	f.revise(ctx, &wire.ReportTroubles{Troubles: troubles})
}

// renewReport repeats the scheduler's problems after the store has stalled or recovered, or the readiness has changed.
func (f *Framework) renewReport(ctx actors.Context) {
	next := &wire.ReportTroubles{Troubles: f.troubles.GetTroubles()}
	if f.troubles == nil || f.troubles.GetOnlyStore() {
		next.OnlyStore = new(true)
	}
	f.revise(ctx, next)
}

func (f *Framework) revise(ctx actors.Context, next *wire.ReportTroubles) {
	if f.troubles != nil {
		next.Revision = new(f.troubles.GetRevision() + 1)
	}
	f.troubles = next
	f.report(ctx)
}

func (f *Framework) report(ctx actors.Context) {
	if !f.link.subscribed {
		return
	}
	last := f.troubles
	report := &wire.ReportTroubles{FrameworkId: f.info.Id, Troubles: last.Troubles, Revision: last.Revision, OnlyStore: last.OnlyStore}
	report.Readiness = f.readiness.reported
	if !f.storeWatch.isStalled() {
		f.send(ctx, f.link.master, report)
		return
	}
	report.Troubles = append([]*trouble.Trouble{stalledStore()}, last.Troubles...)
	ctx.Send(f.link.master, report) // The outbox waits for the store.
}

// stopWithStoreError ends the framework because its state can't be stored. It reports the reason to the master, since
// operators would otherwise only see that the framework has disconnected.
func (f *Framework) stopWithStoreError(ctx actors.Context, reason string) {
	if !f.ended {
		f.replaceTroubles(ctx, []*trouble.Trouble{{Kind: trouble.FrameworkEnded, Severity: trouble.Severity_CRITICAL, Text: reason}})
	}
	f.end(ctx, reason)
}

// TroubleWatch checks periodically for problems of a framework and reports changes to the master. It stops when no
// problems are possible.
type TroubleWatch struct {
	announced bool // The master knows that this framework reports problems of its tasks.
	waits     bool // A timer is running.
	reported  []*trouble.Trouble
}

// troublesInterval is the interval between two checks.
const troublesInterval = 3 * time.Second

// Begin tells the master that the framework will send reports. The master then stops reporting failed tasks of this
// framework itself. Problems that were already reported remain.
func (w *TroubleWatch) Begin(s *Session) {
	if !w.announced && !w.Reported() {
		s.ReportTroubles()
	}
	w.announced = true
}

// Reported reports whether the master currently shows any problems.
func (w *TroubleWatch) Reported() bool { return len(w.reported) > 0 }

// Await delivers due to the scheduler after a short delay if there may be new problems (mayBe).
func (w *TroubleWatch) Await(s *Session, mayBe bool, due actors.Message) {
	if !w.waits && mayBe {
		w.waits = true
		s.After(troublesInterval, due)
	}
}

// Report must be called when the scheduler receives the due message, with the current problems.
func (w *TroubleWatch) Report(s *Session, found []*trouble.Trouble) {
	w.waits = false
	if !trouble.Same(found, w.reported) {
		w.reported = found
		s.ReportTroubles(found...)
	}
}

// A framework that can't launch anything reports this after a few seconds; offers take at most one second. The interval
// between checks grows, since the framework may not need offers for a long time.
const (
	minWaitsPause = 5 * time.Second
	maxWaitsPause = 10 * time.Minute
)

// waits is the state of a framework that has not launched anything yet.
type waits struct {
	pause time.Duration
	// suppressed contains the roles for which the scheduler doesn't want offers.
	suppressed map[string]bool
}

// suppress records whether offers are wanted for these roles, or for the entire framework if none are given.
func (f *Framework) suppress(roles []string, suppressed bool) {
	if len(roles) == 0 {
		roles = f.info.SubscribedRoles()
	}
	if f.waits.suppressed == nil {
		f.waits.suppressed = map[string]bool{}
	}
	for _, role := range roles {
		f.waits.suppressed[role] = suppressed
	}
}

// wantsOffers returns false if the scheduler has nothing to launch.
func (f *Framework) wantsOffers() bool {
	return slices.ContainsFunc(f.info.SubscribedRoles(), func(role string) bool { return !f.waits.suppressed[role] })
}

func (f *Framework) watchWaits(ctx actors.Context) {
	if f.config.WaitsPid != "" {
		f.waits.pause = backoff.Next(f.waits.pause, minWaitsPause, maxWaitsPause)
		ctx.After(f.waits.pause, &local.WaitingCheckDue{})
	}
}

// waitsDue reports once that the framework has received offers without launching anything, since that may be intended.
// It reports a missing master repeatedly.
func (f *Framework) waitsDue(ctx actors.Context) {
	if f.ended || f.tasks.live.Len()+f.tasks.ended.Len() > 0 {
		return
	}
	waits := &local.FrameworkWaiting{MasterPid: f.link.master.Text()}
	if f.link.subscribed {
		waits.FrameworkId = f.info.GetId().GetValue()
	}
	if !f.link.subscribed || f.wantsOffers() {
		ctx.Send(parsePID(f.config.WaitsPid), waits)
	}
	if !f.link.subscribed || !f.wantsOffers() {
		f.watchWaits(ctx)
	}
}
