// Package lowmemory contains what both containerizers need when a container or its host runs out of memory.
package lowmemory

import (
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/resources"
)

// HostMessage explains the cause termination.HostMemory.
const HostMessage = "the host ran out of memory; set mem_limit (or resourceLimits) for its largest services, or add memory"

// MinDockerLimit is the lowest memory limit that Docker accepts, in bytes.
const MinDockerLimit = 6 << 20

// HasDockerRules reports whether only the kernel chooses which processes of a container are killed. Pods and custom executors always have
// the rules of Mesos, because their limits are shared.
func HasDockerRules(order *local.LaunchContainer) bool {
	isCommandTask := order.GetTaskId() != nil && order.GetContainerId().GetParent() == nil
	return isCommandTask && resources.RulesOf(order.GetLabels()) != resources.MesosRules
}
