package allocator

import (
	"errors"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
)

// DefaultInterval is the default of the master's flag allocation_interval.
const DefaultInterval = time.Second

// Allocator is the state of the actor.
//
// The invariants of its fields hold between turns. TestRandomMessagesKeepInvariants checks those of the sums and of
// dirty.
type Allocator struct {
	config    *local.AllocatorConfig
	master    actors.PID
	interval  time.Duration
	minimum   []resources.Quantities
	filterGPU bool
	// randomRoles and randomFrameworks: lines are shuffled by weight instead of being sorted by share.
	randomRoles, randomFrameworks bool
	dice                          *actors.Dice

	kinds   *kinds
	bundles *bundles
	sorter  sorter

	// Invariant: agents[a.place] == a, and the two maps contain exactly these agents. The free resources of an agent are its
	// total without the holdings that aren't shared, and no holding is empty.
	agents     []*agent
	agentsByID map[string]*agent
	// agentsByNumber contains the agents by their number in allotments.
	agentsByNumber map[uint32]*agent
	whitelist      whitelist
	frameworks     map[string]*framework
	// clients are indexed by their number, and freeIndices contains unused indexes. active is the number of clients
	// that want offers.
	//
	// Invariant: the allocated amount of each claim is the sum of the holdings of its clients, in which a shared resource
	// counts once. The charged and reserved amounts of a role include those of its descendants.
	clients     []*client
	freeIndices []int
	active      bits
	root        *role
	roles       map[string]*role
	quotaRoles  []*role

	// headroom is the sum of free resources on all agents that count towards quotas.
	//
	// Invariant: it is always current, because the function that changes the free resources of an agent also updates it.
	headroom vector
	// quotasChanged means that a quota may now allow allocations on the agents in withheld.
	quotasChanged bool
	withheld      []*agent

	// dirty contains agents on which an allocation may have become possible since the last run; allDirty: all agents.
	// due contains the agents that the next run must consider; allDue: it considers all dirty agents.
	//
	// Invariant: an agent on which an allocation is possible is dirty, or is in withheld while quotasChanged is set. The
	// exceptions are allDirty, allDue and a recovery. A run can therefore skip all other agents.
	dirty, due                     []*agent
	allDirty, allDue, runScheduled bool
	// returning means that a run for returned resources is scheduled, or has just finished.
	returning bool
	// alarms contains the agents with filters, ordered by expiration time. seen is the last time read from the clock.
	alarms alarms
	seen   time.Time
	// agentsInMaintenance contains the agents with scheduled maintenance.
	agentsInMaintenance []*agent
	// recovery is not nil while offers are paused after a failover.
	recovery *recovery
}

// New returns an allocator without state.
func New(config *local.AllocatorConfig) *Allocator {
	al := &Allocator{
		config: config, master: actors.MustParsePID("allocator", config.GetMasterPid()),
		interval:         time.Duration(config.GetAllocationIntervalNanos()),
		filterGPU:        config.GetFilterGpuResources(),
		randomRoles:      config.GetRoleSorter() == "random",
		randomFrameworks: config.GetFrameworkSorter() == "random",
		kinds:            newKinds(config.GetFairSharingExcludedResourceNames()),
		agentsByID:       map[string]*agent{},
		agentsByNumber:   map[uint32]*agent{},
		frameworks:       map[string]*framework{},
		roles:            map[string]*role{},
		root:             newRole("", nil),
	}
	al.bundles = newBundles(al.kinds)
	al.sorter.kinds = al.kinds
	if al.interval <= 0 {
		al.interval = DefaultInterval
	}
	for _, set := range config.GetMinAllocatableResources() {
		al.minimum = append(al.minimum, minimumSet(set.GetQuantities()))
	}
	return al
}

// minimumSet parses a set of quantities. Those that are not positive are ignored.
func minimumSet(quantities map[string]float64) resources.Quantities {
	list := make([]resources.Quantity, 0, len(quantities))
	// any order: NewQuantities sorts by name
	for name, amount := range quantities {
		list = append(list, resources.Quantity{Name: name, Amount: resources.FromFloat(amount)})
	}
	return resources.NewQuantities(list...)
}

// Receive implements actors.Actor.
func (al *Allocator) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		al.started(ctx, msg)
	case *local.RecoverAllocator:
		al.recoverAllocator(ctx, msg)
	case *local.AllocatorRecoveryDue:
		al.endRecovery(ctx)

	case *local.AddFramework:
		al.addFramework(ctx, msg)
	case *local.RemoveFramework:
		al.removeFramework(ctx, msg)
	case *local.ActivateFramework:
		al.activateFramework(ctx, msg)
	case *local.DeactivateFramework:
		al.deactivateFramework(ctx, msg)
	case *local.DemoteFramework:
		al.demoteFramework(ctx, msg)
	case *local.UpdateFrameworkRoles:
		al.updateFrameworkRoles(ctx, msg)
	case *schedulerv1.Call:
		al.setPortions(ctx, msg)
	case *local.SuppressOffers:
		al.suppressOffers(ctx, msg)
	case *local.ReviveOffers:
		al.reviveOffers(ctx, msg)

	case *local.AddAgent:
		al.addAgent(ctx, msg)
	case *local.RemoveAgent:
		al.removeAgent(ctx, msg)
	case *local.UpdateAgentResources:
		al.updateAgentResources(ctx, msg)
	case *local.ActivateAgent:
		al.setAgentActive(ctx, "ActivateAgent", msg.GetAgentId(), true)
	case *local.DeactivateAgent:
		al.setAgentActive(ctx, "DeactivateAgent", msg.GetAgentId(), false)
	case *local.UpdateWhitelist:
		al.updateWhitelist(ctx, msg)

	case *local.RecoverResources:
		al.recoverResources(ctx, msg)
	case *local.RecoverOffers:
		al.recoverOffers(ctx, msg)
	case *local.ApplyConversion:
		al.applyConversion(ctx, msg)

	case *local.UpdateWeights:
		al.updateWeights(ctx, msg.GetWeights())
	case *local.UpdateQuotas:
		al.updateQuotas(ctx, msg.GetQuotas())

	case *local.UpdateUnavailability:
		al.updateUnavailability(ctx, msg)
	case *local.UpdateInverseOffer:
		al.updateInverseOffer(ctx, msg)

	case *local.AllocationDue:
		al.allocationDue(ctx, msg)
	case *local.CountFilters:
		al.countFilters(ctx)
	case *local.ExplainRefusals:
		al.explainRefusals(ctx, msg)
	}
}

func (al *Allocator) started(ctx actors.Context, msg *local.Started) {
	if msg.GetRestarts() > 0 {
		// The allocator has lost its state after a panic. The master sends it again.
		ctx.Send(al.master, &local.AllocatorRestarted{})
	}
	al.dice = actors.NewDice(ctx.NewID())
	ctx.After(al.interval, &local.AllocationDue{Interval: true})
}

// refuse logs and counts an inconsistent message that was rejected, completely or in part.
func (al *Allocator) refuse(ctx actors.Context, what, why string) {
	ctx.Count("allocator/refused_messages", 1)
	ctx.Log().Warn().Str("what", what).Str("why", why).Msg("rejected an inconsistent message")
}

var errTooMuch = errors.New("the sum of the cluster's resources would overflow")

// Defaults of Mesos' allocator_agent_recovery_factor and allocator_recovery_timeout.
const (
	recoveryFactor  = 0.8
	recoveryTimeout = 10 * time.Minute
)

// recovery waits for agents after a failover. With quotas, offers made while most agents are missing could use
// resources that guarantees need.
type recovery struct {
	expected int
	timer    actors.Timer
}

func (al *Allocator) recoverAllocator(ctx actors.Context, msg *local.RecoverAllocator) {
	al.updateWeights(ctx, msg.GetWeights())
	al.updateQuotas(ctx, msg.GetQuotas())
	expected := int(float64(msg.GetExpectedAgents()) * recoveryFactor)
	if len(al.quotaRoles) == 0 || expected <= len(al.agents) || al.recovery != nil {
		return
	}
	al.recovery = &recovery{
		expected: expected,
		timer:    ctx.After(recoveryTimeout, &local.AllocatorRecoveryDue{}),
	}
}

func (al *Allocator) agentAddedDuringRecovery(ctx actors.Context) {
	if al.recovery != nil && len(al.agents) >= al.recovery.expected {
		ctx.Cancel(al.recovery.timer)
		al.endRecovery(ctx)
	}
}

func (al *Allocator) endRecovery(ctx actors.Context) {
	if al.recovery != nil {
		al.recovery = nil
		al.requestRun(ctx)
	}
}
