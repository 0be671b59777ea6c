package checks_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/checks"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// bug is an error that the test adds to a production actor by modifying its received messages or its effects. It exists
// only in this test.
type bug struct {
	name string
	kind actors.Kind // kind of the actor with the bug
	// plant returns the modification for one life of the actor.
	plant func() mistake
	// checker is the checker that must find the bug, and says is a part of its message.
	checker, says string
	// breaksToo is another checker that may also find the bug. Seeds in which it does so first are skipped.
	breaksToo string
	// faults are the types of faults required to trigger the bug; empty means all.
	faults string
	// skip is the number of seeds that TestInjectedMarathonBugsAreDetected tries last, because they have missed the bug before.
	skip uint64
	// setting changes the environment so that the bug has an effect. It is not an error, and also applies without the
	// bug.
	setting *bug
}

// mistake modifies messages. Both functions can be nil. Their results replace the message: none, the same one, or
// others.
type mistake struct {
	received func(msg actors.Message) []actors.Message
	sent     func(msg actors.Message) []actors.Message
}

// mistaken is an actor with a bug.
type mistaken struct {
	actors.Actor
	mistake
}

// Receive implements actors.Actor.
func (m *mistaken) Receive(ctx actors.Context, msg actors.Message) {
	given := []actors.Message{msg}
	if m.received != nil {
		given = m.received(msg)
	}
	for _, msg := range given {
		m.Actor.Receive(mistakenContext{ctx, m}, msg)
	}
}

// mistakenContext is the context of an actor with a bug.
type mistakenContext struct {
	actors.Context
	actor *mistaken
}

// Send implements actors.Context.
func (c mistakenContext) Send(to actors.PID, msg actors.Message) {
	if c.actor.sent == nil {
		c.Context.Send(to, msg)
		return
	}
	for _, msg := range c.actor.sent(msg) {
		c.Context.Send(to, msg)
	}
}

// Reply implements actors.Context.
func (c mistakenContext) Reply(msg actors.Message) {
	if !c.Sender().IsZero() {
		c.Send(c.Sender(), msg)
	}
}

// run simulates a cluster with a seed, with or without bugs, and returns the violation.
func run(t *testing.T, seed uint64, planted ...*bug) error {
	t.Helper()
	faults := cluster.AllFaults
	for _, b := range planted {
		if b != nil && b.faults != "" {
			var err error
			if faults, err = cluster.ParseFaults(b.faults); err != nil {
				t.Fatal(err)
			}
		}
	}
	c, err := cluster.New(cluster.Options{
		Seed: seed, Masters: 3, Agents: 5, Frameworks: 3, Storm: 4 * time.Minute, Calm: cluster.DefaultCalm,
		Faults: faults, Recorders: []actors.Recorder{checks.New()},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range planted {
		if b != nil {
			plant(c, b)
		}
	}
	// Unreached goals of frameworks are checked elsewhere.
	var found *checks.Violation
	if err := c.Run(t.Context(), nil); errors.As(err, &found) {
		return found
	}
	return nil
}

func plant(c *cluster.Cluster, planted *bug) {
	for _, n := range c.World.Nodes() {
		if !n.Has(planted.kind) {
			continue
		}
		n.Substitute(planted.kind, func(spec actors.Spec) actors.Spec {
			real := spec.New
			spec.New = func(config actors.Message) actors.Actor {
				return &mistaken{real(config), planted.plant()}
			}
			return spec
		})
		n.Restart() // the first life has started without the bug
	}
}

// seeds is the number of seeds to try for each bug.
const seeds = 10

// Each bug is found within a few seeds, by the checker for the violated guarantee. The same seeds pass without the bug.
func TestInjectedBugsAreDetected(t *testing.T) {
	hosttest.Slow(t, "simulation")
	for _, b := range bugs {
		t.Run(strings.ReplaceAll(b.name, " ", "_"), func(t *testing.T) {
			for seed := uint64(1); seed <= seeds; seed++ {
				err := run(t, seed, b.setting, b)
				if err == nil {
					continue
				}
				if text := err.Error(); !strings.HasPrefix(text, b.checker+": ") || !strings.Contains(text, b.says) {
					t.Fatalf("seed %d: found %q, expected %s to report %q", seed, text, b.checker, b.says)
				}
				t.Logf("seed %d: %v", seed, err)
				if err := run(t, seed, b.setting, &bug{kind: b.kind, plant: func() mistake { return mistake{} }, faults: b.faults}); err != nil {
					t.Fatalf("seed %d also fails without the bug: %v", seed, err)
				}
				return
			}
			t.Fatalf("not found in %d seeds", seeds)
		})
	}
}

func TestSeedsPassWithoutBugs(t *testing.T) {
	for seed := uint64(1); seed <= seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if err := run(t, seed); err != nil {
				t.Fatal(err)
			}
		})
	}
}
