package quorum

import (
	"slices"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// A master starts with a list that lacks a member. Before it has read its log, another member reports the address of
// the missing one. Each member still has an address of its own, because a leader writes these addresses to the log.
func TestAddressesStayUnique(t *testing.T) {
	all := []string{"10.0.0.1:5050", "10.0.0.2:5050", "10.0.0.3:5050"}
	for _, owner := range []string{all[0], all[2]} { // of the log that this master reads
		q := New(&local.QuorumConfig{Members: all[1:], Self: all[2], LogPid: "log@" + all[2], ObserverPid: "observer@" + all[2]})
		moved := q.at(all[1])
		q.move(moved, all[0])
		q.identity = &wire.QuorumIdentity{Node: new(idOf(owner))}
		q.arrange(all, nil)
		if !slices.Equal(q.members(), all) || moved.address != all[0] || q.self.address != all[2] {
			t.Errorf("with the log of %s: the members are %v, the moved one is at %s, and this one at %s", owner, q.members(), moved.address, q.self.address)
		}
	}
}
