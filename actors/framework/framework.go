package framework

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/wire"
)

// Framework is the actor that runs a Scheduler.
type Framework struct {
	scheduler Scheduler `image:"inplace"`
	config    *local.FrameworkConfig
	info      *mesos.FrameworkInfo

	link  link
	id    identity
	tasks taskTable
	dice  *actors.Dice
	// changes is the number of changes that the scheduler has stored.
	changes uint64
	// troubles is the last report, without the problem of storeWatch; nil if there was none.
	troubles   *wire.ReportTroubles
	readiness  readiness
	storeWatch storeWatch
	outbox     outbox
	references publisher
	stops      stopTable
	revisions  revisionWatch
	waits      waits
	// volumeRequests is the number of requests that all VolumeLocators have sent.
	volumeRequests uint64
	// outcome is set when the framework is about to end, and ended when it has ended.
	outcome *local.FrameworkFinished
	ended   bool
	// teardowns is the number of TEARDOWN calls whose confirmation the framework has waited for.
	teardowns int
}

// New returns the actor. It doesn't modify the config.
func New(config *local.FrameworkConfig, scheduler Scheduler) *Framework {
	info := proto.CloneOf(config.Info)
	if _, outlives := scheduler.(Outliving); outlives && config.AppId != "" { // Another scheduler couldn't use its stored state again.
		info.Labels = withLabel(info.Labels, references.OwnerLabel, config.AppId)
	}
	return &Framework{scheduler: scheduler, config: config, info: info}
}

// Receive implements actors.Actor.
func (f *Framework) Receive(ctx actors.Context, msg actors.Message) {
	if _, stored := msg.(*local.EntriesStored); stored || f.outcome == nil {
		f.receive(ctx, msg)
	} else if f.awaitsTeardown() {
		f.receiveWhileFinishing(ctx, msg)
	}
	f.reportReadiness(ctx)
	f.requestStops(ctx)
	f.watchRevisions(ctx)
	if f.publishReferences(ctx); f.outcome != nil {
		f.abandonHeld()
	}
	if f.outcome != nil && !f.ended && !f.storing() && !f.awaitsTeardown() {
		f.tearDown(ctx)
	}
	f.watchStore(ctx)
	f.outbox.endTurn(ctx, f.changes, &f.references)
}

func (f *Framework) receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		f.started(ctx)
	case *local.EntriesFetched:
		f.entriesFetched(ctx, msg)
	case *local.EntriesStored:
		f.entriesStored(ctx, msg)
	case *local.MasterDetected:
		f.masterDetected(ctx, msg)
	case *local.NodeDisconnected:
		f.peerLost(ctx, msg.Pid, msg.Reason, msg)
	case *local.ActorTerminated:
		f.peerLost(ctx, msg.Pid, msg.Reason, msg)
	case *local.SubscriptionDue:
		f.subscribe(ctx)
	case *local.HeartbeatCheckDue:
		f.heartbeatCheckDue(ctx)
	case *local.ReconciliationDue:
		f.reconciliationDue(ctx)
	case *local.FinalReconciliationDue:
		f.findTasks(ctx)
	case *local.WaitingCheckDue:
		f.waitsDue(ctx)
	case *local.StoreCheckDue:
		f.storeCheckDue(ctx)
	case *wire.ReferencesPublished:
		f.referencesPublished(ctx, msg)
	case *local.ReferencesDue:
		f.references.due(ctx)
	case *wire.StopsDecided:
		f.stopsDecided(ctx, msg)
	case *local.StopsDue:
		f.stops.timer, f.stops.due = 0, true
	case *wire.RevisionsChanged:
		f.revisionsChanged(ctx, msg)
	case *local.RevisionsDue:
		f.revisions.timer, f.revisions.due = 0, true
	case *wire.SchedulerCallRefused:
		f.callRefused(ctx, msg)
	case *schedulerv1.Event:
		f.event(ctx, msg)
	case *offers.Batch: // from a master on this node
		f.event(ctx, offers.Event(msg))
	case *local.HandleRequest:
		f.request(ctx, msg)
	default:
		f.forward(ctx, msg)
	}
}

func (f *Framework) started(ctx actors.Context) {
	f.dice = actors.NewDice(ctx.NewID())
	f.watchWaits(ctx)
	f.loadID(ctx)
	if f.config.MasterPid != "" {
		f.masterDetected(ctx, &local.MasterDetected{Pid: f.config.MasterPid})
	}
}

// event handles an event from the master, or one that the framework generates itself. It ignores events from former
// masters, and events before the subscription is granted: a master that was suspended, replaced and elected again still
// sends its old events, which may be outdated.
func (f *Framework) event(ctx actors.Context, event *schedulerv1.Event) {
	fromMaster := f.isMaster(ctx.Sender())
	late := fromMaster && !f.link.subscribed && event.GetType() != schedulerv1.Event_SUBSCRIBED && event.GetType() != schedulerv1.Event_ERROR
	if f.ended || late || !fromMaster && ctx.Sender() != ctx.Self() {
		return
	}
	f.link.heard = f.link.heard || fromMaster
	switch {
	case !f.id.storing, event.GetType() == schedulerv1.Event_ERROR:
	case event.GetType() == schedulerv1.Event_SUBSCRIBED: // subscribed delays the rest
	default:
		f.id.held = append(f.id.held, event)
		return
	}
	f.handleEvent(ctx, event)
}

func (f *Framework) handleEvent(ctx actors.Context, event *schedulerv1.Event) {
	s := f.session(ctx)
	switch event.GetType() {
	case schedulerv1.Event_SUBSCRIBED:
		f.subscribed(ctx, event.GetSubscribed())
	case schedulerv1.Event_HEARTBEAT:
		if f.readiness.reported != nil { // A report over HTTP can be lost, and a deployment may be waiting for it.
			f.report(ctx)
		}
	case schedulerv1.Event_OFFERS:
		f.link.used = true
		f.scheduler.Offers(s, event.GetOffers().GetOffers())
	case schedulerv1.Event_RESCIND:
		if scheduler, ok := f.scheduler.(Rescinding); ok {
			scheduler.Rescinded(s, event.GetRescind().GetOfferId())
		}
	case schedulerv1.Event_UPDATE:
		f.update(ctx, event.GetUpdate().GetStatus())
	case schedulerv1.Event_MESSAGE:
		f.executorMessage(s, event.GetMessage())
	case schedulerv1.Event_FAILURE:
		f.reconcileLostAgent(ctx, event.GetFailure())
		if scheduler, ok := f.scheduler.(Failing); ok {
			scheduler.Failure(s, event.GetFailure())
		}
	case schedulerv1.Event_ERROR:
		if reason := event.GetError().GetMessage(); !f.registerAgain(ctx, reason) {
			f.end(ctx, reason)
		}
	}
}

// end stops the framework for an external reason: after an ERROR event, the master sends nothing more.
func (f *Framework) end(ctx actors.Context, reason string) {
	ctx.Log().Error().Str("framework", f.info.GetName()).Str("reason", reason).Msg("the framework has ended")
	if f.ended {
		return
	}
	f.references.held, f.references.delays = nil, nil
	f.outbox.giveUp(f.changes)
	if scheduler, ok := f.scheduler.(Ending); ok {
		scheduler.Ended(f.session(ctx), reason)
	}
	f.finish(ctx, &local.FrameworkFinished{Failed: true, Message: reason, Interrupted: true})
}

// finish reports the outcome and stops the actor. The report comes last because its receiver may end the process.
func (f *Framework) finish(ctx actors.Context, outcome *local.FrameworkFinished) {
	f.ended = true
	f.outbox.endTurn(ctx, f.changes, &f.references)
	if report := parsePID(f.config.ReportPid); !report.IsZero() {
		ctx.Send(report, outcome)
	}
	ctx.Stop(ctx.Self())
}

// parsePID parses a PID from the config.
func parsePID(text string) actors.PID { return actors.MustParsePID("framework", text) }

func (f *Framework) callRefused(ctx actors.Context, msg *wire.SchedulerCallRefused) {
	if f.ended {
		return
	}
	if msg.GetStatus() == statusServiceUnavailable && msg.GetType() == schedulerv1.Call_SUBSCRIBE && ctx.Sender().Address != ctx.Self().Address {
		// The master answers that it is still waiting for its agents, which takes only a moment: don't increase the
		// backoff. An adapter on this node gives the same answer if the master is unreachable, which can take longer.
		f.link.backoff = 0
		f.retryLater(ctx)
		return
	}
	if msg.GetType() == schedulerv1.Call_REQUEST { // HeldOffers has sent it.
		if msg.GetStatus() == statusConflict {
			f.forward(ctx, msg)
		}
		return
	}
	ctx.Log().Warn().Stringer("call", msg.GetType()).Str("reason", msg.GetMessage()).Msg("the master refused a call")
	if scheduler, ok := f.scheduler.(Refusing); ok {
		scheduler.Refused(&Session{Context: ctx, framework: f, refusal: msg.GetStatus()}, msg.GetType(), msg.GetMessage())
	}
	// With status 403, a master says that the framework is not subscribed, or no longer.
	if msg.GetStatus() == statusForbidden && msg.GetType() != schedulerv1.Call_SUBSCRIBE {
		f.disconnected(ctx, msg.GetMessage())
	}
}

// Status codes of the scheduler API that determine the next step.
const (
	statusUnauthorized       = 401
	statusForbidden          = 403
	statusConflict           = 409
	statusServiceUnavailable = 503
)

func (f *Framework) forward(ctx actors.Context, msg actors.Message) {
	if scheduler, ok := f.scheduler.(Receiving); ok && !f.ended && f.outcome == nil {
		scheduler.Receive(f.session(ctx), msg)
	}
}
