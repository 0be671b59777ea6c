// Package hostrecord finds the record of the host that runs an agent, a master or a scheduler.
//
//	name := hostrecord.OfService(records, "10.0.0.2:5050").Label()
//
// The leading master stores each of these nodes in the record of its certificate. All functions return nil if no record matches.
package hostrecord

import (
	"cmp"
	"net"
	"slices"

	"github.com/troupe-project/troupe/messages/local"
)

// OfAgent returns the record of the agent with an ID.
func OfAgent(records []*local.JoinedHost, id string) *local.JoinedHost {
	return latest(records, func(record *local.JoinedHost) bool { return id != "" && record.Agent.GetId() == id })
}

// OfService returns the record of the master or scheduler at host:port.
func OfService(records []*local.JoinedHost, address string) *local.JoinedHost {
	return latest(records, func(record *local.JoinedHost) bool { return slices.Contains(record.Services.GetAddresses(), address) })
}

// OfHostname returns the record of the nodes that report a hostname. Balancers and DNS servers report the record's own name.
func OfHostname(records []*local.JoinedHost, hostname string) *local.JoinedHost {
	if hostname == "" {
		return nil
	}
	return cmp.Or(latest(records, func(record *local.JoinedHost) bool {
		return record.Label() == hostname || record.Agent.GetHostname() == hostname || slices.ContainsFunc(record.Services.GetAddresses(), func(address string) bool {
			host, _, _ := net.SplitHostPort(address)
			return host == hostname
		})
	}), JoinedFrom(records, hostname))
}

// JoinedFrom returns the record that has last joined from an IP address. That is only a guess for a node whose certificate no leader has
// seen, such as one that has been down since version 0.3.0.
func JoinedFrom(records []*local.JoinedHost, ip string) *local.JoinedHost {
	return latest(records, func(record *local.JoinedHost) bool { return record.Address == ip })
}

// latest ignores clients, which have no address.
func latest(records []*local.JoinedHost, matches func(*local.JoinedHost) bool) (last *local.JoinedHost) {
	for _, record := range records {
		if record.Address != "" && record.Joined >= last.GetJoined() && matches(record) {
			last = record
		}
	}
	return last
}
