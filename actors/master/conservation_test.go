package master

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/resources"
)

// Agents and frameworks randomly register, disconnect, send inconsistent data and return, while tasks are launched,
// updated and lost. Each resource of a registered agent must always be in exactly one place: with the allocator, in an
// offer, or in use.
func TestEachResourceIsCountedOnce(t *testing.T) {
	for seed := range 60 {
		w := newWorld(t, fmt.Sprint("seed ", seed), false)
		for range 250 {
			w.step()
			w.check()
		}
	}
}

// The same while frameworks reserve resources, create and resize volumes, and launch tasks on the rest, without other
// faults.
func TestOperationsKeepResources(t *testing.T) {
	for seed := range 30 {
		w := newWorld(t, fmt.Sprint("operations ", seed), false)
		for range 150 {
			w.allocate()
			w.accept()
			w.check()
		}
	}
}

// The same random numbers lead to the same effects, so nothing depends on the order of maps or on state that an image
// doesn't contain.
func TestSameMessagesSameEffects(t *testing.T) {
	hosttest.Long(t)
	for seed := range 5 {
		play := func(images bool) string {
			w := newWorld(t, fmt.Sprint("seed ", seed), images)
			for range 200 {
				w.step()
			}
			return w.effects.String()
		}
		first := play(false)
		if play(false) != first {
			t.Fatalf("seed %d: a second run differs", seed)
		}
		if play(true) != first {
			t.Fatalf("seed %d: a run through images differs", seed)
		}
	}
}

func (w *world) check() {
	w.t.Helper()
	for a := range w.master.agents.All() {
		id := a.id
		held := w.free[id]
		for _, o := range a.offers {
			held = held.Add(resources.New(o.given()...).Unallocate())
		}
		for _, task := range a.tasks.list {
			if task.holdsResources() {
				held = held.Add(task.used().Unallocate())
			}
		}
		for _, e := range a.executors.All() {
			held = held.Add(e.resources.Unallocate())
		}
		if !held.Equal(w.total[id]) || !a.total.Equal(w.total[id]) {
			w.t.Fatalf("%s: agent %s: free, offered and used are %v\nthe allocator's total is %v\nthe master's total is %v\n%s\nsteps: %s",
				w.seed, id, held, w.total[id], a.total, w.master.describeState(), strings.Join(w.steps, "; "))
		}
	}
	for id := range w.free {
		if !w.master.agents.Has(id) {
			w.t.Fatalf("%s: the allocator has agent %s, the master does not; steps: %s", w.seed, id, strings.Join(w.steps, "; "))
		}
	}
}
