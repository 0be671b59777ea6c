package executor

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/termination"
)

const (
	sigkill = 9
	sigterm = 15
)

const (
	// defaultGrace is the time between SIGTERM and SIGKILL without a kill policy.
	defaultGrace = 3 * time.Second
	// shutdownReserve is the part of the shutdown grace period reserved for the last updates. After the grace period,
	// the agent kills all remaining processes and reports the tasks as failed.
	shutdownReserve = 2 * time.Second
)

// kill is the state of a task that is being killed.
type kill struct {
	began time.Time
	// deadline is the time of SIGKILL. escalation has fired if killed is set.
	deadline   time.Time
	escalation actors.Timer
	killed     bool
}

// killTask handles a kill request of the framework. Its kill policy overrides that of the task.
func (e *Executor) killTask(ctx actors.Context, msg *executorv1.Event_Kill) {
	t := e.task(msg.GetTaskId().GetValue())
	if t == nil {
		ctx.Log().Warn().Str("task", msg.GetTaskId().GetValue()).Msg("ignoring a kill of a task that is not running")
		return
	}
	grace := t.grace()
	if msg.GetKillPolicy().GetGracePeriod() != nil {
		grace = time.Duration(msg.GetKillPolicy().GetGracePeriod().GetNanoseconds())
	}
	e.kill(ctx, t, grace)
}

// grace returns the task's own grace period.
func (t *task) grace() time.Duration {
	if grace := t.info.GetKillPolicy().GetGracePeriod(); grace != nil {
		return time.Duration(grace.GetNanoseconds())
	}
	return defaultGrace
}

// kill starts to kill a task, or shortens its grace period. If its group is not running yet, all tasks of the group are
// killed.
func (e *Executor) kill(ctx actors.Context, t *task, grace time.Duration) {
	switch {
	case t.exited: // The containerizer is about to report its result.
		return
	case t.kill != nil:
		e.shortenKill(ctx, t, grace)
		return
	case t.ended != nil:
		// The end is reported after the launch of the group, which can't be completed any more.
		e.killGroup(ctx, t.group)
		return
	}
	ctx.Cancel(t.completion)
	e.stopCheckers(ctx, t)
	t.kill = &kill{began: ctx.Now()}
	if !t.overdue && t.state() != mesos.TaskState_TASK_KILLING && e.framework.Can(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE) {
		e.update(ctx, e.newStatus(ctx, t, mesos.TaskState_TASK_KILLING, outcome{}))
	}
	// The containerizer destroys a container that has no process yet.
	e.signal(ctx, t, sigterm)
	e.armEscalation(ctx, t, grace)
	if !t.group.running {
		e.killGroup(ctx, t.group)
	}
}

// shortenKill applies the grace period of a repeated kill request. It starts with the first request and can only become
// shorter, since frameworks repeat requests.
func (e *Executor) shortenKill(ctx actors.Context, t *task, grace time.Duration) {
	if !t.kill.killed && t.kill.began.Add(grace).Before(t.kill.deadline) {
		ctx.Cancel(t.kill.escalation)
		e.armEscalation(ctx, t, grace)
	}
}

func (e *Executor) armEscalation(ctx actors.Context, t *task, grace time.Duration) {
	t.kill.deadline = t.kill.began.Add(grace)
	remaining := min(max(t.kill.deadline.Sub(ctx.Now()), 0), grace) // not longer if the clock was set back
	t.kill.escalation = ctx.After(remaining, &local.KillEscalationDue{TaskId: t.id()})
}

func (e *Executor) killEscalationDue(ctx actors.Context, msg *local.KillEscalationDue) {
	if t := e.task(msg.GetTaskId()); t != nil && t.kill != nil {
		ctx.Log().Info().Str("task", t.id()).Msg("the task did not end within its grace period: killing it")
		t.kill.killed = true
		e.signal(ctx, t, sigkill)
	}
}

// signal sends a signal to all processes of a command task. For a task in a group, it sends the signal only to the
// first process, as Mesos does, so that an init process can stop the others in order. Remaining processes receive the
// signal when the first one has ended.
func (e *Executor) signal(ctx actors.Context, t *task, signal int32) {
	ctx.Send(e.containers, &local.KillContainer{ContainerId: t.container, Signal: signal, Tree: !e.nested()})
}

// killGroup kills all active tasks of a group. As in Mesos, they get the default grace period, since kill policies
// apply only to explicitly killed tasks.
func (e *Executor) killGroup(ctx actors.Context, g *group) {
	if g.dying {
		return
	}
	g.dying = true
	for _, t := range g.tasks {
		switch {
		case !e.active(t) || t.kill != nil:
		case t.ended != nil:
			e.taskTerminated(ctx, t, t.ended)
		default:
			e.kill(ctx, t, defaultGrace)
		}
	}
}

// shutdown ends all tasks within the agent's grace period, and then the executor.
func (e *Executor) shutdown(ctx actors.Context) {
	ctx.Log().Info().Msg("shutting down")
	e.shuttingDown = true
	grace := max(time.Duration(e.config.GetShutdownGraceNanos())-shutdownReserve, 0)
	for _, t := range slices.Clone(e.tasks) {
		if e.active(t) {
			e.kill(ctx, t, grace)
		}
	}
	e.endWhenIdle(ctx)
}

func (e *Executor) containerTerminated(ctx actors.Context, msg *local.ContainerTerminated) {
	if e.isPod(msg.GetContainerId()) {
		e.podTerminated(ctx, msg)
		return
	}
	t := e.taskIn(msg.GetContainerId())
	if t == nil || t.ended != nil {
		return
	}
	t.ended = msg
	if t.group.running || t.group.dying {
		e.taskTerminated(ctx, t, msg)
	}
}

// podTerminated ends all tasks, since they end with the pod.
func (e *Executor) podTerminated(ctx actors.Context, msg *local.ContainerTerminated) {
	e.broken = "the executor's container has ended"
	for _, t := range e.tasks {
		t.group.dying = true // Nothing is left to kill.
	}
	for _, t := range slices.Clone(e.tasks) {
		e.taskTerminated(ctx, t, msg)
	}
}

// taskTerminated determines the final state of a task from the end of its container (Mesos: launcher/executor.cpp,
// reaped; default_executor.cpp, waited).
func (e *Executor) taskTerminated(ctx actors.Context, t *task, end *local.ContainerTerminated) {
	t.ended = end
	if (t.kill != nil || t.overdue) && e.isSurvivable(t, end) {
		end = &local.ContainerTerminated{WaitStatus: end.GetWaitStatus()}
	}
	state := mesos.TaskState_TASK_FAILED
	o := outcome{limitation: end.GetLimitation(), termination: termination.OfWaitStatus(end.GetWaitStatus())}
	switch status := waitStatus(end.GetWaitStatus()); {
	case t.overdue:
		o.reason, o.termination.Cause = mesos.TaskStatus_REASON_MAX_COMPLETION_TIME_REACHED.Enum(), termination.TimeLimit
	case t.kill != nil:
		state = mesos.TaskState_TASK_KILLED
	case status.succeeded():
		state = mesos.TaskState_TASK_FINISHED
	}
	o.message = t.termForEnd() + " " + waitStatus(end.GetWaitStatus()).String()
	if end.GetMessage() != "" {
		o.message += ": " + end.GetMessage()
	}
	o.termination.Cause = cmp.Or(end.GetCause(), o.termination.Cause)
	if len(end.GetReasons()) > 0 {
		// A reason from an isolator takes precedence over the exit status. For a command task, Mesos reports only that
		// reason.
		state, o.reason = mesos.TaskState_TASK_FAILED, end.GetReasons()[0].Enum()
		if !e.nested() {
			o.message, o.termination = end.GetMessage(), &termination.Termination{}
		}
		o.termination.Cause = cmp.Or(end.GetCause(), termination.CauseOfReason(*o.reason), termination.OtherLimit)
	}
	e.taskEnded(ctx, t, state, o)
}

// isSurvivable reports whether a container's end names a lack of memory that the task may have survived. The kernel only counts the
// processes that it has killed, so the victim may have been another process, long ago.
func (e *Executor) isSurvivable(t *task, end *local.ContainerTerminated) bool {
	hasDockerRules := !e.nested() && resources.RulesOf(t.info.GetLabels()) != resources.MesosRules
	return end.GetCause() == termination.HostMemory ||
		hasDockerRules && slices.Contains(end.GetReasons(), mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY)
}

// termForEnd returns the same term as Mesos, which differs between its executors.
func (t *task) termForEnd() string {
	if t.info.GetContainer() != nil && t.info.Container.GetType() == mesos.ContainerInfo_DOCKER {
		return "Container"
	}
	return "Command"
}

// taskEnded reports the end of a task, and ends everything that depends on it.
func (e *Executor) taskEnded(ctx actors.Context, t *task, state mesos.TaskState, o outcome) {
	ctx.Cancel(t.completion)
	if t.kill != nil {
		ctx.Cancel(t.kill.escalation)
	}
	e.stopCheckers(ctx, t)
	if e.nested() {
		t.pid = 0 // As in Mesos, the last status of a nested container contains no process ID.
	}
	if t.group.unhealthy {
		o.termination = cmp.Or(o.termination, &termination.Termination{})
		o.message, o.termination.Cause = o.message+", since its health checks failed", termination.Unhealthy
		if t.group.failedCheck != "" {
			o.message += ": " + t.group.failedCheck
		}
	}
	status := e.newStatus(ctx, t, state, o)
	if t.group.unhealthy {
		status.Healthy = new(false)
	}
	e.update(ctx, status)
	e.tasks = slices.DeleteFunc(e.tasks, func(other *task) bool { return other == t })
	if state != mesos.TaskState_TASK_FINISHED {
		e.killGroup(ctx, t.group)
	}
	e.updatePod(ctx)
	e.endWhenIdle(ctx)
}
