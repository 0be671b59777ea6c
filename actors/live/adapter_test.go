package live_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/messages/local"
)

type adapting func(messenger actors.Messenger, from actors.PID, msg actors.Message)

func (f adapting) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	f(messenger, from, msg)
}

func open(t *testing.T, n *live.Node, name string, f adapting) actors.Messenger {
	t.Helper()
	messenger, err := n.Open(name, f)
	if err != nil {
		t.Fatal(err)
	}
	return messenger
}

func TestBlockedAdapterDoesntDelayActors(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	gate := make(chan struct{})
	disk := open(t, n, "disk", func(messenger actors.Messenger, from actors.PID, msg actors.Message) {
		<-gate
		messenger.Send(from, msg)
	})
	in.messenger.Send(disk.Self(), text("one"))
	in.messenger.Send(disk.Self(), text("two"))
	echo := start(t, n, "echo", func(ctx actors.Context, msg actors.Message) { ctx.Reply(msg) })
	in.messenger.Send(echo, text("meanwhile"))
	in.expect(text("meanwhile"))
	close(gate)
	in.expect(text("one"), text("two"))
}

func TestAskReturnsFirstReply(t *testing.T) {
	n := newNode(t)
	pid := start(t, n, "echo", func(ctx actors.Context, msg actors.Message) {
		ctx.Reply(msg)
		ctx.Reply(text("a second answer"))
	})
	answer, err := n.Messenger().Ask(t.Context(), pid, text("hello"))
	if err != nil || word(answer) != "hello" {
		t.Errorf("got %v, %v", answer, err)
	}
}

func TestAskMissingActor(t *testing.T) {
	n := newNode(t)
	_, err := n.Messenger().Ask(t.Context(), n.PID("nobody"), text("hello"))
	if !errors.Is(err, actors.ErrNoSuchActor) {
		t.Errorf("got %v", err)
	}
}

func TestAskStoppingActor(t *testing.T) {
	n := newNode(t)
	pid := start(t, n, "a", stopsItself)
	_, err := n.Messenger().Ask(t.Context(), pid, text("stop"))
	if !errors.Is(err, actors.ErrNoSuchActor) {
		t.Errorf("got %v", err)
	}
}

func TestAskIsCanceledByContext(t *testing.T) {
	n := newNode(t)
	asked := make(chan struct{}, 1)
	pid := start(t, n, "mute", func(_ actors.Context, msg actors.Message) {
		if word(msg) != "" {
			asked <- struct{}{}
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-asked
		cancel()
	}()
	if _, err := n.Messenger().Ask(ctx, pid, text("hello")); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestCloseAdapter(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	busy, gate := make(chan struct{}), make(chan struct{})
	received := 0
	stream := open(t, n, "stream-1", func(actors.Messenger, actors.PID, actors.Message) {
		received++
		close(busy)
		<-gate
	})
	in.messenger.Watch(stream.Self())
	for range 3 {
		in.messenger.Send(stream.Self(), text("event"))
	}
	<-busy
	stream.Close()
	in.expect(ended(stream.Self()))
	close(gate)
	stream.Close() // the second call has no effect
	stop(t, n)
	if received != 1 {
		t.Errorf("received %d messages, want 1, sent before the close", received)
	}
	if got := n.Counters()["dead_letters"]; got != 2 {
		t.Errorf("%d dead letters, want 2", got)
	}
}

// An actor that has sent messages to a stream must reach the new stream when the name is reused.
func TestReuseNameOfClosedAdapter(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	first := openInbox(t, n, "stream")
	in.messenger.Send(first.messenger.Self(), text("first"))
	first.expect(text("first"))
	first.messenger.Close()
	second := openInbox(t, n, "stream")
	in.messenger.Send(second.messenger.Self(), text("second"))
	second.expect(text("second"))
}

func TestPanickingAdapter(t *testing.T) {
	var log strings.Builder
	n := newNode(t, func(c *live.Config) { c.Log = zerolog.New(&log).Level(zerolog.ErrorLevel) })
	in := openInbox(t, n, "inbox")
	messenger := open(t, n, "disk", func(actors.Messenger, actors.PID, actors.Message) { panic("disk on fire") })
	in.messenger.Watch(messenger.Self())
	in.messenger.Send(messenger.Self(), text("write"))
	in.expectCrash(messenger.Self(), "disk on fire")
	if strings.Count(log.String(), `"message":`) != 1 { // Readers of JSON keep only one value of a key.
		t.Errorf("the log has %s", &log)
	}
}

func TestActorCanStopAnAdapter(t *testing.T) {
	n := newNode(t)
	in := openInbox(t, n, "inbox")
	stream := openInbox(t, n, "stream")
	in.messenger.Watch(stream.messenger.Self())
	start(t, n, "a", func(ctx actors.Context, msg actors.Message) {
		if _, ok := msg.(*local.Started); ok {
			ctx.Stop(stream.messenger.Self())
		}
	})
	in.expect(ended(stream.messenger.Self()))
}

func TestStopEndsGoroutines(t *testing.T) {
	before := runtime.NumGoroutine()
	for range 20 {
		n := newNode(t)
		in := openInbox(t, n, "inbox")
		pid := start(t, n, "a", func(ctx actors.Context, msg actors.Message) {
			ctx.After(time.Hour, text("never"))
			ctx.Reply(msg)
		})
		in.messenger.Send(pid, text("hello"))
		in.take()
		stop(t, n)
	}
	deadline := time.After(patience)
	for runtime.NumGoroutine() > before {
		select {
		case <-deadline:
			t.Fatalf("%d goroutines before, %d after", before, runtime.NumGoroutine())
		default:
			runtime.Gosched()
		}
	}
}
