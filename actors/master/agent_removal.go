package master

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
)

// removalQueue contains the agents to be marked unreachable, limited by --agent_removal_rate_limit and
// --agent_outage_timeout. If half of the cluster seems to fail at once, operators have time to find the actual cause.
type removalQueue struct {
	waiting ordered.Map[string, removal] // by agent ID
	// Time of the next removal. Zero: immediately.
	next  time.Time
	timer actors.Timer
	// outageEnd is when agents are removed although most of them are missing. Zero: there is no outage.
	outageEnd time.Time
}

type removal struct {
	agentID string
	cause   string
	// Also canceled by a response to a ping, not only by a re-registration.
	unanswered bool
}

func (m *Master) scheduleRemoval(ctx actors.Context, r removal) {
	q := &m.removals
	if q.waiting.Has(r.agentID) || m.transitions[r.agentID] != 0 {
		return
	}
	ctx.Count("master/slave_unreachable_scheduled", 1)
	q.waiting.Set(r.agentID, r)
	m.processRemovals(ctx)
}

// cancelRemoval cancels the removal because the agent re-registered, or because it responded to a ping and this was the
// only reason.
func (m *Master) cancelRemoval(ctx actors.Context, agentID string, answered bool) {
	q := &m.removals
	if !q.waiting.Has(agentID) || answered && !q.waiting.Get(agentID).unanswered {
		return
	}
	q.waiting.Delete(agentID)
	ctx.Count("master/slave_unreachable_canceled", 1)
	ctx.Log().Info().Str("agent", agentID).Msg("the agent is alive; not marking it unreachable")
}

func (m *Master) removalDue(ctx actors.Context) {
	m.removals.timer = 0
	m.processRemovals(ctx)
}

func (m *Master) processRemovals(ctx actors.Context) {
	q := &m.removals
	interval := time.Duration(m.config.GetAgentRemovalRateNanos()) / time.Duration(max(m.config.GetAgentRemovalRatePermits(), 1))
	if m.awaitsOutageEnd(ctx) {
		if q.timer == 0 {
			q.timer = ctx.After(outageCheckInterval, &local.AgentRemovalDue{})
		}
		return
	}
	for q.waiting.Len() > 0 {
		q.next = within(interval, ctx.Now(), q.next)
		if wait := q.next.Sub(ctx.Now()); wait > 0 {
			if q.timer == 0 {
				q.timer = ctx.After(wait, &local.AgentRemovalDue{})
			}
			return
		}
		id, r, _ := q.waiting.Oldest()
		q.waiting.Delete(id)
		if m.config.GetAgentRemovalRatePermits() > 0 {
			q.next = ctx.Now().Add(interval)
		}
		ctx.Count("master/slave_unreachable_completed", 1)
		m.markUnreachable(ctx, r)
	}
	q.outageEnd = time.Time{}
}

const outageCheckInterval = time.Second

// awaitsOutageEnd reports whether removals must wait because most agents are missing. The cause is then probably the
// network or the master's own host. The tasks are still running, and the other agents have no room for all of them.
func (m *Master) awaitsOutageEnd(ctx actors.Context) bool {
	q, timeout := &m.removals, m.outageTimeout()
	if timeout == 0 || q.waiting.Len() == 0 {
		return false
	}
	if q.timer != 0 && ctx.Now().Before(q.outageEnd) {
		return true // The agents are counted once per interval, not for each missing one.
	}
	missing := 0
	for _, r := range m.recovering.All() {
		if m.absent[endpointOf(r.info)] {
			missing++
		}
	}
	total := missing + m.agents.Len()
	for a := range m.agents.All() {
		if !a.connected || a.health.missed > 0 {
			missing++
		}
	}
	if missing < 2 || missing <= total/2 {
		q.outageEnd = time.Time{}
		return false
	}
	if q.outageEnd.IsZero() {
		q.outageEnd = ctx.Now().Add(timeout)
		ctx.Log().Warn().Int("missing", missing).Int("agents", total).Dur("timeout", timeout).
			Msg("most agents are missing; waiting for them instead of marking them unreachable")
	}
	q.outageEnd = within(timeout, ctx.Now(), q.outageEnd)
	return ctx.Now().Before(q.outageEnd)
}

func (m *Master) outageTimeout() time.Duration {
	return time.Duration(m.config.GetAgentOutageTimeoutNanos())
}
