package framework

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// teller launches one task on the first offer and logs all events.
type teller struct {
	log      string
	launched bool
	// adopts is the ID of a task from an earlier run.
	adopts string
	// nameless omits required fields of the task.
	nameless bool
	// repeats launches the task again, with the same ID, whenever it has ended.
	repeats bool
}

func (t *teller) tell(format string, args ...any) {
	t.log += fmt.Sprintf("scheduler: "+format+"\n", args...)
}

func (t *teller) Offers(s *Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		t.tell("offer %s", offer.GetId().GetValue())
		if t.launched {
			s.DeclineFor(time.Hour, offer)
			continue
		}
		t.launched = true
		task := Command("t1", "sleep 1", "cpus:1;mem:32")
		if t.nameless {
			task.Name = nil
		}
		s.Launch(offer, task)
	}
}

func (t *teller) Update(_ *Session, status *mesos.TaskStatus) {
	t.tell("%s is %v", status.GetTaskId().GetValue(), status.GetState())
	t.launched = t.launched && !(t.repeats && status.GetState().IsTerminal())
}
func (t *teller) Subscribed(s *Session, _ *schedulerv1.Event_Subscribed) {
	if t.adopts != "" {
		s.Adopt(t.adopts, nil)
	}
	t.tell("subscribed as %s", s.FrameworkID().GetValue())
}
func (t *teller) Disconnected(_ *Session, reason string) { t.tell("disconnected: %s", reason) }
func (t *teller) Rescinded(_ *Session, offer *mesos.OfferID) {
	t.tell("rescinded %s", offer.GetValue())
}
func (t *teller) Ended(_ *Session, reason string) { t.tell("ended: %s", reason) }
func (t *teller) Refused(_ *Session, c schedulerv1.Call_Type, r string) {
	t.tell("refused %v: %s", c, r)
}
func (t *teller) Receive(s *Session, msg actors.Message) {
	t.tell("received %T", msg)
	if _, ok := msg.(*local.LeaveCluster); ok {
		s.Reconcile()
	}
}

// keeper stores each update and logs when it is durable. With `records`, it also stores its launch, after launching:
// the order within a turn doesn't matter.
type keeper struct {
	teller
	records bool
}

func (k *keeper) Offers(s *Session, offers []*mesos.Offer) {
	k.teller.Offers(s, offers)
	if k.records {
		k.tell("change %d is on its way", s.Store([]*local.Entry{{Key: "launched", Value: []byte("t1")}}, nil))
	}
}

// Receive answers a question, kills the task or finishes, depending on the message.
func (k *keeper) Receive(s *Session, msg actors.Message) {
	switch msg.(type) {
	case *local.ReportDelivery:
		s.Reply(&local.EventsDelivered{})
	case *local.LeaveCluster:
		s.Kill("t1")
	case *local.FrameworkFinished:
		s.Finish("done", nil)
	}
}

func (k *keeper) Update(s *Session, status *mesos.TaskStatus) {
	change := s.Store([]*local.Entry{{Key: "last", Value: []byte(status.GetState().String())}}, []string{"first"})
	k.tell("change %d is on its way", change)
}
func (k *keeper) Stored(_ *Session, change uint64) { k.tell("change %d is stored", change) }
func (k *keeper) Restored(_ *Session, entries []*local.Entry) error {
	for _, entry := range entries {
		if k.tell("restored %s: %s", entry.Key, entry.Value); len(entry.Value) == 0 {
			return fmt.Errorf("%s is empty", entry.Key)
		}
	}
	return nil
}

func (k *keeper) Removed(*Session) { k.tell("removed") }

var self = actors.PID{Name: "teller", Address: "10.0.0.9:0"}

// referrer publishes, stores and answers each list that it receives.
type referrer struct{ keeper }

func (r *referrer) Restored(s *Session, _ []*local.Entry) error {
	s.PublishReferences("/")
	return nil
}

func (r *referrer) Receive(s *Session, msg actors.Message) {
	group := msg.(*wire.PublishReferences).Groups[0]
	s.PublishReferences(group.Name, group.Definitions...)
	s.Store(nil, nil)
	s.Reply(&local.EventsDelivered{})
}

// stopper requests the stops of each StopMembers that it receives, and cancels that of each TaskID.
type stopper struct{ keeper }

func (r *stopper) Receive(s *Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *wire.StopMembers:
		for _, stop := range msg.Stops {
			s.StopMember(stop.TaskId, StopOptions{GracePeriod: time.Second})
		}
	case *mesos.TaskID:
		s.CancelStop(msg.GetValue())
	}
}

func (r *stopper) StopChanged(_ *Session, task string, status StopStatus) {
	r.tell("stop of %s: granted=%t obstacle=%v error=%q", task, status.Granted, status.Obstacle.GetReason(), status.Error)
}

// TestScripts runs testdata/*.txt. `new [store] [keeps [records]] [refers] [stops] [adopts=TASK] [nameless] [repeats] [waits] [idle] [app]`
// starts a framework, LeaveCluster makes its scheduler reconcile, `from NAME` delivers one message per line from
// NAME@10.0.0.1:5050, and `wait D` advances the clock. The output shows the effects of the framework and the events
// that its scheduler receives.
func TestScripts(t *testing.T) { runScripts(t, false) }

// The effects are the same if the framework is saved to an image and restored after every turn.
func TestScriptsThroughImages(t *testing.T) { runScripts(t, true) }

func runScripts(t *testing.T, images bool) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var rt *actortest.Runtime
		var scheduler *teller
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			switch d.Cmd {
			case "new":
				config := &local.FrameworkConfig{
					Info:      &mesos.FrameworkInfo{User: new("root"), Name: new("teller")},
					ReportPid: "report@10.0.0.9:0",
				}
				if d.HasArg("waits") {
					config.WaitsPid = "log@10.0.0.9:0"
				}
				if d.HasArg("app") {
					config.AppId, config.TaskId = "/lab/teller", "own"
				}
				if d.HasArg("store") {
					config.StorePid = "store@10.0.0.1:5050"
				}
				keeping := &keeper{teller: teller{nameless: d.HasArg("nameless"), repeats: d.HasArg("repeats")}, records: d.HasArg("records")}
				scheduler = &keeping.teller
				d.MaybeScanArgs(t, "adopts", &scheduler.adopts)
				scheduler.launched = d.HasArg("idle")
				var inside Scheduler = scheduler
				if d.HasArg("keeps") {
					inside = keeping
				}
				if d.HasArg("refers") {
					referring := &referrer{}
					inside, scheduler = referring, &referring.teller
				}
				if d.HasArg("stops") {
					stopping := &stopper{}
					inside, scheduler = stopping, &stopping.teller
				}
				rt = actortest.New(self, New(config, inside))
				if images {
					rt.ThroughImages(func() actors.Actor {
						*scheduler = teller{}
						return New(config, inside)
					})
				}
				fmt.Fprint(&out, rt.Start().ByReceiver())
			case "from":
				from := actors.PID{Name: d.CmdArgs[0].Key, Address: "10.0.0.1:5050"}
				if from.Name == self.Name {
					from = self
				}
				for line := range strings.Lines(d.Input) {
					msg, err := actortest.ParseMessage(line)
					if err != nil {
						d.Fatalf(t, "%v", err)
					}
					fmt.Fprint(&out, rt.Receive(from, msg).ByReceiver())
				}
			case "wait":
				duration, err := time.ParseDuration(d.CmdArgs[0].Key)
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				fmt.Fprint(&out, rt.Advance(duration).ByReceiver())
			default:
				d.Fatalf(t, "unknown command %s", d.Cmd)
			}
			out.WriteString(scheduler.log)
			scheduler.log = ""
			return out.String()
		})
	})
}

// A scheduler can suppress its roles one by one. The framework then waits for nothing.
func TestWantsOffers(t *testing.T) {
	f := &Framework{info: &mesos.FrameworkInfo{Roles: []string{"a", "b"}, Capabilities: []*mesos.FrameworkInfo_Capability{
		{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()},
	}}}
	for _, call := range []struct {
		roles      []string
		suppressed bool
		wants      bool
	}{
		{[]string{"a"}, true, true}, {[]string{"b"}, true, false}, {[]string{"a"}, false, true}, {nil, true, false}, {nil, false, true},
	} {
		f.suppress(call.roles, call.suppressed)
		if got := f.wantsOffers(); got != call.wants {
			t.Errorf("suppressed=%v of %v: offers wanted: %v", call.suppressed, call.roles, got)
		}
	}
}
