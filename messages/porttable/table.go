// Package porttable contains the table of hosts and ports from which agents derive the packet filters of containers. The leading
// master has all of it, and each agent the part that it has subscribed to.
//
//	var table porttable.Table
//	table.Receive(msg)
//	if table.Has(groups) {
//		filters := table.ForFilters(version)
//	}
//
// Entries are shared with messages, so they are replaced, never modified.
package porttable

import (
	"maps"
	"slices"

	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// Table is a port table, or a part of one. The zero value is empty.
type Table struct {
	Hosts map[string]*routing.PortHost // by agent ID
	// Servers is nil until a master has resolved them.
	Servers *routing.Servers
	// Ports contains the entries by group and agent ID. No inner map is empty.
	Ports map[string]map[string]*routing.GroupPorts
	// Groups contains the groups of an agent's subscription whose ports have arrived.
	Groups map[string]bool
}

// Receive applies a message of the master. A whole table replaces everything except the servers, which a new master may not have
// resolved yet.
func (t *Table) Receive(msg *wire.ChangePorts) {
	if msg.First {
		*t = Table{Servers: t.Servers}
	}
	t.Apply(msg.Change)
}

// Apply changes the table.
func (t *Table) Apply(change *routing.PortChange) {
	if t.Hosts == nil {
		t.Hosts, t.Ports, t.Groups = map[string]*routing.PortHost{}, map[string]map[string]*routing.GroupPorts{}, map[string]bool{}
	}
	for _, host := range change.GetHosts() {
		t.Hosts[host.AgentId] = host
	}
	for _, id := range change.GetRemovedHosts() {
		delete(t.Hosts, id)
	}
	if change.GetServers() != nil {
		t.Servers = change.Servers
	}
	for _, group := range change.GetRemovedGroups() {
		delete(t.Groups, group)
		delete(t.Ports, group)
	}
	for _, group := range change.GetAddedGroups() {
		t.Groups[group] = true
	}
	for _, entry := range change.GetPorts() {
		t.setPorts(entry)
	}
}

func (t *Table) setPorts(entry *routing.GroupPorts) {
	byAgent := t.Ports[entry.Group]
	switch {
	case len(entry.Ports) == 0:
		if delete(byAgent, entry.AgentId); len(byAgent) == 0 {
			delete(t.Ports, entry.Group)
		}
	case byAgent == nil:
		t.Ports[entry.Group] = map[string]*routing.GroupPorts{entry.AgentId: entry}
	default:
		byAgent[entry.AgentId] = entry
	}
}

// Has reports whether the table has the ports of all groups.
func (t *Table) Has(groups []string) bool {
	return !slices.ContainsFunc(groups, func(group string) bool { return !t.Groups[group] })
}

// SortedHosts returns the hosts in the order of their agent IDs.
func (t *Table) SortedHosts() []*routing.PortHost { return byKey(t.Hosts) }

// PortsOf returns the entries of groups.
func (t *Table) PortsOf(groups []string) (entries []*routing.GroupPorts) {
	for _, group := range groups {
		entries = append(entries, byKey(t.Ports[group])...)
	}
	return entries
}

func byKey[E any](entries map[string]E) []E {
	sorted := make([]E, 0, len(entries))
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		sorted = append(sorted, entries[key])
	}
	return sorted
}
