package porttable

import (
	"net/netip"
	"slices"

	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file converts between the messages and the types of an agent's guard.

// ReportOf returns the messages for the report of a guard. The subscription is nil if the guard needs no table.
func ReportOf(report routing.PortReport) (*routing.HostReport, *routing.PortSubscription) {
	host := &routing.HostReport{Addresses: IPv4(report.Addresses), HasFirewall: report.HasFirewall, Machine: report.Machine, ClosesPrivatePorts: report.ClosesPrivatePorts}
	var closed resources.Ranges
	for _, bounds := range report.ClosedPorts {
		closed = append(closed, resources.Range{Begin: uint64(bounds[0]), End: uint64(bounds[1])})
	}
	if closed != nil {
		host.ClosedRanges = closed.Proto()
	}
	for _, port := range []uint32{80, 443} {
		if closed.Has(uint64(port)) {
			host.ClosedWebPorts = append(host.ClosedWebPorts, port)
		}
	}
	if !report.NeedsTable {
		return host, nil
	}
	if len(report.Groups) == 0 {
		return host, &routing.PortSubscription{}
	}
	groups := append([]string{routing.AllGroups}, report.Groups...)
	slices.Sort(groups)
	return host, &routing.PortSubscription{Groups: slices.Compact(groups)}
}

// ForFilters returns a copy of an agent's table for its guard.
func (t *Table) ForFilters(version uint64) *routing.PortTable {
	table := &routing.PortTable{Version: version, Servers: Parse(t.Servers.GetAddresses()), Open: map[string][]routing.OpenPort{}}
	for _, host := range byKey(t.Hosts) {
		agent := routing.PortAgent{ID: host.AgentId, Addresses: Parse(host.Addresses), Unreported: host.Unreported, Away: host.Away}
		for bounds := host.Ranges; len(bounds) >= 2; bounds = bounds[2:] {
			agent.Ranges = append(agent.Ranges, [2]uint16{uint16(bounds[0]), uint16(bounds[1])})
		}
		table.Agents = append(table.Agents, agent)
	}
	for group := range t.Groups {
		var open []routing.OpenPort
		for _, entry := range byKey(t.Ports[group]) {
			for _, port := range entry.Ports {
				open = append(open, routing.OpenPort{AgentID: entry.AgentId, Port: uint16(port)})
			}
		}
		table.Open[group] = open
	}
	return table
}

// IPv4 returns the IPv4 addresses of a list in the format of the table: sorted, and without duplicates.
func IPv4(addresses []netip.Addr) (texts []string) {
	for _, address := range addresses {
		if address.Unmap().Is4() {
			texts = append(texts, address.Unmap().String())
		}
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

// Parse returns the valid addresses of a list.
func Parse(texts []string) (addresses []netip.Addr) {
	for _, text := range texts {
		if address, err := netip.ParseAddr(text); err == nil {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
