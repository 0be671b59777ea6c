package node

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	v0 "github.com/troupe-project/troupe/messages/mesos/v0"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// oldExecutor simulates an executor on libmesos. Its container runs a program that does nothing, because the test sends
// the messages.
type oldExecutor struct {
	*libprocesstest.Scheduler
	scheduler *libprocesstest.Scheduler
	agent     *Node
	framework *mesos.FrameworkID
	id        *mesos.ExecutorID
	agentID   *mesos.AgentID
	agentPID  string // as in the offer
}

// launchOldExecutor launches a task in an executor that has not registered yet, and waits until its program runs.
func launchOldExecutor(t *testing.T, master *Node, workDir string, configure ...func(*AgentOptions)) *oldExecutor {
	t.Helper()
	e := &oldExecutor{id: &mesos.ExecutorID{Value: new("thermos")}, scheduler: libprocesstest.New(t, master.Address(), "scheduler-1")}
	e.agent = startBrittleAgentOf(t, master.Address(), workDir, "127.0.0.1:0", configure...)
	e.framework = registerOld(e.scheduler).Id
	offers := &v0.ResourceOffersMessage{}
	e.scheduler.Hear("ResourceOffersMessage", offers)
	offer := offers.Offers[0]
	task, up := e.task(t, offer, workDir)
	e.scheduler.Tell("mesos.internal.LaunchTasksMessage", &v0.LaunchTasksMessage{
		FrameworkId: e.framework, OfferIds: []*mesos.OfferID{offer.Id}, Filters: &mesos.Filters{}, Tasks: []*mesos.TaskInfo{task},
	})
	e.agentID, e.agentPID = offer.AgentId, offers.Pids[0]
	up()
	return e
}

// task returns the first task of the executor, and a function that waits until the executor's program runs.
func (e *oldExecutor) task(t *testing.T, offer *mesos.Offer, workDir string) (task *mesos.TaskInfo, up func()) {
	t.Helper()
	pipe := workDir + "-up"
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	task = oldTask("one", offer, "")
	task.Command, task.Executor = nil, &mesos.ExecutorInfo{
		ExecutorId: e.id, FrameworkId: e.framework, Command: &mesos.CommandInfo{Value: new("echo up > " + pipe + "; exec sleep 1000")},
	}
	return task, func() {
		t.Helper()
		if _, err := os.ReadFile(pipe); err != nil { // blocks until the program writes
			t.Fatal(err)
		}
	}
}

// register registers the executor with its agent, which sends it the task.
func (e *oldExecutor) register(t *testing.T) (registered *v0.ExecutorRegisteredMessage, run *wire.RunTask) {
	t.Helper()
	registered, run = &v0.ExecutorRegisteredMessage{}, &wire.RunTask{}
	e.tell(t, "RegisterExecutorMessage", &v0.RegisterExecutorMessage{FrameworkId: e.framework, ExecutorId: e.id})
	if m := e.Hear("ExecutorRegisteredMessage", registered); !strings.HasPrefix(m.From, "slave(1)@") {
		t.Errorf("it comes from %s", m.From)
	}
	e.Hear("RunTaskMessage", run)
	return registered, run
}

// tell sends a message to the agent.
func (e *oldExecutor) tell(t *testing.T, name string, message proto.Message) {
	t.Helper()
	body, err := proto.Marshal(message)
	if err != nil {
		t.Fatal(err)
	}
	e.Say("slave(1)", "mesos.internal."+name, e.ID, body)
}

func (e *oldExecutor) update(t *testing.T, task string, state mesos.TaskState, uuid string) *wire.StatusUpdate {
	t.Helper()
	update := &wire.StatusUpdate{
		FrameworkId: e.framework, ExecutorId: e.id, AgentId: e.agentID, Timestamp: new(1.0), Uuid: []byte(uuid),
		Status: &mesos.TaskStatus{TaskId: &mesos.TaskID{Value: &task}, State: &state, Uuid: []byte(uuid), Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum()},
	}
	e.tell(t, "StatusUpdateMessage", &wire.ForwardStatusUpdate{Update: update, Pid: new(e.ID + "@" + e.Listener.Addr().String())})
	return update
}

// An executor on libmesos registers, runs tasks and exchanges messages with its scheduler. After a broken connection or
// a restart of the agent, it waits until the agent contacts it, unlike other executors, and then continues its work.
func TestLibmesosExecutor(t *testing.T) {
	dir := processtest.TempDir(t)
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	workDir := filepath.Join(dir, "agent")
	e := launchOldExecutor(t, master, workDir)
	e.Scheduler = libprocesstest.New(t, e.agent.Address(), "executor(1)")

	registered, run := e.register(t)
	if run.Task.TaskId.GetValue() != "one" || registered.AgentId.GetValue() != e.agentID.GetValue() {
		t.Errorf("got %v on %v", run, registered.AgentId)
	}
	e.update(t, "one", mesos.TaskState_TASK_RUNNING, "0123456789abcdef")
	acknowledged := &wire.AcknowledgeStatusUpdate{}
	e.Hear("StatusUpdateAcknowledgementMessage", acknowledged)
	if string(acknowledged.Uuid) != "0123456789abcdef" {
		t.Errorf("got %v", acknowledged)
	}
	acknowledgeOld(e.scheduler, awaitOldUpdate(t, e.scheduler, "one", mesos.TaskState_TASK_RUNNING))

	message := &wire.FrameworkMessage{AgentId: e.agentID, FrameworkId: e.framework, ExecutorId: e.id, Data: []byte("hello")}
	e.scheduler.Tell("mesos.internal.FrameworkToExecutorMessage", message)
	heard := &wire.FrameworkMessage{}
	if e.Hear("FrameworkToExecutorMessage", heard); !proto.Equal(heard, message) {
		t.Errorf("the executor received %v", heard)
	}

	again := func() {
		t.Helper()
		e.Hear("ReconnectExecutorMessage", &v0.ReconnectExecutorMessage{})
		e.tell(t, "ReregisterExecutorMessage", &v0.ReregisterExecutorMessage{FrameworkId: e.framework, ExecutorId: e.id, Tasks: []*mesos.TaskInfo{run.Task}})
		reregistered := &v0.ExecutorReregisteredMessage{}
		e.Hear("ExecutorReregisteredMessage", reregistered)
		if reregistered.AgentId.GetValue() != e.agentID.GetValue() {
			t.Errorf("the agent's ID changed from %v to %v", e.agentID, reregistered.AgentId)
		}
	}
	e.Cut()
	<-e.Broken
	again()

	e.agent.Stop()
	<-e.Broken
	e.agent = startBrittleAgentAt(t, master, workDir, e.agent.Address())
	e.Link()
	again()
	e.update(t, "one", mesos.TaskState_TASK_FINISHED, "fedcba9876543210")
	e.Hear("StatusUpdateAcknowledgementMessage", acknowledged)
	awaitOldUpdate(t, e.scheduler, "one", mesos.TaskState_TASK_FINISHED)

	e.scheduler.Tell("mesos.internal.UnregisterFrameworkMessage", &v0.UnregisterFrameworkMessage{FrameworkId: e.framework})
	e.Hear("ShutdownExecutorMessage", &wire.ShutdownExecutor{})
}

// speaksWith exchanges messages between the executor and a scheduler. The driver gets the address for its messages only
// from the offer with which it launched a task, and keeps this address over all failovers.
func (e *oldExecutor) speaksWith(t *testing.T, scheduler *libprocesstest.Scheduler, uuid string) {
	t.Helper()
	e.update(t, "one", mesos.TaskState_TASK_RUNNING, uuid)
	e.Hear("StatusUpdateAcknowledgementMessage", &wire.AcknowledgeStatusUpdate{})
	update := awaitOldUpdate(t, scheduler, "one", mesos.TaskState_TASK_RUNNING)
	for string(update.Update.Uuid) != uuid { // A new master also sends its own updates of running tasks.
		update = awaitOldUpdate(t, scheduler, "one", mesos.TaskState_TASK_RUNNING)
	}
	acknowledgeOld(scheduler, update) // Master and agent are now connected,
	through, straight := e.message("through the master"), e.message("straight")
	scheduler.Tell("mesos.internal.FrameworkToExecutorMessage", through) // and the agent knows the scheduler.
	e.hears(t, through)
	scheduler.Write(e.agentPID, "mesos.internal.FrameworkToExecutorMessage", straight)
	e.hears(t, straight)

	back := &wire.ExecutorMessage{AgentId: e.agentID, FrameworkId: e.framework, ExecutorId: e.id, Data: []byte("back")}
	e.tell(t, "ExecutorToFrameworkMessage", back)
	m := scheduler.Next()
	for m.Name == "mesos.internal.ResourceOffersMessage" || m.Name == "mesos.internal.RescindResourceOfferMessage" {
		m = scheduler.Next()
	}
	heard := &wire.ExecutorMessage{}
	if err := proto.Unmarshal(m.Body, heard); err != nil || !proto.Equal(heard, back) {
		t.Errorf("the scheduler received a %s: %v", m.Name, heard)
	}
}

func (e *oldExecutor) message(text string) *wire.FrameworkMessage {
	return &wire.FrameworkMessage{AgentId: e.agentID, FrameworkId: e.framework, ExecutorId: e.id, Data: []byte(text)}
}

func (e *oldExecutor) hears(t *testing.T, message *wire.FrameworkMessage) {
	t.Helper()
	heard := &wire.FrameworkMessage{}
	if e.Hear("FrameworkToExecutorMessage", heard); !proto.Equal(heard, message) {
		t.Errorf("the executor received %v, want %v", heard, message)
	}
}

// A scheduler on libmesos and its executor continue to exchange messages after a failover of any component between
// them, and no other scheduler can send messages to the executor.
func TestMessagesAfterFailover(t *testing.T) {
	workDir := filepath.Join(processtest.TempDir(t), "agent")
	first, second := startBrittleMaster(t, "", "127.0.0.1:0"), startBrittleMaster(t, "", "127.0.0.1:0")
	leaders := make(elections, 1)
	leaders.elect(t, first.Address())
	e := launchOldExecutor(t, first, workDir, func(o *AgentOptions) { o.Master = leaders })
	e.Scheduler = libprocesstest.New(t, e.agent.Address(), "executor(1)")
	e.register(t)
	e.speaksWith(t, e.scheduler, "0000000000000000")

	info := oldFramework()
	info.Id = e.framework
	first.Stop()
	leaders.elect(t, second.Address())
	e.scheduler.Follow(second.Address())
	subscribeOld(e.scheduler, info, false)
	// The previous master may have sent more messages.
	for e.scheduler.Next().Name != "mesos.internal.FrameworkRegisteredMessage" {
	}
	e.speaksWith(t, e.scheduler, "1111111111111111")

	e.agent.Stop()
	<-e.Broken
	e.agent = startBrittleAgentAt(t, second, workDir, e.agent.Address())
	e.Link()
	e.Hear("ReconnectExecutorMessage", &v0.ReconnectExecutorMessage{})
	e.tell(t, "ReregisterExecutorMessage", &v0.ReregisterExecutorMessage{FrameworkId: e.framework, ExecutorId: e.id})
	e.Hear("ExecutorReregisteredMessage", &v0.ExecutorReregisteredMessage{})
	e.speaksWith(t, e.scheduler, "2222222222222222")

	successor := libprocesstest.New(t, second.Address(), "scheduler-2")
	subscribeOld(successor, info, true)
	successor.Hear("FrameworkRegisteredMessage", &v0.FrameworkRegisteredMessage{})
	e.speaksWith(t, successor, "3333333333333333")
	e.scheduler.Write(e.agentPID, "mesos.internal.FrameworkToExecutorMessage", e.message("from the former scheduler"))
	e.speaksWith(t, successor, "4444444444444444") // and has not received that message
}

// Masters and agents handle all messages of a connection that its sender closes immediately.
func TestMessagesOnShortConnections(t *testing.T) {
	master := startBrittleMaster(t, "", "127.0.0.1:0")
	e := launchOldExecutor(t, master, filepath.Join(processtest.TempDir(t), "agent"))
	e.Scheduler = libprocesstest.New(t, e.agent.Address(), "executor(1)")
	e.register(t)
	var messages []proto.Message
	for i := range 50 {
		messages = append(messages, e.message(strconv.Itoa(i)))
	}
	for _, receiver := range []string{e.agentPID, "master@" + master.Address()} {
		e.scheduler.Burst(receiver, "mesos.internal.FrameworkToExecutorMessage", messages...)
		for i := range messages {
			got := &wire.FrameworkMessage{}
			if e.Hear("FrameworkToExecutorMessage", got); string(got.Data) != strconv.Itoa(i) {
				t.Fatalf("message %d through %s is %q", i, receiver, got.Data)
			}
		}
	}

	// The master connects back to a new scheduler after that has closed its connection.
	other := libprocesstest.New(t, master.Address(), "scheduler-2")
	other.Burst("master@"+master.Address(), "mesos.internal.RegisterFrameworkMessage", &v0.RegisterFrameworkMessage{Framework: oldFramework()})
	other.Hear("FrameworkRegisteredMessage", &v0.FrameworkRegisteredMessage{})

	// A large message that is refused unread doesn't end the connection.
	e.scheduler.Say("master", "mesos.internal.UnknownMessage", e.scheduler.ID, make([]byte, 1<<20))
	e.scheduler.Tell("mesos.internal.FrameworkToExecutorMessage", e.message("last"))
	e.Hear("FrameworkToExecutorMessage", &wire.FrameworkMessage{})
}
