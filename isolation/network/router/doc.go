// Package router connects the containers of one agent to the network "troupe".
//
//	r, err := router.Open(options)  // in the agent; it is also the adapter for AgentConfig.router_pid
//	r.Start(sendToAgent)
//	gateway, err := r.Join(ctx, attachment)
//
// Each agent has one network namespace that routes all packets of its members:
//
//	member ── veth ──┐                        ┌── tunnel: WireGuard to the routers of other hosts
//	member ── veth ──┴── router's namespace ──┴── uplink: the built-in bridge, for outgoing traffic and host ports
//
// The namespace has its own nftables table (rules.go), so the host's firewall can't affect traffic between members. A
// process maintains the namespace and outlives the agent, like a shim (process.go). It runs the actor of package
// actors/router, and serves DNS. The agent keeps it running while the table has a service, or the host a member
// (supervisor.go). During a restart, the kernel keeps forwarding packets, except through a tunnel of wireguard-go.
//
// The directory of a router contains:
//
//	ns                    the namespace, mounted so that it exists without the process
//	socket, log           of the process
//	table, attachments    local.SavedRouter, from which the agent starts the process without a master
package router
