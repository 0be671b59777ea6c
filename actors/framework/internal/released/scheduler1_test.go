package released

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

func init() { schedulers["da6e818"] = func() framework.Scheduler { return &first{} } }

// first uses the features of the first release at random. It reports every callback, so that a recording shows what
// the scheduler has seen.
type first struct {
	dice    *actors.Dice
	ticking bool
}

func (f *first) roll(s *framework.Session) *actors.Dice {
	if f.dice == nil {
		f.dice = actors.NewDice(s.NewID())
	}
	return f.dice
}

func note(s *framework.Session, values ...any) {
	s.Send(actors.PID{Name: "observer", Address: s.Self().Address}, wrapperspb.String(fmt.Sprintln(values...)))
}

// taskID returns one of few IDs, so that they are reused.
func taskID(dice *actors.Dice) string { return fmt.Sprint("task-", dice.Intn(6)) }

func (f *first) task(s *framework.Session) *mesos.TaskInfo {
	return framework.Command(taskID(f.roll(s)), "sleep 1", fmt.Sprintf("cpus:%d;mem:32", 1+f.dice.Intn(4)), "http://example.com/file")
}

func (f *first) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		note(s, "offer", framework.SandboxURL(offer, s.FrameworkID(), "task", "stdout"))
		switch f.roll(s).Intn(8) {
		case 0:
			s.Decline(offer)
		case 1:
			s.DeclineFor(time.Minute, offer)
		case 2:
			s.LaunchGroup(offer, &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: new("executor")}}, f.task(s), f.task(s))
		case 3:
			incomplete := f.task(s)
			incomplete.Name = nil
			s.Launch(offer, incomplete)
		default:
			tasks, _ := framework.Fill(offer, []*mesos.TaskInfo{f.task(s), f.task(s)})
			s.Launch(offer, tasks...)
		}
	}
}

func (f *first) Update(s *framework.Session, status *mesos.TaskStatus) {
	note(s, "update", status.GetTaskId().GetValue(), status.GetState(), status.GetMessage())
	if f.roll(s).Intn(2) == 0 {
		s.Acknowledge(status)
	}
}

func (f *first) Subscribed(s *framework.Session, event *schedulerv1.Event_Subscribed) {
	note(s, "subscribed", event.GetFrameworkId().GetValue())
	switch f.roll(s).Intn(4) {
	case 0:
		s.Adopt(taskID(f.dice), nil)
	case 1:
		s.Suppress()
	}
	if !f.ticking {
		f.ticking = true
		s.After(time.Second, &emptypb.Empty{})
	}
}

func (f *first) Receive(s *framework.Session, msg actors.Message) {
	if _, tick := msg.(*emptypb.Empty); !tick {
		return
	}
	s.After(20*time.Second, msg)
	if isCalm(s.Now()) {
		return
	}
	switch f.roll(s).Intn(10) {
	case 0, 1:
		s.Kill(taskID(f.dice))
	case 2:
		s.Suppress("a")
	case 3:
		s.Revive()
	case 4:
		s.SendMessage(&mesos.AgentID{Value: new("agent-0")}, &mesos.ExecutorID{Value: new("executor")}, []byte("hello"))
	case 5:
		if f.dice.Intn(4) == 0 {
			s.Finish("done", []error{nil, errors.New("failed")}[f.dice.Intn(2)])
		}
	case 6:
		if f.dice.Intn(4) == 0 {
			s.Reconcile()
		}
	}
}

func (f *first) Disconnected(s *framework.Session, reason string) { note(s, "disconnected", reason) }
func (f *first) Ended(s *framework.Session, reason string)        { note(s, "ended", reason) }
func (f *first) Rescinded(s *framework.Session, id *mesos.OfferID) {
	note(s, "rescinded", id.GetValue())
}

func (f *first) Message(s *framework.Session, event *schedulerv1.Event_Message) {
	note(s, "message", string(event.GetData()))
}

func (f *first) Failure(s *framework.Session, event *schedulerv1.Event_Failure) {
	note(s, "failure", event.GetAgentId().GetValue())
}

func (f *first) Refused(s *framework.Session, call schedulerv1.Call_Type, reason string) {
	note(s, "refused", call, reason)
}
