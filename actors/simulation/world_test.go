package simulation_test

import (
	"fmt"
	"hash/fnv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

// text returns a message with a word, for use in these tests.
func text(s string) actors.Message { return wrapperspb.String(s) }

// word returns the word in a message created by text; otherwise "".
func word(msg actors.Message) string {
	value, _ := msg.(*wrapperspb.StringValue)
	return value.GetValue()
}

// acting is an actor that calls a function.
type acting func(ctx actors.Context, msg actors.Message)

func (f acting) Receive(ctx actors.Context, msg actors.Message) { f(ctx, msg) }

func spec(f acting) actors.Spec {
	return actors.Spec{New: func(actors.Message) actors.Actor { return f }}
}

func kind(name actors.Kind, f acting) map[actors.Kind]actors.Spec {
	return map[actors.Kind]actors.Spec{name: spec(f)}
}

// run continues the simulation, and fails the test in case of an error.
func run(t *testing.T, w *simulation.World, d time.Duration) {
	t.Helper()
	if err := w.RunFor(d); err != nil {
		t.Fatal(err)
	}
}

// Two actors on two nodes: the simplest use of the package.
func TestPingPong(t *testing.T) {
	w := simulation.New(simulation.Options{Seed: 1})
	pongs := 0
	server := w.AddNode("10.0.0.1:5050", kind("server", func(ctx actors.Context, msg actors.Message) {
		if word(msg) == "ping" {
			ctx.Reply(text("pong"))
		}
	}))
	server.Boot(func(n *simulation.Node) { n.Spawn("server", "server", nil) })
	client := w.AddNode("10.0.0.2:5051", kind("client", func(ctx actors.Context, msg actors.Message) {
		if word(msg) == "pong" {
			pongs++
		} else {
			ctx.Send(actors.PID{Name: "server", Address: "10.0.0.1:5050"}, text("ping"))
			ctx.After(time.Second, text("again"))
		}
	}))
	client.Boot(func(n *simulation.Node) { n.Spawn("client", "client", nil) })
	run(t, w, time.Minute)
	if pongs != 60 {
		t.Errorf("%d pongs in a minute, want 60", pongs)
	}
	server.Crash()
	run(t, w, time.Minute)
	if pongs > 61 {
		t.Errorf("%d pongs: a stopped server responds", pongs)
	}
	server.Restart()
	run(t, w, time.Minute)
	if pongs < 110 {
		t.Errorf("%d pongs: the restarted server can't be reached", pongs)
	}
}

// traceHash is a recorder that calculates a checksum of all events in order.
type traceHash struct{ sum uint64 }

func (h *traceHash) add(parts ...any) {
	sum := fnv.New64a()
	fmt.Fprint(sum, h.sum)
	for _, part := range parts {
		if msg, ok := part.(actors.Message); ok {
			data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(msg)
			part = string(data)
		}
		fmt.Fprintf(sum, "|%v", part)
	}
	h.sum = sum.Sum64()
}

func (h *traceHash) Record(life actors.Life) actors.Tape { return hashTape{h, life.Self} }

type hashTape struct {
	*traceHash
	self actors.PID
}

func (h hashTape) Received(from actors.PID, timer actors.Timer, now time.Time, msg actors.Message) {
	h.add(h.self, from, timer, now, msg)
}
func (h hashTape) Sent(to actors.PID, msg actors.Message) { h.add("sent", to, msg) }
func (h hashTape) TimerSet(t actors.Timer, after time.Duration, msg actors.Message) {
	h.add("timer", t, after, msg)
}
func (h hashTape) TimerCancelled(t actors.Timer) { h.add("cancelled", t) }
func (h hashTape) ChildSpawned(child actors.PID, _ actors.Kind, _ actors.Message) {
	h.add("spawned", child)
}
func (h hashTape) Watched(pid actors.PID)       { h.add("watched", pid) }
func (h hashTape) Unwatched(pid actors.PID)     { h.add("unwatched", pid) }
func (h hashTape) Stopped(pid actors.PID)       { h.add("stopped", pid) }
func (h hashTape) IDDrawn(id string)            { h.add("id", id) }
func (h hashTape) Counted(name string, n int64) { h.add("counted", name, n) }
func (h hashTape) TurnEnded(panicked string)    { h.add("end of turn", panicked) }
func (h hashTape) Ended()                       { h.add("end of life") }

// stormy runs a group of communicating actors with changing network conditions, and returns a checksum of the events.
func stormy(t *testing.T, seed uint64) uint64 {
	hash := &traceHash{}
	w := simulation.New(simulation.Options{
		Seed: seed, Shuffle: true, Encode: true, AllowPanics: true, Recorders: []actors.Recorder{hash},
		Link: simulation.Weather{Latency: time.Millisecond, Jitter: 10 * time.Millisecond, Lose: 0.1, Duplicate: 0.1, Reorder: 0.1},
	})
	address := func(i int) string { return fmt.Sprintf("10.0.0.%d:5050", i) }
	const nodes = 5
	gossip := func(ctx actors.Context, msg actors.Message) {
		switch msg := msg.(type) {
		case *local.Started:
			for i := range nodes {
				ctx.Watch(actors.PID{Name: "gossip", Address: address(i)})
			}
			ctx.After(time.Second, text("tick"))
		case *local.NodeDisconnected:
			pid, _ := actors.ParsePID(msg.Pid)
			ctx.Watch(pid)
		case *wrapperspb.StringValue:
			if msg.Value == "tick" {
				ctx.After(time.Second, msg)
			}
			dice := actors.NewDice(ctx.NewID())
			if len(msg.Value) < 20 {
				ctx.Send(actors.PID{Name: "gossip", Address: address(dice.Intn(nodes))}, text(msg.Value+"!"))
			}
			if dice.Intn(100) == 0 {
				panic("enough")
			}
		}
	}
	dice := w.Dice("crashes")
	for i := range nodes {
		n := w.AddNode(address(i), kind("gossip", gossip))
		n.Boot(func(n *simulation.Node) { n.Spawn("gossip", "gossip", nil) })
		for range 3 {
			at := time.Duration(dice.Intn(100)) * time.Second
			w.After(at, []func(){n.Crash, n.PowerOff, n.Freeze}[dice.Intn(3)])
			w.After(at+20*time.Second, n.Restart)
		}
	}
	run(t, w, 3*time.Minute)
	return hash.sum
}

func TestSameSeedSameRun(t *testing.T) {
	first := stormy(t, 7)
	if second := stormy(t, 7); first != second {
		t.Errorf("two runs with the same seed differ: %x and %x", first, second)
	}
	if other := stormy(t, 8); first == other {
		t.Error("two seeds cause the same run")
	}
}

// Two actors that answer each other forever prevent the time from advancing.
func TestEndlessLoopFailsRun(t *testing.T) {
	s := newStage(t)
	pid := s.start(s.here, "echo", echo)
	s.start(s.here, "answerer", func(ctx actors.Context, msg actors.Message) {
		if _, started := msg.(*local.Started); started {
			msg = text("ping")
		}
		ctx.Send(pid, msg)
	})
	if err := s.w.RunFor(time.Second); err == nil || !strings.Contains(err.Error(), "without progress of the clock") {
		t.Errorf("got %v", err)
	}
}

// If each answer from another node caused ten more, the memory would soon be exhausted.
func TestGrowingQueueFailsRun(t *testing.T) {
	hosttest.Long(t)
	s := newStage(t)
	_, far := s.there()
	s.start(s.here, "twice", func(ctx actors.Context, msg actors.Message) {
		if _, started := msg.(*local.Started); started {
			msg = text("ping")
		}
		for range 10 {
			ctx.Send(far, msg)
		}
	})
	if err := s.w.RunFor(time.Minute); err == nil || !strings.Contains(err.Error(), "the number is increasing: ") {
		t.Errorf("got %v", err)
	}
}
