package master

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/secrets"
)

// subscribe opens a framework's stream. Errors are sent as an ERROR event, which ends the stream.
func (m *Master) subscribe(ctx actors.Context, from caller, subscribe *schedulerv1.Call_Subscribe) {
	info := subscribe.GetFrameworkInfo()
	refuse := func(err error) {
		ctx.Log().Info().Str("framework", info.GetName()).Err(err).Msg("refusing subscription")
		m.refuseSubscription(from, err)
	}
	id := info.GetId().GetValue()
	if id == "" {
		ctx.Count("master/messages_register_framework", 1)
	} else {
		ctx.Count("master/messages_reregister_framework", 1)
	}
	admitted, unauthorized := m.admitFramework(info, from.rights)
	if unauthorized == nil {
		info = admitted
	}
	err := m.validateFramework(info)
	if err == nil {
		err = validateFrameworkOptions(info.SubscribedRoles(), subscribe.GetSuppressedRoles(), subscribe.GetOfferConstraints())
	}
	if err = cmp.Or(err, unauthorized); err != nil {
		refuse(err)
		return
	}
	if from.principal != "" && info.Principal == nil {
		info = proto.CloneOf(info)
		info.Principal = &from.principal
	}
	if m.subscribing[from.pid] {
		return // A framework actor that has not received the response yet repeats its subscription.
	}
	if id == "" {
		m.subscribeNew(ctx, from, info, subscribe)
		return
	}
	if other := m.frameworksByPID[from.pid]; other != nil && other.id != id {
		refuse(errOtherFramework)
		return
	}
	f := m.frameworks.Get(id)
	if f == nil {
		// The framework may be unknown, or known to an earlier master. Both are handled in the same way.
		m.addReportedFramework(ctx, info)
		f = m.frameworks.Get(id)
	}
	if f.isReplacedFor(from) {
		refuse(errFailedOver)
		return
	}
	info = preserveImmutable(f.info, info)
	if err := validateFrameworkUpdate(claimed(f.info, info.GetPrincipal()), info); err != nil {
		refuse(err)
		return
	}
	m.subscribeAgain(ctx, f, from, info, subscribe)
}

// isReplacedFor reports whether a resubscribing framework must yield to another subscriber. A new connection from the
// same address belongs to the same framework.
func (f *framework) isReplacedFor(from caller) bool {
	return from.returns && f.connected() && withoutIncarnation(f.pid) != withoutIncarnation(from.pid)
}

// claimed returns the known info of a framework for comparison with a subscription. If it has no principal, as in a
// cluster without credentials, the first principal that subscribes owns it. Frameworks can therefore get credentials
// while they run, before authentication is required. A confined framework belongs to all deployers of its group, so that
// they can replace its token.
func claimed(info *mesos.FrameworkInfo, principal string) *mesos.FrameworkInfo {
	if info.Principal != nil && !secrets.IsConfined(info.Labels) || principal == "" {
		return info
	}
	info = proto.CloneOf(info)
	info.Principal = &principal
	return info
}

func (m *Master) refuseSubscription(from caller, err error) {
	m.tell(from.pid, errorEvent(err.Error()))
	if from.http {
		m.tell(from.pid, &local.CloseStream{Reason: err.Error()})
	}
}

// subscribeNew assigns an ID to a framework, and responds after it is stored, because every later master must know the
// ID. A framework actor that repeats its subscription receives the response again.
func (m *Master) subscribeNew(ctx actors.Context, from caller, info *mesos.FrameworkInfo, subscribe *schedulerv1.Call_Subscribe) {
	if f := m.frameworksByPID[from.pid]; f != nil {
		m.sendSubscribed(f)
		return
	}
	info = proto.CloneOf(info)
	info.Id = &mesos.FrameworkID{Value: proto.String(m.nextFrameworkID())}
	f := m.newFramework(info)
	f.setOptions(subscribe.GetSuppressedRoles(), subscribe.GetOfferConstraints())
	f.registeredTime = ctx.Now()
	m.subscribing[from.pid] = true
	f.libprocess = usesLibprocess(from.pid)
	m.store(ctx, f.remember(), &subscription{f, from})
}

// subscription completes the subscription of a new framework after its ID is stored.
type subscription struct {
	framework *framework
	from      caller
}

func (s *subscription) stored(ctx actors.Context, m *Master, _ bool) {
	f := s.framework
	delete(m.subscribing, s.from.pid)
	m.connect(ctx, f, s.from)
	m.addFramework(ctx, f)
	m.sendSubscribed(f)
	ctx.Log().Info().Str("framework", f.id).Str("name", f.info.GetName()).Msg("framework subscribed")
}

// subscribeAgain updates the description of a known framework, and connects it after the description is stored. Later
// subscriptions are compared with the new description immediately, so the comparison has the same order as the writes.
func (m *Master) subscribeAgain(ctx actors.Context, f *framework, from caller, info *mesos.FrameworkInfo, subscribe *schedulerv1.Call_Subscribe) {
	ctx.Cancel(f.failover)
	f.failover = 0
	f.describe(info)
	m.outdateReferences(f)
	if f.registeredTime.IsZero() {
		// Only earlier masters know the time of its first subscription.
		f.registeredTime = ctx.Now()
	}
	// The framework can't respond to offers of the previous connection. No RESCIND is needed, because the new
	// subscriber never received them.
	m.discardOffersOf(ctx, f)
	if f.getsOffers() {
		ctx.Send(m.allocator, &local.DeactivateFramework{FrameworkId: f.frameworkID})
	}
	f.returning++
	m.subscribing[from.pid] = true
	f.libprocess = usesLibprocess(from.pid)
	m.store(ctx, f.remember(), &resubscription{f, from, subscribe})
}

// resubscription connects a known framework after its description is stored.
type resubscription struct {
	framework *framework
	from      caller
	subscribe *schedulerv1.Call_Subscribe
}

func (r *resubscription) stored(ctx actors.Context, m *Master, _ bool) {
	delete(m.subscribing, r.from.pid)
	r.framework.returning--
	if m.frameworks.Get(r.framework.id) != r.framework {
		m.refuseSubscription(r.from, errRemovedFramework)
		return
	}
	if r.framework.isReplacedFor(r.from) {
		m.refuseSubscription(r.from, errFailedOver)
		if r.framework.getsOffers() {
			ctx.Send(m.allocator, &local.ActivateFramework{FrameworkId: r.framework.frameworkID})
		}
		return
	}
	m.resubscribe(ctx, r.framework, r.from, r.subscribe)
}

// resubscribe connects a framework again. The new subscriber replaces the previous one, which is notified and
// disconnected.
func (m *Master) resubscribe(ctx actors.Context, f *framework, from caller, subscribe *schedulerv1.Call_Subscribe) {
	if f.connected() && f.pid != from.pid {
		m.tell(f.pid, errorEvent(errFailedOver.Error()))
		m.closeStream(f, errFailedOver.Error())
	}
	if f.connected() {
		m.unlink(ctx, f)
	}
	f.setOptions(subscribe.GetSuppressedRoles(), subscribe.GetOfferConstraints())
	f.troubles, f.reports = nil, false
	f.reregisteredTime = ctx.Now()
	f.recovered = false
	m.connect(ctx, f, from)
	ctx.Send(m.allocator, f.updateForAllocator())
	if f.getsOffers() {
		ctx.Send(m.allocator, &local.ActivateFramework{FrameworkId: f.frameworkID})
	}
	m.changedFramework(f)
	m.sendSubscribed(f)
	m.updateAgents(ctx, f)
	ctx.Log().Info().Str("framework", f.id).Str("name", f.info.GetName()).Msg("framework resubscribed")
}

// connect sets the framework's connection.
func (m *Master) connect(ctx actors.Context, f *framework, from caller) {
	f.rights = from.rights
	f.pid, f.streamID = from.pid, from.streamID
	m.frameworksByPID[from.pid] = f
	ctx.Watch(from.pid)
}

// unlink removes the framework's connection.
func (m *Master) unlink(ctx actors.Context, f *framework) {
	ctx.Unwatch(f.pid)
	delete(m.frameworksByPID, f.pid)
	f.pid, f.streamID = actors.PID{}, ""
	f.reconciliation, f.askedForAll, f.waitingStops = nil, false, nil
	f.answersHeartbeats = false
}

func (m *Master) closeStream(f *framework, reason string) {
	if f.streamID != "" {
		m.tell(f.pid, &local.CloseStream{Reason: reason})
	}
}

// sendSubscribed sends the first events of a subscription.
func (m *Master) sendSubscribed(f *framework) {
	f.reportRevision = 0 // A restarted actor has the same PID, and counts again.
	f.activity.count(calling, int32(schedulerv1.Call_SUBSCRIBE))
	m.send(f, &schedulerv1.Event{
		Type: schedulerv1.Event_SUBSCRIBED.Enum(),
		Subscribed: &schedulerv1.Event_Subscribed{
			FrameworkId:              f.frameworkID,
			HeartbeatIntervalSeconds: proto.Float64(heartbeatInterval.Seconds()),
			MasterInfo:               m.info,
		},
	})
	m.send(f, heartbeatEvent)
}

// setOptions sets the options of a subscription that are not part of FrameworkInfo.
func (f *framework) setOptions(suppressed []string, constraints *schedulerv1.OfferConstraints) {
	f.suppressed, f.constraints = distinct(suppressed), constraints
}

func (f *framework) updateForAllocator() *local.UpdateFrameworkRoles {
	return &local.UpdateFrameworkRoles{
		Framework: f.info, SuppressedRoles: f.suppressed, OfferConstraints: f.constraints,
	}
}

// heartbeatInterval is DEFAULT_HEARTBEAT_INTERVAL of Mesos. Frameworks receive it when they subscribe.
const heartbeatInterval = 15 * time.Second

var heartbeatEvent = &schedulerv1.Event{Type: schedulerv1.Event_HEARTBEAT.Enum()}

// heartbeat sends the event to all frameworks at the same time, which needs only one timer. The first interval of a
// framework can therefore be shorter.
func (m *Master) heartbeat(ctx actors.Context) {
	for _, f := range slices.Collect(m.frameworks.Values()) { // checkScheduler can remove a framework.
		m.checkScheduler(ctx, f)
		m.send(f, heartbeatEvent)
	}
	ctx.After(heartbeatInterval, &local.HeartbeatDue{})
}

// suppress stops offers for the given roles, or for all if there are none.
func (m *Master) suppress(ctx actors.Context, f *framework, call *schedulerv1.Call_Suppress) {
	ctx.Count("master/messages_suppress_offers", 1)
	roles, ok := f.named(ctx, call.GetRoles(), "SUPPRESS")
	if !ok {
		return
	}
	if len(roles) == 0 {
		f.suppressed = f.roles
	} else {
		f.setOptions(append(slices.Clone(f.suppressed), roles...), f.constraints)
	}
	ctx.Send(m.allocator, &local.SuppressOffers{FrameworkId: f.frameworkID, Roles: roles})
	m.changedFramework(f)
}

// revive reverts suppress and removes the filters of declined offers.
func (m *Master) revive(ctx actors.Context, f *framework, call *schedulerv1.Call_Revive) {
	ctx.Count("master/messages_revive_offers", 1)
	roles, ok := f.named(ctx, call.GetRoles(), "REVIVE")
	if !ok {
		return
	}
	still := []string{}
	if len(roles) > 0 {
		still = slices.DeleteFunc(slices.Clone(f.suppressed), func(role string) bool { return containsRole(roles, role) })
	}
	f.suppressed = still
	ctx.Send(m.allocator, &local.ReviveOffers{FrameworkId: f.frameworkID, Roles: roles})
	m.reclaimOffers(ctx, f)
	m.changedFramework(f)
}

// named returns the sorted, distinct roles in a call. If the framework doesn't have one of them, the whole call is
// invalid.
func (f *framework) named(ctx actors.Context, roles []string, call string) (named []string, ok bool) {
	for _, role := range roles {
		if !f.hasRole(role) {
			ctx.Log().Warn().Str("framework", f.id).Str("role", role).
				Msgf("dropping a %s call: the framework is not subscribed to the role", call)
			return nil, false
		}
	}
	return distinct(roles), true
}

// distinct returns the sorted roles without duplicates.
func distinct(roles []string) []string { return slices.Compact(slices.Sorted(slices.Values(roles))) }

// containsRole reports whether a sorted list contains a role.
func containsRole(roles []string, role string) bool {
	_, found := slices.BinarySearch(roles, role)
	return found
}
