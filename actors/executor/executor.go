package executor

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/internal/report"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

// The kinds of the built-in executors.
const (
	Command actors.Kind = "command-executor"
	Default actors.Kind = "default-executor"
)

const (
	// resubscription is how long an executor waits for the answer to SUBSCRIBE.
	resubscription = time.Second
	// lingering is how long an executor without tasks waits for the last acknowledgments, as in Mesos.
	lingering = time.Minute
)

// Executor is the actor's state.
type Executor struct {
	kind                      actors.Kind
	config                    *local.ExecutorConfig
	framework                 *mesos.FrameworkInfo
	agent, containers, checks actors.PID

	// resuming is the number of restarts while the actor waits for its state after a panic, and otherwise 0.
	resuming uint32

	subscribed   bool
	shuttingDown bool
	// used: a task was launched. A new executor waits for its first task.
	used bool
	// broken is the reason why no tasks can be launched, such as a failed pod; empty otherwise.
	broken string
	// brokenCause is the cause in package termination that corresponds to broken; empty if no specific cause is known.
	brokenCause string

	// tasks are the active tasks in launch order.
	tasks []*task
	// updates are the unacknowledged updates, oldest first.
	updates []*mesos.TaskStatus

	// checkers are in the order in which they were started.
	checkers    []*checker
	lastChecker uint64

	subscription, linger actors.Timer
}

// NewCommand returns a command executor.
func NewCommand(config *local.ExecutorConfig) *Executor { return newExecutor(Command, config) }

// NewDefault returns a default executor.
func NewDefault(config *local.ExecutorConfig) *Executor { return newExecutor(Default, config) }

func newExecutor(kind actors.Kind, config *local.ExecutorConfig) *Executor {
	parse := func(text string) actors.PID { return actors.MustParsePID("executor", text) }
	return &Executor{
		kind: kind, config: config, framework: config.GetFramework(),
		agent: parse(config.GetAgentPid()), containers: parse(config.GetContainersPid()), checks: parse(config.GetChecksPid()),
	}
}

// nested reports whether each task has its own container within the executor's container.
func (e *Executor) nested() bool { return e.kind == Default }

// Receive implements actors.Actor.
func (e *Executor) Receive(ctx actors.Context, msg actors.Message) {
	if e.resuming != 0 {
		e.awaitState(ctx, msg)
		return
	}
	switch msg := msg.(type) {
	case *local.Started:
		e.started(ctx, msg)
	case *executorv1.Event:
		e.event(ctx, msg)
	case *local.ContainerLaunched:
		e.containerLaunched(ctx, msg)
	case *local.ContainerLaunchFailed:
		e.containerLaunchFailed(ctx, msg)
	case *local.ContainerTerminated:
		e.containerTerminated(ctx, msg)
	case *local.CheckCompleted:
		e.checkCompleted(ctx, msg)
	case *local.ExecutorSubscriptionDue:
		e.subscribe(ctx)
	case *local.ProbeDue:
		e.probeDue(ctx, msg)
	case *local.KillEscalationDue:
		e.killEscalationDue(ctx, msg)
	case *local.TaskCompletionDue:
		e.taskCompletionDue(ctx, msg)
	case *local.ExecutorLingerDue:
		e.lingerDue(ctx)
	}
}

func (e *Executor) event(ctx actors.Context, event *executorv1.Event) {
	switch event.GetType() {
	case executorv1.Event_SUBSCRIBED:
		e.subscribedEvent(ctx, event.GetSubscribed())
	case executorv1.Event_LAUNCH:
		e.launch(ctx, event.GetLaunch().GetTask())
	case executorv1.Event_LAUNCH_GROUP:
		e.launchGroup(ctx, event.GetLaunchGroup().GetTaskGroup().GetTasks())
	case executorv1.Event_KILL:
		e.killTask(ctx, event.GetKill())
	case executorv1.Event_ACKNOWLEDGED:
		e.acknowledged(ctx, event.GetAcknowledged())
	case executorv1.Event_SHUTDOWN:
		e.shutdown(ctx)
	case executorv1.Event_ERROR:
		ctx.Log().Error().Str("error", event.GetError().GetMessage()).Msg("the agent rejected the executor")
	}
	// MESSAGE is only used by custom executors, and HEARTBEAT by streams.
}

func (e *Executor) started(ctx actors.Context, msg *local.Started) {
	if e.resuming = msg.GetRestarts(); e.resuming == 0 {
		e.start(ctx)
		return
	}
	e.lastChecker = uint64(e.resuming) << 32 // The checks of earlier lives may still respond.
	ctx.Send(e.agent, &local.ExecutorRestarted{ContainerId: e.config.GetContainerId().GetValue(), Restarts: e.resuming})
}

// start requests the pod of a default executor before the subscription. As in Mesos, tasks that are killed in the
// meantime are then killed before they are delivered.
func (e *Executor) start(ctx actors.Context) {
	switch {
	case e.config.GetRecovered():
		e.recover(ctx)
		e.subscribe(ctx)
	case e.nested():
		ctx.Send(e.containers, e.podOrder())
	default:
		e.subscribe(ctx)
	}
}

// endWhenIdle ends an executor without tasks once the agent has acknowledged its updates.
func (e *Executor) endWhenIdle(ctx actors.Context) {
	if len(e.tasks) > 0 || !e.used && !e.shuttingDown {
		return
	}
	if len(e.updates) == 0 {
		ctx.Stop(ctx.Self())
		return
	}
	ctx.Cancel(e.linger)
	e.linger = ctx.After(lingering, &local.ExecutorLingerDue{})
}

func (e *Executor) lingerDue(ctx actors.Context) {
	ctx.Log().Warn().Int("updates", len(e.updates)).Msg("exiting without acknowledgements of the last updates")
	ctx.Stop(ctx.Self())
}

// call returns a call with the IDs by which the agent identifies the executor.
func (e *Executor) call(typ executorv1.Call_Type) *executorv1.Call {
	return &executorv1.Call{
		Type: typ.Enum(), FrameworkId: e.config.GetFramework().GetId(), ExecutorId: e.config.GetExecutor().GetExecutorId()}
}

// subscribe sends everything that the agent may have missed, and repeats this until it answers.
func (e *Executor) subscribe(ctx actors.Context) {
	call := e.call(executorv1.Call_SUBSCRIBE)
	var tasks []*mesos.TaskInfo
	for _, t := range e.tasks {
		if !t.acknowledged {
			tasks = append(tasks, t.info)
		}
	}
	call.Subscribe = report.Missed(tasks, e.updates)
	ctx.Send(e.agent, call)
	ctx.Cancel(e.subscription)
	e.subscription = ctx.After(resubscription, &local.ExecutorSubscriptionDue{})
}

// subscribedEvent handles the agent's answer. Recovered tasks are taken over only now, since the agent rejects updates
// from an executor that is not subscribed.
func (e *Executor) subscribedEvent(ctx actors.Context, subscribed *executorv1.Event_Subscribed) {
	ctx.Cancel(e.subscription)
	if subscribed.GetFrameworkInfo() != nil {
		e.framework = subscribed.GetFrameworkInfo()
	}
	first := !e.subscribed
	e.subscribed = true
	if first && e.config.GetRecovered() {
		e.takeOver(ctx)
	}
}
