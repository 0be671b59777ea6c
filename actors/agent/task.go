package agent

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// task is a task of an executor until its final update is acknowledged.
type task struct {
	executor *executor
	// info is the assigned task; nil for recovered tasks whose checkpoint lacks it.
	info  *mesos.TaskInfo
	state *mesos.Task
	shelf local.LocalTaskChanged_Shelf
	// launch is the launch of the task or its group, until it is delivered.
	launch *launch
	// launched is the launch time according to the master; see wire.RunTask.
	launched int64
	// killPolicy is the policy of the last kill request that has one.
	killPolicy *mesos.KillPolicy
	killSent   bool
	// movedVolume is the name of the volume whose move has killed the task; empty otherwise.
	movedVolume string
	// group is the ID of the first task in its group; empty without a group. groupBroken means that another task of the group
	// has failed or is missing, so this one must be killed.
	group       string
	groupBroken bool
	// runningSince is the time of its first TASK_RUNNING in seconds since 1970; 0 without one.
	runningSince float64
	// recovered means that the task is from before the agent restarted.
	recovered bool
}

// newTask returns an assigned task.
func newTask(e *executor, info *mesos.TaskInfo, l *launch, launched int64) *task {
	state := local.NewTask(info, e.framework.info.GetId(), info.GetAgentId())
	return &task{executor: e, info: info, state: state, launch: l, launched: launched}
}

func (t *task) id() string     { return t.state.GetTaskId().GetValue() }
func (t *task) key() taskKey   { return taskKey{t.executor.framework.id(), t.id()} }
func (t *task) terminal() bool { return t.state.GetState().IsTerminal() }

// isOf reports whether a message with this launch time refers to this launch of the task. Without a launch time, it
// refers to the current one.
func (t *task) isOf(launched int64) bool { return launched == 0 || launched == t.launched }

// undelivered reports whether the executor has not received the task.
func (t *task) undelivered() bool {
	return t.shelf == local.LocalTaskChanged_PENDING || t.shelf == local.LocalTaskChanged_QUEUED
}

// isActive reports whether the task was delivered, and hasn't ended.
func (t *task) isActive() bool { return t.shelf == local.LocalTaskChanged_LAUNCHED }

// groupName returns the value of task.group for these members.
func groupName(members []*mesos.TaskID) string {
	if len(members) == 0 {
		return ""
	}
	return members[0].GetValue()
}

// activeGroup returns the active tasks that were launched together with t, which can include t.
func (t *task) activeGroup() (group []*task) {
	for other := range t.executor.tasks.Values() {
		if other.isActive() && (other == t || t.group != "" && other.group == t.group && other.launched == t.launched) {
			group = append(group, other)
		}
	}
	return group
}

var errTaskTerminated = errors.New("the task is terminated already")

// apply applies the state of an update. The first terminal state is final.
func (t *task) apply(status *mesos.TaskStatus) error {
	if t.terminal() {
		return fmt.Errorf("%w, in state %v", errTaskTerminated, t.state.GetState())
	}
	if t.undelivered() && !status.GetState().IsTerminal() {
		return errors.New("the task was not delivered to its executor yet, so only terminal states are valid")
	}
	state := proto.CloneOf(t.state)
	// As in Mesos, only the last of consecutive statuses with the same state is kept, because health changes would
	// accumulate.
	if n := len(state.Statuses); n > 0 && state.Statuses[n-1].GetState() == status.GetState() {
		state.Statuses = state.Statuses[:n-1]
	}
	state.Statuses = append(state.Statuses, status)
	state.State = status.GetState().Enum()
	t.state = state
	if t.terminal() {
		t.shelf = local.LocalTaskChanged_TERMINATED
		t.executor.dropLaunch(t)
	}
	switch {
	case status.GetState() == mesos.TaskState_TASK_RUNNING && t.runningSince == 0:
		t.runningSince = status.GetTimestamp()
	case t.group != "" && t.terminal() && status.GetState() != mesos.TaskState_TASK_FINISHED:
		for _, member := range t.activeGroup() {
			member.groupBroken = true
		}
	}
	return nil
}

// terminalCounters contains the counters of Mesos. Other terminal states don't occur on agents.
var terminalCounters = map[mesos.TaskState]string{
	mesos.TaskState_TASK_FINISHED: "slave/tasks_finished",
	mesos.TaskState_TASK_FAILED:   "slave/tasks_failed",
	mesos.TaskState_TASK_KILLED:   "slave/tasks_killed",
	mesos.TaskState_TASK_LOST:     "slave/tasks_lost",
	mesos.TaskState_TASK_GONE:     "slave/tasks_gone",
}

func countTerminal(ctx actors.Context, state mesos.TaskState) {
	if name, ok := terminalCounters[state]; ok {
		ctx.Count(name, 1)
	}
}

// completeTask moves a task with an acknowledged final update to the completed ones.
func (a *Agent) completeTask(ctx actors.Context, t *task) {
	e := t.executor
	e.removeTask(t)
	e.complete(t, a)
	a.retireExecutor(ctx, e)
}

// complete appends the task to the list, and removes the oldest one if necessary.
func (e *executor) complete(t *task, a *Agent) {
	t.shelf = local.LocalTaskChanged_COMPLETED
	// A reused task ID moves to the end of the list.
	e.completed.Delete(t.id())
	e.completed.Set(t.id(), t)
	a.taskChanged(t)
	for e.completed.Len() > int(a.config.GetMaxCompletedTasksPerExecutor()) {
		oldest, _, _ := e.completed.Oldest()
		e.completed.Delete(oldest)
		a.taskForgotten(e, oldest)
	}
}
