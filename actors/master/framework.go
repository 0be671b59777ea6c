package master

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// framework is a framework that is subscribed or expected to return.
type framework struct {
	volumes     *volumeUse // nil until it publishes them
	volumeWaits volumeWaits
	references  publishedReferences
	// members contains the tasks of each set.
	members ordered.Map[string, []*task]
	// waitingStops contains the stops in the framework's last request that wait for another member. The view shares the list, so it is
	// replaced, never modified.
	waitingStops []*sets.Decision

	id          string
	frameworkID *mesos.FrameworkID
	info        *mesos.FrameworkInfo // published; replaced, never modified
	// Known from the registry or from agents. It has not subscribed to this master yet.
	recovered bool
	roles     []string // sorted

	// Receiver of its events; zero while it is disconnected. streamID is empty for frameworks that are actors.
	pid      actors.PID
	streamID string
	// rights are those of its subscription. They apply to requests that carry none.
	rights rights.Set
	// Its last scheduler used libmesos.
	libprocess bool

	registeredTime   time.Time
	reregisteredTime time.Time
	unregisteredTime time.Time
	failover         actors.Timer
	// Number of its subscriptions that are being written to the registry.
	returning int

	suppressed  []string // sorted
	constraints *schedulerv1.OfferConstraints
	// demotion is positive while it is unresponsive; see offercontention.go.
	demotion time.Duration

	deferred       *deferredCalls  // nil if there are none
	reconciliation *reconciliation // nil if none is in progress
	// It has asked for all of its tasks on this connection, so the tasks of agents that return later are reported too.
	askedForAll bool

	// Problems that the framework reported; replaced, never modified.
	troubles []*trouble.Trouble
	reports  bool
	// The revision of the last report in this subscription.
	reportRevision uint64
	// readiness is the last one that its scheduler has reported; nil if there is none.
	readiness *wire.SchedulerReadiness
	// answersHeartbeats means that it has reported its readiness in this subscription. missedHeartbeats counts those since its last report.
	answersHeartbeats bool
	missedHeartbeats  int

	tasks       ordered.Set[string, *task, byTaskID]
	unreachable ordered.Set[string, *task, byTaskID] // at most max_unreachable_tasks_per_framework
	completed   ring[*mesos.Task]
	answered    *ring[string]                     // UUIDs of the last acknowledged updates; nil: none
	needs       needs                             `image:"-"` // a cache
	batches     members[*batch, batchInFramework] // with outstanding offers
	operations  ordered.Map[string, *operation]   // by the bytes of their UUID
	// Operations with an ID from the framework.
	namedOperations map[string]*operation

	// taskBytes is the sum of the sizes of its tasks, if it is confined.
	taskBytes int

	activity activity
}

// connected reports whether the framework receives events. Connected frameworks are always active here. In Mesos, only
// its v0 protocol can deactivate them.
func (f *framework) connected() bool { return !f.pid.IsZero() }

// getsOffers reports whether the framework can receive offers, and its connection is not about to be replaced.
func (f *framework) getsOffers() bool { return f.connected() && f.returning == 0 }

func (f *framework) hasRole(role string) bool { return containsRole(f.roles, role) }

func (f *framework) describe(info *mesos.FrameworkInfo) {
	f.info = info
	f.roles = info.SubscribedRoles()
}

// newFramework returns a disconnected framework. info must have an ID.
func (m *Master) newFramework(info *mesos.FrameworkInfo) *framework {
	f := &framework{
		id:              info.GetId().GetValue(),
		frameworkID:     info.GetId(),
		completed:       ring[*mesos.Task]{size: int(m.config.GetMaxCompletedTasksPerFramework())},
		namedOperations: map[string]*operation{},
	}
	if f.describe(info); f.isConfined() {
		f.completed.size = min(f.completed.size, maxConfinedCompleted)
	}
	m.expectReferences(f)
	return f
}

func (m *Master) nextFrameworkID() string {
	id := fmt.Sprintf("%s-%04d", m.info.GetId(), m.lastFramework)
	m.lastFramework++
	return id
}

// addFramework adds a framework without resources. Agents report its tasks.
func (m *Master) addFramework(ctx actors.Context, f *framework) {
	m.frameworks.Set(f.id, f)
	m.addFrameworkToAllocator(ctx, f)
	m.changedFramework(f)
}

// addReportedFramework adds a framework that agents reported, if it is unknown and not completed. Usually the registry
// contains it. Otherwise the agent's description is used until the framework subscribes.
func (m *Master) addReportedFramework(ctx actors.Context, info *mesos.FrameworkInfo) {
	id := info.GetId().GetValue()
	if m.frameworks.Has(id) || m.completedByID[id] != nil {
		return
	}
	f := m.newFramework(info)
	m.awaitFramework(ctx, f)
}

// awaitFramework adds a framework that subscribed to an earlier master. It has its failover_timeout to return, but at
// least as long as the master waits for most agents, because it may be running and looking for the new master.
func (m *Master) awaitFramework(ctx actors.Context, f *framework) {
	f.recovered = true
	f.failover = ctx.After(max(f.failoverTimeout(), m.reregisterTimeout(), m.outageTimeout()), &local.FrameworkFailoverDue{FrameworkId: f.id})
	m.addFramework(ctx, f)
}

func timeInfo(t time.Time) *mesos.TimeInfo {
	return &mesos.TimeInfo{Nanoseconds: proto.Int64(t.UnixNano())}
}

func timeOf(t *mesos.TimeInfo) time.Time { return time.Unix(0, t.GetNanoseconds()).UTC() }

// registered returns the framework's entry for the registry.
func (f *framework) registered() *local.RegisteredFramework {
	r := &local.RegisteredFramework{Info: f.info, RegisteredTime: timeInfo(f.registeredTime), Libprocess: f.libprocess, References: f.references.storedState()}
	if !f.unregisteredTime.IsZero() {
		r.UnregisteredTime = timeInfo(f.unregisteredTime)
	}
	return r
}

// remember returns the change that stores the framework's description.
func (f *framework) remember() local.RegistryChange {
	return &local.ApplyRegistryOperation_RememberFramework{RememberFramework: &local.RememberFramework{Framework: f.registered()}}
}

// schedulerFor returns the address of a libmesos scheduler that may send messages to executors on the agent directly,
// or nil.
func (f *framework) schedulerFor(a *agent) *string {
	if !a.offered.GetHearsSchedulers() || !f.connected() || f.streamID != "" {
		return nil
	}
	return proto.String(f.pid.String())
}

// updateFor returns the message that updates the framework on an agent.
func (f *framework) updateFor(a *agent) *wire.UpdateFramework {
	return &wire.UpdateFramework{FrameworkId: f.frameworkID, FrameworkInfo: f.info, Pid: f.schedulerFor(a)}
}

func (m *Master) updateAgents(ctx actors.Context, f *framework) {
	for a := range m.agents.All() {
		ctx.Send(a.pid, f.updateFor(a))
	}
}

// send sends an event to a connected framework. Events are not stored. Senders repeat those that must not be lost.
func (m *Master) send(f *framework, event *schedulerv1.Event) {
	if f.receives(event.GetType()) {
		m.tell(f.pid, event)
	}
}

// receives counts an event for the framework, and reports whether it is connected.
func (f *framework) receives(event schedulerv1.Event_Type) bool {
	if !f.connected() {
		return false
	}
	f.activity.count(events, int32(event))
	return true
}

// queuedMessage is a message to a framework.
type queuedMessage struct {
	to  actors.PID
	msg actors.Message
}

// tell sends a message to a framework at the end of the turn, after the view has received the changes. A client that
// reads the state because of the message then sees the change.
func (m *Master) tell(framework actors.PID, msg actors.Message) {
	m.outbox = append(m.outbox, queuedMessage{framework, msg})
}

func (m *Master) sendQueued(ctx actors.Context) {
	for _, n := range m.outbox {
		ctx.Send(n.to, n.msg)
	}
	clear(m.outbox)
	m.outbox = m.outbox[:0]
}

func errorEvent(message string) *schedulerv1.Event {
	return &schedulerv1.Event{
		Type:  schedulerv1.Event_ERROR.Enum(),
		Error: &schedulerv1.Event_Error{Message: proto.String(message)},
	}
}

// updateFramework replaces the framework's description. Unlike other calls, its response confirms that the change is
// durable.
func (m *Master) updateFramework(ctx actors.Context, f *framework, info *mesos.FrameworkInfo, update *schedulerv1.Call_UpdateFramework) answer {
	bad := func(prefix string, err error) answer {
		return refused(statusBadRequest, prefix+err.Error())
	}
	if err := m.validateFramework(info); err != nil {
		return bad("Supplied FrameworkInfo is not valid: ", err)
	}
	if err := validateFrameworkUpdate(f.info, info); err != nil {
		return bad("FrameworkInfo update is not valid: ", err)
	}
	if err := validateFrameworkOptions(info.SubscribedRoles(), update.GetSuppressedRoles(), update.GetOfferConstraints()); err != nil {
		return bad("'UpdateFramework' call is not valid: ", err)
	}
	changed := !proto.Equal(f.info, info)
	f.describe(info)
	f.setOptions(update.GetSuppressedRoles(), update.GetOfferConstraints())
	ctx.Send(m.allocator, f.updateForAllocator())
	for _, o := range f.outstandingOffers() {
		if !f.hasRole(o.role()) {
			m.rescind(ctx, o)
		}
	}
	m.changedFramework(f)
	if changed {
		m.updateAgents(ctx, f)
	}
	m.store(ctx, f.remember(), responseTo(ctx, f, ok))
	return answeredLater
}
