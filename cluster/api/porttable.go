package api

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/web"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
)

// The leading master collects the reports of agents about their hosts, and derives the table for the packet filters of their
// containers. Nothing is stored: agents repeat their reports, and keep what a new master doesn't know yet.

const (
	maxPortReport = 1 << 20
	// minTableAge is how long all agents get the same table. It is longer if the table takes long to build.
	minTableAge = 200 * time.Millisecond
	// serversAge is how long the addresses of masters and services are used.
	serversAge = 10 * time.Second
)

// portTables is the master's state for routing.PortTablePath.
type portTables struct {
	mu    sync.Mutex
	hosts map[string]reportedHost // by agent ID

	// building protects the following fields.
	building sync.Mutex
	table    *versionedTable
	expires  time.Time
	servers  map[string][]netip.Addr // by name
	resolved time.Time
}

// reportedHost is what the master knows of an agent's host. It remains while the agent is unreachable.
type reportedHost struct {
	addresses   []netip.Addr
	ranges      [][2]uint16
	hasFirewall bool
	// machine and closedWebPorts are those of routing.PortReport.
	machine        string
	closedWebPorts []uint16
}

// versionedTable is the table for all groups, with a hash of each group's ports. Its Version covers only the hosts.
type versionedTable struct {
	routing.PortTable
	versions map[string]uint64
}

// portTable handles POST /port-table.
func (m *Master) portTable(w http.ResponseWriter, r *http.Request) {
	if !m.ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	var report routing.PortReport
	if err := json.NewDecoder(io.LimitReader(r.Body, maxPortReport)).Decode(&report); err != nil {
		web.BadRequest("expected the report of an agent").Send(w)
		return
	}
	if refusal := m.toAgents.CheckToken(report.AgentID, report.Token); refusal != nil {
		refusal.Send(w)
		return
	}
	m.noteHost(report)
	if report.NeedsTable {
		if table := m.currentPortTable(r.Context()).forGroups(report.Groups); table.Version != report.Version {
			web.Value(w, http.StatusOK, table)
			return
		}
	}
	w.WriteHeader(http.StatusNoContent)
}

func (m *Master) noteHost(report routing.PortReport) {
	addresses := append(report.Addresses, addressOfAgent(m.view.AgentPID(report.AgentID))...)
	host := reportedHost{onlyIPv4(addresses), routing.PortRanges(m.view.AgentInfo(report.AgentID).GetResources()), report.HasFirewall, report.Machine, report.ClosedWebPorts}
	m.ports.mu.Lock()
	defer m.ports.mu.Unlock()
	if m.ports.hosts == nil {
		m.ports.hosts = map[string]reportedHost{}
	}
	m.ports.hosts[report.AgentID] = host
}

// reportedHosts returns the hosts by agent ID.
func (p *portTables) reportedHosts() map[string]reportedHost {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.hosts)
}

// addressOfAgent returns the address with which an agent has registered, unless that is a name.
func addressOfAgent(text string) []netip.Addr {
	pid, _ := actors.ParsePID(text)
	address, _ := netip.ParseAddrPort(pid.Address)
	return onlyIPv4([]netip.Addr{address.Addr()})
}

// onlyIPv4 returns the IPv4 addresses of a list, sorted and without duplicates.
func onlyIPv4(addresses []netip.Addr) (found []netip.Addr) {
	for _, address := range addresses {
		if address.Unmap().Is4() {
			found = append(found, address.Unmap())
		}
	}
	slices.SortFunc(found, netip.Addr.Compare)
	return slices.Compact(found)
}

func (m *Master) currentPortTable(ctx context.Context) *versionedTable {
	p := &m.ports
	p.building.Lock()
	defer p.building.Unlock()
	if time.Now().Before(p.expires) {
		return p.table
	}
	table := &versionedTable{PortTable: routing.PortTable{Servers: m.serverAddresses(ctx)}, versions: map[string]uint64{}}
	began := time.Now()
	table.Agents, table.Open = m.portAgents(), openPorts(m.view.TasksWithPorts())
	table.Version = hashOf(table.Agents, table.Servers)
	for group, ports := range table.Open {
		table.versions[group] = hashOf(ports)
	}
	p.table, p.expires = table, time.Now().Add(max(minTableAge, 10*time.Since(began)))
	return table
}

// forGroups returns the part of the table that an agent has requested.
func (t *versionedTable) forGroups(groups []string) routing.PortTable {
	part := routing.PortTable{Agents: t.Agents, Servers: t.Servers, Open: map[string][]routing.OpenPort{}}
	versions := []uint64{t.Version}
	for _, group := range append(groups, routing.AllGroups) {
		part.Open[group], versions = t.Open[group], append(versions, t.versions[group])
	}
	part.Version = hashOf(groups, versions)
	return part
}

func hashOf(values ...any) uint64 {
	hash := fnv.New64a()
	fmt.Fprint(hash, values...)
	return hash.Sum64()
}

// portAgents lists the agents that may run tasks, and forgets the hosts of all others.
func (m *Master) portAgents() (agents []routing.PortAgent) {
	m.ports.mu.Lock()
	defer m.ports.mu.Unlock()
	kept := map[string]reportedHost{}
	add := func(agent routing.PortAgent) {
		host, isReported := m.ports.hosts[agent.ID]
		if agent.Unreported = !isReported; isReported {
			kept[agent.ID], agent.Addresses, agent.Ranges = host, host.addresses, host.ranges
		}
		agents = append(agents, agent)
	}
	for _, a := range m.view.Agents(nil) {
		add(routing.PortAgent{ID: a.ID(), Addresses: addressOfAgent(a.Fact.GetPid()), Ranges: routing.PortRanges(a.Fact.GetAgent().GetResources())})
	}
	for _, info := range m.view.RecoveringAgents(nil) {
		add(routing.PortAgent{ID: info.GetId().GetValue(), Ranges: routing.PortRanges(info.GetResources()), Away: true})
	}
	for _, lost := range m.view.LostAgents() {
		add(routing.PortAgent{ID: lost.GetAgentId().GetValue(), Away: true})
	}
	m.ports.hosts = kept
	return agents
}

// openPorts returns the ports of tasks, by the groups whose clients may reach them.
func openPorts(tasks []*mesos.Task) map[string][]routing.OpenPort {
	open := map[string][]routing.OpenPort{}
	for _, task := range tasks {
		own := routing.PortGroups(rights.GroupOf(task.GetTaskId().GetValue(), task.Labels), task.Container)
		held := resourcePorts(task)
		ports := held
		named, _ := routing.HostPorts(task.Labels) // They can be in the range of another agent on the same host.
		for _, port := range named {
			ports = append(ports, port.Number)
		}
		for _, port := range ports {
			groups := own
			if !slices.Contains(held, port) || routing.ListsPort(task.Labels, routing.FixedPortsLabel, uint32(port)) {
				groups = []string{routing.AllGroups}
			}
			for _, group := range groups {
				open[group] = append(open[group], routing.OpenPort{AgentID: task.GetAgentId().GetValue(), Port: port})
			}
		}
	}
	return open
}

// serverAddresses returns the addresses of the masters, and of the frameworks that have an API, such as Marathon with its
// health checks. The caller must hold m.ports.building.
func (m *Master) serverAddresses(ctx context.Context) []netip.Addr {
	p := &m.ports
	var names []string
	if m.config.Versions != nil {
		for _, server := range m.config.Versions(ctx, "").GetServers() {
			name, _, _ := net.SplitHostPort(server.Address)
			names = append(names, name)
		}
	}
	for _, connected := range m.view.ConnectedFrameworks() {
		if info := connected.GetFramework(); info.GetWebuiUrl() != "" {
			names = append(names, info.GetHostname())
		}
	}
	isOutdated := time.Since(p.resolved) > serversAge
	if isOutdated {
		p.resolved = time.Now()
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	servers := map[string][]netip.Addr{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		former, isKnown := p.servers[name]
		if servers[name] = former; isOutdated || !isKnown {
			if found, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", name); err == nil {
				servers[name] = found
			}
		}
	}
	p.servers = servers
	return onlyIPv4(slices.Concat(slices.Collect(maps.Values(servers))...))
}
