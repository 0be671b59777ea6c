package custom

import (
	"errors"
	"fmt"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/typed"
)

// SchedulerMessaging receives the messages that the scheduler sends with SendToExecutor.
type SchedulerMessaging interface {
	FromScheduler(s *Session, msg actors.Message)
}

// SendToScheduler sends a small message to the scheduler's method FromExecutor. Delivery is not guaranteed, so use
// Finish for results. A message that can't be encoded in 4 MB is logged and not sent.
func (s *Session) SendToScheduler(msg actors.Message) {
	data, err := pack(msg)
	if err != nil {
		s.Log().Error().Err(err).Msg("not sending an invalid message to the scheduler")
		return
	}
	s.SendMessage(data)
}

// Finish reports a task as finished. The result is the data of that update, which the scheduler decodes with
// typed.Unpack. The task fails if the result can't be encoded in 4 MB.
func (s *Session) Finish(taskID string, result actors.Message) {
	data, err := pack(result)
	if err != nil {
		s.Update(taskID, mesos.TaskState_TASK_FAILED, "invalid result: "+err.Error())
		return
	}
	s.Report(&mesos.TaskStatus{TaskId: &mesos.TaskID{Value: &taskID}, State: mesos.TaskState_TASK_FINISHED.Enum(), Data: data})
}

// maxPackedBytes leaves room for several unacknowledged results in one subscription. An agent that refuses a call ends all tasks of the executor.
const maxPackedBytes = 4 << 20

func pack(msg actors.Message) ([]byte, error) {
	data, err := typed.Pack(msg)
	if len(data) > maxPackedBytes {
		return nil, fmt.Errorf("message has %d bytes, over the limit of %d; put large data into a file or an object store", len(data), maxPackedBytes)
	}
	return data, err
}

func (a *Actor) schedulerMessage(s *Session, data []byte) {
	problem := errors.New("the executor has no method FromScheduler or Message")
	if executor, ok := a.executor.(SchedulerMessaging); ok {
		var msg actors.Message
		if msg, problem = typed.Unpack[actors.Message](data); problem == nil {
			executor.FromScheduler(s, msg)
			return
		}
	}
	if executor, ok := a.executor.(Messaging); ok {
		executor.Message(s, data)
		return
	}
	s.Log().Warn().Err(problem).Msg("ignoring a message from the scheduler")
}
