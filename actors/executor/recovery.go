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

// recover skips tasks without a container that were still being launched when the agent stopped. The agent reports them
// as dropped.
func (e *Executor) recover(ctx actors.Context) {
	e.used = true
	groups := map[string]*group{}
	for _, former := range e.config.GetTasks() {
		found := e.found(former.GetContainerId())
		last := former.GetLastStatus()
		if former.GetContainerId() == nil || last == nil && found == nil {
			ctx.Log().Warn().Str("task", former.GetTask().GetTaskId().GetValue()).Msg("a task was lost while it was being launched")
			continue
		}
		name := groupName(former.GetContainerId())
		if groups[name] == nil {
			groups[name] = &group{}
		}
		t := e.newTask(groups[name], formerInfo(former), former.GetContainerId())
		t.last, t.acknowledged = last, last != nil
		t.launched, t.pid, t.networks, t.cgroup = found != nil, found.GetPid(), found.GetNetworkInfos(), found.GetCgroupInfo()
		t.exited = t.launched && t.pid == 0 && t.state() != mesos.TaskState_TASK_KILLING
		t.runningSince = former.GetRunningSince()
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
		ctx.Send(e.containers, &local.WaitContainer{ContainerId: t.container})
	}
	for _, t := range slices.Clone(e.tasks) {
		t.group.running = true
		if t.group.broken {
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
	if t.state() == mesos.TaskState_TASK_KILLING {
		e.kill(ctx, t, t.grace())
		return
	}
	e.startCheckers(ctx, t, true)
	if limit := time.Duration(t.info.GetMaxCompletionTime().GetNanoseconds()); limit > 0 {
		e.startCompletion(ctx, t, max(limit-t.elapsed(ctx), time.Nanosecond))
	}
}

// elapsed returns how long a recovered task has been running.
func (t *task) elapsed(ctx actors.Context) time.Duration {
	if t.runningSince == 0 {
		return 0
	}
	return seconds(float64(ctx.Now().UnixNano())/float64(time.Second) - t.runningSince)
}
