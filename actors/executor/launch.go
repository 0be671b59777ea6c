package executor

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// launch starts the task of a command executor. Our agent never sends a second one. If another client does, the
// executor reacts like that of Mesos.
func (e *Executor) launch(ctx actors.Context, info *mesos.TaskInfo) {
	switch {
	case e.nested():
		ctx.Log().Error().Msg("the default executor doesn't support LAUNCH: shutting down")
		e.shutdown(ctx)
	case e.used && !e.shuttingDown && !e.isInvalid(info):
		e.update(ctx, e.newStatus(ctx, &task{info: info}, mesos.TaskState_TASK_FAILED, outcome{
			message: `Attempted to run multiple tasks using a "command" executor`}))
	default:
		e.launchTasks(ctx, []*mesos.TaskInfo{info})
	}
}

func (e *Executor) launchGroup(ctx actors.Context, infos []*mesos.TaskInfo) {
	if !e.nested() {
		ctx.Log().Error().Msg("the command executor doesn't support LAUNCH_GROUP: shutting down")
		e.shutdown(ctx)
		return
	}
	e.launchTasks(ctx, infos)
}

// launchTasks requests the containers of all tasks at once.
func (e *Executor) launchTasks(ctx actors.Context, infos []*mesos.TaskInfo) {
	if e.shuttingDown {
		ctx.Log().Warn().Msg("ignoring a launch while shutting down")
		return
	}
	if len(infos) == 0 || slices.ContainsFunc(infos, e.isInvalid) {
		ctx.Log().Error().Msg("ignoring a launch without tasks, or of a task without an ID or with the ID of a running task")
		return
	}
	e.used = true
	ctx.Cancel(e.linger)
	g := &group{}
	name := ""
	if e.nested() {
		name = ctx.NewID()
	}
	for i, info := range infos {
		t := e.newTask(g, info, e.containerID(name, i))
		e.update(ctx, e.newStatus(ctx, t, mesos.TaskState_TASK_STARTING, outcome{}))
	}
	if e.broken != "" {
		g.dying = true // The loop below kills them one by one.
		for _, t := range g.tasks {
			e.failLaunch(ctx, t, e.broken, e.brokenCause)
		}
		return
	}
	e.updatePod(ctx)
	for _, t := range g.tasks {
		ctx.Send(e.containers, e.taskOrder(t))
	}
}

// isInvalid reports whether a task is invalid. Our agent doesn't send such tasks.
func (e *Executor) isInvalid(info *mesos.TaskInfo) bool {
	return info.GetTaskId().GetValue() == "" || e.task(info.GetTaskId().GetValue()) != nil
}

func (e *Executor) newTask(g *group, info *mesos.TaskInfo, container *mesos.ContainerID) *task {
	t := &task{info: info, group: g, container: container, sandbox: e.sandbox(container), environment: e.environment(info, container)}
	g.tasks = append(g.tasks, t)
	e.tasks = append(e.tasks, t)
	return t
}

// containerID returns the ID of a task's container, which consists of the group and the index within it. After an agent
// restart, this is the only information about which tasks belong together. Other components don't parse the ID.
func (e *Executor) containerID(group string, i int) *mesos.ContainerID {
	if !e.nested() {
		return e.config.GetContainerId()
	}
	value := group + "-" + strconv.Itoa(i)
	return &mesos.ContainerID{Value: &value, Parent: e.config.GetContainerId()}
}

func (e *Executor) containerLaunched(ctx actors.Context, msg *local.ContainerLaunched) {
	if e.isPod(msg.GetContainerId()) {
		if !e.subscribed {
			e.subscribe(ctx)
		}
		return
	}
	t := e.taskIn(msg.GetContainerId())
	if t == nil {
		ctx.Log().Warn().Str("container", msg.GetContainerId().GetValue()).Msg("ignoring the launch of an unknown container")
		return
	}
	if t.launched { // The agent repeats the response after a panic.
		return
	}
	t.launched, t.pid, t.networks, t.cgroup = true, msg.GetPid(), msg.GetNetworkInfos(), msg.GetCgroupInfo()
	t.image = msg.GetImage()
	if !slices.ContainsFunc(t.group.tasks, func(member *task) bool { return !member.launched }) && !t.group.dying {
		e.groupLaunched(ctx, t.group)
	}
}

// groupLaunched reports the tasks of a group as running, followed by terminal updates of tasks that have already ended.
func (e *Executor) groupLaunched(ctx actors.Context, g *group) {
	g.running = true
	for _, t := range g.tasks {
		running := e.newStatus(ctx, t, mesos.TaskState_TASK_RUNNING, outcome{})
		if t.image != "" {
			running.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(local.ImageLabel), Value: new(t.image)}}}
		}
		e.update(ctx, running)
		e.startCompletion(ctx, t, time.Duration(t.info.GetMaxCompletionTime().GetNanoseconds()))
		e.startCheckers(ctx, t, false)
	}
	for _, t := range g.tasks {
		if t.ended != nil && e.active(t) {
			e.taskTerminated(ctx, t, t.ended)
		}
	}
}

func (e *Executor) containerLaunchFailed(ctx actors.Context, msg *local.ContainerLaunchFailed) {
	if e.isPod(msg.GetContainerId()) {
		e.broken, e.brokenCause = msg.GetMessage(), msg.GetCause()
		e.subscribe(ctx) // The tasks must fail with the reason instead of waiting.
		return
	}
	if t := e.taskIn(msg.GetContainerId()); t != nil {
		e.failLaunch(ctx, t, msg.GetMessage(), msg.GetCause())
	}
}

// failLaunch ends a task without a container, and the other tasks of its group.
func (e *Executor) failLaunch(ctx actors.Context, t *task, why, cause string) {
	if t.kill != nil {
		e.taskEnded(ctx, t, mesos.TaskState_TASK_KILLED, outcome{
			reason:  mesos.TaskStatus_REASON_TASK_KILLED_DURING_LAUNCH.Enum(),
			message: "Task was killed while its container was being launched"})
		return
	}
	e.taskEnded(ctx, t, mesos.TaskState_TASK_FAILED, outcome{
		reason:      mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED.Enum(),
		message:     "Failed to launch container: " + why,
		termination: &termination.Termination{Cause: cmp.Or(cause, termination.LaunchFailed)}})
}

// startCompletion starts the timer for the task's maximum running time; 0 or less means no limit.
func (e *Executor) startCompletion(ctx actors.Context, t *task, limit time.Duration) {
	if limit > 0 {
		t.completion = ctx.After(limit, &local.TaskCompletionDue{TaskId: t.id()})
	}
}

func (e *Executor) taskCompletionDue(ctx actors.Context, msg *local.TaskCompletionDue) {
	t := e.task(msg.GetTaskId())
	if t == nil || t.kill != nil || t.exited {
		return
	}
	ctx.Log().Info().Str("task", t.id()).Msg("killing a task that exceeded its max_completion_time")
	t.overdue = true
	e.kill(ctx, t, 0)
}
