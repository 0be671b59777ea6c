package checks

import (
	"maps"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// States checks that the states of a task always have this order:
//
//	STAGING -> STARTING -> RUNNING -> KILLING -> one terminal state
//
// It checks the states on the agent, in the master, and in the updates to frameworks. States can be skipped.
//
// For active tasks in the master, only acknowledged updates are checked: an agent may crash before it has stored the
// reported latest state, and return with an earlier one. A task can also be unreachable or lost for the master, and
// return in any state. Only a terminal state from the agent, with a UUID, is final.
type States struct {
	verdict
	// leader is the master that has last changed a task; nil if none has.
	leader *masterStates
}

// NewStates creates the checker.
func NewStates() *States { return &States{verdict: verdict{name: "states"}} }

func (s *States) newListener(life actors.Life, at *turn) listener {
	baseListener := baseListener{turn: at}
	switch config := life.Config.(type) {
	case *local.MasterConfig:
		return &masterStates{States: s, baseListener: baseListener, tasks: map[taskKey]masterState{}}
	case *local.AgentConfig:
		return &agentStates{States: s, baseListener: baseListener, tasks: map[localTask]mesos.TaskState{}}
	case *local.FrameworkConfig:
		return &frameworkStates{States: s, baseListener: baseListener, masterTracker: newMasterTracker(config), tasks: map[string]toldState{}}
	}
	return nil
}

// step returns the position of an active task's state; ended for terminal states, and elsewhere for unknown ones.
func step(state mesos.TaskState) int {
	switch state {
	case mesos.TaskState_TASK_STAGING:
		return 0
	case mesos.TaskState_TASK_STARTING:
		return 1
	case mesos.TaskState_TASK_RUNNING:
		return 2
	case mesos.TaskState_TASK_KILLING:
		return 3
	case mesos.TaskState_TASK_UNREACHABLE, mesos.TaskState_TASK_UNKNOWN:
		return elsewhere
	}
	return ended
}

const (
	elsewhere = -1
	ended     = 4
)

// masterStates contains the active tasks of a master.
type masterStates struct {
	*States
	baseListener
	tasks map[taskKey]masterState
}

type masterState struct {
	agent string
	// state is the latest state known to the master, and told the last one sent to the framework.
	state, told mesos.TaskState
}

func (t *masterStates) Sent(msg actors.Message) {
	switch msg := msg.(type) {
	case *wire.RunTask:
		t.starts(msg.GetFramework(), msg.GetTask())
	case *wire.RunTaskGroup:
		for _, task := range msg.GetTaskGroup().GetTasks() {
			t.starts(msg.GetFramework(), task)
		}
	case *local.MasterViewChanged:
		for _, fact := range msg.GetFacts() {
			if task, ok := fact.GetFact().(*local.MasterFact_Task); ok {
				t.changed(task.Task)
			}
		}
	}
}

// starts checks that a framework doesn't have two active tasks with the same ID.
func (t *masterStates) starts(framework *mesos.FrameworkInfo, task *mesos.TaskInfo) {
	key := taskKey{framework.GetId().GetValue(), task.GetTaskId().GetValue()}
	if before, ok := t.tasks[key]; ok {
		t.fail(t.now, t.self, "task %s of framework %s starts on agent %s, but is already %v on agent %s", key.task, key.framework,
			task.GetAgentId().GetValue(), before.state, before.agent)
		return
	}
	t.tasks[key] = masterState{agent: task.GetAgentId().GetValue(), state: mesos.TaskState_TASK_STAGING}
}

func (t *masterStates) changed(changed *local.TaskChanged) {
	t.leader = t
	task := changed.GetTask()
	key := taskKey{task.GetFrameworkId().GetValue(), task.GetTaskId().GetValue()}
	agent := task.GetAgentId().GetValue()
	before, known := t.tasks[key]
	known = known && before.agent == agent
	if changed.GetShelf() != local.TaskChanged_ACTIVE {
		if known {
			delete(t.tasks, key)
		}
		return
	}
	after := masterState{agent, task.GetState(), before.told}
	if task.StatusUpdateState != nil {
		after.told = task.GetStatusUpdateState()
	}
	if known {
		switch {
		case before.state.IsTerminal() && after.state != before.state:
			t.fail(t.now, t.self, "task %s of framework %s changes from %v to %v", key.task, key.framework, before.state, after.state)
		case step(after.told) < step(before.told), before.told.IsTerminal() && after.told != before.told && !forgot(changed.GetStatus()):
			t.fail(t.now, t.self, "framework %s is notified that task %s changes from %v to %v", key.framework, key.task, before.told, after.told)
		}
	}
	t.tasks[key] = after
}

// forgot reports whether the agent doesn't know the task: everything that wasn't written to disk is lost in a crash,
// including the end of a task.
func forgot(status *mesos.TaskStatus) bool {
	return status.GetReason() == mesos.TaskStatus_REASON_RECONCILIATION && status.GetSource() == mesos.TaskStatus_SOURCE_AGENT
}

// agentStates contains the tasks in one life of an agent.
type agentStates struct {
	*States
	baseListener
	tasks map[localTask]mesos.TaskState
}

// localTask is a task on an agent. Earlier tasks with the same ID may have ended in other containers.
type localTask struct {
	taskKey
	container string
}

func (t *agentStates) Sent(msg actors.Message) {
	changed, ok := msg.(*local.AgentViewChanged)
	if !ok {
		return
	}
	for _, fact := range changed.GetFacts() {
		switch fact := fact.GetFact().(type) {
		case *local.AgentFact_Task:
			t.changed(fact.Task)
		case *local.AgentFact_Framework:
			if fact.Framework.GetCompleted() { // Its tasks may have no terminal updates.
				id := fact.Framework.GetFramework().GetId().GetValue()
				maps.DeleteFunc(t.tasks, func(key localTask, _ mesos.TaskState) bool { return key.framework == id })
			}
		}
	}
}

func (t *agentStates) changed(changed *local.LocalTaskChanged) {
	task := changed.GetTask()
	key := localTask{taskKey{task.GetFrameworkId().GetValue(), task.GetTaskId().GetValue()}, changed.GetContainerId().GetValue()}
	before, known := t.tasks[key]
	after := task.GetState()
	if known && (step(after) < step(before) || before.IsTerminal() && after != before) {
		t.fail(t.now, t.self, "task %s of framework %s changes from %v to %v", key.task, key.framework, before, after)
	}
	if t.tasks[key] = after; changed.GetShelf() == local.LocalTaskChanged_COMPLETED {
		delete(t.tasks, key)
	}
}

// frameworkStates contains the states reported to one life of a framework.
type frameworkStates struct {
	*States
	baseListener
	masterTracker
	tasks map[string]toldState
	// over contains recently ended tasks.
	over recent
}

type toldState struct {
	agent string
	state mesos.TaskState // of the last update with a UUID
	uuid  string
	// container is the task's container, if known. Updates for another container refer to another launch with this ID.
	container string
	// again: the ID was reused, so updates may refer to the earlier task.
	again bool
}

func (t *frameworkStates) Received(msg actors.Message) {
	event := t.event(t.from, msg)
	if event == nil {
		return
	}
	if event.GetType() == schedulerv1.Event_UPDATE {
		t.told(event.GetUpdate().GetStatus())
	}
}

func (t *frameworkStates) told(status *mesos.TaskStatus) {
	id, agent := status.GetTaskId().GetValue(), status.GetAgentId().GetValue()
	before, known := t.tasks[id]
	if before.again {
		return
	}
	if !known { // An update without a UUID is no step, but it shows that the ID is in use.
		t.tasks[id] = toldState{state: mesos.TaskState_TASK_STAGING}
	}
	container := status.GetContainerStatus().GetContainerId().GetValue()
	known = known && before.agent == agent && (container == before.container || container == "" || before.container == "")
	state, uuid := status.GetState(), string(status.GetUuid())
	isStep := step(state) >= 0 && !state.IsTerminal()
	switch {
	case known && isStep && step(state) < step(before.state):
		t.fail(t.now, t.self, "task %s on agent %s changes from %v to %v", id, agent, before.state, state)
	case known && before.state.IsTerminal() && uuid != "" && uuid != before.uuid && !forgot(status):
		t.fail(t.now, t.self, "task %s on agent %s is %v, but ends again as %v", id, agent, before.state, state)
	}
	if uuid == "" || known && before.state.IsTerminal() && forgot(status) {
		// The terminal state doesn't change, and may be repeated if its acknowledgment was not written to the agent's
		// disk.
		return
	}
	t.tasks[id] = toldState{agent: agent, state: state, uuid: uuid, container: container}
	if state.IsTerminal() {
		delete(t.tasks, t.over.add(id))
	}
}

func (t *frameworkStates) Sent(msg actors.Message) {
	call, _ := msg.(*schedulerv1.Call)
	for _, task := range launchedBy(call) {
		id := task.GetTaskId().GetValue()
		_, reused := t.tasks[id]
		if !reused && t.leader != nil { // The first update of an earlier task may be on its way.
			_, reused = t.leader.tasks[taskKey{call.GetFrameworkId().GetValue(), id}]
		}
		if reused {
			t.tasks[id] = toldState{again: true}
		}
	}
}
