package actortest

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/contract"
	"github.com/troupe-project/troupe/messages/local"
)

// scripted calls a function of the test in each turn.
type scripted struct {
	onReceive func(ctx actors.Context, msg actors.Message)
}

func (s *scripted) Receive(ctx actors.Context, msg actors.Message) { s.onReceive(ctx, msg) }

var (
	self = actors.PID{Name: "self", Address: "10.0.0.1:5050"}
	peer = actors.PID{Name: "peer", Address: "10.0.0.2:5051"}
)

func note(reason string) actors.Message { return &local.StopNode{Reason: reason} }

// The effects of an actor in one turn are returned in order, and are printed with one line each.
func TestReceiveReturnsEffects(t *testing.T) {
	actor := &scripted{}
	rt := New(self, actor)
	actor.onReceive = func(ctx actors.Context, msg actors.Message) {
		ctx.Reply(note("reply"))
		ctx.Count("seen", 2)
		ctx.Cancel(ctx.After(time.Second, note("late")))
		ctx.Watch(ctx.Spawn("child", "kind", note(ctx.NewID())))
		ctx.Unwatch(peer)
		ctx.Stop(self)
	}
	got := rt.Receive(peer, note("go")).String()
	want := `-> peer@10.0.0.2:5051 local.StopNode{reason:reply}
count seen +2
after 1s local.StopNode{reason:late}
cancel local.StopNode{reason:late}
spawn child@10.0.0.1:5050 kind local.StopNode{reason:00000000-0000-4000-8000-000000000001}
watch child@10.0.0.1:5050
unwatch peer@10.0.0.2:5051
stop self@10.0.0.1:5050
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if !rt.Stopped() || rt.Counter("seen") != 2 {
		t.Errorf("stopped %v, counter %d", rt.Stopped(), rt.Counter("seen"))
	}
	if again := rt.Receive(peer, note("again")); again != nil {
		t.Errorf("a stopped actor did %v", again)
	}
}

// Timers fire in order, and in the order of setting if they are due at the same time. Each one fires at its own time,
// including timers that are set by other timers and are due before the end.
func TestAdvanceFiresTimersInOrder(t *testing.T) {
	actor := &scripted{}
	rt := New(self, actor)
	var fired []string
	actor.onReceive = func(ctx actors.Context, msg actors.Message) {
		switch msg := msg.(type) {
		case *local.Started:
			ctx.After(3*time.Second, note("c"))
			ctx.After(time.Second, note("a"))
			ctx.After(time.Second, note("b"))
			ctx.After(time.Minute, note("never"))
		case *local.StopNode:
			fired = append(fired, msg.Reason+" at "+ctx.Now().Sub(Epoch).String())
			if msg.Reason == "a" {
				ctx.After(time.Second, note("a2"))
			}
		}
	}
	rt.Start()
	rt.Advance(10 * time.Second)
	want := []string{"a at 1s", "b at 1s", "a2 at 2s", "c at 3s"}
	if len(fired) != len(want) {
		t.Fatalf("fired %v, want %v", fired, want)
	}
	for i := range want {
		if fired[i] != want[i] {
			t.Errorf("fired %v, want %v", fired, want)
		}
	}
	if rt.Now() != Epoch.Add(10*time.Second) || len(rt.Timers()) != 1 {
		t.Errorf("now %v, timers %v", rt.Now(), rt.Timers())
	}
}

func TestParseMessage(t *testing.T) {
	for _, text := range []string{
		`local.StopNode { reason: "x" }`, `local.StopNode{reason:"x"}`, `local.StopNode reason: "x"`,
	} {
		msg, err := ParseMessage(text)
		if err != nil || msg.(*local.StopNode).GetReason() != "x" {
			t.Errorf("%s: got %v, %v", text, msg, err)
		}
	}
	for _, text := range []string{"", "StopNode", "nowhere.StopNode", "local.Nothing", "local.StopNode { nope: 1 }"} {
		if msg, err := ParseMessage(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, msg)
		}
	}
}

func TestContract(t *testing.T) {
	contract.OneActor(t, func(_ *testing.T, kinds map[actors.Kind]actors.Spec, play func(contract.World)) {
		play(&oneActor{kinds: kinds})
	})
}

type oneActor struct {
	kinds   map[actors.Kind]actors.Spec
	runtime *Runtime
}

func (w *oneActor) Spawn(name string, kind actors.Kind) actors.PID {
	pid := actors.PID{Name: name, Address: "10.0.0.1:5050"}
	w.runtime = New(pid, w.kinds[kind].New(nil))
	w.runtime.Start()
	return pid
}

func (w *oneActor) Send(_ actors.PID, msg actors.Message) { w.runtime.Receive(actors.PID{}, msg) }

func (w *oneActor) Pass(d time.Duration) { w.runtime.Advance(d) }
