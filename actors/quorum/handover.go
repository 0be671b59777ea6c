package quorum

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/troupe-project/troupe/actors"
)

// While a leader transfers its leadership, the library refuses new entries, and only ticks would end a transfer that
// fails. Therefore the leader holds new entries back, aborts the transfer after a short time, and proposes them then.

// handoverBeats is the number of beats after which a transfer is aborted. It normally takes two round trips and a write.
const handoverBeats = 3

func (q *Quorum) isHandingOver() bool {
	return q.isLeader() && q.raft.BasicStatus().LeadTransferee != raft.None
}

// handOver transfers the leadership to the connected member with the longest log, excluding the member not. It does
// nothing during a transfer.
func (q *Quorum) handOver(ctx actors.Context, not *member) {
	if q.isHandingOver() {
		return
	}
	var next *member
	most := uint64(0)
	for _, m := range q.with(voter) {
		written := q.written(m)
		if m != q.self && m != not && m.quiet < q.patience() && m.passedOver == 0 && (next == nil || written > most) {
			next, most = m, written
		}
	}
	if next != nil {
		q.handover = 0
		q.step(ctx, &raftpb.Message{Type: raftpb.MsgTransferLeader.Enum(), From: &next.id})
	}
}

// limitHandover aborts a transfer that takes too long, and proposes the entries that were held back.
func (q *Quorum) limitHandover(ctx actors.Context) {
	if q.isHandingOver() {
		if q.handover++; q.handover < handoverBeats {
			return
		}
		if next := q.find(q.raft.BasicStatus().LeadTransferee); next != nil {
			next.passedOver = 2 * q.patience()
		}
		q.pass(ctx, &raftpb.Message{Type: raftpb.MsgTransferLeader.Enum(), From: &q.self.id}) // A transfer to itself aborts it.
	}
	q.proposeHeld(ctx)
	q.settle(ctx)
}

func (q *Quorum) proposeHeld(ctx actors.Context) {
	held := q.held
	q.held = nil
	for _, entry := range held {
		if q.raft == nil || !q.proposeEntry(ctx, entry) {
			q.dropProposals(ctx, "the quorum can't accept changes at the moment")
			return
		}
	}
}
