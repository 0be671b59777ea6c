package porttable

import (
	"maps"
	"slices"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
)

// HasPorts reports whether a task was launched with ports of its host.
func HasPorts(task *mesos.Task) bool {
	return slices.ContainsFunc(task.Resources, func(r *mesos.Resource) bool { return r.GetName() == "ports" }) ||
		len(routing.PortMappings(task.Container)) > 0
}

// ResourcePorts returns the ports in the resources of a task.
func ResourcePorts(task *mesos.Task) (ports []uint16) {
	for _, r := range routing.PortRanges(task.Resources) {
		for port := int(r[0]); port <= int(r[1]); port++ {
			ports = append(ports, uint16(port))
		}
	}
	return ports
}

// OpenPorts returns the entries for the tasks of an agent, sorted by group. A port that Troupe has chosen is open only to the groups of
// its task. A port that a definition names is open to all groups.
func OpenPorts(agentID string, tasks []*mesos.Task) (entries []*routing.GroupPorts) {
	open := map[string][]uint32{}
	for _, task := range tasks {
		if task.GetState().IsTerminal() || !HasPorts(task) {
			continue
		}
		own := routing.PortGroups(rights.GroupOf(task.GetTaskId().GetValue(), task.Labels), task.Container)
		held := ResourcePorts(task)
		for _, port := range held {
			groups := own
			if routing.ListsPort(task.Labels, routing.FixedPortsLabel, uint32(port)) {
				groups = []string{routing.AllGroups}
			}
			for _, group := range groups {
				open[group] = append(open[group], uint32(port))
			}
		}
		named, _ := routing.HostPorts(task.Labels)
		for _, port := range named {
			if !slices.Contains(held, port.Number) { // It can be in the range of another agent on the same host.
				open[routing.AllGroups] = append(open[routing.AllGroups], uint32(port.Number))
			}
		}
	}
	for _, group := range slices.Sorted(maps.Keys(open)) {
		slices.Sort(open[group])
		entries = append(entries, &routing.GroupPorts{Group: group, AgentId: agentID, Ports: slices.Compact(open[group])})
	}
	return entries
}
