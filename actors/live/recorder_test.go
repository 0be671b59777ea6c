package live_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/messages/local"
)

// lines records the actor with that name as text, with one line per call, in all its lives.
type lines struct {
	name  string
	mu    sync.Mutex
	lines []string
}

func (l *lines) Record(life actors.Life) actors.Tape {
	if life.Self.Name != l.name {
		return nil
	}
	l.add("life %d of a %s", life.Restarts, life.Kind)
	return l
}

func (l *lines) add(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

func (l *lines) Received(from actors.PID, timer actors.Timer, _ time.Time, msg actors.Message) {
	if timer != 0 {
		l.add("timer %d is due", timer)
		return
	}
	l.add("received %s from %s", msg.ProtoReflect().Descriptor().Name(), from.Name)
}

func (l *lines) Sent(to actors.PID, msg actors.Message) { l.add("sent %s to %s", word(msg), to.Name) }
func (l *lines) TimerSet(timer actors.Timer, after time.Duration, _ actors.Message) {
	l.add("timer %d set to %v", timer, after)
}
func (l *lines) TimerCancelled(timer actors.Timer) { l.add("timer %d canceled", timer) }
func (l *lines) ChildSpawned(child actors.PID, _ actors.Kind, _ actors.Message) {
	l.add("child %s spawned", child.Name)
}
func (l *lines) Watched(pid actors.PID)       { l.add("watched %s", pid.Name) }
func (l *lines) Unwatched(pid actors.PID)     { l.add("unwatched %s", pid.Name) }
func (l *lines) Stopped(pid actors.PID)       { l.add("stopped %s", pid.Name) }
func (l *lines) IDDrawn(id string)            { l.add("drew an id of %d", len(id)) }
func (l *lines) Counted(name string, n int64) { l.add("counted %s %+d", name, n) }
func (l *lines) Ended()                       { l.add("ended") }
func (l *lines) TurnEnded(panicked string) {
	if panicked != "" {
		l.add("panicked: %s", panicked)
	}
}

func TestRecorderOrder(t *testing.T) {
	record := &lines{name: "a"}
	recordsEverything(t, record, record)
}

// A listener receives the same data later, on another goroutine.
func TestListenerReceivesRecordedEvents(t *testing.T) {
	heard := &lines{name: "a"}
	listener := trace.NewListener(heard, func(life actors.Life) bool { return life.Self.Name == "a" }, zerolog.Nop())
	recordsEverything(t, listener, heard)
}

func recordsEverything(t *testing.T, recorder actors.Recorder, record *lines) {
	n := newNode(t, func(c *live.Config) { c.Recorder = recorder })
	in := openInbox(t, n, "inbox")
	n.Register("child", spec(func(actors.Context, actors.Message) {}))
	pid := start(t, n, "a", func(ctx actors.Context, msg actors.Message) {
		if _, ok := msg.(*local.Started); ok {
			child := ctx.Spawn("child", "child", nil)
			ctx.Watch(child)
			ctx.Unwatch(child)
			ctx.Stop(child)
			ctx.NewID()
			ctx.Cancel(ctx.After(time.Hour, text("never")))
			ctx.Count("lives", 1)
			ctx.After(0, text("now"))
			return
		}
		ctx.Send(in.messenger.Self(), msg)
		if word(msg) == "panic" {
			panic("requested panic")
		}
	})
	in.expect(text("now"))
	in.messenger.Send(pid, text("panic"))
	in.expect(text("panic"), text("now"))
	in.messenger.Send(pid, text("hello"))
	in.expect(text("hello"))
	n.Stop(t.Context())
	if listener, ok := recorder.(*trace.Listener); ok {
		listener.Close()
	}
	life := []string{
		"received Started from ",
		"child child spawned", "watched child", "unwatched child", "stopped child", "drew an id of 36",
		"timer 1 set to 1h0m0s", "timer 1 canceled", "counted lives +1", "timer 2 set to 0s",
		"timer 2 is due", "sent now to inbox",
	}
	want := slices.Concat(
		[]string{"life 0 of a a"}, life,
		[]string{"received StringValue from inbox", "sent panic to inbox", "panicked: requested panic", "ended"},
		[]string{"life 1 of a a"}, life,
		[]string{"received StringValue from inbox", "sent hello to inbox", "ended"})
	record.mu.Lock()
	defer record.mu.Unlock()
	if !slices.Equal(record.lines, want) {
		t.Errorf("recorded\n%q, want\n%q", record.lines, want)
	}
}

// Time differences must be the same in a replay, so they can't come from a clock that isn't recorded.
func TestRecordedTimeEqualsNow(t *testing.T) {
	n := newNode(t)
	seen := make(chan time.Time, 1)
	start(t, n, "a", func(ctx actors.Context, _ actors.Message) { seen <- ctx.Now() })
	if now := <-seen; now != time.Unix(0, now.UnixNano()).UTC() {
		t.Errorf("the actor saw %v, the replay %v", now, time.Unix(0, now.UnixNano()).UTC())
	}
}

// keeper is a tape that keeps the sent messages, like a recorder that encodes them later.
type keeper struct {
	*lines
	sent chan actors.Message
}

func (k keeper) Record(actors.Life) actors.Tape        { return k }
func (k keeper) Sent(_ actors.PID, msg actors.Message) { k.sent <- msg }

func TestCallerOfAskCannotChangeRecording(t *testing.T) {
	tape := keeper{&lines{}, make(chan actors.Message, 1)}
	n := newNode(t, func(c *live.Config) { c.Recorder = tape })
	pid := start(t, n, "a", func(ctx actors.Context, _ actors.Message) { ctx.Reply(text("all jobs")) })
	answer, err := n.Messenger().Ask(t.Context(), pid, text("list"))
	if err != nil {
		t.Fatal(err)
	}
	proto.Reset(answer)
	if recorded := word(<-tape.sent); recorded != "all jobs" {
		t.Errorf("recorded %q", recorded)
	}
}
