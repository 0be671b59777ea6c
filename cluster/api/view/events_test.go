package view

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// known is the state that a subscriber has: agents and frameworks by ID, and the states of tasks by framework, agent
// and name.
type known struct {
	agents, frameworks map[string]bool
	tasks              map[string]mesos.TaskState
}

func taskName(t *mesos.Task) string {
	return t.FrameworkId.GetValue() + " " + t.AgentId.GetValue() + " " + t.TaskId.GetValue()
}

// observe returns the state of the view in this form.
func observe(v *OfMaster) known {
	k := known{map[string]bool{}, map[string]bool{}, map[string]mesos.TaskState{}}
	for _, agent := range v.Agents(nil) {
		k.agents[agent.ID()] = true
	}
	frameworks, completed := v.Frameworks(nil)
	for _, f := range frameworks {
		k.frameworks[f.ID()] = true
	}
	for _, f := range append(frameworks, completed...) {
		// An active task hides an earlier one with the same name.
		for _, tasks := range [][]*Task{f.Completed, f.Unreachable, f.Tasks} {
			for _, task := range tasks {
				k.tasks[taskName(task.Task)] = task.GetState()
			}
		}
	}
	return k
}

// hear applies an event. It fails if the event is redundant or refers to unknown objects.
func (k known) hear(t *rapid.T, event *Event) {
	switch event.Type {
	case masterv1.Event_AGENT_ADDED:
		k.agents[event.Agent.ID()] = true
	case masterv1.Event_AGENT_REMOVED:
		delete(k.agents, event.Fact.GetAgentForgotten().AgentId.GetValue())
	case masterv1.Event_FRAMEWORK_ADDED, masterv1.Event_FRAMEWORK_UPDATED:
		id := event.Framework.ID()
		if k.frameworks[id] != (event.Type == masterv1.Event_FRAMEWORK_UPDATED) {
			t.Fatalf("%v of %s, known: %v", event.Type, id, k.frameworks[id])
		}
		k.frameworks[id] = true
	case masterv1.Event_FRAMEWORK_REMOVED:
		delete(k.frameworks, event.Fact.GetFramework().Framework.GetId().GetValue())
	case masterv1.Event_TASK_ADDED:
		task := event.Fact.GetTask().Task
		k.tasks[taskName(task)] = task.GetState()
	case masterv1.Event_TASK_UPDATED:
		task := event.Fact.GetTask().Task
		if _, found := k.tasks[taskName(task)]; !found {
			t.Fatalf("update of an unknown task %s", taskName(task))
		}
		k.tasks[taskName(task)] = task.GetState()
	}
}

// A subscriber that applies all events to the initial state has the same state as the view. There are no events for
// removals from the history, so the subscriber may have additional objects.
func TestEventsMatchState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v, m := NewOfMaster(time.Now), newModel()
		// uncovered are tasks behind which an earlier task with the same name may become visible again, because the
		// last one was removed.
		uncovered := map[string]bool{}
		change := func() {
			facts := []*local.MasterFact{m.draw(t)}
			if gone := facts[0].GetTaskForgotten(); gone != nil {
				uncovered[taskName(&mesos.Task{FrameworkId: gone.FrameworkId, AgentId: gone.AgentId, TaskId: gone.TaskId})] = true
			}
			if task := facts[0].GetTask(); task != nil {
				delete(uncovered, taskName(task.Task))
			}
			// As with a real master, only completed frameworks are removed, and the framework of a task is known.
			if gone := facts[0].GetFrameworkForgotten(); gone != nil && !v.frameworkNode(gone.FrameworkId.GetValue()).isCompleted() {
				return
			}
			if task := facts[0].GetTask(); task != nil && v.frameworkNode(task.Task.FrameworkId.GetValue()).fact == nil {
				facts = append([]*local.MasterFact{{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
					Framework: &mesos.FrameworkInfo{Id: task.Task.FrameworkId},
				}}}}, facts...)
			}
			v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: facts})
		}
		for range rapid.IntRange(0, 20).Draw(t, "before") {
			change()
		}
		subscription := v.Subscribe()
		defer subscription.Close()
		change() // changes before reading the state are part of it
		subscription.Follow(v.EncodedState(nil, InJSON, nothing{}))
		subscriber := observe(v)
		for range rapid.IntRange(0, 40).Draw(t, "after") {
			change()
		}
		for subscription.next < v.events.end() {
			event, err := subscription.Next(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			subscriber.hear(t, event)
		}
		now := observe(v)
		for id := range now.agents {
			if !subscriber.agents[id] {
				t.Errorf("agent %s is missing", id)
			}
		}
		for id := range now.frameworks {
			if !subscriber.frameworks[id] {
				t.Errorf("framework %s is missing", id)
			}
		}
		for name, state := range now.tasks {
			if heard, found := subscriber.tasks[name]; !found || heard != state && !uncovered[name] {
				t.Errorf("task %s is %v, the subscriber has %v", name, state, heard)
			}
		}
	})
}

// Every status from an agent contains the latest state, so a task may be known as failed before the status with the
// reason arrives.
func TestEventContainsFailureReason(t *testing.T) {
	v := NewOfMaster(time.Now)
	framework := &mesos.FrameworkID{Value: new("F")}
	tell := func(state mesos.TaskState, statuses ...*mesos.TaskStatus) {
		changed := &local.TaskChanged{Task: &mesos.Task{
			TaskId: &mesos.TaskID{Value: new("t")}, AgentId: &mesos.AgentID{Value: new("S")}, FrameworkId: framework, State: &state, Statuses: statuses,
		}}
		if len(statuses) > 0 {
			changed.Status = statuses[len(statuses)-1]
		}
		v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Task{Task: changed}}}})
	}
	v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
		Framework: &mesos.FrameworkInfo{Id: framework},
	}}}}})
	tell(mesos.TaskState_TASK_STAGING)
	subscription := v.Subscribe()
	defer subscription.Close()
	subscription.Follow(v.EncodedState(nil, InJSON, nothing{}))
	running := &mesos.TaskStatus{State: mesos.TaskState_TASK_RUNNING.Enum()}
	failed := &mesos.TaskStatus{State: mesos.TaskState_TASK_FAILED.Enum(), Message: new("exited with status 3")}
	tell(mesos.TaskState_TASK_FAILED, running)
	tell(mesos.TaskState_TASK_FAILED, running, failed)
	tell(mesos.TaskState_TASK_FAILED, running, failed) // as when its final status is acknowledged
	for _, want := range []string{"", "exited with status 3"} {
		event, err := subscription.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := event.Fact.GetTask().GetStatus().GetMessage(); event.Type != masterv1.Event_TASK_UPDATED || got != want {
			t.Errorf("%v: %q, want %q", event.Type, got, want)
		}
	}
	if subscription.next < v.events.end() {
		t.Error("the end was reported twice")
	}
}

// nothing encodes nothing, because only the fields of the state matter here.
type nothing struct{}

func (nothing) AppendTask(dst []byte, _ local.TaskChanged_Shelf, _ *mesos.Task) []byte { return dst }
func (nothing) AppendAgent(dst []byte, _ *Agent) []byte                                { return dst }

func largeTask(state mesos.TaskState) *local.MasterFact {
	return &local.MasterFact{Fact: &local.MasterFact_Task{Task: &local.TaskChanged{Task: &mesos.Task{
		Name: proto.String(strings.Repeat("x", 1<<20)), TaskId: &mesos.TaskID{Value: proto.String("t")},
		FrameworkId: frameworkID("F"), AgentId: agentID("S"), State: state.Enum(),
	}}}}
}

// A slow subscriber eventually misses events and receives an error. Other subscribers are not affected.
func TestSlowSubscriberMemory(t *testing.T) { synctest.Test(t, slowSubscriber) }

func slowSubscriber(t *testing.T) {
	v := NewOfMaster(time.Now)
	slow, quick := v.Subscribe(), v.Subscribe()
	states := []mesos.TaskState{mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING}
	for i := range 2 * eventsLimit >> 20 {
		v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{largeTask(states[i%2])}})
		if event, err := quick.Next(t.Context()); err != nil || event.Fact.GetTask().Task.GetState() != states[i%2] {
			t.Fatalf("event %d: %v, %v", i, event, err)
		}
		if size := v.events.bytes(); size > eventsLimit {
			t.Fatalf("%d bytes are buffered", size)
		}
	}
	if _, err := slow.Next(t.Context()); !errors.Is(err, ErrMissed) {
		t.Errorf("the slow subscriber received %v", err)
	}
	slow.Close()
	quick.Close()
	if v.events.bytes() == 0 {
		t.Error("no events are buffered for resuming subscribers")
	}
	hosttest.Advance(lingering)
	synctest.Wait()
	if size := v.events.bytes(); size != 0 {
		t.Errorf("%d bytes are buffered without subscribers", size)
	}
}

// bytes returns the total size of kept events, which a timer also removes.
func (e *events) bytes() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.size
}

// When the time for resuming is over, events are neither kept nor numbered. A subscriber that had read all events until
// then must not be able to resume.
func TestResumeAfterGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := NewOfMaster(time.Now)
		first := v.Subscribe()
		place := first.Position()
		first.Close()
		second := v.Subscribe()
		if !second.Resume(place) {
			t.Error("a subscriber can't resume right after it was disconnected")
		}
		second.Close()
		hosttest.Advance(lingering)
		synctest.Wait()
		v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{largeTask(mesos.TaskState_TASK_RUNNING)}})
		late := v.Subscribe()
		defer late.Close()
		if late.Resume(place) {
			t.Error("a subscriber resumed although events are missing")
		}
	})
}

// Next returns when its context ends, even if there are events.
func TestNextIsCanceledByContext(t *testing.T) {
	v := NewOfMaster(time.Now)
	s := v.Subscribe()
	defer s.Close()
	v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{largeTask(mesos.TaskState_TASK_RUNNING)}})
	over := errors.New("over")
	ctx, end := context.WithCancelCause(t.Context())
	end(over)
	if event, err := s.Next(ctx); !errors.Is(err, over) {
		t.Errorf("got %v, %v", event, err)
	}
}
