package batch

import (
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/wire"
)

// An item with an image joins the network "troupe" if its agent provides that, and then reaches the apps of its group by name. Gangs
// always need the network.

// network contains the master's last response about it.
type network struct {
	// isWanted means that a job has asked for the network since the queue started, and isKnown that the master has responded.
	isWanted, isKnown bool
	agents            map[string]bool
	version           string
}

func (j *job) prefersNetwork() bool {
	return j.spec().Image != "" && j.spec().Tasks == 1 && j.spec().Group != "/"
}

func (n *network) ask(s *framework.Session) {
	if n.isWanted {
		s.JoinNetwork(&wire.JoinNetwork{AgentsVersion: n.version})
	}
}

// networkJoined records a response. If the cluster has no network, or refuses it to the queue, it lists no agents.
func (q *queue) networkJoined(msg *wire.NetworkJoined) {
	n := &q.network
	if msg.Error != "" || n.isKnown && msg.AgentsVersion == n.version {
		return
	}
	for r := range q.roles.Values() {
		r.revive = r.revive || !n.isKnown
	}
	n.isKnown, n.version, n.agents = true, msg.AgentsVersion, map[string]bool{}
	for _, id := range msg.Agents {
		n.agents[id] = true
	}
}
