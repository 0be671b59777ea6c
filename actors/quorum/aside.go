package quorum

import (
	"bytes"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/wire"
)

// aside is the state of a member that doesn't participate because of its log. It leaves the log unchanged, and listens
// to the other masters to find out whether it may continue, and what an operator can safely do. One of the four reasons
// is set.
type aside struct {
	// damage describes how the file is damaged. It is read again from time to time.
	damage string
	// former is this member's address in the log, if its current address belongs to another member. Either hosts have
	// exchanged addresses, or the log is a copy. The member continues once the original can't be at the former address.
	former string
	// added describes another cluster to which an operator has added this master. It ends when that cluster stops asking.
	added string
	// contradiction describes committed entries that the leader lacks. It lasts until the master is restarted.
	contradiction string

	// copied means that the original of the log was found at the former address.
	copied bool
	// leader is the address of the last leader that listed this master, and quiet the number of beats since its hello.
	leader string
	quiet  int
	beats  int
}

// Timeouts, as multiples of the silence timeout. A leader sends a hello to a silent member once in each.
const (
	leaderSilences = 3
	addedSilences  = 30
)

func (q *Quorum) standAside(ctx actors.Context, a *aside) {
	q.aside = a
	reason := q.asideReason()
	ctx.Count("quorum/stepped_out", 1)
	q.leaveRaft(ctx, reason)
	q.problem = reason
	ctx.Log().Error().Str("reason", reason).Msg("this master can't participate in the quorum")
	q.reviewAside(ctx)
	q.tell(ctx)
}

// logDamaged handles a log that lacks data.
func (q *Quorum) logDamaged(ctx actors.Context, damage string) {
	if q.aside == nil || q.aside.damage != damage {
		q.aside = &aside{damage: damage}
	}
	q.stepOut(ctx, q.asideReason())
}

// reviewAside runs on each beat. It updates the advice, and sends it to the other masters.
func (q *Quorum) reviewAside(ctx actors.Context) {
	a := q.aside
	if a.quiet++; a.quiet > leaderSilences*q.patience() {
		a.leader = ""
	}
	if a.added != "" && a.quiet > addedSilences*q.patience() {
		q.resume(ctx)
		return
	}
	if reason := q.asideReason(); reason != q.problem {
		q.problem = reason
		ctx.Log().Error().Str("reason", reason).Msg("this master can't participate in the quorum")
	}
	switch {
	case a.beats%q.patience() != 0:
	case a.former != "":
		q.sendHellos(ctx)
	default:
		q.reportProblem(ctx)
	}
	a.beats++
}

func (q *Quorum) handleHelloAside(ctx actors.Context, msg *wire.ConsultMember) {
	a := q.aside
	ours := msg.GetIdentity().GetCluster() == q.identity.GetCluster()
	if q.isExpectedBy(msg) && (a.damage != "" || a.former != "" && ours || a.added != "" && !ours) {
		a.leader, a.quiet = msg.GetAddress(), 0
	}
	if a.former == "" {
		return
	}
	q.answerHello(ctx, msg)
	if msg.GetAddress() == a.former {
		a.copied = q.isFromOriginal(msg)
	}
	// A leader has all committed entries. The original had time to respond.
	if !a.copied && (msg.GetAddress() == a.former || a.leader != "" && a.beats > loneSilences*q.patience()) {
		ctx.Log().Info().Str("from", a.former).Str("to", q.address).Msg("this master continues with the address of another one")
		q.relocated = true
		q.resume(ctx)
	}
}

// isFromOriginal reports whether a message shows that this member's log is a copy of the one at its former address.
func (q *Quorum) isFromOriginal(msg *wire.ConsultMember) bool {
	theirs := msg.GetIdentity()
	return q.aside != nil && q.aside.former != "" && msg.GetAddress() == q.aside.former &&
		theirs.GetCluster() == q.identity.GetCluster() && theirs.GetNode() == q.identity.GetNode()
}

func (q *Quorum) resume(ctx actors.Context) {
	q.aside = nil
	q.readLog(ctx)
}

// contradiction returns the index of an entry in this member's log that the current leader contradicts, or 0. The leader
// has another entry in place of an applied one, or another content for the same index and term. Raft rules both out,
// unless the members that elected the leader had old copies of their logs.
func (q *Quorum) contradiction(msg *wire.ConsultMember) uint64 {
	status := q.raft.BasicStatus()
	if msg.GetKind() != wire.ConsultMember_APPEND || msg.GetTerm() < status.GetTerm() {
		return 0
	}
	last, _ := q.storage.LastIndex()
	latest, _ := q.storage.Term(status.Applied)
	replaces := func(index, term uint64) bool {
		own, err := q.storage.Term(index) // The term of a compacted entry is unknown, but terms never decrease.
		return index <= status.Applied && (err == nil && own != term || term > latest)
	}
	if replaces(msg.GetIndex(), msg.GetLogTerm()) {
		return msg.GetIndex()
	}
	for _, entry := range msg.Entries {
		index := entry.GetIndex()
		if index > last {
			break
		}
		own, _ := q.storage.Entries(index, index+1, 0)
		if replaces(index, entry.GetTerm()) || len(own) == 1 && own[0].GetTerm() == entry.GetTerm() && !bytes.Equal(own[0].GetData(), entry.GetData()) {
			return index
		}
	}
	return 0
}
