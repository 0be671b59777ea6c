package batch

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/demands"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// masterTape checks each preemption by what the master has published before that turn.
type masterTape struct {
	actors.Silence
	*promises
	tasks      map[string]*mesos.Task // those that hold resources
	connected  map[string]bool        // by agent ID
	guarantees map[string]resources.Milli
	// started contains the times of this master's launches, and stopping the tasks that it or their framework has killed.
	started  map[string]time.Time
	stopping map[string]bool
	// reviews counts the seconds with demands, and named contains its value at the first report of each demand of a service.
	reviews int
	named   map[string]int

	// The other fields describe the turn. Its demands are those of a REQUEST.
	now     time.Time
	demands []demands.Demand
	victims []string
	facts   []*local.MasterFact
}

func newMasterTape(p *promises) *masterTape {
	return &masterTape{
		promises: p, tasks: map[string]*mesos.Task{}, connected: map[string]bool{}, guarantees: map[string]resources.Milli{},
		started: map[string]time.Time{}, stopping: map[string]bool{}, named: map[string]int{},
	}
}

func (m *masterTape) Received(_ actors.PID, _ actors.Timer, now time.Time, msg actors.Message) {
	call, _ := msg.(*schedulerv1.Call)
	m.now, m.stopping[call.GetKill().GetTaskId().GetValue()] = now, true
	m.demands, _ = demands.Decode(call.GetRequest().GetRequests())
	if _, isReview := msg.(*local.DeadlineDue); isReview {
		m.reviews++
	}
	for _, d := range m.demands {
		if _, known := m.named[d.Name]; !known {
			m.named[d.Name] = m.reviews
		}
	}
}

func (m *masterTape) Sent(to actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.MasterViewChanged:
		m.facts = append(m.facts, msg.Facts...)
	case *wire.AgentRegistered:
		if former := m.agents[to.Address]; former != nil && former.GetValue() != msg.AgentId.GetValue() {
			m.replaced = append(m.replaced, former)
		}
		m.agents[to.Address] = msg.AgentId
	case *wire.RunTask:
		if m.started[msg.Task.GetTaskId().GetValue()] = m.now; msg.Framework.GetName() != pb.Service {
			m.services++
		}
	case *wire.KillTask:
		id := msg.TaskId.GetValue()
		if len(m.demands) == 0 {
			m.stopping[id] = true
			return
		}
		grace := cmp.Or(msg.KillPolicy, m.launched[id].GetKillPolicy()).GetGracePeriod().GetNanoseconds()
		m.require(m.launched[id] != nil, "the preempted %s is not a batch task", id)
		m.require(grace <= int64(30*time.Second), "the preempted %s got more than 30 seconds", id)
		m.preempted, m.stopping[id], m.victims = m.preempted+1, true, append(m.victims, id)
	}
}

func (m *masterTape) TurnEnded(string) {
	for _, id := range m.victims {
		if victim := m.tasks[id]; victim != nil {
			m.checkVictim(id, victim)
		}
	}
	for _, fact := range m.facts {
		switch fact := fact.Fact.(type) {
		case *local.MasterFact_Agent:
			m.connected[fact.Agent.Agent.GetId().GetValue()] = fact.Agent.Connected
		case *local.MasterFact_TaskForgotten:
			if fact.TaskForgotten.Shelf == local.TaskChanged_ACTIVE {
				delete(m.tasks, fact.TaskForgotten.TaskId.GetValue())
			}
		case *local.MasterFact_Task:
			task := fact.Task.Task
			if m.tasks[task.TaskId.GetValue()] = task; fact.Task.Shelf != local.TaskChanged_ACTIVE || task.GetState().IsTerminal() {
				delete(m.tasks, task.TaskId.GetValue())
			}
		case *local.MasterFact_Roles:
			clear(m.guarantees)
			for _, quota := range fact.Roles.Quotas {
				m.guarantees[quota.GetRole()] = resources.FromFloat(quota.Guarantees["cpus"].GetValue())
			}
		}
	}
	m.victims, m.facts = nil, nil
}

func roleOf(task *mesos.Task) string { return task.Resources[0].GetAllocationInfo().GetRole() }

func (m *masterTape) checkVictim(id string, victim *mesos.Task) {
	role, began := roleOf(victim), m.started[id]
	isSingle := m.launched[pb.TaskID(strings.TrimSuffix(id, path.Ext(id)), 1)] == nil
	var used resources.Milli
	for otherID, other := range m.tasks {
		if roleOf(other) == role {
			used += resources.New(other.Resources...).CPUs()
		}
		if m.stopping[otherID] || other.GetState() == mesos.TaskState_TASK_KILLING || !m.connected[other.AgentId.GetValue()] {
			continue
		}
		m.require(!strings.HasPrefix(otherID, strings.TrimSuffix(id, path.Ext(id))+"."), "%s was preempted without the rest of its gang", id)
		isEqual := isSingle && other.GetName() == victim.GetName() && other.AgentId.GetValue() == victim.AgentId.GetValue()
		isOlder := !began.IsZero() && began.Before(m.now) && began.Before(m.started[otherID])
		m.require(!isEqual || !isOlder, "%s was preempted, although %s would lose less work", id, otherID)
	}
	isOwn := func(d demands.Demand) bool { return d.Role == role }
	m.require(used > m.guarantees[role] || slices.ContainsFunc(m.demands, isOwn), "%s was preempted within the guarantee of its group", id)
	isUrgent := func(d demands.Demand) bool { return !d.Patient || m.reviews-m.named[d.Name] >= 300 }
	isLong := isSingle && !began.IsZero() && m.now.Sub(began) > time.Hour
	m.require(!isLong || slices.ContainsFunc(m.demands, isUrgent), "an update has stopped %s without waiting", id)
}
