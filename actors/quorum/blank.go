package quorum

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// A member is blank while its log may lack votes or committed entries that it acknowledged earlier. This is the case
// with a new disk or an old copy of the log. The other members and the library rely on these acknowledgments. Therefore
// a blank member
//   - doesn't vote and isn't a candidate,
//   - doesn't count as a follower of a leader, and
//   - accepts entries only from a leader that more than half of all members still follow, not counting the blank one. A
//     former leader may not know yet that it has a successor, which this member helped to elect.
//
// A member is no longer blank once it has all entries that such a leader reported as committed, and the log contains
// the ID of its disk.
//
// In a cluster of two members, all acknowledged changes and all votes that elected a leader are on both disks.
// Therefore a blank member votes for the other member and follows it.

// addBlankFields adds the fields for blank members to a message.
func (q *Quorum) addBlankFields(to *member, message *wire.ConsultMember) {
	switch {
	case q.blank:
		message.Blank, message.Life = new(true), new(q.life)
	case to.vouched != "" && to.vouchedIn == message.GetTerm():
		message.Life = new(to.vouched)
		if message.GetKind() == wire.ConsultMember_HEARTBEAT {
			message.Committed = new(q.raft.BasicStatus().GetCommit())
		}
	}
}

// canReplicateTo reports whether this leader may send its log to a blank member. If this isn't known yet, it requests
// confirmation from the other members.
func (q *Quorum) canReplicateTo(ctx actors.Context, from *member, life string) bool {
	if !q.isLeader() {
		return false
	}
	if from.vouched == life && from.vouchedIn == q.raft.BasicStatus().GetTerm() {
		return true
	}
	if q.isPair() && q.written(from) == 0 {
		from.vouched, from.vouchedIn = life, q.raft.BasicStatus().GetTerm()
		return true
	}
	if q.written(from) > 0 {
		// The member lost entries, which the library doesn't support. A new leader determines its last entry again.
		q.handOver(ctx, from)
		return false
	}
	for _, r := range q.reads {
		if r.returned == from && r.life == life {
			return false
		}
	}
	q.confirm(ctx, read{returned: from, life: life})
	return false
}

// markBlank marks this member as blank, because its log lacks entries that it had before.
func (q *Quorum) markBlank(ctx actors.Context) {
	if q.blank {
		return
	}
	ctx.Log().Warn().Msg("the quorum log lacks entries that this master wrote earlier, and may be an old copy; copying the log from the other masters")
	ctx.Count("quorum/logs_outdated", 1)
	q.blank, q.promised = true, 0
	q.noteBlank(ctx)
}

// complete ends the blank state once the log contains all promised entries and the ID of this member's disk.
func (q *Quorum) complete(ctx actors.Context) {
	if q.raft == nil || !q.blank || q.promised == 0 {
		return
	}
	if last, _ := q.storage.LastIndex(); last < q.promised {
		return
	}
	if latest := q.latestMembers(); len(latest.records) > 0 && latest.diskOf(q.self.id) != q.identity.GetMember() {
		return // Once it isn't blank, messages from a disk that isn't in the log are refused.
	}
	q.blank = false
	q.noteBlank(ctx)
}

// noteBlank writes the blank state to disk. It doesn't include the term and the vote, because pending writes may change
// them.
func (q *Quorum) noteBlank(ctx actors.Context) {
	q.writeLog(ctx, &local.WriteQuorumLog{Blank: q.blank})
}

// isPair reports whether the cluster has two members according to all entries in the log. An entry that isn't applied
// yet may have added a member.
func (q *Quorum) isPair() bool {
	if q.raft == nil {
		return false
	}
	members := q.latestMembers().members
	return len(members) == 2 && q.self.role == voter
}

// latestMembers returns the members according to all entries in the log, including uncommitted ones.
func (q *Quorum) latestMembers() membership {
	latest := q.state.membership
	if len(latest.members) == 0 {
		for _, m := range q.with(voter) {
			latest.members = append(latest.members, m.recorded)
		}
	}
	applied := q.raft.BasicStatus().Applied
	last, _ := q.storage.LastIndex()
	if last <= applied {
		return latest
	}
	rest, err := q.storage.Entries(applied+1, last+1, 1<<62)
	if err != nil {
		return membership{} // unknown
	}
	return latest.after(rest)
}
