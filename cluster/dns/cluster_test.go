package dns

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/miekg/dns"
	"google.golang.org/protobuf/encoding/prototext"
	"pgregory.net/rapid"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/rights"
)

var naming = Naming{Domain: "mesos", Sources: []string{"netinfo", "mesos", "host"}}

func lines(records table) (all []string) {
	for key, set := range records.sets {
		for _, item := range set.items {
			all = append(all, fmt.Sprintf("%s %s %s", key.name, dns.TypeToString[key.kind], item.data))
		}
	}
	slices.Sort(all)
	return all
}

// TestRecordsFromState runs testdata/records.txt, which contains states of a master, as protobuf text or as JSON of
// /state, and the resulting records.
func TestRecordsFromState(t *testing.T) {
	datadriven.RunTest(t, "testdata/records.txt", func(t *testing.T, d *datadriven.TestData) string {
		state := &masterv1.Response_GetState{}
		if d.Cmd == "json" {
			given, err := ParseState([]byte(d.Input))
			if err != nil {
				return err.Error() + "\n"
			}
			state = given.Event.GetSubscribed().GetGetState()
		} else if err := prototext.Unmarshal([]byte(d.Input), state); err != nil {
			t.Fatal(err)
		}
		c := newCluster(naming)
		c.naming.Strict = d.Cmd == "strict"
		c.load(state)
		return strings.Join(lines(c.records), "\n") + "\n"
	})
}

// A deployer chooses the name of a confined framework, and could take the names of another one.
func TestConfinedFrameworksHaveNoRecords(t *testing.T) {
	info := &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("F")}, Name: new("db.shop.marathon"), Hostname: new("10.0.0.1")}
	for _, confined := range []bool{false, true} {
		if confined {
			info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
		}
		c := newCluster(naming)
		c.nameFramework(info)
		if records := lines(c.records); (len(records) == 0) != confined {
			t.Errorf("confined=%t: got %v", confined, records)
		}
	}
}

// After any sequence of events, the records equal those created from the complete state.
func TestRecordsFollowEvents(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newCluster(naming)
		one := func(prefix string) string { return prefix + rapid.SampledFrom([]string{"1", "2"}).Draw(t, prefix) }
		for range rapid.IntRange(1, 40).Draw(t, "events") {
			task := &mesos.Task{
				Name: new(one("name")), TaskId: &mesos.TaskID{Value: new(one("task"))}, FrameworkId: &mesos.FrameworkID{Value: new(one("framework"))},
				AgentId: &mesos.AgentID{Value: new(one("agent"))}, State: mesos.TaskState_TASK_RUNNING.Enum(),
			}
			info := &mesos.FrameworkInfo{Id: task.FrameworkId, Name: new(one("called")), Hostname: new("10.1.1.1")}
			state := rapid.SampledFrom([]mesos.TaskState{mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_UNREACHABLE, mesos.TaskState_TASK_FAILED}).Draw(t, "state")
			c.receive(rapid.SampledFrom([]*masterv1.Event{
				{Type: masterv1.Event_TASK_ADDED.Enum(), TaskAdded: &masterv1.Event_TaskAdded{Task: task}},
				{Type: masterv1.Event_TASK_UPDATED.Enum(), TaskUpdated: &masterv1.Event_TaskUpdated{
					FrameworkId: task.FrameworkId, State: &state, Status: &mesos.TaskStatus{TaskId: task.TaskId, State: &state},
				}},
				{Type: masterv1.Event_AGENT_ADDED.Enum(), AgentAdded: &masterv1.Event_AgentAdded{Agent: &masterv1.Response_GetAgents_Agent{
					AgentInfo: &mesos.AgentInfo{Id: task.AgentId}, Pid: new("slave(1)@" + one("10.0.0.") + ":5051"),
				}}},
				{Type: masterv1.Event_AGENT_REMOVED.Enum(), AgentRemoved: &masterv1.Event_AgentRemoved{AgentId: task.AgentId}},
				{Type: masterv1.Event_FRAMEWORK_ADDED.Enum(), FrameworkAdded: &masterv1.Event_FrameworkAdded{
					Framework: &masterv1.Response_GetFrameworks_Framework{FrameworkInfo: info},
				}},
				{Type: masterv1.Event_FRAMEWORK_REMOVED.Enum(), FrameworkRemoved: &masterv1.Event_FrameworkRemoved{FrameworkInfo: info}},
			}).Draw(t, "event"))
		}
		whole := newTable()
		for _, at := range c.agents {
			whole.add(naming.Agent(at))
		}
		for _, f := range c.frameworks {
			whole.add(c.ofFramework(f))
		}
		if got, want := lines(c.records), lines(whole); !slices.Equal(got, want) || !maps.Equal(c.records.below, whole.below) {
			t.Fatalf("got  %v\nwant %v", got, want)
		}
		for _, id := range slices.Collect(maps.Keys(c.agents)) {
			c.receive(&masterv1.Event{Type: masterv1.Event_AGENT_REMOVED.Enum(), AgentRemoved: &masterv1.Event_AgentRemoved{AgentId: &mesos.AgentID{Value: &id}}})
		}
		for _, f := range c.frameworks {
			c.records.remove(c.ofFramework(f))
		}
		if len(c.records.sets)+len(c.records.below) > 0 {
			t.Fatalf("not removed: %v", lines(c.records))
		}
	})
}

// After a failover, the new leader knows agents from its registry, but learns about their tasks only when they
// register. Meanwhile the names of running services remain. They are removed with the task, or if the agent doesn't
// return in time.
func TestNamesAfterFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id := func(text string) *mesos.AgentID { return &mesos.AgentID{Value: &text} }
		agent := func(name string) *masterv1.Response_GetAgents_Agent {
			return &masterv1.Response_GetAgents_Agent{AgentInfo: &mesos.AgentInfo{Id: id(name)}, Pid: new("slave(1)@10.0.0." + name + ":5051")}
		}
		task := func(on, name string, state mesos.TaskState) *mesos.Task {
			return &mesos.Task{Name: &name, TaskId: &mesos.TaskID{Value: &name}, FrameworkId: &mesos.FrameworkID{Value: new("F")}, AgentId: id(on), State: &state}
		}
		running := mesos.TaskState_TASK_RUNNING
		subscribed := func(state *masterv1.Response_GetState) *masterv1.Event {
			return &masterv1.Event{Type: masterv1.Event_SUBSCRIBED.Enum(), Subscribed: &masterv1.Event_Subscribed{GetState: state}}
		}
		zone := NewZone(naming)
		expect := func(when string, want ...string) {
			t.Helper()
			for _, name := range []string{"a", "b", "c", "d"} {
				if got := zone.has(name + ".web.mesos."); got != slices.Contains(want, name) {
					t.Errorf("%s: name of task %s: %v", when, name, got)
				}
			}
		}
		zone.Receive(subscribed(&masterv1.Response_GetState{
			GetFrameworks: &masterv1.Response_GetFrameworks{Frameworks: []*masterv1.Response_GetFrameworks_Framework{{
				FrameworkInfo: &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("F")}, Name: new("web")},
			}}},
			GetAgents: &masterv1.Response_GetAgents{Agents: []*masterv1.Response_GetAgents_Agent{agent("1"), agent("2"), agent("3")}},
			GetTasks:  &masterv1.Response_GetTasks{Tasks: []*mesos.Task{task("1", "a", running), task("1", "b", running), task("2", "c", running), task("3", "d", running)}},
		}))
		expect("before the failover", "a", "b", "c", "d")
		zone.Receive(subscribed(&masterv1.Response_GetState{
			GetAgents: &masterv1.Response_GetAgents{RecoveredAgents: []*mesos.AgentInfo{{Id: id("1")}, {Id: id("2")}}},
		}))
		expect("agent 3 was removed", "a", "b", "c")
		zone.Receive(&masterv1.Event{Type: masterv1.Event_AGENT_ADDED.Enum(), AgentAdded: &masterv1.Event_AgentAdded{Agent: agent("1")}})
		expect("agent 1 has registered", "a", "b", "c")
		for _, reported := range []*mesos.Task{task("1", "a", running), task("1", "b", mesos.TaskState_TASK_FINISHED)} {
			zone.Receive(&masterv1.Event{Type: masterv1.Event_TASK_ADDED.Enum(), TaskAdded: &masterv1.Event_TaskAdded{Task: reported}})
		}
		expect("agent 1 has reported its tasks", "a", "c")
		hosttest.Advance(formerTimeout + time.Second)
		expect("agent 2 has not returned", "a")
	})
}
