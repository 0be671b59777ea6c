package quorum

import (
	"cmp"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// Kind is the kind of the actor. Name is its name in its node, to which other members send messages.
const (
	Kind actors.Kind = "quorum"
	Name string      = "quorum"
)

// Defaults of QuorumConfig.
const (
	DefaultBeat    = 200 * time.Millisecond
	DefaultSilence = time.Second
	// defaultSnapshotBytes is small compared to the memory of a master, and takes a few milliseconds to write.
	defaultSnapshotBytes = 4 << 20
)

// Quorum is one member.
type Quorum struct {
	// listed contains the addresses that this member was started with, or those of a restore, and address is its own.
	// A cluster begins with the listed members. Later, the log contains the members.
	listed  []string
	address string
	all     []*member // from the log and from listed, sorted by address
	self    *member
	// identity is the identity on disk. identifying is the correlation ID of the pending write that changes it, or 0.
	identity    *wire.QuorumIdentity
	identifying uint64
	// restorer receives a response once a backup is on disk.
	restorer actors.PID
	// waits is set while the log belongs to no cluster.
	waits *waiting
	// joined means that this member has joined a cluster since it last waited for one. Its log may be empty, and even
	// lack the cluster ID if the leader's version has no identities.
	joined bool
	// foreign describes the conflict if a leader lists this master's address, but can't use its log. It contains advice,
	// so it expires foreignFor beats after the leader's last hello.
	foreign    string
	foreignFor int
	// aside is set while this member doesn't participate because of its log (aside.go). relocated means that it may use
	// the address of another member.
	aside     *aside
	relocated bool

	log, observer actors.PID
	logDirectory  string // for messages to operators
	beat, silence time.Duration
	slack         time.Duration // added to silence; see slackBytes
	snapshotBytes int64
	dice          *actors.Dice
	life          string // random ID, renewed whenever the log is read

	// raft is nil until the log is read, while the log belongs to no cluster, and while a problem prevents this member
	// from participating.
	raft    *raft.RawNode
	storage *storage
	problem string
	retry   time.Duration
	// blank means that the log may lack votes or entries that this member acknowledged earlier (blank.go). promised is
	// the highest commit index that a leader has sent since then, or 0.
	blank    bool
	promised uint64

	requests    logRequests
	writes      []write // pending writes to the log, in order
	correlation uint64
	wrote       time.Time // time of the last completed write
	logged      int64     // bytes since the last snapshot

	state state

	// master is the candidate for leader. If it is nil, this member only votes.
	master *mesos.MasterInfo
	// begun is the Raft term in which this leader proposed its first entry.
	begun uint64

	beats     int // since the last message from the leader, or since the leader's last quorum check
	campaign  actors.Timer
	suspected bool    // the connection to the leader broke, and no message has arrived since
	former    *member // the current or last leader
	watched   *member // the leader whose disconnection is reported to this actor
	serial    uint64
	proposals map[uint64]proposal // not applied yet, by serial number
	reads     []read              // pending, in the order of their requests
	// handover counts the beats of a transfer of the leadership. held contains the entries that wait for its end.
	handover int
	held     []*raftpb.Entry
	// instances contains the candidates for leader of each framework, by framework name. elected contains the IDs of
	// instances whose election is being written.
	instances     map[string][]*instance
	elected       map[string]string
	changing      string // address of the member whose change is being written
	dismissed     bool   // another master reported that this one isn't a member
	told          *local.LeadershipChanged
	lastComplaint string
}

// proposal is a pending change, whose result is sent to asker.
type proposal struct {
	asker       actors.PID
	correlation uint64
	members     bool // an operator changes the members
}

func (q *Quorum) answerProposal(ctx actors.Context, p proposal, failure string) {
	if p.members {
		ctx.Send(p.asker, &local.MastersChanged{Again: failure != "", Members: q.members()})
		return
	}
	ctx.Send(p.asker, &local.EntriesStored{Correlation: p.correlation, Error: failure})
}

// New returns a member that reads its log when it starts.
func New(config *local.QuorumConfig) *Quorum {
	q := &Quorum{
		log: mustParse(config.LogPid), observer: mustParse(config.ObserverPid),
		beat:          cmp.Or(time.Duration(config.BeatNanos), DefaultBeat),
		silence:       cmp.Or(time.Duration(config.SilenceNanos), DefaultSilence),
		snapshotBytes: cmp.Or(config.SnapshotBytes, defaultSnapshotBytes),
		logDirectory:  config.LogDirectory,
		identity:      &wire.QuorumIdentity{},
		state:         newState(), proposals: map[uint64]proposal{},
		instances: map[string][]*instance{}, elected: map[string]string{},
	}
	q.listed, q.address = slices.Sorted(slices.Values(config.Members)), config.Self
	q.arrange(q.listed, nil)
	if q.self = q.at(config.Self); q.self == nil {
		panic("quorum: the members in the config don't include this one, " + config.Self)
	}
	return q
}

func mustParse(text string) actors.PID { return actors.MustParsePID("quorum", text) }

// Receive implements actors.Actor.
func (q *Quorum) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		q.dice = actors.NewDice(ctx.NewID())
		ctx.After(q.beat, &local.QuorumHeartbeatDue{})
		q.readLog(ctx)
	case *local.QuorumLogRead:
		q.requests.answered()
		q.requests.reading = false
		q.logRead(ctx, msg)
	case *local.QuorumLogWritten:
		q.requests.answered()
		q.logWritten(ctx, msg)
	case *local.QuorumDiskChecked:
		q.requests.answered()
		q.diskChecked(ctx, msg.Error)
	case *local.QuorumRetryDue:
		if q.aside == nil || q.aside.damage != "" {
			q.readLog(ctx)
		}
	case *wire.ConsultMember:
		q.consulted(ctx, msg)
	case *local.RefuseMember:
		q.refuse(ctx, msg.Address, msg.Reason)
		q.claim(ctx, msg.Address)
	case *local.QuorumHeartbeatDue:
		q.beatDue(ctx)
	case *local.CampaignDue:
		q.campaignDue(ctx)
	case *local.NodeDisconnected:
		q.disconnected(ctx, msg.Pid, false)
	case *local.ActorTerminated:
		q.disconnected(ctx, msg.Pid, true)
	case *local.ProblemsFound:
		q.self.troubles = msg.Troubles
	case *local.JoinElection:
		q.stand(ctx, msg)
	case *local.LeaveElection:
		q.leave(ctx)
	case *local.ReadEntries:
		q.readEntries(ctx, msg)
	case *local.CopyFrameworkData:
		q.copyMemories(ctx)
	case *local.ChangeEntries:
		q.changeEntries(ctx, msg)
	case *local.RegisterInstance:
		q.standAmongInstances(ctx, msg)
	case *local.ReleaseFramework:
		q.releaseFramework(ctx, msg)
	case *local.ChangeMasters:
		q.changeMembers(ctx, msg)
	case *local.InitQuorum:
		q.initWithout(ctx, msg)
	case *local.RestoreQuorum:
		q.restore(ctx, msg)
	case *local.ShowQuorum:
		q.show(ctx)
	}
}
