package master

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// Limits for the report of a router.
const (
	maxReportSize = 256 << 10
	publicKeySize = 32
)

// recoverNetwork loads the range and the blocks. It must follow recoverAgents.
func (m *Master) recoverNetwork(ctx actors.Context, stored *routing.Allocation) {
	n, wanted := &m.network, m.config.GetNetworkRange()
	if stored.GetRange() == "" || wanted == "" {
		return
	}
	n.addressRange, n.publisher, n.blocks = stored.Range, stored.Publisher, map[string]*routing.Host{}
	if wanted != routing.Auto && wanted != stored.Range {
		ctx.Log().Warn().Str("before", stored.Range).Str("now", wanted).Msg("--network_range has changed; the tasks on the network will be replaced")
		n.addressRange = wanted
		change := &routing.Allocation{Range: wanted}
		for _, host := range stored.Hosts {
			change.RemovedHosts = append(change.RemovedHosts, host.AgentId)
		}
		m.allocate(ctx, change, actors.PID{})
		return
	}
	for _, host := range stored.Hosts {
		n.blocks[host.AgentId] = host
		n.departed = append(n.departed, host.AgentId) // The last master may have ended before it released the block.
		if index := n.indexOf(host.Block); index >= n.nextBlock {
			n.nextBlock = index + 1
		}
	}
	n.publishHosts(stored)
}

// prefix returns the range; an invalid one until the network is used.
func (n *network) prefix() netip.Prefix {
	whole, _ := netip.ParsePrefix(n.addressRange)
	return whole
}

// indexOf returns the index of a block; -1 if it is not in the range.
func (n *network) indexOf(block string) int {
	parsed, _ := netip.ParsePrefix(block)
	return routing.BlockIndex(n.prefix(), parsed.Addr())
}

// whyNoRouter returns why the sender of a report can't be a host; empty if it can.
func whyNoRouter(report *routing.RouterReport) string {
	switch _, err := netip.ParseAddrPort(report.GetEndpoint()); {
	case report == nil:
		return "its router is starting"
	case report.Cni:
		return "it has a CNI network named " + routing.Name
	case report.Unavailable != "":
		return "it can't run a router: " + report.Unavailable
	case err != nil || len(report.PublicKey) != publicKeySize:
		return "its router reported no valid address or key"
	}
	return ""
}

// fitsRange reports whether a router can use the range.
func (n *network) fitsRange(r *router) bool {
	return r.partial || n.prefix().Bits() == routing.DefaultRangeBits
}

// routerOf returns the router of the agent that sent the current message; nil if the agent is not registered.
func (m *Master) routerOf(ctx actors.Context, id string) *router {
	if m.agentAt(ctx, id) == nil || m.config.GetNetworkRange() == "" {
		return nil
	}
	r := m.network.routers.Get(id)
	if r == nil || r.pid != ctx.Sender() {
		r = &router{pid: ctx.Sender()}
		m.network.feed.Unsubscribe(id)
		m.network.requested.Delete(id)
		m.network.routers.Set(id, r)
	}
	return r
}

func (m *Master) updateRouter(ctx actors.Context, msg *wire.UpdateRouter) {
	n, r := &m.network, m.routerOf(ctx, msg.AgentId)
	if r == nil {
		return
	}
	if msg.NeedsTable || r.report == nil {
		r.hostsDigest = msg.HostsDigest
		n.restart(msg.AgentId, r)
	}
	if r.report = msg.Report; proto.Size(msg.Report) > maxReportSize {
		r.report = &routing.RouterReport{Unavailable: fmt.Sprintf("its report exceeds %d bytes", maxReportSize)}
	}
	r.certificate, r.partial, n.reopen = msg.Certificate, msg.Partial, true
	if n.addressRange != "" {
		m.admitHosts(ctx, &routing.Allocation{}, msg.AgentId)
	}
}

// chooseRange returns the range for a network that is not used yet; empty while no agent can run a router.
func (m *Master) chooseRange() (string, error) {
	var routes []string
	var claimed netip.Addr
	usable := false
	for _, r := range m.network.routers.All() {
		usable = usable || whyNoRouter(r.report) == ""
		routes = append(routes, r.report.GetRoutes()...)
		if r.claim.IsValid() {
			claimed = r.claim
		}
	}
	switch wanted := m.config.GetNetworkRange(); {
	case !usable:
		return "", nil
	case wanted != routing.Auto:
		return wanted, nil
	case claimed.IsValid(): // The registry was restored from a backup that is older than the network.
		return routing.RangeOf(claimed).String(), nil
	}
	for _, candidate := range routing.AutoRanges {
		if len(routing.Overlapping(netip.MustParsePrefix(candidate), routes)) == 0 {
			return candidate, nil
		}
	}
	return "", fmt.Errorf("routes of the agents overlap each of %s; set --network_range of the masters to an unused /14", strings.Join(routing.AutoRanges, ", "))
}

// startNetwork chooses the range and assigns the first blocks, if an agent can run a router.
func (m *Master) startNetwork(ctx actors.Context) (err error) {
	n := &m.network
	if n.addressRange, err = m.chooseRange(); n.addressRange == "" {
		return err
	}
	ctx.Log().Info().Str("range", n.addressRange).Msg("starting the network " + routing.Name)
	n.blocks = map[string]*routing.Host{}
	m.admitHosts(ctx, &routing.Allocation{Range: n.addressRange}, n.routerIDs()...)
	return nil
}

// routerIDs returns the agents with routers. Those that claim a block come first.
func (n *network) routerIDs() []string {
	var claiming, others []string
	for id, r := range n.routers.All() {
		if r.claim.IsValid() {
			claiming = append(claiming, id)
		} else {
			others = append(others, id)
		}
	}
	return append(claiming, others...)
}

// admitHosts gives agents a block or updates their hosts, and stores the result together with the given change.
func (m *Master) admitHosts(ctx actors.Context, change *routing.Allocation, ids ...string) {
	n := &m.network
	var used *usedByHosts // nil until a host changes
	for _, id := range ids {
		r, a := n.routers.Get(id), m.agents.Get(id)
		if a == nil || whyNoRouter(r.report) != "" || !n.fitsRange(r) || n.revoked[a.pid.Address] {
			continue
		}
		host := &routing.Host{
			AgentId: id, Hostname: a.hostname(), Block: n.blocks[id].GetBlock(), Endpoint: r.report.Endpoint, PublicKey: r.report.PublicKey,
			Certificate: r.certificate,
		}
		if proto.Equal(host, n.blocks[id]) {
			continue
		}
		if used == nil {
			used = n.usedByHosts()
		}
		// A host that registers with a new ID keeps its key. WireGuard identifies peers by their keys.
		twin := n.blocks[used.keys[string(host.PublicKey)]]
		if twin.GetAgentId() == id {
			twin = nil
		}
		if other := m.agents.Get(twin.GetAgentId()); other != nil && other.connected {
			continue
		}
		if host.Block == "" {
			if host.Block = n.freeBlock(r.claim, used.blocks); host.Block == "" {
				continue
			}
		}
		if twin != nil {
			n.setHost(change, withoutKey(twin))
		}
		delete(used.keys, string(n.blocks[id].GetPublicKey()))
		used.add(host)
		n.setHost(change, host)
	}
	if proto.Size(change) > 0 {
		m.allocate(ctx, change, actors.PID{})
	}
}

func (n *network) setHost(change *routing.Allocation, host *routing.Host) {
	n.blocks[host.AgentId] = host
	change.Hosts = append(change.Hosts, host)
}

// usedByHosts contains the blocks of all hosts, and their agent IDs by public key.
type usedByHosts struct {
	blocks map[string]bool
	keys   map[string]string
}

func (n *network) usedByHosts() *usedByHosts {
	used := &usedByHosts{blocks: map[string]bool{}, keys: map[string]string{}}
	for _, host := range n.blocks { // any order: blocks and keys are unique
		used.add(host)
	}
	return used
}

func (u *usedByHosts) add(host *routing.Host) {
	if u.blocks[host.Block] = true; host.PublicKey != nil {
		u.keys[string(host.PublicKey)] = host.AgentId
	}
}

func withoutKey(host *routing.Host) *routing.Host {
	return &routing.Host{AgentId: host.AgentId, Hostname: host.Hostname, Block: host.Block, Endpoint: host.Endpoint}
}

// freeBlock returns the block of the claimed address if it is free, or else the next free one in rotation; empty if
// there is none.
func (n *network) freeBlock(claim netip.Addr, taken map[string]bool) string {
	whole := n.prefix()
	if index := routing.BlockIndex(whole, claim); index >= 0 && !taken[routing.Block(whole, index).String()] {
		return routing.Block(whole, index).String()
	}
	for range routing.MaxHosts(whole) {
		block := routing.Block(whole, n.nextBlock%routing.MaxHosts(whole)).String()
		if n.nextBlock = n.nextBlock%routing.MaxHosts(whole) + 1; !taken[block] {
			return block
		}
	}
	return ""
}

// releaseBlocks removes the hosts of agents that were permanently removed. Unreachable agents keep theirs.
func (m *Master) releaseBlocks(ctx actors.Context) {
	n, change := &m.network, &routing.Allocation{}
	for _, id := range n.departed {
		if m.policyOf(id) != nil {
			continue
		}
		n.routers.Delete(id)
		n.feed.Unsubscribe(id)
		if n.blocks[id] != nil {
			delete(n.blocks, id)
			change.RemovedHosts = append(change.RemovedHosts, id)
		}
	}
	if n.departed, n.reopen = nil, true; len(change.RemovedHosts) > 0 {
		m.admitHosts(ctx, change, n.routerIDs()...) // Others may have waited for a block or a key.
	}
}

// closeTunnel removes the agents of a revoked host from the table. They keep their blocks, since their tasks still run.
func (m *Master) closeTunnel(ctx actors.Context, msg *local.CloseTunnel) {
	n, change := &m.network, &routing.Allocation{}
	if n.revoked == nil {
		n.revoked = map[string]bool{}
	}
	for a := range m.agents.All() {
		var certificate *routing.Certificate
		if r := n.routers.Get(a.id); r != nil && r.pid == a.pid {
			certificate = r.certificate
		}
		if msg.Certificate != nil && certificate == nil {
			continue // Its connection may belong to a later host with this name or address.
		}
		if a.connected && isRevoked(msg, certificate, a.hostname(), hostOf(a.pid)) {
			n.revoked[a.pid.Address] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(n.blocks)) {
		host, a := n.blocks[id], m.agents.Get(id)
		endpoint, _ := netip.ParseAddrPort(host.Endpoint)
		revoked := isRevoked(msg, host.Certificate, host.Hostname, endpoint.Addr().String())
		if revoked && msg.Certificate == nil && a != nil && a.connected {
			n.revoked[a.pid.Address] = true
		}
		if host.PublicKey != nil && (revoked || a != nil && n.revoked[a.pid.Address]) {
			n.setHost(change, withoutKey(host))
		}
	}
	if n.reopen = true; len(change.Hosts) == 0 {
		m.respond(ctx, ctx.Sender(), ok)
		return
	}
	m.allocate(ctx, change, ctx.Sender())
}

// isRevoked reports whether a revocation applies to a host. The certificate decides if both have one, because hosts can
// share a name and change their address.
func isRevoked(msg *local.CloseTunnel, certificate *routing.Certificate, hostname, ip string) bool {
	if msg.Certificate != nil && certificate != nil {
		return certificate.Name == msg.Certificate.Name && certificate.Issued <= msg.Certificate.Issued
	}
	return hostname != "" && hostname == msg.Hostname || ip != "" && ip == msg.Ip
}

// disconnected ends the exclusion of a revoked agent, which needs valid credentials for its next connection.
func (n *network) disconnected(text string) {
	if pid, err := actors.ParsePID(text); err == nil {
		delete(n.revoked, pid.Address)
	}
}

// allocate stores a change, and then publishes it. If asker is zero, no response is sent.
func (m *Master) allocate(ctx actors.Context, change *routing.Allocation, asker actors.PID) {
	parts := splitAllocation(change)
	for _, part := range parts[:len(parts)-1] {
		m.store(ctx, &local.ApplyRegistryOperation_AllocateNetwork{AllocateNetwork: part}, &response{})
	}
	m.store(ctx, &local.ApplyRegistryOperation_AllocateNetwork{AllocateNetwork: parts[len(parts)-1]}, &hostsChange{change, asker})
}

// hostsPerWrite keeps an operation of the registrar well below the 1 MB that ZooKeeper accepts.
const hostsPerWrite = 500

// splitAllocation divides a large change. The removals precede a new range, and the hosts follow it, so the registry is valid after
// each part.
func splitAllocation(change *routing.Allocation) (parts []*routing.Allocation) {
	if len(change.Hosts)+len(change.RemovedHosts) <= hostsPerWrite {
		return []*routing.Allocation{change}
	}
	for ids := range slices.Chunk(change.RemovedHosts, hostsPerWrite) {
		parts = append(parts, &routing.Allocation{RemovedHosts: ids})
	}
	parts = append(parts, &routing.Allocation{Range: change.Range, Publisher: change.Publisher})
	for hosts := range slices.Chunk(change.Hosts, hostsPerWrite) {
		parts = append(parts, &routing.Allocation{Hosts: hosts})
	}
	return parts
}

// hostsChange publishes hosts after they are stored, so that no block is ever used by two agents.
type hostsChange struct {
	change *routing.Allocation
	asker  actors.PID
}

var _ = image.Types(&hostsChange{})

func (a *hostsChange) stored(ctx actors.Context, m *Master, _ bool) {
	m.network.publishHosts(a.change)
	m.respond(ctx, a.asker, ok)
}

func (n *network) publishHosts(stored *routing.Allocation) {
	change := &routing.Change{Range: stored.Range, RemovedHosts: slices.Clone(stored.RemovedHosts)}
	latest := map[string]*routing.Host{}
	for _, host := range stored.Hosts {
		latest[host.AgentId] = host
	}
	for _, id := range slices.Sorted(maps.Keys(latest)) {
		if latest[id].PublicKey == nil {
			change.RemovedHosts = append(change.RemovedHosts, id)
		} else {
			change.Hosts = append(change.Hosts, latest[id])
		}
	}
	n.apply(change)
}
