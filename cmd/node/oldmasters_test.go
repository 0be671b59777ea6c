package node

import (
	"context"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/libprocess/libprocesstest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// oldCluster is a simulated Mesos master with a Troupe agent, on which a task runs.
type oldCluster struct {
	t         *testing.T
	master    *libprocesstest.Master
	agent     *Node
	framework *mesos.FrameworkInfo
	task      *mesos.TaskInfo
	workDir   string // of the agent
}

func startOldCluster(t *testing.T, configure ...func(*AgentOptions)) *oldCluster {
	t.Helper()
	c := &oldCluster{t: t, master: libprocesstest.NewMaster(t), framework: oldFramework(), workDir: processtest.TempDir(t)}
	c.agent = startBrittleAgentOf(t, c.master.Address(), c.workDir, "127.0.0.1:0", configure...)
	register := c.master.Admit("old-S0")
	c.master.Await("UpdateSlaveMessage", &wire.UpdateAgent{})
	c.framework.Id = &mesos.FrameworkID{Value: new("old-0000")}
	c.task = oldTask("web", &mesos.Offer{AgentId: &mesos.AgentID{Value: new("old-S0")}}, "sleep 1000")
	c.master.Order("RunTaskMessage", &wire.RunTask{
		Framework: c.framework, Pid: new("@0.0.0.0:0"), Task: c.task, LaunchExecutor: new(true),
		ResourceVersionUuids: []*wire.ResourceVersion{{Uuid: register.ResourceVersionUuid}},
	})
	c.await(mesos.TaskState_TASK_STARTING)
	c.await(mesos.TaskState_TASK_RUNNING)
	return c
}

// await waits for an update of the task, which must have this state, and acknowledges it.
func (c *oldCluster) await(state mesos.TaskState) {
	c.t.Helper()
	update := &wire.ForwardStatusUpdate{}
	c.master.Await("StatusUpdateMessage", update)
	if got := update.Update.Status.GetState(); got != state {
		c.t.Fatalf("the task is %v, want %v: %v", got, state, update)
	}
	c.master.Order("StatusUpdateAcknowledgementMessage", &wire.AcknowledgeStatusUpdate{
		AgentId: c.task.AgentId, FrameworkId: c.framework.Id, TaskId: c.task.TaskId, Uuid: update.Update.Uuid,
	})
}

// returned waits until the agent registers again, and requires that it reports its task.
func (c *oldCluster) returned() {
	c.t.Helper()
	again := &wire.ReregisterAgent{}
	c.master.Await("ReregisterSlaveMessage", again)
	if again.Agent.Id.GetValue() != "old-S0" || len(again.Tasks) != 1 || again.Tasks[0].GetState() != mesos.TaskState_TASK_RUNNING || len(again.Frameworks) != 1 {
		c.t.Errorf("it returns with %v", again)
	}
	if len(again.ExecutorInfos) > 0 || again.Tasks[0].GetExecutorId().GetValue() != "" {
		c.t.Errorf("the master would confuse the agent's command executor with a custom one: %v", again)
	}
}

// restart replaces the agent with a new one at the same address and with the same work directory.
func (c *oldCluster) restart() {
	c.t.Helper()
	c.agent.Stop()
	c.agent = startBrittleAgentOf(c.t, c.master.Address(), c.workDir, c.agent.Address())
}

func (c *oldCluster) takeBack() {
	c.t.Helper()
	c.master.Order("SlaveReregisteredMessage", &wire.AgentReregistered{AgentId: c.task.AgentId})
	c.master.Await("UpdateSlaveMessage", &wire.UpdateAgent{})
}

// An agent keeps its ID and tasks when its Mesos master fails or has lost the agent, and when the agent restarts. It
// can be drained like any other agent.
func TestAgentWithMesosMaster(t *testing.T) {
	c := startOldCluster(t)
	c.master.OrderAs("slave-observer(7)", "slave(1)", "PingSlaveMessage", &wire.PingAgent{Connected: new(true)})
	if pong := c.master.Await("PongSlaveMessage", &wire.PongAgent{}); pong.To != "slave-observer(7)" {
		t.Errorf("%s received the response", pong.To)
	}
	c.master.OrderAs("slave-observer(7)", "slave(1)", "PingSlaveMessage", &wire.PingAgent{Connected: new(false)})
	c.returned()
	c.takeBack()

	c.master.Restart()
	c.returned()
	c.takeBack()

	c.restart()
	c.returned()
	c.master.Link()
	c.takeBack()

	// The master lists a task that the agent doesn't know.
	c.master.Order("SlaveReregisteredMessage", &wire.AgentReregistered{AgentId: c.task.AgentId, Reconciliations: []*wire.ReconcileTasks{{
		FrameworkId: c.framework.Id, Framework: c.framework,
		Statuses: []*mesos.TaskStatus{{TaskId: &mesos.TaskID{Value: new("lost")}, State: mesos.TaskState_TASK_STAGING.Enum()}},
	}}})
	lost := &wire.ForwardStatusUpdate{}
	c.master.Await("StatusUpdateMessage", lost)
	if status := lost.Update.Status; status.TaskId.GetValue() != "lost" || status.GetState() != mesos.TaskState_TASK_LOST {
		t.Errorf("the agent's response for an unknown task is %v", status)
	}
	c.master.Order("StatusUpdateAcknowledgementMessage", &wire.AcknowledgeStatusUpdate{
		AgentId: c.task.AgentId, FrameworkId: c.framework.Id, TaskId: lost.Update.Status.TaskId, Uuid: lost.Update.Uuid,
	})

	c.master.Order("DrainSlaveMessage", &wire.DrainAgent{Config: &mesos.DrainConfig{MaxGracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(0))}}})
	c.await(mesos.TaskState_TASK_KILLED)
}

// elections provides the leader.
type elections chan election.Status

func (e elections) String() string { return "elections" }

func (e elections) Watch(context.Context, zerolog.Logger) <-chan election.Status { return e }

func (e elections) elect(t *testing.T, address string) {
	t.Helper()
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		t.Fatal(err)
	}
	e <- election.Status{Masters: 1, Leader: &mesos.MasterInfo{Hostname: new(at.Addr().String()), Port: new(uint32(at.Port()))}}
}

// If agents are replaced first, masters follow, and may be rolled back. The agent detects each time which kind of
// master it has.
func TestAgentAfterChangeOfMasters(t *testing.T) {
	leaders := make(elections, 1)
	c := startOldCluster(t, func(o *AgentOptions) {
		leaders.elect(t, o.Master.String())
		o.Master = leaders
	})
	successor := startBrittleMaster(t, "", "127.0.0.1:0")
	s := libprocesstest.New(t, successor.Address(), "scheduler-1")
	subscribeOld(s, c.framework, true)
	leaders.elect(t, successor.Address())
	for s.Next().Name != "mesos.internal.ResourceOffersMessage" { // The agent is now registered.
	}
	s.Tell(callName, &schedulerv1.Call{Type: schedulerv1.Call_RECONCILE.Enum(), FrameworkId: c.framework.Id, Reconcile: &schedulerv1.Call_Reconcile{}})
	awaitOldUpdate(t, s, "web", mesos.TaskState_TASK_RUNNING)
	leaders.elect(t, c.master.Address())
	c.returned()
	c.takeBack()
}

// A master that no longer accepts an agent responds to its registration with an order to end all tasks.
func TestRejectedAgentKeepsTasks(t *testing.T) {
	c := startOldCluster(t)
	c.master.OrderAs("slave-observer(1)", "slave(1)", "PingSlaveMessage", &wire.PingAgent{Connected: new(false)})
	c.returned()
	c.master.Order("ShutdownMessage", &wire.ShutdownAgent{Message: new("Agent has been marked gone")})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := c.agent.Wait(ctx); err == nil || !strings.Contains(err.Error(), "Agent has been marked gone") {
		t.Errorf("the agent ends with %v", err)
	}
	c.restart()
	c.returned()
}

// The agent authenticates before each registration.
func TestAgentAuthenticatesToMesosMaster(t *testing.T) {
	master := libprocesstest.NewMaster(t)
	startBrittleAgentOf(t, master.Address(), processtest.TempDir(t), "127.0.0.1:0", func(o *AgentOptions) {
		o.Wire = &access.Wire{Own: access.NewProver(access.Credential{Principal: "agent", Secret: "secret"})}
	})
	known := access.NewCredentials(access.Credential{Principal: "agent", Secret: "secret"})
	if who := known.ProvesByMD5("<1@master>", master.Examine("<1@master>")); who.Name != "agent" {
		t.Errorf("it authenticated as %v", who)
	}
	master.Admit("old-S0")
	master.Await("UpdateSlaveMessage", &wire.UpdateAgent{})
}

// A Mesos master only uses the revocable resources of messages that announce them.
func TestRevocableResourcesWithMesosMaster(t *testing.T) {
	for _, revocable := range []bool{false, true} {
		master := libprocesstest.NewMaster(t)
		startBrittleAgentOf(t, master.Address(), processtest.TempDir(t), "127.0.0.1:0", func(o *AgentOptions) {
			if revocable {
				o.Agent.RevocableResources = []*mesos.Resource{{
					Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(2.0)}, Revocable: &mesos.Resource_RevocableInfo{},
				}}
			}
		})
		master.Admit("old-S0")
		update := &wire.UpdateAgent{}
		master.Await("UpdateSlaveMessage", update)
		if update.GetUpdateOversubscribedResources() != revocable || resources.New(update.OversubscribedResources...).CPUs() > 0 != revocable {
			t.Errorf("with revocable resources: %t; the agent sent %v", revocable, update)
		}
	}
}

// lines receives the log of a node.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	select {
	case l <- string(line):
	default: // The test needs no more lines.
	}
	return len(line), nil
}

// A master ignores an agent that it doesn't accept, so only the agent can report the problem.
func TestWarningOfUnresponsiveMesosMaster(t *testing.T) {
	log := make(lines, 1000)
	startBrittleAgentOf(t, libprocesstest.NewMaster(t).Address(), processtest.TempDir(t), "127.0.0.1:0", func(o *AgentOptions) { o.Log = zerolog.New(log) })
	for deadline := time.After(patience); ; {
		select {
		case line := <-log:
			if strings.Contains(line, "master does not answer the registration") {
				return
			}
		case <-deadline:
			t.Fatal("the agent did not return an error")
		}
	}
}

// A scheduler on libmesos sends messages to executors directly instead of through its master. An agent under a Mesos
// master accepts them only from the current scheduler.
func TestSchedulerMessagesWithMesosMaster(t *testing.T) {
	c := startOldCluster(t)
	former, successor := libprocesstest.New(t, c.agent.Address(), "scheduler-1"), libprocesstest.New(t, c.agent.Address(), "scheduler-2")
	e := &oldExecutor{framework: c.framework.Id, id: &mesos.ExecutorID{Value: new("thermos")}, agentID: c.task.AgentId, agentPID: "slave(1)@" + c.agent.Address()}
	task, up := e.task(t, &mesos.Offer{AgentId: c.task.AgentId}, filepath.Join(c.workDir, "executor"))
	c.master.Order("RunTaskMessage", &wire.RunTask{Framework: c.framework, Pid: new(former.PID()), Task: task, LaunchExecutor: new(true)})
	up()
	e.Scheduler = libprocesstest.New(t, c.agent.Address(), "executor(1)")
	e.register(t)
	onlyHears := func(one, other *libprocesstest.Scheduler) {
		t.Helper()
		other.Write(e.agentPID, "mesos.internal.FrameworkToExecutorMessage", e.message("forged"))
		one.Write(e.agentPID, "mesos.internal.FrameworkToExecutorMessage", e.message("hello"))
		e.hears(t, e.message("hello"))
	}
	onlyHears(former, successor)
	c.master.Order("UpdateFrameworkMessage", &wire.UpdateFramework{FrameworkId: c.framework.Id, Pid: new(successor.PID()), FrameworkInfo: c.framework})
	c.master.Order("PingSlaveMessage", &wire.PingAgent{Connected: new(true)})
	c.master.Await("PongSlaveMessage", &wire.PongAgent{}) // The agent has now processed the update.
	onlyHears(successor, former)
}
