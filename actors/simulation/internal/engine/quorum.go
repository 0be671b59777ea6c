package engine

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// quorumMember replaces the coordination service for a master: a member of the masters' built-in quorum, and a disk for
// its log.
type quorumMember struct {
	disk    *coordination.LogDisk
	speaker *coordination.Member
	// disks is the number of times that the disk was replaced.
	disks int
	// list contains the addresses of the masters that it is started with.
	list []string
	// spoiled means that a fault has changed the disk, and the member doesn't have the complete log again yet.
	spoiled bool
	// life is the current or last life of the member, and led the last one in which it was the leader.
	life, led *memberTape
}

func masterAddress(i int) string { return address(1, i, 5050) }

// masterList returns the addresses of all masters.
func (c *Cluster) masterList() (list []string) {
	for i := range c.Options.Masters {
		list = append(list, masterAddress(i))
	}
	return list
}

// addMember returns a new member, and adds its kinds to those of the master's node.
func (c *Cluster) addMember(kinds map[actors.Kind]actors.Spec) *quorumMember {
	m := &quorumMember{disk: &coordination.LogDisk{}, speaker: &coordination.Member{Quorum: quorum.Name}, list: c.masterList()}
	if entries := c.coordination.Entries(); len(entries) > 0 {
		m.restore(entries)
	}
	c.copyImage(m.disk)
	maps.Copy(kinds, m.disk.Kinds())
	maps.Copy(kinds, m.speaker.Kinds())
	kinds[readerKind] = actors.Spec{New: func(actors.Message) actors.Actor { return &reader{member: m.speaker} }}
	c.members = append(c.members, m)
	return m
}

// copyImage gives a disk without an ID that of the hosts' image. In some runs, all hosts are clones of an image in which a
// master has waited for a cluster.
func (c *Cluster) copyImage(disk *coordination.LogDisk) {
	if !c.cloned {
		return
	}
	log := cmp.Or(disk.Log(), &local.QuorumLogRead{Blank: true})
	log.Identity = &wire.QuorumIdentity{Member: new("image")}
	disk.Load(log)
}

// restore replaces the master's log with a backup.
func (m *quorumMember) restore(entries []*local.Entry) {
	sum := fnv.New64a()
	for _, entry := range entries {
		fmt.Fprintf(sum, "%q %q ", entry.Key, entry.Value)
	}
	state := &local.QuorumState{Cluster: local.RestoredPrefix + fmt.Sprintf("%x", sum.Sum(nil)), Entries: entries}
	if err := m.disk.Begin(state); err != nil {
		panic(fmt.Sprintf("cluster: %v", err)) // The entries were already encoded before.
	}
}

func (m *quorumMember) boot(n *simulation.Node) {
	config := &local.QuorumConfig{
		Self: n.Address(), LogPid: n.Spawn("quorum-log", coordination.LogDiskKind, nil).Text(),
		ObserverPid: n.Spawn(coordination.Name, coordination.Kind, nil).Text(), SnapshotBytes: 64 << 10, Members: m.list,
	}
	n.Spawn(quorum.Name, quorum.Kind, config)
	n.Spawn("reader", readerKind, nil)
}

const readerKind actors.Kind = "reader"

// reader regularly reads the registry from a member, even if its master no longer leads. Otherwise, there would be no
// reads between elections, and the checker of histories would have little to check.
type reader struct {
	member *coordination.Member
	dice   *actors.Dice
	asked  uint64
}

// readAgain is the maximum interval between two reads.
const readAgain = 5 * time.Second

// Receive implements actors.Actor.
func (r *reader) Receive(ctx actors.Context, msg actors.Message) {
	switch msg.(type) {
	case *local.Started:
		r.dice = actors.NewDice(ctx.NewID())
	case *emptypb.Empty:
		if epoch := r.member.Epoch(); epoch > 0 {
			r.asked++
			ctx.Send(actors.PID{Name: quorum.Name, Address: ctx.Self().Address}, &local.ReadEntries{Epoch: epoch, Correlation: r.asked})
		}
	default:
		return
	}
	ctx.After(time.Duration(r.dice.Intn(int(readAgain))), &emptypb.Empty{})
}

// troubleDisk makes the disk of one member stall or reject writes.
func (s *Storm) troubleDisk(stall time.Duration) {
	disk := s.cluster.members[s.dice.Intn(len(s.cluster.members))].disk
	if s.dice.Intn(3) == 0 {
		disk.Fails = 0.3
		s.During(time.Second, time.Minute, func() { disk.Fails = 0 })
		return
	}
	disk.Stalls = stall
	s.During(time.Second, time.Minute, func() { disk.Stalls = 0 })
}
