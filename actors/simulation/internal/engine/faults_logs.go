package engine

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/messages/local"
)

// Faults of the masters' logs. Each begins only while all logs are complete, so that the cluster must not lose anything.

// troubleLog damages or rolls back the log of one master, or repeats a command, while the others keep running.
func (s *Storm) troubleLog(i int) {
	switch s.dice.Intn(3) {
	case 0:
		if s.logsComplete() {
			s.whileDown(i, func() { s.spoil(i, func(disk *coordination.LogDisk) { disk.Damage(s.dice) }) })
		}
	case 1:
		s.rollBack(i)
	default:
		s.repeatCommands(i)
	}
}

// damageLogs damages the logs of any number of stopped masters.
func (s *Storm) damageLogs() {
	if !s.logsComplete() {
		return
	}
	for _, i := range s.shuffledMasters()[s.dice.Intn(len(s.cluster.members)):] {
		s.spoil(i, func(disk *coordination.LogDisk) { disk.Damage(s.dice) })
	}
}

// cloneDisk gives a stopped master a copy of another one's disk. With more than three masters, the others could lead
// without both, and the copy would replace an original that is down. The original must be at the address in its log, or
// nothing would tell it from the copy.
func (s *Storm) cloneDisk() {
	if order := s.shuffledMasters(); len(order) == 3 && s.logsComplete() && s.isAtRecordedAddress(order[1]) {
		s.spoil(order[0], func(disk *coordination.LogDisk) { disk.Restore(s.cluster.members[order[1]].disk) })
	}
}

func (s *Storm) isAtRecordedAddress(i int) bool {
	log := s.cluster.members[i].disk.Log()
	state, _, _, _ := quorum.Contents(log)
	return slices.ContainsFunc(state.GetRecords(), func(r *local.MemberRecord) bool {
		return r.Address == masterAddress(i) && r.Node == log.GetIdentity().GetNode()
	})
}

// exchangeAddresses makes the stopped masters return with each other's addresses.
func (s *Storm) exchangeAddresses() {
	if !s.logsComplete() {
		return
	}
	var disks []*coordination.LogDisk
	for _, i := range s.shuffledMasters() {
		disks = append(disks, s.cluster.members[i].disk.Copy())
	}
	for i, member := range s.cluster.members {
		member.disk.Restore(disks[i])
	}
}

// rollBack takes a snapshot of a master's disk, and later returns to it. It requires that all other masters have what
// the disk loses, because a master can't detect an old copy before it hears from a leader.
func (s *Storm) rollBack(i int) {
	members := s.cluster.members
	snapshot := members[i].disk.Copy()
	s.During(time.Second, 2*time.Minute, func() {
		log := members[i].disk.Log()
		index, term := lastEntry(log)
		differs := func(other *quorumMember) bool {
			itsIndex, itsTerm := lastEntry(other.disk.Log())
			return itsIndex != index || itsTerm != term || other.disk.Log().GetTerm() != term
		}
		if !s.Over && s.logsComplete() && isSameMember(log, snapshot.Log()) && !slices.ContainsFunc(members, differs) {
			s.whileDown(i, func() { s.spoil(i, func(disk *coordination.LogDisk) { disk.Restore(snapshot) }) })
		}
	})
}

// repeatCommands repeats the commands that have created the cluster, twice each. A forced restore makes the master join
// again, or wait if its cluster didn't begin with a backup.
func (s *Storm) repeatCommands(i int) {
	n := s.cluster.Masters[i]
	if !s.logsComplete() || !n.Running() || n.Frozen() || len(s.cluster.members[i].list) == 1 {
		return // A master that lists only itself would correctly create a new cluster.
	}
	state, _, _, _ := quorum.Contents(s.cluster.members[i].disk.Log())
	restore := &local.RestoreQuorum{State: &local.QuorumState{Cluster: state.GetCluster(), Entries: state.GetEntries()}, Force: s.dice.Intn(2) == 0}
	if restore.Force {
		s.spoil(i, func(*coordination.LogDisk) {})
	}
	for range 2 {
		s.cluster.World.Send(n.PID(quorum.Name), restore)
		s.cluster.World.Send(n.PID(quorum.Name), &local.ChangeMasters{Add: n.Address()})
	}
}

// followAdviceAfter is the interval at which an operator looks at a master with a spoiled log.
const followAdviceAfter = 20 * time.Second

// spoil changes the disk of a master. An operator removes the log whenever the master advises it. If the disk is still
// of no use after some time, its former content is repaired.
func (s *Storm) spoil(i int, change func(*coordination.LogDisk)) {
	member := s.cluster.members[i]
	disk, former := member.disk, member.disk.Copy()
	change(disk)
	member.spoiled = true
	mended := false
	var look func()
	look = func() {
		index, _ := lastEntry(disk.Log())
		formerIndex, _ := lastEntry(former.Log())
		switch {
		case s.cluster.Masters[i].Running() && strings.Contains(member.life.advice, "leads and has the state"):
			s.whileDown(i, func() { s.loseDisk(i) })
		case !disk.Damaged() && !disk.Blank() && isSameNode(disk.Log(), former.Log()) && index >= formerIndex && member.life.takesPart():
			mended, member.spoiled = true, false
			return
		}
		s.cluster.World.After(followAdviceAfter, look)
	}
	s.cluster.World.After(s.Between(time.Second, followAdviceAfter), look)
	s.During(30*time.Second, 5*time.Minute, func() {
		if !mended && (disk.Damaged() || disk.Empty() || !isSameNode(disk.Log(), former.Log())) {
			s.whileDown(i, func() {
				s.returnToOriginal(disk)
				disk.Restore(former)
			})
		}
	})
}

// returnToOriginal saves a disk that is about to be overwritten, if it is a copy that has replaced its original. This happens
// if the original is silent for some time, and the copy then has acknowledged changes that the original lacks.
func (s *Storm) returnToOriginal(disk *coordination.LogDisk) {
	if disk.Damaged() {
		return
	}
	index, term := lastEntry(disk.Log())
	for i, other := range s.cluster.members {
		itsIndex, itsTerm := lastEntry(other.disk.Log())
		if isSameMember(disk.Log(), other.disk.Log()) && cmp.Or(cmp.Compare(term, itsTerm), cmp.Compare(index, itsIndex)) > 0 {
			copied := disk.Copy()
			s.whileDown(i, func() { other.disk.Restore(copied) })
		}
	}
}

func (s *Storm) anySpoiled() bool {
	return slices.ContainsFunc(s.cluster.members, func(m *quorumMember) bool { return m.spoiled })
}

// logsComplete reports whether all masters have a complete log of the same cluster.
func (s *Storm) logsComplete() bool {
	cluster := s.cluster.members[0].disk.Log().GetIdentity().GetCluster()
	return cluster != "" && !slices.ContainsFunc(s.cluster.members, func(m *quorumMember) bool {
		index, _ := lastEntry(m.disk.Log())
		return m.spoiled || m.disk.Blank() || index < 2 || m.disk.Log().GetIdentity().GetCluster() != cluster
	})
}

func (s *Storm) shuffledMasters() []int {
	order := make([]int, len(s.cluster.members))
	for i := range order {
		order[i] = i
	}
	s.dice.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	return order
}

// isSameNode reports whether two logs belong to the same member of a cluster, and isSameMember whether they are also
// from the same disk.
func isSameNode(a, b *local.QuorumLogRead) bool {
	return a.GetIdentity().GetCluster() == b.GetIdentity().GetCluster() && a.GetIdentity().GetNode() == b.GetIdentity().GetNode()
}

func isSameMember(a, b *local.QuorumLogRead) bool {
	return isSameNode(a, b) && a.GetIdentity().GetMember() == b.GetIdentity().GetMember()
}

// lastEntry returns the index and the term of the last entry in a log.
func lastEntry(log *local.QuorumLogRead) (index, term uint64) {
	if n := len(log.GetEntries()); n > 0 {
		return log.Entries[n-1].GetIndex(), log.Entries[n-1].GetTerm()
	}
	return log.GetSnapshot().GetMetadata().GetIndex(), log.GetSnapshot().GetMetadata().GetTerm()
}
