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
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/porttable"
	"github.com/troupe-project/troupe/messages/resources"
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
	ports := []routing.AppPort{}
	for _, task := range m.view.TasksWithPorts() {
		if appid.OfInstance(task.GetTaskId().GetValue()) != app {
			continue
		}
		if who.MayFor(rights.ViewTask, rights.TaskOwner(task, m.view.FrameworkInfo(task.GetFrameworkId().GetValue()))) {
			ports = append(ports, portsOfTask(task, m.view.HostReport(task.GetAgentId().GetValue()))...)
		}
	}
	web.Value(w, http.StatusOK, ports)
}

// portsOfTask returns the ports of the host that a task has, in ascending order.
// host is nil for an agent that neither reports nor filters.
func portsOfTask(task *mesos.Task, host *routing.HostReport) (ports []routing.AppPort) {
	held, published := porttable.ResourcePorts(task), map[uint16]routing.PortAccess{}
	for _, mapping := range routing.PortMappings(task.Container) {
		number, clients := uint16(mapping.GetHostPort()), routing.AccessBypass
		switch listed, _ := routing.FindHostPort(task.Labels, mapping.GetHostPort(), mapping.GetProtocol()); {
		case listed.Address.IsLoopback():
			clients = routing.AccessHost
		case host.GetHasFirewall() && routing.ListsPort(task.Labels, routing.PrivatePortsLabel, mapping.GetHostPort()),
			host != nil && routing.ClosesWithoutFirewall(task.Labels, mapping.GetHostPort(), host.ClosesPrivatePorts):
			clients = routing.AccessCluster
		case !host.GetHasFirewall():
			clients = routing.AccessAnyone
		}
		if published[number] == "" || clients != routing.AccessHost { // The port can have mappings for both protocols.
			published[number] = clients
		}
	}
	unmapped := routing.AccessAnyone
	switch {
	case !host.GetHasFirewall():
	case task.ExecutorId != nil && task.Discovery != nil && slices.ContainsFunc(task.Discovery.GetPorts().GetPorts(), isMappedPort):
		unmapped = routing.AccessBypass // The mappings of a pod belong to its executor.
	default:
		unmapped = routing.AccessFirewall
	}
	for _, number := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(held), maps.Keys(published))))) {
		isFirewalled := routing.ListsPort(task.Labels, routing.FirewalledPortsLabel, uint32(number))
		ports = append(ports, routing.AppPort{
			TaskID: task.GetTaskId().GetValue(), Port: number, Access: cmp.Or(published[number], unmapped),
			Isolated:   slices.Contains(held, number) && !routing.ListsPort(task.Labels, routing.FixedPortsLabel, uint32(number)),
			Firewalled: isFirewalled && published[number] == routing.AccessCluster,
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

// firewallTroubles returns a notice for each host with published ports that bypass its firewall.
func (m *Master) firewallTroubles() (found []*trouble.Trouble) {
	hosts := m.view.HostReports()
	if maps.DeleteFunc(hosts, func(_ string, host *routing.HostReport) bool { return !host.HasFirewall }); len(hosts) == 0 {
		return nil
	}
	bypassing := map[string][]string{} // by hostname
	for _, task := range m.view.TasksWithPorts() {
		if agent := task.GetAgentId().GetValue(); hosts[agent] != nil {
			for _, port := range portsOfTask(task, hosts[agent]) {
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
				"to admit only the cluster's hosts, set private: true in their portMappings, or name no address in `ports` of Compose", m.hostLabel(hostname), ports),
		})
	}
	return found
}

// firewalls returns the ports that are closed on the hosts of registered agents. Several agents can report the same name, such as
// localhost. A port then counts as closed only if all of them report it.
func (m *Master) firewalls() (all []*local.HostFirewall) {
	byName := map[string]*local.HostFirewall{}
	for id, host := range m.view.HostReports() {
		if host.Machine == "" {
			continue
		}
		name := routing.HostName(m.view.AgentInfo(id).GetAttributes(), host.Machine)
		other, own := byName[name], &local.HostFirewall{Host: name, ClosedRanges: host.ClosedRanges}
		for _, port := range host.ClosedWebPorts {
			if other == nil || slices.Contains(other.ClosedPorts, int32(port)) {
				own.ClosedPorts = append(own.ClosedPorts, int32(port))
			}
		}
		if byName[name] = own; other != nil {
			closed := resources.RangesFromProto(own.ClosedRanges)
			onlyHere := closed.Subtract(resources.RangesFromProto(other.ClosedRanges))
			own.ClosedRanges = closed.Subtract(onlyHere).Proto()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all = append(all, byName[name])
	}
	return all
}

// FrameworkHosts returns the hostnames of the connected frameworks that have an API. They can reach private ports.
func (m *Master) FrameworkHosts() (names []string) {
	for _, connected := range m.view.ConnectedFrameworks() {
		if info := connected.GetFramework(); info.GetWebuiUrl() != "" {
			names = append(names, info.GetHostname())
		}
	}
	return names
}

// ownerName returns the ID of a task's app, or the task's name.
func ownerName(task *mesos.Task) string {
	return cmp.Or(appid.OfInstance(task.GetTaskId().GetValue()), task.GetName())
}
