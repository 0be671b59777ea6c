package node

import (
	"os"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cmd/node/internal/portfeed"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// openGuard opens the adapter for the port table, and adds it to config, and the guard for the ports of containers to
// options. Call the returned function when the agent's actor exists.
func (n *Node) openGuard(options *AgentOptions, config *local.AgentConfig, view func() *api.Agent) (*portfeed.Feed, func(), error) {
	relay, err := newRelay(*options, func() string { return view().Master() })
	if err != nil {
		return nil, nil, err
	}
	n.atStop(relay.close)
	feed := portfeed.New(func(msg actors.Message) { n.runtime.Messenger().Send(n.runtime.PID(agentName), msg) })
	if config.GuardPid, err = n.open("guard", feed); err != nil {
		return nil, nil, err
	}
	guard := network.NewGuard(network.GuardOptions{
		Ranges: routing.PortRanges(config.Info.GetResources()), Report: feed.Report, TableChanged: feed.Changed(), Log: options.Log,
		AgentID: func() string { return view().ID() }, Enter: relay.enter, NetworkRange: options.Network.Range,
		ClosePrivate: options.Network.HostPorts.ClosePrivate && os.Geteuid() == 0,
	})
	options.Network.Guard = guard
	return feed, func() {
		if os.Geteuid() == 0 { // Other users can neither read the firewall nor write filters.
			n.background(guard.Run)
		}
	}, nil
}
