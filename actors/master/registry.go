package master

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// pendingRegistry contains the changes that are being written to the registry, with their continuations.
type pendingRegistry struct {
	last uint64
	then map[uint64]continuation
}

// continuation is executed after a change is durable. It contains the required data.
type continuation interface {
	stored(ctx actors.Context, m *Master, changed bool)
}

var _ = image.Types(&agentAdmission{}, &reregistration{}, &unreachability{}, &departure{}, &pruned{},
	&subscription{}, &resubscription{}, &response{}, &weighting{}, &quotaChange{}, &policyChange{}, &pendingGone{},
	&maintenanceChange{}, &reply{}, &storedGrants{}, &storedHostMaintenance{})

// store sends a change to the registrar, and executes then after it is durable.
func (m *Master) store(ctx actors.Context, change local.RegistryChange, then continuation) {
	m.registry.last++
	if m.registry.then == nil {
		m.registry.then = map[uint64]continuation{}
	}
	m.registry.then[m.registry.last] = then
	ctx.Send(m.registrar, &local.ApplyRegistryOperation{Correlation: m.registry.last, Operation: change})
}

// response sends the response to a call after its change is durable. If asker is zero, there is none.
type response struct {
	asker  actors.PID
	answer answer
}

func (r *response) stored(ctx actors.Context, m *Master, _ bool) { m.respond(ctx, r.asker, r.answer) }

// reply is like response, for a request that has its own type of response.
type reply struct {
	asker   actors.PID
	message actors.Message
}

func (r *reply) stored(_ actors.Context, m *Master, _ bool) { m.tell(r.asker, r.message) }

// respond sends the response to a call. It first updates the view, so that the caller's next read includes the change.
func (m *Master) respond(ctx actors.Context, asker actors.PID, a answer) {
	if !asker.IsZero() {
		m.publishFacts(ctx)
		ctx.Send(asker, &local.CallAnswered{Status: a.status, Message: a.message})
	}
}

const storeFailure = "the registrar failed to store a change: "

func (m *Master) registryOperationApplied(ctx actors.Context, msg *local.RegistryOperationApplied) {
	then, ok := m.registry.then[msg.GetCorrelation()]
	if !ok {
		return
	}
	delete(m.registry.then, msg.GetCorrelation())
	if msg.GetError() != "" {
		m.stop(ctx, storeFailure+msg.GetError())
		return
	}
	then.stored(ctx, m, msg.GetChanged())
}

// stop stops this master, because it would otherwise continue with a guessed state. Another one can recover from the
// registry.
func (m *Master) stop(ctx actors.Context, reason string) {
	ctx.Log().Error().Msgf("stopping: %s", reason)
	ctx.Stop(ctx.Self())
}

// pruneRegistry removes unreachable and gone agents that are too old or too many (Mesos: registry_max_agent_age,
// registry_max_agent_count, which apply to each list separately).
func (m *Master) pruneRegistry(ctx actors.Context) {
	ctx.After(time.Duration(m.config.GetRegistryGcIntervalNanos()), &local.RegistryPruningDue{})
	var unreachable, gone pruning
	for id, u := range m.unreachable.All() {
		unreachable.consider(m, ctx, id, u.time, m.unreachable.Len())
	}
	for id, t := range m.gone.All() {
		gone.consider(m, ctx, id, t, m.gone.Len())
	}
	for ids := range slices.Chunk(unreachable, prunedAtOnce) {
		m.prune(ctx, &local.PruneAgents{Unreachable: ids})
	}
	for ids := range slices.Chunk(gone, prunedAtOnce) {
		m.prune(ctx, &local.PruneAgents{Gone: ids})
	}
}

// largestInfo is the maximum size of the description of an agent or framework in bytes. An entry of the registry must
// fit into one write to ZooKeeper, and a failed write stops the master.
const largestInfo = 256 << 10

// prunedAtOnce limits an operation to a size that all registries support.
const prunedAtOnce = 2000

func (m *Master) prune(ctx actors.Context, agents *local.PruneAgents) {
	m.store(ctx, &local.ApplyRegistryOperation_Prune{Prune: agents}, &pruned{agents})
}

// pruned removes agents after the registry was changed.
type pruned struct{ agents *local.PruneAgents }

func (p *pruned) stored(ctx actors.Context, m *Master, _ bool) {
	for _, id := range p.agents.GetUnreachable() {
		if u := m.unreachable.Get(id.GetValue()); u != nil {
			m.forgetUnreachable(id, u)
		}
	}
	for _, id := range p.agents.GetGone() {
		m.gone.Delete(id.GetValue())
	}
}

// forgetUnreachable removes an unreachable agent.
func (m *Master) forgetUnreachable(id *mesos.AgentID, u *unreachableAgent) {
	m.forgetUnreachableTasks(u)
	m.unreachable.Delete(id.GetValue())
	m.forgotAgent(id, local.AgentForgotten_GONE)
}

// pruning collects the agents to remove from one list.
type pruning []*mesos.AgentID

func (p *pruning) consider(m *Master, ctx actors.Context, id string, since *mesos.TimeInfo, total int) {
	tooMany := total-len(*p) > int(m.config.GetRegistryMaxAgentCount())
	age := ctx.Now().UnixNano() - since.GetNanoseconds()
	if tooMany || age > m.config.GetRegistryMaxAgentAgeNanos() {
		*p = append(*p, &mesos.AgentID{Value: &id})
	}
}
