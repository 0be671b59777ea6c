package master

import (
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/observation"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// Kind is the kind of the master's actor.
const Kind actors.Kind = "master"

// Master is the state of the actor. Create it with New.
//
// The invariants of its fields hold between turns.
type Master struct {
	config *local.MasterConfig
	info   *mesos.MasterInfo

	allocator, registrar, view actors.PID

	// recovered is set after the registry was read. Before that, calls are rejected, registrations of agents wait, and
	// other messages are dropped.
	recovered bool
	waiting   ordered.Map[actors.PID, actors.Message] // last message of each agent that registered early
	startTime time.Time
	registry  pendingRegistry
	// revisionWatchers is indexed by the ID of the framework. hasNewRevisions means that one may need a response in this turn.
	revisionWatchers ordered.Map[string, *revisionWatcher]
	hasNewRevisions  bool
	// stepResults contains the results of the published steps, by their IDs.
	stepResults ordered.Map[string, *references.StepResult]

	// Invariant: an agent's ID is in at most one of these four collections, and also in transitions during a write to
	// the registry. An agent becomes unreachable or gone only after that write has succeeded.
	//
	// Invariant: each resource of a registered agent that isn't shared is in exactly one place: with the allocator, in an
	// offer, or in use. TestEachResourceIsCountedOnce checks this.
	agents      ordered.Set[string, *agent, byAgentID]
	recovering  ordered.Map[string, *recoveringAgent]
	unreachable ordered.Map[string, *unreachableAgent]
	gone        ordered.Map[string, *mesos.TimeInfo]
	transitions map[string]transition
	// reregistrations contains the agents whose transition is reregistering.
	reregistrations map[string]*reregistration
	// agentsByAddress contains agents by name@host:port, because a restarted agent replaces the previous one at its
	// address.
	//
	// Invariant: it contains only registered agents.
	agentsByAddress ordered.Set[actors.PID, *agent, byAddress]
	registering     map[actors.PID]bool // by address
	// absent contains the endpoints from the registry at which no agent has registered with this master. After a restore,
	// a host can return with another ID.
	absent map[endpoint]bool
	// Invariant: numbered[a.number] == a for each registered agent, and all other elements are nil. Numbers are never
	// reused, so a late allocation for a removed agent can't refer to another one.
	numbered      []*agent
	agentPages    agentPages
	agentsAtStart int // in the registry
	lastAgent     uint64
	removals      removalQueue
	draining      []*agent // agents on which something terminated during this turn
	pings         pingRounds
	software      *software        // of the last described agent
	machine       *machine         // of the last described agent without checkpointed resources
	sums          resources.Sums   `image:"-"` // a cache
	converted     convertedParcels `image:"-"` // a cache

	// Invariant: frameworks contains no removed framework. completedByID is an index of completed, which keeps the latest
	// of those.
	frameworks      ordered.Map[string, *framework]
	frameworksByPID map[actors.PID]*framework
	subscribing     map[actors.PID]bool // being written to the registry
	completed       ring[*framework]
	completedByID   map[string]*framework
	lastFramework   uint64
	roles           map[string]bool // the whitelist; nil: any role

	offers      offerBook
	offerExpiry expiryQueue
	// Invariant: contentionCheck is set while a framework is unresponsive.
	contentionCheck actors.Timer
	demands         demandBook
	sets            setBook

	inverseOffers ordered.Map[string, *inverseOffer]
	maintenance   *local.SetMaintenance                    // published; replaced by plan, never modified
	machines      map[mesos.MachineName]*mesos.MachineInfo `image:"-"` // an index of maintenance
	// hostMaintenance is nil unless a maintenance of hosts is in progress. The value may not be durable yet. It is replaced, never
	// modified.
	hostMaintenance *local.HostMaintenance

	network network
	ports   portTable
	volumes namedVolumes

	weights   []*mesos.WeightInfo
	quotas    []*quotav1.QuotaConfig
	whitelist *local.UpdateWhitelist

	counterNames map[taskCounter]string `image:"-"` // a cache
	// Messages to send at the end of the turn.
	//
	// Invariant: both are empty. The facts are sent first, so a client that receives a message finds the change in the view.
	facts  []*local.MasterFact
	outbox []queuedMessage `image:"-"` // always empty between turns
}

// New creates a master, which becomes active when it receives *local.Started.
func New(config *local.MasterConfig) *Master {
	m := &Master{
		config:          config,
		transitions:     map[string]transition{},
		reregistrations: map[string]*reregistration{},
		registering:     map[actors.PID]bool{},
		frameworksByPID: map[actors.PID]*framework{},
		subscribing:     map[actors.PID]bool{},
		completed:       ring[*framework]{size: int(config.GetMaxCompletedFrameworks())},
		completedByID:   map[string]*framework{},
		counterNames:    map[taskCounter]string{},
	}
	m.allocator, _ = actors.ParsePID(config.GetAllocatorPid())
	m.registrar, _ = actors.ParsePID(config.GetRegistrarPid())
	m.view, _ = actors.ParsePID(config.GetViewPid())
	if roles := config.GetRoles(); len(roles) > 0 {
		m.roles = map[string]bool{"*": true}
		for _, role := range roles {
			m.roles[role] = true
		}
	}
	return m
}

// Receive handles a message, and then sends all resulting changes to the view in one message.
func (m *Master) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		m.start(ctx)
	case *local.RegistryRecovered:
		m.recover(ctx, msg)
	case *local.RegistryOperationApplied:
		m.registryOperationApplied(ctx, msg)
	case *local.HandleSchedulerCall:
		m.handleSchedulerCall(ctx, msg)
	case *schedulerv1.Call:
		m.schedulerCall(ctx, msg, false)
	case *wire.Resubscribe:
		m.schedulerCall(ctx, msg.GetCall(), true)
	case *local.HandleOperatorCall:
		m.answerOperator(ctx, m.operatorCall(ctx, msg))
	case *local.HandleHostMaintenance:
		m.handleHostMaintenance(ctx, msg)
	case *local.KillTaskForOperator:
		m.answerOperator(ctx, m.killForOperator(ctx, msg))
	case *local.DeclineOffers:
		from := caller{pid: ctx.Sender()}
		from.answer(ctx, schedulerv1.Call_DECLINE, m.declineOffers(ctx, from, msg))
	case *wire.ReportTroubles:
		m.reportedTroubles(ctx, msg)
	case *local.CountFrameworks:
		m.sendActivity(ctx)
	case *local.ActorTerminated:
		m.lost(ctx, msg.GetPid())
	case *local.NodeDisconnected:
		m.lost(ctx, msg.GetPid())
		m.network.disconnected(msg.GetPid())
	case *local.HeartbeatDue: // The first one may be due before the registry is recovered.
		m.heartbeat(ctx)
	case *local.ServersResolved:
		m.ports.servers = msg.Servers
	case *local.UpdateWhitelist:
		// Sent at the start and after each change.
		m.whitelist = msg
		ctx.Send(m.allocator, msg)
	default:
		if !m.recovered {
			m.receiveBeforeRecovery(ctx, msg)
			break
		}
		m.receive(ctx, msg)
	}
	m.finishDrains(ctx)
	m.armSets(ctx)
	m.sendTable(ctx)
	m.sendPorts(ctx)
	m.divideBatches()
	m.releaseVolumeRequests(ctx)
	m.releaseRevisionRequests()
	m.publishFacts(ctx)
	m.sendQueued(ctx)
}

// receive handles messages that require the registry.
func (m *Master) receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	// Messages from agents.
	case *wire.RegisterAgent:
		m.registerAgent(ctx, msg)
	case *wire.ReregisterAgent:
		m.reregisterAgent(ctx, msg)
	case *wire.UnregisterAgent:
		m.unregisterAgent(ctx, msg)
	case *wire.PongAgent:
		m.pong(ctx)
	case *wire.UpdateAgent:
		m.updateAgent(ctx, msg)
	case *wire.ForwardStatusUpdate:
		m.statusUpdate(ctx, msg)
	case *wire.UpdateOperationStatus:
		m.updateOperationStatus(ctx, msg)
	case *wire.ExecutorExited:
		m.executorExited(ctx, msg)
	case *observation.Request:
		m.relayObservation(ctx, msg)
	case *wire.ExecutorMessage:
		m.executorMessage(ctx, msg)
	case *wire.UpdateVolumes:
		m.updateVolumes(ctx, msg)
	case *wire.UpdateHost:
		m.updateHost(ctx, msg)
	case *wire.FindNeededImages:
		m.findNeededImages(ctx)
	case *wire.PruneImages:
		m.pruneImages(ctx, msg)
	case *wire.ImagesPruned:
		m.imagesPruned(ctx, msg)

	// Messages from frameworks.
	case *wire.SyncVolumes:
		m.syncVolumes(ctx, caller{pid: ctx.Sender()}, msg)
	case *local.HandleSyncVolumes:
		m.syncVolumes(ctx, caller{principal: msg.Principal, http: true, streamID: msg.StreamId}, msg.Request)
	case *wire.PublishReferences:
		m.publishReferences(ctx, caller{pid: ctx.Sender()}, msg)
	case *local.HandlePublishReferences:
		m.publishReferences(ctx, caller{principal: msg.Principal, http: true, streamID: msg.StreamId}, msg.Request)
	case *local.StepTaken:
		m.noteResult(msg.Step)
	case *wire.WatchRevisions:
		m.watchRevisions(ctx, caller{pid: ctx.Sender()}, msg)
	case *local.HandleWatchRevisions:
		m.watchRevisions(ctx, caller{principal: msg.Principal, http: true, streamID: msg.StreamId}, msg.Request)
	case *wire.StopMembers:
		m.stopMembers(ctx, caller{pid: ctx.Sender()}, msg)
	case *local.HandleStopMembers:
		m.stopMembers(ctx, caller{principal: msg.Principal, http: true, streamID: msg.StreamId}, msg.Request)

	// Messages from the allocator.
	case *local.ResourcesAllocated:
		m.offerResources(ctx, msg)
	case *local.InverseOffersAllocated:
		m.createInverseOffers(ctx, msg)

	// Messages from streams.
	case *local.EventsDelivered:
		m.reconciliationDue(ctx, msg.GetFrameworkId())

	case *local.AllocatorRestarted:
		m.restoreAllocator(ctx)

	// Timers.
	case *local.AgentPingsDue:
		m.pingsDue(ctx)
	case *local.AgentReregistrationDue:
		m.reregistrationDue(ctx, msg)
	case *local.RecoveredAgentsDue:
		m.recoveredAgentsDue(ctx)
	case *local.AgentRemovalDue:
		m.removalDue(ctx)
	case *local.AwaitedVolumesDue:
		m.awaitedVolumesDue(ctx, msg)
	case *local.FrameworkFailoverDue:
		m.failoverDue(ctx, msg)
	case *local.OfferExpiryDue:
		m.expireOffers(ctx)
	case *local.OfferContentionDue:
		m.checkContention(ctx)
	case *local.DeadlineDue:
		m.demandsDue(ctx)
	case *local.SetsDue:
		m.setsDue(ctx)
	case *local.TaskReportsDue:
		m.reconciliationDue(ctx, msg.GetFrameworkId())
	case *local.PortChangeDue:
		m.ports.pause = 0
	case *local.RegistryPruningDue:
		m.pruneRegistry(ctx)
		m.followGrants(ctx)       // The agents of granted stops may have been removed.
		m.sums = resources.Sums{} // It refers to the resources of tasks that have ended.

	default:
		if m.receiveNetwork(ctx, msg) {
			return
		}
		ctx.Count("master/dropped_messages", 1)
		ctx.Log().Warn().Str("from", ctx.Sender().String()).
			Msgf("dropping an unexpected %s", msg.ProtoReflect().Descriptor().FullName())
	}
}

// lost handles a stopped agent or framework, or a lost connection.
func (m *Master) lost(ctx actors.Context, text string) {
	pid, err := actors.ParsePID(text)
	switch {
	case err != nil:
		return
	case pid == m.registrar, pid == m.allocator:
		m.stop(ctx, pid.Name+" has stopped, but the master requires it")
		return
	}
	if f := m.frameworksByPID[pid]; f != nil {
		m.disconnectFramework(ctx, f)
	}
	// The notification may refer to a previous life of the agent at this address.
	if a := m.agentsByAddress.Get(withoutIncarnation(pid)); a != nil && a.pid == pid {
		m.disconnectAgent(ctx, a)
	}
}

// within returns the time when something is due that was scheduled at most `longest` in advance. If it is further away,
// the clock was set back, possibly by hours, and the limit is used instead.
func within(longest time.Duration, now, due time.Time) time.Time {
	if latest := now.Add(longest); due.After(latest) {
		return latest
	}
	return due
}

// refusef is fmt.Errorf for errors that clients see. Clients compare these texts, so they are those of Mesos. Unlike
// other errors, they begin with a capital letter and may end with a full stop.
func refusef(format string, args ...any) error { return fmt.Errorf(format, args...) }
