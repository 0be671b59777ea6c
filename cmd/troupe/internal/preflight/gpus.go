package preflight

import (
	"context"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
)

// EnableGPUs is the advice for agents that don't offer the GPUs of their hosts.
const EnableGPUs = "On each host with GPUs and the Nvidia driver, add `isolation: auto,gpu/nvidia` and `reconfiguration_policy: additive` to " +
	"/etc/troupe/agent.yaml, and restart troupe-agent. Other apps can then use that host only if Marathon has --gpu_scheduling_behavior=unrestricted"

// GPUs returns the number of GPUs of each agent in the service's cluster, by ID; nil if the masters can't be asked.
func GPUs(ctx context.Context, service cli.Service) map[string]int {
	leader, _ := leaderOf(ctx, service)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var listed struct {
		Slaves []struct {
			ID        string
			Resources struct{ GPUs float64 }
		}
	}
	if leader == nil || leader.Get(ctx, "/slaves", &listed) != nil {
		return nil
	}
	counts := map[string]int{}
	for _, agent := range listed.Slaves {
		counts[agent.ID] = int(agent.Resources.GPUs)
	}
	return counts
}
