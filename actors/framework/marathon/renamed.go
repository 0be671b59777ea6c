package marathon

import (
	"net/netip"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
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
