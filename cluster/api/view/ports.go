package view

import (
	"path"
	"slices"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/porttable"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/version"
)

// TasksWithPorts returns the tasks on registered agents that have ports of their hosts and have not terminated.
func (v *OfMaster) TasksWithPorts() (found []*mesos.Task) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.frameworks.Read {
		for task := range node.tasks[local.TaskChanged_ACTIVE].Read {
			if !task.GetState().IsTerminal() && porttable.HasPorts(task.Task) {
				found = append(found, task.Task)
			}
		}
	}
	return found
}

// HostReport returns what a registered agent has read on its host; nil if it has sent no report.
func (v *OfMaster) HostReport(agent string) *routing.HostReport { return v.agentFact(agent).GetHost() }

// HostReports returns the reports of the registered agents, by ID.
func (v *OfMaster) HostReports() map[string]*routing.HostReport {
	v.mu.RLock()
	defer v.mu.RUnlock()
	reports := map[string]*routing.HostReport{}
	for node := range v.agents.Read {
		if host := node.fact.GetHost(); host != nil {
			reports[node.fact.GetAgent().GetId().GetValue()] = host
		}
	}
	return reports
}

// PortFilters returns the fields firewalled_ports_open and private_ports_closed of local.ClusterVersions.
func (v *OfMaster) PortFilters() (firewalledOpen, privateClosed bool) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	reported := 0
	firewalledOpen, privateClosed = true, true
	for node := range v.agents.Read {
		if node.fact == nil {
			continue
		}
		host := node.fact.GetHost()
		if host == nil {
			return false, false
		}
		// Agents of 0.4.0 treat firewalled ports like other private ones.
		closesFirewalled := host.HasFirewall || host.ClosesPrivatePorts && version.Level(node.fact.TroupeVersion) <= version.Floor
		firewalledOpen, privateClosed = firewalledOpen && !closesFirewalled, privateClosed && (host.HasFirewall || host.ClosesPrivatePorts)
		reported++
	}
	isComplete := reported > 0 && v.recovering.Len() == 0
	return firewalledOpen && isComplete, privateClosed && isComplete
}

// Confinement returns the fields limited_confinement and task_ports of local.ClusterVersions.
func (v *OfMaster) Confinement() (isLimited bool, taskPorts *mesos.Value_Ranges) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	var all []resources.Range
	for node := range v.agents.Read {
		if node.fact == nil {
			continue
		}
		isLimited = isLimited || node.fact.LimitsConfinement || version.Level(node.fact.TroupeVersion) < version.GivenPorts.Level
		for _, r := range routing.PortRanges(node.fact.Total) {
			all = append(all, resources.Range{Begin: uint64(r[0]), End: uint64(r[1])})
		}
	}
	isUnknown := v.recovering.Len() > 0 && all == nil // No agent has returned after a failover.
	return isLimited || isUnknown, resources.NewRanges(all...).Proto()
}

// ConfinedGroups returns routing.PortGroups of an app's confined instance; nil if it has none.
func (v *OfMaster) ConfinedGroups(app string) []string {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.frameworks.Read {
		for task := range node.tasks[local.TaskChanged_ACTIVE].Read {
			isOwn := secrets.GroupOf(task.Labels) == path.Dir(app) && appid.OfInstance(task.GetTaskId().GetValue()) == app
			if isOwn && secrets.IsConfined(task.Labels) && !task.GetState().IsTerminal() {
				return routing.PortGroups(path.Dir(app), task.Container)
			}
		}
	}
	return nil
}

// ClosesPort reports whether confined containers in these groups can't reach a port of a host, which is given by a name or an address.
func (v *OfMaster) ClosesPort(host string, port uint16, groups []string) (isClosed bool) {
	tasks, open := v.TasksWithPorts(), append(routing.Visible(groups), routing.AllGroups)
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.agents.Read {
		if node.fact == nil || node.fact.Agent.GetHostname() != host && !slices.Contains(node.fact.Host.GetAddresses(), host) {
			continue
		}
		id := node.fact.Agent.GetId().GetValue()
		own := slices.DeleteFunc(slices.Clone(tasks), func(task *mesos.Task) bool { return task.GetAgentId().GetValue() != id })
		for _, entry := range porttable.OpenPorts(id, own) {
			if slices.Contains(open, entry.Group) && slices.Contains(entry.Ports, uint32(port)) {
				return false
			}
		}
		for _, r := range routing.PortRanges(node.fact.Total) {
			isClosed = isClosed || r[0] <= port && port <= r[1]
		}
	}
	return isClosed
}
