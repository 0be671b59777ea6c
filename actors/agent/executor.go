package agent

import (
	"iter"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Kinds of the built-in executors, for registration in a node.
const (
	CommandExecutor actors.Kind = "command-executor"
	DefaultExecutor actors.Kind = "default-executor"
)

// executor is a run of an executor in a container.
type executor struct {
	framework *framework
	info      *mesos.ExecutorInfo
	// shown is info without secrets, for the disk, the master and readers.
	shown     *mesos.ExecutorInfo
	container *mesos.ContainerID
	// commandTask means that the agent created the executor for a command task.
	commandTask bool
	// program means that the executor of a command task is a process, which a Mesos agent started.
	program bool
	phase   executorPhase

	user string
	// directory is the path of the sandbox; empty until it is created.
	directory string
	// durable means that the executor, its tasks and their updates are checkpointed.
	durable bool

	// actor is the PID of a built-in executor; zero if the executor is a process.
	actor actors.PID
	// containers contains those of the actor, by the last part of their ID, until it has reported their end or has stopped.
	containers ordered.Map[string, *supervisedContainer]
	// peer receives the events: the actor, or the HTTP stream of a process. Zero while it is not subscribed.
	peer      actors.PID
	heartbeat actors.Timer
	// pid is the process ID of the container's first process; 0 if unknown.
	pid uint32
	// networks are the networks of the container; empty on the host network.
	networks []*mesos.NetworkInfo
	// cgroup contains the cgroup settings that identify the container's traffic.
	cgroup *mesos.CgroupInfo

	// tasks contains the tasks that are not completed.
	tasks ordered.Map[string, *task]
	// completed contains tasks whose final update is acknowledged, oldest first.
	completed ordered.Map[string, *task]
	// launches are waiting for delivery, in the order in which they were assigned.
	launches []*launch
	// everSent is set after the first delivered task. An executor whose tasks were all killed before delivery is shut
	// down.
	everSent bool

	deadline actors.Timer
	// cleanedUp means that a built-in executor reported the end of its command task, which follows the removal of the
	// container.
	cleanedUp bool
	// exited is the result of a built-in executor whose container is being cleaned up.
	exited *exit
	// ending is the reason why the agent stopped the executor, for the final updates of its tasks.
	ending *outcome
	// next is a run with the same ID that starts after this one has been removed.
	next  *executor
	waits bool
	// ended is the completion time of a run from before the agent restarted.
	ended time.Time
}

type executorPhase int

const (
	executorRegistering executorPhase = iota
	executorRunning
	executorTerminating
	// executorTerminated: the executor has stopped, but updates of its tasks are not acknowledged.
	executorTerminated
)

func (p executorPhase) String() string {
	return [...]string{"REGISTERING", "RUNNING", "TERMINATING", "TERMINATED"}[p]
}

func (e *executor) id() string          { return e.info.GetExecutorId().GetValue() }
func (e *executor) containerID() string { return e.container.GetValue() }
func (e *executor) String() string      { return "'" + e.id() + "' of framework " + e.framework.id() }

// builtIn returns the kind of an executor that is an actor in this node, or "".
func (e *executor) builtIn() actors.Kind {
	switch {
	case e.program:
		return ""
	case e.commandTask:
		return CommandExecutor
	case e.info.GetType() == mesos.ExecutorInfo_DEFAULT:
		return DefaultExecutor
	}
	return ""
}

// executors iterates over all executors that are not removed.
func (a *Agent) executors() iter.Seq[*executor] {
	return func(yield func(*executor) bool) {
		for _, f := range a.frameworks.All() {
			for e := range f.runs() {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// addTask and removeTask update the framework's index of tasks that are not completed.
func (e *executor) addTask(t *task) {
	e.tasks.Set(t.id(), t)
	e.framework.tasks[t.id()] = t
}

func (e *executor) removeTask(t *task) {
	e.tasks.Delete(t.id())
	delete(e.framework.tasks, t.id())
}

func (a *Agent) newExecutor(f *framework, info *mesos.ExecutorInfo, container *mesos.ContainerID, commandTask bool) *executor {
	e := &executor{framework: f, info: info, shown: info, container: container, commandTask: commandTask, durable: f.checkpoint()}
	if !commandTask { // for which the agent created the description itself
		e.shown = secrets.Without(info)
	}
	if a.config.GetSwitchUser() {
		e.user = f.info.GetUser()
		if user := info.GetCommand().GetUser(); user != "" {
			e.user = user
		}
	}
	return e
}

// addExecutor adds a new run. It starts after its sandbox and checkpoint are on disk.
func (a *Agent) addExecutor(ctx actors.Context, f *framework, info *mesos.ExecutorInfo, commandTask bool) *executor {
	e := a.newExecutor(f, info, containerID(ctx.NewID()), commandTask)
	a.unscheduleGarbage(ctx, a.executorPaths(e))
	f.addRun(e)
	a.running[e.containerID()] = e
	a.executorChanged(e)
	if f.unstored {
		a.storeFramework(ctx, f, &frameworkWrite{f})
	}
	ctx.Send(a.checkpoint, &local.StoreExecutor{
		AgentId: a.info.GetId(), FrameworkId: f.info.GetId(), Executor: e.shown, ContainerId: e.container, User: e.user,
		Durable: e.durable, CommandExecutor: commandTask,
		Correlation: a.whenStored(&executorWrite{e}),
	})
	return e
}

// executorWrite creates the sandbox and checkpoint of a run before it starts.
type executorWrite struct{ executor *executor }

func (w *executorWrite) stored(ctx actors.Context, a *Agent, answer *local.CheckpointStored) {
	e := w.executor
	switch {
	case answer.GetError() != "":
		a.abandon(ctx, e, answer.GetError())
	case e.durable && e.framework.unstored:
		a.abandon(ctx, e, "the framework could not be checkpointed")
	default:
		e.directory = answer.GetDirectory()
		a.startExecutor(ctx, e)
	}
}

// kept returns the task as it is stored on disk. Secrets of tasks with custom executors are removed, because they are not
// read again. Built-in executors need them for checks after a restart.
func (e *executor) kept(info *mesos.TaskInfo) *mesos.TaskInfo {
	if e.builtIn() != "" {
		return info
	}
	return secrets.Without(info)
}

// startExecutor spawns a built-in executor, or launches the container of another one, unless it has been shut down in
// the meantime.
func (a *Agent) startExecutor(ctx actors.Context, e *executor) {
	switch {
	case e.phase != executorRegistering:
		e.ending = &outcome{mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED, "Executor terminating"}
		a.executorEnded(ctx, e, exit{status: -1})
		return
	case e.waits:
		a.executorChanged(e) // the sandbox now exists
		return
	}
	if e.builtIn() != "" {
		a.spawnExecutor(ctx, e, &local.ExecutorConfig{})
		a.expectExecutor(ctx, e)
	} else {
		e.launchContainer(ctx, a)
	}
	a.executorChanged(e)
}

// expectExecutor starts the timeout for the subscription of a running executor. In Mesos, this timeout includes
// downloads of files and images, and is therefore often configured for the slowest download.
func (a *Agent) expectExecutor(ctx actors.Context, e *executor) {
	e.deadline = ctx.After(time.Duration(a.config.GetExecutorRegistrationTimeoutNanos()),
		&local.ExecutorRegistrationDue{ContainerId: e.containerID()})
}

// spawnExecutor starts a built-in executor. config contains recovered data.
func (a *Agent) spawnExecutor(ctx actors.Context, e *executor, config *local.ExecutorConfig) {
	config.AgentPid = ctx.Self().Text()
	config.ContainersPid = config.AgentPid // see supervision.go
	config.ChecksPid = a.config.GetChecksPid()
	config.Framework = e.framework.info
	config.Executor = e.info
	config.Agent = a.info
	config.ContainerId = e.container
	config.Sandbox = e.directory
	config.Environment = a.environment(e)
	config.User = e.user
	config.Checkpoint = e.framework.checkpoint()
	config.ShutdownGraceNanos = int64(a.shutdownGrace(e))
	config.DefaultContainerInfo = a.config.GetDefaultContainerInfo()
	config.CgroupsEnableCfs = a.config.GetCgroupsEnableCfs()
	e.actor = ctx.Spawn("executor-"+e.containerID(), e.builtIn(), config)
	ctx.Watch(e.actor)
}

func (e *executor) launchContainer(ctx actors.Context, a *Agent) {
	container := e.info.GetContainer()
	if container == nil {
		container = a.config.GetDefaultContainerInfo()
	}
	order := &local.LaunchContainer{
		ContainerId: e.container, Command: e.info.GetCommand(), Container: container, User: e.user,
		Sandbox: e.directory, Environment: a.environment(e),
		Resources: e.used().Protos(), Limits: a.limits(e), Checkpoint: e.framework.checkpoint(),
		FrameworkId: e.framework.info.GetId(), ExecutorId: e.info.GetExecutorId(),
		GraceNanos: e.info.GetShutdownGracePeriod().GetNanoseconds(), Labels: e.info.GetLabels(),
	}
	limitThreads(order.Environment)
	ctx.Send(a.containers, order)
}

// updateContainer sets the current resource limits of an executor's container. Built-in executors do this themselves.
func (e *executor) updateContainer(ctx actors.Context, a *Agent) {
	if e.builtIn() == "" && e.phase == executorRunning {
		ctx.Send(a.containers, &local.UpdateContainer{
			ContainerId: e.container, Resources: e.used().Protos(), Limits: a.limits(e)})
	}
}

// used returns the resources of the executor and its active tasks.
func (e *executor) used() resources.Resources {
	used := resources.New(e.info.GetResources()...)
	for _, t := range e.tasks.All() {
		if !t.terminal() {
			used = used.Add(resources.New(t.state.GetResources()...))
		}
	}
	return used
}

// send sends an event to the executor. As in Mesos, it is lost if the executor is not subscribed.
func (e *executor) send(ctx actors.Context, event *executorv1.Event) {
	if e.peer.IsZero() {
		ctx.Log().Warn().Stringer("executor", e).Stringer("event", event.GetType()).Msg("the executor is not connected")
		return
	}
	ctx.Send(e.peer, event)
}

// disconnect removes the executor's HTTP stream. The executor may subscribe again.
func (e *executor) disconnect(ctx actors.Context) {
	ctx.Cancel(e.heartbeat)
	e.peer = actors.PID{}
}

func (a *Agent) executorHeartbeatDue(ctx actors.Context, msg *local.ExecutorHeartbeatDue) {
	if e := a.running[msg.GetContainerId()]; e != nil && !e.peer.IsZero() {
		e.send(ctx, &executorv1.Event{Type: executorv1.Event_HEARTBEAT.Enum()})
		a.armHeartbeat(ctx, e)
	}
}

func (a *Agent) armHeartbeat(ctx actors.Context, e *executor) {
	e.heartbeat = ctx.After(time.Duration(a.config.GetExecutorHeartbeatIntervalNanos()),
		&local.ExecutorHeartbeatDue{ContainerId: e.containerID()})
}

func (a *Agent) containerLaunched(ctx actors.Context, msg *local.ContainerLaunched) {
	if a.relayResponse(ctx, msg) {
		return
	}
	if e := a.running[msg.GetContainerId().GetValue()]; e != nil {
		e.pid, e.networks, e.cgroup = msg.GetPid(), msg.GetNetworkInfos(), msg.GetCgroupInfo()
		if e.phase == executorRegistering {
			a.expectExecutor(ctx, e)
		}
		return
	}
	ctx.Log().Warn().Str("container", msg.GetContainerId().GetValue()).Msg("ignoring a launched container without an executor")
	ctx.Send(a.containers, &local.DestroyContainer{ContainerId: msg.GetContainerId()})
}

// allTasks returns the executor's tasks, with completed ones last.
func (e *executor) allTasks() []*mesos.Task {
	var all []*mesos.Task
	for _, t := range e.tasks.All() {
		all = append(all, t.state)
	}
	for _, t := range e.completed.All() {
		all = append(all, t.state)
	}
	return all
}

// withFrameworkID sets the framework ID in the executor's description, because frameworks can omit it.
func withFrameworkID(info *mesos.ExecutorInfo, id *mesos.FrameworkID) *mesos.ExecutorInfo {
	if info.GetFrameworkId() != nil {
		return info
	}
	info = proto.CloneOf(info)
	info.FrameworkId = id
	return info
}

// limits returns the limits of an executor's container.
func (a *Agent) limits(e *executor) map[string]float64 {
	var tasks []resources.Consumer
	for _, t := range e.tasks.All() {
		if !t.terminal() {
			tasks = append(tasks, t.state)
		}
	}
	return resources.ContainerLimits(e.info.GetResources(), tasks, a.config.GetCgroupsEnableCfs())
}
