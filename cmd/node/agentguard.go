package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"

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
	leader, err := c.masters.Leader(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the leading master: %w", err)
	}
	report.Token = c.token
	body, _ := json.Marshal(report) // All its fields have a form in JSON.
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, leader+routing.PortTablePath[1:], bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := c.masters.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		table := &routing.PortTable{}
		return table, json.NewDecoder(response.Body).Decode(table)
	case http.StatusNoContent, http.StatusNotFound: // Mesos and earlier versions have no table.
		return nil, nil
	}
	return nil, fmt.Errorf("the leading master responds with %s", response.Status)
}
