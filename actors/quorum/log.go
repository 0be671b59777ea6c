package quorum

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// write is a message from the library with data to write. Its responses are sent once the data is on disk.
type write struct {
	correlation uint64
	message     *raftpb.Message
	done        bool
}

// Delays before the log is read again after an error. Each delay is twice the previous one.
const (
	firstRetry = time.Second
	lastRetry  = 30 * time.Second
)

// logRead starts to participate in the quorum with the content of the log.
func (q *Quorum) logRead(ctx actors.Context, msg *local.QuorumLogRead) {
	if q.raft != nil {
		return
	}
	if msg.Error != "" && msg.Blank {
		q.logDamaged(ctx, msg.Error)
		return
	}
	if q.aside = nil; msg.Error != "" {
		q.stepOut(ctx, msg.Error)
		return
	}
	complete, err := q.identify(ctx, msg)
	if err == nil && !complete {
		return
	}
	q.problem, q.waits = "", nil
	if err == nil && q.identity.GetCluster() == "" && !q.joined {
		if err = q.await(ctx, msg); err == nil {
			q.retry = 0
			q.answerRestorer(ctx, "")
			return
		}
	}
	if err != nil {
		q.stepOut(ctx, "its log can't be used: "+err.Error())
		return
	}
	q.state = newState()
	q.storage = &storage{MemoryStorage: raft.NewMemoryStorage()}
	applied := msg.GetSnapshot().GetMetadata().GetIndex()
	err = guarded(func() error {
		if applied > 0 {
			if err := q.state.install(msg.Snapshot.GetData()); err != nil {
				return err
			}
		}
		log, members := entries(msg.Entries), q.state.members
		if len(members) == 0 {
			members = q.initialMembers(log)
		}
		q.arrange(members, q.state.joining)
		q.storage.members = &raftpb.ConfState{Voters: q.state.nodes(members), Learners: q.state.nodes(q.state.joining)}
		if applied > 0 {
			if err := q.storage.ApplySnapshot(q.snapshot(msg.Snapshot)); err != nil {
				return err
			}
		}
		if err := q.storage.Append(log); err != nil {
			return err
		}
		// The commit index on disk is a hint that may exceed the last entry. The leader sends it again.
		last, _ := q.storage.LastIndex()
		q.storage.SetHardState(&raftpb.HardState{Term: &msg.Term, Vote: &msg.Vote, Commit: new(max(min(msg.Commit, last), applied))})
		q.raft, _ = raft.NewRawNode(&raft.Config{
			ID: q.self.id, Storage: q.storage, Applied: applied, Logger: silent{},
			// These have no effect without ticks.
			ElectionTick: 2, HeartbeatTick: 1,
			AsyncStorageWrites: true, StepDownOnRemoval: true, CheckQuorum: true, PreVote: true, DisableProposalForwarding: true,
			MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 256,
		})
		return nil
	})
	if err != nil {
		q.stepOut(ctx, "its log is inconsistent: "+err.Error())
		return
	}
	if former := q.formerAddress(q.latestMembers()); former != "" && !msg.Blank && !q.relocated {
		q.standAside(ctx, &aside{former: former})
		return
	}
	q.retry, q.life = 0, ctx.NewID()
	q.blank, q.promised = msg.Blank, 0
	q.logged = 0
	for _, entry := range msg.Entries {
		q.logged += int64(len(entry.GetData()))
	}
	q.settle(ctx)
	q.campaignLater(ctx, firstCampaign)
}

// stepOut stops participating until the log is read again. All data that this member has acknowledged is on disk, and
// nothing else is relied on.
func (q *Quorum) stepOut(ctx actors.Context, reason string) {
	ctx.Count("quorum/stepped_out", 1)
	q.leaveRaft(ctx, reason)
	q.problem, q.identifying, q.waits = reason, 0, nil
	q.answerRestorer(ctx, reason)
	q.reportProblem(ctx)
	// Log after the messages to the other members, because the log file may be on the same disk.
	ctx.Log().Error().Str("reason", reason).Msg("this master can't participate in the quorum, retrying")
	q.retry = backoff.Next(q.retry, firstRetry, lastRetry)
	ctx.After(q.retry, &local.QuorumRetryDue{})
	q.tell(ctx)
}

// leaveRaft discards everything that is only in memory.
func (q *Quorum) leaveRaft(ctx actors.Context, reason string) {
	q.raft, q.storage, q.writes = nil, nil, nil
	q.dropProposals(ctx, reason)
	q.dropReads(ctx, reason)
	ctx.Cancel(q.campaign)
	q.campaign = 0
}

func (q *Quorum) snapshot(kept *wire.LogSnapshot) *raftpb.Snapshot {
	snapshot := translate(kept, &raftpb.Snapshot{})
	if len(snapshot.GetMetadata().GetConfState().GetVoters()) == 0 { // as in a restored backup
		snapshot.Metadata.ConfState = q.storage.members
	}
	return snapshot
}

func entries(kept []*wire.LogEntry) []*raftpb.Entry {
	all := make([]*raftpb.Entry, len(kept))
	for i, entry := range kept {
		all[i] = translate(entry, &raftpb.Entry{})
	}
	return all
}

func keep(entries []*raftpb.Entry) []*wire.LogEntry {
	kept := make([]*wire.LogEntry, len(entries))
	for i, entry := range entries {
		kept[i] = translate(entry, &wire.LogEntry{})
	}
	return kept
}

// step passes a message to the library, and handles its output.
func (q *Quorum) step(ctx actors.Context, m *raftpb.Message) {
	if q.raft != nil {
		q.pass(ctx, m)
		q.settle(ctx)
	}
}

// pass passes a message to the library, and reports whether it was accepted.
func (q *Quorum) pass(ctx actors.Context, m *raftpb.Message) (accepted bool) {
	if err := guarded(func() error { accepted = q.raft.Step(m) == nil; return nil }); err != nil {
		q.stepOut(ctx, err.Error())
	}
	return accepted
}

// settle handles all pending output of the library.
func (q *Quorum) settle(ctx actors.Context) {
	for q.raft != nil {
		var ready raft.Ready
		err := guarded(func() error {
			if q.raft.HasReady() {
				ready = q.raft.Ready()
			}
			return nil
		})
		if err != nil {
			q.stepOut(ctx, err.Error())
			return
		}
		if len(ready.Messages) == 0 && ready.SoftState == nil && len(ready.ReadStates) == 0 {
			break
		}
		q.confirmReads(ready.ReadStates)
		for _, m := range ready.Messages {
			q.deliver(ctx, m)
		}
	}
	q.answerReads(ctx)
	q.lead(ctx)
	q.tell(ctx)
}

// deliver passes a message from the library to its recipient: the disk, the state, this member or another one.
func (q *Quorum) deliver(ctx actors.Context, m *raftpb.Message) {
	switch {
	case q.raft == nil: // It stepped out meanwhile.
	case m.GetTo() == raft.LocalAppendThread:
		q.write(ctx, m)
	case m.GetTo() == raft.LocalApplyThread:
		q.apply(ctx, m.GetEntries())
		q.answer(ctx, m)
	case m.GetTo() == q.self.id:
		q.pass(ctx, m)
	default:
		q.consult(ctx, m)
	}
}

func (q *Quorum) answer(ctx actors.Context, m *raftpb.Message) {
	for _, response := range m.GetResponses() {
		q.deliver(ctx, response)
	}
}

// write writes data to the log, and delays its responses until this and all earlier writes are on disk. If only the
// commit index has changed, nothing is written. The index is just a hint for the next start, and is added to the next write.
func (q *Quorum) write(ctx actors.Context, m *raftpb.Message) {
	hard, _, _ := q.storage.InitialState()
	w := write{message: m}
	w.done = len(m.GetEntries()) == 0 && m.GetSnapshot() == nil &&
		(m.Term == nil || m.GetTerm() == hard.GetTerm() && m.GetVote() == hard.GetVote())
	if !w.done {
		q.correlation++
		w.correlation = q.correlation
		message := &local.WriteQuorumLog{
			Correlation: w.correlation, Term: m.GetTerm(), Vote: m.GetVote(), Commit: max(m.GetCommit(), q.raft.BasicStatus().Applied),
			Blank: q.blank, Entries: keep(m.GetEntries())}
		if m.GetSnapshot() != nil {
			message.Snapshot = translate(m.GetSnapshot(), &wire.LogSnapshot{})
		}
		q.writeLog(ctx, message)
	}
	q.writes = append(q.writes, w)
	q.finishWrites(ctx)
}

func (q *Quorum) logWritten(ctx actors.Context, msg *local.QuorumLogWritten) {
	if msg.Error != "" && (q.raft != nil || q.identifying != 0) {
		q.stepOut(ctx, msg.Error)
		return
	}
	if q.identifying != 0 {
		if msg.Correlation == q.identifying {
			q.identifying = 0
			q.readLog(ctx)
		}
		return
	}
	q.wrote = ctx.Now()
	i := slices.IndexFunc(q.writes, func(w write) bool { return w.correlation == msg.Correlation })
	if i < 0 {
		return // a write from before stepOut, or of a snapshot
	}
	q.writes[i].done = true
	q.finishWrites(ctx)
	q.settle(ctx)
}

// finishWrites makes completed writes available to the library, in the order of their requests.
func (q *Quorum) finishWrites(ctx actors.Context) {
	for q.raft != nil && len(q.writes) > 0 && q.writes[0].done {
		m := q.writes[0].message
		q.writes = q.writes[1:]
		err := guarded(func() error {
			if m.Term != nil {
				q.storage.SetHardState(&raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit})
			}
			if m.GetSnapshot() != nil {
				if err := q.state.install(m.GetSnapshot().GetData()); err != nil {
					return err
				}
				if err := q.storage.ApplySnapshot(m.GetSnapshot()); err != nil {
					return err
				}
				q.storage.outdated, q.logged = false, 0
				if len(q.state.members) > 0 {
					q.arrange(q.state.members, q.state.joining)
				}
				q.learnCluster(ctx)
			}
			return q.storage.Append(m.GetEntries())
		})
		if err != nil {
			q.stepOut(ctx, err.Error())
			return
		}
		for _, entry := range m.GetEntries() {
			q.logged += int64(len(entry.GetData()))
			ctx.Count("quorum/bytes_logged", int64(len(entry.GetData())))
		}
		q.answer(ctx, m)
	}
	q.complete(ctx)
	q.compact(ctx)
}

// kept and keptBytes limit the entries before a snapshot that are kept for members that are only slightly behind.
const (
	kept      = 100
	keptBytes = 16 << 20
)

// dropApplied removes the entries up to a snapshot from memory, except for the last ones.
func (q *Quorum) dropApplied(applied uint64) {
	if first, _ := q.storage.FirstIndex(); applied > first+kept {
		q.storage.Compact(applied - kept)
	}
	first, _ := q.storage.FirstIndex()
	if first > applied {
		return
	}
	rest, _ := q.storage.Entries(first, applied+1, 1<<62) // They exist, because they were applied.
	size := 0
	for _, entry := range slices.Backward(rest) {
		if size += len(entry.GetData()); size > keptBytes {
			q.storage.Compact(entry.GetIndex())
			return
		}
	}
}

// compact replaces the log with a snapshot if no write is pending, and the log is larger than the snapshot or the
// members have changed.
func (q *Quorum) compact(ctx actors.Context) {
	if q.raft == nil || len(q.writes) > 0 || q.logged < max(q.snapshotBytes, q.state.size) && !q.storage.outdated {
		return
	}
	applied, members := q.raft.BasicStatus().Applied, q.state.conf()
	if len(q.state.members) == 0 {
		members = q.storage.members
	}
	snapshot, err := q.storage.CreateSnapshot(applied, members, q.state.image())
	q.storage.outdated = false
	if err != nil {
		return // Nothing was applied since the last one.
	}
	q.dropApplied(applied)
	hard, _, _ := q.storage.InitialState()
	last, _ := q.storage.LastIndex()
	message := &local.WriteQuorumLog{Term: hard.GetTerm(), Vote: hard.GetVote(), Commit: hard.GetCommit(), Anew: true, Blank: q.blank, Identity: q.identity,
		Snapshot: translate(&raftpb.Snapshot{Metadata: snapshot.Metadata}, &wire.LogSnapshot{})}
	message.Snapshot.Data = snapshot.Data // Copies of a large state would delay the heartbeats.
	if last > applied {
		rest, err := q.storage.Entries(applied+1, last+1, 1<<62)
		if err != nil {
			return
		}
		message.Entries = keep(rest)
	}
	q.logged = 0
	ctx.Count("quorum/snapshots", 1)
	q.writeLog(ctx, message)
}
