package master

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/units"
	"github.com/troupe-project/troupe/messages/wire"
)

// recoveringAgent is an agent from the registry that has not re-registered yet.
type recoveringAgent struct {
	info *mesos.AgentInfo
	policy
	libprocess bool
}

// endpoint is the host name and the port of an agent.
type endpoint struct {
	host string
	port int32
}

func endpointOf(info *mesos.AgentInfo) endpoint { return endpoint{info.GetHostname(), info.GetPort()} }

// usesLibprocess reports whether a PID has the name that Mesos gives to its agents, or libmesos to schedulers. They
// find a new leader only through ZooKeeper, so the registry stores this to explain why they don't return.
func usesLibprocess(pid actors.PID) bool {
	return strings.HasPrefix(pid.Name, "slave(") || strings.HasPrefix(pid.Name, "scheduler-")
}

// unreachableAgent is an agent that was marked unreachable. It may return.
type unreachableAgent struct {
	time *mesos.TimeInfo
	host string // empty if an older master marked it
	policy
	libprocess bool // a Mesos agent that didn't re-register after a failover
	// Tasks on the agent, as far as this master knows.
	tasks []*task
}

func (m *Master) start(ctx actors.Context) {
	m.startTime = ctx.Now()
	m.info = proto.CloneOf(m.config.GetInfo())
	if m.info == nil {
		m.info = &mesos.MasterInfo{}
	}
	if m.info.GetId() == "" {
		m.info.Id = proto.String(ctx.NewID())
	}
	ctx.Watch(m.registrar)
	ctx.Watch(m.allocator)
	ctx.Send(m.registrar, &local.RecoverRegistry{MasterInfo: m.info})
	ctx.After(heartbeatInterval, &local.HeartbeatDue{})
	m.changedMaster()
}

// recover reads the registry and starts to accept calls. A later message with an error means that a write has failed.
func (m *Master) recover(ctx actors.Context, msg *local.RegistryRecovered) {
	if m.recovered {
		if msg.GetError() != "" {
			m.stop(ctx, storeFailure+msg.GetError())
		}
		return
	}
	if msg.GetError() != "" {
		m.stop(ctx, "failed to recover the registry: "+msg.GetError())
		return
	}
	registry := msg.GetRegistry()
	m.volumes.clusterID = msg.GetClusterId()
	m.recoverAgents(registry)
	m.recoverNetwork(ctx, registry.GetNetwork())
	weights := m.recoverWeights(ctx, registry)
	ctx.Send(m.allocator, &local.RecoverAllocator{
		ExpectedAgents: uint32(len(registry.GetAgents())),
		Quotas:         registry.GetQuotas(),
		Weights:        weights,
	})
	m.weights, m.quotas = weights, registry.GetQuotas()
	m.changedRoles()
	if len(registry.GetMachines()) > 0 {
		m.plan(&local.SetMaintenance{Schedules: registry.GetSchedules(), Machines: registry.GetMachines()})
		m.changedMaintenance(m.maintenance)
	}
	m.recoverHostMaintenance(registry.GetHostMaintenance())
	m.recovered = true
	m.recoverFrameworks(ctx, registry)
	m.recoverReferences(ctx, registry.GetReferences())
	m.recoverGrants(ctx, registry.GetStopGrants())
	ctx.After(time.Duration(m.config.GetRegistryGcIntervalNanos()), &local.RegistryPruningDue{})
	if len(registry.GetAgents()) > 0 {
		ctx.After(m.reregisterTimeout(), &local.RecoveredAgentsDue{})
	}
	ctx.Log().Info().Int("agents", len(registry.GetAgents())).
		Int("frameworks", m.frameworks.Len()).Msg("recovered the registry")
	m.changedMaster()
	m.receiveWaiting(ctx)
}

func (m *Master) recoverAgents(registry *local.Registry) {
	m.agentsAtStart, m.absent = len(registry.GetAgents()), map[endpoint]bool{}
	for _, known := range registry.GetAgents() {
		r := &recoveringAgent{known.GetInfo(), recoveredPolicy(known.GetDeactivated(), known.GetDrainInfo(), known.GetHeldDrain()), known.GetLibprocess()}
		m.recovering.Set(r.info.GetId().GetValue(), r)
		m.absent[endpointOf(r.info)] = true
		m.recoveringAgent(r)
	}
	// The registry lists them by ID. They are sorted by time, so that the oldest are removed first.
	for _, u := range byTime(registry.GetUnreachable()) {
		m.unreachable.Set(u.GetId().GetValue(), &unreachableAgent{
			time: u.GetTimestamp(), host: u.GetHostname(), libprocess: u.GetLibprocess(),
			policy: recoveredPolicy(u.GetDeactivated(), u.GetDrainInfo(), u.GetHeldDrain()),
		})
		m.lostAgent(u.GetId())
	}
	for _, g := range byTime(registry.GetGone()) {
		m.gone.Set(g.GetId().GetValue(), g.GetTimestamp())
	}
}

// byTime returns agents that were marked unreachable or gone in the order of their marks.
func byTime[T interface{ GetTimestamp() *mesos.TimeInfo }](marked []T) []T {
	return slices.SortedStableFunc(slices.Values(marked), func(a, b T) int {
		return cmp.Compare(a.GetTimestamp().GetNanoseconds(), b.GetTimestamp().GetNanoseconds())
	})
}

// recoverFrameworks adds active frameworks, which are expected to return, and completed ones, which can't subscribe
// again.
func (m *Master) recoverFrameworks(ctx actors.Context, registry *local.Registry) {
	var completed []*framework
	for _, known := range registry.GetFrameworks() {
		f := m.newFramework(known.GetInfo())
		f.registeredTime, f.libprocess = timeOf(known.GetRegisteredTime()), known.GetLibprocess()
		if known.GetUnregisteredTime() == nil {
			f.references.state, f.references.isStored = known.GetReferences(), known.GetReferences() == references.State_COMPLETE
			m.expectReferences(f)
			m.awaitFramework(ctx, f)
			continue
		}
		f.unregisteredTime = timeOf(known.GetUnregisteredTime())
		completed = append(completed, f)
	}
	slices.SortStableFunc(completed, func(a, b *framework) int { return a.unregisteredTime.Compare(b.unregisteredTime) })
	for _, f := range completed {
		if fallen := m.keepCompleted(f); fallen != nil {
			m.storeCompletion(ctx, &local.CompleteFramework{Forgotten: fallen.frameworkID}, &response{})
		}
	}
}

// recoverWeights returns the weights in the registry, or stores those of the flag if the registry has none.
func (m *Master) recoverWeights(ctx actors.Context, registry *local.Registry) []*mesos.WeightInfo {
	if len(registry.GetWeights()) > 0 {
		return registry.GetWeights()
	}
	weights := m.config.GetWeights()
	if len(weights) > 0 {
		m.store(ctx, &local.ApplyRegistryOperation_SetWeights{SetWeights: &local.SetWeights{Weights: weights}}, &response{})
	}
	return weights
}

// recoveredAgentsDue marks agents as unreachable that did not re-register after the failover. If there are too many,
// the master stops instead, because the cause is probably elsewhere.
func (m *Master) recoveredAgentsDue(ctx actors.Context) {
	if len(m.quotas) > 0 { // With quotas, the allocator waits for agents too, and would delay the replacement of their tasks.
		ctx.Send(m.allocator, &local.AllocatorRecoveryDue{})
	}
	missing := m.recovering.Len()
	if missing == 0 {
		return
	}
	limit := m.config.GetRecoveryAgentRemovalLimit()
	if share := float64(missing) / float64(m.agentsAtStart); share > limit {
		m.stop(ctx, fmt.Sprintf("after %v, %d of %d agents of the registry have not reregistered, but "+
			"--recovery_agent_removal_limit is %g%%; find the reason, or increase the limit",
			m.reregisterTimeout(), missing, m.agentsAtStart, limit*100))
		return
	}
	cause := "did not reregister within " + units.FormatDuration(m.reregisterTimeout()) + " after master failover"
	for id := range m.recovering.All() {
		if m.transitions[id] == 0 {
			m.scheduleRemoval(ctx, removal{agentID: id, cause: cause})
		}
	}
}

// upgradedInfo converts the resources of an agent in the registry to the format with reservation refinement, which the
// master uses internally.
func upgradedInfo(info *mesos.AgentInfo) *mesos.AgentInfo {
	upgraded := resources.UpgradeAll(info.GetResources())
	if len(upgraded) == 0 || &upgraded[0] == &info.GetResources()[0] {
		return info
	}
	return &mesos.AgentInfo{
		Hostname: info.Hostname, Port: info.Port, Resources: upgraded,
		Attributes: info.Attributes, Id: info.Id, Domain: info.Domain,
	}
}

func (m *Master) reregisterTimeout() time.Duration {
	return time.Duration(m.config.GetAgentReregisterTimeoutNanos())
}

// receiveBeforeRecovery handles messages before the registry is recovered. Registrations of agents are kept until then.
// Otherwise thousands of agents that detected the new leader would retry only after seconds.
func (m *Master) receiveBeforeRecovery(ctx actors.Context, msg actors.Message) {
	switch msg.(type) {
	case *wire.RegisterAgent, *wire.ReregisterAgent:
		m.waiting.Set(ctx.Sender(), msg) // A repeated request replaces the previous one.
	default:
		ctx.Count("master/dropped_messages", 1)
	}
}

// receiveWaiting handles the messages that arrived early, in order.
func (m *Master) receiveWaiting(ctx actors.Context) {
	for pid, msg := range m.waiting.All() {
		m.receive(waitingContext{ctx, pid}, msg)
	}
	m.waiting = ordered.Map[actors.PID, actors.Message]{}
}

// waitingContext is the context of a message from an earlier turn.
type waitingContext struct {
	actors.Context
	by actors.PID
}

// Sender implements actors.Context.
func (s waitingContext) Sender() actors.PID { return s.by }

// Reply implements actors.Context.
func (s waitingContext) Reply(msg actors.Message) { s.Send(s.by, msg) }
