package master

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/porttable"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// The master derives the port table from its agents and tasks, and sends each subscribed agent the changes of the hosts and
// of its groups. Nothing is stored: agents repeat their reports after each registration. The table is built when the first
// agent subscribes, so it costs nothing in a cluster without packet filters.

const (
	// portPause is the minimum time between two changes of the port table. It limits the rate of messages to each agent, however many
	// tasks start. A change after a quiet period is sent at once.
	portPause = 500 * time.Millisecond
	// maxHostUpdate is the maximum size of an agent's report in bytes. The master sends the addresses in a report to all subscribers.
	maxHostUpdate = 1 << 20
)

// portTable is the master's state of the port table.
type portTable struct {
	// reports contains the last report of each registered or unreachable agent, by agent ID.
	reports map[string]reportedHost
	// servers contains changed addresses of the servers that table doesn't have yet; nil if there is no such change.
	servers *routing.Servers

	// isUsed means that an agent has requested the table. The following fields are empty before that.
	isUsed bool
	// Invariant: each subscriber has been sent exactly its part of table.
	table       porttable.Table
	subscribers ordered.Map[string, *portSubscriber] // by agent ID
	// hosts caches the sorted table.Hosts, because all agents request that list after a failover. A change resets it to nil.
	hosts []*routing.PortHost
	// byAgent contains the entries of table.Ports by agent ID.
	byAgent map[string][]*routing.GroupPorts
	// outdated contains the agents whose entries in table may differ from their state.
	outdated ordered.Map[string, bool]
	pause    actors.Timer
}

// reportedHost is the last report of an agent. It includes the agent's description and address, which the table still needs while the
// agent is unreachable.
type reportedHost struct {
	report   *routing.HostReport
	info     *mesos.AgentInfo
	endpoint string
}

type portSubscriber struct {
	pid    actors.PID
	groups []string // sorted
	// number is the sequence number of the last change that was sent to the agent.
	number uint64
}

func (s *portSubscriber) send(ctx actors.Context, first bool, change *routing.PortChange) {
	s.number++
	ctx.Send(s.pid, &wire.ChangePorts{Number: s.number, First: first, Change: change})
}

// snapshot returns the hosts, the servers, and the ports of groups.
func (p *portTable) snapshot(groups []string) *routing.PortChange {
	if p.hosts == nil {
		p.hosts = p.table.SortedHosts()
	}
	return &routing.PortChange{Hosts: p.hosts, Servers: p.table.Servers, AddedGroups: groups, Ports: p.table.PortsOf(groups)}
}

// agentChanged must be called when an agent is added or removed, or its registration or report changes.
func (p *portTable) agentChanged(id string) {
	if p.isUsed {
		p.outdated.Set(id, true)
	}
}

// taskChanged must be called when a task is added to its agent, terminates, or is removed.
func (p *portTable) taskChanged(t *task) {
	if p.isUsed && t.agent != nil && porttable.HasPorts(t.proto) {
		p.outdated.Set(t.agent.id, true)
	}
}

func (m *Master) updateHost(ctx actors.Context, msg *wire.UpdateHost) {
	a := m.agentAt(ctx, msg.AgentId)
	if a == nil || proto.Size(msg) > maxHostUpdate {
		ctx.Count("master/dropped_messages", 1)
		ctx.Log().Warn().Str("from", ctx.Sender().String()).Msg("dropping the report of a host: it is too large, or its agent is not registered there")
		return
	}
	m.storeReport(a, msg.Report)
	if msg.Subscription == nil {
		return
	}
	m.usePortTable(ctx)
	p, groups := &m.ports, slices.Compact(slices.Sorted(slices.Values(msg.Subscription.Groups)))
	s := p.subscribers.Get(a.id)
	switch {
	case s == nil || s.pid != a.pid || msg.NeedsTable:
		s = &portSubscriber{pid: a.pid}
		p.subscribers.Set(a.id, s)
		s.send(ctx, true, p.snapshot(groups))
	case !slices.Equal(groups, s.groups):
		added := without(groups, s.groups)
		s.send(ctx, false, &routing.PortChange{AddedGroups: added, RemovedGroups: without(s.groups, groups), Ports: p.table.PortsOf(added)})
	}
	s.groups = groups
}

func (m *Master) storeReport(a *agent, report *routing.HostReport) {
	p := &m.ports
	if report == nil {
		return
	}
	if p.reports == nil {
		p.reports = map[string]reportedHost{}
	}
	former := p.reports[a.id].report
	if p.reports[a.id] = (reportedHost{report, a.info, a.pid.Address}); !proto.Equal(report, former) {
		m.changedAgent(a)
	}
}

// usePortTable builds the table at its first use.
func (m *Master) usePortTable(ctx actors.Context) {
	p := &m.ports
	if p.isUsed {
		return
	}
	p.isUsed, p.byAgent = true, map[string][]*routing.GroupPorts{}
	for a := range m.agents.All() {
		p.agentChanged(a.id)
	}
	for id := range m.recovering.All() {
		p.agentChanged(id)
	}
	for id := range m.unreachable.All() {
		p.agentChanged(id)
	}
	m.sendPorts(ctx)
}

// sendPorts is called at the end of each turn. It updates the table, and sends each subscriber its part of the change.
func (m *Master) sendPorts(ctx actors.Context) {
	p := &m.ports
	if !p.isUsed || p.pause != 0 || p.outdated.Len() == 0 && p.servers == nil {
		return
	}
	change := m.reviewPorts()
	isForAll := len(change.Hosts)+len(change.RemovedHosts) > 0 || change.Servers != nil
	if !isForAll && len(change.Ports) == 0 {
		return
	}
	if p.table.Apply(change); isForAll {
		p.hosts = nil
	}
	byGroup := map[string][]*routing.GroupPorts{}
	for _, entry := range change.Ports {
		byGroup[entry.Group] = append(byGroup[entry.Group], entry)
	}
	for _, s := range p.subscribers.All() {
		var ports []*routing.GroupPorts
		for _, group := range s.groups {
			ports = append(ports, byGroup[group]...)
		}
		if isForAll || len(ports) > 0 {
			s.send(ctx, false, &routing.PortChange{Hosts: change.Hosts, RemovedHosts: change.RemovedHosts, Servers: change.Servers, Ports: ports})
		}
	}
	p.pause = ctx.After(portPause, &local.PortChangeDue{})
}

// reviewPorts returns the change that brings the table up to date for the outdated agents. It also ends the subscriptions of agents
// whose connection was lost.
func (m *Master) reviewPorts() *routing.PortChange {
	p, change := &m.ports, &routing.PortChange{Servers: m.ports.servers}
	for id := range p.outdated.All() {
		switch host, former := m.portHost(id), p.table.Hosts[id]; {
		case host == nil && former != nil:
			change.RemovedHosts = append(change.RemovedHosts, id)
		case host != nil && !proto.Equal(host, former):
			change.Hosts = append(change.Hosts, host)
		}
		a := m.agents.Get(id)
		change.Ports = append(change.Ports, p.replacePorts(id, a)...)
		if s := p.subscribers.Get(id); s != nil && (a == nil || !a.connected || a.pid != s.pid) {
			p.subscribers.Delete(id)
		}
	}
	p.outdated, p.servers = ordered.Map[string, bool]{}, nil
	return change
}

// replacePorts updates byAgent, and returns the changed entries. a is nil unless the agent is registered.
func (p *portTable) replacePorts(id string, a *agent) (changed []*routing.GroupPorts) {
	var tasks []*mesos.Task
	if a != nil {
		for _, t := range a.tasks.list {
			tasks = append(tasks, t.proto)
		}
	}
	closed, entries := map[string]bool{}, porttable.OpenPorts(id, tasks)
	for _, former := range p.byAgent[id] {
		closed[former.Group] = true
	}
	for _, entry := range entries {
		if delete(closed, entry.Group); !slices.Equal(entry.Ports, p.table.Ports[entry.Group][id].GetPorts()) {
			changed = append(changed, entry)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(closed)) {
		changed = append(changed, &routing.GroupPorts{Group: group, AgentId: id})
	}
	if p.byAgent[id] = entries; len(entries) == 0 {
		delete(p.byAgent, id)
	}
	return changed
}

// portHost returns the table's entry for an agent; nil if the agent was removed.
func (m *Master) portHost(id string) *routing.PortHost {
	known, a := m.ports.reports[id], m.agents.Get(id)
	switch r := m.recovering.Get(id); {
	case a != nil:
		known.info, known.endpoint = a.info, a.pid.Address
	case r != nil:
		known.info = r.info
	case !m.unreachable.Has(id):
		return nil
	}
	endpoint, _ := netip.ParseAddrPort(known.endpoint) // An endpoint with a host name adds no address.
	host := &routing.PortHost{
		AgentId: id, Endpoint: known.endpoint, Unreported: known.report == nil, Away: a == nil,
		Addresses: porttable.IPv4(append(porttable.Parse(known.report.GetAddresses()), endpoint.Addr())),
	}
	for _, r := range routing.PortRanges(known.info.GetResources()) {
		host.Ranges = append(host.Ranges, uint32(r[0]), uint32(r[1]))
	}
	return host
}
