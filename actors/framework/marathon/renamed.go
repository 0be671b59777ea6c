package marathon

import (
	"net/netip"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// The agent of a cluster on one host is named localhost. It gets another name when the cluster is opened to other hosts,
// while its tasks keep running. Health checks, constraints and load balancers need that name, which only offers contain.

func isLocalName(host string) bool {
	ip, _ := netip.ParseAddr(host)
	return host == "localhost" || ip.IsLoopback()
}

// noteLocalAgents requests offers from agents that have a local name although the master doesn't.
func (m *Marathon) noteLocalAgents(master *mesos.MasterInfo) {
	if master.GetHostname() == "" || isLocalName(master.GetHostname()) {
		return
	}
	for _, a := range m.apps {
		for _, i := range a.instances {
			if isLocalName(i.agent.Host) {
				m.localAgents.Set(i.agent.id.GetValue(), true)
			}
		}
	}
}

// renameAgent gives the instances on such an agent the hostname in its offer.
func (m *Marathon) renameAgent(offer *mesos.Offer) {
	id := offer.GetAgentId().GetValue()
	if !m.localAgents.Has(id) {
		return
	}
	m.localAgents.Delete(id)
	for _, a := range m.apps {
		for _, i := range a.instances {
			if i.agent.id.GetValue() == id {
				i.agent.Host = offer.GetHostname()
				m.keepInstance(i)
				m.markDirty(a.id())
			}
		}
	}
}

// followAddresses updates the instances of agents whose hostname was an address that has changed. Otherwise, checks and load balancers
// would keep connecting to the former one.
func (m *Marathon) followAddresses(msg actors.Message) {
	if report, _ := msg.(*wire.VolumesSynced); len(report.GetHosts()) == 0 {
		return
	}
	hostnames := map[string]string{} // by agent ID
	for _, host := range m.volumes.Catalog().Hosts() {
		hostnames[host.AgentId] = host.Host
	}
	var moved []*instance // Instances share their agent, so all are found before one changes.
	for _, a := range m.apps {
		for _, i := range a.instances {
			if now := hostnames[i.agent.id.GetValue()]; now != "" && now != i.agent.Host && mesos.IsAddress(i.agent.Host) {
				moved = append(moved, i)
			}
		}
	}
	for _, i := range moved {
		i.agent.Host = hostnames[i.agent.id.GetValue()]
		m.keepInstance(i)
		m.markDirty(i.app.id())
	}
}

// hostName returns the name under which users see the host of an agent, given its hostname.
func (m *Marathon) hostName(hostname string) string {
	host := ordered.First(m.volumes.Catalog().Hosts(), func(host *wire.VolumeHost) bool { return host.Host == hostname })
	return routing.HostName(host.GetAttributes(), hostname)
}
