package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// state is the result of all applied entries. It is the same on all members that have applied the same entries.
type state struct {
	// cluster is the cluster's name in the log, which versions without identities compare. founded is the time at which
	// the log began.
	cluster string
	founded int64
	memory  `image:"own"` // the registry of the masters
	// leaderMember is the address of the member whose master leads.
	leaderMember string
	membership
	frameworks map[string]*memory // by name
	size       int64              // bytes of all entries
}

// memory is the replicated data of the masters, or of the instances of one framework: the leader, and the entries that
// the next leader needs.
type memory struct {
	epoch   uint64
	leader  *mesos.MasterInfo
	entries map[string][]byte
	// principal is the authenticated principal of a framework's instances. changes is the number of the last change in
	// this epoch.
	principal string
	changes   uint64
}

func newState() state { return state{memory: newMemory(), frameworks: map[string]*memory{}} }

func newMemory() memory { return memory{entries: map[string][]byte{}} }

// of returns the memory of the named framework, or that of the masters for an empty name. It returns nil for unknown
// frameworks.
func (s *state) of(framework string) *memory {
	if framework == "" {
		return &s.memory
	}
	return s.frameworks[framework]
}

// epochOf returns the epoch that begins with the entry at index. It is higher than all earlier epochs. A cluster that
// lost its log begins with the first entry again, but agents that know a higher epoch would refuse its masters.
// Therefore the upper half of the epoch is the time at which the log began, in seconds.
func (s *state) epochOf(index uint64) uint64 { return uint64(s.founded)<<32 | index&(1<<32-1) }

// begin sets the current leader of the masters or of a framework.
func (s *state) begin(index uint64, begin *local.BeginEpoch) {
	if begin.Framework != "" {
		known := s.frameworks[begin.Framework]
		if known == nil {
			known = new(newMemory())
			s.frameworks[begin.Framework] = known
		}
		known.epoch, known.leader, known.principal, known.changes = s.epochOf(index), begin.Master, begin.Principal, 0
		return
	}
	s.cluster = cmp.Or(s.cluster, begin.Cluster)
	s.founded = cmp.Or(s.founded, begin.Founded)
	s.epoch, s.leader, s.leaderMember = s.epochOf(index), begin.Master, begin.Member
}

// fenced returns the reason why a former leader of the masters or of a framework can't make changes, or an empty string
// if the epoch is the current one.
func (s *state) fenced(framework string, epoch uint64) string {
	memory := s.of(framework)
	switch {
	case memory == nil:
		return "no instance of " + framework + " has been elected yet"
	case epoch == memory.epoch:
		return ""
	case framework != "":
		return "another instance of " + framework + " is leading" // Clients know only their own epoch.
	}
	return fmt.Sprintf("another master is leading: its epoch is %d, this master's is %d", memory.epoch, epoch)
}

// change applies a change from the current leader.
func (s *state) change(change *local.ChangeEntries) {
	memory := s.of(change.Framework)
	if change.Framework != "" && change.Number <= memory.changes {
		return // The change was already applied, but its response was lost.
	}
	memory.changes = change.Number
	s.size += memory.change(change.Put, change.Delete)
}

// change applies a change, and returns the growth of the entries in bytes.
func (m *memory) change(put []*local.Entry, remove []string) (growth int64) {
	for _, key := range remove {
		growth -= m.sizeOf(key)
		delete(m.entries, key)
	}
	for _, entry := range put {
		growth -= m.sizeOf(entry.Key)
		m.entries[entry.Key] = append([]byte{}, entry.Value...) // never nil, and doesn't retain the message
		growth += m.sizeOf(entry.Key)
	}
	return growth
}

func (m *memory) sizeOf(key string) int64 {
	value, ok := m.entries[key]
	if !ok {
		return 0
	}
	return int64(len(key) + len(value))
}

// image returns the content of a snapshot.
func (s *state) image() []byte { return encode(s.kept()) }

func (s *state) kept() *local.QuorumState {
	return &local.QuorumState{
		Cluster: s.cluster, Founded: s.founded, Epoch: s.epoch, Leader: s.leader, LeaderMember: s.leaderMember,
		Entries: local.SortedEntries(s.entries), Members: s.members, Joining: s.joining, Records: s.records, Frameworks: s.memories()}
}

// memories returns the replicated data of all frameworks.
func (s *state) memories() []*local.FrameworkData {
	var all []*local.FrameworkData
	for _, name := range slices.Sorted(maps.Keys(s.frameworks)) {
		framework := s.frameworks[name]
		all = append(all, &local.FrameworkData{
			Framework: name, Principal: framework.principal, Epoch: framework.epoch, Leader: framework.leader, Changes: framework.changes,
			Entries: local.SortedEntries(framework.entries)})
	}
	return all
}

// install replaces the state with the content of a snapshot.
func (s *state) install(image []byte) error {
	kept := &local.QuorumState{}
	if err := codec.UnmarshalWire(image, kept); err != nil {
		return fmt.Errorf("the snapshot can't be read: %w", err)
	}
	*s = newState()
	s.cluster, s.founded, s.epoch, s.leader, s.leaderMember = kept.Cluster, kept.Founded, kept.Epoch, kept.Leader, kept.LeaderMember
	s.membership = membership{members: kept.Members, joining: kept.Joining, records: kept.Records}
	s.size = s.memory.change(kept.Entries, nil)
	for _, one := range kept.Frameworks {
		framework := newMemory()
		framework.principal, framework.epoch, framework.leader, framework.changes = one.Principal, one.Epoch, one.Leader, one.Changes
		s.size += framework.change(one.Entries, nil)
		s.frameworks[one.Framework] = &framework
	}
	return nil
}

func encode(message proto.Message) []byte {
	content, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
	if err != nil {
		panic(fmt.Sprintf("quorum: encode %T: %v", message, err)) // impossible, because no required field is missing
	}
	return content
}

// readEntry returns the command in an entry of the log, and the change of members that the library must apply. The
// library's own entries contain no command.
func readEntry(entry *raftpb.Entry) (*local.QuorumCommand, *raftpb.ConfChangeV2, error) {
	data := entry.GetData()
	var change *raftpb.ConfChangeV2
	if entry.GetType() == raftpb.EntryConfChangeV2 {
		change = &raftpb.ConfChangeV2{}
		if err := codec.UnmarshalWire(data, change); err != nil {
			return nil, nil, err
		}
		data = change.Context
	}
	command, err := readCommand(data)
	return command, change, err
}

// nodeIn returns the Raft ID of the member that is changed.
func nodeIn(change *raftpb.ConfChangeV2) uint64 {
	if len(change.GetChanges()) == 0 {
		return 0
	}
	return change.Changes[0].GetNodeId()
}

// errNewer means that a newer version wrote an entry.
var errNewer = errors.New("it was written by a newer version")

// apply applies an entry. If the entry changes nothing, refusal is the reason.
func (s *state) apply(index uint64, command *local.QuorumCommand, node uint64) (refusal string, err error) {
	s.membership.apply(command, node)
	switch c := command.Command.(type) {
	case *local.QuorumCommand_BeginEpoch:
		s.begin(index, c.BeginEpoch)
	case *local.QuorumCommand_ChangeEntries:
		if refusal = s.fenced(c.ChangeEntries.Framework, c.ChangeEntries.Epoch); refusal == "" {
			s.change(c.ChangeEntries)
		}
	case *local.QuorumCommand_ChangeMember, *local.QuorumCommand_RecordMembers:
	default:
		return "", errNewer
	}
	return refusal, nil
}

// apply applies committed entries.
func (q *Quorum) apply(ctx actors.Context, entries []*raftpb.Entry) {
	for _, entry := range entries {
		if len(entry.GetData()) == 0 {
			continue // The library adds an empty entry after each election.
		}
		command, change, err := readEntry(entry)
		if err == nil && change != nil {
			err = guarded(func() error { q.raft.ApplyConfChange(change); return nil })
		}
		refusal, first := "", len(q.state.members) == 0
		if err == nil {
			refusal, err = q.state.apply(entry.GetIndex(), command, nodeIn(change))
		}
		if err != nil {
			q.stepOut(ctx, fmt.Sprintf("entry %d of the log can't be read: %v; it may be from a newer version", entry.GetIndex(), err))
			return
		}
		switch c := command.Command.(type) {
		case *local.QuorumCommand_BeginEpoch:
			if framework := c.BeginEpoch.Framework; framework != "" {
				delete(q.elected, framework)
				break
			}
			if first && len(q.state.members) > 0 {
				q.setInitialMembers(q.state.members)
			}
			q.learnCluster(ctx)
			q.expectInstances()
		case *local.QuorumCommand_ChangeMember:
			q.memberChanged(ctx, entry.GetIndex(), c.ChangeMember)
		case *local.QuorumCommand_RecordMembers:
			q.membersRecorded(ctx, entry.GetIndex())
		}
		if proposal, waits := q.proposals[command.Serial]; waits && command.Proposer == q.life {
			delete(q.proposals, command.Serial)
			q.answerProposal(ctx, proposal, refusal)
		}
	}
}

func readCommand(data []byte) (*local.QuorumCommand, error) {
	command := &local.QuorumCommand{}
	return command, codec.UnmarshalWire(data, command)
}

// propose proposes a command for the log, and reports whether the library accepted it. Only the leader can propose
// commands.
func (q *Quorum) propose(ctx actors.Context, command *local.QuorumCommand) bool {
	return q.proposeEntry(ctx, &raftpb.Entry{Data: encode(q.signed(command))})
}

// signed adds the IDs by which a proposal is found when its command is applied.
func (q *Quorum) signed(command *local.QuorumCommand) *local.QuorumCommand {
	q.serial++
	command.Proposer, command.Serial = q.life, q.serial
	return command
}

func (q *Quorum) proposeEntry(ctx actors.Context, entry *raftpb.Entry) bool {
	if entry.GetType() == raftpb.EntryNormal && (q.isHandingOver() || len(q.held) > 0) {
		q.held = append(q.held, entry)
		return true
	}
	return q.pass(ctx, &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: &q.self.id, Entries: []*raftpb.Entry{entry}})
}

// lead begins an epoch if the library elected this member and its master is a candidate. Once the entry is applied, all
// changes of former leaders are applied, too.
func (q *Quorum) lead(ctx actors.Context) {
	if !q.isLeader() {
		q.begun, q.changing = 0, ""
		q.dropProposals(ctx, "this master is no longer leading")
		q.dropReads(ctx, "this master is no longer leading")
		return
	}
	term := q.raft.BasicStatus().GetTerm()
	if q.begun == term || q.master == nil {
		return
	}
	begin := &local.BeginEpoch{Master: q.master, Member: q.self.address}
	if len(q.state.members) == 0 {
		begin.Members = q.latestMembers().members
	}
	if q.state.cluster == "" {
		begin.Cluster = q.identity.GetCluster()
	}
	if q.state.founded == 0 { // A log that begins with a restored backup has a name, but no time yet.
		begin.Founded = cmp.Or(q.identity.GetBirth().GetFounded(), ctx.Now().Unix())
	}
	if q.propose(ctx, &local.QuorumCommand{Command: &local.QuorumCommand_BeginEpoch{BeginEpoch: begin}}) {
		q.begun, q.beats = term, 0
		q.settle(ctx)
	}
}

// dropProposals responds to all pending proposals with an error. It is unknown whether their changes will be applied.
func (q *Quorum) dropProposals(ctx actors.Context, reason string) {
	for _, serial := range slices.Sorted(maps.Keys(q.proposals)) {
		q.answerProposal(ctx, q.proposals[serial], reason)
	}
	clear(q.proposals)
	q.held = nil
}

func (q *Quorum) changeEntries(ctx actors.Context, msg *local.ChangeEntries) {
	if failure := q.fence(msg.Framework, msg.Principal, msg.Epoch); failure != "" {
		ctx.Reply(&local.EntriesStored{Correlation: msg.Correlation, Error: failure})
		return
	}
	q.proposeFor(ctx, msg.Correlation, &local.QuorumCommand{Command: &local.QuorumCommand_ChangeEntries{ChangeEntries: msg}})
}

// proposeFor proposes a command. The sender of the current message receives EntriesStored once the command is applied.
func (q *Quorum) proposeFor(ctx actors.Context, correlation uint64, command *local.QuorumCommand) {
	q.proposals[q.serial+1] = proposal{asker: ctx.Sender(), correlation: correlation}
	if !q.propose(ctx, command) {
		q.dropProposals(ctx, "the quorum can't accept changes at the moment")
		return
	}
	q.settle(ctx)
}

// fence returns the reason why a leader of the masters or of a framework can't read or write here in the given epoch,
// or an empty string if it can.
func (q *Quorum) fence(framework, principal string, epoch uint64) string {
	if q.problem != "" {
		return q.problem
	}
	if q.isOwnedByOther(framework, principal) {
		return refuseOwner(framework)
	}
	if failure := q.state.fenced(framework, epoch); failure != "" {
		return failure
	}
	if !q.isLeader() {
		return "this master is no longer leading"
	}
	return ""
}

// tell sends the current leadership to the observer if it has changed.
func (q *Quorum) tell(ctx actors.Context) {
	now := &local.LeadershipChanged{
		Problem: cmp.Or(q.problem, q.nonMemberReason()), Candidate: q.master.GetId(), Members: q.members(), Cluster: q.identity.GetCluster(), Waiting: q.waitingReason()}
	voters := q.with(voter)
	for _, m := range voters {
		if m.quiet < q.patience() || m == q.self {
			now.Present++
			if m != q.self && q.isLeader() {
				now.Troubles = append(now.Troubles, m.troubles...)
			}
		} else {
			now.Missing = append(now.Missing, m.address)
			if m.problem != "" {
				now.Unable = append(now.Unable, &local.QuorumMember{Address: m.address, Problem: m.problem})
			}
		}
	}
	leader := q.leader()
	q.watch(ctx, leader)
	if leader != nil && leader.address == q.state.leaderMember && (leader != q.self || q.leads()) {
		now.Leader, now.Epoch, now.Leading = q.state.leader, q.state.epoch, leader == q.self
	}
	if leader != nil && leader != q.self { // Only the leader knows which members are connected.
		now.Present, now.Missing, now.Unable = uint32(len(voters)), nil, nil
	}
	if !proto.Equal(now, q.told) {
		q.told = now
		ctx.Send(q.observer, now)
	}
}

// leads reports whether the current epoch belongs to the current candidacy of this master.
func (q *Quorum) leads() bool {
	return q.isLeader() && q.master != nil && q.master.GetId() == q.state.leader.GetId() && q.begun != 0
}

func (q *Quorum) show(ctx actors.Context) {
	shown := &local.QuorumShown{
		Cluster: q.state.cluster, Problem: cmp.Or(q.problem, q.nonMemberReason()), Waiting: q.waitingReason(), Id: q.identity.GetCluster(), Member: q.identity.GetMember()}
	leader := q.leader()
	if q.raft != nil {
		shown.Committed = q.raft.BasicStatus().GetCommit()
	}
	q.self.wrote = q.wrote
	for _, m := range q.with(voter, joining) {
		one := &local.QuorumMember{
			Address: m.address, Leading: m == leader, Present: m == q.self || m.quiet < q.patience(), Joining: m.role == joining, Problem: m.problem}
		if m == q.self || q.isLeader() {
			one.Written = q.written(m)
			if !m.wrote.IsZero() {
				one.WrittenNanos = m.wrote.UnixNano()
			}
		}
		if m == leader {
			shown.Members = append([]*local.QuorumMember{one}, shown.Members...)
		} else {
			shown.Members = append(shown.Members, one)
		}
	}
	ctx.Reply(shown)
}
