package coordination

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/alerter"
	"github.com/troupe-project/troupe/actors/snapshotter"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/simulation"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// ContenderKind is the first actor on a master's node. Its config is a ContenderConfig. It exists as long as the node.
const ContenderKind actors.Kind = "contender"

// The kinds that a contender spawns in addition to StoreKind, which the node must support, and the names of their
// actors.
const (
	RegistrarKind actors.Kind = "registrar"
	AllocatorKind actors.Kind = "allocator"
	MasterKind    actors.Kind = "master"
	// SenderKind is only needed with ContenderConfig.alerts, like the alerter. It is the master's view and the alerter's adapter.
	SenderKind actors.Kind = "alert-sender"
	// RunnerKind is only needed with ContenderConfig.snapshotter. It is the master's view and the snapshotter's adapter.
	RunnerKind actors.Kind = "snapshot-runner"

	MasterName = "master"
)

const (
	// The session is renewed three times within its timeout.
	beatsPerTimeout = 3
	// After this number of unanswered renewals, the session is given up. The connection counts as lost after two thirds
	// of the timeout, and the session ends a whole timeout later. Until then, a master considers itself the leader, as
	// in Mesos.
	patience = 5
)

// contender participates in the election, leads for a term, and participates again, like cmd/node.
type contender struct {
	config  *simulation.ContenderConfig
	service actors.PID
	beat    time.Duration
	missed  int
	// epoch of the current term, 0 if there is none, and of the last one.
	epoch, last uint64
	// parts are the actors of the term, in spawn order.
	parts []actors.PID
	// over: the term has ended, and its actors are being stopped.
	over bool
}

func newContender(config *simulation.ContenderConfig) *contender {
	return &contender{
		config: config, service: mustParse(config.GetCoordinationPid()),
		beat: time.Duration(config.GetSessionTimeoutNanos()) / beatsPerTimeout,
	}
}

// Receive implements actors.Actor.
func (c *contender) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started, *simulation.SessionDue:
		c.keepSession(ctx)
	case *simulation.LeaderKnown:
		c.leaderKnown(ctx, msg)
	case *local.ActorTerminated:
		c.partEnded(ctx, msg)
	}
}

func (c *contender) keepSession(ctx actors.Context) {
	ctx.After(c.beat, &simulation.SessionDue{})
	if c.missed++; c.missed > patience {
		c.endTerm(ctx)
	}
	if c.over {
		return // A master can't succeed itself.
	}
	self := actors.PID{Name: MasterName, Address: ctx.Self().Address}
	ctx.Send(c.service, &simulation.StandForLeader{Candidate: self.Text()})
}

func (c *contender) leaderKnown(ctx actors.Context, msg *simulation.LeaderKnown) {
	if msg.GetEpoch() < c.epoch {
		return // The message was delayed.
	}
	c.missed = 0
	switch {
	case c.epoch == 0 && msg.GetLeading() && msg.GetEpoch() > c.last:
		c.epoch, c.last = msg.GetEpoch(), msg.GetEpoch()
		c.lead(ctx)
	case c.epoch == 0 && msg.GetLeading():
		// This refers to an ended term: the message about leaving the election was lost.
		ctx.Send(c.service, &simulation.LeaveElection{})
	case c.epoch != 0 && (!msg.GetLeading() || msg.GetEpoch() != c.epoch):
		c.endTerm(ctx)
	}
}

// endTerm stops the actors of the term in reverse spawn order. It leaves the election only when all have ended, so that
// they never coexist with a successor.
func (c *contender) endTerm(ctx actors.Context) {
	if c.epoch == 0 || c.over {
		return
	}
	c.over = true
	for _, part := range slices.Backward(c.parts) {
		ctx.Stop(part)
	}
}

// partEnded ends the term, since a leader needs all of its actors. When all have ended, the node may participate in the
// election again.
func (c *contender) partEnded(ctx actors.Context, msg *local.ActorTerminated) {
	ended, err := actors.ParsePID(msg.GetPid())
	if err != nil || !slices.Contains(c.parts, ended) {
		return
	}
	c.endTerm(ctx)
	c.parts = slices.DeleteFunc(c.parts, func(part actors.PID) bool { return part == ended })
	if len(c.parts) == 0 {
		c.epoch, c.over, c.missed = 0, false, 0
		ctx.Send(c.service, &simulation.LeaveElection{})
	}
}

// lead starts a term with the same actors as cmd/node. Each term has a master with a new ID.
func (c *contender) lead(ctx actors.Context) {
	master := actors.PID{Name: MasterName, Address: ctx.Self().Address, Incarnation: ctx.Self().Incarnation}
	store := c.spawn(ctx, "registry-store", StoreKind, &simulation.RegistryStoreConfig{
		CoordinationPid: c.config.GetCoordinationPid(), Epoch: c.epoch})
	registrarConfig := proto.CloneOf(c.config.GetRegistrar())
	registrarConfig.StorePid = store.Text()
	registrar := c.spawn(ctx, "registrar", RegistrarKind, registrarConfig)
	allocatorConfig := proto.CloneOf(c.config.GetAllocator())
	allocatorConfig.MasterPid = master.Text()
	allocator := c.spawn(ctx, "allocator", AllocatorKind, allocatorConfig)
	masterConfig := proto.CloneOf(c.config.GetMaster())
	masterConfig.RegistrarPid, masterConfig.AllocatorPid = registrar.Text(), allocator.Text()
	if c.config.GetAlerts() {
		masterConfig.ViewPid = c.spawn(ctx, string(SenderKind), SenderKind, nil).Text()
		c.spawn(ctx, alerter.Kind, alerter.Kind, &alerts.AlerterConfig{RegistrarPid: registrar.Text(), SenderPid: masterConfig.ViewPid})
	}
	if c.config.GetSnapshotter() {
		masterConfig.ViewPid = c.spawn(ctx, string(RunnerKind), RunnerKind, nil).Text()
		c.spawn(ctx, snapshotter.Kind, snapshotter.Kind, &snapshots.SnapshotterConfig{RegistrarPid: registrar.Text(), RunnerPid: masterConfig.ViewPid})
	}
	c.spawn(ctx, MasterName, MasterKind, masterConfig)
}

func (c *contender) spawn(ctx actors.Context, name string, kind actors.Kind, config actors.Message) actors.PID {
	part := ctx.Spawn(name, kind, config)
	c.parts = append(c.parts, part)
	ctx.Watch(part)
	return part
}
