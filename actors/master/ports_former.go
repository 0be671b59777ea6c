package master

import (
	"fmt"
	"hash/fnv"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/porttable"
	"github.com/troupe-project/troupe/messages/routing"
)

// Agents of version 0.2.0 poll the port table over HTTP. The response contains the table only if the agent's part has changed.

// portVersions numbers the changes of the port table. last is the number of the latest change, and hosts is the number of the latest
// change of the hosts or servers. groups has the number of the latest change for each group that has ports.
type portVersions struct {
	last, hosts uint64
	groups      map[string]uint64
}

// advance counts a change that was applied to the table.
func (v *portVersions) advance(table *porttable.Table, change *routing.PortChange, ofHosts bool) {
	if v.last++; ofHosts {
		v.hosts = v.last
	}
	if v.groups == nil {
		v.groups = map[string]uint64{}
	}
	for _, entry := range change.Ports {
		if v.groups[entry.Group] = v.last; table.Ports[entry.Group] == nil {
			delete(v.groups, entry.Group)
		}
	}
}

func (m *Master) pollPortTable(ctx actors.Context, msg *local.PollPortTable) *local.PortTablePolled {
	if a := m.agents.Get(msg.AgentId); a != nil {
		m.storeReport(a, msg.Report)
	}
	if msg.Subscription == nil {
		return &local.PortTablePolled{}
	}
	m.usePortTable(ctx)
	p, hash := &m.ports, fnv.New64a()
	fmt.Fprintln(hash, m.info.GetId(), p.polled.hosts)
	for _, group := range msg.Subscription.Groups {
		fmt.Fprintln(hash, group, p.polled.groups[group])
	}
	polled := &local.PortTablePolled{Version: hash.Sum64()}
	if polled.Version != msg.Version {
		polled.Table = p.snapshot(msg.Subscription.Groups)
	}
	return polled
}
