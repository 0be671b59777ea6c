package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/wire"
)

// Advice to operators must be safe even if they follow it on all masters at once:
//   - A master suggests putting its log aside only while another master leads, which has all acknowledged changes.
//   - A missing master is to be started. It may have the only log.
//   - `masters recover` comes before a backup, because a log is more recent.
//   - No master can know that a missing one has no data, so none suggests a command that creates a cluster without it.

// rejoinAdvice returns the steps for a master whose log isn't needed, because this leader has the registry.
func rejoinAdvice(leader string) string {
	return leader + " leads and has the state. Stop the affected master, move the folder quorum out of its --work_dir, and start the master again: it copies the state"
}

// saveAdvice contains the steps for a master whose log has changes that the leader lacks.
const saveAdvice = "Stop this master, and save its state with `troupe backup FILE --work_dir=DIR`. To continue with this state, restore the file on all masters. " +
	"To continue with that of the leader, move the folder quorum out of its --work_dir, and start the master again"

const recoverCommand = "`troupe masters recover --work_dir=DIR`"

// asideReason explains why this member stands aside.
func (q *Quorum) asideReason() string {
	a := q.aside
	switch {
	case a.damage != "" && a.leader != "":
		return a.damage + ". " + rejoinAdvice(a.leader)
	case a.damage != "":
		return a.damage + ". Keep this file, and start all other masters. If none of them can lead, run " + recoverCommand +
			" on the host with the latest intact log. Only if no log is intact, restore a backup with --force"
	case a.copied && a.leader != "":
		return "its log is a copy of that of " + a.former + ", which is running. " + rejoinAdvice(a.leader)
	case a.copied:
		return "its log is a copy of that of " + a.former + ", which is running. Keep both logs, and start all other masters"
	case a.former != "":
		return "its log was written at " + a.former + ", and this address belonged to another master. Start the master at " + a.former +
			", so that this one knows that its log is not a copy. Only if that master is lost and no other can lead, run " + recoverCommand + " on the host with the latest log"
	}
	return cmp.Or(a.added, a.contradiction)
}

// otherClusterAdvice explains a hello from the leader of another cluster that lists this master.
func otherClusterAdvice(hello *wire.ConsultMember, own string) string {
	return fmt.Sprintf("this master is a member of another cluster, %s, which %s leads, but its log belongs to cluster %s. %s",
		hello.GetIdentity().GetCluster(), hello.GetAddress(), own, saveAdvice)
}

// divergedAdvice explains that a leader lacks a committed entry.
func divergedAdvice(leader string, index uint64) string {
	return fmt.Sprintf("its log has acknowledged changes from entry %d on that the leader %s lacks; other masters may run with old copies of their disks. %s", index, leader, saveAdvice)
}

// missingAdvice explains that a master without a cluster waits for these masters.
func (q *Quorum) missingAdvice(missing []string) string {
	names := strings.Join(missing, ", ")
	if slices.ContainsFunc(missing, func(address string) bool { return q.mayHaveRegistry(q.at(address)) }) {
		return "waiting for " + names + ", where the state of an existing cluster may be; start or repair the missing masters"
	}
	advice := "waiting for " + names + " to create or join a cluster; start the missing masters"
	if len(q.listed)-len(missing) > len(q.listed)/2 {
		advice += ". For a first start without them, see `troupe masters init --help`"
	}
	return advice
}

// joinAdvice explains why a master can't join the cluster of these running members yet.
func (q *Quorum) joinAdvice(members []*member) string {
	from := members[0]
	all := from.hello.Members
	missing := slices.DeleteFunc(slices.Clone(all), func(address string) bool {
		m := q.at(address)
		return m == q.self || m != nil && m.quiet < q.patience()
	})
	switch {
	case !slices.Contains(all, q.address):
		return fmt.Sprintf("%[1]s belongs to a cluster without this master; to add it, run `troupe masters add %[2]s --master=%[1]s`", from.address, q.address)
	case len(members) > len(all)/2:
		return "waiting for a leader of the cluster of " + strings.Join(addresses(members), ", ")
	case len(missing) > 0:
		return fmt.Sprintf("%s belongs to a cluster that has no leader; start or repair %s. Only if those disks are lost too, run %s on the host with the latest log",
			from.address, strings.Join(missing, ", "), recoverCommand)
	case q.waits.snapshot != nil:
		return fmt.Sprintf("%[1]s already created a cluster from the backup restored on this master, and its log may be more recent. To continue with that log, run %[2]s on its host. "+
			"To return to the backup, also restore it on %[1]s", from.address, recoverCommand)
	}
	return fmt.Sprintf("too few masters have a log to elect a leader: %s. To continue with the latest of these logs, run %s on its host",
		strings.Join(addresses(members), ", "), recoverCommand)
}
