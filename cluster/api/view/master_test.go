package view

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/resources"
)

// batchSize is the number of offers per batch.
const batchSize = 3

type offerKey struct {
	batch uint64
	place int
}

type offered struct {
	agent, framework string
	resources        []*mesos.Resource
}

// model stores changes in the simplest way and computes all sums on demand. The view must have the same results.
type model struct {
	agents     map[string]bool
	frameworks map[string]bool               // value: completed
	tasks      map[string]*local.TaskChanged // by framework, name, agent and whether completed
	superseded map[string]int                // completed tasks whose IDs were reused by other completed tasks
	offers     map[offerKey]offered
	batches    uint64
	divided    map[uint64]bool // batches
	executors  map[string]*local.ExecutorAdded
}

func newModel() *model {
	return &model{
		agents: map[string]bool{}, frameworks: map[string]bool{}, tasks: map[string]*local.TaskChanged{}, superseded: map[string]int{},
		offers: map[offerKey]offered{}, divided: map[uint64]bool{}, executors: map[string]*local.ExecutorAdded{},
	}
}

func id(prefix string, n int) string { return fmt.Sprintf("%s%d", prefix, n) }

func agentID(s string) *mesos.AgentID { return &mesos.AgentID{Value: &s} }

// numberOf returns the agent's number in batches.
func numberOf(agent string) uint32 { return uint32(agent[len(agent)-1]) }

func frameworkID(s string) *mesos.FrameworkID { return &mesos.FrameworkID{Value: &s} }

func cpus(amount float64, role string) []*mesos.Resource {
	return []*mesos.Resource{{
		Name: proto.String("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &amount},
		AllocationInfo: &mesos.Resource_AllocationInfo{Role: &role},
	}}
}

// draw creates a random change and applies it to the model.
func (m *model) draw(t *rapid.T) *local.MasterFact {
	agent, framework := id("S", rapid.IntRange(0, 2).Draw(t, "agent")), id("F", rapid.IntRange(0, 2).Draw(t, "framework"))
	name := id("t", rapid.IntRange(0, 4).Draw(t, "name"))
	amount := float64(rapid.IntRange(1, 9).Draw(t, "amount"))
	switch rapid.IntRange(0, 9).Draw(t, "fact") {
	case 0:
		m.agents[agent] = true
		return &local.MasterFact{Fact: &local.MasterFact_Agent{Agent: &local.AgentChanged{
			Agent: &mesos.AgentInfo{Id: agentID(agent), Hostname: proto.String("h")}, Total: cpus(100, ""), Active: true,
			Number: numberOf(agent), Offered: &local.OfferedAgent{AgentId: agentID(agent), Hostname: proto.String("h")},
		}}}
	case 1:
		delete(m.agents, agent)
		return &local.MasterFact{Fact: &local.MasterFact_AgentForgotten{AgentForgotten: &local.AgentForgotten{
			AgentId: agentID(agent), Reason: local.AgentForgotten_UNREACHABLE,
		}}}
	case 2:
		completed := rapid.Bool().Draw(t, "completed")
		m.frameworks[framework] = completed
		return &local.MasterFact{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
			Framework: &mesos.FrameworkInfo{Id: frameworkID(framework), Name: proto.String("n"), User: proto.String("u")}, Completed: completed,
		}}}
	case 3:
		m.forgetFramework(framework)
		return &local.MasterFact{Fact: &local.MasterFact_FrameworkForgotten{FrameworkForgotten: &local.FrameworkForgotten{FrameworkId: frameworkID(framework)}}}
	case 4:
		shelf := local.TaskChanged_Shelf(rapid.IntRange(0, 2).Draw(t, "shelf"))
		m.forgetTask(framework+name+agent, shelf)
		return &local.MasterFact{Fact: &local.MasterFact_TaskForgotten{TaskForgotten: &local.TaskForgotten{
			FrameworkId: frameworkID(framework), TaskId: &mesos.TaskID{Value: &name}, AgentId: agentID(agent), Shelf: shelf,
		}}}
	case 5:
		m.batches++
		batch := &offers.Batch{First: m.batches * batchSize, FrameworkId: frameworkID(framework), Parcels: []*local.RoleResources{{Resources: cpus(amount, "dev")}}}
		for place := range batchSize {
			batch.Agents = append(batch.Agents, numberOf(agent))
			m.offers[offerKey{m.batches, place}] = offered{agent, framework, batch.Parcels[0].Resources}
		}
		return &local.MasterFact{Fact: &local.MasterFact_OffersMade{OffersMade: batch}}
	case 6:
		which := rapid.Uint64Range(0, m.batches).Draw(t, "batch")
		if m.divided[which] {
			place := int(amount) % batchSize
			delete(m.offers, offerKey{which, place})
			return &local.MasterFact{Fact: &local.MasterFact_OffersEnded{OffersEnded: &local.OffersEnded{First: which*batchSize + uint64(place)}}}
		}
		if amount == 9 {
			m.divided[which] = true
			return &local.MasterFact{Fact: &local.MasterFact_LotDivided{LotDivided: &local.OfferBatchSplit{First: which * batchSize}}}
		}
		ended := &local.OffersEnded{First: which * batchSize}
		for place := range batchSize {
			if amount == 1 || place == int(amount)%batchSize {
				delete(m.offers, offerKey{which, place})
			}
			if amount != 1 && place == int(amount)%batchSize {
				ended.Places = append(ended.Places, uint32(place))
			}
		}
		return &local.MasterFact{Fact: &local.MasterFact_OffersEnded{OffersEnded: ended}}
	case 7:
		added := &local.ExecutorAdded{AgentId: agentID(agent), Executor: &mesos.ExecutorInfo{
			ExecutorId: &mesos.ExecutorID{Value: &name}, FrameworkId: frameworkID(framework), Resources: cpus(amount, "dev"),
		}}
		m.executors[framework+name+agent] = added
		return &local.MasterFact{Fact: &local.MasterFact_ExecutorAdded{ExecutorAdded: added}}
	case 8:
		delete(m.executors, framework+name+agent)
		return &local.MasterFact{Fact: &local.MasterFact_ExecutorRemoved{ExecutorRemoved: &local.ExecutorRemoved{
			AgentId: agentID(agent), FrameworkId: frameworkID(framework), ExecutorId: &mesos.ExecutorID{Value: &name},
		}}}
	}
	changed := &local.TaskChanged{
		Shelf: local.TaskChanged_Shelf(rapid.IntRange(0, 2).Draw(t, "shelf")),
		Task: &mesos.Task{
			Name: &name, TaskId: &mesos.TaskID{Value: &name}, FrameworkId: frameworkID(framework), AgentId: agentID(agent),
			State: mesos.TaskState(rapid.IntRange(0, 13).Draw(t, "state")).Enum(), Resources: cpus(amount, "dev"),
		},
	}
	m.changeTask(framework+name+agent, changed)
	return &local.MasterFact{Fact: &local.MasterFact_Task{Task: changed}}
}

func (m *model) changeTask(key string, changed *local.TaskChanged) {
	if changed.Shelf != local.TaskChanged_COMPLETED {
		m.tasks[key] = changed
		return
	}
	delete(m.tasks, key)
	if m.tasks[key+" completed"] != nil {
		m.superseded[key]++
	}
	m.tasks[key+" completed"] = changed
}

func (m *model) forgetTask(key string, shelf local.TaskChanged_Shelf) {
	switch {
	case shelf != local.TaskChanged_COMPLETED:
		if task := m.tasks[key]; task != nil && task.Shelf == shelf {
			delete(m.tasks, key)
		}
	case m.superseded[key] > 0:
		m.superseded[key]--
	default:
		delete(m.tasks, key+" completed")
	}
}

func (m *model) forgetFramework(framework string) {
	delete(m.frameworks, framework)
	for key := range m.superseded {
		if strings.HasPrefix(key, framework) {
			delete(m.superseded, key)
		}
	}
	for key, task := range m.tasks {
		if task.Task.FrameworkId.GetValue() == framework {
			delete(m.tasks, key)
		}
	}
	for key, offer := range m.offers {
		if offer.framework == framework {
			delete(m.offers, key)
		}
	}
	for key, executor := range m.executors {
		if executor.Executor.FrameworkId.GetValue() == framework {
			delete(m.executors, key)
		}
	}
}

// sums returns the used and offered resources and the number of tasks by state, for agents and frameworks that match.
func (m *model) sums(match func(agent, framework string) bool) (used, offered resources.Milli, states States) {
	for _, task := range m.tasks {
		if match(task.Task.AgentId.GetValue(), task.Task.FrameworkId.GetValue()) {
			if usesResources(task.Task, task.Shelf) {
				used += resources.New(task.Task.Resources...).CPUs()
			}
			states.add(task.Task.GetState(), 1)
		}
	}
	for _, executor := range m.executors {
		if match(executor.AgentId.GetValue(), executor.Executor.FrameworkId.GetValue()) {
			used += resources.New(executor.Executor.Resources...).CPUs()
		}
	}
	for _, offer := range m.offers {
		if match(offer.agent, offer.framework) {
			offered += resources.New(offer.resources...).CPUs()
		}
	}
	return used, offered, states
}

// TestSumsMatchState applies changes in random order, including implausible ones, and compares the sums with those
// of the model.
func TestSumsMatchState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModel()
		v := NewOfMaster(time.Now)
		for range rapid.IntRange(1, 60).Draw(t, "facts") {
			v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{m.draw(t)}})
		}
		agents := v.Agents(nil)
		if len(agents) != len(m.agents) {
			t.Fatalf("view has %d agents, want %d", len(agents), len(m.agents))
		}
		for _, agent := range agents {
			used, offered, _ := m.sums(func(a, _ string) bool { return a == agent.ID() })
			if agent.Used.CPUs() != used || agent.Offered.CPUs() != offered {
				t.Errorf("agent %s: used %v, offered %v; want %v, %v", agent.ID(), agent.Used, agent.Offered, used, offered)
			}
			node := v.agents.Get(agent.ID())
			_, _, states := m.sums(func(a, f string) bool { return a == agent.ID() && !m.frameworks[f] })
			if counted := node.counted().states; counted != states {
				t.Errorf("agent %s: states %v, want %v", agent.ID(), counted, states)
			}
		}
		registered, completed := v.Frameworks(nil)
		if len(registered)+len(completed) != len(m.frameworks) {
			t.Errorf("view has %d frameworks, want %d", len(registered)+len(completed), len(m.frameworks))
		}
		for _, framework := range append(registered, completed...) {
			used, offered, states := m.sums(func(_, f string) bool { return f == framework.ID() })
			if framework.Used.CPUs() != used || framework.Offered.CPUs() != offered || framework.States != states {
				t.Errorf("framework %s: used %v, offered %v, states %v; want %v, %v, %v",
					framework.ID(), framework.Used, framework.Offered, framework.States, used, offered, states)
			}
		}
		if !json.Valid(v.StateBody(nil, state.Build{}, nil).Bytes()) || !json.Valid(v.SummaryBody(nil, "").Bytes()) || !json.Valid(v.RolesBody(nil).Bytes()) {
			t.Error("a response isn't JSON")
		}
	})
}

// TestRemoveEverything checks that all placeholders are removed.
func TestRemoveEverything(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModel()
		v := NewOfMaster(time.Now)
		for range rapid.IntRange(1, 40).Draw(t, "facts") {
			v.apply(m.draw(t))
		}
		for n := range 3 {
			v.apply(&local.MasterFact{Fact: &local.MasterFact_FrameworkForgotten{FrameworkForgotten: &local.FrameworkForgotten{FrameworkId: frameworkID(id("F", n))}}})
			v.apply(&local.MasterFact{Fact: &local.MasterFact_AgentForgotten{AgentForgotten: &local.AgentForgotten{AgentId: agentID(id("S", n))}}})
		}
		if v.agents.Len()+v.frameworks.Len()+v.completed.Len()+len(v.batches)+v.outstanding+len(v.unreachable) != 0 {
			t.Errorf("left: %d agents, %d frameworks, %d completed, %d offers", v.agents.Len(), v.frameworks.Len(), v.completed.Len(), v.outstanding)
		}
	})
}

// If the ID of a completed task was reused on another agent, the active task counts.
func TestAgentsOfTasks(t *testing.T) {
	v := NewOfMaster(time.Now)
	add := func(name, agent string, state mesos.TaskState, shelf local.TaskChanged_Shelf) {
		v.apply(&local.MasterFact{Fact: &local.MasterFact_Task{Task: &local.TaskChanged{Shelf: shelf, Task: &mesos.Task{
			TaskId: &mesos.TaskID{Value: &name}, FrameworkId: frameworkID("F"), AgentId: agentID(agent), State: &state,
		}}}})
	}
	v.apply(&local.MasterFact{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{Framework: &mesos.FrameworkInfo{Id: frameworkID("F")}}}})
	add("a", "S1", mesos.TaskState_TASK_RUNNING, local.TaskChanged_ACTIVE)
	add("b", "S2", mesos.TaskState_TASK_RUNNING, local.TaskChanged_ACTIVE)
	add("b", "S1", mesos.TaskState_TASK_FAILED, local.TaskChanged_COMPLETED)
	add("c", "S2", mesos.TaskState_TASK_RUNNING, local.TaskChanged_ACTIVE)
	want := map[string]string{"a": "S1", "b": "S2"}
	if got := v.AgentsOf(nil, "F", "a", "b", "unknown"); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := v.AgentsOf(nil, "", "a"); len(got) > 0 || v.AgentOf(nil, "F", "") != "" {
		t.Errorf("a request without a framework or task found %v", got)
	}
}

// BenchmarkAgentsOfTasks measures a page of 200 tasks of a framework with 100,000.
func BenchmarkAgentsOfTasks(b *testing.B) {
	v := NewOfMaster(time.Now)
	v.apply(&local.MasterFact{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{Framework: &mesos.FrameworkInfo{Id: frameworkID("F")}}}})
	var page []string
	for n := range 100_000 {
		name := fmt.Sprintf("shop_web.instance-%036d._app.1", n)
		v.apply(&local.MasterFact{Fact: &local.MasterFact_Task{Task: &local.TaskChanged{Task: &mesos.Task{
			TaskId: &mesos.TaskID{Value: &name}, FrameworkId: frameworkID("F"), AgentId: agentID("S1"), State: mesos.TaskState_TASK_RUNNING.Enum(),
		}}}})
		if n%500 == 0 {
			page = append(page, name)
		}
	}
	for b.Loop() {
		if len(v.AgentsOf(nil, "F", page...)) != len(page) {
			b.Fatal("tasks are missing")
		}
	}
}
