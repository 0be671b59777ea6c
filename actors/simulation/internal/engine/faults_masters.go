package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/messages/local"
)

// Outages of all masters, and what operators do about them.

// outage powers off all masters. Operators then start them in any order.
func (s *Storm) outage() {
	for i, n := range s.cluster.Masters {
		s.Hold(n)
		n.PowerOff()
		if s.cluster.members != nil {
			s.cluster.members[i].list = s.cluster.masterList()
		}
	}
	if masters := len(s.cluster.members); masters > 2 {
		switch s.dice.Intn(6) {
		case 0:
			for range s.dice.Intn(masters) {
				s.replaceDisk(s.dice.Intn(masters))
			}
		case 1:
			s.RestoreBackup()
		case 2:
			s.damageLogs()
		case 3:
			s.cloneDisk()
		case 4:
			s.exchangeAddresses()
		}
		if s.dice.Intn(2) == 0 {
			s.changeList(s.dice.Intn(masters))
		}
	}
	for _, n := range s.cluster.Masters {
		s.During(100*time.Millisecond, 30*time.Second, func() { s.Release(n) })
	}
}

// changeList starts a master with a wrong list of masters: with an additional address, without one of the others, or
// with only itself. The list is corrected later. Only a member of an existing cluster is started alone, because any
// other master would correctly create a new cluster.
func (s *Storm) changeList(i int) {
	member, all := s.cluster.members[i], s.cluster.masterList()
	other := (i + 1 + s.dice.Intn(len(all)-1)) % len(all)
	switch choice := s.dice.Intn(3); {
	case choice == 0:
		member.list = append(all, masterAddress(len(all)))
	case choice == 1 && member.disk.Log().GetIdentity().GetCluster() != "":
		member.list = []string{masterAddress(i)}
	default:
		member.list = slices.Delete(all, other, other+1)
	}
	s.During(30*time.Second, 5*time.Minute, func() {
		s.whileDown(i, func() { member.list = s.cluster.masterList() })
	})
}

// replaceDisk replaces the disk of a stopped master with an empty one. If no other master can provide a log, because
// too many disks were replaced, the former disk is restored later.
func (s *Storm) replaceDisk(i int) {
	replaced := s.cluster.members[i]
	disk, backups := replaced.disk, s.backups
	others := 0
	for _, member := range s.cluster.members {
		if member.disk != disk && !member.disk.Empty() {
			others++
		}
	}
	if disk.Empty() || others == 0 || s.anySpoiled() {
		return
	}
	former := disk.Copy()
	s.loseDisk(i)
	replaced.disks++
	disks := replaced.disks
	s.During(30*time.Second, 5*time.Minute, func() {
		// An even older disk lacks committed changes.
		if disk.Empty() && s.backups == backups && replaced.disks == disks {
			s.whileDown(i, func() { disk.Restore(former) })
		}
	})
}

// loseDisk gives a master an empty disk. Its list must be right then: alone, it would create a new cluster.
func (s *Storm) loseDisk(i int) {
	member := s.cluster.members[i]
	member.disk.Lose()
	s.cluster.copyImage(member.disk)
	member.list = s.cluster.masterList()
}

// whileDown stops a master, and calls change before it can start again.
func (s *Storm) whileDown(i int, change func()) {
	n := s.cluster.Masters[i]
	s.Hold(n)
	n.Crash()
	change()
	s.Release(n)
}

// RestoreBackup backs up the most complete log, and restores it on all masters or on all but one, whose log is removed
// later.
func (s *Storm) RestoreBackup() {
	entries := s.latest()
	if entries == nil || s.anySpoiled() {
		return
	}
	s.backups++
	for _, hooks := range s.cluster.hooks {
		if hooks.Backup != nil {
			entries = hooks.Backup(entries)
		}
	}
	without := s.dice.Intn(2 * len(s.cluster.members))
	for i, member := range s.cluster.members {
		if i != without {
			member.restore(entries)
			continue
		}
		former := member.disk.Log().GetIdentity().GetCluster()
		if former == "" {
			s.loseDisk(i) // It was still waiting for a cluster.
			continue
		}
		s.During(30*time.Second, 5*time.Minute, func() { s.removeLog(i, former) })
	}
}

// removeLog removes the log of a master on which the backup was not restored, once a majority of the masters has the
// registry.
func (s *Storm) removeLog(i int, former string) {
	disk := s.cluster.members[i].disk
	switch {
	case disk.Log().GetIdentity().GetCluster() != former:
	case s.latest() == nil:
		s.cluster.World.After(repeatAfter, func() { s.removeLog(i, former) })
	default:
		s.whileDown(i, func() { s.loseDisk(i) })
	}
}

// latest returns the registry with all acknowledged changes; nil if fewer than a majority of the disks have a complete
// log of the same cluster.
func (s *Storm) latest() []*local.Entry {
	type copies struct {
		entries    []*local.Entry
		count      int
		term, last uint64
	}
	clusters := map[string]*copies{}
	for _, member := range s.cluster.members {
		log := member.disk.Log()
		if member.disk.Blank() {
			continue
		}
		state, last, id, err := quorum.Contents(log)
		if err != nil {
			panic(fmt.Sprintf("cluster: %v", err)) // The log was written by a master.
		}
		if clusters[id] == nil {
			clusters[id] = &copies{}
		}
		found := clusters[id]
		_, term := lastEntry(log)
		if found.count++; term > found.term || term == found.term && last > found.last {
			found.entries, found.term, found.last = state.Entries, term, last
		}
		if found.count == len(s.cluster.members)/2+1 {
			return found.entries
		}
	}
	return nil
}
