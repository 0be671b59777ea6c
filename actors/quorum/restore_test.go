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
