package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// A log belongs to one cluster, and its disk to one member of it. The log file begins with both IDs. Every message
// contains them, and they are checked before the library receives the message. This detects empty logs, old copies, and
// the folders of other members and clusters. An address is only the current location of a member.
//
// Logs of versions without identities get them when they are opened. The ID of such a cluster is derived from its log,
// and is the same for all of its members.

// deriveIdentity returns the cluster ID for a log that has none on disk, and the members according to all entries. The
// ID is empty if the log belongs to no cluster yet. A log in which leaders have begun epochs but stored nothing counts
// as empty: the first leader may have died before the others received the name of its cluster.
func deriveIdentity(log *local.QuorumLogRead) (string, membership, error) {
	s := newState()
	if err := s.install(log.GetSnapshot().GetData()); err != nil {
		return "", membership{}, err
	}
	used := s.founded != 0
	for _, entry := range entries(log.Entries) {
		if len(entry.GetData()) == 0 {
			continue
		}
		command, change, err := readEntry(entry)
		if err != nil {
			return "", membership{}, fmt.Errorf("entry %d can't be read: %w", entry.GetIndex(), err)
		}
		s.membership.apply(command, nodeIn(change))
		if begin := command.GetBeginEpoch(); begin != nil && begin.Framework == "" {
			s.begin(entry.GetIndex(), begin)
			continue
		}
		used = true
	}
	if !used {
		return "", s.membership, nil
	}
	return derivedID(s.cluster, s.founded), s.membership, nil
}

// derivedID returns the ID of a cluster that began before IDs existed. Restores of the same backup have the same name,
// so their ID also contains the time.
func derivedID(name string, founded int64) string {
	if strings.HasPrefix(name, local.RestoredPrefix) {
		return fmt.Sprintf("%s@%d", name, founded)
	}
	return name
}

// identify completes the identity of a log that was read. If a part was missing, the identity is written and the log is
// read again, because other masters must not receive an ID before it is on disk.
func (q *Quorum) identify(ctx actors.Context, log *local.QuorumLogRead) (complete bool, err error) {
	q.identity = &wire.QuorumIdentity{}
	if log.Identity != nil {
		q.identity = proto.CloneOf(log.Identity)
	}
	if !q.joined && hasNoCommitments(log) { // Its cluster may be lost with the other disks. If not, it joins again.
		q.identity = &wire.QuorumIdentity{Member: q.identity.Member}
	}
	if q.identity.GetMember() != "" && q.identity.GetCluster() != "" && q.identity.GetNode() != 0 {
		return true, nil
	}
	derived, members, err := deriveIdentity(log)
	cluster := cmp.Or(q.identity.GetCluster(), derived)
	if err != nil || q.identity.GetMember() != "" && cluster == "" {
		return err == nil, err
	}
	// A version without IDs may have rewritten the log without its ID.
	if q.identity.GetMember() == "" {
		q.identity.Member = new(cmp.Or(members.recordOf(q.address).GetId(), ctx.NewID()))
	}
	if cluster != "" {
		if q.identity.Birth != nil && len(q.identity.Birth.Members) == 0 { // recovered from a single log
			q.identity.Birth.Members = []string{q.address}
		}
		q.identity.Cluster, q.identity.Node = &cluster, new(members.nodeOf(q.address))
	}
	q.writeIdentity(ctx, &local.WriteQuorumLog{Identity: q.identity, Blank: log.Blank})
	return false, nil
}

// hasNoCommitments reports whether a member has joined with an empty log, and hasn't voted or stored anything since.
func hasNoCommitments(log *local.QuorumLogRead) bool {
	return log.Blank && log.Vote == 0 && len(log.Entries) == 0 && log.GetSnapshot().GetMetadata().GetIndex() == 0
}

// waitAgain makes a member with an empty log wait for a cluster again. The leader that it joined was lost before it
// sent any entries.
func (q *Quorum) waitAgain(ctx actors.Context) {
	hard, _, _ := q.storage.InitialState()
	last, _ := q.storage.LastIndex()
	if !q.blank || last > 0 || hard.GetVote() != 0 || len(q.writes) > 0 {
		return
	}
	q.leaveRaft(ctx, "this master is looking for a cluster again")
	q.joined = false
	q.readLog(ctx)
}

// writeIdentity writes an identity. The log is read again once the write is on disk.
func (q *Quorum) writeIdentity(ctx actors.Context, write *local.WriteQuorumLog) {
	q.correlation++
	write.Correlation, q.identifying = q.correlation, q.correlation
	q.writeLog(ctx, write)
}

// learnCluster records the cluster ID if this member joined through a leader of a version without IDs.
func (q *Quorum) learnCluster(ctx actors.Context) {
	if q.identity.GetCluster() != "" || q.state.founded == 0 {
		return
	}
	q.identity = proto.CloneOf(q.identity)
	q.identity.Cluster = new(derivedID(q.state.cluster, q.state.founded))
	q.writeLog(ctx, &local.WriteQuorumLog{Identity: q.identity, Blank: q.blank})
}

// publicIdentity returns the part of this member's identity that other masters need.
func (q *Quorum) publicIdentity() *wire.QuorumIdentity {
	return &wire.QuorumIdentity{Cluster: q.identity.Cluster, Member: q.identity.Member, Node: q.identity.Node}
}

// addressed adds the sender, the recipient and the cluster to a message to another master.
func (q *Quorum) addressed(message *wire.ConsultMember, to uint64) *wire.ConsultMember {
	message.To, message.From = &to, new(q.self.id)
	message.Cluster, message.Members = new(q.state.cluster), q.members()
	message.Identity, message.Address = q.publicIdentity(), new(q.address)
	return message
}

// refusal returns the reason why a message is refused, or an empty string if it is accepted.
func (q *Quorum) refusal(from *member, msg *wire.ConsultMember) string {
	theirs, ours := msg.GetIdentity().GetCluster(), q.identity.GetCluster()
	if theirs == "" || ours == "" { // One of them has a version without IDs, or joined through such a leader.
		theirs, ours = msg.GetCluster(), q.state.cluster
	}
	switch {
	case theirs != "" && ours != "" && theirs != ours:
		return "it belongs to cluster " + theirs + ", but this master to cluster " + ours
	case from == nil:
		return "it is not one of the masters " + strings.Join(q.members(), ",") + "; to add it, run `troupe masters add`"
	case from == q.self:
		return "it has a copy of this master's folder quorum"
	case msg.Kind == nil:
		return "this version doesn't support the type of its message"
	case q.isReplaced(from, msg):
		reason := "its disk was replaced by another one, so its log is out of date"
		if leader := q.leader(); leader != nil {
			reason += ". " + rejoinAdvice(leader.address)
		}
		return reason
	case msg.GetAddress() == q.address:
		return "it has the same address as this master"
	case msg.Address != nil && msg.GetAddress() != from.address && from.disk != "" && from.quiet < q.patience():
		return "it has a copy of the folder quorum of " + from.address + ", which is running"
	}
	return ""
}

// isReplaced reports whether a message comes from a disk that was replaced. A member that is behind may not know the
// current disk yet. Therefore it accepts candidates whose log is ahead of its own, and leaders, because other members
// voted for them.
func (q *Quorum) isReplaced(from *member, msg *wire.ConsultMember) bool {
	disk, recorded := msg.GetIdentity().GetMember(), q.state.diskOf(from.id)
	if disk == "" || msg.GetBlank() || recorded == "" || disk == recorded {
		return false
	}
	switch msg.GetKind() {
	case wire.ConsultMember_VOTE, wire.ConsultMember_PRE_VOTE:
		if q.raft == nil {
			return true
		}
		last, _ := q.storage.LastIndex()
		term, _ := q.storage.Term(last)
		return cmp.Or(cmp.Compare(msg.GetLogTerm(), term), cmp.Compare(msg.GetIndex(), last)) <= 0
	case wire.ConsultMember_VOTED, wire.ConsultMember_PRE_VOTED, wire.ConsultMember_APPENDED, wire.ConsultMember_HEARTBEAT_ANSWERED,
		wire.ConsultMember_HELLO:
		return true
	}
	return false
}

// noteSender updates what is known about the sender of a message.
func (q *Quorum) noteSender(ctx actors.Context, from *member, msg *wire.ConsultMember) {
	from.quiet, from.problem = 0, ""
	from.disk = msg.GetIdentity().GetMember()
	if address := msg.GetAddress(); address != "" && address != from.address {
		ctx.Log().Info().Str("from", from.address).Str("to", address).Msg("the address of a master has changed")
		q.move(from, address)
	}
	if msg.WrittenAgo != nil {
		from.wrote = ctx.Now().Add(-time.Duration(msg.GetWrittenAgo()) * time.Millisecond)
	}
}

// formerAddress returns this member's address in the log if its current address belongs to another member, or an empty
// string otherwise.
func (q *Quorum) formerAddress(latest membership) string {
	all := slices.Concat(latest.members, latest.joining)
	own := slices.Index(latest.nodes(all), q.self.id)
	if own < 0 || all[own] == q.address || !slices.Contains(all, q.address) {
		return ""
	}
	return all[own]
}
