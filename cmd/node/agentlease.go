package node

import (
	"context"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/container"
)

// renewLease keeps the tasks on the hosts' file system running while the agent has a master.
func (n *Node) renewLease(agent *api.Agent, workDir string, log zerolog.Logger) {
	n.background(func(ctx context.Context) {
		for sleep.UntilNext(ctx, monitorInterval) {
			if !agent.IsRegistered() {
				continue
			}
			if err := container.RenewLease(workDir); err != nil {
				log.Error().Err(err).Msg("failed to renew the lease of the tasks on the hosts' file system")
			}
		}
	})
}
