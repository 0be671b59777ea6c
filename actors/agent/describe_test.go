package agent

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// describe formats an effect for scripts. It returns "" for omitted ones.
func (w *world) describe(e actortest.Effect) string {
	switch {
	case e.Kind == actortest.Counted, e.PID.Name == "view":
		return ""
	case e.Kind == actortest.Sent && e.PID.Name == "disk":
		return "disk: " + describeWrite(e.Msg)
	case e.Kind == actortest.Sent:
		return fmt.Sprintf("-> %s %s", e.PID.Name, describeMessage(e.Msg))
	case e.Kind == actortest.TimerSet:
		return fmt.Sprintf("after %v %s", e.After, describeMessage(e.Msg))
	case e.Kind == actortest.TimerCancelled:
		return "cancel " + describeMessage(e.Msg)
	case e.Kind == actortest.Spawned:
		return fmt.Sprintf("spawn %s %s %s", e.PID.Name, e.Actor, describeMessage(e.Msg))
	case e.Kind == actortest.Stopped && e.PID == agentPID:
		return "stop itself"
	}
	return e.String()
}

func describeWrite(msg actors.Message) string {
	switch m := msg.(type) {
	case *local.StoreAgent:
		return "StoreAgent " + m.GetAgent().GetId().GetValue()
	case *local.StoreFramework:
		return "StoreFramework " + m.GetFramework().GetId().GetValue()
	case *local.StoreExecutor:
		return fmt.Sprintf("StoreExecutor %s in %s user=%s durable=%t command=%t %q", m.GetExecutor().GetExecutorId().GetValue(),
			short(m.GetContainerId()), m.GetUser(), m.GetDurable(), m.GetCommandExecutor(), m.GetExecutor().GetName())
	case *local.StoreTask:
		text := "StoreTask " + m.GetTask().GetTaskId().GetValue()
		for _, id := range m.GetLaunch().GetGroup() {
			text += " +" + id.GetValue()
		}
		return text
	case *local.StoreUpdate:
		record := m.GetRecord()
		if record.GetType() == wire.StatusUpdateRecord_ACK {
			return fmt.Sprintf("StoreUpdate %s ACK %s", m.GetTaskId().GetValue(), uuidName(record.GetUuid()))
		}
		return "StoreUpdate " + describeStatus(record.GetUpdate().GetStatus()) + describeGrace(record.GetKillPolicy())
	case *local.StoreSentinel:
		return "StoreSentinel " + m.GetExecutorId().GetValue() + " " + short(m.GetContainerId())
	case *local.StoreResources:
		text := "StoreResources " + resources.New(m.GetResources()...).String()
		for _, o := range m.GetOperations() {
			text += fmt.Sprintf(" %s %v %s", uuidName(o.GetUuid().GetValue()), o.GetLatestStatus().GetState(), uuidName(o.GetLatestStatus().GetUuid().GetValue()))
		}
		return text
	case *local.RemovePath:
		return "RemovePath " + m.GetPath()
	}
	return describeMessage(msg)
}

func describeMessage(msg actors.Message) string {
	name := string(msg.ProtoReflect().Descriptor().Name())
	switch m := msg.(type) {
	case *wire.RegisterAgent:
		return name + " " + resources.New(m.GetAgent().GetResources()...).String()
	case *wire.ReregisterAgent:
		return name + " " + describeReregistration(m)
	case *local.LoadCheckpoint:
		return name
	case *wire.UpdateAgent:
		text := fmt.Sprintf("%s version=%s operations=%d", name, uuidName(m.GetResourceVersionUuid().GetValue()), len(m.GetOperations().GetOperations()))
		if m.GetUpdateOversubscribedResources() {
			text += " oversubscribed=" + resources.New(m.GetOversubscribedResources()...).String()
		}
		for _, problem := range m.GetTroubles() {
			if problem.Kind == "agent_overcommitted" {
				text += " problem: " + problem.Text
			}
		}
		return text + impeded(m.Impediment != nil, m.GetImpediment())
	case *wire.ForwardStatusUpdate:
		text := name + " " + describeStatus(m.GetUpdate().GetStatus())
		if m.GetUpdate().LatestState != nil {
			text += " latest=" + m.GetUpdate().GetLatestState().String()
		}
		if m.GetUpdate().LaunchedNanos != nil {
			text += fmt.Sprint(" launched=", m.GetUpdate().GetLaunchedNanos())
		}
		return text
	case *wire.ExecutorExited:
		return fmt.Sprintf("%s %s status=%d", name, m.GetExecutorId().GetValue(), m.GetStatus())
	case *wire.UpdateOperationStatus:
		return fmt.Sprintf("%s %s %v %s", name, uuidName(m.GetOperationUuid().GetValue()), m.GetStatus().GetState(), m.GetStatus().GetMessage())
	case *executorv1.Event:
		return describeEvent(m)
	case *local.ExecutorConfig:
		return describeConfig(m)
	case *local.LaunchContainer:
		return fmt.Sprintf("%s %s %q user=%s sandbox=%s %v checkpoint=%t", name, short(m.GetContainerId()), m.GetCommand().GetValue(),
			m.GetUser(), m.GetSandbox(), resources.New(m.GetResources()...), m.GetCheckpoint())
	case *local.UpdateContainer:
		return fmt.Sprintf("%s %s %v", name, short(m.GetContainerId()), resources.New(m.GetResources()...))
	case *local.DestroyContainer:
		return name + " " + short(m.GetContainerId())
	case *local.WaitContainer:
		return name + " " + short(m.GetContainerId())
	case *local.RecoverContainers:
		var known []string
		for _, id := range m.GetKnown() {
			known = append(known, short(id))
		}
		return name + " [" + strings.Join(known, " ") + "]"
	}
	fields := strings.Join(strings.Fields(prototext.MarshalOptions{}.Format(msg)), " ")
	return strings.TrimSpace(name + " " + strings.ReplaceAll(fields, "00000000-0000-4000-8000-0000000000", "c"))
}

func describeReregistration(m *wire.ReregisterAgent) string {
	var parts []string
	for _, f := range m.GetFrameworks() {
		parts = append(parts, "framework "+f.GetId().GetValue())
	}
	for _, e := range m.GetExecutorInfos() {
		parts = append(parts, "executor "+e.GetExecutorId().GetValue())
	}
	for i, t := range m.GetTasks() {
		parts = append(parts, "task "+t.GetTaskId().GetValue()+" "+t.GetState().String())
		if at := m.Launched(i); at != 0 {
			parts = append(parts, fmt.Sprint("launched=", at))
		}
	}
	if m.GetIsClone() {
		parts = append(parts, "clone")
	}
	for _, f := range m.GetCompletedFrameworks() {
		parts = append(parts, fmt.Sprintf("completed %s with %d tasks", f.GetFrameworkInfo().GetId().GetValue(), len(f.GetTasks())))
	}
	return m.GetAgent().GetId().GetValue() + " [" + strings.Join(parts, ", ") + "]" + impeded(m.Impediment != nil, m.GetImpediment())
}

func impeded(is bool, why string) string {
	if !is {
		return ""
	}
	return fmt.Sprintf(" impediment=%q", why)
}

func describeGrace(policy *mesos.KillPolicy) string {
	if policy == nil {
		return ""
	}
	return fmt.Sprintf(" grace=%dns", policy.GetGracePeriod().GetNanoseconds())
}

func describeStatus(s *mesos.TaskStatus) string {
	text := fmt.Sprintf("%s %v %s", s.GetTaskId().GetValue(), s.GetState(), uuidName(s.GetUuid()))
	if s.Reason != nil {
		text += " " + s.GetReason().String()
	}
	if s.Message != nil {
		text += fmt.Sprintf(" %q", s.GetMessage())
	}
	return text
}

func describeEvent(e *executorv1.Event) string {
	text := e.GetType().String()
	switch e.GetType() {
	case executorv1.Event_LAUNCH:
		text += " " + e.GetLaunch().GetTask().GetTaskId().GetValue()
	case executorv1.Event_LAUNCH_GROUP:
		for _, t := range e.GetLaunchGroup().GetTaskGroup().GetTasks() {
			text += " " + t.GetTaskId().GetValue()
		}
	case executorv1.Event_ACKNOWLEDGED:
		text += " " + e.GetAcknowledged().GetTaskId().GetValue() + " " + uuidName(e.GetAcknowledged().GetUuid())
	case executorv1.Event_KILL:
		text += " " + e.GetKill().GetTaskId().GetValue()
		if grace := e.GetKill().GetKillPolicy().GetGracePeriod(); grace != nil {
			text += fmt.Sprintf(" grace=%dns", grace.GetNanoseconds())
		}
	case executorv1.Event_MESSAGE:
		text += fmt.Sprintf(" %q", e.GetMessage().GetData())
	}
	return text
}

func describeConfig(c *local.ExecutorConfig) string {
	text := fmt.Sprintf("%s in %s sandbox=%s user=%s checkpoint=%t grace=%dns", c.GetExecutor().GetExecutorId().GetValue(),
		short(c.GetContainerId()), c.GetSandbox(), c.GetUser(), c.GetCheckpoint(), c.GetShutdownGraceNanos())
	for _, t := range c.GetTasks() {
		text += fmt.Sprintf(" recovered(%s %v in %s", t.GetTask().GetTaskId().GetValue(), t.GetTask().GetState(), short(t.GetContainerId()))
		if t.GetInfo() != nil {
			text += " with " + strings.Join(strings.Fields(prototext.MarshalOptions{}.Format(t.GetInfo())), " ")
		}
		if t.GetRunningSince() != 0 {
			text += fmt.Sprintf(" since %vs", t.GetRunningSince())
		}
		text += describeGrace(t.GetKillPolicy())
		if t.GetGroupBroken() {
			text += " without its group"
		}
		text += ")"
	}
	for _, f := range c.GetContainers() {
		text += fmt.Sprintf(" found(%s pid=%d)", short(f.GetContainerId()), f.GetPid())
	}
	return text
}

// short returns the sequence number of a container's ID.
func short(id *mesos.ContainerID) string {
	text := id.GetValue()
	if rest, drawn := strings.CutPrefix(text, "00000000-0000-4000-8000-0000000000"); drawn {
		text = "c" + rest
	}
	if id.GetParent() != nil {
		return short(id.GetParent()) + "." + text
	}
	return text
}

// describe formats the state of the agent.
func (a *Agent) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %v\n", a.id(), a.phase)
	for _, f := range a.frameworks.All() {
		fmt.Fprintf(&b, "framework %s\n", f.id())
		for _, e := range f.executors.All() {
			fmt.Fprintf(&b, "  executor %s %v in %s\n", e.id(), e.phase, short(e.container))
			for _, t := range e.tasks.All() {
				fmt.Fprintf(&b, "    %s %v %v\n", t.id(), t.shelf, t.state.GetState())
			}
			for _, t := range e.completed.All() {
				fmt.Fprintf(&b, "    %s %v %v\n", t.id(), t.shelf, t.state.GetState())
			}
		}
		fmt.Fprintf(&b, "  %d completed executors\n", f.completed.Len())
	}
	for id := range a.completed.All() {
		fmt.Fprintf(&b, "completed framework %s\n", id)
	}
	for key, s := range a.streams.All() {
		fmt.Fprintf(&b, "stream %s: %d unstored, %d pending", key.task, len(s.unstored), len(s.pending))
		if len(s.backlog) > 0 {
			fmt.Fprintf(&b, ", %d owed to the disk", len(s.backlog))
		}
		b.WriteString("\n")
	}
	return b.String()
}

// describeFact formats a change of the view.
func describeFact(fact *local.AgentFact) string {
	switch f := fact.GetFact().(type) {
	case *local.AgentFact_Agent:
		return fmt.Sprintf("agent %s registered=%t recovered=%t draining=%t %v", f.Agent.GetAgent().GetId().GetValue(),
			f.Agent.GetRegistered(), f.Agent.GetRecovered(), f.Agent.GetDrainConfig() != nil, resources.New(f.Agent.GetTotal()...)) +
			impeded(f.Agent.GetImpediment() != "", f.Agent.GetImpediment())
	case *local.AgentFact_Framework:
		return fmt.Sprintf("framework %s completed=%t", f.Framework.GetFramework().GetId().GetValue(), f.Framework.GetCompleted())
	case *local.AgentFact_Executor:
		e := f.Executor
		return fmt.Sprintf("executor %s in %s %s completed=%t %v", e.GetExecutor().GetExecutorId().GetValue(), short(e.GetContainerId()),
			e.GetState(), e.GetCompleted(), resources.New(e.GetResources()...))
	case *local.AgentFact_Task:
		t := f.Task
		return fmt.Sprintf("task %s in %s %v %v", t.GetTask().GetTaskId().GetValue(), short(t.GetContainerId()), t.GetShelf(), t.GetTask().GetState())
	case *local.AgentFact_FrameworkForgotten:
		return "forget framework " + f.FrameworkForgotten.GetFrameworkId().GetValue()
	case *local.AgentFact_ExecutorForgotten:
		return "forget executor in " + short(f.ExecutorForgotten.GetContainerId())
	case *local.AgentFact_TaskForgotten:
		return "forget task " + f.TaskForgotten.GetTaskId().GetValue()
	}
	return fact.String()
}
