package view

import (
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// TasksWithMetrics returns the running tasks with a marathon.MetricsTarget that a user may view.
func (v *OfMaster) TasksWithMetrics(who rights.Set) (found []*mesos.Task) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.frameworks.Read {
		framework := node.fact.GetFramework()
		for task := range node.tasks[local.TaskChanged_ACTIVE].Read {
			_, hasMetrics := marathon.MetricsTargetOf(task.Labels)
			isServing := hasMetrics && task.GetState() == mesos.TaskState_TASK_RUNNING
			if isServing && who.SeesFramework(framework) && who.SeesTask(task.Task, framework) {
				found = append(found, task.Task)
			}
		}
	}
	return found
}
