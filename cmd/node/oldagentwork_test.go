package node

import (
	"bufio"
	"bytes"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	"github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// oldAgent simulates a Mesos agent.
type oldAgent struct {
	*libprocesstest.Scheduler
	t      *testing.T
	master string // PID, as in ZooKeeper
}

// registerOldAgent registers an agent with these capabilities.
func registerOldAgent(t *testing.T, master *Node, version string, can ...mesos.AgentInfo_Capability_Type) oldAgent {
	t.Helper()
	a := oldAgent{libprocesstest.New(t, master.Address(), "slave(1)"), t, "master@" + master.Address()}
	info := oldAgentInfo(t)
	info.Resources = append(info.Resources, &mesos.Resource{
		Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(1024.0)}, Role: new("*"),
	})
	register := &wire.RegisterAgent{Agent: info, Version: &version, ResourceVersionUuid: &wire.UUID{Value: []byte("0123456789abcdef")}}
	for _, capability := range can {
		register.AgentCapabilities = append(register.AgentCapabilities, &mesos.AgentInfo_Capability{Type: capability.Enum()})
	}
	a.Tell("mesos.internal.RegisterSlaveMessage", register)
	a.hear("SlaveRegisteredMessage", &wire.AgentRegistered{})
	return a
}

// hear waits for a message. Meanwhile, it responds to pings, and ignores updates of frameworks.
func (a oldAgent) hear(name string, message proto.Message) {
	a.t.Helper()
	for {
		m := a.Next()
		if m.Name != "mesos.internal.PingSlaveMessage" && m.From != a.master {
			a.t.Errorf("a %s comes from %s, but agents drop messages that are not from %s", m.Name, m.From, a.master)
		}
		switch m.Name {
		case "mesos.internal." + name:
			if err := proto.Unmarshal(m.Body, message); err != nil {
				a.t.Fatal(err)
			}
			return
		case "mesos.internal.PingSlaveMessage":
			a.Say("slave-observer(1)", "mesos.internal.PongSlaveMessage", a.ID, nil)
		case "mesos.internal.UpdateFrameworkMessage":
		default:
			a.t.Fatalf("it received a %s instead of a %s", m.Name, name)
		}
	}
}

// offered waits for an offer.
func offered(t *testing.T, s *libprocesstest.Scheduler) *mesos.Offer {
	t.Helper()
	offers := &v0.ResourceOffersMessage{}
	s.Hear("ResourceOffersMessage", offers)
	return offers.Offers[0]
}

func accept(s *libprocesstest.Scheduler, framework *mesos.FrameworkID, offer *mesos.Offer, operation *mesos.Offer_Operation) {
	s.Tell(callName, &schedulerv1.Call{Type: schedulerv1.Call_ACCEPT.Enum(), FrameworkId: framework, Accept: &schedulerv1.Call_Accept{
		OfferIds: []*mesos.OfferID{offer.Id}, Operations: []*mesos.Offer_Operation{operation}, Filters: &mesos.Filters{RefuseSeconds: new(0.0)},
	}})
}

// A task group was recorded between a Mesos master and its agent. The same group must result in the same message here.
func TestTaskGroupOnMesosAgent(t *testing.T) {
	content, err := os.ReadFile("../../cluster/libprocess/testdata/group.http")
	if err != nil {
		t.Fatal(err)
	}
	recorded, err := libprocesstest.Read(bufio.NewReader(bytes.NewReader(content)))
	if err != nil {
		t.Fatal(err)
	}
	want := &wire.RunTaskGroup{}
	if err := proto.Unmarshal(recorded.Body, want); err != nil {
		t.Fatal(err)
	}
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	a := registerOldAgent(t, master, "1.12.0", mesos.AgentInfo_Capability_MULTI_ROLE, mesos.AgentInfo_Capability_HIERARCHICAL_ROLE,
		mesos.AgentInfo_Capability_RESERVATION_REFINEMENT, mesos.AgentInfo_Capability_RESOURCE_PROVIDER)
	s := libprocesstest.New(t, master.Address(), "scheduler-1")
	info := proto.CloneOf(want.Framework)
	info.Id = nil
	subscribeOld(s, info, false)
	registered := &v0.FrameworkRegisteredMessage{}
	s.Hear("FrameworkRegisteredMessage", registered)
	offer := offered(t, s)

	want.Framework.Id, want.Executor.FrameworkId = registered.FrameworkId, registered.FrameworkId
	for _, task := range want.TaskGroup.Tasks {
		task.AgentId = offer.AgentId
		if task.Executor != nil {
			task.Executor.FrameworkId = registered.FrameworkId
		}
	}
	group := proto.CloneOf(want.TaskGroup)
	for _, task := range group.Tasks {
		task.Executor = nil // added by the master
	}
	accept(s, registered.FrameworkId, offer, &mesos.Offer_Operation{
		Type:        mesos.Offer_Operation_LAUNCH_GROUP.Enum(),
		LaunchGroup: &mesos.Offer_Operation_LaunchGroup{Executor: want.Executor, TaskGroup: group},
	})
	got := &wire.RunTaskGroup{}
	a.hear("RunTaskGroupMessage", got)
	if len(got.ResourceVersionUuids) != 1 || string(got.ResourceVersionUuids[0].GetUuid().GetValue()) != "0123456789abcdef" {
		t.Errorf("an agent aborts without its own resource version: %v", got.ResourceVersionUuids)
	}
	got.ResourceVersionUuids, want.ResourceVersionUuids, got.LaunchedNanos = nil, nil, nil
	if !proto.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

// A Mesos agent aborts if a task has both a command and an executor, or neither, or if the role of a framework to which
// resources are allocated is ambiguous.
func TestMessagesToMesosAgentsAreComplete(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	a := registerOldAgent(t, master, "1.12.0", mesos.AgentInfo_Capability_MULTI_ROLE, mesos.AgentInfo_Capability_RESOURCE_PROVIDER)
	s := libprocesstest.New(t, master.Address(), "scheduler-1")
	info := oldFramework()
	info.Roles, info.Capabilities = []string{"dev", "ops"}, []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}}
	subscribeOld(s, info, false)
	registered := &v0.FrameworkRegisteredMessage{}
	s.Hear("FrameworkRegisteredMessage", registered)
	offer := offered(t, s)
	both, neither, good := oldTask("both", offer, "true"), oldTask("neither", offer, "true"), oldTask("good", offer, "true")
	both.Executor = &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: new("e")}, Command: both.Command}
	neither.Command = nil
	accept(s, registered.FrameworkId, offer, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{both, neither, good}},
	})
	run := &wire.RunTask{}
	a.hear("RunTaskMessage", run)
	if run.Task.TaskId.GetValue() != "good" || run.Task.AgentId.GetValue() != offer.AgentId.GetValue() || len(run.ResourceVersionUuids) != 1 {
		t.Errorf("it received %v", run)
	}
	for _, resource := range run.Task.Resources {
		if resource.AllocationInfo.GetRole() == "" {
			t.Errorf("a resource for any of two roles: %v", resource)
		}
	}
}

func reserveOne(offer *mesos.Offer) *mesos.Offer_Operation {
	reserved := &mesos.Resource{
		Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(1.0)},
		Role: new("dev"), Reservation: &mesos.Resource_ReservationInfo{}, AllocationInfo: &mesos.Resource_AllocationInfo{Role: new("dev")},
	}
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: []*mesos.Resource{reserved}}}
}

func devFramework(s *libprocesstest.Scheduler) *mesos.FrameworkID {
	info := oldFramework()
	info.Role = new("dev")
	subscribeOld(s, info, false)
	registered := &v0.FrameworkRegisteredMessage{}
	s.Hear("FrameworkRegisteredMessage", registered)
	return registered.FrameworkId
}

// Mesos agents make reservations for frameworks, and can be drained, like Troupe agents.
func TestOperationsAndDrainOfMesosAgent(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	a := registerOldAgent(t, master, "1.12.0", mesos.AgentInfo_Capability_MULTI_ROLE, mesos.AgentInfo_Capability_RESERVATION_REFINEMENT,
		mesos.AgentInfo_Capability_RESOURCE_PROVIDER, mesos.AgentInfo_Capability_AGENT_DRAINING)
	s := libprocesstest.New(t, master.Address(), "scheduler-1")
	framework := devFramework(s)
	offer := offered(t, s)
	accept(s, framework, offer, reserveOne(offer))
	operation := &wire.ApplyOperation{}
	a.hear("ApplyOperationMessage", operation)
	if operation.OperationInfo.GetType() != mesos.Offer_Operation_RESERVE || string(operation.ResourceVersionUuid.GetUuid().GetValue()) != "0123456789abcdef" {
		t.Errorf("it received the command %v", operation)
	}
	a.Tell("mesos.internal.UpdateOperationStatusMessage", &wire.UpdateOperationStatus{
		FrameworkId: framework, AgentId: offer.AgentId, OperationUuid: operation.OperationUuid,
		Status: &mesos.OperationStatus{State: mesos.OperationState_OPERATION_FINISHED.Enum(), Uuid: &mesos.UUID{Value: []byte("fedcba9876543210")}},
	})
	acknowledged := &wire.AcknowledgeOperationStatus{}
	a.hear("AcknowledgeOperationStatusMessage", acknowledged)
	if string(acknowledged.StatusUuid.GetValue()) != "fedcba9876543210" {
		t.Errorf("acknowledged is %v", acknowledged)
	}

	call, err := proto.Marshal(&masterv1.Call{Type: masterv1.Call_DRAIN_AGENT.Enum(), DrainAgent: &masterv1.Call_DrainAgent{
		AgentId: offer.AgentId, MaxGracePeriod: durationpb.New(5 * time.Second),
	}})
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.Post("http://"+master.Address()+"/api/v1", "application/x-protobuf", bytes.NewReader(call))
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	drain := &wire.DrainAgent{}
	a.hear("DrainSlaveMessage", drain)
	if drain.Config.GetMaxGracePeriod().GetNanoseconds() != 5e9 {
		t.Errorf("it was drained with %v", drain)
	}
}

// Agents before Mesos 1.5 don't support the message for operations, so the master would record reservations that don't
// exist.
func TestNoOperationsForOldestMesosAgents(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	a := registerOldAgent(t, master, "1.4.3", mesos.AgentInfo_Capability_MULTI_ROLE)
	s := libprocesstest.New(t, master.Address(), "scheduler-1")
	framework := devFramework(s)
	offer := offered(t, s)
	accept(s, framework, offer, reserveOne(offer))
	// The master requests the agent's actual resources.
	for ping := (&wire.PingAgent{}); ping.Connected == nil || ping.GetConnected(); {
		a.hear("PingSlaveMessage", ping)
	}
}

// The master sends no message that ends a task to a Mesos agent when masters, schedulers or connections fail.
func TestMesosAgentsReregisterTasks(t *testing.T) {
	ends := []string{"ShutdownMessage", "ShutdownFrameworkMessage", "ShutdownExecutorMessage", "KillTaskMessage", "SlaveRegisteredMessage"}
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	a := libprocesstest.New(t, master.Address(), "slave(1)")
	agent, framework := oldAgentInfo(t), oldFramework()
	agent.Id, framework.Id = &mesos.AgentID{Value: new("old-S0")}, &mesos.FrameworkID{Value: new("old-0001")}
	framework.Role = new("*")
	used := proto.CloneOf(agent.Resources[0])
	used.Scalar.Value = new(1.0)
	task := &mesos.Task{
		Name: new("web"), TaskId: &mesos.TaskID{Value: new("web")}, FrameworkId: framework.Id, AgentId: agent.Id,
		State: mesos.TaskState_TASK_RUNNING.Enum(), Resources: []*mesos.Resource{used},
	}
	returns := func() {
		t.Helper()
		a.Tell("mesos.internal.ReregisterSlaveMessage", &wire.ReregisterAgent{
			Agent: agent, Version: new("1.4.3"), Frameworks: []*mesos.FrameworkInfo{framework}, Tasks: []*mesos.Task{task},
		})
	}
	await := func(name string) {
		t.Helper()
		for {
			m := a.Next()
			if slices.Contains(ends, m.Name[len("mesos.internal."):]) {
				t.Fatalf("it received a %s instead of a %s: %q", m.Name, name, m.Body)
			}
			if m.Name == "mesos.internal."+name {
				return
			}
		}
	}
	returns()
	await("SlaveReregisteredMessage")
	s := libprocesstest.New(t, master.Address(), "scheduler-1")
	subscribeOld(s, framework, true)
	await("UpdateFrameworkMessage") // The scheduler is connected.
	returns()                       // The agent may register again with the same outdated information.
	await("SlaveReregisteredMessage")
	again := libprocesstest.New(t, master.Address(), "scheduler-2")
	subscribeOld(again, framework, true) // Another instance replaces the scheduler.
	await("UpdateFrameworkMessage")
	a.Cut()
	<-a.Broken
	await("PingSlaveMessage") // over another connection
	returns()
	await("SlaveReregisteredMessage")
	again.Hear("FrameworkRegisteredMessage", &v0.FrameworkRegisteredMessage{})
	again.Tell(callName, &schedulerv1.Call{Type: schedulerv1.Call_RECONCILE.Enum(), FrameworkId: framework.Id, Reconcile: &schedulerv1.Call_Reconcile{}})
	awaitOldUpdate(t, again, "web", mesos.TaskState_TASK_RUNNING)
}

// A driver keeps the address to which it sends messages for executors. If that were this master's address, the messages
// would be lost once another master leads, such as a Mesos master after a rollback.
func TestDriversSendToMesosAgents(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	agent := registerOldAgent(t, master, "1.12.0")
	s := libprocesstest.New(t, master.Address(), "scheduler-1")
	registerOld(s)
	offers := &v0.ResourceOffersMessage{}
	s.Hear("ResourceOffersMessage", offers)
	if want := "slave(1)@" + agent.Listener.Addr().String(); !slices.Equal(offers.Pids, []string{want}) {
		t.Errorf("messages for executors go to %q, want %s", offers.Pids, want)
	}
}
