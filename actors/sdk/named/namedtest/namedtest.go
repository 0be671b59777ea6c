// Package namedtest checks named actors in a simulated cluster with faults.
//
//	func TestCarts(t *testing.T) {
//		namedtest.Check(t, app, namedtest.Options{Request: func(dice *actors.Dice) (named.Address, actors.Message) {
//			return named.Address{Kind: "cart", Name: fmt.Sprint("user-", dice.Intn(5))}, &Add{Item: fmt.Sprint(dice.Intn(100))}
//		}})
//	}
//
// The function of an actor is its own model, so the check finds actors that depend on anything but their state and their messages. It
// can see only what replies reveal: include requests that return the state.
package namedtest

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/actors/simulation/cluster"
)

// Options are the options of Check.
type Options struct {
	// Request returns a random request. A few names are best, so that requests compete.
	Request func(dice *actors.Dice) (named.Address, actors.Message)
	// Seeds is the number of runs, 4 by default. Odd seeds use a database as the store, and even ones the scheduler.
	Seeds, FirstSeed uint64
}

const (
	storm = 3 * time.Minute
	// recovery is the time after the last fault from which every request must succeed, and calm is the rest of the run.
	recovery = time.Minute
	calm     = recovery + 10*time.Second

	clusterFaults = 1<<cluster.Crash | 1<<cluster.Partition | 1<<cluster.OneWay | 1<<cluster.Loss | 1<<cluster.Delay | 1<<cluster.Freeze |
		1<<cluster.SlowDisk | 1<<cluster.TornDisk | 1<<cluster.MasterFailover | 1<<cluster.FrameworkFailover
)

// Check sends requests during three minutes of crashes, partitions, pauses, wrong clocks, failovers, drains and updates. The test fails if:
//
//   - the requests to a durable actor are not linearizable, as checked by Porcupine
//   - a request is handled twice, or although its client got named.ErrNotHandled
//   - an actor panics or refuses a request for another reason, such as an unknown kind
//   - a request fails a minute after the last fault
func Check(t testing.TB, app named.App, options Options) {
	t.Helper()
	if err := app.Validate(); err != nil || options.Request == nil {
		t.Fatal(cmp.Or(err, errNoRequest))
	}
	for i := range cmp.Or(options.Seeds, 4) {
		seed := options.FirstSeed + i
		w, err := newWorld(app, options, withFaults(seed))
		if err == nil {
			err = w.runWithFaults(t.Context())
		}
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

var errNoRequest = errors.New("namedtest.Options.Request is required")

func withFaults(seed uint64) cluster.Options {
	return cluster.Options{Seed: seed, Masters: 3, Agents: 4, Storm: storm, Calm: calm, Faults: clusterFaults, Pause: 20 * time.Second}
}

func (w *world) runWithFaults(ctx context.Context) error {
	w.nextFault()
	w.reliableFrom = storm + recovery
	return w.run(ctx)
}
