package view

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// For a framework without PARTITION_AWARE, an unreachable task counts as lost.
func TestLostTasksAreNotCountedAsUnreachable(t *testing.T) {
	v := NewOfMaster(time.Now)
	facts := []*local.MasterFact{{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
		Framework: &mesos.FrameworkInfo{Id: frameworkID("F"), Name: proto.String("n"), User: proto.String("u")},
	}}}}
	for _, state := range []mesos.TaskState{mesos.TaskState_TASK_LOST, mesos.TaskState_TASK_UNREACHABLE} {
		facts = append(facts, &local.MasterFact{Fact: &local.MasterFact_Task{Task: &local.TaskChanged{
			Shelf: local.TaskChanged_UNREACHABLE,
			Task: &mesos.Task{
				TaskId: &mesos.TaskID{Value: proto.String(state.String())}, FrameworkId: frameworkID("F"), AgentId: agentID("S"), State: &state,
			},
		}}})
	}
	v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: facts})
	gauges := v.Gauges()
	if n := gauges.Tasks.Get(mesos.TaskState_TASK_UNREACHABLE); n != 1 {
		t.Errorf("%d tasks count as unreachable, expected 1", n)
	}
}

// After a restart of its agent, a task can finish without ever having been reported as running.
func TestEndedTasksAreNotLaunching(t *testing.T) {
	v := NewOfMaster(time.Now)
	v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Framework{Framework: &local.FrameworkChanged{
		Framework: &mesos.FrameworkInfo{Id: frameworkID("F"), Name: proto.String("n"), User: proto.String("u")},
	}}}}})
	for _, state := range []mesos.TaskState{mesos.TaskState_TASK_STAGING, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_FINISHED} {
		v.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Task{Task: &local.TaskChanged{
			Shelf: local.TaskChanged_ACTIVE,
			Task:  &mesos.Task{TaskId: &mesos.TaskID{Value: proto.String("t")}, FrameworkId: frameworkID("F"), AgentId: agentID("S"), State: &state},
		}}}}})
		frameworks, _ := v.Frameworks(nil)
		if launching := !v.Begun(frameworks[0].Tasks[0]).IsZero(); launching == state.IsTerminal() {
			t.Errorf("%v: launching is %v", state, launching)
		}
	}
}
