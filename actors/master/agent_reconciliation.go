package master

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// reconcileAgent responds to the re-registration of a known agent. If the master has tasks that the agent didn't
// report, it asks for their state and that of their executors, because the agent may just have received them. Other
// missing tasks are lost.
func (m *Master) reconcileAgent(ctx actors.Context, a *agent, msg *wire.ReregisterAgent) {
	reported := map[*task]*mesos.Task{}
	for i, there := range msg.GetTasks() {
		f := m.frameworks.Get(there.GetFrameworkId().GetValue())
		if f == nil {
			continue
		}
		if t := f.tasks.Get(there.GetTaskId().GetValue()); t != nil && t.isOf(msg.Launched(i)) {
			reported[t] = there
		}
	}
	var missing ordered.Map[string, *wire.ReconcileTasks]
	asked := map[executorKey]bool{}
	for _, t := range a.tasks.list {
		if reported[t] != nil {
			continue
		}
		ask := missing.Get(t.framework.id)
		if ask == nil {
			ask = &wire.ReconcileTasks{FrameworkId: t.framework.frameworkID, Framework: t.framework.info}
			missing.Set(t.framework.id, ask)
		}
		asked[executorKey{t.framework.id, t.proto.GetExecutorId().GetValue()}] = true
		ask.Statuses = append(ask.Statuses, &mesos.TaskStatus{
			TaskId: t.proto.GetTaskId(), AgentId: a.agentID, ExecutorId: t.proto.ExecutorId, State: t.forwardedState().Enum(),
			Source:  mesos.TaskStatus_SOURCE_MASTER.Enum(),
			Message: proto.String("Reconciliation request"),
			Reason:  mesos.TaskStatus_REASON_RECONCILIATION.Enum(), Timestamp: timestamp(ctx.Now()),
		})
		ask.LaunchedNanos = append(ask.LaunchedNanos, t.launched)
	}
	answer := m.reregistrationResponse(a, msg)
	for _, ask := range missing.All() {
		answer.Reconciliations = append(answer.Reconciliations, ask)
	}
	ctx.Send(a.pid, answer)

	m.dropMissingExecutors(ctx, a, msg.GetExecutorInfos(), asked)
	for _, t := range a.tasks.list {
		policy, killed := a.killed[t]
		if there := reported[t]; there != nil && killed && !there.GetState().IsTerminal() {
			ctx.Send(a.pid, &wire.KillTask{
				FrameworkId: t.framework.frameworkID, TaskId: t.proto.GetTaskId(), KillPolicy: policy, LaunchedNanos: optional(t.launched)})
		}
	}
}

// dropMissingExecutors releases the resources of executors that the agent doesn't have. For executors of tasks in
// `asked`, the agent sends ExecutorExited itself, because its list may be older than their launch, for example after a
// repeated registration.
func (m *Master) dropMissingExecutors(ctx actors.Context, a *agent, infos []*mesos.ExecutorInfo, asked map[executorKey]bool) {
	reported := map[executorKey]bool{}
	for _, info := range infos {
		reported[executorKey{info.GetFrameworkId().GetValue(), info.GetExecutorId().GetValue()}] = true
	}
	for key, e := range a.executors.All() {
		if !reported[key] && !asked[key] {
			m.removeExecutor(ctx, a, e)
		}
	}
}

// killUnknownTasks kills tasks that the agent reported and the master doesn't account for. These are tasks that were
// lost with the connection, because their framework doesn't use checkpoints, and lost tasks whose ID was reused. The
// frameworks were notified of the loss.
func (m *Master) killUnknownTasks(ctx actors.Context, a *agent, msg *wire.ReregisterAgent) {
	a.orphanedTasks, a.orphanedUsers = nil, nil
	for i, reported := range msg.GetTasks() {
		f := m.frameworks.Get(reported.GetFrameworkId().GetValue())
		if f == nil || reported.GetState().IsTerminal() {
			continue
		}
		if t := f.tasks.Get(reported.GetTaskId().GetValue()); t == nil || t.agent != a || !t.isOf(msg.Launched(i)) {
			ctx.Send(a.pid, &wire.KillTask{
				FrameworkId: f.frameworkID, TaskId: reported.GetTaskId(), LaunchedNanos: optional(msg.Launched(i))})
			if a.orphanedTasks == nil {
				a.orphanedTasks = map[taskKey]bool{}
			}
			a.orphanedTasks[keyOf(reported)] = true
			if len(reported.GetContainer().GetVolumes()) > 0 {
				a.orphanedUsers = append(a.orphanedUsers, reported)
			}
		}
	}
}

// orphanedTaskEnded removes a terminated task. A drain may be waiting for it.
func (m *Master) orphanedTaskEnded(a *agent, update *wire.StatusUpdate) {
	one := taskKey{update.GetFrameworkId().GetValue(), update.GetStatus().GetTaskId().GetValue()}
	if a.orphanedTasks[one] && (update.GetStatus().GetState().IsTerminal() || update.GetLatestState().IsTerminal()) {
		delete(a.orphanedTasks, one)
		m.volumes.changes++
		m.noteTermination(a)
	}
}

// adoptExecutors adds the executors that a re-registered agent reported.
func (m *Master) adoptExecutors(a *agent, infos []*mesos.ExecutorInfo) {
	for _, info := range infos {
		if f := m.frameworks.Get(info.GetFrameworkId().GetValue()); f != nil {
			info = copyExecutor(info)
			info.Resources = f.normalized(info.Resources)
			m.addExecutor(a, f, info)
		}
	}
}

// adoptTask adds a task that a re-registered agent reported. If the task is in the list of completed ones because the
// agent was lost, it is removed there.
func (m *Master) adoptTask(a *agent, f *framework, reported *mesos.Task, launched int64) *task {
	id := reported.GetTaskId().GetValue()
	m.forgetUnreachableTask(f, id)
	m.forgetCompletedTask(f, id)
	p := reported
	if list := f.normalized(p.Resources); len(list) > 0 && &list[0] != &p.Resources[0] {
		p = copyTask(p)
		p.Resources = list
	}
	t := &task{proto: p, framework: f, agent: a, launched: launched}
	m.addTask(t)
	return t
}

// adoptCompleted adds completed tasks that a re-registered agent reported. If this master had the agent before, it
// already knows most of them. Adding them twice would remove others from the limited list.
func (m *Master) adoptCompleted(a *agent, completed []*wire.CompletedFramework, hadBefore bool) {
	for _, c := range completed {
		f := m.frameworks.Get(c.GetFrameworkInfo().GetId().GetValue())
		if f == nil {
			continue
		}
		known := map[string]bool{}
		if hadBefore {
			for t := range f.completed.all() {
				if t.GetAgentId().GetValue() == a.id {
					known[t.GetTaskId().GetValue()] = true
				}
			}
		}
		for _, t := range c.GetTasks() {
			if id := t.GetTaskId().GetValue(); !f.tasks.Has(id) && !known[id] {
				m.completeTask(f, t)
			}
		}
	}
}
