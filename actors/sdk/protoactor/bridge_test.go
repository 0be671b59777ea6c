package protoactor_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/asynkron/protoactor-go/router"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/sdk/protoactor"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/messages/local"
)

const timeout = time.Minute

func word(text string) *wrapperspb.StringValue { return wrapperspb.String(text) }

func newSystem() *actor.ActorSystem {
	return actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
}

// parent is Troupe's actor. It spawns the plain one, answers "ping", and reports everything else to the test.
type parent struct{ child actors.PID }

func (p *parent) Receive(ctx actors.Context, msg actors.Message) {
	test := ctx.Self()
	test.Name = "test"
	switch msg := msg.(type) {
	case *local.Started:
		p.child = ctx.Spawn("plain", "plain", nil)
		ctx.Watch(p.child)
		ctx.Send(test, word("spawned"))
	case *local.ActorTerminated:
		ctx.Send(test, word(strings.TrimSpace("terminated "+msg.Reason)))
	case *wrapperspb.StringValue:
		switch {
		case msg.Value == "ping":
			ctx.Reply(word("pong"))
		case msg.Value == "watch me":
			ctx.Watch(ctx.Sender())
			ctx.Reply(word("watching"))
		case ctx.Sender() == test:
			ctx.Send(p.child, msg)
		default:
			ctx.Send(test, msg)
		}
	}
}

type inbox chan string

func (i inbox) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	i <- msg.(*wrapperspb.StringValue).Value
}

type fixture struct {
	*testing.T
	node      *live.Node
	messenger actors.Messenger
	inbox     inbox
}

// start runs the plain actor below a parent. At the end of the test, the recording must replay without that actor.
func start(t *testing.T, adapter sdk.Adapter) *fixture {
	dir := t.TempDir()
	recorder, err := trace.NewRecorder(trace.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{T: t, node: live.NewNode(live.Config{Address: "127.0.0.1:0", Recorder: recorder}), inbox: make(inbox, 1000)}
	spec := actors.Spec{New: func(actors.Message) actors.Actor { return &parent{} }}
	program := sdk.Program{Actors: map[actors.Kind]actors.Spec{"parent": spec}, Adapters: map[actors.Kind]sdk.Adapter{"plain": adapter}}
	t.Cleanup(func() {
		f.check(errors.Join(f.node.Stop(context.Background()), recorder.Close()))
		replaytest.CheckProgram(t, dir, program)
	})
	f.messenger, err = f.node.Open("test", f.inbox)
	f.check(err)
	spec.Children = program.Kinds()
	_, err = f.node.SpawnAs("parent", "parent", spec, nil)
	f.check(err)
	f.expect("spawned")
	return f
}

func startProps(t *testing.T, policy actors.Policy, props *actor.Props) *fixture {
	return start(t, sdk.Adapter{New: protoactor.NewBridge(newSystem()).Adapter(props), OnPanic: policy})
}

func (f *fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) say(name string, words ...string) {
	for _, text := range words {
		f.messenger.Send(f.node.PID(name), word(text))
	}
}

func (f *fixture) expect(want ...string) {
	f.Helper()
	for _, text := range want {
		select {
		case got := <-f.inbox:
			if got != text {
				f.Fatalf("got %q, want %q", got, text)
			}
		case <-time.After(timeout):
			f.Fatalf("got nothing, want %q", text)
		}
	}
}

// onWord returns the props of an actor that handles only words.
func onWord(handle func(ctx actor.Context, text string)) *actor.Props {
	return actor.PropsFromFunc(func(ctx actor.Context) {
		if msg, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			handle(ctx, msg.Value)
		}
	})
}

// counter numbers its responses.
var counter = actor.PropsFromProducer(func() actor.Actor {
	count := 0
	return actor.ReceiveFunc(func(ctx actor.Context) {
		msg, ok := ctx.Message().(*wrapperspb.StringValue)
		if !ok {
			return
		}
		if msg.Value == "panic" {
			panic("on request")
		}
		count++
		msg.Value = fmt.Sprint(msg.Value, " ", count) // A plain actor may modify its messages.
		ctx.Respond(msg)
	})
})

func TestRequestsFromTroupe(t *testing.T) {
	f := startProps(t, actors.Restart, counter)
	f.say("parent", "a", "b")
	f.expect("a 1", "b 2")
	answer, err := f.messenger.Ask(t.Context(), f.node.PID("plain"), word("c"))
	if err != nil || answer.(*wrapperspb.StringValue).Value != "c 3" {
		t.Errorf("got %v, %v", answer, err)
	}
}

func TestRequestsToTroupe(t *testing.T) {
	f := startProps(t, actors.Restart, onWord(func(ctx actor.Context, text string) {
		switch text {
		case "future":
			answer, _ := ctx.RequestFuture(ctx.Sender(), word("ping"), timeout).Result()
			ctx.Send(ctx.Parent(), answer)
		case "request":
			ctx.Request(ctx.Parent(), word("ping"))
		case "child":
			child := ctx.Spawn(onWord(func(ctx actor.Context, _ string) { ctx.Stop(ctx.Self()) }))
			ctx.RequestWithCustomSender(ctx.Sender(), word("watch me"), child)
		case "no protobuf":
			ctx.Respond(word(ctx.RequestFuture(ctx.Sender(), 42, timeout).Wait().Error()))
		case "pong":
			ctx.Respond(word("got pong"))
		}
	}))
	for _, step := range [][2]string{
		{"future", "pong"}, {"request", "got pong"}, {"child", "terminated"}, {"no protobuf", actor.ErrDeadLetter.Error()},
	} {
		f.say("parent", step[0])
		f.expect(step[1])
	}
}

func TestWatchOfTroupesActor(t *testing.T) {
	f := startProps(t, actors.Restart, actor.PropsFromFunc(func(ctx actor.Context) {
		switch msg := ctx.Message().(type) {
		case *wrapperspb.StringValue:
			ctx.Watch(ctx.Sender())
			ctx.Send(ctx.Parent(), word("watching"))
		case *actor.Terminated:
			ctx.Send(ctx.Parent(), word("end of "+actors.NameOf(msg.Who.Id)))
		}
	}))
	other, err := f.node.Open("ann@example.com", inbox(nil))
	f.check(err)
	other.Send(f.node.PID("plain"), word("hello"))
	f.expect("watching")
	other.Close()
	f.expect("end of ann@example.com")
}

func TestRestartKeepsMailbox(t *testing.T) {
	f := startProps(t, actors.Restart, counter)
	f.say("parent", "a", "panic", "b")
	f.expect("a 1", "b 1")
	for _, status := range f.node.Actors() {
		if status.PID.Name == "plain" && status.Restarts != 1 {
			t.Errorf("%d restarts", status.Restarts)
		}
	}
}

func TestPolicyStops(t *testing.T) {
	f := startProps(t, actors.StopActor, counter)
	f.say("parent", "panic")
	f.expect("terminated on request")
}

func TestProducerPanics(t *testing.T) {
	f := startProps(t, actors.StopActor, actor.PropsFromProducer(func() actor.Actor { panic("no database") }))
	f.expect("terminated spawn plain in its actor system: no database")
}

func TestActorStopsItself(t *testing.T) {
	f := startProps(t, actors.Restart, onWord(func(ctx actor.Context, _ string) { ctx.Stop(ctx.Self()) }))
	f.say("parent", "stop")
	f.expect("terminated")
}

func TestPoisonPillDrainsPlainMailbox(t *testing.T) {
	f := startProps(t, actors.Restart, counter)
	for range 100 {
		f.say("plain", "a")
	}
	f.messenger.Send(f.node.PID("plain"), &local.PoisonPill{})
	for i := range 100 {
		f.expect(fmt.Sprint("a ", i+1))
	}
	f.expect("terminated")
}

func TestPoolStopsWithItsParent(t *testing.T) {
	var stopped atomic.Int32
	f := startProps(t, actors.Restart, router.NewRoundRobinPool(3, actor.WithFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *wrapperspb.StringValue:
			ctx.Respond(word("done"))
		case *actor.Stopped:
			stopped.Add(1)
		}
	})))
	f.say("parent", "a", "b", "c", "d")
	f.expect("done", "done", "done", "done")
	f.check(f.node.StopActor(t.Context(), f.node.PID("parent")))
	if stopped.Load() != 3 {
		t.Errorf("%d of 3 routees have stopped", stopped.Load())
	}
}

// The router's members are Troupe's actors, and the parent's reply returns to the sender of the routed message.
func TestGroupOfTroupesActors(t *testing.T) {
	parent := actors.PID{Name: "parent", Address: "127.0.0.1:0"}
	f := start(t, sdk.Adapter{New: protoactor.NewBridge(newSystem()).AdapterOf(func(link *protoactor.Link, _ actors.Message) *actor.Props {
		return router.NewRoundRobinGroup(link.PID(parent))
	})})
	f.say("plain", "ping")
	f.expect("pong")
}

// A client that knows nothing of Troupe asks the plain actor, which forwards the request to its parent. The client is a second process,
// because each start of remote replaces the global logger of gRPC.
func TestExistingRemoteClient(t *testing.T) {
	const serverVariable = "TEST_REMOTE_SERVER"
	if address := os.Getenv(serverVariable); address != "" {
		askAsClient(t, address)
		return
	}
	system := newSystem()
	bridge := protoactor.NewBridge(system)
	endpoint := remote.NewRemote(system, remote.Configure("127.0.0.1", 0))
	endpoint.Start()
	t.Cleanup(func() { endpoint.Shutdown(false) })
	f := start(t, sdk.Adapter{New: bridge.Adapter(onWord(func(ctx actor.Context, _ string) { ctx.Forward(ctx.Parent()) }))})
	f.say("plain", "ping") // The response shows that the actor runs.
	f.expect("pong")

	client := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	client.Env = append(os.Environ(), serverVariable+"="+system.Address())
	if output, err := client.CombinedOutput(); err != nil {
		t.Errorf("client: %v: %s", err, output)
	}
}

func askAsClient(t *testing.T, address string) {
	system := newSystem()
	remote.NewRemote(system, remote.Configure("127.0.0.1", 0)).Start()
	answer, err := system.Root.RequestFuture(actor.NewPID(address, "plain"), word("ping"), timeout).Result()
	if err != nil || answer.(*wrapperspb.StringValue).Value != "pong" {
		t.Errorf("got %v, %v", answer, err)
	}
}
