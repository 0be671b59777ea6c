package view

import (
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// TasksWithPorts returns the tasks on registered agents that have ports of their hosts and have not terminated.
func (v *OfMaster) TasksWithPorts() (found []*mesos.Task) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.frameworks.Read {
		for task := range node.tasks[local.TaskChanged_ACTIVE].Read {
			hasPorts := slices.ContainsFunc(task.Resources, func(r *mesos.Resource) bool { return r.GetName() == "ports" })
			if !task.GetState().IsTerminal() && (hasPorts || len(routing.PortMappings(task.Container)) > 0) {
				found = append(found, task.Task)
			}
		}
	}
	return found
}
