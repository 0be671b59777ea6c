package view

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/observation"
	"github.com/troupe-project/troupe/messages/peers"
)

// Process is a scheduler or an executor that can show its actors.
type Process struct {
	Host string `json:"host"`
	// The IDs are empty for the scheduler.
	AgentID    string `json:"agent_id,omitempty"`
	ExecutorID string `json:"executor_id,omitempty"`
	// Disconnected means that the master has no connection to the scheduler or the agent.
	Disconnected bool `json:"-"`
}

// Processes returns those of a framework that were built with the SDK: its scheduler, and then the executors with active tasks by host.
func (v *OfMaster) Processes(framework string) (found []Process) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	node := v.frameworks.Get(framework)
	if node == nil {
		return nil
	}
	isOfSDK := func(status *mesos.TaskStatus) bool { return peers.ExecutorOf(status) != nil }
	for task := range node.tasks[local.TaskChanged_ACTIVE].Read {
		agent := v.agents.Get(task.GetAgentId().GetValue())
		if agent != nil && task.ExecutorId != nil && slices.ContainsFunc(task.Statuses, isOfSDK) {
			found = append(found, Process{
				Host: agent.fact.GetAgent().GetHostname(), AgentID: task.GetAgentId().GetValue(), ExecutorID: task.ExecutorId.GetValue(),
				Disconnected: !agent.fact.GetConnected(),
			})
		}
	}
	slices.SortFunc(found, func(a, b Process) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.AgentID, b.AgentID), cmp.Compare(a.ExecutorID, b.ExecutorID))
	})
	found = slices.Compact(found)
	if info := node.fact.GetFramework(); observation.Responds(info) {
		found = slices.Insert(found, 0, Process{Host: info.GetHostname(), Disconnected: !node.fact.GetConnected()})
	}
	return found
}
