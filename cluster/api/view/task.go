package view

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// Task is an immutable snapshot of a task.
type Task struct {
	*mesos.Task
	json fragment
	// launched is the time when the task was added, relative to the creation of the view, until the task is running or
	// has ended; otherwise 0.
	launched time.Duration
	// FailedBefore contains the times when earlier tasks with the same ID failed in succession, in seconds since 1970:
	// the last ten, latest last.
	FailedBefore []float64
}

// Failure returns the status with which the task failed, or nil.
func (t *Task) Failure() *mesos.TaskStatus {
	if state := t.GetState(); state != mesos.TaskState_TASK_FAILED && state != mesos.TaskState_TASK_ERROR {
		return nil
	}
	for _, status := range t.Statuses {
		if status.GetState() == t.GetState() {
			return status
		}
	}
	return nil
}

// keptFailures is the maximum length of FailedBefore.
const keptFailures = 10

// failedBy returns FailedBefore of the next task with the same ID.
func (t *Task) failedBy() []float64 {
	failure := t.Failure()
	if failure == nil {
		return nil
	}
	before := t.FailedBefore[max(0, len(t.FailedBefore)+1-keptFailures):]
	return append(slices.Clip(before), failure.GetTimestamp())
}

func (t *Task) encode() []byte {
	return t.json.get(func(dst []byte) []byte { return state.AppendTask(dst, t.Task) })
}

func (t *Task) keep(encoded *[]byte) { t.json.encoded.Store(encoded) }

// FirstTimestamp returns the time of the first status in seconds since 1970, or false if there is none.
func (t *Task) FirstTimestamp() (float64, bool) {
	if len(t.Statuses) == 0 {
		return 0, false
	}
	return t.Statuses[0].GetTimestamp(), true
}

// Begun returns the time when a launching task was added; zero: the task is not launching.
func (v *OfMaster) Begun(t *Task) time.Time {
	if t.launched == 0 {
		return time.Time{}
	}
	return v.made.Add(t.launched)
}

// taskKey identifies a task within its framework. The ID of a completed task can be reused.
type taskKey struct{ task, agent string }

func keyOf(t *mesos.Task) taskKey { return taskKey{t.TaskId.GetValue(), t.AgentId.GetValue()} }

// taskIndex contains the tasks of a framework by category: active, unreachable and completed. A task is in one
// category, but the ID of a completed task can be reused. Keys are stored compactly, because there can be hundreds of
// thousands of tasks.
type taskIndex [3]ordered.Set[taskKey, *Task, byKey]

type byKey struct{}

func (byKey) Of(t *Task) taskKey { return keyOf(t.Task) }

// former returns the previous snapshot of a task that is added to a category. Active tasks can have been unreachable
// and vice versa, and completed tasks can have been either. It returns nil for a new task.
func (s *taskIndex) former(key taskKey, shelf local.TaskChanged_Shelf) (*Task, local.TaskChanged_Shelf) {
	for _, from := range [...]local.TaskChanged_Shelf{local.TaskChanged_ACTIVE, local.TaskChanged_UNREACHABLE} {
		if task := s[from].Get(key); task != nil {
			return task, from
		}
	}
	return nil, shelf
}

// usesResources reports whether the task uses resources. Terminated and unreachable tasks don't.
func usesResources(t *mesos.Task, shelf local.TaskChanged_Shelf) bool {
	return shelf == local.TaskChanged_ACTIVE && !t.GetState().IsTerminal()
}

// holding returns the resources that the task uses on its agent.
func (v *OfMaster) holding(t *mesos.Task, shelf local.TaskChanged_Shelf) *resources.Resources {
	if !usesResources(t, shelf) {
		return nil
	}
	return v.sums.Of(t.Resources)
}

// States contains numbers of tasks, indexed by mesos.TaskState.
type States [14]int32

func (s *States) add(state mesos.TaskState, n int32) {
	if state >= 0 && int(state) < len(s) {
		s[state] += n
	}
}

// Get returns the number of tasks in this state.
func (s *States) Get(state mesos.TaskState) int { return int(s[state]) }

func (s *States) isZero() bool { return *s == States{} }

// summed are the states in /state-summary, in order.
var summed = [...]mesos.TaskState{
	mesos.TaskState_TASK_STAGING, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_KILLING,
	mesos.TaskState_TASK_FINISHED, mesos.TaskState_TASK_KILLED, mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_LOST,
	mesos.TaskState_TASK_ERROR, mesos.TaskState_TASK_UNREACHABLE,
}

func (s *States) fields(dst []byte) []byte {
	for _, of := range summed {
		dst = state.Int(dst, mesos.TaskState_name[int32(of)], int64(s[of]))
	}
	return dst
}

func (v *OfMaster) taskChanged(fact *local.TaskChanged) {
	framework := v.frameworkNode(fact.Task.GetFrameworkId().GetValue())
	key := keyOf(fact.Task)
	var failedBefore []float64
	if fact.Shelf == local.TaskChanged_COMPLETED {
		failedBefore = v.supersede(framework, key)
	}
	old, from := framework.tasks.former(key, fact.Shelf)
	if from != fact.Shelf {
		framework.tasks[from].Delete(key)
	}
	task := &Task{Task: fact.Task, FailedBefore: failedBefore}
	v.measure(old, task, fact.Status)
	framework.tasks[fact.Shelf].Put(task)
	after := v.holding(fact.Task, fact.Shelf)
	var before *resources.Resources
	if old == nil {
		v.tally(framework, fact.Task, +1)
	} else {
		v.retally(framework, key.agent, old.GetState(), fact.Task.GetState())
		before = v.holding(old.Task, from)
	}
	if usesResources(fact.Task, fact.Shelf) || old != nil && usesResources(old.Task, from) {
		v.noteMember(framework, fact.Task)
	}
	if before != after && !before.Value().Equal(after.Value()) {
		v.addUsage(framework, key.agent, after)
		v.release(framework, key.agent, before)
	}
}

// measure records the durations of launches and status updates.
func (v *OfMaster) measure(old, task *Task, status *mesos.TaskStatus) {
	now := v.now()
	if status.GetTimestamp() > 0 {
		// If the agent's clock is ahead, the duration is unknown.
		if took := now.Sub(time.UnixMicro(int64(status.GetTimestamp() * 1e6))); took >= 0 {
			v.Timers.Update.Observe(took)
		}
	}
	switch {
	case old == nil && task.GetState() == mesos.TaskState_TASK_STAGING:
		task.launched = now.Sub(v.made)
	case old == nil || old.launched == 0 || task.GetState().IsTerminal():
	case task.GetState() == mesos.TaskState_TASK_RUNNING:
		v.Timers.Launch.Observe(now.Sub(v.made) - old.launched)
	default:
		task.launched = old.launched
	}
}

// supersede removes an earlier completed task with the same ID before the master does, because readers couldn't
// distinguish them. It records this, so that the later removal by the master is ignored. It returns the failures so
// far.
func (v *OfMaster) supersede(framework *frameworkNode, key taskKey) (failed []float64) {
	completed := &framework.tasks[local.TaskChanged_COMPLETED]
	earlier := completed.Get(key)
	if earlier == nil {
		return nil
	}
	completed.Delete(key)
	v.tally(framework, earlier.Task, -1)
	if framework.superseded == nil {
		framework.superseded = map[taskKey]int{}
	}
	framework.superseded[key]++
	return earlier.failedBy()
}

func (v *OfMaster) taskForgotten(fact *local.TaskForgotten) {
	framework := v.findFramework(fact.FrameworkId.GetValue())
	if framework == nil {
		return
	}
	key := taskKey{fact.TaskId.GetValue(), fact.AgentId.GetValue()}
	if fact.Shelf == local.TaskChanged_COMPLETED && framework.superseded[key] > 0 {
		if framework.superseded[key]--; framework.superseded[key] == 0 {
			delete(framework.superseded, key)
		}
		return
	}
	if task := framework.tasks[fact.Shelf].Get(key); task != nil {
		framework.tasks[fact.Shelf].Delete(key)
		v.tally(framework, task.Task, -1)
		v.release(framework, key.agent, v.holding(task.Task, fact.Shelf))
		v.dropFramework(framework)
	}
}

// dropFramework removes the node of a framework without any data.
func (v *OfMaster) dropFramework(node *frameworkNode) {
	if node.fact == nil && node.states.isZero() && len(node.offers.batches) == 0 && node.executors.Len() == 0 {
		v.frameworks.Delete(node.id)
	}
}

// AgentOf returns the agent of a task that a reader may view, or "".
func (v *OfMaster) AgentOf(who rights.Set, framework, task string) (agent string) {
	return v.AgentsOf(who, framework, task)[task]
}

// AgentsOf returns the agents of a framework's tasks that a reader may view, by task ID.
func (v *OfMaster) AgentsOf(who rights.Set, framework string, tasks ...string) map[string]string {
	if framework == "" {
		return nil
	}
	agents, wanted := map[string]string{}, map[string]bool{}
	for _, id := range tasks {
		wanted[id] = true
	}
	for _, found := range v.tasks(who, framework, func(id string) bool { return wanted[id] }) {
		id := found.TaskId.GetValue()
		if agents[id] == "" || !found.GetState().IsTerminal() { // An earlier task may have had the same ID.
			agents[id] = found.GetAgentId().GetValue()
		}
	}
	return agents
}

// OwnedTask returns a running task that a reader may view, and its owner; nil: there is none. The framework's ID can be
// empty.
func (v *OfMaster) OwnedTask(who rights.Set, framework, task string) (found *mesos.Task, owner rights.Owner) {
	if task == "" {
		return nil, owner
	}
	for _, one := range v.tasks(who, framework, func(id string) bool { return id == task }) {
		if one.GetState() == mesos.TaskState_TASK_RUNNING {
			return one.Task, rights.TaskOwner(one.Task, v.FrameworkInfo(one.GetFrameworkId().GetValue()))
		}
	}
	return nil, owner
}

// countedTasks contains the numbers of tasks that a reader may view. nil is used for readers who may view all tasks,
// whose numbers are always up to date.
type countedTasks struct {
	agents     map[string]*agentTasks
	frameworks map[string]*frameworkNode // contain only task counts
}

// countedTo counts the tasks that a reader may view. The caller must hold the lock.
func (v *OfMaster) countedTo(who rights.Set) *countedTasks {
	if who.SeesAll(rights.ViewFramework) && who.SeesAll(rights.ViewTask) {
		return nil
	}
	c := &countedTasks{map[string]*agentTasks{}, map[string]*frameworkNode{}}
	for node := range v.frameworks.Read {
		if node.fact == nil || !who.SeesFramework(node.fact.Framework) {
			continue
		}
		seen := &frameworkNode{id: node.id}
		for shelf := range node.tasks {
			for task := range node.tasks[shelf].Read {
				if who.SeesTask(task.Task, node.fact.Framework) {
					c.count(seen, task)
				}
			}
		}
		c.frameworks[node.id] = seen
	}
	return c
}

func (c *countedTasks) count(framework *frameworkNode, task *Task) {
	id := task.AgentId.GetValue()
	if c.agents[id] == nil {
		c.agents[id] = &agentTasks{}
	}
	framework.states.add(task.GetState(), 1)
	framework.countAgent(id, 1)
	c.agents[id].states.add(task.GetState(), 1)
	c.agents[id].countFramework(framework.id, 1)
}

// on returns the counts of an agent.
func (c *countedTasks) on(node *agentNode) *agentTasks {
	if c == nil {
		return node.counted()
	}
	if tasks := c.agents[node.fact.Agent.GetId().GetValue()]; tasks != nil {
		return tasks
	}
	return noTasks
}

// of returns the counts of a framework that the reader may view.
func (c *countedTasks) of(node *frameworkNode) *frameworkNode {
	if c == nil {
		return node
	}
	return c.frameworks[node.id]
}
