package master

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// updateAgent updates the agent's oversubscribed resources and the version of its resources. Offers of resources that
// no longer exist are rescinded.
func (m *Master) updateAgent(ctx actors.Context, msg *wire.UpdateAgent) {
	ctx.Count("master/messages_update_slave", 1)
	a := m.agentAt(ctx, msg.GetAgentId().GetValue())
	if a == nil {
		return
	}
	if err := resources.ValidateAll(msg.GetOversubscribedResources()); err != nil {
		ctx.Log().Warn().Str("agent", a.id).Err(err).Msg("ignoring an update of the agent's resources")
		return
	}
	m.setImpediment(ctx, a, msg.GetImpediment())
	a.collectsImages = msg.GetCollectsImages()
	m.storeTroubles(ctx, a, msg.GetTroubles())
	m.adoptOperations(ctx, a, msg.GetOperations().GetOperations())
	total := a.total
	if msg.UpdateOversubscribedResources == nil || msg.GetUpdateOversubscribedResources() {
		oversubscribed := resources.New(msg.GetOversubscribedResources()...).Filter(resources.Revocable)
		total = total.Filter(resources.NonRevocable).Add(oversubscribed)
	}
	if msg.ResourceVersionUuid != nil {
		a.resourceVersion = msg.ResourceVersionUuid
	}
	if total.Equal(a.total) {
		return
	}
	a.hasResources(total, a.checkpointed)
	// The allocator is notified first, so that it doesn't offer the rescinded resources according to the previous
	// total.
	ctx.Send(m.allocator, &local.UpdateAgentResources{Agent: a.info, Capabilities: a.capabilities, Total: a.publishedTotal()})
	for _, o := range slices.Clone(a.offers) {
		if resources.New(o.given()...).Any(resources.Revocable) {
			m.rescind(ctx, o)
		}
	}
	m.changedAgent(a)
}

// setImpediment sets the reason why an agent can't launch tasks; empty if it can. While it is set, the agent's resources are
// not offered, and its offers are rescinded.
func (m *Master) setImpediment(ctx actors.Context, a *agent, why string) {
	if a.impediment == why {
		return
	}
	was := a.active()
	a.impediment = why
	switch {
	case was && !a.active():
		ctx.Log().Warn().Str("agent", a.id).Str("at", a.pid.String()).Str("why", why).Msg("agent can't launch tasks; its resources are not offered")
		ctx.Send(m.allocator, &local.DeactivateAgent{AgentId: a.agentID})
		m.rescindOffersOf(ctx, a)
	case !was && a.active():
		ctx.Log().Info().Str("agent", a.id).Msg("agent can launch tasks again")
		ctx.Send(m.allocator, &local.ActivateAgent{AgentId: a.agentID})
	}
	m.changedAgent(a)
}

// adoptOperations compares the agent's unacknowledged operations with those that the master knows. Unknown ones are
// from the time of a previous master. Operations that the agent doesn't have never reached it, which the master asks it
// to confirm.
func (m *Master) adoptOperations(ctx actors.Context, a *agent, reported []*mesos.Operation) {
	there := map[string]bool{}
	for _, r := range reported {
		uuid := r.GetUuid().GetValue()
		there[string(uuid)] = true
		if a.operations.Has(string(uuid)) || calls.ValidateUUID(uuid) != nil || r.GetInfo() == nil {
			continue
		}
		countOperation(ctx, r.GetInfo().GetType(), r.GetLatestStatus().GetState(), 1)
		m.trackOperation(&operation{
			uuid: uuid, frameworkID: r.GetFrameworkId().GetValue(), agent: a,
			framework: m.frameworks.Get(r.GetFrameworkId().GetValue()),
			info:      r.GetInfo(), latest: r.GetLatestStatus(), statuses: r.GetStatuses(),
		})
	}
	ask := &wire.ReconcileOperations{}
	for uuid, o := range a.operations.All() {
		if !there[uuid] {
			ask.Operations = append(ask.Operations, &wire.ReconcileOperations_Operation{OperationUuid: &wire.UUID{Value: o.uuid}})
		}
	}
	if len(ask.Operations) > 0 {
		ctx.Send(a.pid, ask)
	}
}

// agentHealth is the state of an agent's health check. Pings continue while the agent is queued to be marked
// unreachable, and a response cancels this.
type agentHealth struct {
	missed   uint32 // number of consecutive missed pings
	awaiting bool   // the last ping has no response yet
}

// Constant messages that are sent to all agents every few seconds.
var (
	pingConnected    = &wire.PingAgent{Connected: proto.Bool(true)}
	pingDisconnected = &wire.PingAgent{Connected: proto.Bool(false)}
)

// pingParts is the number of parts of a round of pings.
const pingParts = 128

// New agents fill openParts parts with pingBatch agents each, and then the next ones. Waking an idle master costs more than a ping.
const openParts, pingBatch = 8, 32

// pingRounds pings every agent once per round, which lasts as long as an agent may take to respond. Agents are
// distributed over the parts of a round. Otherwise agents that re-register with a new master in the same second would
// always be pinged at the same time, and thousands of responses would delay other work.
type pingRounds struct {
	parts [][]*agent // may contain removed agents
	added int        // number of agents that were ever added
	next  int        // index of the next part
	turn  time.Time  // time of the next part
	// The timer fires for the next part that has agents, which is this number of parts after `next`.
	timer actors.Timer
	empty int
}

// startPinging pings the agent immediately, which confirms its registration, and adds it to a part of the rounds.
func (m *Master) startPinging(ctx actors.Context, a *agent) {
	ctx.Send(a.pid, pingConnected)
	p := &m.pings
	// Steps of the golden ratio distribute any number of agents evenly (Knuth, "The Art of Computer Programming" 6.4).
	step := p.added/(openParts*pingBatch)*openParts + p.added%openParts
	part := (step + 1) * 79 % pingParts
	p.added++
	if p.parts == nil { // the first agent's next ping is after a whole round
		p.parts, p.next, p.turn = make([][]*agent, pingParts), part+1, ctx.Now().Add(m.pingInterval())
	}
	p.parts[part] = append(p.parts[part], a)
	m.armPings(ctx)
}

// pingInterval returns the time between two parts of a round.
func (m *Master) pingInterval() time.Duration {
	return time.Duration(m.config.GetAgentPingTimeoutNanos()) / pingParts
}

// armPings sets the timer for the next part that has agents.
func (m *Master) armPings(ctx actors.Context) {
	p := &m.pings
	empty := 0
	for len(p.parts[(p.next+empty)%pingParts]) == 0 {
		if empty++; empty == pingParts {
			return
		}
	}
	if p.timer != 0 {
		if p.empty == empty {
			return
		}
		ctx.Cancel(p.timer)
	}
	p.turn = within(m.pingInterval(), ctx.Now(), p.turn)
	due := p.turn.Add(time.Duration(empty) * m.pingInterval())
	p.timer, p.empty = ctx.After(due.Sub(ctx.Now()), &local.AgentPingsDue{}), empty
}

func (m *Master) pingsDue(ctx actors.Context) {
	p := &m.pings
	p.timer = 0
	p.next, p.turn = (p.next+p.empty)%pingParts, p.turn.Add(time.Duration(p.empty)*m.pingInterval())
	// If the master was suspended, missed rounds are skipped, because no pings were sent in them.
	if ctx.Now().Sub(p.turn) > time.Duration(m.config.GetAgentPingTimeoutNanos()) {
		p.turn = ctx.Now()
	}
	for ; !p.turn.After(ctx.Now()); p.turn = p.turn.Add(m.pingInterval()) {
		present := slices.DeleteFunc(p.parts[p.next], func(a *agent) bool { return m.agents.Get(a.id) != a })
		for _, a := range present {
			m.ping(ctx, a)
		}
		p.parts[p.next] = present
		p.next = (p.next + 1) % pingParts
	}
	m.reportClones(ctx)
	m.armPings(ctx)
}

// ping counts a missing response to the last ping, and sends the next one.
func (m *Master) ping(ctx actors.Context, a *agent) {
	if a.health.awaiting {
		a.health.missed++
		if a.health.missed >= m.config.GetMaxAgentPingTimeouts() {
			m.scheduleRemoval(ctx, removal{agentID: a.id, cause: "health check timed out", unanswered: true})
		}
	}
	ping := pingDisconnected
	if a.connected {
		ping = pingConnected
	}
	ctx.Send(a.pid, ping)
	a.health.awaiting = true
}

func (m *Master) pong(ctx actors.Context) {
	a := m.agentsByAddress.Get(withoutIncarnation(ctx.Sender()))
	if a == nil || a.pid != ctx.Sender() {
		return
	}
	a.health = agentHealth{}
	m.cancelRemoval(ctx, a.id, true)
}
