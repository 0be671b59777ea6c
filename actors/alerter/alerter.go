// Package alerter contains the actor of a leading master that decides who is notified of which problem, and when.
//
// Every few seconds, the alerter gets the list of `troupe trouble` from its adapter, and follows each problem from its
// start to its end (problems.go). It marks a problem as due for each receiver that has to learn of it (rules.go), and
// sends everything that is due for a receiver in one message (delivery.go). There is no queue of messages.
//
// The alerter also keeps the problems and the finished deployments of the last week, with or without receivers.
//
// Guarantees:
//   - A problem is durable before it is sent, and stays due until the receiver has accepted it, for up to a week after its
//     end. A failover repeats at most the last message to each receiver.
//   - A problem is resolved only if its observer has been connected for long enough to find it, or was removed.
//   - A master sends problems only shortly after a successful write, so a former leader doesn't contradict its successor.
//   - A receiver gets nothing from outside its group.
//   - Delays are measured with timers, so a change of the clock neither announces nor resolves a problem.
package alerter

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
)

// Kind is the kind of the actor, and its name in a node.
const Kind = "alerter"

// checkInterval is the time between two requests for the problems.
const checkInterval = 5 * time.Second

// Alerter is the actor's state.
type Alerter struct {
	registrar, sender actors.PID

	// uptime is the sum of all check intervals, and checked its value when the last list of problems arrived.
	uptime, checked time.Duration

	// These maps have the keys of the registry's entries. The problems are ordered by age.
	receivers ordered.Map[string, *receiver]
	silences  ordered.Map[string, *alerts.Silence]
	problems  ordered.Map[string, *problem]

	storage storage
}

// New returns an alerter.
func New(config *alerts.AlerterConfig) *Alerter {
	return &Alerter{registrar: actors.MustParsePID(Kind, config.RegistrarPid), sender: actors.MustParsePID(Kind, config.SenderPid)}
}

// Receive implements actors.Actor.
func (a *Alerter) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		a.load(ctx)
		ctx.After(checkInterval, &alerts.CheckDue{})
	case *alerts.LoadDue:
		a.load(ctx)
	case *local.EntriesFetched:
		a.entriesFetched(ctx, msg)
	case *local.RegistryOperationApplied:
		a.entriesStored(ctx, msg)
	case *alerts.CheckDue:
		a.checkDue(ctx)
	case *alerts.ProblemsFound:
		a.problemsFound(ctx, msg)
	case *alerts.MessageSent:
		a.messageSent(ctx, msg)
	case *alerts.AddReceiver:
		a.respond(ctx, func() *alerts.AlertsChanged { return a.addReceiver(ctx, msg) })
	case *alerts.DeleteReceiver:
		a.respond(ctx, func() *alerts.AlertsChanged { return a.deleteReceiver(msg) })
	case *alerts.SetSilence:
		a.respond(ctx, func() *alerts.AlertsChanged { return a.setSilence(ctx, msg) })
	case *alerts.ListAlerts:
		a.list(ctx, msg)
	}
}

func (a *Alerter) checkDue(ctx actors.Context) {
	a.uptime += checkInterval
	ctx.After(checkInterval, &alerts.CheckDue{})
	if a.storage.loaded {
		ctx.Send(a.sender, &alerts.FindProblems{Failing: a.failingReceivers(), Observers: a.openObservers()})
	}
}

func (a *Alerter) problemsFound(ctx actors.Context, found *alerts.ProblemsFound) {
	if !a.storage.loaded {
		return
	}
	a.expireSilences(ctx)
	a.follow(ctx, found)
	a.markProblems(ctx)
	a.addEvents(found.Events)
	a.prune(ctx)
	a.store(ctx)
}
