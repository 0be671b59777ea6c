package quorum

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// A master whose log belongs to no cluster waits, and sends a hello to all masters that it was started with. Then there
// are two possibilities:
//   - A new cluster begins. For this, all listed masters must be connected, wait as well, and have the same list and
//     empty logs. If backups were restored, more than half of the masters must have the same backup, and no cluster may
//     have begun from it. The master with the first address generates the cluster ID, and sends it to the others once
//     it is on disk.
//   - The master joins a cluster that lists it as a member, with an empty log (blank.go).
//
// The identity of a cluster contains the IDs of the disks with which it begins. Therefore the other founders can begin
// the cluster whenever they receive its identity.

// waiting is the state of a master whose log belongs to no cluster.
type waiting struct {
	// snapshot is the restored backup, or nil if the log is empty.
	snapshot *wire.LogSnapshot
	// without contains the masters that an operator doesn't want to wait for.
	without []string
	beats   int
	// claimed is the address of an unlisted master that lists this one. claimedAt is the beat of its last message.
	claimed   string
	claimedAt int
	// reason explains why no cluster begins yet. logged is the last reason that was logged.
	reason, logged string
	// former contains the members of the cluster that this master joined without receiving any entry.
	former []string
}

// loneSilences is the time for which a master that was started with only its own address waits for messages from
// masters that list it as a member. It is a multiple of the silence timeout. Reconnecting to a master that was down can
// take five seconds.
const loneSilences = 5

// await starts to wait for a cluster, with the content of the log.
func (q *Quorum) await(ctx actors.Context, log *local.QuorumLogRead) error {
	q.state = newState()
	w := &waiting{former: log.GetIdentity().GetBirth().GetMembers()}
	if log.GetSnapshot().GetMetadata().GetIndex() > 0 {
		if err := q.state.install(log.Snapshot.GetData()); err != nil {
			return err
		}
		w.snapshot = log.Snapshot
		q.state = state{cluster: q.state.cluster, memory: newMemory(), frameworks: map[string]*memory{}}
	}
	q.waits = w
	q.all = nil // Earlier messages are obsolete: the other masters may have different disks and logs now.
	q.arrange(q.listed, nil)
	q.self = q.at(q.address)
	q.sendHellos(ctx)
	q.found(ctx)
	q.tell(ctx)
	return nil
}

// sendHellos sends a hello to all addresses that this master was started with, and to all members. A member may have
// moved to a listed address that belongs to no known member.
func (q *Quorum) sendHellos(ctx actors.Context) {
	for _, address := range union(q.listed, addresses(q.all)) {
		if address == q.address {
			continue
		}
		to := idOf(address)
		if m := q.at(address); m != nil {
			to = m.id
		}
		ctx.Send(actors.PID{Name: Name, Address: address}, q.hello(to))
	}
}

func (q *Quorum) hello(to uint64) *wire.ConsultMember {
	hello := q.addressed(&wire.ConsultMember{Kind: wire.ConsultMember_HELLO.Enum()}, to)
	if q.waits != nil {
		hello.Members, hello.Without = q.listed, q.waits.without
		return hello
	}
	hello.Identity.Birth = q.identity.Birth
	hello.Leads, hello.Pair, hello.Reject = new(q.isLeader()), new(q.isPair()), new(q.hasElected())
	if m := q.find(to); q.isLeader() && m != nil && m.role == joining {
		hello.Blank = new(true)
	}
	if q.aside != nil {
		hello.From = nil // The others must not count this master as present, or record its address.
	}
	return hello
}

// hasElected reports whether this member's cluster has had a leader, as far as its log shows.
func (q *Quorum) hasElected() bool {
	if q.raft == nil || q.state.epoch != 0 {
		return true
	}
	first, _ := q.storage.FirstIndex()
	last, _ := q.storage.LastIndex()
	return last >= first
}

// handleHello handles a hello from another master.
func (q *Quorum) handleHello(ctx actors.Context, msg *wire.ConsultMember) {
	from := q.at(msg.GetAddress())
	switch {
	case q.aside != nil:
		q.handleHelloAside(ctx, msg)
		return
	case q.waits == nil && q.raft == nil || q.identifying != 0:
		return // The content of the disk is unknown.
	case q.waits == nil:
		q.handleHelloAsMember(ctx, msg)
		return
	case from == nil:
		q.claim(ctx, msg.GetAddress())
		return
	case from == q.self:
		return
	}
	first := from.quiet >= q.patience()
	from.quiet, from.hello = 0, msg
	if msg.GetIdentity().GetCluster() != "" {
		from.used = true
		q.consider(ctx, msg)
		return
	}
	from.used = false
	if slices.Equal(msg.Members, q.listed) && !slices.Contains(msg.Without, q.self.address) {
		q.waits.without = union(q.waits.without, msg.Without)
	}
	if first && !msg.GetReply() {
		reply := q.hello(from.id)
		reply.Reply = new(true)
		ctx.Send(from.pid, reply)
	}
	q.found(ctx)
}

func union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// handleHelloAsMember responds to a hello as a member of a cluster, and records the new address of a member that has
// moved.
func (q *Quorum) handleHelloAsMember(ctx actors.Context, msg *wire.ConsultMember) {
	theirs, expected := msg.GetIdentity().GetCluster(), q.isExpectedBy(msg)
	switch {
	case theirs == q.identity.GetCluster():
		if m := q.find(msg.GetFrom()); q.refusal(m, msg) == "" {
			q.noteSender(ctx, m, msg)
		}
		if expected && msg.GetReply() && msg.GetTo() != q.self.id && q.leader() == nil {
			q.reportConflict(ctx, "the leader expects another disk at this address; another master may run with a copy of this log. "+rejoinAdvice(msg.GetAddress()))
		}
	case theirs != "" && expected:
		q.handleOtherCluster(ctx, msg)
	}
	q.answerHello(ctx, msg)
}

// isExpectedBy reports whether a hello is from a leader that lists this master's address as a member.
func (q *Quorum) isExpectedBy(hello *wire.ConsultMember) bool {
	return hello.GetLeads() && slices.Contains(hello.Members, q.address)
}

func (q *Quorum) answerHello(ctx actors.Context, msg *wire.ConsultMember) {
	if msg.GetReply() {
		return
	}
	to := ctx.Sender()
	reply := q.hello(idOf(msg.GetAddress()))
	if from := q.at(msg.GetAddress()); from != nil {
		reply = q.hello(from.id)
		to = from.pid
	}
	reply.Reply = new(true)
	ctx.Send(to, reply)
}

// handleOtherCluster handles a hello from the leader of another cluster that lists this master as a member. If its log
// is empty, this master joins that cluster. Otherwise, it reports the conflict. It leaves a cluster that has a leader only
// if an operator has added it to the other one, because a former cluster also lists the masters that have left it.
func (q *Quorum) handleOtherCluster(ctx actors.Context, msg *wire.ConsultMember) {
	last, _ := q.storage.LastIndex()
	conflict := otherClusterAdvice(msg, q.identity.GetCluster())
	switch added := msg.GetBlank(); {
	case !added && q.leader() != nil:
	case last == 0:
		q.leaveRaft(ctx, "this master joins another cluster")
		q.join(ctx, msg)
	case added:
		q.standAside(ctx, &aside{added: conflict})
	default:
		q.reportConflict(ctx, conflict)
	}
}

func (q *Quorum) reportConflict(ctx actors.Context, conflict string) {
	q.foreign, q.foreignFor = conflict, leaderSilences*q.patience()
	q.tell(ctx)
}

// claim records that an unlisted master lists this one.
func (q *Quorum) claim(ctx actors.Context, address string) {
	if q.waits != nil {
		q.waits.claimed, q.waits.claimedAt = address, q.waits.beats
		q.found(ctx)
	}
}

// consider begins or joins the cluster of another master, if this is possible.
func (q *Quorum) consider(ctx actors.Context, msg *wire.ConsultMember) {
	identity := msg.GetIdentity()
	switch {
	case q.placeIn(identity.GetBirth()) >= 0 && !msg.GetReject():
		// After an election, this disk could be a copy from before the founder's first vote.
		q.begin(ctx, &wire.QuorumIdentity{Cluster: identity.Cluster, Birth: identity.Birth})
	case slices.Contains(msg.Members, q.address) && (q.waits.snapshot == nil || msg.GetCluster() == q.state.cluster) && (msg.GetLeads() || msg.GetPair()):
		q.join(ctx, msg)
	default:
		q.found(ctx)
	}
}

// placeIn returns the position of this master among the founders of a cluster, or -1. Hosts that were cloned from one
// image have the same disk ID, so the address decides. A founder with a unique ID may have moved.
func (q *Quorum) placeIn(birth *wire.QuorumBirth) int {
	founders, disk := birth.GetFounders(), q.identity.GetMember()
	here, first := slices.Index(birth.GetMembers(), q.address), slices.Index(founders, disk)
	switch {
	case first < 0 || len(founders) != len(birth.GetMembers()):
		return -1
	case here >= 0 && founders[here] == disk:
		return here
	case here >= 0 && founders[here] == "" || slices.Contains(founders[first+1:], disk):
		return -1
	}
	return first
}

// join makes this master a member of an existing cluster, with an empty log. A restored backup is kept next to it.
func (q *Quorum) join(ctx actors.Context, msg *wire.ConsultMember) {
	identity := &wire.QuorumIdentity{
		Cluster: msg.GetIdentity().Cluster, Member: q.identity.Member, Node: msg.To, Birth: msg.GetIdentity().GetBirth()}
	ctx.Log().Info().Str("cluster", identity.GetCluster()).Str("through", msg.GetAddress()).Msg("joining the cluster, copying the state from the other masters")
	q.waits, q.identity, q.joined = nil, identity, true
	q.writeIdentity(ctx, &local.WriteQuorumLog{Anew: true, KeepFormer: true, Blank: true, Identity: identity})
}

// begin makes this master one of the first members of a cluster. Its log begins with the restored backup, if any.
func (q *Quorum) begin(ctx actors.Context, identity *wire.QuorumIdentity) {
	identity.Member, identity.Node = q.identity.Member, new(idOf(identity.Birth.Members[q.placeIn(identity.Birth)]))
	write := &local.WriteQuorumLog{Anew: true, Identity: identity, Snapshot: q.waits.snapshot}
	if write.Snapshot != nil {
		write.Term, write.Commit = write.Snapshot.GetMetadata().GetTerm(), write.Snapshot.GetMetadata().GetIndex()
	}
	ctx.Log().Info().Str("cluster", identity.GetCluster()).Strs("masters", identity.GetBirth().GetMembers()).Msg("creating a new cluster")
	q.waits, q.identity = nil, identity
	q.writeIdentity(ctx, write)
}

// found begins a new cluster if this is possible and this master is the first founder.
func (q *Quorum) found(ctx actors.Context) {
	founders, reason := q.founders()
	q.waits.reason = reason
	if q.waits.beats >= q.patience() && reason != q.waits.logged {
		q.waits.logged = reason
		ctx.Log().Info().Str("reason", reason).Msg("waiting to create or join a cluster")
	}
	if reason == "" && founders[0] == q.self {
		birth := &wire.QuorumBirth{Members: q.listed, Founders: make([]string, len(q.listed)), Founded: new(ctx.Now().Unix())}
		for _, m := range founders {
			disk := m.hello.GetIdentity()
			if m == q.self {
				disk = q.identity
			}
			birth.Founders[slices.Index(q.listed, m.address)] = disk.GetMember()
		}
		q.begin(ctx, &wire.QuorumIdentity{Cluster: new(ctx.NewID()), Birth: proto.CloneOf(birth)})
	}
	q.tell(ctx)
}

// founders returns the masters whose logs a new cluster begins with, or the reason why it can't begin yet.
func (q *Quorum) founders() (founders []*member, reason string) {
	w := q.waits
	if w.claimed != "" && w.beats-w.claimedAt < 2*q.patience() {
		return nil, fmt.Sprintf("%s lists this master as a member, but --masters=%s of this master doesn't contain it", w.claimed, strings.Join(q.listed, ","))
	}
	if len(q.listed) == 1 && slices.ContainsFunc(w.former, func(address string) bool { return address != q.address }) {
		return nil, fmt.Sprintf("this master joined the cluster of %s; start it with these --masters", strings.Join(w.former, ", "))
	}
	if len(q.listed) == 1 && w.beats < loneSilences*q.patience() {
		return nil, "checking whether another master lists this one as a member"
	}
	var missing []string
	// backups counts the masters with a different backup. members contains the masters that already have a cluster, which
	// began from the same backup if this master has one.
	backups := 0
	var members []*member
	for _, m := range q.all {
		switch hello := m.hello; {
		case m == q.self:
			founders = append(founders, m)
		case m.quiet >= q.patience() || hello == nil:
			if !slices.Contains(w.without, m.address) || q.mayHaveRegistry(m) {
				missing = append(missing, m.address)
			}
		case hello.GetIdentity().GetCluster() != "":
			if q.state.cluster == "" || hello.GetCluster() == q.state.cluster {
				members = append(members, m)
			}
		case !slices.Equal(hello.Members, q.listed):
			return nil, fmt.Sprintf("%s was started with --masters=%s, but this master with --masters=%s; all masters need the same list",
				m.address, strings.Join(hello.Members, ","), strings.Join(q.listed, ","))
		case hello.GetCluster() == q.state.cluster:
			founders = append(founders, m)
		default:
			backups++
		}
	}
	switch {
	case len(members) > 0:
		return nil, q.joinAdvice(members)
	case len(missing) > 0:
		return nil, q.missingAdvice(missing)
	case q.state.cluster == "" && backups > 0:
		return nil, "a backup was restored on another master; a cluster is created from it once more than half of the masters have it"
	case len(founders) <= len(q.listed)/2:
		return nil, fmt.Sprintf("%d of %d masters have the restored backup; a cluster is created from it once more than half of them have it",
			len(founders), len(q.listed))
	}
	return founders, ""
}

// initWithout begins a cluster without some missing masters, at the request of an operator.
func (q *Quorum) initWithout(ctx actors.Context, msg *local.InitQuorum) {
	refuse := func(format string, values ...any) {
		ctx.Reply(&local.MastersChanged{Refusal: fmt.Sprintf(format, values...)})
	}
	if q.waits == nil {
		refuse("this master already belongs to a cluster")
		return
	}
	for _, address := range msg.Without {
		m := q.at(address)
		switch {
		case m == nil:
			refuse("%s is not one of the masters: %s", address, strings.Join(q.listed, ","))
			return
		case m == q.self || m.quiet < q.patience():
			refuse("%s is running", address)
			return
		case q.mayHaveRegistry(m):
			refuse("%s may have the state of an existing cluster; start it", address)
			return
		}
	}
	without := union(nil, msg.Without)
	if left := len(q.listed) - len(without); left <= len(q.listed)/2 {
		refuse("only %d of %d masters would be left, but more than half are required; start the missing masters", left, len(q.listed))
		return
	}
	q.waits.without = without
	q.sendHellos(ctx)
	q.found(ctx)
	ctx.Reply(&local.MastersChanged{Members: q.listed})
}

// mayHaveRegistry reports whether this master, which has no registry, knows that a missing one belonged to a cluster.
func (q *Quorum) mayHaveRegistry(m *member) bool {
	return q.waits.snapshot == nil && (m.used || slices.Contains(q.waits.former, m.address))
}

// waitingReason returns the reason why this master belongs to no cluster yet, or an empty string if it belongs to one.
func (q *Quorum) waitingReason() string {
	if q.waits == nil {
		return ""
	}
	return q.waits.reason
}

// handleMemberMessage handles messages that members of a cluster send to each other. They show that the sender lists
// this master. A leader of a version without identities sends no hello, so this master joins its cluster immediately.
func (q *Quorum) handleMemberMessage(ctx actors.Context, msg *wire.ConsultMember) {
	if msg.Identity != nil && q.at(msg.GetAddress()) == nil {
		q.claim(ctx, msg.GetAddress())
	}
	if from := q.at(msg.GetAddress()); from != nil && msg.GetKind() == wire.ConsultMember_UNABLE {
		from.used = true
	}
	leads := false
	switch msg.GetKind() {
	case wire.ConsultMember_HEARTBEAT, wire.ConsultMember_APPEND, wire.ConsultMember_INSTALL_SNAPSHOT:
		leads = true
	}
	if !leads || msg.Identity != nil || msg.GetCluster() == "" || !slices.Contains(msg.Members, q.address) ||
		q.waits.snapshot != nil && msg.GetCluster() != q.state.cluster {
		return
	}
	q.join(ctx, &wire.ConsultMember{To: new(idOf(q.address)), Address: new(ctx.Sender().Address), Identity: &wire.QuorumIdentity{}})
}
