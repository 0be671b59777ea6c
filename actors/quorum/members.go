package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// member is one of the masters.
type member struct {
	// address is the current address, and recorded the address in the log.
	address, recorded string
	id                uint64 // Raft ID
	pid               actors.PID
	role              role
	quiet             int // beats since its last message
	// disk is the member ID in its last message, or empty for a version without identities.
	disk string
	// hello is its last hello while this master waits for a cluster to begin.
	hello *wire.ConsultMember
	// problem is the reason why it doesn't participate or its messages are refused.
	problem string
	// troubles contains the problems that the member's node has found on its host. Members send them to the leader in their responses to
	// heartbeats.
	troubles []*trouble.Trouble
	// vouched is the life of a blank member that may receive the log. vouchedIn is the Raft term in which this was
	// confirmed.
	vouched   string
	vouchedIn uint64
	// installing counts the calls of repeatSnapshots since the member was sent a snapshot that it hasn't confirmed.
	installing int
	// sending is the snapshot that is sent to the member in parts. arrived contains the parts of a snapshot received
	// from it.
	sending *wire.ConsultMember
	arrived []byte
	wrote   time.Time // last known time of a completed write to its disk
	// passedOver is the number of beats for which it isn't offered the leadership, because it failed to take over.
	passedOver int
	// used means that it has reported a log of a cluster, or a log that it can't use, while this master was waiting.
	used bool
}

// moveTo sets the current address of a member.
func (m *member) moveTo(address string) {
	m.address, m.pid = address, actors.PID{Name: Name, Address: address}
}

// move sets the current address of a member. If another member had this address, that one gets the former address until
// it reports its own. This keeps addresses unique, and is right if the two have exchanged them.
func (q *Quorum) move(m *member, address string) {
	if other := q.at(address); other != nil && other != m {
		other.moveTo(m.address)
	}
	m.moveTo(address)
	slices.SortFunc(q.all, func(a, b *member) int { return cmp.Compare(a.address, b.address) })
}

// makeUnique gives a new member a vacated address if another member has moved to its own. As in move, it keeps that
// address until it reports one.
func (q *Quorum) makeUnique(m *member) {
	if slices.ContainsFunc(q.all, func(other *member) bool { return other != m && other.address == m.address }) {
		m.moveTo(ordered.First(q.all, func(other *member) bool { return q.at(other.recorded) == nil }).recorded)
	}
}

// role is the role of a master according to the log.
type role int

const (
	// outside means that a master is only in --masters. It wasn't added to the log yet, was removed, or is in a part of
	// the log that this member hasn't read.
	outside role = iota
	// joining means that a master receives the log, but doesn't vote.
	joining
	voter
)

// longAgo is a number of beats that exceeds all timeouts.
const longAgo = 1 << 30

// arrange updates the members from the log and from the list that this one was started with.
func (q *Quorum) arrange(voters, joins []string) {
	former := q.all
	q.all = nil
	var added, moved []*member
	for _, address := range slices.Concat(voters, joins, q.listed) {
		node, role := q.state.nodeOf(address), outside
		switch {
		case slices.Contains(voters, address):
			role = voter
		case slices.Contains(joins, address):
			role = joining
		case q.at(address) != nil:
			continue // A member has moved to this address.
		}
		if q.find(node) != nil {
			continue
		}
		m := ordered.First(former, func(m *member) bool { return m.id == node })
		if m == nil {
			m = &member{id: node, quiet: longAgo, recorded: address}
			m.moveTo(address)
			added = append(added, m)
		}
		if m.recorded != address {
			m.recorded, moved = address, append(moved, m)
		}
		m.role = role
		q.all = append(q.all, m)
	}
	for _, m := range added {
		q.makeUnique(m)
	}
	for _, m := range moved {
		q.move(m, m.recorded)
	}
	slices.SortFunc(q.all, func(a, b *member) int { return cmp.Compare(a.address, b.address) })
	if self := q.find(q.identity.GetNode()); self != nil {
		q.self, self.disk = self, q.identity.GetMember()
		q.move(self, q.address)
	}
}

func (q *Quorum) at(address string) *member {
	return ordered.First(q.all, func(m *member) bool { return m.address == address })
}

func (q *Quorum) find(id uint64) *member {
	return ordered.First(q.all, func(m *member) bool { return m.id == id })
}

// with returns the members with these roles, sorted by address.
func (q *Quorum) with(roles ...role) (found []*member) {
	for _, m := range q.all {
		if slices.Contains(roles, m.role) {
			found = append(found, m)
		}
	}
	return found
}

func addresses(members []*member) []string {
	all := make([]string, len(members))
	for i, m := range members {
		all[i] = m.address
	}
	return all
}

// members returns the addresses of all members that receive the log.
func (q *Quorum) members() []string { return addresses(q.with(voter, joining)) }

// initialMembers returns the initial members of a log without a snapshot that contains them.
func (q *Quorum) initialMembers(entries []*raftpb.Entry) []string {
	if members := q.identity.GetBirth().GetMembers(); len(members) > 0 {
		return members
	}
	for _, entry := range entries {
		if command, _, err := readEntry(entry); err == nil && len(command.GetBeginEpoch().GetMembers()) > 0 {
			return command.GetBeginEpoch().GetMembers()
		}
	}
	return q.listed
}

// setInitialMembers sets the members with which the log began. A member that was started later can have a different
// list.
func (q *Quorum) setInitialMembers(members []string) {
	for _, address := range members {
		if m := q.at(address); m == nil || m.role != voter {
			q.applyToLibrary(raftpb.ConfChangeAddNode, q.state.nodeOf(address))
		}
	}
	for _, m := range q.with(voter, joining) {
		if !slices.Contains(members, m.recorded) {
			q.applyToLibrary(raftpb.ConfChangeRemoveNode, m.id)
		}
	}
	q.arrange(members, nil)
}

func (q *Quorum) applyToLibrary(kind raftpb.ConfChangeType, id uint64) {
	q.raft.ApplyConfChange(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: &kind, NodeId: &id}}})
}

// memberChanged handles an applied entry about one member.
func (q *Quorum) memberChanged(ctx actors.Context, index uint64, changed *local.ChangeMember) {
	q.membersMoved(ctx, index)
	if q.changing == changed.Address {
		q.changing = ""
	}
	ctx.Log().Info().Str("master", changed.Address).Stringer("kind", changed.Kind).Strs("members", q.members()).Msg("the members of the quorum have changed")
}

// membersMoved handles changes of the members or their addresses that the snapshot doesn't contain yet.
func (q *Quorum) membersMoved(ctx actors.Context, index uint64) {
	q.arrange(q.state.members, q.state.joining)
	// After a restart of all members, each must know the current voters before any member can report the commit index.
	// Also, a joining member can use only a snapshot that contains it.
	q.storage.outdated = true
	q.writeLog(ctx, &local.WriteQuorumLog{Commit: index, Blank: q.blank})
}

// recordsChange is the value of q.changing while the disks and addresses of members are being recorded.
const recordsChange = "records"

// recordMembers writes the disks and current addresses of members to the log. Versions without identities can't read
// this entry, so the first one waits until all members have sent an ID.
func (q *Quorum) recordMembers(ctx actors.Context) {
	if !q.leads() || q.changing != "" {
		return
	}
	// Records are applied one by one, and each address identifies one member. A member therefore leaves its address
	// before another one gets it.
	var vacated, changed []*local.MemberRecord
	for _, m := range q.with(voter, joining) {
		if m.disk == "" && len(q.state.records) == 0 {
			return
		}
		disk := cmp.Or(m.disk, q.state.diskOf(m.id))
		if disk == q.state.diskOf(m.id) && m.address == m.recorded {
			continue
		}
		if next := q.at(m.recorded); next != nil && next != m {
			vacated = append(vacated, &local.MemberRecord{Address: fmt.Sprint("moving-", m.id), Id: disk, Node: m.id})
		}
		changed = append(changed, &local.MemberRecord{Address: m.address, Id: disk, Node: m.id})
	}
	if len(changed) == 0 {
		return
	}
	records := &local.RecordMembers{Members: append(vacated, changed...)}
	if q.propose(ctx, &local.QuorumCommand{Command: &local.QuorumCommand_RecordMembers{RecordMembers: records}}) {
		q.changing = recordsChange
		q.settle(ctx)
	}
}

func (q *Quorum) membersRecorded(ctx actors.Context, index uint64) {
	q.membersMoved(ctx, index)
	for _, m := range q.with(voter, joining) {
		switch disk := q.state.diskOf(m.id); {
		case disk == "" || disk == m.disk:
		case m == q.self:
			// The leader received its last message from an earlier disk. The current disk is recorded once this member
			// reports that it is blank.
			q.markBlank(ctx)
		default:
			m.disk = disk
		}
	}
	if q.changing == recordsChange {
		q.changing = ""
	}
}

var libraryChanges = map[local.ChangeMember_Kind]raftpb.ConfChangeType{
	local.ChangeMember_JOINS:  raftpb.ConfChangeAddLearnerNode,
	local.ChangeMember_COUNTS: raftpb.ConfChangeAddNode,
	local.ChangeMember_LEAVES: raftpb.ConfChangeRemoveNode,
}

// proposeMember proposes the change of one member. Only one change is allowed at a time, so that the majorities before
// and after it have a master in common.
func (q *Quorum) proposeMember(ctx actors.Context, kind local.ChangeMember_Kind, address string) bool {
	node := q.state.nodeOf(address)
	if kind == local.ChangeMember_JOINS {
		node = q.state.freeNode(address)
	}
	command := q.signed(&local.QuorumCommand{Command: &local.QuorumCommand_ChangeMember{ChangeMember: &local.ChangeMember{Kind: kind, Address: address}}})
	change := &raftpb.ConfChangeV2{
		Changes: []*raftpb.ConfChangeSingle{{Type: libraryChanges[kind].Enum(), NodeId: &node}}, Context: encode(command),
	}
	if !q.proposeEntry(ctx, &raftpb.Entry{Type: raftpb.EntryConfChangeV2.Enum(), Data: encode(change)}) {
		return false
	}
	q.changing = address
	return true
}

// changeMembers handles an operator's request to add or remove a master.
func (q *Quorum) changeMembers(ctx actors.Context, msg *local.ChangeMasters) {
	if !q.leads() || q.changing != "" {
		ctx.Reply(&local.MastersChanged{Again: true})
		return
	}
	kind, address := local.ChangeMember_JOINS, msg.Add
	if msg.Remove != "" {
		kind, address = local.ChangeMember_LEAVES, msg.Remove
	}
	if refusal := q.refuseChange(kind, address); refusal != "" {
		ctx.Reply(&local.MastersChanged{Refusal: refusal})
		return
	}
	if kind == local.ChangeMember_LEAVES && address == q.self.address {
		q.handOver(ctx, q.self)
		ctx.Reply(&local.MastersChanged{Again: true})
		return
	}
	if m := q.at(address); m != nil && m.role != outside {
		address = m.recorded
	}
	if !q.proposeMember(ctx, kind, address) {
		ctx.Reply(&local.MastersChanged{Again: true})
		return
	}
	q.proposals[q.serial] = proposal{asker: ctx.Sender(), members: true}
	q.settle(ctx)
}

// refuseChange returns the reason why a change isn't possible, or an empty string if it is.
func (q *Quorum) refuseChange(kind local.ChangeMember_Kind, address string) string {
	m, voters := q.at(address), q.with(voter)
	if kind == local.ChangeMember_JOINS {
		if m != nil && m.role != outside {
			return address + " is already one of the masters"
		}
		return ""
	}
	if m == nil || m.role == outside {
		return address + " is not one of the masters: " + strings.Join(q.members(), ", ")
	}
	if m.role == joining {
		return ""
	}
	if len(voters) == 1 {
		return address + " is the only master"
	}
	var missing []string
	for _, other := range voters {
		if other != m && other != q.self && other.quiet >= q.patience() {
			missing = append(missing, other.address)
		}
	}
	left := len(voters) - 1
	if left-len(missing) <= left/2 {
		return fmt.Sprintf("without %s, no master could lead: %d of %d masters are required, and %s can't be reached; start the missing masters or remove them first",
			address, left/2+1, left, strings.Join(missing, ", "))
	}
	return ""
}

// admitJoined makes a joining member a voter once it has almost the whole log. Before that, the others would only have
// to wait for it.
func (q *Quorum) admitJoined(ctx actors.Context) {
	if !q.leads() || q.changing != "" {
		return
	}
	for _, m := range q.with(joining) {
		if m.quiet < q.patience() && q.written(m) > 0 && q.written(m)+kept >= q.raft.BasicStatus().GetCommit() {
			q.proposeMember(ctx, local.ChangeMember_COUNTS, m.recorded)
			q.settle(ctx)
			return
		}
	}
}
