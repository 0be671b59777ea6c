package master

import (
	"math"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// disconnectFramework handles a disconnected framework. It keeps its tasks and has its failover_timeout to return.
func (m *Master) disconnectFramework(ctx actors.Context, f *framework) {
	if f.getsOffers() {
		ctx.Send(m.allocator, &local.DeactivateFramework{FrameworkId: f.frameworkID})
	}
	m.unlink(ctx, f)
	m.discardOffersOf(ctx, f)
	m.discardInverseOffers(ctx, f)
	m.changedFramework(f)
	for t := range f.tasks.All() {
		if t.agent != nil && t.proto.GetState().IsTerminal() {
			m.noteTermination(t.agent)
		}
	}
	if f.returning > 0 {
		return // It is connected again after the response of the registry.
	}
	timeout := f.failoverTimeout()
	ctx.Log().Info().Str("framework", f.id).Dur("failover_timeout", timeout).Msg("framework disconnected")
	if timeout <= 0 {
		m.removeFramework(ctx, f)
		return
	}
	f.failover = ctx.After(timeout, &local.FrameworkFailoverDue{FrameworkId: f.id})
}

func (m *Master) failoverDue(ctx actors.Context, msg *local.FrameworkFailoverDue) {
	f := m.frameworks.Get(msg.GetFrameworkId())
	if f == nil || f.connected() {
		return
	}
	ctx.Log().Info().Str("framework", f.id).Msg("framework did not return within its failover_timeout")
	m.removeFramework(ctx, f)
}

// teardown responds after the removal is durable, so that no later master expects the framework to return.
func (m *Master) teardown(ctx actors.Context, f *framework) answer {
	ctx.Count("master/messages_unregister_framework", 1)
	m.endFramework(ctx, f, responseTo(ctx, f, accepted))
	return answeredLater
}

func (m *Master) removeFramework(ctx actors.Context, f *framework) {
	m.endFramework(ctx, f, &response{})
}

// endFramework removes a framework and stops everything that it runs. It continues with `then` after this is stored.
// Its tasks immediately count as killed, without status updates.
func (m *Master) endFramework(ctx actors.Context, f *framework, then continuation) {
	if f.connected() {
		m.closeStream(f, "Framework has been removed")
		m.unlink(ctx, f)
		ctx.Send(m.allocator, &local.DeactivateFramework{FrameworkId: f.frameworkID})
	}
	m.discardOffersOf(ctx, f)
	m.discardInverseOffers(ctx, f)
	shutdown := &wire.ShutdownFramework{FrameworkId: f.frameworkID}
	for a := range m.agents.All() {
		ctx.Send(a.pid, shutdown)
	}
	message := "Framework " + f.id + " removed"
	for t := range f.tasks.All() {
		status := m.masterStatus(ctx, t, mesos.TaskState_TASK_KILLED, mesos.TaskStatus_REASON_FRAMEWORK_REMOVED, message)
		m.updateTask(ctx, t, status, status.GetState(), false)
		m.removeTask(ctx, t)
	}
	for t := range f.unreachable.All() {
		status := m.masterStatus(ctx, t, mesos.TaskState_TASK_KILLED, mesos.TaskStatus_REASON_FRAMEWORK_REMOVED, message)
		m.updateTask(ctx, t, status, status.GetState(), false)
		f.unreachable.Delete(t.id())
		m.completeTask(f, t.proto)
	}
	for a := range m.agents.All() {
		for _, e := range a.executors.All() {
			if e.framework == f {
				m.removeExecutor(ctx, a, e)
			}
		}
	}
	for _, o := range f.operations.All() {
		// The agent is still executing operations with an unknown result. It reports them only to the master from now
		// on.
		o.framework = nil
	}
	ctx.Cancel(f.failover)
	f.unregisteredTime = ctx.Now()
	m.frameworks.Delete(f.id)
	ctx.Send(m.allocator, &local.RemoveFramework{FrameworkId: f.frameworkID})
	m.completeFramework(ctx, f, then)
	m.forgetReferences(ctx, f)
	ctx.Log().Info().Str("framework", f.id).Msg("framework removed")
}

// failoverTimeout returns the time for a disconnected framework to return. Descriptions from agents are not validated,
// so the value may be invalid.
func (f *framework) failoverTimeout() time.Duration {
	seconds := f.info.GetFailoverTimeout()
	switch most := (math.MaxInt64 / 2 * time.Nanosecond); {
	case seconds >= most.Seconds():
		return most
	case seconds > 0:
		return time.Duration(seconds * float64(time.Second))
	}
	return 0
}

// completeFramework adds the framework to the completed ones, which later masters also know, up to the limit.
func (m *Master) completeFramework(ctx actors.Context, f *framework, then continuation) {
	complete := &local.CompleteFramework{Framework: f.registered()}
	if fallen := m.keepCompleted(f); fallen != nil {
		complete.Forgotten = fallen.frameworkID
		if fallen == f {
			complete.Framework = nil
		}
	}
	m.storeCompletion(ctx, complete, then)
}

func (m *Master) storeCompletion(ctx actors.Context, complete *local.CompleteFramework, then continuation) {
	m.store(ctx, &local.ApplyRegistryOperation_CompleteFramework{CompleteFramework: complete}, then)
}

// keepCompleted adds the framework to the list, and returns the one that was removed to respect the limit, if any.
func (m *Master) keepCompleted(f *framework) (fallen *framework) {
	m.completedByID[f.id] = f
	m.changedFramework(f)
	fallen, fell := m.completed.push(f)
	if fell {
		delete(m.completedByID, fallen.id)
		m.forgotFramework(fallen)
	}
	return fallen
}
