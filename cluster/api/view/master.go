package view

import (
	"context"
	"crypto/rand"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// OfMaster is the view of a master. Create it with NewOfMaster.
type OfMaster struct {
	inbox
	// Timers measure durations that result from changes. They can be replaced before the first change.
	Timers *metrics.MasterTimers
	// Lost is called for each agent that the master removes, while the view is locked; optional. It must be set before
	// the first change.
	Lost func(*mesos.AgentInfo)
	now  func() time.Time
	made time.Time

	// Accessible without the lock, because every request needs it.
	self atomic.Pointer[local.MasterChanged]
	// version is the number of turns whose changes were applied.
	version atomic.Uint64

	// paging protects all pages. It must be locked before mu.
	paging     sync.Mutex
	agentPages pages[*Agent]
	agentForms [forms]pages[*Agent]

	published published

	mu                sync.RWMutex
	sums              resources.Sums
	sumsSince         time.Time
	agents            ordered.Map[string, *agentNode] // includes placeholders for agents of which only tasks or offers are known
	recovering        ordered.Map[string, *local.AgentRecovering]
	unreachable       map[string]*local.AgentForgotten    // by agent ID
	goneHosts         []string                            // oldest first
	away              map[string]time.Time                // times since which agents and frameworks have been disconnected, by ID
	impeded           map[string]time.Time                // times since which agents can't launch tasks, by ID
	leaderless        time.Time                           // time since which no leader is known; zero: there is one
	frameworks        ordered.Map[string, *frameworkNode] // includes placeholders
	completed         ordered.Map[string, *frameworkNode] // in the order of their completion
	numbered          numbered
	frameworksVersion uint64                         // changes with the description of any framework
	batches           map[uint64]*batch              // by the number of the first offer
	outstanding       int                            // number of offers
	offeredNow        atomic.Pointer[offeredParcels] // nil if not read since the last change
	operations        operations
	weights           map[string]float64
	quotas            map[string]quota
	whitelist         []string // allowed roles; empty: any
	maintenance       *local.MaintenanceChanged
	hostMaintenance   *local.HostMaintenance
	events            events
}

// NewOfMaster returns an empty view. now is time.Now, except in simulations.
func NewOfMaster(now func() time.Time) *OfMaster {
	v := &OfMaster{
		Timers:      metrics.NewMasterTimers(),
		now:         now,
		made:        now(),
		unreachable: map[string]*local.AgentForgotten{},
		away:        map[string]time.Time{},
		impeded:     map[string]time.Time{},
		batches:     map[uint64]*batch{},
		numbered:    numbered{},
		maintenance: &local.MaintenanceChanged{},
	}
	v.events.of = rand.Text()
	v.self.Store(&local.MasterChanged{})
	return v
}

// sumsLifetime is the time after which the cache of sums is discarded, because it refers to the resources of tasks that have ended.
const sumsLifetime = 5 * time.Minute

// Receive applies the changes of a turn.
func (v *OfMaster) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	v.opened(messenger, from, msg)
	changed, ok := msg.(*local.MasterViewChanged)
	if !ok {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if now := v.now(); now.Sub(v.sumsSince) > sumsLifetime {
		v.sums, v.sumsSince = resources.Sums{}, now
	}
	for _, fact := range changed.Facts {
		v.applyAndTell(fact)
	}
	v.version.Add(1)
}

// Version changes with all visible data. A response that is created after reading the version includes all changes up
// to it.
func (v *OfMaster) Version() uint64 { return v.version.Load() }

func (v *OfMaster) apply(fact *local.MasterFact) {
	switch fact := fact.Fact.(type) {
	case *local.MasterFact_Master:
		v.masterChanged(fact.Master)
	case *local.MasterFact_Agent:
		v.agentChanged(fact.Agent)
	case *local.MasterFact_AgentForgotten:
		v.agentForgotten(fact.AgentForgotten)
	case *local.MasterFact_AgentRecovering:
		v.recovering.Set(fact.AgentRecovering.Agent.GetId().GetValue(), fact.AgentRecovering)
	case *local.MasterFact_Framework:
		v.frameworkChanged(fact.Framework)
	case *local.MasterFact_FrameworkForgotten:
		v.frameworkForgotten(fact.FrameworkForgotten)
	case *local.MasterFact_Task:
		v.taskChanged(fact.Task)
	case *local.MasterFact_TaskForgotten:
		v.taskForgotten(fact.TaskForgotten)
	case *local.MasterFact_ExecutorAdded:
		v.executorAdded(fact.ExecutorAdded)
	case *local.MasterFact_ExecutorRemoved:
		v.executorRemoved(fact.ExecutorRemoved)
	case *local.MasterFact_OffersMade:
		v.offersMade(fact.OffersMade)
	case *local.MasterFact_OffersEnded:
		v.offersEnded(fact.OffersEnded)
	case *local.MasterFact_LotDivided:
		v.batchDivided(fact.LotDivided)
	case *local.MasterFact_Operation:
		v.operations.changed(fact.Operation)
	case *local.MasterFact_OperationForgotten:
		v.operations.forgotten(fact.OperationForgotten)
	case *local.MasterFact_References:
		v.referencesChanged(fact.References)
	case *local.MasterFact_Roles:
		v.rolesChanged(fact.Roles)
	case *local.MasterFact_HostMaintenance:
		v.hostMaintenance = fact.HostMaintenance.GetMaintenance()
	case *local.MasterFact_Maintenance:
		v.maintenance = fact.Maintenance
	}
}

func (v *OfMaster) masterChanged(fact *local.MasterChanged) {
	led := v.Leads()
	v.self.Store(fact)
	if fact.Leader != nil {
		v.leaderless = time.Time{}
	} else if v.leaderless.IsZero() {
		v.leaderless = v.now()
	}
	if v.Leads() && !led {
		v.Timers.Takeover.Observe(v.now().Sub(v.made))
	}
}

// Now returns the time of the clock to which all times of the view refer.
func (v *OfMaster) Now() time.Time { return v.now() }

// Self returns the master's last description of itself. It is never nil.
func (v *OfMaster) Self() *local.MasterChanged { return v.self.Load() }

// Leaderless returns the time since which this master has known no leader; zero: it knows one.
func (v *OfMaster) Leaderless() time.Time {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.leaderless
}

// Leads reports whether this master is the leader.
func (v *OfMaster) Leads() bool {
	self := v.self.Load()
	return self.Leader != nil && self.Leader.GetId() == self.Master.GetId()
}

// addUsage adds used resources to an agent and a framework. release subtracts them.
func (v *OfMaster) addUsage(framework *frameworkNode, agentID string, amount *resources.Resources) {
	if amount == nil {
		return
	}
	framework.used = framework.used.Add(*amount)
	agent := v.agentNode(agentID)
	agent.used = v.sums.Add(agent.used, amount)
	agent.changed()
}

func (v *OfMaster) release(framework *frameworkNode, agentID string, amount *resources.Resources) {
	if amount == nil {
		return
	}
	framework.used = framework.used.Subtract(*amount)
	agent := v.agentNode(agentID)
	agent.used = v.sums.Subtract(agent.used, amount)
	agent.changed()
	v.dropAgent(agentID, agent)
}

// tally changes the task counts of a framework and, unless it is completed, of an agent.
func (v *OfMaster) tally(framework *frameworkNode, task *mesos.Task, n int32) {
	agentID := task.AgentId.GetValue()
	framework.states.add(task.GetState(), n)
	framework.countAgent(agentID, n)
	if framework.isCompleted() {
		return
	}
	agent := v.agentNode(agentID)
	agent.countTasks(framework.id, task.GetState(), n)
	v.dropAgent(agentID, agent)
}

// retally changes the counts after a task's state has changed.
func (v *OfMaster) retally(framework *frameworkNode, agentID string, before, now mesos.TaskState) {
	framework.states.add(before, -1)
	framework.states.add(now, +1)
	if before != now && !framework.isCompleted() {
		states := &v.agentNode(agentID).tasks.states
		states.add(before, -1)
		states.add(now, +1)
	}
}

// inbox receives the changes of a view. An actor sends them before it notifies anybody else. A reader that waits until
// the view has processed the inbox therefore sees at least everything that it was notified of.
type inbox struct {
	messenger atomic.Pointer[actors.Messenger]
}

// opened records the view's messenger, which is unknown before the first message, and responds to waiting readers.
func (i *inbox) opened(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if messenger == nil {
		return
	}
	if i.messenger.Load() == nil {
		i.messenger.Store(&messenger)
	}
	if _, waits := msg.(*emptypb.Empty); waits {
		messenger.Send(from, msg)
	}
}

// Fresh returns a handler that waits until the view is up to date. If the view has been closed, the handler uses its
// last state.
func (i *inbox) Fresh(reads http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i.CatchUp(r.Context())
		reads.ServeHTTP(w, r)
	})
}

// CatchUp returns when the view has processed all changes that were sent before, or when ctx ends.
func (i *inbox) CatchUp(ctx context.Context) {
	if messenger := i.messenger.Load(); messenger != nil {
		_, _ = (*messenger).Ask(ctx, (*messenger).Self(), &emptypb.Empty{})
	}
}
