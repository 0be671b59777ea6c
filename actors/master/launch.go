package master

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/admission"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/wire"
)

// launch launches the tasks of a LAUNCH independently. An invalid task doesn't affect the others.
func (acc *acceptance) launch(ctx actors.Context, op *mesos.Offer_Operation) {
	refuse := func(info *mesos.TaskInfo, reason mesos.TaskStatus_Reason, err error) {
		status := newStatus(ctx, info.GetTaskId(), info.GetAgentId(), mesos.TaskState_TASK_ERROR, reason, err.Error())
		status.Labels = (&termination.Termination{Cause: termination.CauseOfError(err)}).Labels()
		acc.m.sendRefusal(ctx, acc.framework, status)
	}
	if message := launchError(op, "LAUNCH"); message != "" {
		for _, info := range op.GetLaunch().GetTaskInfos() {
			refuse(info, mesos.TaskStatus_REASON_TASK_INVALID, errors.New(message))
		}
		return
	}
	for _, info := range op.GetLaunch().GetTaskInfos() {
		completed, err := acc.withGroup(info)
		if err == nil {
			info = acc.normalizedTask(completed)
			err = acc.validateTask(info)
		}
		if err != nil {
			refuse(info, mesos.TaskStatus_REASON_TASK_INVALID, err)
			continue
		}
		if err := acc.admit(info); err != nil {
			refuse(info, mesos.TaskStatus_REASON_TASK_UNAUTHORIZED, err)
			continue
		}
		if err := acc.resolveVolumes(info); err != nil {
			refuse(info, mesos.TaskStatus_REASON_TASK_INVALID, err)
			continue
		}
		acc.launchTask(ctx, info)
	}
}

// launchError returns an error for the launch operation itself, or "".
func launchError(op *mesos.Offer_Operation, kind string) string {
	for r := range resources.OperationResources(op) {
		if err := resources.Validate(r); err != nil {
			return err.Error()
		}
	}
	if op.Id != nil {
		return "The `id` field cannot be set on " + kind + " operations"
	}
	return ""
}

// normalizedTask converts the task to the master's format, and adds optional fields.
func (acc *acceptance) normalizedTask(info *mesos.TaskInfo) *mesos.TaskInfo {
	info = copyTaskInfo(info)
	info.Resources = acc.framework.needs.of(info.Resources, acc.role)
	info.Container = acc.withNetworkGroup(info.Container, info.Labels)
	if info.Executor != nil {
		info.Executor = acc.normalizedExecutor(info.Executor)
		if info.Executor.FrameworkId == nil {
			info.Executor.FrameworkId = acc.framework.frameworkID
		}
	}
	if check := info.HealthCheck; check != nil && check.Type == nil {
		// Older schedulers don't set the type, which the other fields determine.
		check = proto.CloneOf(check)
		switch {
		case check.Command != nil && check.Http == nil:
			check.Type = mesos.HealthCheck_COMMAND.Enum()
		case check.Http != nil && check.Command == nil:
			check.Type = mesos.HealthCheck_HTTP.Enum()
		}
		info.HealthCheck = check
	}
	return info
}

func (acc *acceptance) normalizedExecutor(e *mesos.ExecutorInfo) *mesos.ExecutorInfo {
	e = copyExecutor(e)
	e.Resources = normalized(e.Resources, acc.role)
	e.Labels = admission.ExecutorLabels(e.Labels, acc.framework.info)
	e.Container = acc.withNetworkGroup(e.Container, e.Labels)
	return e
}

// launchTask sends a valid task to the agent.
func (acc *acceptance) launchTask(ctx actors.Context, info *mesos.TaskInfo) {
	if acc.refusesSecondWriter(ctx, info) {
		return
	}
	acc.noteWriters(info)
	acc.limitByQuota(info)
	consumed := acc.m.sums.Of(info.Resources).Value()
	newExecutor := true
	if info.Executor != nil {
		newExecutor = acc.claimExecutor(info.Executor)
		if newExecutor {
			consumed = consumed.Add(resources.New(info.Executor.Resources...))
		}
	}
	launched := launchTime(ctx)
	acc.m.addTask(newTask(acc.framework, acc.agent, info, launched))
	acc.consume(consumed)
	acc.m.prepareRouter(ctx, acc.agent, info)
	ctx.Send(acc.agent.pid, &wire.RunTask{
		Framework:            acc.framework.info,
		Pid:                  acc.framework.schedulerFor(acc.agent),
		Task:                 acc.agent.taskForAgent(info),
		ResourceVersionUuids: acc.agent.resourceVersions(),
		LaunchExecutor:       &newExecutor,
		LaunchedNanos:        optional(launched),
	})
}

// launchTime distinguishes a launch from earlier ones with the same task ID. A framework can only reuse an ID after it
// was notified of the end of the earlier task.
func launchTime(ctx actors.Context) int64 { return ctx.Now().UnixNano() }

// optional returns nil for 0.
func optional(launched int64) *int64 {
	if launched == 0 {
		return nil
	}
	return &launched
}

// claimExecutor adds the executor of a task, and reports whether the agent must start it.
func (acc *acceptance) claimExecutor(info *mesos.ExecutorInfo) bool {
	if acc.agent.executors.Has(acc.executorKey(info)) {
		return false
	}
	acc.m.addExecutor(acc.agent, acc.framework, info)
	return true
}

func (acc *acceptance) executorKey(info *mesos.ExecutorInfo) executorKey {
	return executorKey{acc.framework.id, info.GetExecutorId().GetValue()}
}

// launchGroup launches all tasks of a LAUNCH_GROUP or none.
func (acc *acceptance) launchGroup(ctx actors.Context, op *mesos.Offer_Operation) {
	tasks := op.GetLaunchGroup().GetTaskGroup().GetTasks()
	if len(tasks) == 0 {
		return // An agent would ignore it, and its executor would exist only in the master.
	}
	message, reason := launchError(op, "LAUNCH_GROUP"), mesos.TaskStatus_REASON_TASK_GROUP_INVALID
	var executor *mesos.ExecutorInfo
	if message == "" {
		var err error
		if executor, tasks, err = acc.normalizedGroup(op.GetLaunchGroup()); err == nil {
			err = acc.validateGroup(executor, tasks)
		}
		if err != nil {
			message = err.Error()
		}
	}
	for _, info := range tasks {
		if message != "" {
			break
		}
		if err := acc.admit(info); err != nil {
			message, reason = err.Error(), mesos.TaskStatus_REASON_TASK_GROUP_UNAUTHORIZED
		} else if err := acc.resolveVolumes(info); err != nil {
			message = err.Error()
		}
	}
	if message != "" {
		for _, info := range tasks {
			acc.m.refuseTask(ctx, acc.framework, info, mesos.TaskState_TASK_ERROR, reason, message)
		}
		return
	}
	if acc.refusesSecondWriter(ctx, tasks...) {
		return
	}
	acc.noteWriters(tasks...)
	newExecutor := acc.claimExecutor(executor)
	var consumed []*mesos.Resource
	if newExecutor {
		consumed = append(consumed, executor.Resources...)
	}
	understood, launched := make([]*mesos.TaskInfo, len(tasks)), launchTime(ctx)
	for i, info := range tasks {
		acc.limitByQuota(info)
		consumed = append(consumed, info.Resources...)
		acc.m.addTask(newTask(acc.framework, acc.agent, info, launched))
		understood[i] = acc.agent.taskForAgent(info)
	}
	acc.consume(resources.New(consumed...))
	acc.m.prepareRouter(ctx, acc.agent, tasks[0])
	ctx.Send(acc.agent.pid, &wire.RunTaskGroup{
		Framework:            acc.framework.info,
		Executor:             acc.agent.executorForAgent(executor),
		TaskGroup:            &mesos.TaskGroupInfo{Tasks: understood},
		ResourceVersionUuids: acc.agent.resourceVersions(),
		LaunchExecutor:       &newExecutor,
		LaunchedNanos:        optional(launched),
	})
}

// normalizedGroup adds the group's executor to each task, for code that processes tasks separately.
func (acc *acceptance) normalizedGroup(launch *mesos.Offer_Operation_LaunchGroup) (*mesos.ExecutorInfo, []*mesos.TaskInfo, error) {
	executor := &mesos.ExecutorInfo{}
	if launch.GetExecutor() != nil {
		executor = acc.normalizedExecutor(launch.GetExecutor())
	}
	tasks := make([]*mesos.TaskInfo, len(launch.GetTaskGroup().GetTasks()))
	for i, info := range launch.GetTaskGroup().GetTasks() {
		completed, err := acc.withGroup(info)
		if err != nil {
			return nil, launch.TaskGroup.Tasks, err
		}
		info = copyTaskInfo(completed)
		info.Resources = acc.framework.needs.of(info.Resources, acc.role)
		switch {
		case info.Executor != nil:
			info.Executor = acc.normalizedExecutor(info.Executor)
		case launch.GetExecutor() != nil:
			info.Executor = executor
		}
		tasks[i] = info
	}
	return executor, tasks, nil
}

// resourceVersions allow the agent to reject decisions that are based on outdated resources.
func (a *agent) resourceVersions() []*wire.ResourceVersion {
	if a.resourceVersion == nil {
		return nil
	}
	return []*wire.ResourceVersion{{Uuid: a.resourceVersion}}
}

// taskForAgent converts the task to the format that the agent supports.
func (a *agent) taskForAgent(info *mesos.TaskInfo) *mesos.TaskInfo {
	if a.can(mesos.AgentInfo_Capability_RESERVATION_REFINEMENT) {
		return info
	}
	older := copyTaskInfo(info)
	older.Resources = a.resourcesForAgent(info.Resources)
	if info.Executor != nil {
		older.Executor = a.executorForAgent(info.Executor)
	}
	return older
}

func (a *agent) executorForAgent(info *mesos.ExecutorInfo) *mesos.ExecutorInfo {
	if a.can(mesos.AgentInfo_Capability_RESERVATION_REFINEMENT) {
		return info
	}
	older := copyExecutor(info)
	older.Resources = a.resourcesForAgent(info.Resources)
	return older
}

func (a *agent) resourcesForAgent(list []*mesos.Resource) []*mesos.Resource {
	older, err := resources.DowngradeAll(list)
	if err != nil {
		return list // Such agents have no refined reservations, because RESERVE and CREATE are rejected.
	}
	return older
}
