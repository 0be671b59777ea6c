package marathon

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// census lists the agents of the cluster while an app has everyAgent. The scheduler API has no such list, so Marathon
// learns of agents from offers and from its own instances. The roles of these apps therefore keep receiving offers.
type census struct {
	apps   ordered.Map[string, *app]          // apps with a coverage, by ID
	agents ordered.Map[string, *countedAgent] // by ID
	timer  actors.Timer
	// complete: the master has had time to offer its agents since the census began, or since the last subscription.
	complete bool
}

// countedAgent is an agent of the census.
type countedAgent struct {
	location
	left   time.Duration // until it is forgotten; only time with a connection to the master counts
	absent bool          // It was lost or drained, and has not been offered since.
}

const (
	censusInterval = 5 * time.Second
	// refuseForCensus is how long offers are declined if only the census needs them. New agents are offered at once.
	refuseForCensus = time.Minute
	// occupiedAgentRetention is how long an agent without offers is remembered after its last instance was running.
	occupiedAgentRetention = 30 * time.Second
)

func (m *Marathon) joinCensus(s *framework.Session, a *app) {
	m.role(a.current().GetRole()).more = true
	if m.census.apps.Set(a.id(), a); m.census.apps.Len() == 1 {
		m.restartCensus(s)
	}
}

func (m *Marathon) leaveCensus(s *framework.Session, a *app) {
	if m.census.apps.Delete(a.id()); m.census.apps.Len() == 0 {
		s.Cancel(m.census.timer)
		m.census = census{}
	}
}

// restartCensus waits for offers before the census counts as complete.
func (m *Marathon) restartCensus(s *framework.Session) {
	if m.census.apps.Len() == 0 {
		return
	}
	if m.census.timer != 0 {
		s.Cancel(m.census.timer)
	}
	m.census.timer, m.census.complete = s.After(censusInterval, &pb.CensusDue{}), false
}

// countAgent remembers an agent for at least the given time.
func (c *census) countAgent(id string, at location, retention time.Duration) *countedAgent {
	agent := c.agents.Get(id)
	if agent == nil {
		agent = &countedAgent{location: at}
		c.agents.Set(id, agent)
	}
	agent.left = max(agent.left, retention)
	return agent
}

// countOffered adds the agents of offers. Instances for new agents can use these offers.
func (m *Marathon) countOffered(s *framework.Session, offers []*mesos.Offer) {
	if m.census.apps.Len() == 0 {
		return
	}
	changed := false
	for _, offer := range offers {
		id, at := offer.GetAgentId().GetValue(), placeOf(offer)
		known := m.census.agents.Has(id)
		agent := m.census.countAgent(id, at, 3*max(refuseForCensus, m.config.Refuse))
		changed = changed || !known || agent.absent || !agent.equal(at)
		agent.location, agent.absent = at, false
	}
	if !changed {
		return
	}
	for a := range m.census.apps.Values() {
		m.balance(s, a)
		m.markDirty(a.id())
		if a.queue.ready() {
			m.role(a.current().GetRole()).enqueue(a)
		}
	}
}

// censusDue adds the agents of running instances, which may be too full to be offered, and forgets silent agents.
func (m *Marathon) censusDue(s *framework.Session) {
	if m.restartCensus(s); m.census.apps.Len() == 0 || !m.connected {
		return
	}
	m.census.complete = true
	for _, a := range m.apps {
		for _, i := range a.instances {
			if i.runs() && !i.record.GetSuspended() {
				m.census.countAgent(i.agent.id.GetValue(), i.agent.location, occupiedAgentRetention)
			}
		}
	}
	for id, agent := range m.census.agents.All() {
		if agent.left -= censusInterval; agent.left < 0 {
			m.census.agents.Delete(id)
		}
	}
	for a := range m.census.apps.Values() {
		if a.coverage.idle++; a.queue.paused {
			a.coverage.idle = 0
		}
		m.markDirty(a.id())
	}
}

// noteDeparture checks whether a status update reports that the agent of an instance was lost or drained.
func (m *Marathon) noteDeparture(i *instance, status *mesos.TaskStatus) {
	switch state := status.GetState(); {
	case m.census.apps.Len() == 0:
	case state == mesos.TaskState_TASK_UNREACHABLE, state == mesos.TaskState_TASK_GONE_BY_OPERATOR,
		status.GetReason() == mesos.TaskStatus_REASON_AGENT_DRAINING, status.GetReason() == mesos.TaskStatus_REASON_AGENT_REMOVED_BY_OPERATOR:
		m.markAbsent(m.census.countAgent(i.agent.id.GetValue(), i.agent.location, occupiedAgentRetention))
	}
}

// Failure is notified of lost agents, including those without instances.
func (m *Marathon) Failure(s *framework.Session, event *schedulerv1.Event_Failure) {
	if agent := m.census.agents.Get(event.GetAgentId().GetValue()); agent != nil && event.ExecutorId == nil {
		m.markAbsent(agent)
		m.settle(s)
	}
}

func (m *Marathon) markAbsent(agent *countedAgent) {
	if agent.absent {
		return
	}
	agent.absent = true
	for id := range m.census.apps.All() {
		m.markDirty(id)
	}
}

// needsOffers reports whether the census needs the offers to a role.
func (c *census) needsOffers(role string) bool {
	if c.apps.Len() == 0 {
		return false
	}
	for a := range c.apps.Values() {
		if a.current().GetRole() == role {
			return true
		}
	}
	return false
}
