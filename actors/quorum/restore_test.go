package quorum_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/local"
)

// An operator restores the same backup repeatedly while the masters run. Each time, a new cluster begins with all of
// them. Messages from before the last restore are ignored.
func TestSameBackupIsRestoredAgain(t *testing.T) {
	for seed := range uint64(20) {
		c := newCluster(t, seed, 3)
		leader, _ := c.leader(3 * time.Second)
		backup := &local.QuorumState{Entries: []*local.Entry{{Key: "a", Value: []byte("kept")}}}
		for round := range 4 {
			backup.Cluster = local.RestoredPrefix + "backup"
			if seed%2 == 0 { // as the command does
				backup.Cluster += fmt.Sprint("-", round)
			}
			if failure := c.store(leader, "a", "changed"); failure != "" {
				t.Fatal(failure)
			}
			for _, n := range c.nodes {
				c.Send(n.PID("observer"), &local.RestoreQuorum{State: backup, Force: true})
				c.pass(100 * time.Millisecond)
			}
			c.pass(3 * time.Second)
			leader, _ = c.leader(5 * time.Second)
			if got := c.read(leader)["a"]; got != "kept" {
				t.Fatalf("seed %d: the masters have %q", seed, got)
			}
		}
	}
}

// Masters that joined one by one list only the earlier ones. A backup that was restored while they were stopped begins one cluster.
func TestRestoreWithDifferentLists(t *testing.T) {
	for seed, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 2, 0}, {2, 0, 1}} {
		c := newCluster(t, uint64(seed), 3)
		c.leader(3 * time.Second)
		backup := &local.QuorumState{Cluster: local.RestoredPrefix + "backup", Entries: []*local.Entry{{Key: "a", Value: []byte("kept")}}}
		for _, n := range c.nodes {
			n.Crash()
		}
		for i, n := range c.nodes {
			n.Restart()
			c.pass(100 * time.Millisecond)
			c.Send(n.PID("observer"), &local.RestoreQuorum{State: backup, Force: true})
			c.pass(100 * time.Millisecond)
			n.Crash()
			c.lists[i] = c.lists[i][:i+1]
		}
		c.start(order...)
		if members := c.shown(c.expectKept("a")); len(members) != 3 {
			t.Errorf("order %v: the members are %v", order, members)
		}
	}
}
