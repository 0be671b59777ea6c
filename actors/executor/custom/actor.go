package custom

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

const (
	// defaultGrace is the grace period without a kill policy, as in the built-in executors.
	defaultGrace = 3 * time.Second
	// shutdownReserve is the part of the shutdown grace period reserved for the last updates. After the grace period,
	// the agent kills all remaining processes.
	shutdownReserve = 2 * time.Second
)

// Actor is the actor that runs an Executor.
type Actor struct {
	executor            Executor `image:"inplace"`
	config              *local.CustomExecutorConfig
	agent, work, report actors.PID

	connection
	// tasks are the active tasks in launch order.
	tasks []*task
	// updates are the unacknowledged updates, oldest first.
	updates []*mesos.TaskStatus

	// used: a task was launched. A new executor waits for its first task.
	used bool
	// ending: no further tasks are accepted. failure is the reason if it is an error.
	ending, ended bool
	failure       string
	end           actors.Timer
}

type task struct {
	info *mesos.TaskInfo
	// acknowledged: the agent has acknowledged an update of the task.
	acknowledged bool
	// begun: the work has been started.
	begun bool
	// interrupted: the work has been told to stop.
	interrupted bool
	// completed: the work has succeeded, and a Completing executor has yet to report the task's end.
	completed bool
}

// New returns the actor.
func New(config *local.CustomExecutorConfig, executor Executor) *Actor {
	a := &Actor{config: config, executor: executor}
	a.agent, a.work, a.report = parsePID(config.GetAgentPid()), parsePID(config.GetWorkPid()), parsePID(config.GetReportPid())
	return a
}

func parsePID(text string) actors.PID { return actors.MustParsePID("custom executor", text) }

// Receive implements actors.Actor.
func (a *Actor) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		a.start(ctx)
		if executor, ok := a.executor.(Starting); ok {
			executor.Started(a.session(ctx))
		}
	case *executorv1.Event:
		a.event(ctx, msg)
	case *local.WorkEnded:
		a.workEnded(ctx, msg)
	case *local.NodeDisconnected:
		if msg.GetPid() == a.agent.Text() {
			a.disconnected(ctx, msg.GetReason())
		} else { // The executor has watched an actor of another node.
			a.forward(ctx, msg)
		}
	case *local.ExecutorCallRefused:
		a.callRefused(ctx, msg)
	case *local.ExecutorSubscriptionDue:
		a.subscribe(ctx)
	case *local.CustomExecutorHeartbeatDue:
		a.heartbeatDue(ctx)
	case *local.AgentRecoveryDue:
		a.giveUp(ctx, "the agent has not returned in time")
	case *local.CustomExecutorEndDue:
		a.finish(ctx)
	default:
		a.forward(ctx, msg)
	}
}

func (a *Actor) forward(ctx actors.Context, msg actors.Message) {
	if executor, ok := a.executor.(Receiving); ok {
		executor.Receive(a.session(ctx), msg)
	}
}

func (a *Actor) session(ctx actors.Context) *Session { return &Session{Context: ctx, actor: a} }

func (a *Actor) event(ctx actors.Context, event *executorv1.Event) {
	switch event.GetType() {
	case executorv1.Event_SUBSCRIBED:
		a.subscribedEvent(ctx, event.GetSubscribed())
	case executorv1.Event_LAUNCH:
		a.launch(ctx, event.GetLaunch().GetTask())
	case executorv1.Event_LAUNCH_GROUP:
		for _, info := range event.GetLaunchGroup().GetTaskGroup().GetTasks() {
			a.launch(ctx, info)
		}
	case executorv1.Event_KILL:
		a.kill(ctx, event.GetKill())
	case executorv1.Event_ACKNOWLEDGED:
		a.acknowledged(ctx, event.GetAcknowledged())
	case executorv1.Event_MESSAGE:
		a.schedulerMessage(a.session(ctx), event.GetMessage().GetData())
	case executorv1.Event_SHUTDOWN:
		a.shutdown(ctx)
	case executorv1.Event_ERROR:
		a.giveUp(ctx, "the agent rejected the executor: "+event.GetError().GetMessage())
	}
}

func (a *Actor) task(id string) *task {
	return ordered.First(a.tasks, func(t *task) bool { return t.info.GetTaskId().GetValue() == id })
}

func (a *Actor) drop(id string) {
	a.tasks = slices.DeleteFunc(a.tasks, func(t *task) bool { return t.info.GetTaskId().GetValue() == id })
}

// launch starts a task. If the executor is already ending, the agent reports the task's end afterwards.
func (a *Actor) launch(ctx actors.Context, info *mesos.TaskInfo) {
	if a.ending || a.task(info.GetTaskId().GetValue()) != nil {
		ctx.Log().Warn().Str("task", info.GetTaskId().GetValue()).Bool("ending", a.ending).Msg("not launching a task")
		return
	}
	ctx.Cancel(a.end)
	a.used = true
	a.tasks = append(a.tasks, &task{info: info})
	a.executor.Launch(a.session(ctx), info)
}

// kill handles a kill request of the framework. Its kill policy overrides that of the task.
func (a *Actor) kill(ctx actors.Context, msg *executorv1.Event_Kill) {
	id := msg.GetTaskId().GetValue()
	t := a.task(id)
	if t == nil {
		ctx.Log().Warn().Str("task", id).Msg("ignoring a kill of a task that is not running")
		return
	}
	grace := defaultGrace
	for _, policy := range []*mesos.KillPolicy{t.info.GetKillPolicy(), msg.GetKillPolicy()} {
		if policy.GetGracePeriod() != nil {
			grace = time.Duration(policy.GetGracePeriod().GetNanoseconds())
		}
	}
	a.executor.Kill(a.session(ctx), id, grace)
}

func (a *Actor) workEnded(ctx actors.Context, msg *local.WorkEnded) {
	t := a.task(msg.GetTaskId())
	if t == nil {
		return // The executor has already reported another end.
	}
	if executor, ok := a.executor.(Completing); ok && msg.GetFailure() == "" {
		t.completed = true
		executor.WorkCompleted(a.session(ctx), msg.GetTaskId())
		return
	}
	state := mesos.TaskState_TASK_FINISHED
	switch {
	case msg.GetFailure() == "":
	case t.interrupted:
		state = mesos.TaskState_TASK_KILLED
	default:
		state = mesos.TaskState_TASK_FAILED
	}
	a.session(ctx).Update(msg.GetTaskId(), state, msg.GetFailure())
}

// shutdown ends all tasks within the agent's grace period, and then the executor.
func (a *Actor) shutdown(ctx actors.Context) {
	if a.ending {
		return
	}
	a.ending = true
	grace := time.Duration(a.config.GetShutdownGraceNanos())
	ctx.Cancel(a.end)
	a.end = ctx.After(grace, &local.CustomExecutorEndDue{})
	for _, t := range slices.Clone(a.tasks) {
		a.executor.Kill(a.session(ctx), t.info.GetTaskId().GetValue(), max(grace-shutdownReserve, 0))
	}
	a.endWhenIdle(ctx)
}

// giveUp ends an executor that has lost its agent.
func (a *Actor) giveUp(ctx actors.Context, reason string) {
	if a.failure == "" {
		a.failure = reason
		ctx.Log().Error().Str("reason", reason).Msg("exiting because there is no agent")
	}
	a.shutdown(ctx)
	a.endWhenIdle(ctx)
}

// endWhenIdle ends an executor without tasks once the agent, if there is one, has acknowledged its updates.
func (a *Actor) endWhenIdle(ctx actors.Context) {
	if len(a.tasks) > 0 || !a.used && !a.ending || len(a.updates) > 0 && a.failure == "" {
		return
	}
	if idle := time.Duration(a.config.GetIdleTimeoutNanos()); !a.ending && idle > 0 {
		ctx.Cancel(a.end)
		a.end = ctx.After(idle, &local.CustomExecutorEndDue{})
		return
	}
	a.finish(ctx)
}

func (a *Actor) finish(ctx actors.Context) {
	if a.ended {
		return
	}
	a.ended = true
	ctx.Send(a.report, &local.CustomExecutorFinished{Failure: a.failure})
	ctx.Stop(ctx.Self())
}
