package loadgen

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// agentName is the actor name of real agents.
const agentName = "agent(1)"

const mesosVersion = "1.12.0"

const (
	// retry is the time after which an agent that was not admitted registers again.
	retry = 10 * time.Second
	// backoff is the default maximum delay before agents register with a new master.
	backoff = time.Second
)

// agent is a minimal agent. It registers until it is admitted, answers pings, and reports every launched task as running, then as finished.
type agent struct {
	fleet    Fleet
	number   int
	admitted func() // called once, then nil
	tasks    tasks
	// master is zero while there is no leader. away means that the master hasn't admitted the agent yet.
	master actors.PID
	away   bool
	timer  actors.Timer
	// greeting is the message that registers the agent. It is created only once, to keep the CPU usage of the agents
	// low.
	greeting actors.Message
	// follow starts to send MasterDetected; nil if there is only one master.
	follow func()
}

// Receive implements actors.Actor.
func (a *agent) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		a.away = true
		if a.follow != nil {
			a.follow()
			return
		}
		a.register(ctx)
	case *local.RegistrationDue:
		a.register(ctx)
	case *local.MasterDetected:
		master, err := actors.ParsePID(msg.GetPid())
		if err != nil {
			panic(err) // The text was created by this program.
		}
		a.turn(ctx, master)
	case *local.NodeDisconnected, *local.ActorTerminated: // ActorTerminated: the master's node is running, but not the master
		if msg.(interface{ GetPid() string }).GetPid() == a.master.Text() {
			a.turn(ctx, a.master)
		}
	case *wire.AgentRegistered, *wire.AgentReregistered:
		a.away = false
		if a.admitted != nil {
			a.admitted()
			a.admitted = nil
		}
	case *wire.PingAgent:
		ctx.Reply(&wire.PongAgent{})
		if !msg.GetConnected() && !a.away { // Only the master has detected a broken stream.
			a.turn(ctx, a.master)
		}
	case *wire.RunTask:
		a.tasks.lasting = a.fleet.Lasting
		a.tasks.run(ctx, msg)
	case *local.CheckpointStored:
		a.tasks.stored(ctx, msg)
	case *wire.AcknowledgeStatusUpdate:
		a.tasks.acknowledged(ctx, msg)
	}
}

// turn registers with a master after a random delay, as real agents do. This can be a new master, or the same one after
// a broken connection, which occurs if ten thousand agents share too few processors.
func (a *agent) turn(ctx actors.Context, master actors.PID) {
	a.master, a.away = master, true
	ctx.Cancel(a.timer)
	a.timer = ctx.After(time.Duration(rand.Int64N(int64(backoff))), &local.RegistrationDue{})
}

func (a *agent) register(ctx actors.Context) {
	if !a.away || a.master.IsZero() {
		return
	}
	ctx.Watch(a.master)
	if a.greeting == nil {
		a.greeting = a.registration()
	}
	ctx.Send(a.master, a.greeting)
	ctx.Cancel(a.timer)
	again := retry
	if a.follow != nil {
		again = time.Duration(rand.Int64N(int64(2 * backoff))) // The leader may still be starting.
	}
	a.timer = ctx.After(again, &local.RegistrationDue{})
}

var capabilities = []*mesos.AgentInfo_Capability{
	{Type: mesos.AgentInfo_Capability_MULTI_ROLE.Enum()},
	{Type: mesos.AgentInfo_Capability_HIERARCHICAL_ROLE.Enum()},
	{Type: mesos.AgentInfo_Capability_RESERVATION_REFINEMENT.Enum()},
}

func (a *agent) registration() actors.Message {
	if a.fleet.Running == 0 && a.fleet.Completed == 0 {
		return &wire.RegisterAgent{Agent: infoOf(a.number), Version: new(mesosVersion), AgentCapabilities: capabilities, TroupeVersion: new(version.Reported())}
	}
	return a.reregistration()
}

func hostnameOf(number int) string { return fmt.Sprintf("agent-%05d.invalid", number) }

func infoOf(number int) *mesos.AgentInfo {
	return &mesos.AgentInfo{
		Hostname: new(hostnameOf(number)), Port: new(int32(5051)),
		Resources: offered(),
		Attributes: []*mesos.Attribute{{
			Name: new("rack"), Type: mesos.Value_TEXT.Enum(),
			Text: &mesos.Value_Text{Value: new(fmt.Sprintf("rack-%03d", number/40))},
		}},
	}
}

func (a *agent) reregistration() *wire.ReregisterAgent {
	info := infoOf(a.number)
	info.Id = a.id()
	framework := a.framework()
	msg := &wire.ReregisterAgent{
		Agent: info, Version: new(mesosVersion), AgentCapabilities: capabilities, Frameworks: []*mesos.FrameworkInfo{framework},
		TroupeVersion: new(version.Reported()),
	}
	for i := range a.fleet.Running {
		msg.Tasks = append(msg.Tasks, a.task("running", i, mesos.TaskState_TASK_RUNNING))
	}
	if a.fleet.Completed == 0 {
		return msg
	}
	completed := &wire.CompletedFramework{FrameworkInfo: framework}
	for i := range a.fleet.Completed {
		states := []mesos.TaskState{mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FINISHED}
		completed.Tasks = append(completed.Tasks, a.task("completed", i, states...))
	}
	msg.CompletedFrameworks = []*wire.CompletedFramework{completed}
	return msg
}

func (a *agent) id() *mesos.AgentID {
	return &mesos.AgentID{Value: new(fmt.Sprintf("6f3f1f0e-6a3c-4f6e-9e63-0d6f6f9f1f4a-S%d", a.number))}
}

// framework returns the framework of all tasks on this agent.
func (a *agent) framework() *mesos.FrameworkInfo {
	n := a.number % max(1, a.fleet.Frameworks)
	return &mesos.FrameworkInfo{
		Id:   &mesos.FrameworkID{Value: new(fmt.Sprintf("6f3f1f0e-6a3c-4f6e-9e63-0d6f6f9f1f4a-%04d", n))},
		User: new(fmt.Sprintf("user-%d", n)), Name: new(fmt.Sprintf("framework-%d", n)), Roles: []string{"*"},
		Checkpoint: new(true), FailoverTimeout: new(float64(7 * 24 * 60 * 60)),
		Capabilities: []*mesos.FrameworkInfo_Capability{
			{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()},
			{Type: mesos.FrameworkInfo_Capability_PARTITION_AWARE.Enum()},
		},
	}
}

// task returns a command task that has had these states.
func (a *agent) task(kind string, i int, states ...mesos.TaskState) *mesos.Task {
	id := fmt.Sprintf("%s-%05d-%03d", kind, a.number, i)
	t := &mesos.Task{
		Name: new("service " + id), TaskId: &mesos.TaskID{Value: &id}, FrameworkId: a.framework().GetId(), AgentId: a.id(),
		State: states[len(states)-1].Enum(), Resources: needed(), User: a.framework().User,
		Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new("team"), Value: new("payments")}}},
	}
	for n, state := range states {
		t.Statuses = append(t.Statuses, &mesos.TaskStatus{
			TaskId: t.TaskId, State: state.Enum(), Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), AgentId: t.AgentId,
			ExecutorId: &mesos.ExecutorID{Value: &id}, Timestamp: new(1.7e9 + float64(n)),
			Uuid: []byte(fmt.Sprintf("%016d", i)),
			ContainerStatus: &mesos.ContainerStatus{
				ContainerId:  &mesos.ContainerID{Value: new(fmt.Sprintf("0d6f6f9f-6a3c-4f6e-%04d-%012d", i, a.number))},
				NetworkInfos: networks,
			},
		})
	}
	t.StatusUpdateState, t.StatusUpdateUuid = t.State, t.Statuses[len(t.Statuses)-1].Uuid
	return t
}

// These values are shared by all tasks.
var (
	needed = sync.OnceValue(func() []*mesos.Resource {
		parsed := framework.MustParse("cpus:0.5;mem:256").Protos()
		for _, resource := range parsed {
			resource.AllocationInfo = &mesos.Resource_AllocationInfo{Role: new("*")}
		}
		return parsed
	})
	offered = sync.OnceValue(func() []*mesos.Resource {
		return framework.MustParse("cpus:16;mem:65536;disk:1000000;ports:[31000-32000]").Protos()
	})
	networks = []*mesos.NetworkInfo{{
		IpAddresses: []*mesos.NetworkInfo_IPAddress{{Protocol: mesos.NetworkInfo_IPv4.Enum(), IpAddress: new("10.0.0.1")}},
	}}
)
