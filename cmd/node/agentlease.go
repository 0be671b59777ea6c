package node

import (
	"context"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/container"
)

const leaseInterval = 2 * time.Second

// renewLease keeps the tasks on the hosts' file system running while the agent has a master.
func (n *Node) renewLease(agent *api.Agent, workDir string, log zerolog.Logger) {
	n.background(func(ctx context.Context) {
		for sleep.For(ctx, leaseInterval) {
			if !agent.IsRegistered() {
				continue
			}
			if err := container.RenewLease(workDir); err != nil {
				log.Error().Err(err).Msg("failed to renew the lease of the tasks on the hosts' file system")
			}
		}
	})
}
