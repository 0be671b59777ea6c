package agent

import (
	"cmp"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/units"
	"github.com/troupe-project/troupe/messages/wire"
)

// exit is the result of an executor.
type exit struct {
	// status is the raw wait status; -1 if unknown.
	status     int32
	message    string
	reasons    []mesos.TaskStatus_Reason
	limitation *mesos.TaskResourceLimitation
	// cause is a constant of package termination; empty if the reason implies the cause.
	cause string
}

// maxConfinedShutdown limits the grace period that a deployer's framework can choose for a shutdown. The master forgets the tasks of a
// removed framework at once, so no command could stop them afterwards.
const maxConfinedShutdown = 10 * time.Second

// shutdownGrace returns the time for an executor to exit by itself.
func (a *Agent) shutdownGrace(e *executor) time.Duration {
	grace := time.Duration(a.config.GetExecutorShutdownGracePeriodNanos())
	if own := e.info.GetShutdownGracePeriod(); own != nil {
		grace = time.Duration(own.GetNanoseconds())
	}
	if secrets.IsConfined(e.framework.info.GetLabels()) {
		return min(grace, maxConfinedShutdown)
	}
	return grace
}

// shutdownExecutor handles a framework's request to stop one of its executors.
func (a *Agent) shutdownExecutor(ctx actors.Context, msg *wire.ShutdownExecutor) {
	if !a.fromMaster(ctx, msg) {
		return
	}
	f := a.frameworks.Get(msg.GetFrameworkId().GetValue())
	if a.phase == recovering || a.phase == disconnected || f == nil || f.terminating {
		ctx.Log().Warn().Str("executor", msg.GetExecutorId().GetValue()).Stringer("phase", a.phase).
			Msg("ignoring shutdown of an executor of an unknown or terminating framework, or while not registered")
		return
	}
	e := f.executors.Get(msg.GetExecutorId().GetValue())
	if e == nil || e.phase == executorTerminating || e.phase == executorTerminated {
		ctx.Log().Warn().Str("executor", msg.GetExecutorId().GetValue()).Msg("ignoring shutdown of an executor that isn't running")
		return
	}
	a.beginShutdown(ctx, e)
}

// beginShutdown asks the executor to exit, and destroys it after its grace period.
func (a *Agent) beginShutdown(ctx actors.Context, e *executor) {
	ctx.Log().Info().Stringer("executor", e).Msg("shutting down executor")
	e.phase = executorTerminating
	a.withdrawEnding(ctx, e)
	ctx.Cancel(e.deadline)
	if !e.peer.IsZero() {
		e.send(ctx, &executorv1.Event{Type: executorv1.Event_SHUTDOWN.Enum()})
	}
	e.deadline = ctx.After(a.shutdownGrace(e), &local.ExecutorShutdownDue{ContainerId: e.containerID()})
	a.executorChanged(e)
}

// shutdownUnused shuts down an executor whose tasks were all killed before delivery.
func (a *Agent) shutdownUnused(ctx actors.Context, e *executor) {
	if e.phase == executorRunning && !e.everSent && len(e.launches) == 0 {
		ctx.Log().Warn().Stringer("executor", e).Msg("shutting down an executor whose tasks were all killed before delivery")
		a.beginShutdown(ctx, e)
	}
}

func (a *Agent) executorShutdownDue(ctx actors.Context, msg *local.ExecutorShutdownDue) {
	if e := a.running[msg.GetContainerId()]; e != nil && e.phase == executorTerminating {
		ctx.Log().Info().Stringer("executor", e).Msg("killing executor after its grace period")
		a.destroy(ctx, e)
	}
}

// executorRegistrationDue ends an executor that did not subscribe in time.
func (a *Agent) executorRegistrationDue(ctx actors.Context, msg *local.ExecutorRegistrationDue) {
	e := a.running[msg.GetContainerId()]
	if e == nil || e.phase != executorRegistering || e.framework.terminating {
		return
	}
	ctx.Log().Warn().Stringer("executor", e).Msg("terminating executor because it did not register in time")
	a.stopExecutor(ctx, e, outcome{mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_EXECUTOR_REGISTRATION_TIMEOUT,
		"Executor did not register within " + units.FormatDuration(time.Duration(a.config.GetExecutorRegistrationTimeoutNanos()))})
}

// stopExecutor destroys the executor. The final updates of its tasks contain the reason.
func (a *Agent) stopExecutor(ctx actors.Context, e *executor, why outcome) {
	e.phase, e.ending = executorTerminating, &why
	a.executorChanged(e)
	a.destroy(ctx, e)
}

// destroy immediately stops the executor. ContainerTerminated follows, after ActorTerminated if it is built in.
func (a *Agent) destroy(ctx actors.Context, e *executor) {
	if !e.actor.IsZero() {
		ctx.Stop(e.actor)
		return
	}
	ctx.Send(a.containers, &local.DestroyContainer{ContainerId: e.container})
}

// executorActorEnded handles the end of a built-in executor. It counts as stopped after its container has been cleaned
// up, because its processes could otherwise still use resources that are already offered to others. The container of a
// finished command task has already been removed.
func (a *Agent) executorActorEnded(ctx actors.Context, e *executor, msg *local.ActorTerminated) {
	e.exited = &exit{}
	if msg.GetCrashed() {
		e.exited = &exit{status: -1, message: "Executor crashed: " + msg.GetReason()}
	}
	e.actor, e.peer, e.containers = actors.PID{}, actors.PID{}, ordered.Map[string, *supervisedContainer]{}
	if e.cleanedUp {
		a.executorEnded(ctx, e, *e.exited)
		return
	}
	e.phase = executorTerminating
	ctx.Cancel(e.deadline)
	a.executorChanged(e)
	ctx.Send(a.containers, &local.WaitContainer{ContainerId: e.container})
	ctx.Send(a.containers, &local.DestroyContainer{ContainerId: e.container})
}

func (a *Agent) containerLaunchFailed(ctx actors.Context, msg *local.ContainerLaunchFailed) {
	if a.relayResponse(ctx, msg) {
		return
	}
	e := a.running[msg.GetContainerId().GetValue()]
	if e == nil {
		return
	}
	if e.exited != nil { // The built-in executor that requested the container has stopped.
		a.executorEnded(ctx, e, *e.exited)
		return
	}
	ctx.Count("slave/container_launch_errors", 1)
	ended := exit{status: -1}
	if e.ending != nil {
		ended.message = msg.GetMessage() // The agent canceled the launch, for example because of a timeout, and knows the reason.
	} else {
		ended.cause = msg.GetCause()
		e.ending = &outcome{mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED,
			"Failed to launch container: " + msg.GetMessage()}
	}
	a.executorEnded(ctx, e, ended)
}

func (a *Agent) containerTerminated(ctx actors.Context, msg *local.ContainerTerminated) {
	if a.relayResponse(ctx, msg) {
		return
	}
	e := a.running[msg.GetContainerId().GetValue()]
	switch {
	case e == nil || !e.actor.IsZero() || msg.GetContainerId().GetParent() != nil:
	case e.exited != nil:
		a.executorEnded(ctx, e, *e.exited)
	default:
		a.executorEnded(ctx, e, exit{
			status: msg.GetWaitStatus(), message: msg.GetMessage(), reasons: msg.GetReasons(), limitation: msg.GetLimitation(), cause: msg.GetCause()})
	}
}

// executorEnded ends the tasks of a stopped executor.
func (a *Agent) executorEnded(ctx actors.Context, e *executor, ended exit) {
	if e.phase == executorTerminated {
		return
	}
	ctx.Log().Info().Stringer("executor", e).Int32("status", ended.status).Msg("executor terminated")
	ctx.Count("slave/executors_terminated", 1)
	e.phase = executorTerminated
	a.removeMember(ctx, e)
	ctx.Cancel(e.deadline)
	ctx.Cancel(e.heartbeat)
	if !e.peer.IsZero() {
		ctx.Unwatch(e.peer)
		ctx.Send(e.peer, &local.CloseStream{Reason: "executor terminated"})
		e.peer = actors.PID{}
	}
	if !e.framework.terminating {
		why := e.lastOutcome(ended)
		for _, t := range e.tasks.All() {
			if !t.terminal() {
				status := a.ownStatus(ctx, t.id(), e.id(), why)
				status.Limitation = ended.limitation
				if ended.cause != "" {
					status.Labels = (&termination.Termination{Cause: ended.cause}).Labels()
				}
				a.takeStatus(ctx, e.framework.id(), status, nil, 0)
			}
		}
	}
	a.executorChanged(e)
	if !e.commandTask {
		a.sendExecutorExited(ctx, e.framework.info.GetId(), e.info.GetExecutorId(), ended.status)
	}
	a.retireExecutor(ctx, e)
}

// lastOutcome returns the final state for the tasks of a stopped executor. The reason of an isolator has precedence
// over the agent's.
func (e *executor) lastOutcome(ended exit) outcome {
	why := outcome{mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, ""}
	var messages []string
	if e.ending != nil {
		why = *e.ending
		messages = append(messages, why.message)
	}
	if len(ended.reasons) > 0 {
		why.reason = ended.reasons[0]
	}
	if ended.message != "" {
		messages = append(messages, ended.message)
	}
	why.message = strings.Join(messages, "; ")
	if why.message == "" {
		why.message = "Executor terminated"
	}
	return why
}

func (a *Agent) sendExecutorExited(ctx actors.Context, f *mesos.FrameworkID, e *mesos.ExecutorID, status int32) {
	if !a.registration.master.IsZero() {
		ctx.Send(a.registration.master, &wire.ExecutorExited{
			AgentId: a.info.GetId(), FrameworkId: f, ExecutorId: e, Status: &status})
	}
}

// retireExecutor removes a stopped executor after all updates are acknowledged.
func (a *Agent) retireExecutor(ctx actors.Context, e *executor) {
	if e.phase != executorTerminated {
		a.executorChanged(e)
		return
	}
	if a.phase == terminating || e.framework.terminating || e.tasks.Len() == 0 {
		a.removeExecutor(ctx, e)
		a.retireFramework(ctx, e.framework)
	}
	a.drained(ctx)
}

// removeExecutor moves a stopped executor to the completed ones. Its sandbox is kept until garbage collection.
func (a *Agent) removeExecutor(ctx actors.Context, e *executor) {
	f := e.framework
	if a.running[e.containerID()] != e {
		return
	}
	delete(a.running, e.containerID())
	f.removeRun(e)
	f.completed.Set(e.containerID(), e)
	for id := range e.tasks.All() {
		delete(f.tasks, id)
	}
	e.launches = nil // No updates are sent for tasks that are not on disk yet.
	if e.durable {
		ctx.Send(a.checkpoint, &local.StoreSentinel{
			AgentId: a.info.GetId(), FrameworkId: f.info.GetId(), ExecutorId: e.info.GetExecutorId(),
			ContainerId: e.container, Correlation: a.whenStored(logOnly{})})
	}
	over := a.runPaths(e)
	if !f.executors.Has(e.id()) {
		over = append(over, a.executorPaths(e)...)
	}
	a.scheduleGarbage(ctx, over)
	a.executorChanged(e)
	for f.completed.Len() > int(a.config.GetMaxCompletedExecutorsPerFramework()) {
		_, oldest, _ := f.completed.Oldest()
		f.completed.Delete(oldest.containerID())
		a.executorForgotten(oldest)
	}
	a.startNext(ctx, e)
}

func (a *Agent) killTask(ctx actors.Context, msg *wire.KillTask) {
	if !a.fromMaster(ctx, msg) {
		return
	}
	f := a.frameworks.Get(msg.GetFrameworkId().GetValue())
	id := msg.GetTaskId().GetValue()
	if a.phase == recovering || a.phase == terminating || f == nil || f.terminating {
		ctx.Log().Warn().Str("task", id).Stringer("phase", a.phase).
			Msg("ignoring a kill: the agent can't, or the task's framework is unknown or terminating")
		return
	}
	t := f.tasks[id]
	switch {
	case t == nil && (f.completedTask(id) || a.streams.Has(taskKey{f.id(), id})):
		// The task has terminated, and its final update was sent or will be. A second one must not follow.
	case t == nil:
		ctx.Log().Warn().Str("task", id).Msg("can't kill a task that no executor runs")
		a.reportAbsent(ctx, f.id(), id, "", msg.GetLaunchedNanos(), outcome{
			droppedState(f.info), mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, "Cannot find executor"})
	case t.launched != 0 && !t.isOf(msg.GetLaunchedNanos()):
		// The task was launched again, and the earlier launch is already being killed. Tasks that a mesos-agent started
		// have no launch time.
	default:
		a.kill(ctx, t, msg.GetKillPolicy())
	}
}

// kill immediately ends a task that has not been delivered, with its whole group. Otherwise it sends a kill to the
// executor.
func (a *Agent) kill(ctx actors.Context, t *task, policy *mesos.KillPolicy) {
	e := t.executor
	switch {
	case t.terminal():
	case e.phase == executorTerminating || e.phase == executorTerminated:
		ctx.Log().Warn().Str("task", t.id()).Msg("ignoring a kill: the executor is terminating")
	case t.undelivered():
		message := "Killed before delivery to the executor"
		if t.launch.group {
			message = "A task within the task group was killed before delivery to the executor"
		}
		for _, member := range t.launch.tasks {
			a.report(ctx, member, outcome{
				mesos.TaskState_TASK_KILLED, mesos.TaskStatus_REASON_TASK_KILLED_DURING_LAUNCH, message})
		}
		a.shutdownUnused(ctx, e)
	case a.awaitsWithdrawal(ctx, t, policy):
	default:
		t.sendKill(ctx, policy)
	}
}

func (t *task) sendKill(ctx actors.Context, policy *mesos.KillPolicy) {
	t.killSent, t.killPolicy = true, cmp.Or(policy, t.killPolicy)
	t.executor.send(ctx, &executorv1.Event{
		Type: executorv1.Event_KILL.Enum(),
		Kill: &executorv1.Event_Kill{TaskId: t.state.GetTaskId(), KillPolicy: policy},
	})
}

// abandonment is the end of a run that never started, because writing its checkpoint or that of its framework failed.
//
// Its tasks are reported after the run is marked as completed on disk. Otherwise the next agent could find the
// incomplete run and report another end of the tasks. If the disk accepts no writes at all, the tasks are reported
// immediately, and the mark is written later.
type abandonment struct {
	executor *executor
	backoff  time.Duration
}

// abandon ends an executor that has not started.
func (a *Agent) abandon(ctx actors.Context, e *executor, why string) {
	if e.phase == executorTerminated {
		return // Its shutdown grace period expired before the disk responded.
	}
	e.ending = &outcome{droppedState(e.framework.info), mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, why}
	if !e.durable {
		a.executorEnded(ctx, e, exit{status: -1})
		return
	}
	// The final updates of its tasks can't be written, either.
	e.durable = false
	e.phase = executorTerminating
	ctx.Cancel(e.deadline)
	a.executorChanged(e)
	a.storeAbandonment(ctx, &abandonment{e, storeRetryMin})
}

func (a *Agent) storeAbandonment(ctx actors.Context, w *abandonment) {
	ctx.Send(a.checkpoint, &local.StoreSentinel{
		AgentId: a.info.GetId(), FrameworkId: w.executor.framework.info.GetId(), ExecutorId: w.executor.info.GetExecutorId(),
		ContainerId: w.executor.container, Correlation: a.whenStored(w)})
}

func (w *abandonment) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	if answer.GetError() != "" {
		a.retryStore(ctx, w.backoff, w)
		if a.disk.refusal == "" {
			return
		}
	}
	a.executorEnded(ctx, w.executor, exit{status: -1})
}

func (w *abandonment) again(ctx actors.Context, a *Agent) {
	if a.isCollected(w.executor) {
		return
	}
	a.storeAbandonment(ctx, &abandonment{w.executor, backoff.Next(w.backoff, storeRetryMin, storeRetryMax)})
}
