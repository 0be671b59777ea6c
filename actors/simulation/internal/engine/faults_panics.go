package engine

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor"
	"github.com/troupe-project/troupe/actors/quorum"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/machine"
	"github.com/troupe-project/troupe/actors/supervision"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/wire"
)

// maxPanicSteps exceeds the steps in the life of a command executor, so that a panic can hit each of them.
const maxPanicSteps = 24

// injectPanic makes an actor of an agent or of the leading master panic in one of its next turns.
func (s *Storm) injectPanic() {
	c := s.cluster
	n, kinds := c.Leader(), []actors.Kind{supervision.Term, coordination.RegistrarKind, coordination.AllocatorKind, coordination.MasterKind}
	switch {
	case len(c.Agents) > 0 && s.dice.Intn(3) > 0:
		n, kinds = s.AnyAgent().Node, []actors.Kind{agentKind, executor.Command, executor.Command, executor.Default, executor.Default}
	case n == nil:
		return
	case c.Options.Quorum && s.dice.Intn(4) == 0:
		n, kinds = c.Masters[s.dice.Intn(len(c.Masters))], []actors.Kind{quorum.Kind}
	default:
		for _, hooks := range c.hooks {
			if hooks.PanicKind != "" && s.dice.Intn(2) == 0 {
				kinds = []actors.Kind{hooks.PanicKind}
			}
		}
	}
	withdraw := n.InjectPanic(kinds[s.dice.Intn(len(kinds))], s.dice.Intn(maxPanicSteps))
	s.During(10*time.Second, time.Minute, func() { withdraw() })
}

// panicChecker checks that panics neither repeat a launch nor lose a task of a built-in executor. A task is lost if it ends without
// its executor's report of the exit status. Only a panic of the agent may do that, to a task that isn't both running and
// checkpointed. Other faults may lose any task, so losses are only checked in runs without them.
type panicChecker struct {
	cluster *Cluster
	tasks   map[hostedTask]*watchedTask
}

// hasOnlyPanics also considers the scenarios that stop nodes by themselves.
func (o Options) hasOnlyPanics() bool {
	return o.Faults == 1<<Panic && !slices.ContainsFunc(o.Scenarios, func(s Spec) bool { return s.StopsNodes })
}

type hostedTask struct{ address, framework, task string }

type watchedTask struct {
	checkpoint, running bool
	// assignments is the number of the master's launches for which no container was requested yet.
	assignments int
	// executor has the incarnation of the agent's process that has delivered the task; zero before the delivery.
	executor actors.PID
}

// Record implements actors.Recorder.
func (p *panicChecker) Record(life actors.Life) actors.Tape {
	if life.Kind != agentKind && life.Kind != machine.Containers {
		return nil
	}
	return &panicTape{panicChecker: p, life: life, frameworks: map[actors.PID]string{}}
}

// panicTape follows an agent or its containerizer.
type panicTape struct {
	actors.Silence
	*panicChecker
	life actors.Life
	// frameworks contains the framework of each built-in executor.
	frameworks map[actors.PID]string
}

func (t *panicTape) task(framework string, id *mesos.TaskID) *watchedTask {
	key := hostedTask{t.life.Self.Address, framework, id.GetValue()}
	if t.tasks[key] == nil {
		t.tasks[key] = &watchedTask{}
	}
	return t.tasks[key]
}

// ChildSpawned implements actors.Tape.
func (t *panicTape) ChildSpawned(child actors.PID, _ actors.Kind, config actors.Message) {
	if config, ok := config.(*local.ExecutorConfig); ok {
		t.frameworks[child] = config.Framework.GetId().GetValue()
	}
}

// Received implements actors.Tape.
func (t *panicTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	switch msg := msg.(type) {
	case *wire.RunTask:
		t.assign(msg.Framework, msg.Task)
	case *wire.RunTaskGroup:
		t.assign(msg.Framework, msg.TaskGroup.GetTasks()...)
	case *local.LaunchContainer:
		if t.life.Kind != machine.Containers || msg.TaskId == nil {
			return
		}
		task := t.task(msg.FrameworkId.GetValue(), msg.TaskId)
		if task.assignments--; task.assignments < 0 {
			t.cluster.Fail("panics", "%s repeats the launch of task %s", t.life.Self.Address, msg.TaskId.GetValue())
		}
	}
}

func (t *panicTape) assign(framework *mesos.FrameworkInfo, infos ...*mesos.TaskInfo) {
	for _, info := range infos {
		task := t.task(framework.GetId().GetValue(), info.TaskId)
		*task = watchedTask{checkpoint: framework.GetCheckpoint(), assignments: task.assignments + 1}
	}
}

// Sent implements actors.Tape.
func (t *panicTape) Sent(to actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *executorv1.Event:
		for _, info := range append([]*mesos.TaskInfo{msg.Launch.GetTask()}, msg.LaunchGroup.GetTaskGroup().GetTasks()...) {
			if framework, isBuiltIn := t.frameworks[to]; isBuiltIn && info != nil {
				t.task(framework, info.TaskId).executor = to
			}
		}
	case *wire.ForwardStatusUpdate:
		if t.cluster.Options.hasOnlyPanics() {
			t.checkUpdate(t.task(msg.Update.FrameworkId.GetValue(), msg.Update.Status.TaskId), msg.Update.Status)
		}
	}
}

func (t *panicTape) checkUpdate(task *watchedTask, status *mesos.TaskStatus) {
	if task.executor.IsZero() {
		return
	}
	task.running = task.running || status.GetState() == mesos.TaskState_TASK_RUNNING
	if !status.GetState().IsTerminal() {
		return
	}
	isLost := status.GetSource() != mesos.TaskStatus_SOURCE_EXECUTOR || strings.HasSuffix(status.GetMessage(), "unknown container")
	if isLost && (task.checkpoint && task.running || task.executor.Incarnation == t.life.Self.Incarnation) {
		t.cluster.Fail("panics", "%s has lost task %s: %v, %s", t.life.Self, status.TaskId.GetValue(), status.GetState(), status.GetMessage())
	}
	task.executor = actors.PID{}
}
