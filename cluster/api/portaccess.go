package api

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file tells users who can reach the ports of tasks.

// appPorts handles GET /network/ports.
func (m *Master) appPorts(w http.ResponseWriter, r *http.Request) {
	if web.Query(r).Get("app") == "" {
		web.BadRequest("Expecting the query parameter 'app'").Send(w)
		return
	}
	app, who := path.Join("/", web.Query(r).Get("app")), access.Rights(r)
	prefix := strings.ReplaceAll(app[1:], "/", "_") + ".instance-"
	hosts, ports := m.ports.reportedHosts(), []routing.AppPort{}
	for _, task := range m.view.TasksWithPorts() {
		if strings.HasPrefix(task.GetTaskId().GetValue(), prefix) && who.MayFor(rights.ViewTask, rights.TaskOwner(task, m.view.FrameworkInfo(task.GetFrameworkId().GetValue()))) {
			ports = append(ports, portsOfTask(task, hosts)...)
		}
	}
	web.Value(w, http.StatusOK, ports)
}

// portsOfTask returns the ports of the host that a task has, in ascending order.
func portsOfTask(task *mesos.Task, hosts map[string]reportedHost) (ports []routing.AppPort) {
	host, hasFilters := hosts[task.GetAgentId().GetValue()] // Earlier agents neither report nor filter.
	held, published := resourcePorts(task), map[uint16]routing.PortAccess{}
	for _, mapping := range routing.PortMappings(task.Container) {
		number, clients := uint16(mapping.GetHostPort()), routing.AccessBypass
		switch listed, _ := routing.FindHostPort(task.Labels, mapping.GetHostPort(), mapping.GetProtocol()); {
		case listed.Address.IsLoopback():
			clients = routing.AccessHost
		case hasFilters && !host.hasFirewall && routing.ListsPort(task.Labels, routing.ProtectedPortsLabel, mapping.GetHostPort()):
			clients = routing.AccessProtected
		case !host.hasFirewall:
			clients = routing.AccessAnyone
		case routing.ListsPort(task.Labels, routing.PrivatePortsLabel, mapping.GetHostPort()):
			clients = routing.AccessCluster
		}
		if published[number] == "" || clients != routing.AccessHost { // The port can have mappings for both protocols.
			published[number] = clients
		}
	}
	unmapped := routing.AccessAnyone
	switch {
	case !host.hasFirewall:
	case task.ExecutorId != nil && task.Discovery != nil && slices.ContainsFunc(task.Discovery.GetPorts().GetPorts(), isMappedPort):
		unmapped = routing.AccessBypass // The mappings of a pod belong to its executor.
	default:
		unmapped = routing.AccessFirewall
	}
	for _, number := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(held), maps.Keys(published))))) {
		ports = append(ports, routing.AppPort{
			TaskID: task.GetTaskId().GetValue(), Port: number, Access: cmp.Or(published[number], unmapped),
			Isolated: slices.Contains(held, number) && !routing.ListsPort(task.Labels, routing.FixedPortsLabel, uint32(number)),
		})
	}
	return ports
}

// isMappedPort reports whether Marathon describes a port as one of the host that leads into another network.
func isMappedPort(port *mesos.Port) bool {
	return slices.ContainsFunc(port.GetLabels().GetLabels(), func(label *mesos.Label) bool {
		return label.GetKey() == "network-scope" && label.GetValue() == "host"
	})
}

// resourcePorts returns the ports in the resources of a task.
func resourcePorts(task *mesos.Task) (ports []uint16) {
	for _, r := range routing.PortRanges(task.Resources) {
		for port := int(r[0]); port <= int(r[1]); port++ {
			ports = append(ports, uint16(port))
		}
	}
	return ports
}

// firewallTroubles returns a notice for each host with published ports that bypass its firewall.
func (m *Master) firewallTroubles() (found []*trouble.Trouble) {
	hosts := m.ports.reportedHosts()
	if maps.DeleteFunc(hosts, func(_ string, host reportedHost) bool { return !host.hasFirewall }); len(hosts) == 0 {
		return nil
	}
	bypassing := map[string][]string{} // by hostname
	for _, task := range m.view.TasksWithPorts() {
		if agent := task.GetAgentId().GetValue(); hosts[agent].hasFirewall {
			for _, port := range portsOfTask(task, hosts) {
				if hostname := m.view.AgentInfo(agent).GetHostname(); port.Access == routing.AccessBypass {
					bypassing[hostname] = append(bypassing[hostname], fmt.Sprintf("%d of %s", port.Port, ownerName(task)))
				}
			}
		}
	}
	const listed = 5
	for _, hostname := range slices.Sorted(maps.Keys(bypassing)) {
		ports := strings.Join(bypassing[hostname][:min(len(bypassing[hostname]), listed)], ", ")
		if more := len(bypassing[hostname]) - listed; more > 0 {
			ports += fmt.Sprintf(" and %d more", more)
		}
		found = append(found, &trouble.Trouble{
			Kind: "firewall_bypassed", Affected: []string{"agent " + hostname}, AffectedCount: 1,
			Text: fmt.Sprintf("published ports bypass the firewall of host %s, so anyone can reach them: %s; "+
				"to admit only the cluster's hosts, set private: true in their portMappings", hostname, ports),
		})
	}
	return found
}

// firewalls returns the web ports that the hosts of registered agents close. If several agents report one name, such as
// localhost, an open port counts.
func (m *Master) firewalls() (all []*local.HostFirewall) {
	closed := map[string][]int32{}
	for id, host := range m.ports.reportedHosts() {
		if host.machine == "" || m.view.AgentPID(id) == "" {
			continue
		}
		others, isShared := closed[host.machine]
		closed[host.machine] = nil
		for _, port := range host.closedWebPorts {
			if !isShared || slices.Contains(others, int32(port)) {
				closed[host.machine] = append(closed[host.machine], int32(port))
			}
		}
	}
	for _, machine := range slices.Sorted(maps.Keys(closed)) {
		all = append(all, &local.HostFirewall{Host: machine, ClosedPorts: closed[machine]})
	}
	return all
}

// ownerName returns the ID of a task's app, or the task's name.
func ownerName(task *mesos.Task) string {
	if app, _, ofMarathon := strings.Cut(task.GetTaskId().GetValue(), ".instance-"); ofMarathon {
		return "/" + strings.ReplaceAll(app, "_", "/")
	}
	return task.GetName()
}
