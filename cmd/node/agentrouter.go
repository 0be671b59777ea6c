package node

import (
	"cmp"
	"fmt"
	"net/netip"
	"path/filepath"

	"github.com/troupe-project/troupe/actors"
	_ "github.com/troupe-project/troupe/cmd/node/internal/routerprocess" // The agent starts this program as its router.
	"github.com/troupe-project/troupe/isolation/isolators"
	"github.com/troupe-project/troupe/isolation/network/router"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
)

// openRouter opens the adapter for the network "troupe" if the agent's containers can join networks, and adds it to options
// and config. Call start when the agent's actor exists.
func (n *Node) openRouter(options *AgentOptions, config *local.AgentConfig) (start func(), err error) {
	if !isolators.Has(options.Isolation, "network/cni") || isolators.WhyNoImages() != "" {
		return func() {}, nil
	}
	host, port := n.hostPort()
	ip, _ := netip.ParseAddr(host)
	networks, place := options.Network, options.place()
	unavailable := ""
	if options.Docker != nil {
		unavailable = "a Docker engine runs its containers (--containerizers=docker)"
	}
	opened, err := router.Open(router.Options{
		Dir: options.routerDir(), KeyFile: filepath.Join(config.WorkDir, "router.key"),
		// Agents on one machine have different ports, so their tunnels have too.
		Endpoint:    netip.AddrPortFrom(ip, cmp.Or(networks.TunnelPort, port+1, routing.Port)),
		NameServers: networks.DNS.ForNetwork(routing.Name).Nameservers, HasCNI: func() bool { return networks.Defines(routing.Name) },
		Unavailable: unavailable, Transient: options.Attended || place == nil, Place: place, Log: options.Log,
	})
	if err != nil {
		return nil, fmt.Errorf("open the router: %w", err)
	}
	n.atStop(opened.Close)
	messenger, _, err := open(n.runtime, n.inject, "router", opened, n.end)
	if err != nil {
		return nil, err
	}
	options.Network.Router, config.RouterPid = opened, messenger.Self().Text()
	return func() { opened.Start(func(msg actors.Message) { messenger.Send(n.runtime.PID(agentName), msg) }) }, nil
}

// routerDir returns an absolute path, because the router process has another working directory.
func (o *AgentOptions) routerDir() string {
	dir, _ := filepath.Abs(filepath.Join(cmp.Or(o.RuntimeDir, filepath.Join(o.Agent.WorkDir, "run")), "router"))
	return dir
}

// removeRouter ends the router of a stopped agent.
func (o *AgentOptions) removeRouter() error { return router.Remove(o.routerDir()) }
