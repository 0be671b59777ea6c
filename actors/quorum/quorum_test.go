package quorum_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/trouble"
)

// cluster contains only the members of a quorum, on a virtual clock.
type cluster struct {
	*simulation.World
	t       *testing.T
	nodes   []*simulation.Node
	disks   []*coordination.LogDisk
	standby []*observer
	lists   [][]string // the members with which each node starts next
}

// observer replaces a master's node: it makes the master a candidate, and records the leader.
type observer struct {
	heard  *local.LeadershipChanged
	stored []*local.EntriesStored
	read   *local.EntriesFetched
	stands *local.InstanceRegistered
	change *local.MastersChanged
	lives  int
	// epoch is the last epoch in which this master led.
	epoch uint64
	done  int // successful reads and changes
}

func (o *observer) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		o.lives++
		o.heard = nil
		address := ctx.Self().Address
		ctx.Send(actors.PID{Name: quorum.Name, Address: address}, &local.JoinElection{Master: &mesos.MasterInfo{
			Id: new(fmt.Sprint(address, "/", o.lives)), Ip: new(uint32(0)), Port: new(uint32(5050)), Pid: new("master@" + address)}})
	case *local.LeadershipChanged:
		o.heard = msg
		if msg.Leading {
			o.epoch = msg.Epoch
		}
	case *local.EntriesStored:
		o.stored = append(o.stored, msg)
		o.note(msg.Error)
	case *local.EntriesFetched:
		o.read = msg
		o.note(msg.Error)
	case *local.InstanceRegistered:
		o.stands = msg
	case *local.MastersChanged:
		o.change = msg
	case *local.ChangeEntries, *local.ReadEntries, *local.RegisterInstance, *local.ChangeMasters, *local.RestoreQuorum, *local.ReleaseFramework,
		*local.InitQuorum, *local.ProblemsFound:
		ctx.Send(actors.PID{Name: quorum.Name, Address: ctx.Self().Address}, msg)
	}
}

func (o *observer) note(failure string) {
	if failure == "" {
		o.done++
	}
}

// imaged encodes a member to an image and decodes it again after every message.
type imaged struct {
	actors.Actor
	config *local.QuorumConfig
}

func (i *imaged) Receive(ctx actors.Context, msg actors.Message) {
	i.Actor.Receive(ctx, msg)
	data, err := image.Encode(i.Actor)
	if err != nil {
		panic(err)
	}
	i.Actor = quorum.New(i.config)
	if err := image.Decode(data, i.Actor); err != nil {
		panic(err)
	}
}

func newCluster(t *testing.T, seed uint64, n int) *cluster {
	return newClusterOf(t, seed, n, func(config *local.QuorumConfig) actors.Actor { return quorum.New(config) })
}

func newClusterOf(t *testing.T, seed uint64, n int, member func(*local.QuorumConfig) actors.Actor) *cluster {
	c := &cluster{World: simulation.New(simulation.Options{Seed: seed, Encode: true, Recorders: []actors.Recorder{checks.ForQuorum()}}), t: t}
	var members []string
	for i := range n {
		members = append(members, fmt.Sprintf("10.0.0.%d:5050", i+1))
	}
	for i, address := range members {
		c.lists = append(c.lists, members)
		disk, watcher := &coordination.LogDisk{}, &observer{}
		kinds := maps.Clone(disk.Kinds())
		kinds[quorum.Kind] = actors.Spec{OnPanic: actors.EndProcess, New: func(config actors.Message) actors.Actor {
			return member(config.(*local.QuorumConfig))
		}}
		kinds["observer"] = actors.Spec{New: func(actors.Message) actors.Actor { return watcher }}
		node := c.AddNode(address, kinds)
		node.Boot(func(n *simulation.Node) {
			log := n.Spawn("quorum-log", coordination.LogDiskKind, nil)
			n.Spawn(quorum.Name, quorum.Kind, &local.QuorumConfig{
				Members: c.lists[i], Self: address, LogPid: log.Text(), ObserverPid: n.PID("observer").Text(), SnapshotBytes: 2 << 10,
				LogDirectory: "/var/lib/mesos/quorum"})
			n.Spawn("observer", "observer", nil)
		})
		c.nodes, c.disks, c.standby = append(c.nodes, node), append(c.disks, disk), append(c.standby, watcher)
	}
	return c
}

func (c *cluster) pass(d time.Duration) {
	c.t.Helper()
	if err := c.RunFor(d); err != nil {
		c.t.Fatal(err)
	}
}

// leader waits until all running members agree on a leader. It returns the leader and the elapsed time.
func (c *cluster) leader(longest time.Duration) (int, time.Duration) {
	c.t.Helper()
	for took := time.Duration(0); took <= longest; took += time.Millisecond {
		leader, agreed := -1, true
		for i, n := range c.nodes {
			heard := c.standby[i].heard
			if n.Running() && heard.GetLeading() {
				leader = i
			}
		}
		for i, n := range c.nodes {
			agreed = agreed && (!n.Running() || leader >= 0 && c.standby[i].heard.GetLeader().GetPid() == "master@"+c.nodes[leader].Address())
		}
		if leader >= 0 && agreed {
			return leader, took
		}
		c.pass(time.Millisecond)
	}
	for i := range c.nodes {
		c.t.Logf("member %d received %v", i, c.standby[i].heard)
	}
	c.t.Fatalf("no master leads after %v", longest)
	return 0, 0
}

func (c *cluster) store(leader int, key, value string) string {
	c.t.Helper()
	o := c.standby[leader]
	before := len(o.stored)
	c.Send(c.nodes[leader].PID("observer"), &local.ChangeEntries{Epoch: o.heard.GetEpoch(), Put: []*local.Entry{{Key: key, Value: []byte(value)}}})
	for range 10_000 {
		if len(o.stored) > before {
			return o.stored[before].Error
		}
		c.pass(time.Millisecond)
	}
	c.t.Fatal("a change was not answered")
	return ""
}

func (c *cluster) read(leader int) map[string]string {
	c.t.Helper()
	o := c.standby[leader]
	o.read = nil
	c.Send(c.nodes[leader].PID("observer"), &local.ReadEntries{Epoch: o.heard.GetEpoch()})
	c.pass(10 * time.Millisecond)
	if o.read.GetError() != "" {
		c.t.Fatal(o.read.GetError())
	}
	read := map[string]string{}
	for _, entry := range o.read.GetEntries() {
		read[entry.Key] = string(entry.Value)
	}
	return read
}

func TestProblemsOfFormerLeaderAreStillKnown(t *testing.T) {
	c := newCluster(t, 1, 3)
	first, _ := c.leader(2 * time.Second)
	c.nodes[first].Crash()
	second, _ := c.leader(2 * time.Second)
	c.nodes[first].Restart()
	for _, found := range [][]*trouble.Trouble{{{Kind: "disk_filling"}}, nil} {
		c.pass(time.Second)
		c.Send(c.nodes[first].PID("observer"), &local.ProblemsFound{Troubles: found})
		if c.pass(time.Second); !trouble.Same(c.standby[second].heard.Troubles, found) {
			t.Errorf("the leader knows %v, want %v", c.standby[second].heard.Troubles, found)
		}
	}
}

// The basic case for all other tests: the leader stores an entry and dies, and the next leader has the entry.
func TestLeaderCrash(t *testing.T) {
	for seed := range uint64(30) {
		c := newCluster(t, seed, 3)
		first, took := c.leader(2 * time.Second)
		t.Logf("seed %d: the first leader is %d, after %v", seed, first, took)
		if failure := c.store(first, "agent/1", "there"); failure != "" {
			t.Fatal(failure)
		}
		epoch := c.standby[first].heard.GetEpoch()
		c.nodes[first].Crash()
		second, took := c.leader(500 * time.Millisecond)
		t.Logf("seed %d: the next one is %d, after %v", seed, second, took)
		if got := c.read(second)["agent/1"]; got != "there" {
			t.Errorf("the next leader has %q", got)
		}
		if next := c.standby[second].heard.GetEpoch(); next <= epoch {
			t.Errorf("epoch %d follows epoch %d", next, epoch)
		}
		c.nodes[first].Restart()
		c.pass(2 * time.Second)
		if again, _ := c.leader(0); again != second {
			t.Errorf("%d leads although %d works", again, second)
		}
	}
}

// Images include the library's state: a member that was restored from an image behaves like the original.
func TestRestoreFromImages(t *testing.T) {
	course := func(member func(*local.QuorumConfig) actors.Actor) string {
		c := newClusterOf(t, 1, 3, member)
		first, took := c.leader(2 * time.Second)
		story := fmt.Sprint(first, took, c.store(first, "a", "1"))
		c.nodes[first].Crash()
		second, took := c.leader(time.Second)
		story += fmt.Sprint(second, took, c.store(second, "b", "2"), c.read(second))
		c.nodes[first].Restart()
		c.pass(time.Second)
		return story + fmt.Sprint(c.Events(), c.standby[first].heard.GetEpoch())
	}
	plain := course(func(config *local.QuorumConfig) actors.Actor { return quorum.New(config) })
	through := course(func(config *local.QuorumConfig) actors.Actor { return &imaged{quorum.New(config), config} })
	if plain != through {
		t.Errorf("without images: %s\nthrough images: %s", plain, through)
	}
}

// A leader that runs but can't be reached is detected after a second, and another one leads within two seconds.
func TestPartitionedLeader(t *testing.T) {
	for seed := range uint64(10) {
		c := newCluster(t, seed, 3)
		first, _ := c.leader(2 * time.Second)
		for _, link := range c.nodes[first].Links() {
			link.Part()
		}
		for took := time.Duration(0); ; took += 10 * time.Millisecond {
			if next := (first + 1) % 3; c.standby[next].heard.GetLeading() || c.standby[(first+2)%3].heard.GetLeading() {
				break
			}
			if took > 2*time.Second {
				t.Fatalf("seed %d: no other master leads after %v", seed, took)
			}
			c.pass(10 * time.Millisecond)
		}
		c.pass(2 * time.Second)
		if c.standby[first].heard.GetLeading() {
			t.Errorf("seed %d: the disconnected master still considers itself the leader", seed)
		}
	}
}
