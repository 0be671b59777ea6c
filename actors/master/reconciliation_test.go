package master

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// masterWithTasks is a master with one framework, whose tasks an agent reported.
type masterWithTasks struct {
	t         *testing.T
	rt        *actortest.Runtime
	framework *mesos.FrameworkID
	agent     *mesos.AgentID
	events    actors.PID // receiver of the framework's events
	http      bool
}

func newMasterWithTasks(t *testing.T, tasks int, http bool) *masterWithTasks {
	c := &masterWithTasks{
		t: t, rt: actortest.New(pidOf("master"), newWorldMaster()), http: http, events: pidOf("fw1"),
		framework: &mesos.FrameworkID{Value: proto.String("old-0000")}, agent: &mesos.AgentID{Value: proto.String("old-S0")},
	}
	c.rt.Start()
	c.rt.Receive(pidOf("registrar"), &local.RegistryRecovered{Registry: &local.Registry{}})
	info := &mesos.FrameworkInfo{Id: c.framework, User: proto.String("alice"), Name: proto.String("job"), Roles: []string{"dev"},
		Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}}}
	c.store(c.call(&schedulerv1.Call{Type: schedulerv1.Call_SUBSCRIBE.Enum(), Subscribe: &schedulerv1.Call_Subscribe{FrameworkInfo: info}}))
	returned := &wire.ReregisterAgent{
		Agent:   &mesos.AgentInfo{Id: c.agent, Hostname: proto.String("host")},
		Version: proto.String("1.12.0"), Frameworks: []*mesos.FrameworkInfo{info},
	}
	for i := range tasks {
		returned.Tasks = append(returned.Tasks, &mesos.Task{
			Name: proto.String("task"), TaskId: taskWithNumber(i), FrameworkId: c.framework, AgentId: c.agent, State: mesos.TaskState_TASK_RUNNING.Enum(),
		})
	}
	c.store(c.rt.Receive(pidOf("agent1"), returned))
	return c
}

func taskWithNumber(i int) *mesos.TaskID {
	return &mesos.TaskID{Value: proto.String(fmt.Sprint("task-", i))}
}

func (c *masterWithTasks) store(asked actortest.Effects) {
	for _, operation := range actortest.SentOf[*local.ApplyRegistryOperation](asked) {
		c.rt.Receive(pidOf("registrar"), &local.RegistryOperationApplied{Correlation: operation.GetCorrelation(), Changed: true})
	}
}

func (c *masterWithTasks) call(call *schedulerv1.Call) actortest.Effects {
	call.FrameworkId = c.framework
	if !c.http {
		return c.rt.Receive(c.events, call)
	}
	return c.rt.Receive(pidOf("gateway"), &local.HandleSchedulerCall{Call: call, StreamId: "s", StreamPid: c.events.Text()})
}

func (c *masterWithTasks) reconcile(tasks ...*schedulerv1.Call_Reconcile_Task) actortest.Effects {
	return c.call(&schedulerv1.Call{Type: schedulerv1.Call_RECONCILE.Enum(), Reconcile: &schedulerv1.Call_Reconcile{Tasks: tasks}})
}

// take simulates that the framework reads the sent events.
func (c *masterWithTasks) take(sent actortest.Effects) actortest.Effects {
	if !c.http {
		return c.rt.Advance(reconciliationInterval)
	}
	asked := actortest.SentOf[*local.ReportDelivery](sent)
	if len(asked) != 1 {
		c.t.Fatalf("%d delivery confirmations were requested, want 1", len(asked))
	}
	return c.rt.Receive(c.events, &local.EventsDelivered{FrameworkId: asked[0].GetFrameworkId()})
}

// told returns the tasks whose statuses were sent to the framework.
func told(sent actortest.Effects) (tasks []string) {
	for _, event := range actortest.SentOf[*schedulerv1.Event](sent) {
		if event.GetType() == schedulerv1.Event_UPDATE {
			tasks = append(tasks, event.GetUpdate().GetStatus().GetTaskId().GetValue())
		}
	}
	return tasks
}

// The master sends statuses as fast as the framework reads them, regardless of the number of tasks. Sending all at once
// would exceed the queue of any client.
func TestReconciliationWaitsForFramework(t *testing.T) {
	const tasks = 2*reconciledAtOnce + 10
	for _, http := range []bool{true, false} {
		t.Run(fmt.Sprintf("http=%t", http), func(t *testing.T) {
			c := newMasterWithTasks(t, tasks, http)
			heard := map[string]int{}
			expect := func(sent actortest.Effects, want int) actortest.Effects {
				t.Helper()
				list := told(sent)
				if len(list) != want {
					t.Fatalf("received updates for %d tasks, want %d", len(list), want)
				}
				for _, id := range list {
					heard[id]++
				}
				return sent
			}
			first := expect(c.reconcile(), reconciledAtOnce)
			// Further requests, for all tasks and for one, wait.
			expect(c.reconcile(), 0)
			expect(c.reconcile(&schedulerv1.Call_Reconcile_Task{TaskId: taskWithNumber(tasks - 1), AgentId: c.agent}), 0)
			second := expect(c.take(first), reconciledAtOnce)
			if last := told(second)[0]; last != taskWithNumber(tasks-1).GetValue() {
				t.Errorf("the first update is for %s, want the explicitly requested task", last)
			}
			third := expect(c.take(second), reconciledAtOnce)
			expect(c.take(third), tasks+1-2*reconciledAtOnce)
			if len(heard) != tasks {
				t.Errorf("received updates for %d tasks, want %d", len(heard), tasks)
			}
			// Everything has been reported.
			expect(c.reconcile(&schedulerv1.Call_Reconcile_Task{TaskId: taskWithNumber(0), AgentId: c.agent}), 1)
		})
	}
}

// If a framework repeats its requests without reading the responses, it eventually receives them all at once, and its
// stream disconnects it.
func TestReconciliationOfUnresponsiveFramework(t *testing.T) {
	c := newMasterWithTasks(t, 1, true)
	many := make([]*schedulerv1.Call_Reconcile_Task, mostAsked+reconciledAtOnce+1)
	for i := range many {
		many[i] = &schedulerv1.Call_Reconcile_Task{TaskId: taskWithNumber(7), AgentId: c.agent}
	}
	if got := len(told(c.reconcile(many...))); got != reconciledAtOnce {
		t.Errorf("received updates for %d tasks, want %d", got, reconciledAtOnce)
	}
	if got, want := len(told(c.reconcile(many[0]))), len(many)+1-reconciledAtOnce; got != want {
		t.Errorf("received updates for %d tasks after the second request, want %d", got, want)
	}
}

// An executor exits while the master stores the return of its agent. If the master kept it, the agent would refuse all
// further tasks for it.
func TestExecutorExitsDuringReregistration(t *testing.T) {
	c := newMasterWithTasks(t, 0, false)
	agent, executor := &mesos.AgentID{Value: new("old-S1")}, &mesos.ExecutorID{Value: new("e")}
	write := c.rt.Receive(pidOf("agent2"), &wire.ReregisterAgent{
		Agent: &mesos.AgentInfo{Id: agent, Hostname: new("other")}, Version: new("1.12.0"),
		Frameworks:    []*mesos.FrameworkInfo{{Id: c.framework, User: new("alice"), Name: new("job")}},
		ExecutorInfos: []*mesos.ExecutorInfo{{ExecutorId: executor, FrameworkId: c.framework, Command: &mesos.CommandInfo{Value: new("run")}}},
	})
	c.rt.Receive(pidOf("agent2"), &wire.ExecutorExited{AgentId: agent, FrameworkId: c.framework, ExecutorId: executor})
	correlation := actortest.SentOf[*local.ApplyRegistryOperation](write)[0].GetCorrelation()
	events := actortest.SentOf[*schedulerv1.Event](c.rt.Receive(pidOf("registrar"), &local.RegistryOperationApplied{Correlation: correlation, Changed: true}))
	if len(events) != 1 || events[0].GetFailure().GetExecutorId().GetValue() != "e" {
		t.Errorf("the framework receives %v, want the executor's exit", events)
	}
}
