package hosts

import (
	"cmp"
	"net"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cmd/internal/hostrecord"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/hostnames"
	"github.com/troupe-project/troupe/messages/local"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// hostList assigns agents and masters to the hosts whose records contain them.
type hostList struct {
	hosts     []*host
	authority string
	records   []*local.JoinedHost
	known     destinations
	// otherNames is set only if the leader has no records.
	otherNames hostnames.Table
}

// absentAgent is unreachable or recovering.
type absentAgent struct {
	ID, Hostname string
	isRecovering bool
}

func (l *hostList) addAgent(agent *masterv1.Response_GetAgents_Agent) {
	id := agent.GetAgentInfo().GetId().GetValue()
	if h := l.hostOf(hostrecord.OfAgent(l.records, id), withoutPort(actors.AddressOf(agent.GetPid())), agent.GetAgentInfo().GetHostname()); h.agent == nil {
		h.agentID, h.agent = id, agent
	}
}

func (l *hostList) addAbsentAgent(agent absentAgent) {
	record := hostrecord.OfAgent(l.records, agent.ID)
	if slices.ContainsFunc(l.hosts, func(h *host) bool { return h.agentID == agent.ID || record == nil && h.hasName(agent.Hostname) }) {
		return
	}
	if record != nil && len(record.Services.GetAddresses()) == 0 && slices.ContainsFunc(l.hosts, func(h *host) bool { return h.agent != nil && h.address == record.Address }) {
		return // A running host has taken its address, and no master is left to remove.
	}
	if h := l.hostOf(record, "", agent.Hostname); h.agentID == "" || h.agent == nil && record != nil && h.record == record {
		h.agentID, h.isRecovering = agent.ID, agent.isRecovering
	}
}

func (l *hostList) addMaster(member *local.QuorumMember) {
	ip := withoutPort(member.Address)
	l.hostOf(hostrecord.OfService(l.records, member.Address), ip, ip).master = member
}

// hostOf returns the host of a node, and adds it if necessary. The record and the address can be unknown.
func (l *hostList) hostOf(record *local.JoinedHost, address, hostname string) *host {
	h := &host{record: record, address: cmp.Or(address, record.GetAddress()), name: record.Label(), authority: l.authority}
	if record == nil {
		l.guess(h, hostname)
	}
	if listed := ordered.First(l.hosts, func(other *host) bool { return other.isServer(record, h.address) }); listed != nil {
		return listed
	}
	if !slices.ContainsFunc(l.hosts, func(other *host) bool { return other.address == h.address }) {
		h.destination = l.known[h.address].Destination
	}
	l.hosts = append(l.hosts, h)
	return h
}

// isServer reports whether a node with a record, which can be nil, runs on this host. Records with the same address and hostname are
// installations on one server, which the masters revoke together.
func (h *host) isServer(record *local.JoinedHost, address string) bool {
	return h.address == address && (record == nil || h.record == nil || record.Name == h.record.Name || record.Hostname == h.record.Hostname)
}

// guess describes the host of a node that no record contains: the leader hasn't seen the node's certificate, or the host has never joined.
func (l *hostList) guess(h *host, hostname string) {
	for address, saved := range l.known {
		if h.address == "" && saved.Name == hostname {
			h.address = address
		}
	}
	h.address = cmp.Or(h.address, hostname)
	h.record = hostrecord.JoinedFrom(l.records, h.address)
	others := where(l.otherNames.Others(h.address), func(name string) bool { return net.ParseIP(name) == nil })
	h.name = cmp.Or(h.record.Label(), l.known[h.address].Name, cmp.Or(others...), hostname)
}
