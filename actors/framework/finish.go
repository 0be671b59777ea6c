package framework

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// Finish ends the framework and all its tasks after the current message, when all stored changes are durable. It
// reports the outcome to FrameworkConfig.report_pid and stops the actor. A non-nil err reports a failure.
//
// Only a master can end the tasks. If tasks are active or the framework is disconnected, a success therefore waits for a
// master, and becomes a failure if the master refuses the framework. A failure is reported at once; without a master,
// the tasks then continue until the failover_timeout.
func (s *Session) Finish(message string, err error) {
	f := s.framework
	f.outcome = &local.FrameworkFinished{Message: message}
	if err != nil {
		f.outcome = &local.FrameworkFinished{Failed: true, Message: err.Error()}
	}
	if f.awaitsTeardown() {
		s.Log().Warn().Msg("waiting for a master to end the framework and its tasks")
	}
}

// maxTeardowns is the number of TEARDOWN calls without effect after which a framework gives up. The ACLs may forbid them.
const maxTeardowns = 3

// tearDown asks the master to remove the framework. The call has no response, and the master may have just failed. A
// framework with active tasks therefore subscribes again, which masters refuse for a removed framework.
func (f *Framework) tearDown(ctx actors.Context) {
	f.call(ctx, &schedulerv1.Call{Type: schedulerv1.Call_TEARDOWN.Enum()})
	switch {
	case f.outcome.GetFailed(), !f.link.subscribed, f.tasks.live.Len() == 0:
	case f.teardowns == maxTeardowns:
		f.teardownRefused("the master doesn't remove it; check teardown_frameworks in the ACLs")
	default:
		f.teardowns++
		f.link.subscribed, f.link.backoff = false, 0
		f.retryLater(ctx)
		return
	}
	f.finish(ctx, f.outcome)
}

// awaitsTeardown reports whether the scheduler has finished successfully, but no master is known to have removed the framework.
func (f *Framework) awaitsTeardown() bool {
	return !f.ended && !f.outcome.GetFailed() && !f.link.subscribed && f.info.Id != nil
}

// receiveWhileFinishing subscribes until a master grants or refuses it. The scheduler is no longer notified.
func (f *Framework) receiveWhileFinishing(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.MasterDetected, *local.SubscriptionDue, *local.NodeDisconnected, *local.ActorTerminated:
		f.receive(ctx, msg)
	case *local.HandleRequest:
		f.session(ctx).Reply(Refusal(statusServiceUnavailable, "the framework has finished"))
	case *wire.SchedulerCallRefused:
		if msg.GetType() == schedulerv1.Call_SUBSCRIBE && isDenial(msg.GetStatus()) {
			f.teardownRefused(msg.GetMessage())
		}
	case *schedulerv1.Event:
		switch reason := msg.GetError().GetMessage(); {
		case !f.isMaster(ctx.Sender()):
		case msg.GetType() == schedulerv1.Event_SUBSCRIBED:
			f.link.subscribed = true
		case reason == removedFramework:
			f.info.Id = nil // Its tasks were removed with it.
		case msg.GetType() == schedulerv1.Event_ERROR:
			f.teardownRefused(reason)
		}
	}
}

func (f *Framework) teardownRefused(reason string) {
	f.outcome = &local.FrameworkFinished{Failed: true, Message: "the framework has finished, but its tasks may still be running: " + reason}
}
