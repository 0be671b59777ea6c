package executor

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Recovery after a restart of the agent, which includes this actor, while the containers kept running.
//
//	recover   restores the tasks from the checkpoint, before SUBSCRIBE lists them for the agent
//	takeOver  waits for their containers and continues their checks, after the agent has answered
//
// After a panic of this actor, the agent provides the tasks from its memory, and the subscription remains.

// awaitState ignores all messages before ResumeExecutor, because the agent then repeats those that still matter.
func (e *Executor) awaitState(ctx actors.Context, msg actors.Message) {
	state, _ := msg.(*local.ResumeExecutor)
	if state.GetRestarts() != e.resuming {
		return
	}
	e.resuming = 0
	if !state.Subscribed {
		e.start(ctx)
		return
	}
	e.config = proto.CloneOf(e.config)
	e.config.Tasks, e.config.Containers = state.Tasks, append(e.config.Containers, state.Containers...)
	e.recover(ctx)
	e.framework, e.subscribed, e.used = state.Framework, true, !state.AwaitsLaunch
	e.takeOver(ctx)
}

// recover skips tasks without a container that were still being launched when the agent stopped. The agent reports them
// as dropped.
func (e *Executor) recover(ctx actors.Context) {
	e.used = true
	groups := map[string]*group{}
	for _, former := range e.config.GetTasks() {
		found := e.found(former.GetContainerId())
		last := former.GetLastStatus()
		if former.GetContainerId() == nil || last == nil && found == nil && !former.GetLaunching() {
			ctx.Log().Warn().Str("task", former.GetTask().GetTaskId().GetValue()).Msg("a task was lost while it was being launched")
			continue
		}
		name := groupName(former.GetContainerId())
		if groups[name] == nil {
			groups[name] = &group{}
		}
		t := e.newTask(groups[name], formerInfo(former), former.GetContainerId())
		t.last, t.acknowledged = last, last != nil
		t.launched, t.pid, t.networks, t.cgroup = found != nil && !former.GetLaunching(), found.GetPid(), found.GetNetworkInfos(), found.GetCgroupInfo()
		t.exited = t.launched && t.pid == 0 && t.state() != mesos.TaskState_TASK_KILLING
		t.runningSince, t.signaled, t.group.interrupted = former.GetRunningSince(), former.GetSignaled(), former.GetLaunching()
		t.group.broken = t.group.broken || former.GetGroupBroken()
		if former.GetKillPolicy() != nil {
			t.info = proto.CloneOf(t.info)
			t.info.KillPolicy = former.GetKillPolicy()
		}
	}
}

// found returns the containerizer's information about a container, or nil.
func (e *Executor) found(id *mesos.ContainerID) *local.RecoveredContainer {
	for _, c := range e.config.GetContainers() {
		if c.GetContainerId().GetValue() == id.GetValue() && c.GetContainerId().GetParent().GetValue() == id.GetParent().GetValue() {
			return c
		}
	}
	return nil
}

// groupName returns the first part of an ID created by containerID.
func groupName(id *mesos.ContainerID) string {
	value := id.GetValue()
	if i := strings.LastIndexByte(value, '-'); i >= 0 {
		return value[:i]
	}
	return value
}

// formerInfo returns the launched task, as far as the checkpoint contains it.
func formerInfo(former *local.RecoveredTask) *mesos.TaskInfo {
	if former.GetInfo() != nil {
		return former.GetInfo()
	}
	t := former.GetTask()
	return &mesos.TaskInfo{
		Name: new(t.GetName()), TaskId: t.GetTaskId(), AgentId: t.GetAgentId(), Resources: t.GetResources(), Limits: t.GetLimits(),
		Container: t.GetContainer(), HealthCheck: t.GetHealthCheck(), KillPolicy: t.GetKillPolicy(),
		Labels: t.GetLabels(), Discovery: t.GetDiscovery(),
	}
}

// takeOver waits for the containers. If a container doesn't exist, this immediately reports its end. If the previous
// actor ended between launch and update, the update is sent now. Incomplete groups are killed.
func (e *Executor) takeOver(ctx actors.Context) {
	if e.nested() && e.found(e.config.GetContainerId()) != nil {
		ctx.Send(e.containers, &local.WaitContainer{ContainerId: e.config.GetContainerId()})
	}
	for _, t := range e.tasks {
		if t.group.interrupted {
			ctx.Send(e.containers, e.taskOrder(t)) // The agent drops the request if it is repeated.
		} else {
			ctx.Send(e.containers, &local.WaitContainer{ContainerId: t.container})
		}
	}
	for _, t := range slices.Clone(e.tasks) {
		t.group.running = !t.group.interrupted
		if t.group.broken || t.group.interrupted && t.wasBeingKilled() {
			e.killGroup(ctx, t.group)
		}
		if !t.launched || t.kill != nil {
			continue
		}
		if t.state() == mesos.TaskState_TASK_STAGING || t.state() == mesos.TaskState_TASK_STARTING {
			e.update(ctx, e.newStatus(ctx, t, mesos.TaskState_TASK_RUNNING, outcome{}))
		}
		e.resume(ctx, t)
	}
	e.updatePod(ctx)
	e.endWhenIdle(ctx)
}

// resume continues a running task. If it was being killed, the kill is repeated with the full grace period, since the
// remaining time is unknown. Otherwise its checks continue immediately.
func (e *Executor) resume(ctx actors.Context, t *task) {
	switch limit := time.Duration(t.info.GetMaxCompletionTime().GetNanoseconds()); {
	case !t.wasBeingKilled():
		e.startCheckers(ctx, t, true)
		if limit > 0 {
			e.startCompletion(ctx, t, max(limit-t.elapsed(ctx), time.Nanosecond))
		}
	case t.state() != mesos.TaskState_TASK_KILLING && limit > 0 && t.elapsed(ctx) >= limit:
		e.taskCompletionDue(ctx, &local.TaskCompletionDue{TaskId: t.id()})
	default:
		e.kill(ctx, t, t.grace())
	}
}

func (t *task) wasBeingKilled() bool { return t.signaled || t.state() == mesos.TaskState_TASK_KILLING }

// elapsed returns how long a recovered task has been running.
func (t *task) elapsed(ctx actors.Context) time.Duration {
	if t.runningSince == 0 {
		return 0
	}
	return seconds(float64(ctx.Now().UnixNano())/float64(time.Second) - t.runningSince)
}
