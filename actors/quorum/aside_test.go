package quorum_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// stoppedCluster returns three stopped masters that have stored the key a.
func stoppedCluster(t *testing.T, seed uint64) *cluster {
	c := newCluster(t, seed, 3)
	leader, _ := c.leader(3 * time.Second)
	c.mustStore(leader, "a")
	c.pass(time.Second)
	for _, n := range c.nodes {
		n.PowerOff()
	}
	return c
}

func (c *cluster) mustStore(leader int, keys ...string) {
	c.t.Helper()
	for _, key := range keys {
		if failure := c.store(leader, key, "kept"); failure != "" {
			c.t.Fatalf("seed %d: %s", c.Seed(), failure)
		}
	}
}

// start starts masters, and gives them time to find each other.
func (c *cluster) start(masters ...int) {
	c.t.Helper()
	for _, i := range masters {
		c.nodes[i].Restart()
	}
	c.pass(8 * time.Second)
}

// expectAdvice checks the reason why a master doesn't participate. It contains want, and none of the unwanted texts.
func (c *cluster) expectAdvice(master int, want string, unwanted ...string) {
	c.t.Helper()
	heard := c.standby[master].heard
	advice := cmp.Or(heard.GetProblem(), heard.GetWaiting())
	if !strings.Contains(advice, want) || slices.ContainsFunc(unwanted, func(text string) bool { return strings.Contains(advice, text) }) {
		c.t.Fatalf("seed %d: master %d reports %q, want %q without %q", c.Seed(), master, advice, want, unwanted)
	}
}

// expectKept checks that all running masters follow one leader, which has these keys.
func (c *cluster) expectKept(keys ...string) (leader int) {
	c.t.Helper()
	leader, _ = c.leader(5 * time.Second)
	read := c.read(leader)
	for _, key := range keys {
		if read[key] != "kept" {
			c.t.Fatalf("seed %d: %s is missing in %v", c.Seed(), key, read)
		}
	}
	return leader
}

const moveAway = "move the folder"

// Hosts return with each other's addresses. The cluster continues, and still tolerates the loss of any master, or of its
// disk.
func TestExchangedAddresses(t *testing.T) {
	for seed, order := range [][]int{{1, 2, 0}, {2, 0, 1}, {1, 0, 2}, {0, 2, 1}, {2, 1, 0}} {
		c := stoppedCluster(t, uint64(seed))
		disks := []*coordination.LogDisk{c.disks[0].Copy(), c.disks[1].Copy(), c.disks[2].Copy()}
		for i, from := range order {
			c.disks[i].Restore(disks[from])
		}
		c.start(0, 1, 2)
		for i, n := range c.nodes {
			n.Crash()
			c.mustStore(c.expectKept("a"), fmt.Sprint(i))
			if seed%2 == 0 {
				c.disks[i].Lose()
			}
			c.start(i)
		}
		if members := c.shown(c.expectKept("a", "0", "1", "2")); !slices.Equal(members, []string{"1", "2", "3"}) {
			t.Errorf("order %v: the masters are %v", order, members)
		}
	}
}

// A master with a copy of another one's log or with a damaged log advises removing it only while another master leads.
// Until then, it leaves the log unchanged.
func TestLogIsRemovedOnlyWithLeader(t *testing.T) {
	for name, spoil := range map[string]func(c *cluster){
		"is a copy":  func(c *cluster) { c.disks[0].Restore(c.disks[1]) },
		"is damaged": func(c *cluster) { c.disks[0].Damage(c.Dice("damage")) },
	} {
		for seed := range uint64(3) {
			c := stoppedCluster(t, seed)
			spoil(c)
			before := c.disks[0].Copy()
			c.start(0, 1)
			c.expectAdvice(0, name, moveAway)
			c.start(2)
			c.expectAdvice(0, moveAway)
			c.nodes[2].Crash()
			c.pass(8 * time.Second)
			c.expectAdvice(0, name, moveAway)
			if !proto.Equal(c.disks[0].Log(), before.Log()) {
				t.Fatalf("seed %d: the log that %s was changed", seed, name)
			}
			c.nodes[0].Crash()
			c.disks[0].Lose()
			c.start(0, 2)
			c.expectKept("a")
		}
	}
}

// New disks never advise creating a cluster without a master that is off. They refuse to if they know that it has a log,
// even a damaged one.
func TestAdviceOfNewDisks(t *testing.T) {
	for seed := range uint64(2) {
		c := stoppedCluster(t, seed)
		c.disks[0].Lose()
		c.disks[1].Lose()
		c.start(0)
		c.expectAdvice(0, "start the missing masters", "init")
		if seed == 0 {
			c.start(2)
			c.expectAdvice(0, "start or repair 10.0.0.2:5050. Only if")
			c.start(1)
			c.expectAdvice(0, "masters recover", "backup", "init")
		} else {
			c.start(1)
			c.expectAdvice(0, "start the missing masters", "--without")
			c.disks[2].Damage(c.Dice("damage"))
			c.start(2)
		}
		c.nodes[2].Crash()
		c.pass(2 * time.Second)
		c.expectAdvice(0, "the state of an existing cluster", "init")
		c.Send(c.nodes[0].PID("observer"), &local.InitQuorum{Without: []string{c.nodes[2].Address()}})
		c.pass(3 * time.Second)
		if refusal := c.standby[0].change.GetRefusal(); !strings.Contains(refusal, "may have the state") || !c.disks[0].Empty() {
			t.Errorf("seed %d: the refusal is %q", seed, refusal)
		}
	}
}

// Two masters are rolled back and elect a leader. The third one has the only copy of later changes, and keeps it.
func TestRolledBackMajority(t *testing.T) {
	for seed := range uint64(10) {
		c := stoppedCluster(t, seed)
		old := []*coordination.LogDisk{c.disks[0].Copy(), c.disks[1].Copy()}
		c.start(0, 1, 2)
		c.mustStore(c.expectKept("a"), "b", "c", "d", "e")
		for _, n := range c.nodes {
			n.PowerOff()
		}
		c.disks[0].Restore(old[0])
		c.disks[1].Restore(old[1])
		before := c.disks[2].Copy()
		c.start(0, 1)
		for range seed % 3 { // The first term after the rollback has the same number as the lost one.
			c.start(c.expectKept("a"))
		}
		c.start(2)
		c.expectAdvice(2, "troupe backup")
		if !slices.EqualFunc(c.disks[2].Log().Entries, before.Log().Entries, func(a, b *wire.LogEntry) bool { return proto.Equal(a, b) }) {
			t.Fatalf("seed %d: the only complete log was changed", seed)
		}
	}
}

// A master that leads a cluster of its own stops when it is added to another one, and keeps its log. It continues if it is
// removed again, and joins if its log is moved away.
func TestAddedMasterStopsLeading(t *testing.T) {
	c := newCluster(t, 1, 2)
	for i, n := range c.nodes {
		n.Crash()
		c.lists[i] = []string{n.Address()}
	}
	c.start(0, 1)
	c.mustStore(0, "a")
	change := func(change *local.ChangeMasters, wait time.Duration, leads bool) {
		t.Helper()
		c.change(change)
		c.pass(wait)
		if heard := c.standby[1].heard; heard.GetLeading() != leads {
			t.Fatalf("after %v, the second master reports %v", change, heard)
		}
	}
	change(&local.ChangeMasters{Add: c.nodes[1].Address()}, 2*time.Second, false)
	c.expectAdvice(1, "troupe backup")
	change(&local.ChangeMasters{Remove: c.nodes[1].Address()}, 35*time.Second, true)
	change(&local.ChangeMasters{Add: c.nodes[1].Address()}, time.Minute, false)
	c.nodes[1].Crash()
	c.disks[1].Lose()
	c.join(1, 0)
	c.expectKept("a")
}

// A host from the same image as the founder is added later. It joins as a new member, not as the founder.
func TestCloneOfFounderJoins(t *testing.T) {
	c := newCluster(t, 1, 2)
	c.begin(1)
	c.nodes[0].Crash()
	c.disks[0].Load(waitedImage())
	c.disks[1].Load(waitedImage())
	c.start(0)
	c.mustStore(0, "a")
	c.join(1, 0)
	c.pass(2 * time.Second)
	c.expectAdvice(1, "masters add")
	c.change(&local.ChangeMasters{Add: c.nodes[1].Address()})
	c.pass(3 * time.Second)
	if leader := c.expectKept("a"); c.standby[leader].heard.GetPresent() != 2 {
		t.Errorf("the leader reports %v", c.standby[leader].heard)
	}
}

// The master that should take over freezes. The leader keeps its epoch, and stores a change within a second.
func TestFailedHandover(t *testing.T) {
	for seed := range uint64(5) {
		c := newCluster(t, seed, 3)
		leader, _ := c.leader(3 * time.Second)
		c.pass(time.Second)
		c.nodes[slices.IndexFunc([]int{0, 1}, func(i int) bool { return i != leader })].Freeze()
		c.Send(c.nodes[leader].PID("observer"), &local.ChangeMasters{Remove: c.nodes[leader].Address()})
		c.pass(time.Millisecond)
		start := c.Elapsed()
		c.mustStore(leader, "a", "b")
		if took := c.Elapsed() - start; took < 300*time.Millisecond || took > 700*time.Millisecond {
			t.Errorf("seed %d: changes during a handover took %v", seed, took)
		}
	}
}

// A forced restore replaces logs that are damaged. Without force, it is refused.
func TestRestoreReplacesDamagedLogs(t *testing.T) {
	c := stoppedCluster(t, 1)
	for _, disk := range c.disks {
		disk.Damage(c.Dice("damage"))
	}
	c.start(0, 1, 2)
	backup := &local.QuorumState{Cluster: local.RestoredPrefix + "1", Entries: []*local.Entry{{Key: "b", Value: []byte("kept")}}}
	for _, force := range []bool{false, true} {
		for i, n := range c.nodes {
			c.Send(n.PID("observer"), &local.RestoreQuorum{State: backup, Force: force})
			c.pass(100 * time.Millisecond)
			if answer := c.standby[i].change; answer.Again || (answer.Refusal == "") != force {
				t.Fatalf("force %v: %v", force, answer)
			}
		}
	}
	c.expectKept("b")
}
