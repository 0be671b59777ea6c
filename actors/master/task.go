package master

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// task is a task until its framework has acknowledged its end. It is active, terminal, or unreachable.
type task struct {
	proto     *mesos.Task // published; replaced by a modified copy, never modified
	framework *framework
	// agent is nil while the task is unreachable.
	agent *agent
	// launched is the launch time in nanoseconds since 1970; 0 if the agent doesn't know it.
	launched int64
	// lastSent is the time when the unacknowledged update was last sent to the framework, in the same format; 0: not
	// yet.
	lastSent int64

	// member is nil unless the task belongs to a set.
	member *setMember

	placeOnAgent int
	// size is what it counts toward framework.taskBytes.
	size int
}

// taskKey identifies tasks of all frameworks.
type taskKey struct{ framework, task string }

func keyOf(t *mesos.Task) taskKey {
	return taskKey{t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue()}
}

type taskOnAgent struct{}

func (taskOnAgent) of(t *task) *int { return &t.placeOnAgent }

type byTaskID struct{}

func (byTaskID) Of(t *task) string { return t.id() }

func (t *task) id() string { return t.proto.GetTaskId().GetValue() }

// isOf reports whether an agent's message refers to this launch of the task, and not to an earlier one. Without a
// launch time, this is assumed.
func (t *task) isOf(launched int64) bool {
	return launched == t.launched || launched == 0 || t.launched == 0
}

// used returns the allocated resources of the task.
func (t *task) used() resources.Resources { return resources.New(t.proto.GetResources()...) }

// holdsResources reports whether the task uses resources of the agent.
func (t *task) holdsResources() bool { return !endsUse(t.proto.GetState()) }

// forwardedState returns the last state that was sent to the framework, which can be older than the agent's.
func (t *task) forwardedState() mesos.TaskState {
	if t.proto.StatusUpdateState != nil {
		return t.proto.GetStatusUpdateState()
	}
	return t.proto.GetState()
}

// endsUse reports whether the resources of a task in this state are free.
func endsUse(state mesos.TaskState) bool {
	return state.IsTerminal() || state == mesos.TaskState_TASK_UNREACHABLE
}

// newTask returns the task of an accepted launch. The resources in info must have the master's format.
func newTask(f *framework, a *agent, info *mesos.TaskInfo, launched int64) *task {
	return &task{proto: local.NewTask(info, f.frameworkID, a.agentID), framework: f, agent: a, launched: launched}
}

// copyTask returns a shallow copy, which replaces the original after it is modified.
func copyTask(t *mesos.Task) *mesos.Task {
	return &mesos.Task{
		Name: t.Name, TaskId: t.TaskId, FrameworkId: t.FrameworkId, ExecutorId: t.ExecutorId, AgentId: t.AgentId,
		State: t.State, Resources: t.Resources, Statuses: t.Statuses,
		StatusUpdateState: t.StatusUpdateState, StatusUpdateUuid: t.StatusUpdateUuid,
		Labels: t.Labels, Discovery: t.Discovery, Container: t.Container,
		HealthCheck: t.HealthCheck, KillPolicy: t.KillPolicy, User: t.User, Limits: t.Limits,
	}
}

func (m *Master) addTask(t *task) {
	if t.framework.isConfined() {
		t.size = proto.Size(t.proto)
		t.framework.taskBytes += t.size
	}
	t.framework.tasks.Put(t)
	t.agent.tasks.add(t)
	m.ports.taskChanged(t)
	m.addMember(t)
	m.changedTask(t.proto, local.TaskChanged_ACTIVE, nil)
}

// updateTask applies an update. `latest` is the agent's latest state, which can be newer than the status. Resources are
// returned to the allocator once, when they become free. Terminal states are final. The framework's next
// acknowledgment refers to the last status with a uuid.
func (m *Master) updateTask(ctx actors.Context, t *task, status *mesos.TaskStatus, latest mesos.TaskState, forwarded bool) {
	before := t.proto.GetState()
	p := copyTask(t.proto)
	if forwarded && status.Uuid != nil {
		p.StatusUpdateState, p.StatusUpdateUuid = status.State, status.Uuid
	}
	if !before.IsTerminal() {
		p.State = latest.Enum()
	}
	p.Statuses = appendStatus(p.Statuses, status)
	t.proto = p
	shelf := local.TaskChanged_ACTIVE
	if t.agent == nil {
		shelf = local.TaskChanged_UNREACHABLE
	}
	m.changedTask(p, shelf, status)
	if endsUse(before) || !endsUse(p.GetState()) {
		return
	}
	m.ports.taskChanged(t)
	m.returnResources(ctx, t.framework.frameworkID, p.AgentId, p.Resources, nil)
	m.countEnd(ctx, t.framework, p.GetState(), status)
	if t.agent != nil {
		m.noteTermination(t.agent)
	}
}

// appendStatus keeps only the last of consecutive statuses with the same state. It omits `data`, which can be large.
func appendStatus(statuses []*mesos.TaskStatus, status *mesos.TaskStatus) []*mesos.TaskStatus {
	if status.Data != nil {
		status = copyStatus(status)
		status.Data = nil
	}
	if n := len(statuses); n > 0 && statuses[n-1].GetState() == status.GetState() {
		statuses = statuses[:n-1]
	}
	// Readers may still use the old list, so the new one must not share its spare capacity.
	return append(slices.Clip(statuses), status)
}

// removeTask moves a task to the completed ones. Its framework knows its end, or will never be notified.
func (m *Master) removeTask(ctx actors.Context, t *task) {
	if t.holdsResources() {
		m.returnResources(ctx, t.framework.frameworkID, t.proto.AgentId, t.proto.Resources, nil)
	}
	m.dropTask(t)
	m.completeTask(t.framework, t.proto)
}

// dropTask removes a task from its framework and agent.
func (m *Master) dropTask(t *task) {
	t.framework.taskBytes -= t.size
	t.framework.tasks.Delete(t.id())
	t.agent.tasks.remove(t)
	m.ports.taskChanged(t)
	t.dropMember()
	delete(t.agent.killed, t)
	m.noteTermination(t.agent)
}

// completeTask adds a task to its framework's list of completed ones.
func (m *Master) completeTask(f *framework, p *mesos.Task) {
	p = abridged(p)
	m.changedTask(p, local.TaskChanged_COMPLETED, nil)
	if fallen, fell := f.completed.push(p); fell {
		m.forgotTask(fallen, local.TaskChanged_COMPLETED)
	}
}

// sentTerminalUpdate reports whether the terminal update was sent to the framework. Only the acknowledgment is then
// missing, and no other state may be reported.
func (t *task) sentTerminalUpdate() bool {
	return t.proto.StatusUpdateState != nil && t.proto.GetStatusUpdateState().IsTerminal()
}

// loseTask ends a task without an update of its agent, and notifies the framework, which doesn't need to acknowledge
// it.
func (m *Master) loseTask(ctx actors.Context, t *task, state mesos.TaskState, reason mesos.TaskStatus_Reason, message string) {
	if t.sentTerminalUpdate() {
		m.removeTask(ctx, t)
		return
	}
	status := m.masterStatus(ctx, t, state, reason, message)
	m.updateTask(ctx, t, status, state, false)
	m.removeTask(ctx, t)
	m.sendStatus(t.framework, status)
}

// becomeUnreachable moves a task to the unreachable ones of its framework. It may still be running and return with its
// agent.
func (m *Master) becomeUnreachable(ctx actors.Context, t *task, u *unreachableAgent, cause string) {
	if t.sentTerminalUpdate() {
		m.removeTask(ctx, t)
		return
	}
	f := t.framework
	state := f.info.LostState(mesos.TaskState_TASK_UNREACHABLE)
	status := m.masterStatus(ctx, t, state, mesos.TaskStatus_REASON_AGENT_REMOVED, cause)
	status.UnreachableTime = u.time
	m.updateTask(ctx, t, status, state, false)
	m.dropTask(t)
	t.agent = nil
	u.tasks = append(u.tasks, t)
	f.unreachable.Put(t)
	m.changedTask(t.proto, local.TaskChanged_UNREACHABLE, nil)
	if f.unreachable.Len() > int(m.config.GetMaxUnreachableTasksPerFramework()) {
		m.forgetUnreachableTask(f, f.unreachable.Oldest().id())
	}
	m.sendStatus(f, status)
}

func (m *Master) forgetUnreachableTask(f *framework, id string) {
	if t := f.unreachable.Get(id); t != nil {
		f.unreachable.Delete(id)
		m.forgotTask(t.proto, local.TaskChanged_UNREACHABLE)
	}
}

// forgetUnreachableTasks removes the unreachable tasks of an agent that returned or was permanently removed.
func (m *Master) forgetUnreachableTasks(u *unreachableAgent) {
	for _, t := range u.tasks {
		if t.framework.unreachable.Get(t.id()) == t {
			m.forgetUnreachableTask(t.framework, t.id())
		}
	}
	u.tasks = nil
}

func (m *Master) forgetCompletedTask(f *framework, id string) {
	removed := f.completed.remove(func(t *mesos.Task) bool { return t.GetTaskId().GetValue() == id })
	for _, t := range removed {
		m.forgotTask(t, local.TaskChanged_COMPLETED)
	}
}

// kill forwards every kill to the task's agent. If the task is unreachable or unknown, the framework receives its last
// known state instead.
func (m *Master) kill(ctx actors.Context, f *framework, call *schedulerv1.Call_Kill) {
	ctx.Count("master/messages_kill_task", 1)
	t := f.tasks.Get(call.GetTaskId().GetValue())
	if t == nil {
		m.reconcile(ctx, f, &schedulerv1.Call_Reconcile{
			Tasks: []*schedulerv1.Call_Reconcile_Task{{TaskId: call.TaskId, AgentId: call.AgentId}},
		})
		return
	}
	if call.AgentId != nil && call.AgentId.GetValue() != t.agent.id {
		ctx.Log().Warn().Str("framework", f.id).Str("task", t.id()).Msg("ignoring a kill: the task runs on another agent than specified")
		return
	}
	// If the agent is disconnected or doesn't receive the kill, it is repeated when the agent re-registers.
	if t.agent.killed == nil {
		t.agent.killed = map[*task]*mesos.KillPolicy{}
	}
	policy := call.KillPolicy
	if f.isPreemptible() && policy == nil { // The framework's own kill doesn't undo the shorter grace period of a preemption.
		policy = t.agent.killed[t]
	}
	t.agent.killed[t] = policy
	if t.agent.connected {
		ctx.Send(t.agent.pid, &wire.KillTask{
			FrameworkId: f.frameworkID, TaskId: t.proto.TaskId, KillPolicy: policy, LaunchedNanos: optional(t.launched)})
	}
}
