package quorum

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// Contents returns the state after all entries of a log, including uncommitted ones, the index of the last entry, and
// the cluster ID.
func Contents(log *local.QuorumLogRead) (state *local.QuorumState, last uint64, cluster string, err error) {
	s := newState()
	if err := s.install(log.GetSnapshot().GetData()); err != nil {
		return nil, 0, "", err
	}
	last = log.GetSnapshot().GetMetadata().GetIndex()
	for _, entry := range entries(log.Entries) {
		last = entry.GetIndex()
		if len(entry.GetData()) == 0 {
			continue
		}
		command, change, err := readEntry(entry)
		if err == nil {
			_, err = s.apply(last, command, nodeIn(change))
		}
		if err != nil {
			return nil, 0, "", fmt.Errorf("entry %d can't be read: %w", last, err)
		}
	}
	derived, _, err := deriveIdentity(log)
	return s.kept(), last, cmp.Or(log.GetIdentity().GetCluster(), derived), err
}

// restore writes a backup to the log of a master that waits for a cluster, or of any master if the operator forces it.
func (q *Quorum) restore(ctx actors.Context, msg *local.RestoreQuorum) {
	answer := func(refusal string) { ctx.Reply(&local.MastersChanged{Refusal: refusal, Members: q.listed}) }
	switch {
	case q.identifying != 0 || q.requests.reading:
		ctx.Reply(&local.MastersChanged{Again: true})
		return
	case !msg.Force && q.problem != "":
		answer("this master can't use its log: " + q.problem + ". To replace the log with the backup, use --force")
		return
	case q.state.cluster == msg.State.GetCluster() && (q.waits == nil && !msg.Force || q.waits != nil && q.waits.snapshot != nil):
		answer("") // It has the backup, or its cluster has begun from it.
		return
	case !msg.Force && q.waits == nil:
		answer("this master has the state of cluster " + q.identity.GetCluster() + "; to replace it with the backup, use --force")
		return
	case !msg.Force && q.waits.snapshot != nil:
		answer("another backup was restored on this master; to replace it, use --force")
		return
	}
	write, err := local.RestoredLog(msg.State)
	if err != nil {
		answer(err.Error())
		return
	}
	write.Identity, write.KeepFormer = &wire.QuorumIdentity{Member: new(ctx.NewID())}, true
	q.leaveRaft(ctx, "a backup is restored on this master")
	if slices.Contains(msg.Members, q.address) {
		q.listed = slices.Compact(slices.Sorted(slices.Values(msg.Members)))
	}
	q.waits, q.aside, q.joined, q.foreign, q.restorer = nil, nil, false, "", ctx.Sender()
	q.writeIdentity(ctx, write)
}

// answerRestorer reports that the backup is on disk, or why it isn't.
func (q *Quorum) answerRestorer(ctx actors.Context, refusal string) {
	if !q.restorer.IsZero() {
		ctx.Send(q.restorer, &local.MastersChanged{Refusal: refusal, Members: q.listed})
		q.restorer = actors.PID{}
	}
}
