package custom_test

import (
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	executorv1 "github.com/troupe-project/troupe/messages/mesos/v1/executor"
)

// completer reports a task's end only when it receives the result.
type completer struct{ custom.Worker }

func (completer) Started(s *custom.Session)                        { s.Count("started", 1) }
func (completer) WorkCompleted(*custom.Session, string)            {}
func (completer) Receive(s *custom.Session, result actors.Message) { s.Finish("t", result) }

func TestTaskAfterItsWork(t *testing.T) {
	id := &mesos.TaskID{Value: new("t")}
	kill := &executorv1.Event{Type: executorv1.Event_KILL.Enum(), Kill: &executorv1.Event_Kill{TaskId: id}}
	for last, want := range map[actors.Message]mesos.TaskState{
		wrapperspb.String("result"):           mesos.TaskState_TASK_FINISHED,
		wrapperspb.String("\xff"):             mesos.TaskState_TASK_FAILED,
		wrapperspb.Bytes(make([]byte, 5<<20)): mesos.TaskState_TASK_FAILED,
		kill:                                  mesos.TaskState_TASK_KILLED,
	} {
		rt := actortest.New(actors.PID{Name: "executor", Address: "10.0.0.1:0"}, custom.New(&local.CustomExecutorConfig{
			FrameworkId: &mesos.FrameworkID{Value: new("F")}, ExecutorId: &mesos.ExecutorID{Value: new("e")},
			AgentPid: "agent@10.0.0.1:0", WorkPid: "work@10.0.0.1:0",
		}, completer{}))
		rt.Start()
		rt.Receive(actors.PID{}, &executorv1.Event{Type: executorv1.Event_SUBSCRIBED.Enum()})
		rt.Receive(actors.PID{}, &executorv1.Event{Type: executorv1.Event_LAUNCH.Enum(), Launch: &executorv1.Event_Launch{Task: &mesos.TaskInfo{TaskId: id}}})
		rt.Receive(actors.PID{}, &local.WorkEnded{TaskId: "t"})
		calls := actortest.SentOf[*executorv1.Call](rt.Receive(actors.PID{}, last))
		if len(calls) != 1 || calls[0].GetUpdate().GetStatus().GetState() != want || rt.Counter("started") != 1 {
			t.Errorf("got %v after %d starts, want %v", calls, rt.Counter("started"), want)
		}
	}
}
