package master

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

// A framework learns of a lost agent only when it becomes unreachable, which takes over a minute. Connections and the probes of routers show
// the loss within seconds. That is too uncertain to replace tasks, but enough to choose between two tasks that both claim a name.

// returnTime is how long a running agent may take to register with a new leader.
const returnTime = 10 * time.Second

// silentAgents returns the silent agents of each list.
func (m *Master) silentAgents(now time.Time, watched map[string]*wire.AgentList) map[string]*wire.AgentList {
	silent := make(map[string]*wire.AgentList, len(watched))
	for key, list := range watched { // any order: the result is a map
		silent[key] = &wire.AgentList{}
		for _, id := range list.GetIds() {
			if a := m.agents.Get(id); a != nil && !a.connected || a == nil && now.Sub(m.startTime).Abs() > returnTime || m.isCutOff(id, list.Ids) {
				silent[key].Ids = append(silent[key].Ids, id)
			}
		}
	}
	return silent
}

// isCutOff reports whether an agent's host fails the probes of most of its connected peers.
func (m *Master) isCutOff(id string, peers []string) bool {
	var asked, failed int
	for _, peer := range peers {
		a, r := m.agents.Get(peer), m.network.routers.Get(peer)
		if peer == id || a == nil || !a.connected || r == nil {
			continue
		}
		if asked++; slices.ContainsFunc(r.report.GetFailedProbes(), func(p *routing.FailedProbe) bool { return p.AgentId == id && !p.OnlyLarge }) {
			failed++
		}
	}
	return 2*failed > asked
}
