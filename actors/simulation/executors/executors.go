// Package executors adds custom executors to the agents of a simulated world. Each one is a separate process, which is
// simulated as a node. It survives its agent if the framework uses checkpointing, and ends with its container.
//
//	executors.Add(c.World, "run a job", executors.Program{
//		Work: func(task *mesos.TaskInfo) (took time.Duration, failure string) { return time.Minute, "" },
//	})
package executors

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/machine"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Program is an executor program.
type Program struct {
	// New creates the executor of a process; the default is a custom.Worker.
	New func() custom.Executor
	// Work returns how long a task takes, and the reason if it fails; "" if it succeeds.
	Work func(task *mesos.TaskInfo) (took time.Duration, failure string)
}

// Add makes the program available as a command on all current agents. This restarts the agents, so call it at the
// beginning.
func Add(world *simulation.World, command string, program Program) {
	AddProgram(world, command, sdk.Program{Executor: program.New}, func(task *mesos.TaskInfo, _ func(actors.Message)) (time.Duration, error) {
		took, failure := program.Work(task)
		if failure != "" {
			return took, errors.New(failure)
		}
		return took, nil
	})
}

// Work replaces a driver.Work in a simulation. It returns at once, with the virtual time after which the work ends. tell
// sends a message to the executor's Receive method.
type Work func(task *mesos.TaskInfo, tell func(actors.Message)) (took time.Duration, err error)

// AddProgram is like Add for the executor of a program and its children. A panic of a child fails the run only with the
// policy EndProcess. work is nil if the executor reports all task states itself.
func AddProgram(world *simulation.World, command string, program sdk.Program, work Work) {
	for _, node := range world.Nodes() {
		if !node.Has(machine.Containers) {
			continue
		}
		h := &host{Node: node, command: command, program: program, work: work, processes: map[string]*process{}}
		node.Substitute(machine.Containers, func(spec actors.Spec) actors.Spec {
			inner := spec.New
			spec.New = func(config actors.Message) actors.Actor { return &containers{Actor: inner(config), host: h} }
			return spec
		})
		node.Restart()
	}
}

// host is the machine of an agent.
type host struct {
	*simulation.Node // of the agent
	command          string
	program          sdk.Program
	work             Work
	processes        map[string]*process // by container
	started          int
}

// process is a started executor.
type process struct {
	order *local.LaunchContainer
	node  *simulation.Node // nil before it starts
	ended bool
}

// idle is the command of the container in place of the executor's program. It runs until the program ends.
const idle = "trap 'exit 0' TERM; sleep infinity"

// containers is the containerizer of a host. It also monitors the containers of executors.
type containers struct {
	actors.Actor
	host *host
}

// Receive implements actors.Actor.
func (c *containers) Receive(ctx actors.Context, msg actors.Message) {
	if order, ok := msg.(*local.LaunchContainer); ok && order.GetCommand().GetValue() == c.host.command {
		c.host.processes[order.GetContainerId().GetValue()] = &process{order: order}
		order = proto.CloneOf(order)
		order.Command.Value = new(idle)
		msg = order
	}
	c.Actor.Receive(listening{ctx, c.host}, msg)
}

// listening is a context that receives the messages from the containerizer.
type listening struct {
	actors.Context
	host *host
}

func (l listening) Send(to actors.PID, msg actors.Message) {
	l.Context.Send(to, msg)
	l.host.hear(msg)
}

func (l listening) Reply(msg actors.Message) {
	l.Context.Reply(msg)
	l.host.hear(msg)
}

func (h *host) hear(msg actors.Message) {
	switch msg := msg.(type) {
	case *local.ContainerLaunched:
		if p := h.processes[msg.GetContainerId().GetValue()]; p != nil {
			h.World().After(0, func() { h.start(p) })
		}
	case *local.ContainerTerminated:
		h.end(msg.GetContainerId().GetValue())
	case *local.ContainersRecovered:
		alive := map[string]bool{}
		for _, container := range msg.GetContainers() {
			alive[container.GetContainerId().GetValue()] = container.GetPid() != 0
		}
		for _, id := range slices.Sorted(maps.Keys(h.processes)) {
			switch p := h.processes[id]; {
			case !alive[id]:
				h.end(id)
			case p.ended:
				h.endContainer(p)
			}
		}
	}
}

// end ends a process together with its container.
func (h *host) end(container string) {
	p := h.processes[container]
	if p == nil {
		return
	}
	delete(h.processes, container)
	p.ended = true
	if p.node != nil {
		h.World().After(0, p.node.Crash)
	}
}

// endContainer ends the container of a process that has ended by itself.
func (h *host) endContainer(p *process) {
	h.World().After(0, func() {
		h.World().Send(h.PID("containers"), &local.KillContainer{ContainerId: p.order.GetContainerId(), Signal: sigterm, Tree: true})
	})
}

const sigterm = 15

// firstPort is above the ports of agents, since each process needs its own address.
const firstPort = 20_000

// freeAddress skips the addresses of other programs on the host.
func (h *host) freeAddress() string {
	ip, _, _ := net.SplitHostPort(h.Address())
	for {
		h.started++
		if address := fmt.Sprintf("%s:%d", ip, firstPort+h.started); h.World().Node(address) == nil {
			return address
		}
	}
}

func (h *host) start(p *process) {
	if p.ended {
		return
	}
	spec := h.program.ExecutorSpec()
	spec.OnPanic = actors.EndProcess
	p.node = h.World().AddNode(h.freeAddress(), map[actors.Kind]actors.Spec{
		"custom-executor": spec,
		"gateway":         {New: func(actors.Message) actors.Actor { return &gateway{host: h} }},
		"work":            {New: func(actors.Message) actors.Actor { return &work{run: h.work, timers: map[string]actors.Timer{}} }},
		"report": {New: func(actors.Message) actors.Actor {
			return report{func() { p.ended = true; h.endContainer(p) }}
		}},
	})
	p.node.Join(simulation.Membership{
		Framework: p.order.GetFrameworkId().GetValue, Host: h.Node, CanProve: func() bool { return h.Running() && !h.Frozen() },
	})
	p.node.AllowPanics(slices.Collect(maps.Keys(h.program.Kinds()))...)
	config := &local.CustomExecutorConfig{
		FrameworkId: p.order.GetFrameworkId(), ExecutorId: p.order.GetExecutorId(),
		AgentPid:  p.node.Spawn("agent", "gateway", nil).Text(),
		ReportPid: p.node.Spawn("report", "report", nil).Text(), ShutdownGraceNanos: int64(5 * time.Second),
	}
	if h.work != nil {
		config.WorkPid = p.node.Spawn("work", "work", nil).Text()
	}
	if p.order.GetCheckpoint() {
		config.RecoveryTimeoutNanos = int64(15 * time.Minute)
	}
	p.node.Spawn("executor", "custom-executor", config)
}
