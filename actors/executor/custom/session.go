package custom

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/internal/report"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
	"github.com/troupe-project/troupe/messages/peers"
)

// Session gives an executor access to its context and to the calls of the executor API while it handles one message.
type Session struct {
	actors.Context
	actor *Actor
}

// Subscribed returns the agent's last information about itself, the framework and the executor. It is available before
// the first task is launched.
func (s *Session) Subscribed() *executorv1.Event_Subscribed { return s.actor.welcome }

// Run reports a task as running and starts its work. The task ends when its work ends.
func (s *Session) Run(task *mesos.TaskInfo) {
	id := task.GetTaskId().GetValue()
	t := s.actor.task(id)
	if t == nil {
		s.Log().Warn().Str("task", id).Msg("not running a task that has already ended")
		return
	}
	if s.actor.work.IsZero() {
		s.Update(id, mesos.TaskState_TASK_FAILED, "this executor was started without a function that runs tasks")
		return
	}
	t.begun, t.completed = true, false
	s.Update(id, mesos.TaskState_TASK_RUNNING, "")
	s.Send(s.actor.work, &local.BeginWork{Task: task})
}

// Interrupt stops the work of a task within the grace period. The task is then killed, or finished if its work was
// completed nevertheless.
func (s *Session) Interrupt(taskID string, grace time.Duration) {
	t := s.actor.task(taskID)
	switch {
	case t == nil || s.actor.work.IsZero():
	case !t.begun:
		s.Update(taskID, mesos.TaskState_TASK_KILLED, "killed before it started")
	case t.completed:
		s.Update(taskID, mesos.TaskState_TASK_KILLED, "killed before its result was reported")
	default:
		t.interrupted = true
		s.Send(s.actor.work, &local.CancelWork{TaskId: taskID, GraceNanos: int64(grace)})
	}
}

// Update reports the state of a task to the framework. The message is for users and can be empty.
func (s *Session) Update(taskID string, state mesos.TaskState, message string) {
	status := &mesos.TaskStatus{TaskId: &mesos.TaskID{Value: &taskID}, State: &state}
	if message != "" {
		status.Message = &message
	}
	s.Report(status)
}

// Report is like Update for a status with further fields, such as Data or Healthy. It sets the ID, source and time, and
// adds the executor's PID. Invalid updates, and updates of unknown tasks, are logged and not sent.
func (s *Session) Report(status *mesos.TaskStatus) {
	a := s.actor
	status = proto.CloneOf(status)
	status.Source, status.ExecutorId = mesos.TaskStatus_SOURCE_EXECUTOR.Enum(), a.config.GetExecutorId()
	report.Stamp(s, status)
	if self := s.Self(); !strings.HasSuffix(self.Address, ":0") { // Otherwise the node accepts no connections.
		peers.AddExecutor(status, self.Text())
	}
	call := a.call(executorv1.Call_UPDATE)
	call.Update = &executorv1.Call_Update{Status: status}
	id := status.GetTaskId().GetValue()
	if err := calls.ValidateExecutor(call); err != nil || a.task(id) == nil {
		s.Log().Error().Err(err).Str("task", id).Stringer("state", status.GetState()).Msg("not sending an invalid update, or an update of an unknown task")
		return
	}
	a.updates = append(a.updates, status)
	if a.subscribed {
		s.Send(a.agent, call)
	}
	if status.GetState().IsTerminal() {
		a.drop(id)
		a.endWhenIdle(s)
	}
}

// SendMessage sends data to the scheduler. Delivery is not guaranteed: the message is lost while the agent or the
// master is unreachable.
func (s *Session) SendMessage(data []byte) {
	if s.actor.subscribed {
		call := s.actor.call(executorv1.Call_MESSAGE)
		call.Message = &executorv1.Call_Message{Data: data}
		s.Send(s.actor.agent, call)
	}
}

// Executor contains the logic of a custom executor. Like every actor, it must be deterministic: no goroutines, clocks
// or I/O. A Session is an actors.Context and provides replacements. Blocking operations must run as work (Session.Run).
// An executor without functions and channels in its state can be recorded at any time, like a scheduler.
//
// An executor can implement any of the interfaces below to receive further events.
type Executor interface {
	// Launch delivers a new task. Use Session.Run or Session.Update to report its state.
	Launch(s *Session, task *mesos.TaskInfo)
	// Kill requests the end of a task within the grace period. It can be repeated for the same task.
	Kill(s *Session, taskID string, grace time.Duration)
}

// Starting is called once, before the first task. Spawn children that all tasks share here.
type Starting interface {
	Started(s *Session)
}

// Completing is notified when the work of a task has succeeded. The task then keeps running until the executor reports its
// end, usually with Session.Finish. Without this method, the task finishes with its work.
type Completing interface {
	WorkCompleted(s *Session, taskID string)
}

// Messaging receives the messages from the scheduler that SchedulerMessaging doesn't receive.
type Messaging interface {
	Message(s *Session, data []byte)
}

// Receiving receives all other messages: the executor's own timers, messages from work, and messages from other actors.
type Receiving interface {
	Receive(s *Session, msg actors.Message)
}

// Worker is an Executor that runs each task as work. Embed it in executors that do more.
type Worker struct{}

// Launch implements Executor.
func (Worker) Launch(s *Session, task *mesos.TaskInfo) { s.Run(task) }

// Kill implements Executor.
func (Worker) Kill(s *Session, taskID string, grace time.Duration) { s.Interrupt(taskID, grace) }

// Spec registers a type of executor with a runtime, and for replays of its recordings. Spawn its actors with a
// *local.CustomExecutorConfig.
func Spec(newExecutor func() Executor) actors.Spec {
	// There is only one executor, and its state is unknown after a panic.
	return actors.Spec{OnPanic: actors.StopActor, New: func(config actors.Message) actors.Actor {
		return New(config.(*local.CustomExecutorConfig), newExecutor())
	}}
}
