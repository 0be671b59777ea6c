package engine

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/master"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/porttable"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/wire"
)

const guardKind actors.Kind = "guard"

// guardGroups are the sorted groups to which guards subscribe.
var guardGroups = []string{routing.AllGroups, "/", "/greedy", "/nightly", "/shop"}

// guard keeps an agent's part of the port table. It starts without one, and changes its groups from time to time.
type guard struct {
	cluster *Cluster
	host    *AgentHost
	dice    *actors.Dice
	groups  []string
	table   porttable.Table
}

func (c *Cluster) addGuard(h *AgentHost, kinds map[actors.Kind]actors.Spec) {
	kinds[guardKind] = actors.Spec{OnPanic: actors.EndProcess, New: func(actors.Message) actors.Actor {
		h.guard = &guard{cluster: c, host: h}
		return h.guard
	}}
}

// Receive implements actors.Actor.
func (g *guard) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		g.dice = actors.NewDice(ctx.NewID())
		g.subscribe(ctx)
	case *local.PortChangeDue:
		if !g.cluster.Storm.Over {
			g.subscribe(ctx)
		}
	case *wire.ChangePorts:
		g.table.Receive(msg)
	}
}

func (g *guard) subscribe(ctx actors.Context) {
	g.groups = slices.DeleteFunc(slices.Clone(guardGroups), func(string) bool { return g.dice.Intn(3) == 0 })
	ctx.Send(g.host.PID(AgentName), &local.HostChanged{
		Report: &routing.HostReport{Machine: g.host.Hostname}, Subscription: &routing.PortSubscription{Groups: g.groups},
	})
	ctx.After(time.Duration(1+g.dice.Intn(60))*time.Second, &local.PortChangeDue{})
}

// portChecker checks that, after faults, each agent has exactly the hosts of the leading master, and the ports of its groups.
// It derives them from the changes of the master's view, not from the master's table.
type portChecker struct {
	cluster *Cluster
	terms   map[actors.PID]*portTerm
	// converged is the last time at which all agents had their tables, and difference the last reason why one didn't.
	converged  time.Time
	difference string
}

// portTerm contains what one master has published.
type portTerm struct {
	actors.Silence
	// isAway contains the agents that may run tasks, by ID.
	isAway map[string]bool
	tasks  map[[2]string]*mesos.Task // by the IDs of framework and task
}

// Record implements actors.Recorder.
func (p *portChecker) Record(life actors.Life) actors.Tape {
	if life.Kind != master.Kind {
		return actors.Silence{}
	}
	p.terms[life.Self] = &portTerm{isAway: map[string]bool{}, tasks: map[[2]string]*mesos.Task{}}
	return p.terms[life.Self]
}

// Sent implements actors.Tape.
func (t *portTerm) Sent(_ actors.PID, msg actors.Message) {
	changed, _ := msg.(*local.MasterViewChanged)
	for _, fact := range changed.GetFacts() {
		switch fact := fact.Fact.(type) {
		case *local.MasterFact_Agent:
			t.isAway[fact.Agent.Agent.GetId().GetValue()] = false
		case *local.MasterFact_AgentRecovering:
			t.isAway[fact.AgentRecovering.Agent.GetId().GetValue()] = true
		case *local.MasterFact_AgentForgotten:
			id := fact.AgentForgotten.AgentId.GetValue()
			if t.isAway[id] = true; fact.AgentForgotten.Reason != local.AgentForgotten_UNREACHABLE {
				delete(t.isAway, id)
			}
		case *local.MasterFact_Task:
			task := fact.Task.Task
			key := [2]string{task.GetFrameworkId().GetValue(), task.GetTaskId().GetValue()}
			if fact.Task.Shelf == local.TaskChanged_ACTIVE {
				t.tasks[key] = task
			} else if t.tasks[key].GetAgentId().GetValue() == task.GetAgentId().GetValue() {
				delete(t.tasks, key)
			}
		}
	}
}

// Err implements simulation.Checker.
func (p *portChecker) Err() error { return nil }

// Finish implements simulation.Checker. As for the routers, it is sufficient that the tables were right a moment ago.
func (p *portChecker) Finish(now time.Time) error {
	if now.Sub(p.converged) > time.Minute {
		return &checks.Violation{Checker: "ports", Time: now, What: "the port tables have not converged: " + p.difference}
	}
	return nil
}

// watch compares the tables every few seconds after the last fault.
func (p *portChecker) watch() {
	if p.cluster.Storm.Over {
		if difference := p.compare(); difference == "" {
			p.converged = p.cluster.World.Now()
		} else {
			p.difference = difference
		}
	}
	p.cluster.World.After(5*time.Second, p.watch)
}

// compare returns the first difference between an agent and the leading master.
func (p *portChecker) compare() string {
	leader := p.cluster.Leader()
	if leader == nil || p.terms[leader.PID("master")] == nil {
		return "no master leads"
	}
	term := p.terms[leader.PID("master")]
	byAgent := map[string][]*mesos.Task{}
	for task := range maps.Values(term.tasks) { // any order: entries are sorted
		byAgent[task.GetAgentId().GetValue()] = append(byAgent[task.GetAgentId().GetValue()], task)
	}
	var want porttable.Table
	for id, tasks := range byAgent { // any order: the result is a map
		want.Apply(&routing.PortChange{Ports: porttable.OpenPorts(id, tasks)})
	}
	for _, h := range p.cluster.Agents {
		if !h.Running() {
			continue
		}
		table, isAway := &h.guard.table, map[string]bool{}
		for id, host := range table.Hosts { // any order: the result is a map
			if isAway[id] = host.Away; host.Unreported && !host.Away {
				return fmt.Sprintf("%s lacks the report of %s", h.Hostname, id)
			}
		}
		if !maps.Equal(isAway, term.isAway) {
			return fmt.Sprintf("%s has the hosts %v instead of %v", h.Hostname, isAway, term.isAway)
		}
		got, wanted := describePorts(table, slices.Sorted(maps.Keys(table.Groups))), describePorts(&want, h.guard.groups)
		if got != wanted {
			return fmt.Sprintf("%s has the ports %s instead of %s", h.Hostname, got, wanted)
		}
	}
	return ""
}

func describePorts(table *porttable.Table, groups []string) string {
	text := fmt.Sprint(groups)
	for _, entry := range table.PortsOf(groups) {
		text += fmt.Sprintf(" %s@%s%v", entry.Group, entry.AgentId, entry.Ports)
	}
	return text
}
