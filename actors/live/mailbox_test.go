package live

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// hearing forwards received messages.
type hearing chan actors.Message

func (h hearing) Receive(_ actors.Context, msg actors.Message) { h <- msg }

// In protoactor, a name can be found shortly before its mailbox has handlers. Agents that are looking for the master
// may send messages in this moment.
func TestMessagesWaitForHandlers(t *testing.T) {
	n := NewNode(Config{Address: "127.0.0.1:0"})
	defer n.Stop(t.Context())
	heard := make(hearing, 2)
	n.Register("master", actors.Spec{New: func(actors.Message) actors.Actor { return heard }})
	s, err := n.newShell("master", "master", nil)
	if err != nil {
		t.Fatal(err)
	}
	early := wrapperspb.String("early")
	s.mailbox.PostUserMessage(&envelope{msg: early})
	if _, err := n.spawn(s); err != nil {
		t.Fatal(err)
	}
	defer n.stop(t.Context(), s)
	if first, ok := (<-heard).(*local.Started); !ok {
		t.Errorf("the first message is %v", first)
	}
	if second := <-heard; second != early {
		t.Errorf("the second message is %v", second)
	}
}

// parent spawns a child for each message.
type parent struct{ spawned chan struct{} }

func (p parent) Receive(ctx actors.Context, _ actors.Message) {
	ctx.Spawn("child", "child", nil)
	p.spawned <- struct{}{}
}

// witness is called with a notification, and blocks its sender.
type witness func()

func (w witness) SendUserMessage(*actor.PID, any) { w() }
func (witness) SendSystemMessage(*actor.PID, any) {}
func (witness) Stop(*actor.PID)                   {}

// A parent can reuse the name of a child as soon as anybody has been notified of its end. The new child also belongs to
// the parent.
func TestChildWithReusedNameStopsWithParent(t *testing.T) {
	n := NewNode(Config{Address: "127.0.0.1:0"})
	defer n.Stop(t.Context())
	spawned := make(chan struct{})
	n.Register("child", actors.Spec{New: func(actors.Message) actors.Actor { return sleeper{} }})
	n.Register("parent", actors.Spec{New: func(actors.Message) actors.Actor { return parent{spawned} }})
	pid, err := n.Spawn("parent", "parent", nil)
	if err != nil {
		t.Fatal(err)
	}
	<-spawned
	watcher, _ := n.system.ProcessRegistry.Add(witness(func() {
		n.Messenger().Send(pid, wrapperspb.String("another one"))
		<-spawned
	}), "witness")
	n.find("child").mailbox.PostSystemMessage(&actor.Watch{Watcher: watcher})
	for _, ends := range []actors.PID{n.PID("child"), pid} {
		if err := n.StopActor(t.Context(), ends); err != nil {
			t.Fatal(err)
		}
	}
	if n.find("child") != nil {
		t.Error("the child still runs after its parent stopped")
	}
}

// A message may reach an adapter that is already closed but still registered. It must be dropped instead of being sent
// to itself forever.
func TestMessageToClosingAdapter(t *testing.T) {
	n := NewNode(Config{Address: "127.0.0.1:0"})
	defer n.Stop(t.Context())
	messenger, err := n.Open("stream", silent{})
	if err != nil {
		t.Fatal(err)
	}
	a := messenger.(*adapter)
	a.closed = true // as during close
	n.Messenger().Send(messenger.Self(), wrapperspb.String("too late"))
	if lost := n.Counters()[deadLetters]; lost != 1 {
		t.Errorf("%d messages are lost", lost)
	}
	a.closed = false
}
