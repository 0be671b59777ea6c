package live_test

import (
	"errors"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/messages/local"
)

func TestMessageForOtherIncarnationIsDeadLetter(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	echo := start(t, n, "echo", func(ctx actors.Context, msg actors.Message) { ctx.Reply(msg) })
	former := echo
	former.Incarnation++
	in.messenger.Watch(former)
	in.messenger.Send(former, text("for the dead"))
	in.messenger.Send(echo, text("for the living"))
	notice := &local.ActorTerminated{Pid: former.Text(), Reason: "no such actor"}
	in.expect(notice, text("for the living"))
	if got := n.Counters()["dead_letters"]; got != 1 {
		t.Errorf("%d dead letters, want 1", got)
	}
}

func TestTimeIsConstantWithinTurn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := newNode(t)
		in := openInbox(t, n, "inbox")
		start(t, n, "a", func(ctx actors.Context, msg actors.Message) {
			before := ctx.Now()
			<-time.After(time.Second) // on the simulated clock
			if ctx.Now() != before {
				t.Error("the clock advanced within a turn")
			}
			ctx.Send(in.messenger.Self(), text("done"))
		})
		in.take()
	})
}

func TestDuplicateNames(t *testing.T) {
	n := newNode(t)
	start(t, n, "a", func(actors.Context, actors.Message) {})
	if _, err := n.Spawn("a", "a", nil); !errors.Is(err, actors.ErrNameTaken) {
		t.Errorf("second actor with the same name: %v", err)
	}
	if _, err := n.Open("a", &inbox{}); !errors.Is(err, actors.ErrNameTaken) {
		t.Errorf("adapter with an actor's name: %v", err)
	}
	if _, err := n.Spawn("b", "unheard of", nil); !errors.Is(err, live.ErrUnknownKind) {
		t.Errorf("unknown kind: %v", err)
	}
	for _, name := range []string{""} {
		if _, err := n.Spawn(name, "a", nil); !errors.Is(err, actors.ErrInvalidPID) {
			t.Errorf("name %q: %v", name, err)
		}
	}
}

func TestUnprocessedMessagesAreCounted(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	gate := make(chan struct{})
	pid := start(t, n, "a", func(ctx actors.Context, msg actors.Message) {
		if word(msg) == "stop" {
			<-gate
			ctx.Stop(ctx.Self())
		}
	})
	in.messenger.Watch(pid)
	in.messenger.Send(pid, text("stop"))
	in.messenger.Send(pid, text("too late"))
	in.messenger.Send(pid, text("too late"))
	close(gate)
	in.expect(ended(pid))
	in.messenger.Send(pid, text("far too late"))
	deadline := time.After(patience)
	for n.Counters()["dead_letters"] != 3 {
		select {
		case <-deadline:
			t.Fatalf("%d dead letters, want 3", n.Counters()["dead_letters"])
		case <-time.After(time.Millisecond): // the mailbox is emptied after the notification, at an unknown time
		}
	}
}

func TestCountersAddUp(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	pid := start(t, n, "a", func(ctx actors.Context, msg actors.Message) {
		ctx.Count("messages", 2)
		ctx.Reply(msg)
	})
	in.messenger.Send(pid, text("once"))
	in.take()
	if got := n.Counters()["messages"]; got != 4 { // Started and "once"
		t.Errorf("counted %d, want 4", got)
	}
}

// When StopActor returns, the actor and its children have ended, and the name can be reused.
func TestReuseNameOfStoppedActor(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	n.Register("child", spec(func(ctx actors.Context, _ actors.Message) {}))
	n.Register("parent", spec(func(ctx actors.Context, msg actors.Message) {
		if _, ok := msg.(*local.Started); ok {
			ctx.Spawn("child", "child", nil)
			ctx.Send(in.messenger.Self(), text("started"))
		}
	}))
	for range 2 {
		pid, err := n.Spawn("parent", "parent", nil)
		if err != nil {
			t.Fatal(err)
		}
		in.expect(text("started"))
		for range 2 { // the second call has no effect
			if err := n.StopActor(t.Context(), pid); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// A sender that has cached an actor's mailbox must not use it after another actor has taken the name.
func TestMessagesReachNextActorWithSameName(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	n.Register("echo", spec(func(ctx actors.Context, msg actors.Message) {
		if word(msg) != "" {
			ctx.Send(in.messenger.Self(), msg)
		}
	}))
	echo := n.PID("echo")
	sender := start(t, n, "sender", func(ctx actors.Context, msg actors.Message) {
		if word(msg) != "" {
			ctx.Send(echo, msg)
		}
	})
	for range 3 {
		if _, err := n.Spawn("echo", "echo", nil); err != nil {
			t.Fatal(err)
		}
		for _, said := range []string{"one", "two", "three", "four", "five"} {
			n.Messenger().Send(sender, text(said))
			in.expect(text(said))
		}
		if err := n.StopActor(t.Context(), echo); err != nil {
			t.Fatal(err)
		}
	}
}

// An agent starts an actor for each task, and keeps its address in a cache.
func TestEndedActorKeepsNoConfiguration(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	n.Register("a", spec(func(ctx actors.Context, msg actors.Message) {
		if word(msg) == "stop" {
			ctx.Stop(ctx.Self())
		}
	}))
	config := &local.ActorTerminated{Reason: "any message"}
	kept := weak.Make(config)
	pid, err := n.Spawn("a", "a", config)
	if err != nil {
		t.Fatal(err)
	}
	in.messenger.Watch(pid)
	in.messenger.Send(pid, text("stop"))
	in.take()
	if runtime.GC(); kept.Value() != nil {
		t.Error("the configuration is still in memory")
	}
	runtime.KeepAlive(in)
}
