package node

import (
	"context"
	"net/http"
	"os"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// openGuard adds the guard for the ports of containers to options. It uses the agent's token and connection for secrets.
// Call start when these are set.
func (n *Node) openGuard(options *AgentOptions, config *local.AgentConfig, masters *secretClient) (start func()) {
	guard := network.NewGuard(network.GuardOptions{
		Ranges: routing.PortRanges(config.Info.GetResources()), AgentID: func() string { return masters.agent.ID() }, Report: masters.reportPorts, Log: options.Log,
	})
	options.Network.Guard = guard
	return func() {
		if os.Geteuid() == 0 { // Other users can neither read the firewall nor write filters.
			n.background(guard.Run)
		}
	}
}

// reportPorts implements network.GuardOptions.Report.
func (c *secretClient) reportPorts(ctx context.Context, report routing.PortReport) (*routing.PortTable, error) {
	report.Token = c.token
	var table *routing.PortTable
	_, err := rest.Client{HTTP: c.masters.HTTP, Leader: c.masters.Leader, Limit: maxClusterResponse}.Call(ctx, http.MethodPost, routing.PortTablePath, report, &table)
	if rest.StatusOf(err) == http.StatusNotFound { // Mesos and earlier versions have no table.
		return nil, nil
	}
	return table, err
}
