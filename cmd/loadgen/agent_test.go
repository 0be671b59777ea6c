package loadgen

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

var (
	self   = actors.PID{Name: agentName, Address: "127.0.0.2:5051", Incarnation: 1}
	master = actors.PID{Name: "master", Address: "127.0.0.1:5050"}
)

// A new agent registers repeatedly until it is admitted, reports its admission once, and answers pings.
func TestNewAgent(t *testing.T) {
	admissions := 0
	runtime := actortest.New(self, &agent{fleet: Fleet{Agents: 1}, master: master, admitted: func() { admissions++ }})
	for _, effects := range []actortest.Effects{runtime.Start(), runtime.FireNext()} {
		if sent := actortest.SentOf[*wire.RegisterAgent](effects); len(sent) != 1 || proto.CheckInitialized(sent[0]) != nil {
			t.Fatalf("want a registration:\n%s", effects)
		}
	}
	for range 2 {
		runtime.Receive(master, &wire.AgentRegistered{})
	}
	if admissions != 1 {
		t.Errorf("admitted %d times", admissions)
	}
	if effects := runtime.FireNext(); len(effects) != 0 {
		t.Errorf("after admission:\n%s", effects)
	}
	effects := runtime.Receive(master, &wire.PingAgent{Connected: new(true)})
	if len(actortest.SentOf[*wire.PongAgent](effects)) != 1 {
		t.Errorf("response to a ping:\n%s", effects)
	}
}

// An agent registers again after its connection was lost.
func TestAgentAfterConnectionLoss(t *testing.T) {
	runtime := actortest.New(self, &agent{fleet: Fleet{Agents: 1, Running: 1}, master: master, admitted: func() {}})
	runtime.Start()
	runtime.Receive(master, &wire.AgentReregistered{})
	runtime.Receive(self, &local.NodeDisconnected{Pid: master.Text()})
	if sent := actortest.SentOf[*wire.ReregisterAgent](runtime.FireNext()); len(sent) != 1 {
		t.Errorf("%d registrations", len(sent))
	}
}

// The agent reports a task as running when this update is on disk, and as finished when the acknowledgment is on disk.
func TestTask(t *testing.T) {
	disk := actors.PID{Name: "checkpoint", Address: self.Address}
	runtime := actortest.New(self, &agent{fleet: Fleet{Agents: 1}, master: master, admitted: func() {}, tasks: tasks{checkpoint: disk}})
	runtime.Start()
	stored := func(effects actortest.Effects, record wire.StatusUpdateRecord_Type) actortest.Effects {
		t.Helper()
		written := actortest.SentOf[*local.StoreUpdate](effects)
		if len(written) != 1 || written[0].GetRecord().GetType() != record || len(effects) != 1 {
			t.Fatalf("want a record %s and nothing else:\n%s", record, effects)
		}
		return runtime.Receive(disk, &local.CheckpointStored{Correlation: written[0].GetCorrelation()})
	}
	effects := runtime.Receive(master, &wire.RunTask{
		Framework: &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("F")}},
		Task:      &mesos.TaskInfo{TaskId: &mesos.TaskID{Value: new("T")}, AgentId: &mesos.AgentID{Value: new("A")}},
	})
	for _, state := range []mesos.TaskState{mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FINISHED} {
		effects = stored(effects, wire.StatusUpdateRecord_UPDATE)
		forwarded := actortest.SentOf[*wire.ForwardStatusUpdate](effects)
		if len(forwarded) != 1 || forwarded[0].GetUpdate().GetStatus().GetState() != state || proto.CheckInitialized(forwarded[0]) != nil {
			t.Fatalf("want the update %s:\n%s", state, effects)
		}
		update := forwarded[0].GetUpdate()
		effects = runtime.Receive(master, &wire.AcknowledgeStatusUpdate{
			AgentId: update.AgentId, FrameworkId: update.FrameworkId, TaskId: update.GetStatus().GetTaskId(), Uuid: update.Uuid,
		})
		effects = stored(effects, wire.StatusUpdateRecord_ACK)
	}
	if len(effects) != 0 {
		t.Errorf("after the end:\n%s", effects)
	}
}

// Agents re-register with their tasks. The tasks belong to different frameworks, and have unique IDs.
func TestReturningAgents(t *testing.T) {
	fleet := Fleet{Agents: 6, Running: 2, Completed: 3, Frameworks: 3}
	tasks, frameworks := map[string]bool{}, map[string]bool{}
	for i := range fleet.Agents {
		effects := actortest.New(self, &agent{fleet: fleet, number: i, master: master, admitted: func() {}}).Start()
		sent := actortest.SentOf[*wire.ReregisterAgent](effects)
		if len(sent) != 1 {
			t.Fatalf("want one message:\n%s", effects)
		}
		msg := sent[0]
		if err := proto.CheckInitialized(msg); err != nil {
			t.Error(err)
		}
		if len(msg.GetTasks()) != 2 || len(msg.GetCompletedFrameworks()[0].GetTasks()) != 3 {
			t.Errorf("agent %d reports %d and %d tasks", i, len(msg.GetTasks()), len(msg.GetCompletedFrameworks()[0].GetTasks()))
		}
		for _, task := range append(msg.GetTasks(), msg.GetCompletedFrameworks()[0].GetTasks()...) {
			tasks[task.GetTaskId().GetValue()] = true
		}
		frameworks[msg.GetFrameworks()[0].GetId().GetValue()] = true
	}
	if len(tasks) != 6*5 || len(frameworks) != 3 {
		t.Errorf("%d tasks, %d frameworks", len(tasks), len(frameworks))
	}
}

// An agent registers with each new leader, and waits while there is none.
func TestFollowingAgent(t *testing.T) {
	followed := false
	runtime := actortest.New(self, &agent{
		fleet: Fleet{Agents: 1, Running: 1}, admitted: func() {}, follow: func() { followed = true },
	})
	if effects := runtime.Start(); len(effects) != 0 || !followed {
		t.Fatalf("before there is a leader:\n%s", effects)
	}
	for _, address := range []string{"127.0.0.1:5050", "127.0.0.3:5050"} {
		leader := actors.PID{Name: "master", Address: address}
		runtime.Receive(self, &local.MasterDetected{Pid: leader.Text()})
		if sent := actortest.SentOf[*wire.ReregisterAgent](runtime.FireNext()); len(sent) != 1 {
			t.Fatalf("%d registrations with %s", len(sent), leader)
		}
		runtime.Receive(leader, &wire.AgentReregistered{})
		if effects := runtime.FireNext(); len(effects) != 0 {
			t.Errorf("admitted by %s:\n%s", leader, effects)
		}
	}
	runtime.Receive(self, &local.MasterDetected{Pid: actors.PID{}.Text()})
	if effects := runtime.FireNext(); len(effects) != 0 {
		t.Errorf("without a leader:\n%s", effects)
	}
}
