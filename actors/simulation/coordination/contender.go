package coordination

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/supervision"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/simulation"
)

// ContenderKind is the first actor on a master's node. Its config is a ContenderConfig. It exists as long as the node.
const ContenderKind actors.Kind = "contender"

// The kinds that a contender and its terms spawn in addition to StoreKind, which the node must support, and the names of their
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
	// term is the supervisor of the current term, and adapters contains its adapters that haven't stopped.
	term     actors.PID
	adapters []actors.PID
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

func (c *contender) endTerm(ctx actors.Context) {
	if c.epoch != 0 && !c.over {
		c.over = true
		ctx.Send(c.term, &local.EndTerm{})
	}
}

// partEnded stops the adapters after their term. When they have stopped too, the node resigns.
func (c *contender) partEnded(ctx actors.Context, msg *local.ActorTerminated) {
	if msg.GetPid() == c.term.Text() {
		c.over = true
		for _, adapter := range c.adapters {
			ctx.Watch(adapter)
			ctx.Stop(adapter)
		}
		return
	}
	c.adapters = slices.DeleteFunc(c.adapters, func(adapter actors.PID) bool { return adapter.Text() == msg.GetPid() })
	if len(c.adapters) == 0 {
		c.epoch, c.over, c.missed = 0, false, 0
		ctx.Send(c.service, &simulation.LeaveElection{})
	}
}

// lead starts the simulated adapters, and the term of production.
func (c *contender) lead(ctx actors.Context) {
	config := &local.TermConfig{
		OwnerPid: ctx.Self().Text(), Registrar: c.config.GetRegistrar(), Allocator: c.config.GetAllocator(), Master: c.config.GetMaster(),
		StorePid: c.open(ctx, StoreKind, &simulation.RegistryStoreConfig{CoordinationPid: c.config.GetCoordinationPid(), Epoch: c.epoch}),
	}
	if c.config.GetAlerts() {
		config.AlertSenderPid = c.open(ctx, SenderKind, nil)
	}
	if c.config.GetSnapshotter() {
		config.SnapshotRunnerPid = c.open(ctx, RunnerKind, nil)
	}
	config.ViewPid = cmp.Or(config.SnapshotRunnerPid, config.AlertSenderPid, config.Master.GetViewPid())
	c.term = ctx.Spawn(supervision.Term, supervision.Term, config)
	ctx.Watch(c.term)
}

// open starts an adapter, and returns its PID in the format of configs.
func (c *contender) open(ctx actors.Context, kind actors.Kind, config actors.Message) string {
	adapter := ctx.Spawn(string(kind), kind, config)
	c.adapters = append(c.adapters, adapter)
	return adapter.Text()
}
