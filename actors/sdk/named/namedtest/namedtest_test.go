package namedtest

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

var (
	seeds     = flag.Uint64("seeds", 6, "number of seeds for TestFaults")
	firstSeed = flag.Uint64("first_seed", 1, "first seed for TestFaults")
)

// digest depends on all its numbers and their order. A name makes it ask that actor for its digest, which it then adds.
func digest(c *named.Context, state *wrapperspb.UInt64Value, msg actors.Message) {
	switch msg := msg.(type) {
	case *wrapperspb.UInt64Value:
		state.Value = state.Value*1_000_003 + msg.Value
	case *wrapperspb.StringValue:
		c.Ask(named.Address{Kind: "digest", Name: msg.Value}, &emptypb.Empty{})
	}
	c.Reply(state)
}

var (
	app = named.App{
		Name: "digests", Idle: 2 * time.Second, Kinds: map[string]named.Kind{"digest": named.Durable(digest), "cache": named.InMemory(digest)},
	}
	options = Options{Request: func(dice *actors.Dice) (named.Address, actors.Message) {
		to := named.Address{Kind: "digest", Name: fmt.Sprint(dice.Intn(6))}
		switch dice.Intn(10) {
		case 0:
			return named.Address{Kind: "cache", Name: to.Name}, wrapperspb.String(to.Name)
		case 1:
			return to, wrapperspb.String(fmt.Sprint(dice.Intn(6)))
		case 2, 3, 4, 5:
			return to, &emptypb.Empty{}
		}
		return to, wrapperspb.UInt64(dice.Uint64())
	}}
)

func TestFaults(t *testing.T) {
	hosttest.Long(t)
	Check(t, app, Options{Request: options.Request, Seeds: *seeds, FirstSeed: *firstSeed})
}

func create(t *testing.T, app named.App, clusterOptions cluster.Options) *world {
	t.Helper()
	w, err := newWorld(app, options, clusterOptions)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func withoutFaults(seed uint64, agents int) cluster.Options {
	return cluster.Options{Seed: seed, Masters: 3, Agents: agents, Storm: 90 * time.Second}
}

func forBothStores(t *testing.T, test func(t *testing.T, seed uint64)) {
	t.Run("database", func(t *testing.T) { test(t, 1) })
	t.Run("scheduler", func(t *testing.T) { test(t, 2) })
}

func TestHandoversFailNoRequest(t *testing.T) {
	hosttest.Long(t)
	for name, test := range map[string]struct {
		agents, workersAfter, kept int
		change                     func(w *world)
	}{
		"drain":              {3, 2, 2, func(w *world) { w.Drain("agent-0", time.Hour) }},
		"new image":          {3, 3, 0, func(w *world) { update(w, nil) }},
		"new image on one":   {1, 1, 0, func(w *world) { update(w, nil) }},
		"more workers":       {5, 5, 3, func(w *world) { w.deployment.Workers = 5; w.scheduler.Restart() }},
		"fewer workers":      {3, 1, 1, func(w *world) { w.deployment.Workers = 1; w.scheduler.Restart() }},
		"scheduler restarts": {3, 3, 3, func(w *world) { w.scheduler.Crash(); w.World.After(20*time.Second, w.scheduler.Restart) }},
	} {
		t.Run(name, func(t *testing.T) {
			forBothStores(t, func(t *testing.T, seed uint64) {
				w := create(t, app, withoutFaults(seed, test.agents))
				var before []*simulation.Node
				w.World.After(30*time.Second, func() { before = w.workers(); test.change(w) })
				if err := w.run(t.Context()); err != nil {
					t.Fatal(err)
				}
				kept := slices.DeleteFunc(before, func(n *simulation.Node) bool { return !n.Running() })
				if len(w.workers()) != test.workersAfter || len(kept) != test.kept {
					t.Errorf("%d workers, %d of them from before; expected %d and %d", len(w.workers()), len(kept), test.workersAfter, test.kept)
				}
				total := int64(0)
				for _, worker := range w.workers() {
					total += worker.Counters()["named/shards"]
				}
				if total != shardCount {
					t.Errorf("the workers have %d shards, expected %d", total, shardCount)
				}
			})
		})
	}
}

// The workers of the second build never reach the store, and occupy the room that those of the third build need.
func TestBrokenBuildReplacesNoWorker(t *testing.T) {
	w := create(t, app, withoutFaults(1, 2))
	deploy := func(connection func() actors.Actor) {
		w.build()
		w.deployment.Task.Resources, w.connection = framework.MustParse("cpus:10;mem:64").Protos(), connection
		w.scheduler.Restart()
	}
	var first, second []*simulation.Node
	working := w.connection
	w.World.After(10*time.Second, func() {
		first = w.workers()
		deploy(func() actors.Actor { return deaf{} })
	})
	w.World.After(40*time.Second, func() {
		if second = w.workers(); len(second) != 4 || !slices.Equal(first, second[:2]) {
			t.Errorf("%d workers; expected the two former ones and two new ones", len(second))
		}
		deploy(working)
	})
	if err := w.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(w.workers()) != 2 || slices.ContainsFunc(second, (*simulation.Node).Running) {
		t.Errorf("%d workers; expected only two of the third build", len(w.workers()))
	}
}

type deaf struct{}

func (deaf) Receive(actors.Context, actors.Message) {}

// Every request succeeds that begins 15 seconds after the loss, and is confirmed before the run ends 20 seconds after it.
func TestLostWorker(t *testing.T) {
	forBothStores(t, func(t *testing.T, seed uint64) {
		const loss = 20 * time.Second
		w := create(t, app, cluster.Options{Seed: seed, Masters: 1, Agents: 3, Storm: loss + 20*time.Second})
		w.reliableFrom = loss + 15*time.Second
		w.World.After(loss, func() {
			if w.workers()[0].Counters()["named/shards"] == 0 {
				t.Error("the worker has no shards")
			}
			w.workers()[0].PowerOff()
			if w.deployment.Store != nil { // The database is enough.
				w.scheduler.Crash()
				w.Leader().Crash()
			}
		})
		start := w.World.Now()
		if err := w.run(t.Context()); err != nil {
			t.Fatal(err)
		}
		responded := map[string]bool{}
		for op := range w.history.operations.Values() {
			if op.response != nil && op.request.Kind == "digest" && time.Unix(0, op.request.Time).Sub(start) > w.reliableFrom {
				responded[op.request.Name] = true
			}
		}
		if len(responded) != 6 {
			t.Errorf("only %v have responded", responded)
		}
	})
}

func TestReplayNeedsNoDeployment(t *testing.T) {
	hosttest.Long(t)
	forBothStores(t, func(t *testing.T, seed uint64) {
		var recording bytes.Buffer
		writer, err := trace.NewWriter(&recording, trace.Options{})
		if err != nil {
			t.Fatal(err)
		}
		recorders := []actors.Recorder{writer}
		w := create(t, app, cluster.Options{Seed: seed, Masters: 1, Agents: 2, Storm: 30 * time.Second, Recorders: recorders})
		w.World.After(15*time.Second, func() { update(w, nil) })
		path := filepath.Join(t.TempDir(), "run.trace")
		if err := errors.Join(w.run(t.Context()), writer.Close(), os.WriteFile(path, recording.Bytes(), 0o600)); err != nil {
			t.Fatal(err)
		}
		program := w.app.Program(named.Deployment{})
		program.Adapters = nil // The recording of a real process doesn't contain their turns.
		replaytest.CheckProgram(t, path, program)
	})
}

func TestFindsFaultyActors(t *testing.T) {
	var shared uint64
	for want, receive := range map[string]func(*named.Context, *emptypb.Empty, actors.Message){
		"not linearizable": func(c *named.Context, _ *emptypb.Empty, _ actors.Message) {
			shared++
			c.Reply(wrapperspb.UInt64(shared))
		},
		"actor panicked": func(*named.Context, *emptypb.Empty, actors.Message) { panic("wrong") },
	} {
		faulty := named.App{Name: "faulty", Kinds: map[string]named.Kind{"digest": named.Durable(receive), "cache": named.InMemory(receive)}}
		err := create(t, faulty, cluster.Options{Seed: 1, Masters: 1, Agents: 1, Storm: 15 * time.Second}).run(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, expected %q", err, want)
		}
	}
}
