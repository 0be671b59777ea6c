package master

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/wire"
)

// executor is an executor with a description from the framework. Agents manage the executors of command tasks
// themselves.
type executor struct {
	info      *mesos.ExecutorInfo // without secrets; published and never modified
	framework *framework
	resources resources.Resources
	// Created when a task has a different description of the executor. A call can contain a hundred thousand tasks, and
	// the executor a megabyte of variables.
	comparedInfo *mesos.ExecutorInfo `image:"-"`
	text         string              `image:"-"`
}

func describedExecutor(f *framework, info *mesos.ExecutorInfo) *executor {
	return &executor{info: secrets.Without(info), framework: f, resources: resources.New(info.GetResources()...)}
}

type executorKey struct{ framework, executor string }

func (e *executor) key() executorKey {
	return executorKey{e.framework.id, e.info.GetExecutorId().GetValue()}
}

// executorIDs returns the framework's executors on the agent for its offers, because they can run more tasks.
func (a *agent) executorIDs(f *framework) []*mesos.ExecutorID {
	var ids []*mesos.ExecutorID
	if a.executors.Len() == 0 {
		return nil
	}
	for key, e := range a.executors.All() {
		if key.framework == f.id {
			ids = append(ids, e.info.ExecutorId)
		}
	}
	return ids
}

// hasMaxExecutors reports whether the agent has reached --max_executors_per_agent. Each command task has its own
// executor, which only the agent knows.
func (m *Master) hasMaxExecutors(a *agent) bool {
	limit := int(m.config.GetMaxExecutorsPerAgent())
	if limit == 0 {
		return false
	}
	count := a.executors.Len()
	for _, t := range a.tasks.list {
		if count >= limit {
			break
		}
		if t.proto.GetExecutorId().GetValue() == "" && t.holdsResources() {
			count++
		}
	}
	return count >= limit
}

// addExecutor adds a starting or running executor. Its info has the format with reservation refinement.
func (m *Master) addExecutor(a *agent, f *framework, info *mesos.ExecutorInfo) {
	e := describedExecutor(f, info)
	a.executors.Set(e.key(), e)
	m.addedExecutor(a, e)
}

// removeExecutor removes an exited executor and releases its own resources. Those of its tasks are released by their
// updates.
func (m *Master) removeExecutor(ctx actors.Context, a *agent, e *executor) {
	a.executors.Delete(e.key())
	m.returnResources(ctx, e.framework.frameworkID, a.agentID, e.info.GetResources(), nil)
	m.removedExecutor(a, e)
}

// executorExited handles the agent's message that an executor has exited.
func (m *Master) executorExited(ctx actors.Context, msg *wire.ExecutorExited) {
	ctx.Count("master/messages_exited_executor", 1)
	id := msg.GetAgentId().GetValue()
	if a := m.agentAt(ctx, id); a != nil {
		m.applyExecutorExit(ctx, a, msg)
	} else if r := m.reregistrations[id]; r != nil && r.pid == ctx.Sender() {
		r.exits = append(r.exits, msg)
	}
}

func (m *Master) applyExecutorExit(ctx actors.Context, a *agent, msg *wire.ExecutorExited) {
	e := a.executors.Get(executorKey{msg.GetFrameworkId().GetValue(), msg.GetExecutorId().GetValue()})
	if e == nil {
		return // executor of a command task, or already removed
	}
	m.removeExecutor(ctx, a, e)
	m.send(e.framework, &schedulerv1.Event{
		Type:    schedulerv1.Event_FAILURE.Enum(),
		Failure: &schedulerv1.Event_Failure{AgentId: a.agentID, ExecutorId: msg.ExecutorId, Status: msg.Status},
	})
}

// shutdownExecutor forwards a SHUTDOWN to the agent.
func (m *Master) shutdownExecutor(ctx actors.Context, f *framework, call *schedulerv1.Call_Shutdown) {
	a := m.agents.Get(call.GetAgentId().GetValue())
	if a == nil {
		ctx.Log().Warn().Str("framework", f.id).Msg("ignoring the shutdown of an executor: its agent is not registered")
		return
	}
	ctx.Send(a.pid, &wire.ShutdownExecutor{ExecutorId: call.ExecutorId, FrameworkId: f.frameworkID})
}

// frameworkMessage forwards data to an executor, and executorMessage to a framework. Both can be lost.
func (m *Master) frameworkMessage(ctx actors.Context, f *framework, call *schedulerv1.Call_Message) {
	ctx.Count("master/messages_framework_to_executor", 1)
	a := m.agents.Get(call.GetAgentId().GetValue())
	if a == nil || !a.connected {
		ctx.Count("master/invalid_framework_to_executor_messages", 1)
		return
	}
	ctx.Send(a.pid, &wire.FrameworkMessage{
		AgentId: call.AgentId, FrameworkId: f.frameworkID, ExecutorId: call.ExecutorId, Data: call.Data,
	})
	ctx.Count("master/valid_framework_to_executor_messages", 1)
}

func (m *Master) executorMessage(ctx actors.Context, msg *wire.ExecutorMessage) {
	if takeObservation(ctx, msg.Data) {
		return
	}
	ctx.Count("master/messages_executor_to_framework", 1)
	a := m.agentAt(ctx, msg.GetAgentId().GetValue())
	f := m.frameworks.Get(msg.GetFrameworkId().GetValue())
	if a == nil || f == nil || !f.connected() {
		ctx.Count("master/invalid_executor_to_framework_messages", 1)
		return
	}
	m.send(f, &schedulerv1.Event{
		Type:    schedulerv1.Event_MESSAGE.Enum(),
		Message: &schedulerv1.Event_Message{AgentId: msg.AgentId, ExecutorId: msg.ExecutorId, Data: msg.Data},
	})
	ctx.Count("master/valid_executor_to_framework_messages", 1)
}

// is reports whether a description refers to this executor, by the rules of Mesos. The order of variables, URIs,
// volumes and similar lists doesn't matter, nor whether a default value is explicit. Labels and the shutdown grace
// period may differ. Many clients create these lists from hash tables, so their order differs between tasks.
func (e *executor) is(info *mesos.ExecutorInfo) bool {
	if e.info == info || proto.Equal(e.info, info) {
		return true
	}
	if !e.resources.Equal(resources.New(info.GetResources()...)) {
		return false
	}
	if e.comparedInfo == nil {
		e.comparedInfo = comparableExecutor(e.info)
	}
	return proto.Equal(e.comparedInfo, comparableExecutor(info))
}

func comparableExecutor(info *mesos.ExecutorInfo) *mesos.ExecutorInfo {
	info = copyExecutor(secrets.Without(info)) // agent and master remove them, too
	info.Resources, info.Labels, info.ShutdownGracePeriod = nil, nil, nil
	info = proto.CloneOf(info)
	settle(info.ProtoReflect())
	return info
}

// settle converts a message to a canonical form: lists of messages are sorted, and fields with default values are
// removed.
func settle(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		value := m.Get(field)
		switch {
		case !m.Has(field), field.IsMap():
		case field.IsList() && field.Message() != nil:
			normalizeList(value.List())
		case field.Message() != nil:
			settle(value.Message())
			if proto.Size(value.Message().Interface()) == 0 {
				m.Clear(field)
			}
		case !field.IsList() && value.Equal(field.Default()):
			m.Clear(field)
		}
	}
}

func normalizeList(list protoreflect.List) {
	type item struct {
		message protoreflect.Value
		bytes   []byte
	}
	items := make([]item, list.Len())
	for i := range items {
		message := list.Get(i)
		settle(message.Message())
		// Removed fields may include required ones.
		encoded, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(message.Message().Interface())
		items[i] = item{message, encoded}
	}
	slices.SortStableFunc(items, func(a, b item) int { return bytes.Compare(a.bytes, b.bytes) })
	for i, item := range items {
		list.Set(i, item.message)
	}
}
