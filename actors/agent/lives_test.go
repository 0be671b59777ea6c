package agent

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/wire"
)

// The agent fails at random times with any part of its writes on disk, connections break, the disk fails, and messages
// are delayed. In all cases, the framework receives exactly one terminal update for every task, and none after it.
func TestTasksEndOnceAcrossRestarts(t *testing.T) {
	hosttest.Long(t)
	for seed := range uint64(100) {
		l := &lives{rand: rand.New(rand.NewPCG(seed, 1)), ends: map[string]string{}, running: map[string]*mesos.TaskInfo{},
			checkpoint: map[string]*local.ExecutorCheckpoint{}, images: seed%10 == 0}
		if err := l.live(20); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// lives simulates the environment of successive agents, with the command tasks of one framework.
type lives struct {
	rand *rand.Rand
	rt   *actortest.Runtime
	// inbox contains undelivered messages to the agent, by sender and in order.
	inbox map[actors.PID][]actors.Message

	// Content of the disk, and writes that are not completed.
	agentID    *mesos.AgentID
	checkpoint map[string]*local.ExecutorCheckpoint // by container
	order      []string
	unwritten  []actors.Message

	// State of this life's executors. Containers survive it.
	executors  map[actors.PID]*modelExecutor
	containers map[string]bool

	// State of master and framework: running tasks, and the uuid of the final update of others.
	running map[string]*mesos.TaskInfo
	names   []string
	ends    map[string]string
	failure error
	number  int
	images  bool // saves and restores the agent's state after every turn
}

// nextLife is the runtime of a later life. Its IDs differ from those of earlier lives, although the test runtime
// generates sequential ones.
type nextLife struct {
	*Agent
	life int
}

func (r *nextLife) Receive(ctx actors.Context, msg actors.Message) {
	if _, first := msg.(*local.Started); first {
		for range r.life * 1000 {
			ctx.NewID()
		}
	}
	r.Agent.Receive(ctx, msg)
}

// modelExecutor runs one task with the states STARTING, RUNNING and a terminal one. It doesn't repeat updates, and
// stops when the final one is acknowledged.
type modelExecutor struct {
	config *local.ExecutorConfig
	task   *mesos.TaskID
	next   mesos.TaskState
	last   []byte
}

func (l *lives) live(tasks int) error {
	l.containers = map[string]bool{}
	l.begin()
	for n := 0; n < tasks || len(l.running) > 0; {
		if l.failure != nil {
			return l.failure
		}
		settling := n >= tasks
		switch pick := l.rand.IntN(100); {
		case pick < 1 && !settling:
			l.die()
			l.begin()
		case pick < 2 && !settling:
			l.deliver(actors.PID{}, &local.NodeDisconnected{Pid: masterPID.Text()})
		case pick < 7 && !settling && l.agentID != nil:
			l.assign("task-" + strconv.Itoa(n))
			n++
		case pick < 30:
			l.write()
		case pick < 50:
			l.work()
		case pick < 90:
			l.receive()
		default:
			l.take(l.rt.Advance(time.Duration(l.rand.IntN(3000)) * time.Millisecond))
		}
		if l.rt.Now().Sub(actortest.Epoch) > 100*time.Hour {
			return fmt.Errorf("these tasks have not ended after %v: %v", l.rt.Now().Sub(actortest.Epoch), l.running)
		}
	}
	return l.failure
}

// begin starts a new agent with the state that the previous one left.
func (l *lives) begin() {
	config := newWorld("", false).agent.config
	l.number++
	l.rt = actortest.New(agentPID, &nextLife{Agent: New(config), life: l.number})
	if l.images {
		l.rt.ThroughImages(func() actors.Actor { return &nextLife{Agent: New(config)} })
	}
	l.inbox, l.executors = map[actors.PID][]actors.Message{}, map[actors.PID]*modelExecutor{}
	l.take(l.rt.Start())
	loaded := &local.CheckpointLoaded{}
	if l.agentID != nil {
		loaded.Agent = proto.CloneOf(config.GetInfo())
		loaded.Agent.Id = l.agentID
		f := &local.FrameworkCheckpoint{Info: lifeFramework}
		for _, id := range l.order {
			f.Executors = append(f.Executors, proto.CloneOf(l.checkpoint[id]))
		}
		loaded.Frameworks = []*local.FrameworkCheckpoint{f}
	}
	l.deliver(localPID("disk"), loaded)
	found := &local.ContainersRecovered{}
	for _, id := range l.order {
		if l.containers[id] {
			found.Containers = append(found.Containers, &local.RecoveredContainer{ContainerId: containerID(id)})
		}
	}
	l.deliver(localPID("containers"), found)
	l.deliver(actors.PID{}, &local.MasterDetected{Pid: masterPID.Text()})
}

var lifeFramework = &mesos.FrameworkInfo{User: proto.String("alice"), Name: proto.String("l"), Id: frameworkID("f1"),
	Roles: []string{"dev"}, Checkpoint: proto.Bool(true)}

// die stops the agent. Any number of its pending writes are completed, in order.
func (l *lives) die() {
	for range l.rand.IntN(len(l.unwritten) + 1) {
		l.keep(l.unwritten[0])
		l.unwritten = l.unwritten[1:]
	}
	l.unwritten = nil
}

func (l *lives) assign(id string) {
	info := &mesos.TaskInfo{Name: &id, TaskId: taskID(id), AgentId: l.agentID, Command: &mesos.CommandInfo{Value: proto.String("true")}}
	l.running[id] = info
	l.names = append(l.names, id)
	l.send(masterPID, &wire.RunTask{Framework: lifeFramework, Task: info, LaunchExecutor: proto.Bool(true)})
}

func (l *lives) send(from actors.PID, msg actors.Message) { l.inbox[from] = append(l.inbox[from], msg) }

// receive delivers one message.
func (l *lives) receive() {
	var senders []actors.PID
	for from := range l.inbox {
		senders = append(senders, from)
	}
	slices.SortFunc(senders, func(a, b actors.PID) int { return slices.Compare([]byte(a.Name), []byte(b.Name)) })
	if len(senders) == 0 {
		return
	}
	from := senders[l.rand.IntN(len(senders))]
	msg := l.inbox[from][0]
	if l.inbox[from] = l.inbox[from][1:]; len(l.inbox[from]) == 0 {
		delete(l.inbox, from)
	}
	l.deliver(from, msg)
}

func (l *lives) deliver(from actors.PID, msg actors.Message) { l.take(l.rt.Receive(from, msg)) }

// take simulates the reactions of others to the agent's effects.
func (l *lives) take(effects actortest.Effects) {
	for _, e := range effects {
		switch {
		case e.Kind == actortest.Spawned:
			l.spawned(e.PID, e.Msg.(*local.ExecutorConfig))
		case e.Kind == actortest.Stopped:
			l.stopped(e.PID)
		case e.Kind != actortest.Sent:
		case e.PID.Name == "disk":
			l.unwritten = append(l.unwritten, e.Msg)
		case e.PID.Name == "master":
			l.master(e.Msg)
		case e.PID.Name == "containers":
			l.container(e.Msg)
		default:
			if x := l.executors[e.PID]; x != nil {
				if event, ok := e.Msg.(*executorv1.Event); ok {
					l.event(e.PID, x, event)
				}
			}
		}
	}
}

// write executes the oldest pending write, or lets it fail.
func (l *lives) write() {
	if len(l.unwritten) == 0 {
		return
	}
	msg := l.unwritten[0]
	l.unwritten = l.unwritten[1:]
	correlation := msg.ProtoReflect().Descriptor().Fields().ByName("correlation")
	if correlation == nil {
		return
	}
	answer := &local.CheckpointStored{Correlation: msg.ProtoReflect().Get(correlation).Uint()}
	if l.rand.IntN(20) == 0 {
		answer.Error = "no space left on device"
	} else {
		l.keep(msg)
	}
	l.send(localPID("disk"), answer)
}

func (l *lives) keep(msg actors.Message) {
	task := func(container *mesos.ContainerID, id string) *local.TaskCheckpoint {
		run := l.checkpoint[container.GetValue()]
		if run == nil {
			return nil
		}
		for _, t := range run.Tasks {
			if t.GetTask().GetTaskId().GetValue() == id {
				return t
			}
		}
		return nil
	}
	switch msg := msg.(type) {
	case *local.StoreAgent:
		l.agentID = msg.GetAgent().GetId()
	case *local.StoreExecutor:
		id := msg.GetContainerId().GetValue()
		l.checkpoint[id] = &local.ExecutorCheckpoint{Info: msg.Executor, ContainerId: msg.ContainerId, CommandExecutor: true}
		l.order = append(l.order, id)
	case *local.StoreTask:
		if run := l.checkpoint[msg.GetContainerId().GetValue()]; run != nil {
			run.Tasks = append(run.Tasks, &local.TaskCheckpoint{Task: msg.Task})
		}
	case *local.StoreUpdate:
		if t := task(msg.ContainerId, msg.GetTaskId().GetValue()); t != nil {
			t.Updates = append(t.Updates, msg.Record)
		}
	case *local.StoreSentinel:
		if run := l.checkpoint[msg.GetContainerId().GetValue()]; run != nil {
			run.Completed = true
		}
	}
}

func (l *lives) container(msg actors.Message) {
	switch msg := msg.(type) {
	case *local.DestroyContainer:
		delete(l.containers, msg.GetContainerId().GetValue())
	case *local.WaitContainer:
		l.send(localPID("containers"), &local.ContainerTerminated{ContainerId: msg.ContainerId, WaitStatus: -1})
	}
}

func (l *lives) spawned(pid actors.PID, config *local.ExecutorConfig) {
	x := &modelExecutor{config: config, next: mesos.TaskState_TASK_STARTING}
	l.executors[pid] = x
	for _, recovered := range config.GetTasks() {
		if recovered.LastStatus != nil {
			x.task = recovered.GetTask().GetTaskId()
			x.next = mesos.TaskState_TASK_FINISHED
		}
	}
	l.call(pid, &executorv1.Call{Type: executorv1.Call_SUBSCRIBE.Enum(), Subscribe: &executorv1.Call_Subscribe{}})
}

func (l *lives) call(pid actors.PID, call *executorv1.Call) {
	config := l.executors[pid].config
	call.FrameworkId, call.ExecutorId = lifeFramework.Id, config.GetExecutor().GetExecutorId()
	l.send(pid, call)
}

func (l *lives) stopped(pid actors.PID) {
	if l.executors[pid] != nil {
		delete(l.executors, pid)
		delete(l.inbox, pid)
		l.send(actors.PID{}, &local.ActorTerminated{Pid: pid.Text()})
	}
}

func (l *lives) event(pid actors.PID, x *modelExecutor, event *executorv1.Event) {
	switch event.GetType() {
	case executorv1.Event_LAUNCH:
		x.task = event.GetLaunch().GetTask().GetTaskId()
		l.containers[x.config.GetContainerId().GetValue()] = true
	case executorv1.Event_ACKNOWLEDGED:
		if x.next < 0 && string(event.GetAcknowledged().GetUuid()) == string(x.last) {
			l.stopped(pid)
		}
	case executorv1.Event_SHUTDOWN:
		l.stopped(pid)
	}
}

// work makes one executor report the next state of its task.
func (l *lives) work() {
	var pids []actors.PID
	for pid, x := range l.executors {
		if x.task != nil && x.next >= 0 {
			pids = append(pids, pid)
		}
	}
	if len(pids) == 0 {
		return
	}
	slices.SortFunc(pids, func(a, b actors.PID) int { return slices.Compare([]byte(a.Name), []byte(b.Name)) })
	pid := pids[l.rand.IntN(len(pids))]
	x := l.executors[pid]
	x.last = fmt.Appendf(nil, "%016x", l.rand.Uint64())
	l.call(pid, &executorv1.Call{Type: executorv1.Call_UPDATE.Enum(), Update: &executorv1.Call_Update{Status: &mesos.TaskStatus{
		TaskId: x.task, State: x.next.Enum(), Uuid: x.last, Source: mesos.TaskStatus_SOURCE_EXECUTOR.Enum()}}})
	x.next = map[mesos.TaskState]mesos.TaskState{
		mesos.TaskState_TASK_STARTING: mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_RUNNING: mesos.TaskState_TASK_FINISHED,
		mesos.TaskState_TASK_FINISHED: -1}[x.next]
}

// master registers the agent, reconciles missing tasks, and acknowledges updates for the framework.
func (l *lives) master(msg actors.Message) {
	switch msg := msg.(type) {
	case *wire.RegisterAgent:
		l.send(masterPID, &wire.AgentRegistered{AgentId: &mesos.AgentID{Value: proto.String("S0")}})
	case *wire.ReregisterAgent:
		delete(l.inbox, masterPID) // from the previous connection
		answer := &wire.AgentReregistered{AgentId: l.agentID}
		missing := &wire.ReconcileTasks{FrameworkId: lifeFramework.Id, Framework: lifeFramework}
		for _, id := range l.names {
			known := slices.ContainsFunc(msg.Tasks, func(t *mesos.Task) bool { return t.GetTaskId().GetValue() == id })
			if l.running[id] != nil && !known {
				missing.Statuses = append(missing.Statuses, &mesos.TaskStatus{TaskId: taskID(id), State: mesos.TaskState_TASK_STAGING.Enum()})
			}
		}
		answer.Reconciliations = []*wire.ReconcileTasks{missing}
		l.send(masterPID, answer)
	case *wire.ForwardStatusUpdate:
		l.reported(msg.GetUpdate())
	}
}

func (l *lives) reported(update *wire.StatusUpdate) {
	id, uuid := update.GetStatus().GetTaskId().GetValue(), string(update.GetUuid())
	end := l.ends[id]
	switch {
	case end != "" && end != uuid:
		l.failure = fmt.Errorf("%s: %v after its end", id, update.GetStatus())
	case update.GetStatus().GetState().IsTerminal():
		l.ends[id] = uuid
		delete(l.running, id)
	}
	l.send(masterPID, &wire.AcknowledgeStatusUpdate{
		AgentId: l.agentID, FrameworkId: lifeFramework.Id, TaskId: taskID(id), Uuid: update.GetUuid()})
}
