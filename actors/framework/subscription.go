package framework

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

const (
	// Unanswered subscriptions are repeated after 100 ms, since a new leader may be ready by then, and with doubled
	// intervals after that. Jitter prevents many frameworks from asking at the same moment.
	minSubscriptionBackoff = 100 * time.Millisecond
	maxSubscriptionBackoff = 30 * time.Second
	// missedHeartbeats is the number of consecutive missing heartbeats after which the master counts as lost, as the
	// documentation of the scheduler API recommends.
	missedHeartbeats = 5
	// defaultHeartbeat is the interval if the master doesn't specify one.
	defaultHeartbeat = 15 * time.Second
)

// link is the connection to the master.
type link struct {
	master     actors.PID
	watched    bool
	subscribed bool
	backoff    time.Duration
	retry      actors.Timer
	heartbeat  time.Duration
	check      actors.Timer
	// heard is set by every message from the master and reset by each check.
	heard bool
	// returning: the last SUBSCRIBE contained an ID.
	returning bool
	// used: since the last SUBSCRIBED event, offers have arrived or have been suppressed. A new subscription would not
	// know of them.
	used bool
}

// isMaster reports whether pid is the current master, in any incarnation.
func (f *Framework) isMaster(pid actors.PID) bool {
	return pid.Name == f.link.master.Name && pid.Address == f.link.master.Address
}

func (f *Framework) masterDetected(ctx actors.Context, msg *local.MasterDetected) {
	master, err := actors.ParsePID(msg.Pid)
	if err != nil {
		ctx.Log().Error().Err(err).Msg("can't use the detected master")
		return
	}
	if master == f.link.master {
		if msg.GetSame() && !f.link.subscribed {
			f.link.backoff = 0
			f.retryLater(ctx)
		}
		return
	}
	if !f.link.master.IsZero() {
		ctx.Unwatch(f.link.master)
		f.disconnected(ctx, "another master is leading")
	}
	ctx.Cancel(f.link.retry)
	f.link.master, f.link.watched, f.link.backoff = master, false, 0
	f.subscribe(ctx)
}

// subscribe sends a SUBSCRIBE call and starts a timer to repeat it. It does nothing without a master, or before the
// stored ID is loaded.
func (f *Framework) subscribe(ctx actors.Context) {
	if f.link.master.IsZero() || !f.id.loaded || f.link.subscribed || f.ended {
		return
	}
	if !f.link.watched {
		f.link.watched = true
		ctx.Watch(f.link.master)
	}
	subscribe := &schedulerv1.Call_Subscribe{
		FrameworkInfo:    proto.CloneOf(f.info),
		SuppressedRoles:  f.config.SuppressedRoles,
		OfferConstraints: f.config.OfferConstraints,
	}
	f.link.returning = f.info.Id != nil
	ctx.Send(f.link.master, &schedulerv1.Call{
		FrameworkId: f.info.Id, Type: schedulerv1.Call_SUBSCRIBE.Enum(), Subscribe: subscribe,
	})
	f.retryLater(ctx)
}

func (f *Framework) retryLater(ctx actors.Context) {
	f.link.backoff = backoff.Next(f.link.backoff, minSubscriptionBackoff, maxSubscriptionBackoff)
	jittered := time.Duration(float64(f.link.backoff) * (0.5 + f.dice.Float64()))
	ctx.Cancel(f.link.retry)
	f.link.retry = ctx.After(jittered, &local.SubscriptionDue{})
}

func (f *Framework) subscribed(ctx actors.Context, event *schedulerv1.Event_Subscribed) {
	again := f.subscribedAgain(ctx)
	if !f.link.watched { // The watch arrived just before the master started.
		f.link.watched = true
		ctx.Watch(f.link.master)
	}
	f.link.subscribed, f.link.used = true, false
	f.references.reset(ctx)
	f.references.unsupported, f.stops.due = false, true
	f.revisions.received, f.revisions.due = 0, f.revisions.used
	f.link.backoff = 0
	ctx.Cancel(f.link.retry)
	f.link.heartbeat = time.Duration(event.GetHeartbeatIntervalSeconds() * float64(time.Second))
	if f.link.heartbeat <= 0 {
		f.link.heartbeat = defaultHeartbeat
	}
	f.checkHeartbeatLater(ctx)
	ctx.Log().Info().Str("framework", event.GetFrameworkId().GetValue()).Msg("subscribed")

	s := &subscription{event: event, returned: f.info.Id != nil, again: again}
	if !s.returned {
		f.info.Id = event.GetFrameworkId()
		f.storeID(ctx)
	}
	if f.id.storing {
		f.id.waiting = s
		return
	}
	f.begin(ctx, s)
}

// subscription is a subscription granted by the master.
type subscription struct {
	event *schedulerv1.Event_Subscribed
	// returned: the framework already had this ID.
	returned bool
	// again: the scheduler already knows that the framework is subscribed.
	again bool
}

// subscribedAgain reports whether this SUBSCRIBED event answers a repeated SUBSCRIBE call, sent while the first answer
// was on its way. If the framework has an ID, the master treats the repeated call as a new connection and sends all
// offers again. The earlier offers are no longer valid then, so the scheduler is notified of a disconnection and a new
// subscription.
func (f *Framework) subscribedAgain(ctx actors.Context) bool {
	if !f.link.subscribed {
		return false
	}
	if f.link.returning && f.link.used {
		f.disconnected(ctx, "the master has subscribed the framework again")
		return false
	}
	return f.id.waiting == nil // Otherwise the scheduler doesn't know of it yet.
}

// begin notifies the scheduler of a subscription once the framework's ID is durable.
func (f *Framework) begin(ctx actors.Context, s *subscription) {
	if f.troubles != nil {
		f.report(ctx) // The master has forgotten the reported problems.
	}
	if scheduler, ok := f.scheduler.(Subscribing); ok && !s.again {
		scheduler.Subscribed(f.session(ctx), s.event)
	}
	if s.returned {
		f.reconcileAll(ctx)
	}
}

func (f *Framework) checkHeartbeatLater(ctx actors.Context) {
	ctx.Cancel(f.link.check)
	f.link.heard = false
	f.link.check = ctx.After(missedHeartbeats*f.link.heartbeat, &local.HeartbeatCheckDue{})
}

func (f *Framework) heartbeatCheckDue(ctx actors.Context) {
	switch {
	case !f.link.subscribed:
	case f.link.heard:
		f.checkHeartbeatLater(ctx)
	default:
		f.disconnected(ctx, "no message from the master for five heartbeat intervals")
	}
}

// peerLost handles the end of a watched actor. If it isn't the master, the scheduler was watching it.
func (f *Framework) peerLost(ctx actors.Context, pid, reason string, msg actors.Message) {
	lost, err := actors.ParsePID(pid)
	if err != nil || !f.isMaster(lost) {
		f.forward(ctx, msg)
		return
	}
	f.link.watched = false
	f.disconnected(ctx, reason)
}

// disconnected ends the subscription and requests a new one. Without a subscription, the framework is already
// requesting one.
func (f *Framework) disconnected(ctx actors.Context, reason string) {
	if f.ended || !f.link.subscribed {
		return
	}
	f.link.subscribed = false
	f.outbox.withdraw(f.link.master)
	f.references.reset(ctx)
	ctx.Cancel(f.link.check)
	f.stopReconciling(ctx)
	ctx.Log().Warn().Str("reason", reason).Msg("disconnected from the master")
	if f.id.waiting != nil {
		f.id.waiting, f.id.held = nil, nil // The scheduler doesn't know of this subscription.
	} else if scheduler, ok := f.scheduler.(Disconnecting); ok {
		scheduler.Disconnected(f.session(ctx), reason)
	}
	f.retryLater(ctx)
}

// Outliving is implemented by schedulers that continue after the master has removed their framework, because it was
// disconnected for longer than its failover_timeout or was torn down. Other schedulers end in this case. If such a scheduler runs as an
// app, the deletion of that app removes the framework with its tasks.
type Outliving interface {
	// Removed is called when all tasks are gone. The framework then registers as a new one.
	Removed(s *Session)
}

// removedFramework is the error that Mesos masters return if a removed framework subscribes again.
const removedFramework = "Framework has been removed"

// registerAgain registers the framework with a new ID, if its scheduler supports this. The old ID stays in the store
// until the new one replaces it. If the process ends earlier, the master returns the same error again.
func (f *Framework) registerAgain(ctx actors.Context, reason string) bool {
	scheduler, ok := f.scheduler.(Outliving)
	if !ok || f.ended || f.info.Id == nil || reason != removedFramework {
		return false
	}
	ctx.Log().Warn().Str("framework", f.info.GetId().GetValue()).
		Msg("the master has removed this framework because it was disconnected for longer than its failover_timeout or was torn down; registering as a new framework")
	f.disconnected(ctx, reason)
	f.stopReconciling(ctx)
	f.info = proto.CloneOf(f.info) // The current value may have been sent.
	f.info.Id, f.tasks, f.stops.byTask = nil, taskTable{}, ordered.Map[string, *stop]{}
	scheduler.Removed(f.session(ctx))
	f.link.backoff = 0
	f.retryLater(ctx)
	return true
}

// KeyFrameworkID is the key of the framework ID in the store.
const KeyFrameworkID = "framework_id"

// identity manages loading and storing the framework ID.
type identity struct {
	loaded  bool
	storing bool
	// held are events that arrived before the ID was stored. A task launched earlier would be orphaned after a crash.
	held []*schedulerv1.Event
	// waiting is the subscription that the scheduler is notified of once the ID is stored; nil if there is none.
	waiting *subscription
}

func (f *Framework) loadID(ctx actors.Context) {
	if f.config.StorePid == "" {
		f.restore(ctx, nil)
		f.id.loaded = true
		return
	}
	ctx.Send(parsePID(f.config.StorePid), &local.FetchEntries{})
}

func (f *Framework) entriesFetched(ctx actors.Context, msg *local.EntriesFetched) {
	if f.id.loaded {
		return
	}
	if msg.Error != "" {
		// If the framework registered as a new one, the old tasks would keep running beside the new ones.
		f.end(ctx, "can't read the framework's store: "+msg.Error)
		return
	}
	var kept []*local.Entry
	for _, entry := range msg.Entries {
		if entry.Key == KeyFrameworkID {
			f.info.Id = &mesos.FrameworkID{Value: new(string(entry.Value))}
		} else {
			kept = append(kept, entry)
		}
	}
	f.restore(ctx, kept)
	f.id.loaded = true
	f.subscribe(ctx)
}

func (f *Framework) storeID(ctx actors.Context) {
	if f.config.StorePid == "" {
		return
	}
	f.id.storing = true
	ctx.Send(parsePID(f.config.StorePid), &local.StoreEntries{
		Put: []*local.Entry{{Key: KeyFrameworkID, Value: []byte(f.info.GetId().GetValue())}},
	})
}

func (f *Framework) entriesStored(ctx actors.Context, msg *local.EntriesStored) {
	if msg.Correlation > 0 {
		f.schedulerStored(ctx, msg)
		return
	}
	if !f.id.storing || f.ended {
		return
	}
	if msg.Error != "" {
		f.stopWithStoreError(ctx, "can't store the framework's ID: "+msg.Error)
		return
	}
	f.id.storing = false
	waiting, held := f.id.waiting, f.id.held
	f.id.waiting, f.id.held = nil, nil
	if waiting == nil { // The subscription has ended.
		return
	}
	f.begin(ctx, waiting)
	for _, event := range held {
		if !f.ended {
			f.handleEvent(ctx, event)
		}
	}
}
