package marathon_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// beginWaitingOperation creates an app that gets no offers, with a rollback after a minute.
func beginWaitingOperation(t *testing.T) *world {
	w := &world{t: t, kept: map[string][]byte{}}
	w.start(false)
	change := &pb.AppChange{Kind: pb.AppChange_PUT, App: &pb.App{Id: new("/web"), Cmd: new("serve")}, Fields: []string{"id", "cmd"}}
	w.receive(client, &pb.StartOperation{Kind: pb.StartOperation_CHANGE, Changes: []*pb.AppChange{change}, Rollback: true, Timeout: durationpb.New(time.Minute)})
	w.expectOperationAfter(time.Second, "/web DEPLOYING")
	return w
}

func (w *world) expectOperationAfter(wait time.Duration, want string) {
	w.t.Helper()
	w.see(w.rt.Advance(wait))
	w.out.Reset()
	w.receive(client, &pb.FindOperations{})
	if got := w.out.String(); got != "operation: "+want+"\n" {
		w.t.Fatalf("got %q, want %q", got, want)
	}
}

func TestWaitingOperationIsNotPolled(t *testing.T) {
	w := beginWaitingOperation(t)
	for _, effect := range w.rt.Advance(58 * time.Second) {
		switch effect.Msg.(type) {
		case *pb.OperationsDue, *local.DeadlineDue:
			t.Fatalf("got %v before the timeout", effect)
		}
	}
	w.expectOperationAfter(2*time.Second, "/web FAILED STALLED; /web SUCCEEDED")
}

func TestTimeoutBeginsAgainWithMaster(t *testing.T) {
	w := beginWaitingOperation(t)
	w.rt.Receive(master, &local.ActorTerminated{Pid: master.Text()})
	w.rt.Advance(2 * time.Minute)
	w.hear(&schedulerv1.Call{Type: schedulerv1.Call_SUBSCRIBE.Enum()})
	w.expectOperationAfter(59*time.Second, "/web DEPLOYING")
	w.expectOperationAfter(2*time.Second, "/web FAILED STALLED; /web SUCCEEDED")
}

func TestReportChangesNoRollout(t *testing.T) {
	w := beginWaitingOperation(t)
	w.see(w.rt.Advance(5 * time.Second))
	w.rt.SetClock(time.Hour)
	for _, effect := range w.rt.Receive(self, &pb.TroublesDue{}) {
		if _, stores := effect.Msg.(*local.StoreEntries); stores {
			t.Errorf("got %v", effect)
		}
	}
}
