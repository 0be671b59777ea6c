// Package router contains the actor that decides how one host routes the network "troupe". It turns the table and the
// results of probes into the wanted state of the kernel, and resolves names.
//
// In production, the actor runs in the router process (isolation/network/router), so it also works while the agent is
// down. messages/local/network.proto and kernel.proto describe its messages.
//
// Guarantees:
//   - TableApplied is sent only when the kernel has the change.
//   - The work for a change grows with the members and services that it touches, not with the table.
//   - A host that misses three probes gets no new connections, unless no other host has an instance of the app.
//   - The number of probes grows with the hosts in use and those of databases, not with the cluster.
//   - The name of a database's member always resolves, and never to a former copy.
//   - The reverse name of an address resolves to that address.
package router

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// Kind is the kind of the actor.
const Kind actors.Kind = "router"

// Router is the actor's state.
type Router struct {
	agent, kernel actors.PID

	agentID string
	table   routing.Table
	classes classes
	// virtual contains the addresses that the kernel has for services, by their IDs.
	virtual map[string]string

	probes
	// skipped contains the IDs of the agents that get no connections.
	skipped map[string]bool

	// host is the kernel's part of the report, and reported is the last report to the agent.
	host, reported *routing.RouterReport
}

// New returns a router with an empty table.
func New(config *local.RouterConfig) *Router {
	return &Router{
		agent: actors.MustParsePID("router", config.AgentPid), kernel: actors.MustParsePID("router", config.KernelPid),
		probes: probes{databases: map[string][]*routing.Member{}}, skipped: map[string]bool{},
	}
}

// Receive implements actors.Actor.
func (r *Router) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.ApplyTable:
		r.applyTable(ctx, msg)
	case *local.TableApplied, *wire.PortProbed:
		ctx.Send(r.agent, msg)
	case *wire.ProbePort:
		ctx.Send(r.kernel, msg)
	case *local.RouterChanged:
		r.host = msg.Report
		r.report(ctx)
	case *local.TrafficSeen:
		r.traffic = msg
	case *local.ProbesDue:
		r.probe(ctx)
	case *local.ProbeAnswered:
		r.probeAnswered(ctx, msg)
	case *local.ResolveName:
		ctx.Reply(r.resolve(msg))
	}
}

// Table returns the router's table, which must not be changed.
func (r *Router) Table() *routing.Table { return &r.table }

func (r *Router) applyTable(ctx actors.Context, msg *local.ApplyTable) {
	formerRange := r.table.Range
	touched := r.table.Apply(msg.Change)
	change := &local.ChangeKernel{Correlation: msg.Correlation, All: r.virtual == nil || r.table.Range != formerRange || r.agentID != msg.AgentId}
	r.agentID = msg.AgentId
	if change.All {
		clear(r.databases)
		r.classes, r.virtual = newClasses(), map[string]string{}
		touched.Members, touched.Targets = slices.Sorted(maps.Keys(r.table.Members)), slices.Sorted(maps.Keys(r.table.Services))
	}
	if change.All || len(touched.Hosts) > 0 {
		change.Tunnel = r.tunnel()
	}
	// An unrelated member may only have left this router's part of the table, and still serve the host's load balancer.
	for _, address := range touched.Members {
		if r.table.Members[address] == nil && r.classes.isRelated(address) {
			change.LostMembers = append(change.LostMembers, address)
		}
	}
	for _, address := range touched.Members {
		r.classes.update(change, address, r.table.Members[address], r.agentID)
	}
	r.updateTargets(change, touched.Targets)
	ctx.Send(r.kernel, change)
	r.updateProbes(ctx, touched)
}

// tunnel returns the wanted state of the tunnel.
func (r *Router) tunnel() *local.Tunnel {
	tunnel := &local.Tunnel{Range: r.table.Range}
	if own := r.table.Hosts.Get(r.agentID); own != nil {
		tunnel.Block, tunnel.Hosts = own.Block, r.table.Hosts
	}
	return tunnel
}

// updateTargets adds the targets of services to a change. Removals come first, because another service can have taken the
// address.
func (r *Router) updateTargets(change *local.ChangeKernel, services []string) {
	network, err := routing.ParseRange(r.table.Range)
	if err != nil { // All services follow when the range is known.
		return
	}
	var current []*local.VirtualTargets
	for _, id := range services {
		address := ""
		if service := r.table.Services[id]; service != nil {
			address = routing.VirtualAddress(network, service.Number).String()
			current = append(current, &local.VirtualTargets{Address: address, Targets: r.targets(id), Exclusive: service.Exclusive})
		}
		change.LostMembers = append(change.LostMembers, r.lostMembers(id)...)
		if former := r.virtual[id]; former != "" && former != address {
			change.Services = append(change.Services, &local.VirtualTargets{Address: former, Removed: true})
		}
		if delete(r.virtual, id); address != "" {
			r.virtual[id] = address
		}
	}
	change.Services = append(change.Services, current...)
}

// targets returns the addresses that get new connections to a service.
func (r *Router) targets(service string) (addresses []string) {
	members := r.table.Targets(service, func(agentID string) bool { return r.skipped[agentID] })
	// The probes can be wrong, for example on an overloaded host, and a refusal would certainly fail. The clients of a database's
	// member are refused, so that they turn to another one.
	if len(members) == 0 && r.table.Services[service].GetHostname() == "" {
		members = r.table.Targets(service, nil)
	}
	for _, member := range members {
		addresses = append(addresses, member.Address)
	}
	return addresses
}

// lostMembers returns the addresses of a service's instances that Marathon has given up, and whose host doesn't answer. Either
// alone keeps their connections: the instance may be shutting down, or its host may return. The standbys of an exclusive service never
// have endpoints.
func (r *Router) lostMembers(service string) (addresses []string) {
	if len(r.skipped) == 0 || isDatabase(r.table.Services[service]) {
		return nil
	}
	for _, member := range r.table.MembersOf(service) {
		if r.skipped[member.AgentId] && r.table.Endpoints[member.Instance] == nil {
			addresses = append(addresses, member.Address)
		}
	}
	return addresses
}

// routerAddress returns the address of a host's router; empty if it has none.
func routerAddress(host *routing.Host) string {
	block, err := netip.ParsePrefix(host.GetBlock())
	if err != nil || !block.Addr().Is4() {
		return ""
	}
	return routing.RouterAddress(block).String()
}
