package framework

import (
	"slices"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// hasExecutorOf reports whether the task's executor runs on the agent, or will start there with another task.
func (a *heldAgent) hasExecutorOf(task *mesos.TaskInfo) bool {
	latest := a.offers[len(a.offers)-1]
	running := slices.ContainsFunc(latest.GetExecutorIds(), func(id *mesos.ExecutorID) bool { return usesExecutor(task, id) })
	return running || sharesExecutor(task, a.tasks)
}

func sharesExecutor(task *mesos.TaskInfo, others []*mesos.TaskInfo) bool {
	return task.GetExecutor() != nil &&
		slices.ContainsFunc(others, func(other *mesos.TaskInfo) bool { return usesExecutor(other, task.GetExecutor().GetExecutorId()) })
}

func usesExecutor(task *mesos.TaskInfo, id *mesos.ExecutorID) bool {
	return task.GetExecutor() != nil && task.GetExecutor().GetExecutorId().GetValue() == id.GetValue()
}
