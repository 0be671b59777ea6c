package master

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// The network "troupe" has no effect, and nothing is stored for it, until a framework joins it. This file handles
// frameworks and readers, network_launch.go their tasks, network_hosts.go the range and the blocks, network_table.go the
// distribution of the table, and network_groups.go the part of it that each router gets.

// network is the master's state of the network "troupe".
type network struct {
	// addressRange, publisher and blocks are those in the registry, including pending writes.
	//
	// Invariant: no two hosts in blocks have the same block, or the same public key unless it is empty.
	addressRange string
	publisher    string
	blocks       map[string]*routing.Host // by agent ID; replaced, never modified
	nextBlock    int
	// departed contains agents that were forgotten in this turn.
	departed []string
	// revoked contains the addresses of revoked agents, until their connections end. They can't authenticate again.
	revoked map[string]bool

	routers ordered.Map[string, *router] // by agent ID
	// table contains only durable hosts.
	table routing.Table
	// sequence is that of the publisher's last request; 0 until it has sent all services to this master.
	sequence uint64
	distribution

	probes    ordered.Map[uint64, portProbe]
	lastProbe uint64
}

// router is what an agent has reported to this master.
type router struct {
	// pid is the life of the agent that reported it.
	pid    actors.PID
	report *routing.RouterReport // nil until it arrives
	// certificate is that of the connection over which the report arrived; nil without TLS.
	certificate *routing.Certificate
	// claim is the address of a running member, whose block the agent keeps if the registry has lost it.
	claim netip.Addr
	// hasMembers means that the table contains all its members.
	hasMembers bool
	// partial is UpdateRouter.partial.
	partial bool
	// needsTable means that it waits for a snapshot, and subscribed that it gets the changes after one, for its sorted groups.
	needsTable, subscribed bool
	groups                 []string
	// number is that of the last change that it was sent.
	number uint64
	// hostsDigest identifies the hosts that it had when it asked for the table; 0 after the response.
	hostsDigest uint64
}

// receiveNetwork handles the messages of the network, and reports whether msg is one of them.
func (m *Master) receiveNetwork(ctx actors.Context, msg actors.Message) bool {
	switch msg := msg.(type) {
	case *wire.JoinNetwork:
		ctx.Reply(m.joinNetwork(ctx, caller{pid: ctx.Sender()}, msg))
	case *local.HandleJoinNetwork:
		ctx.Reply(m.joinNetwork(ctx, caller{principal: msg.Principal, http: true, streamID: msg.StreamId}, msg.Request))
	case *local.ShowNetwork:
		ctx.Reply(m.showNetwork(msg.WithTable))
	case *local.CloseTunnel:
		m.closeTunnel(ctx, msg)
	case *wire.UpdateRouter:
		m.updateRouter(ctx, msg)
	case *wire.UpdateMembers:
		m.updateMembers(ctx, msg)
	case *wire.TableConfirmed:
		m.tableConfirmed(ctx, msg)
	case *local.TableChangeDue:
		if msg.Throttle {
			m.network.throttle = 0
		} else {
			m.network.pause = 0
		}
	case *local.RouterGroupsDue:
		m.reviewGroups(ctx)
	case *wire.ProbePort:
		m.probePort(ctx, msg)
	case *wire.PortProbed:
		m.portProbed(ctx, msg)
	default:
		return false
	}
	return true
}

// whyDisabled returns why "troupe" is the name of an ordinary CNI network in this cluster; empty if it isn't.
func (m *Master) whyDisabled() string {
	if m.config.GetNetworkRange() == "" {
		return "the masters run without --network_range"
	}
	if m.network.addressRange != "" {
		return ""
	}
	for id, r := range m.network.routers.All() {
		if r.report.GetCni() {
			return "the host " + m.agents.Get(id).hostname() + " has a CNI network of that name"
		}
	}
	if m.agents.Len() > 0 && m.network.routers.Len() == 0 {
		return "no agent has a router"
	}
	return ""
}

// joinNetwork handles a framework's request.
func (m *Master) joinNetwork(ctx actors.Context, from caller, request *wire.JoinNetwork) *wire.NetworkJoined {
	n, joined := &m.network, &wire.NetworkJoined{Sequence: request.GetSequence()}
	f := m.frameworks.Get(request.GetFrameworkId())
	if a := authenticate(f, from); a != accepted {
		joined.Error = a.message
		return joined
	}
	if joined.Disabled = m.whyDisabled() != ""; joined.Disabled {
		return joined
	}
	var err error
	if !m.isService(f) {
		err = fmt.Errorf("the principal '%s' may not use the network %s, because it is not in --service_principals of the masters",
			f.info.GetPrincipal(), routing.Name)
	} else if n.addressRange == "" {
		err = m.startNetwork(ctx)
	}
	if err == nil && request.GetServices() != nil {
		joined.NeedsServices, err = m.publishServices(ctx, f, request)
	}
	if err != nil {
		joined.Refusal = err.Error()
		return joined
	}
	joined.Range, joined.Silent = n.table.Range, m.silentAgents(ctx.Now(), request.GetWatched())
	if joined.AgentsVersion = m.info.GetId() + "/" + fmt.Sprint(m.reviewOpenAgents()); joined.AgentsVersion != request.GetAgentsVersion() {
		joined.Agents = n.open
	}
	return joined
}

// publishServices applies the services and endpoints in a request, unless earlier changes are missing.
func (m *Master) publishServices(ctx actors.Context, f *framework, request *wire.JoinNetwork) (incomplete bool, err error) {
	n, change := &m.network, request.GetServices()
	if other := m.frameworks.Get(n.publisher); other != nil && other != f {
		return false, fmt.Errorf("the network %s has the services of the framework %s (%s), and supports only one", routing.Name, other.info.GetName(), other.id)
	}
	for _, service := range change.Services {
		if !strings.HasPrefix(service.Id, "/") || service.Number < 1 || service.Number > routing.MaxServices {
			return false, fmt.Errorf("invalid service %q: expected an absolute ID and a number from 1 to %d", service.Id, routing.MaxServices)
		}
	}
	if n.addressRange == "" { // Nothing is stored until an agent has a router.
		return true, nil
	}
	if n.publisher != f.id {
		n.publisher, n.sequence = f.id, 0
		m.allocate(ctx, &routing.Allocation{Publisher: f.id}, actors.PID{})
	}
	if !change.AllServices && (n.sequence == 0 || request.Sequence != n.sequence+1) {
		return true, nil
	}
	n.sequence = max(request.Sequence, 1)
	n.apply(&routing.Change{
		AllServices: change.AllServices, Services: change.Services, RemovedServices: change.RemovedServices,
		Endpoints: change.Endpoints, RemovedEndpoints: change.RemovedEndpoints,
	})
	return false, nil
}

// reviewOpenAgents updates the list of agents that accept members, and returns its version.
func (m *Master) reviewOpenAgents() uint64 {
	n := &m.network
	if !n.reopen {
		return n.openVersion
	}
	var open []string
	for id := range n.routers.All() {
		if m.whyClosed(id) == "" {
			open = append(open, id)
		}
	}
	if n.reopen = false; !slices.Equal(open, n.open) {
		n.open = open
		n.openVersion++
	}
	return n.openVersion
}

// whyClosed returns why an agent accepts no further members, or wouldn't once the network is used; empty if it does.
func (m *Master) whyClosed(id string) string {
	n := &m.network
	r, a := n.routers.Get(id), m.agents.Get(id)
	switch {
	case a == nil:
		return "it is not registered"
	case r == nil || r.pid != a.pid:
		return "it has no router"
	case n.revoked[a.pid.Address]:
		return "its host was revoked"
	case whyNoRouter(r.report) != "":
		return whyNoRouter(r.report)
	case n.addressRange == "":
		return ""
	case !n.fitsRange(r):
		return "its version of Troupe supports only a /14 in --network_range; upgrade it"
	case n.blocks[id] == nil && len(n.blocks) >= routing.MaxHosts(n.prefix()):
		return fmt.Sprintf("all %d blocks of addresses belong to other agents; set a larger --network_range on all masters", len(n.blocks))
	case n.blocks[id].GetPublicKey() == nil:
		return "another agent has the same WireGuard key"
	case n.table.Hosts.Get(id) == nil:
		return "its block of addresses is being stored"
	case n.table.CountOn(id) >= routing.MaxMembers:
		return fmt.Sprintf("all its %d addresses are in use", routing.MaxMembers)
	}
	return ""
}

func (m *Master) showNetwork(withTable bool) *routing.Network {
	n := &m.network
	shown := &routing.Network{Unavailable: m.whyDisabled(), Range: n.table.Range, ServicesKnown: n.sequence > 0}
	if m.config.GetNetworkRange() == "" {
		return shown
	}
	states := map[string]*routing.AgentState{}
	for id, host := range n.blocks { // any order: the result is a map
		states[id] = &routing.AgentState{Hostname: host.Hostname}
	}
	for a := range m.agents.All() {
		states[a.id] = &routing.AgentState{Hostname: a.hostname(), Connected: a.connected}
	}
	for _, id := range slices.Sorted(maps.Keys(states)) {
		state := states[id]
		state.AgentId, state.Host, state.Members, state.Refusal = id, n.table.Hosts.Get(id), uint32(n.table.CountOn(id)), m.whyClosed(id)
		if r := n.routers.Get(id); r != nil {
			state.Report = r.report
		}
		shown.Agents = append(shown.Agents, state)
	}
	if shown.Unavailable == "" && n.addressRange == "" {
		if chosen, err := m.chooseRange(); err != nil {
			shown.Unavailable = err.Error()
		} else if chosen == "" && m.hasStartingRouter() {
			shown.Starting = true
		} else if chosen == "" && len(states) > 0 {
			shown.Unavailable = "no agent can run a router; on " + shown.Agents[0].Hostname + ", " + shown.Agents[0].Refusal
		}
	}
	if withTable {
		shown.Table = n.table.Snapshot()
	}
	return shown
}

// hasStartingRouter reports whether the router of a connected agent hasn't sent its first report yet.
func (m *Master) hasStartingRouter() bool {
	for id, r := range m.network.routers.All() {
		if a := m.agents.Get(id); r.report == nil && a != nil && a.connected {
			return true
		}
	}
	return false
}

// portProbe is a wire.ProbePort that was passed to an agent.
type portProbe struct{ asker, agent actors.PID }

// maxProbes limits the probes whose agents don't respond.
const maxProbes = 100

func (m *Master) probePort(ctx actors.Context, msg *wire.ProbePort) {
	n, a := &m.network, m.agents.Get(msg.AgentId)
	if a == nil || !a.connected || n.routers.Get(a.id) == nil || n.routers.Get(a.id).pid != a.pid {
		ctx.Reply(&wire.PortProbed{Error: "the agent is not connected"})
		return
	}
	if oldest, _, _ := n.probes.Oldest(); n.probes.Len() == maxProbes {
		n.probes.Delete(oldest)
	}
	n.lastProbe++
	n.probes.Set(n.lastProbe, portProbe{ctx.Sender(), a.pid})
	ctx.Send(a.pid, &wire.ProbePort{Correlation: n.lastProbe, AgentId: a.id, Address: msg.Address, Port: msg.Port})
}

func (m *Master) portProbed(ctx actors.Context, msg *wire.PortProbed) {
	if probe := m.network.probes.Get(msg.Correlation); probe.agent == ctx.Sender() {
		m.network.probes.Delete(msg.Correlation)
		ctx.Send(probe.asker, msg)
	}
}
