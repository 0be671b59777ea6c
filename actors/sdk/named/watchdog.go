package named

import (
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/actors"
)

// watchdog ends the process if the function of an actor doesn't return. Such a worker has lost its lease and can't take another, but
// the scheduler replaces it only after it has ended.
type watchdog struct {
	// running is the turn in progress, or nil.
	running atomic.Pointer[Context]
}

func (w *watchdog) wrap(kinds map[string]Kind) map[string]Kind {
	watched := map[string]Kind{}
	for name, kind := range kinds { // any order: each has its own entry
		if receive := kind.receive; receive != nil {
			kind.receive = func(c *Context, state, msg actors.Message) {
				w.running.Store(c)
				defer w.running.Store(nil)
				receive(c, state, msg)
			}
		}
		watched[name] = kind
	}
	return watched
}

func (w *watchdog) run(closed <-chan struct{}) {
	if turn := w.awaitStuck(closed); turn != nil {
		debug.SetTraceback("all") // The stack of the actor shows where it is stuck.
		panic(fmt.Sprintf("the function of the named actor %s has not returned for %v", turn.Self(), LeaseTime))
	}
}

// awaitStuck returns a turn that has lasted for LeaseTime, or nil after closed. It counts ticks, so a frozen process isn't stuck.
func (w *watchdog) awaitStuck(closed <-chan struct{}) *Context {
	var last *Context
	for ticks, age := time.Tick(time.Second), time.Duration(0); age < LeaseTime; age += time.Second {
		select {
		case <-closed:
			return nil
		case <-ticks:
		}
		if turn := w.running.Load(); turn == nil || turn != last {
			last, age = turn, -time.Second
		}
	}
	return last
}
