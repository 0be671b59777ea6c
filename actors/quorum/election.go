package quorum

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// Delays before a member requests votes. Simultaneous candidates split the votes, so each member has a different delay.
const (
	// firstCampaign gives an existing leader time to contact this member.
	firstCampaign = 200 * time.Millisecond
	// afterDeath gives the other members time to notice the loss of the leader. Until then, they don't vote.
	afterDeath = 20 * time.Millisecond
	turn       = 100 * time.Millisecond
	jitter     = 50 * time.Millisecond
)

// patience returns the number of beats after which a silent member counts as disconnected.
func (q *Quorum) patience() int { return int((q.silence + q.slack) / q.beat) }

// A member sends nothing while it creates a snapshot, which takes longer for a large state. The others therefore wait a
// second longer for each slackBytes, up to maxSlack.
const (
	slackBytes = 16 << 20
	maxSlack   = 3 * time.Second
)

// leader returns the leader according to the library, or nil.
func (q *Quorum) leader() *member {
	if q.raft == nil {
		return nil
	}
	return q.find(q.raft.BasicStatus().Lead)
}

func (q *Quorum) isLeader() bool {
	return q.raft != nil && q.raft.BasicStatus().RaftState == raft.StateLeader
}

// beatDue runs periodic tasks, including those that the library would run on ticks.
func (q *Quorum) beatDue(ctx actors.Context) {
	ctx.After(q.beat, &local.QuorumHeartbeatDue{})
	if q.beats == 0 { // The patience must not change while it is counted.
		q.slack = min(time.Duration(q.state.size/slackBytes)*time.Second, maxSlack)
	}
	q.beats++
	for _, m := range q.all {
		m.quiet, m.passedOver = min(m.quiet+1, longAgo), max(m.passedOver-1, 0)
	}
	q.self.quiet = 0
	if q.foreignFor = max(q.foreignFor-1, 0); q.foreignFor == 0 {
		q.foreign = ""
	}
	q.checkDisk(ctx)
	switch {
	case q.waits != nil:
		q.waits.beats++
		q.sendHellos(ctx)
		q.found(ctx)
	case q.aside != nil:
		q.reviewAside(ctx)
	case q.raft == nil:
		if q.problem != "" && q.beats%q.patience() == 0 {
			q.reportProblem(ctx)
		}
	case q.isLeader():
		q.step(ctx, fromSelf(raftpb.MsgBeat))
		q.limitHandover(ctx)
		q.removeSilentInstances(ctx)
		q.recordMembers(ctx)
		q.admitJoined(ctx)
		if q.beats >= q.patience() {
			q.beats = 0
			q.step(ctx, fromSelf(raftpb.MsgCheckQuorum))
			q.repeatSnapshots(ctx)
			if slices.ContainsFunc(q.with(voter, joining), func(m *member) bool { return m != q.self && m.quiet >= q.patience() }) {
				q.sendHellos(ctx) // It may have moved, or belong to another cluster.
			}
			if q.master == nil && q.isLeader() {
				q.handOver(ctx, q.self)
			}
		}
	case q.beats == q.patience():
		q.leaderLost(ctx, 0)
		q.sendHellos(ctx) // The others may have moved, or belong to another cluster by now.
	case q.leader() == nil && q.beats%q.patience() == 0:
		q.sendHellos(ctx)
		if q.beats%(10*q.patience()) == 0 {
			q.waitAgain(ctx)
		}
	}
	q.compact(ctx)
	q.tell(ctx)
}

// fromSelf returns a message that the library accepts only from its own node.
func fromSelf(kind raftpb.MessageType) *raftpb.Message {
	return &raftpb.Message{Type: kind.Enum(), From: new(raft.LocalAppendThread)}
}

// leaderLost allows this member to vote for another leader, and schedules its own candidacy.
func (q *Quorum) leaderLost(ctx actors.Context, after time.Duration) {
	q.step(ctx, &raftpb.Message{Type: raftpb.MsgForgetLeader.Enum()})
	q.campaignLater(ctx, after)
}

// campaignLater schedules a request for votes, after the turns of the members before this one.
func (q *Quorum) campaignLater(ctx actors.Context, after time.Duration) {
	ctx.Cancel(q.campaign)
	voters := q.with(voter)
	self := max(0, slices.Index(voters, q.self))
	if former := slices.Index(voters, q.former); former >= 0 { // The turns begin after the former leader.
		self = (self - former - 1 + len(voters)) % len(voters)
	}
	after += time.Duration(self)*turn + time.Duration(q.dice.Float64()*float64(jitter))
	q.campaign = ctx.After(after, &local.CampaignDue{})
}

func (q *Quorum) campaignDue(ctx actors.Context) {
	q.campaign = 0
	if q.raft == nil || q.leader() != nil {
		return
	}
	if q.master != nil && !q.blank {
		q.step(ctx, fromSelf(raftpb.MsgHup))
	}
	if q.raft != nil && q.leader() == nil && q.campaign == 0 {
		q.campaignLater(ctx, q.silence/4+time.Duration(q.dice.Float64()*float64(q.silence/2)))
	}
}

// watch monitors the connection to the leader's process, which detects a failure earlier than the timeout.
func (q *Quorum) watch(ctx actors.Context, leader *member) {
	if leader == nil || leader == q.watched {
		return
	}
	if q.watched != nil {
		ctx.Unwatch(q.watched.pid)
	}
	q.former, q.watched, q.suspected = leader, leader, false
	if leader != q.self {
		ctx.Watch(leader.pid)
	}
}

// disconnected handles the loss of the connection to the leader, or the termination of its actor. A connection can
// break for many reasons. If reconnecting fails as well, the process counts as terminated.
func (q *Quorum) disconnected(ctx actors.Context, text string, ended bool) {
	pid, err := actors.ParsePID(text)
	if err != nil || q.watched == nil || pid.Address != q.watched.address {
		return
	}
	if !ended && !q.suspected {
		q.suspected = true
		ctx.Watch(q.watched.pid)
		return
	}
	gone := q.watched
	q.watched = nil // until it is the leader again
	if q.leader() == gone {
		q.leaderLost(ctx, afterDeath)
	}
}

func (q *Quorum) stand(ctx actors.Context, msg *local.JoinElection) {
	if q.master == nil || q.master.GetId() != msg.Master.GetId() { // Each candidacy needs its own epoch.
		q.master, q.begun = msg.Master, 0
	}
	q.lead(ctx)
	if q.raft != nil && q.leader() == nil && q.campaign == 0 {
		q.campaignLater(ctx, 0)
	}
	q.told = nil // The sender needs a response even if nothing has changed.
	q.tell(ctx)
}

// leave withdraws the candidacy of this master. If it is the leader, it transfers the leadership.
func (q *Quorum) leave(ctx actors.Context) {
	q.master = nil
	if q.isLeader() {
		q.handOver(ctx, q.self)
	}
	q.tell(ctx)
}

// consult sends a message from the library to another member.
func (q *Quorum) consult(ctx actors.Context, m *raftpb.Message) {
	to := q.find(m.GetTo())
	if to == nil {
		return
	}
	message := q.addressed(translate(m, &wire.ConsultMember{}), to.id)
	if kind := message.GetKind(); kind == wire.ConsultMember_VOTE || kind == wire.ConsultMember_PRE_VOTE {
		message.Pair = new(q.isPair())
	}
	if message.GetKind() == wire.ConsultMember_HEARTBEAT_ANSWERED {
		message.Troubles = q.self.troubles
	}
	q.addBlankFields(to, message)
	if !q.wrote.IsZero() {
		message.WrittenAgo = new(uint64(max(0, ctx.Now().Sub(q.wrote).Milliseconds())))
	}
	if len(message.GetSnapshot().GetData()) > partSize {
		to.sending = message
		q.sendPart(ctx, to, 0)
		return
	}
	ctx.Send(to.pid, message)
}

// rejectCandidate rejects a candidate that isn't a member. Otherwise, a removed member might not learn of its removal.
func (q *Quorum) rejectCandidate(ctx actors.Context, from *member, term uint64) {
	ctx.Send(from.pid, q.addressed(&wire.ConsultMember{Kind: wire.ConsultMember_PRE_VOTED.Enum(), Term: &term, Reject: new(true)}, from.id))
}

// nonMemberReason returns the reason why this master isn't a member, or an empty string if it is one as far as it
// knows.
func (q *Quorum) nonMemberReason() string {
	switch {
	case q.foreign != "":
		return q.foreign
	case !q.dismissed && (q.self.role != outside || q.state.cluster == ""):
		return ""
	}
	return "it is not a member of the cluster; to add it, run `troupe masters add " + q.self.address + "`"
}

// consulted handles a message from another member.
func (q *Quorum) consulted(ctx actors.Context, msg *wire.ConsultMember) {
	if q.isFromOriginal(msg) { // It sends no hellos while its disk fails.
		q.aside.copied = true
	}
	switch {
	case msg.GetKind() == wire.ConsultMember_HELLO:
		q.handleHello(ctx, msg)
		return
	case q.waits != nil:
		q.handleMemberMessage(ctx, msg)
		return
	case q.identifying != 0:
		return
	}
	from := q.find(msg.GetFrom())
	if reason := q.refusal(from, msg); reason != "" {
		if from != nil {
			from.problem = reason
		}
		q.refuse(ctx, ctx.Sender().Address, reason)
		return
	}
	if msg.GetKind() == wire.ConsultMember_UNABLE {
		q.unable(ctx, from, msg.GetProblem())
		return
	}
	q.noteSender(ctx, from, msg)
	if msg.GetKind() == wire.ConsultMember_HEARTBEAT_ANSWERED {
		from.troubles = msg.Troubles
	}
	if q.raft == nil || msg.GetTo() != q.self.id { // The message is for the member that had this address.
		return
	}
	if msg.GetKind() == wire.ConsultMember_PART_ARRIVED {
		from.installing = 0
		q.sendPart(ctx, from, msg.GetOffset())
		return
	}
	if msg.Size != nil {
		if q.blank && msg.GetLife() != q.life {
			return
		}
		if msg = q.partArrived(ctx, from, msg); msg == nil {
			return
		}
	}
	m := translate(msg, &raftpb.Message{})
	last, _ := q.storage.LastIndex()
	switch msg.GetKind() {
	case wire.ConsultMember_PRE_VOTED:
		if msg.GetReject() && len(msg.GetMembers()) > 0 && !slices.Contains(msg.GetMembers(), q.self.address) {
			q.dismissed = true // according to the sender; a leader's message overrides it
			q.tell(ctx)
			return
		}
		if q.blank && !msg.GetBlank() {
			return // The request was sent in an earlier life of this member, which had a log.
		}
	case wire.ConsultMember_VOTE, wire.ConsultMember_PRE_VOTE:
		if q.state.cluster != "" && from.role == outside && q.leader() != nil {
			q.rejectCandidate(ctx, from, msg.GetTerm())
			return
		}
		if q.blank && !msg.GetPair() {
			return // see blank.go
		}
		if from == q.leader() { // It was restarted, and no longer leads.
			q.leaderLost(ctx, afterDeath)
		}
	case wire.ConsultMember_HEARTBEAT:
		if msg.GetCommit() > last {
			q.markBlank(ctx)
		}
		if term, _ := q.storage.Term(msg.GetCommit()); term != msg.GetTerm() {
			m.Commit = nil // An old copy of the log can have entries that the leader has replaced since.
		}
		if q.blank && msg.GetLife() == q.life {
			q.promised = max(q.promised, msg.GetCommitted())
		}
	case wire.ConsultMember_APPEND, wire.ConsultMember_INSTALL_SNAPSHOT:
		if q.blank && msg.GetLife() != q.life {
			return
		}
		if index := q.contradiction(msg); index > 0 {
			q.standAside(ctx, &aside{contradiction: divergedAdvice(from.address, index)})
			return
		}
		q.promised = max(q.promised, msg.GetCommit(), msg.GetSnapshot().GetMetadata().GetIndex())
		if msg.Snapshot != nil {
			m.Snapshot = q.snapshot(msg.GetSnapshot())
		}
	case wire.ConsultMember_HEARTBEAT_ANSWERED, wire.ConsultMember_APPENDED:
		if msg.GetBlank() && !q.canReplicateTo(ctx, from, msg.GetLife()) {
			return
		}
	}
	if q.raft != nil && q.isFromLeader(m) {
		q.beats, q.suspected, q.dismissed, q.foreign = 0, false, false, ""
	}
	q.step(ctx, m)
	q.complete(ctx)
}

// refuse logs why messages from another master are refused, but doesn't repeat the last reason.
func (q *Quorum) refuse(ctx actors.Context, address, reason string) {
	ctx.Count("quorum/messages_refused", 1)
	if complaint := address + ": " + reason; complaint != q.lastComplaint {
		q.lastComplaint = complaint
		ctx.Log().Warn().Str("master", address).Str("reason", reason).Msg("rejected a message from another master")
	}
}

// isFromLeader reports whether only the leader can have sent this message.
func (q *Quorum) isFromLeader(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		return m.GetTerm() >= q.raft.BasicStatus().GetTerm()
	}
	return false
}

// repeatSnapshots makes the library contact members again that haven't confirmed a snapshot in time.
func (q *Quorum) repeatSnapshots(ctx actors.Context) {
	if !q.isLeader() {
		return
	}
	const longest = 10 // rounds
	status := q.raft.Status()
	for _, m := range q.with(voter, joining) {
		if progress, ok := status.Progress[m.id]; !ok || progress.State.String() != "StateSnapshot" {
			m.installing = 0
			continue
		}
		if m.installing++; m.installing > longest {
			m.installing = 0
			q.raft.ReportSnapshot(m.id, raft.SnapshotFailure)
		}
	}
	q.settle(ctx)
}

// written returns the index of the last entry that a member has on disk, as far as this member knows.
func (q *Quorum) written(m *member) uint64 {
	switch {
	case q.raft == nil:
		return 0
	case m == q.self:
		last, _ := q.storage.LastIndex()
		return last
	}
	return q.raft.Status().Progress[m.id].Match
}
