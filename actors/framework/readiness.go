package framework

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/wire"
)

// ReportNotReady makes the deployment of the app in which the scheduler runs wait until ReportReady, and show the reason. The app's
// instance keeps running. A scheduler is ready at its first subscription, unless it calls this in Started or Subscribed. Like a readiness
// check, reports have no effect after the instance has been ready, or if the scheduler isn't an app.
func (s *Session) ReportNotReady(reason string) {
	s.framework.readiness.reason = cmp.Or(strings.ToValidUTF8(reason, "?"), "no reason given")
}

// ReportReady ends the wait that ReportNotReady has begun.
func (s *Session) ReportReady() { s.framework.readiness.reason = "" }

// ReportFailedAttempt counts like a failed instance of the app while the scheduler isn't ready. Three of them fail an update, and one
// fails a new app, without a wait for the timeout. Call it when a task fails that the scheduler needs to become ready.
func (s *Session) ReportFailedAttempt(cause string) {
	r := &s.framework.readiness
	r.failures, r.lastFailure = r.failures+1, strings.ToValidUTF8(cause, "?")
}

// readiness is the content of the next wire.SchedulerReadiness.
type readiness struct {
	reason, lastFailure string
	failures            uint32
	// reported is part of each report of problems; nil before the first subscription.
	reported *wire.SchedulerReadiness
}

// reportReadiness is called at the end of each turn.
func (f *Framework) reportReadiness(ctx actors.Context) {
	if f.config.TaskId == "" || !f.link.subscribed || f.id.storing || f.ended {
		return
	}
	r := &f.readiness
	next := &wire.SchedulerReadiness{TaskId: new(f.config.TaskId)}
	if r.reason != "" {
		next.Reason, next.Failures, next.LastFailure = new(r.reason), new(r.failures), new(r.lastFailure)
	}
	if !proto.Equal(next, r.reported) {
		r.reported = next
		f.renewReport(ctx)
	}
}
