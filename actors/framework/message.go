package framework

import (
	"errors"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/peers"
	"github.com/troupe-project/troupe/messages/typed"
)

// ExecutorPID returns the address of the custom executor that runs a task, for Send and Watch. It is in each update from the executor, and
// in the master's reports of a running task. For other updates, the result is zero.
func ExecutorPID(status *mesos.TaskStatus) actors.PID {
	pid, _ := actors.ParsePID(peers.ExecutorOf(status).GetValue()) // An invalid text results in zero.
	return pid
}

// ExecutorMessaging receives the messages that executors send with SendToScheduler.
type ExecutorMessaging interface {
	FromExecutor(s *Session, agent *mesos.AgentID, executor *mesos.ExecutorID, msg actors.Message)
}

// SendToExecutor sends a small message through the master to the executor's method FromScheduler, for a scheduler that can't reach
// ExecutorPID. Delivery is not guaranteed. A message that can't be encoded is logged and not sent.
func (s *Session) SendToExecutor(agent *mesos.AgentID, executor *mesos.ExecutorID, msg actors.Message) {
	data, err := typed.Pack(msg)
	if err != nil {
		s.Log().Error().Err(err).Str("executor", executor.GetValue()).Msg("not sending an invalid message to an executor")
		return
	}
	s.SendMessage(agent, executor, data)
}

// executorMessage never passes a message to Receive, where an executor could imitate timers and local actors.
func (f *Framework) executorMessage(s *Session, event *schedulerv1.Event_Message) {
	problem := errors.New("the scheduler has no method FromExecutor or Message")
	if scheduler, ok := f.scheduler.(ExecutorMessaging); ok {
		var msg actors.Message
		if msg, problem = typed.Unpack[actors.Message](event.GetData()); problem == nil {
			scheduler.FromExecutor(s, event.GetAgentId(), event.GetExecutorId(), msg)
			return
		}
	}
	if scheduler, ok := f.scheduler.(Messaging); ok {
		scheduler.Message(s, event)
		return
	}
	s.Log().Warn().Err(problem).Str("executor", event.GetExecutorId().GetValue()).Msg("ignoring a message from an executor")
}
