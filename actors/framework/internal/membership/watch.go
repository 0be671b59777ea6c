package membership

import (
	"maps"
	"slices"
	"time"

	"github.com/troupe-project/troupe/messages/wire"
)

// watchPause is the pause between requests while agents are watched.
const watchPause = 500 * time.Millisecond

// Watch keeps asking the master which of the agents of a service are silent. An empty list ends this.
func (l *Link) Watch(service string, agents []string) {
	if len(agents) == 0 && l.watched[service] == nil {
		return
	}
	if agents = slices.Compact(slices.Sorted(slices.Values(agents))); slices.Equal(agents, l.watched[service].GetIds()) {
		return
	}
	watched := map[string]*wire.AgentList{}
	maps.Copy(watched, l.watched)
	if delete(watched, service); len(agents) > 0 {
		watched[service] = &wire.AgentList{Ids: agents}
	}
	l.watched, l.unasked = watched, true
}

// Watched returns the sorted IDs of the services whose agents are watched.
func (l *Link) Watched() []string { return slices.Sorted(maps.Keys(l.watched)) }

// IsSilent reports whether a watched agent was silent at the master's last answer; see wire.NetworkJoined.
func (l *Link) IsSilent(service, agentID string) bool {
	return l.watched[service] != nil && slices.Contains(l.silent[service].GetIds(), agentID)
}
