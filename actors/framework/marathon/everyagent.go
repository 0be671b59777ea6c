package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// An app with everyAgent has one instance on each agent of the inventory (inventory.go) that its constraints select. An agent
// never has two, so an update stops an instance before it starts the next one.

// coverage is the state of an app with everyAgent.
type coverage struct {
	uncovered ordered.Map[string, string] // hosts of the selected agents without an instance, by agent ID
	// idle counts the intervals of the inventory in which the app could have used offers, but nothing has changed.
	idle int
}

// idleWhenFull is the value of coverage.idle from which the uncovered agents count as full.
const idleWhenFull = 2

func (m *Marathon) followEveryAgent(s *framework.Session, a *app) {
	switch used := a.current().GetEveryAgent(); {
	case used && a.coverage == nil:
		a.coverage = &coverage{}
		m.joinInventory(s, a)
	case !used && a.coverage != nil:
		a.coverage, a.record.UpdatingAgent = nil, nil
		m.leaveInventory(s, a)
	}
}

// coverAgents returns the slots of an app with everyAgent, and the one whose turn it is. It also updates the app's number of instances.
func (m *Marathon) coverAgents(s *framework.Session, a *app) (names, chosen []string) {
	current, occupied, reachable := a.current(), map[string]bool{}, map[string]bool{}
	var unready, healthy string // the first agents with such an old instance
	isSettled := m.inventory.complete && !a.queue.paused
	for _, i := range a.instances {
		agent := i.agent.id.GetValue()
		if !occupied[agent] { // The agent of an unreachable instance can be offered before the instance is reported.
			occupied[agent], names = true, append(names, agent)
		}
		if i.state == mesos.TaskState_TASK_UNREACHABLE {
			continue
		}
		switch reachable[agent] = true; {
		case m.isDeactivated(agent):
		case i.ready() && i.stale(current):
			healthy = cmp.Or(healthy, agent)
		case i.ready():
		case !i.record.GetKilling() && a.versionOfSlot(agent) != current:
			unready = cmp.Or(unready, agent)
		default:
			isSettled = false
		}
	}
	m.findUncovered(a, occupied)
	for agent := range a.coverage.uncovered.All() {
		names = append(names, agent)
	}
	if isSettled && !m.awaitsUpdatingAgent(a) && !rollout.IsFrozen(a.record.Rollout) {
		next := values.IfText(m.isDeploying(a.id()), cmp.Or(unready, healthy))
		if chosen = []string{next}; next != a.record.GetUpdatingAgent() {
			a.record.UpdatingAgent = values.TextOf(next)
			m.keep(a)
		}
	}
	if instances := int32(len(reachable) + a.coverage.uncovered.Len()); m.inventory.complete || instances > current.GetInstances() {
		m.resize(s, a, instances, "the agents have changed")
	}
	return names, chosen
}

// findUncovered lists the agents without an instance that the versions of their slots select.
func (m *Marathon) findUncovered(a *app, occupied map[string]bool) {
	selecting, before := a.current(), a.coverage.uncovered
	constraints := definition.ConstraintsOf(selecting)
	a.coverage.uncovered = ordered.Map[string, string]{}
	for id, agent := range m.inventory.agents.All() {
		if occupied[id] || agent.absent {
			continue
		}
		if def := a.versionOfSlot(id); def != selecting {
			selecting, constraints = def, definition.ConstraintsOf(def)
		}
		if !placement.AllowedBy(constraints, agent.Location, nil, 0) || !m.placer.SelectsRegion(constraints, agent.Location) {
			continue
		}
		a.coverage.uncovered.Set(id, agent.Host)
		if !before.Has(id) {
			a.coverage.idle = 0
		}
	}
}

// awaitsUpdatingAgent reports whether an update has stopped an instance whose replacement was not launched yet. The
// update must not continue then: a version that fits nowhere would stop all instances.
func (m *Marathon) awaitsUpdatingAgent(a *app) bool {
	return a.coverage.uncovered.Has(a.record.GetUpdatingAgent()) && !m.isDeactivated(a.record.GetUpdatingAgent())
}

// isDeactivated reports whether the masters have reported that they don't offer an agent.
func (m *Marathon) isDeactivated(agent string) bool {
	_, found := slices.BinarySearch(m.versions.GetDeactivatedAgents(), agent)
	return found
}

// covers reports whether the deployment of an app with everyAgent is complete. Full and lost agents don't delay it.
func (m *Marathon) covers(a *app) bool {
	if a.coverage == nil || !m.inventory.complete || m.awaitsUpdatingAgent(a) {
		return false
	}
	current := a.current()
	pending := func(i *instance) bool {
		return i.state != mesos.TaskState_TASK_UNREACHABLE && (i.stale(current) || !i.ready())
	}
	return !slices.ContainsFunc(a.instances, pending) && (a.coverage.uncovered.Len() == 0 || a.coverage.idle >= idleWhenFull)
}

// placeOnEveryAgent launches instances on the offers of uncovered agents.
func (m *Marathon) placeOnEveryAgent(s *framework.Session, q *demand, left *placement.Offers) {
	a := q.app
	for _, one := range slices.Clone(left.List) {
		agent := one.Offer.GetAgentId().GetValue()
		if !a.coverage.uncovered.Has(agent) || !q.ready() || definition.ConfigurationOf(a.versionOfSlot(agent)) != definition.ConfigurationOf(q.definition()) {
			continue
		}
		found, why := m.fit(s, q, one)
		q.offers.Count(s.Now(), one.Offer, why)
		if why == placement.Suits {
			m.launchOn(s, q, one, found)
			a.coverage.uncovered.Delete(agent)
			left.Used(one, one.Launched == m.config.LaunchesPerOffer)
		}
	}
}

// uncoveredText names the first uncovered agents, each with the reason.
func (a *app) uncoveredText() string {
	var list []string
	for id, host := range a.coverage.uncovered.All() {
		if len(list) == mostAffected {
			return fmt.Sprintf("%s and %d more agents", strings.Join(list, ", "), a.coverage.uncovered.Len()-len(list))
		}
		why := "full or deactivated"
		if last := a.queue.offers.LastReason(id); last.Lacks() != "" {
			why = "not enough free " + last.Lacks()
		} else if last != placement.Suits {
			why = last.Text()
		}
		list = append(list, host+" ("+why+")")
	}
	return strings.Join(list, ", ")
}

func (a *app) uncoveredTrouble() *trouble.Trouble {
	return &trouble.Trouble{
		Kind: "agents_uncovered", Severity: trouble.Severity_WARNING, Since: inSeconds(a.queue.since), Step: reason.Do(reason.Explain, a.id()),
		Text: "app " + a.id() + " should run on every agent, but has no instance on " + a.uncoveredText(),
	}
}

func (m *Marathon) coverageNotes(a *app) []*pb.ScalingNote {
	if a.coverage == nil {
		return nil
	}
	notes := []*pb.ScalingNote{scalingNote("every_agent", "it runs on every agent that its constraints allow", "")}
	for _, i := range a.instances {
		if m.isDeploying(a.id()) && i.stale(a.current()) && m.isDeactivated(i.agent.id.GetValue()) {
			notes = append(notes, scalingNote("agent_deactivated", "its update waits for "+i.agent.Host+", which is deactivated and keeps the old instance",
				"Reactivate or drain that agent."))
		}
	}
	switch {
	case a.current().GetInstances() == 0:
		notes = append(notes, scalingNote("no_agents", "no such agent has been offered", "Compare its constraints with the agents' attributes in `troupe agents`."))
	case a.coverage.uncovered.Len() > 0 && a.queue.ready():
		notes = append(notes, scalingNote("agents_uncovered", "it has no instance on "+a.uncoveredText(),
			"Give the app a higher priority, so that other instances make room. Reactivate or drain a deactivated agent."))
	}
	return notes
}
