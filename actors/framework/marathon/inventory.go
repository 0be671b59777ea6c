package marathon

import (
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// inventory lists the agents of the cluster while an app has everyAgent. The scheduler API has no such list, so Marathon
// learns of agents from offers and from its own instances. The roles of these apps therefore keep receiving offers.
type inventory struct {
	apps   ordered.Map[string, *app]        // apps with a coverage, by ID
	agents ordered.Map[string, *knownAgent] // by ID
	timer  actors.Timer
	// complete: the master has had time to offer its agents since the inventory began, or since the last subscription.
	complete bool
}

// knownAgent is an agent of the inventory.
type knownAgent struct {
	placement.Location
	left   time.Duration // until it is forgotten; only time with a connection to the master counts
	absent bool          // It was lost or drained, and has not been offered since.
}

const (
	inventoryInterval = 5 * time.Second
	// refuseForInventory is how long offers are declined if only the inventory needs them. New agents are offered at once.
	refuseForInventory = time.Minute
	// occupiedAgentRetention is how long an agent without offers is remembered after its last instance was running.
	occupiedAgentRetention = 30 * time.Second
)

func (m *Marathon) joinInventory(s *framework.Session, a *app) {
	m.role(a.current().GetRole()).more = true
	if m.inventory.apps.Set(a.id(), a); m.inventory.apps.Len() == 1 {
		m.restartInventory(s)
	}
}

func (m *Marathon) leaveInventory(s *framework.Session, a *app) {
	if m.inventory.apps.Delete(a.id()); m.inventory.apps.Len() == 0 {
		s.Cancel(m.inventory.timer)
		m.inventory = inventory{}
	}
}

// restartInventory waits for offers before the inventory counts as complete.
func (m *Marathon) restartInventory(s *framework.Session) {
	if m.inventory.apps.Len() == 0 {
		return
	}
	if m.inventory.timer != 0 {
		s.Cancel(m.inventory.timer)
	}
	m.inventory.timer, m.inventory.complete = s.After(inventoryInterval, &pb.CensusDue{}), false
}

// addAgent remembers an agent for at least the given time.
func (c *inventory) addAgent(id string, at placement.Location, retention time.Duration) *knownAgent {
	agent := c.agents.Get(id)
	if agent == nil {
		agent = &knownAgent{Location: at}
		c.agents.Set(id, agent)
	}
	agent.left = max(agent.left, retention)
	return agent
}

// addOfferedAgents adds the agents of offers. Instances for new agents can use these offers.
func (m *Marathon) addOfferedAgents(s *framework.Session, offers []*mesos.Offer) {
	if m.inventory.apps.Len() == 0 {
		return
	}
	changed := false
	for _, offer := range offers {
		id, at := offer.GetAgentId().GetValue(), placement.LocationOf(offer)
		known := m.inventory.agents.Has(id)
		agent := m.inventory.addAgent(id, at, 3*max(refuseForInventory, m.config.Refuse))
		changed = changed || !known || agent.absent || !agent.Equal(at)
		agent.Location, agent.absent = at, false
	}
	if !changed {
		return
	}
	for a := range m.inventory.apps.Values() {
		m.balance(s, a)
		m.markDirty(a.id())
		if a.queue.ready() {
			m.role(a.current().GetRole()).enqueue(a)
		}
	}
}

// inventoryDue adds the agents of running instances, which may be too full to be offered, and forgets silent agents.
func (m *Marathon) inventoryDue(s *framework.Session) {
	if m.restartInventory(s); m.inventory.apps.Len() == 0 || !m.connected {
		return
	}
	m.inventory.complete = true
	for _, a := range m.apps {
		for _, i := range a.instances {
			if i.runs() && !i.record.GetSuspended() {
				m.inventory.addAgent(i.agent.id.GetValue(), i.agent.Location, occupiedAgentRetention)
			}
		}
	}
	for id, agent := range m.inventory.agents.All() {
		if agent.left -= inventoryInterval; agent.left < 0 {
			m.inventory.agents.Delete(id)
		}
	}
	for a := range m.inventory.apps.Values() {
		if a.coverage.idle++; a.queue.paused {
			a.coverage.idle = 0
		}
		m.markDirty(a.id())
	}
}

// noteDeparture checks whether a status update reports that the agent of an instance was lost or drained.
func (m *Marathon) noteDeparture(i *instance, status *mesos.TaskStatus) {
	switch state := status.GetState(); {
	case m.inventory.apps.Len() == 0:
	case state == mesos.TaskState_TASK_UNREACHABLE, state == mesos.TaskState_TASK_GONE_BY_OPERATOR,
		status.GetReason() == mesos.TaskStatus_REASON_AGENT_DRAINING, status.GetReason() == mesos.TaskStatus_REASON_AGENT_REMOVED_BY_OPERATOR:
		m.markAbsent(m.inventory.addAgent(i.agent.id.GetValue(), i.agent.Location, occupiedAgentRetention))
	}
}

// Failure is notified of lost agents, including those without instances.
func (m *Marathon) Failure(s *framework.Session, event *schedulerv1.Event_Failure) {
	if agent := m.inventory.agents.Get(event.GetAgentId().GetValue()); agent != nil && event.ExecutorId == nil {
		m.markAbsent(agent)
		m.settle(s)
	}
}

func (m *Marathon) markAbsent(agent *knownAgent) {
	if agent.absent {
		return
	}
	agent.absent = true
	for id := range m.inventory.apps.All() {
		m.markDirty(id)
	}
}

// needsOffers reports whether the inventory needs the offers to a role.
func (c *inventory) needsOffers(role string) bool {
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
