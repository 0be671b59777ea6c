package agent

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/wire"
)

// HTTP statuses of responses to executors (Mesos: src/slave/http.cpp, Http::executor).
const (
	statusOK             = 200
	statusAccepted       = 202
	statusBadRequest     = 400
	statusForbidden      = 403
	statusNotImplemented = 501
	statusUnavailable    = 503
)

const notRecovered = "Agent has not finished recovery"

// executorCall handles a call of an executor that is an actor. Errors are logged, because they are always caused by
// defects.
func (a *Agent) executorCall(ctx actors.Context, call *executorv1.Call) {
	e, status, message := a.admitCall(call)
	if status == statusOK && e.actor != ctx.Sender() {
		status, message = statusForbidden, "the executor is connected as another actor"
	}
	switch {
	case status == statusAccepted:
	case status != statusOK:
		ctx.Log().Warn().Stringer("from", ctx.Sender()).Uint32("status", status).Str("why", message).
			Msg("refusing an executor's call")
	default:
		a.perform(ctx, e, call, ctx.Sender())
	}
}

// handleExecutorCall handles a call of an executor over HTTP.
func (a *Agent) handleExecutorCall(ctx actors.Context, msg *local.HandleExecutorCall) {
	answer := func(status uint32, message string) {
		ctx.Reply(&local.CallAnswered{Status: status, Message: message})
	}
	call := msg.GetCall()
	subscribe := call.GetType() == executorv1.Call_SUBSCRIBE
	if a.phase == recovering && (!a.recovery.reconnecting || !subscribe && call.GetType() != executorv1.Call_HEARTBEAT) {
		answer(statusUnavailable, notRecovered)
		return
	}
	e, status, message := a.admitCall(call)
	if status != statusOK {
		answer(status, message)
		return
	}
	if e.builtIn() != "" {
		// The sender is not the executor, because that is an actor in this node.
		answer(statusForbidden, "Executor is not subscribed")
		return
	}
	if secrets.IsConfined(e.info.GetLabels()) && hasLargeStatus(call) {
		answer(statusBadRequest, "A status of a confined executor has at most 64 KB; send a larger result in a message")
		return
	}
	if !subscribe {
		answer(statusAccepted, "")
		a.perform(ctx, e, call, actors.PID{})
		return
	}
	stream, err := actors.ParsePID(msg.GetStreamPid())
	if err != nil || stream.IsZero() {
		answer(statusBadRequest, "SUBSCRIBE without a stream to send events to")
		return
	}
	answer(statusOK, "")
	a.perform(ctx, e, call, stream)
}

// maxConfinedStatus limits what a deployer's executor can make the master keep for a task.
const maxConfinedStatus = 64 << 10

func hasLargeStatus(call *executorv1.Call) bool {
	isLarge := func(update *executorv1.Call_Update) bool { return proto.Size(update) > maxConfinedStatus }
	return isLarge(call.GetUpdate()) || slices.ContainsFunc(call.GetSubscribe().GetUnacknowledgedUpdates(), isLarge)
}

// admitCall returns the executor that sent a call. If the status is not 200, it is the response, and the call is
// finished. 202 is returned for heartbeats, which only keep the connection open.
func (a *Agent) admitCall(call *executorv1.Call) (*executor, uint32, string) {
	if err := calls.ValidateExecutor(call); err != nil {
		return nil, statusBadRequest, "Failed to validate Executor::Call: " + err.Error()
	}
	if call.GetType() == executorv1.Call_HEARTBEAT {
		return nil, statusAccepted, ""
	}
	f := a.frameworks.Get(call.GetFrameworkId().GetValue())
	if f == nil {
		return nil, statusBadRequest, "Framework cannot be found"
	}
	e := f.executors.Get(call.GetExecutorId().GetValue())
	switch {
	case e == nil:
		return nil, statusBadRequest, "Executor cannot be found"
	case e.phase == executorRegistering && call.GetType() != executorv1.Call_SUBSCRIBE:
		return nil, statusForbidden, "Executor is not subscribed"
	case call.GetType() == executorv1.Call_UNKNOWN:
		return nil, statusNotImplemented, ""
	}
	return e, statusOK, ""
}

func (a *Agent) perform(ctx actors.Context, e *executor, call *executorv1.Call, peer actors.PID) {
	switch call.GetType() {
	case executorv1.Call_SUBSCRIBE:
		a.subscribe(ctx, e, call.GetSubscribe(), peer)
	case executorv1.Call_UPDATE:
		a.executorUpdate(ctx, e, call.GetUpdate().GetStatus())
	case executorv1.Call_MESSAGE:
		a.executorMessage(ctx, e, call.GetMessage())
	}
}

// executorMessage forwards data to the framework, without guaranteed delivery.
func (a *Agent) executorMessage(ctx actors.Context, e *executor, msg *executorv1.Call_Message) {
	if a.phase != registered || e.framework.terminating {
		ctx.Log().Warn().Stringer("executor", e).Stringer("phase", a.phase).Msg("dropping a message from the executor")
		ctx.Count("slave/invalid_framework_messages", 1)
		return
	}
	ctx.Count("slave/valid_framework_messages", 1)
	ctx.Send(a.registration.master, &wire.ExecutorMessage{
		AgentId: a.info.GetId(), FrameworkId: e.framework.info.GetId(), ExecutorId: e.info.GetExecutorId(), Data: msg.GetData()})
}

// handleFrameworkMessage handles a message that a scheduler sent without the master, if it is from the framework's
// scheduler. That may be a previous leader, or one that has not subscribed yet.
func (a *Agent) handleFrameworkMessage(ctx actors.Context, msg *local.HandleFrameworkMessage) {
	f := a.frameworks.Get(msg.GetMessage().GetFrameworkId().GetValue())
	known := f != nil && f.scheduler != "" && f.scheduler == msg.GetScheduler()
	a.tellExecutor(ctx, msg.GetMessage(), known && (a.phase == registered || a.phase == disconnected))
}

func (a *Agent) frameworkMessage(ctx actors.Context, msg *wire.FrameworkMessage) {
	a.tellExecutor(ctx, msg, a.phase == registered)
}

// tellExecutor forwards data from a framework to an executor, without guaranteed delivery.
func (a *Agent) tellExecutor(ctx actors.Context, msg *wire.FrameworkMessage, welcome bool) {
	f := a.frameworks.Get(msg.GetFrameworkId().GetValue())
	if welcome && f != nil && !f.terminating {
		if e := f.executors.Get(msg.GetExecutorId().GetValue()); e != nil && e.phase == executorRunning {
			ctx.Count("slave/valid_framework_messages", 1)
			e.send(ctx, &executorv1.Event{
				Type: executorv1.Event_MESSAGE.Enum(), Message: &executorv1.Event_Message{Data: msg.GetData()}})
			return
		}
	}
	ctx.Log().Warn().Str("framework", msg.GetFrameworkId().GetValue()).Str("executor", msg.GetExecutorId().GetValue()).
		Msg("dropping a framework's message: its executor does not run, or the sender is not its scheduler")
	ctx.Count("slave/invalid_framework_messages", 1)
}

// subscribe handles the subscription of an executor: its first one, or after a broken connection or an agent restart.
func (a *Agent) subscribe(ctx actors.Context, e *executor, call *executorv1.Call_Subscribe, peer actors.PID) {
	if a.phase == terminating || e.framework.terminating || e.phase == executorTerminating || e.phase == executorTerminated {
		ctx.Log().Warn().Stringer("executor", e).Stringer("state", e.phase).Msg("shutting down an executor that subscribed too late")
		ctx.Send(peer, &executorv1.Event{Type: executorv1.Event_SHUTDOWN.Enum()})
		if e.actor.IsZero() {
			ctx.Send(peer, &local.CloseStream{Reason: "shutdown"})
		}
		return
	}
	// An actor only repeats its subscription if it has not received the response yet, because no messages are lost
	// within a node.
	repeated := e.peer == peer
	a.connect(ctx, e, peer)
	if a.shutdownUnused(ctx, e); e.phase == executorRunning {
		e.send(ctx, &executorv1.Event{
			Type: executorv1.Event_SUBSCRIBED.Enum(),
			Subscribed: &executorv1.Event_Subscribed{
				ExecutorInfo: e.info, FrameworkInfo: e.framework.info, AgentInfo: a.info, ContainerId: e.container,
			},
		})
		a.executorChanged(e)
		for _, update := range call.GetUnacknowledgedUpdates() {
			a.executorUpdate(ctx, e, update.GetStatus())
		}
		if !repeated {
			a.dropForgotten(ctx, e, call.GetUnacknowledgedTasks())
		}
		a.deliver(ctx, e)
	}
	a.recoveryStep(ctx)
}

// connect sets the receiver of the executor's events, and closes an earlier connection.
func (a *Agent) connect(ctx actors.Context, e *executor, peer actors.PID) {
	ctx.Log().Info().Stringer("executor", e).Msg("executor subscribed")
	ctx.Cancel(e.deadline)
	if e.actor.IsZero() {
		if !e.peer.IsZero() && e.peer != peer {
			ctx.Unwatch(e.peer)
			ctx.Send(e.peer, &local.CloseStream{Reason: "the executor subscribed again"})
		}
		ctx.Cancel(e.heartbeat)
		ctx.Watch(peer)
		a.armHeartbeat(ctx, e)
	}
	e.peer = peer
	e.phase = executorRunning
}

// dropForgotten reports delivered tasks that the executor doesn't know. They were lost when the agent restarted or the
// connection broke.
func (a *Agent) dropForgotten(ctx actors.Context, e *executor, known []*mesos.TaskInfo) {
	listed := map[string]bool{}
	for _, info := range known {
		listed[info.GetTaskId().GetValue()] = true
	}
	for _, t := range e.tasks.All() {
		if t.shelf == local.LocalTaskChanged_LAUNCHED && t.state.GetState() == mesos.TaskState_TASK_STAGING && !listed[t.id()] {
			a.report(ctx, t, outcome{
				droppedState(e.framework.info), mesos.TaskStatus_REASON_AGENT_RESTARTED, "Task launched during agent restart"})
			if e.commandTask {
				// The container belongs to the executor, and may still be running the task.
				a.beginShutdown(ctx, e)
			}
		}
	}
}
