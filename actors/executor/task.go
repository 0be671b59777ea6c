package executor

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// task is a task from its launch to its end.
type task struct {
	info  *mesos.TaskInfo
	group *group

	container   *mesos.ContainerID
	sandbox     string
	environment *mesos.Environment
	// launched: the container's process has started, with the ID pid.
	launched bool
	pid      uint32
	// networks are the task's own networks with its addresses; empty if it uses the host's network.
	networks []*mesos.NetworkInfo
	// cgroup identifies the task's traffic on the host.
	cgroup *mesos.CgroupInfo
	// ended stores the end of a container until all tasks of the group are launched, since RUNNING must be reported
	// first.
	ended *local.ContainerTerminated

	// last is the last update, which check and health updates extend.
	last *mesos.TaskStatus
	// acknowledged: the agent has acknowledged an update of the task, so it knows the task.
	acknowledged bool

	// exited: the process has ended by itself while the agent wasn't running, so a later kill or time limit isn't the cause.
	exited bool

	// signaled: an earlier life of the actor has begun to kill the task.
	signaled bool

	kill *kill
	// overdue: the task is being killed because it exceeded its max_completion_time.
	overdue    bool
	completion actors.Timer
	// runningSince is the time at which a recovered task was reported as running, in seconds since 1970; 0 if it
	// wasn't.
	runningSince float64
	// image is NAME@DIGEST if the task has asked for it with local.ImageLabel.
	image string
}

// group contains tasks that were launched together. The task of a command executor is a group by itself.
type group struct {
	tasks []*task
	// running: all tasks have been launched.
	running bool
	// interrupted: an earlier life of the actor has panicked before that.
	interrupted bool
	// dying: a task failed or was killed, so all others are killed.
	dying bool
	// unhealthy: failed health checks are the reason, and failedCheck describes the last failure.
	unhealthy   bool
	failedCheck string
	// broken: the agent stopped while the group was starting or ending, and some of its tasks are missing.
	broken bool
}

func (t *task) id() string { return t.info.GetTaskId().GetValue() }

// state returns the state in the last update, or TASK_STAGING if there was none.
func (t *task) state() mesos.TaskState {
	if t.last == nil {
		return mesos.TaskState_TASK_STAGING
	}
	return t.last.GetState()
}

// task returns an active task, or nil.
func (e *Executor) task(id string) *task {
	return ordered.First(e.tasks, func(t *task) bool { return t.id() == id })
}

// taskIn returns the task in a container, or nil.
func (e *Executor) taskIn(id *mesos.ContainerID) *task {
	return ordered.First(e.tasks, func(t *task) bool {
		return t.container.GetValue() == id.GetValue() && t.container.GetParent().GetValue() == id.GetParent().GetValue()
	})
}

func (e *Executor) active(t *task) bool { return slices.Contains(e.tasks, t) }

// The pod is the default executor's own container. It has no process, but a sandbox, resources and volumes that the
// tasks share.

func (e *Executor) isPod(id *mesos.ContainerID) bool {
	return e.nested() && id.GetParent() == nil && id.GetValue() == e.config.GetContainerId().GetValue()
}

func (e *Executor) podOrder() *local.LaunchContainer {
	container := e.config.GetExecutor().GetContainer()
	if container == nil {
		container = e.config.GetDefaultContainerInfo()
	}
	return e.complete(e.config.GetExecutor().GetLabels(), &local.LaunchContainer{
		ContainerId: e.config.GetContainerId(), Container: container, User: e.config.GetUser(),
		Sandbox: e.config.GetSandbox(), Environment: e.config.GetEnvironment(), Resources: e.sumResources(),
	})
}

// updatePod updates the pod's resources after a task was added or removed.
func (e *Executor) updatePod(ctx actors.Context) {
	if e.nested() && e.broken == "" && len(e.tasks) > 0 {
		ctx.Send(e.containers, &local.UpdateContainer{
			ContainerId: e.config.GetContainerId(), Resources: e.sumResources(), Limits: e.sumLimits()})
	}
}

// sumResources returns the requested resources of the executor and its tasks.
func (e *Executor) sumResources() []*mesos.Resource {
	sum := resources.New(e.config.GetExecutor().GetResources()...)
	for _, t := range e.tasks {
		sum = sum.Add(resources.New(t.info.GetResources()...))
	}
	return sum.Protos()
}

// limits returns the limits of one task.
func limits(info *mesos.TaskInfo) map[string]float64 {
	limits := map[string]float64{}
	for name, limit := range info.GetLimits() { // Any order: the result is a map.
		limits[name] = limit.GetValue()
	}
	return limits
}

// sumLimits returns the limits of a container for the executor and its tasks.
func (e *Executor) sumLimits() map[string]float64 {
	tasks := make([]resources.Consumer, len(e.tasks))
	for i, t := range e.tasks {
		tasks[i] = t.info
	}
	return resources.ContainerLimits(e.config.GetExecutor().GetResources(), tasks, e.config.GetCgroupsEnableCfs())
}
