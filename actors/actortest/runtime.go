package actortest

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/messages/local"
)

// Epoch is the initial time of every Runtime: 2026-01-01 00:00:00 UTC.
var Epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Runtime runs the actor under test. It is not safe for concurrent use.
type Runtime struct {
	self  actors.PID
	actor actors.Actor
	now   time.Time

	timers    []PendingTimer // by due time, then by number
	lastTimer actors.Timer
	lastID    uint64
	counters  map[string]int64
	stopped   bool
	fresh     func() actors.Actor // nil if the actor isn't replaced after each turn
	turns     uint64

	effects Effects // of the current turn
}

// PendingTimer is a timer that has neither fired nor been canceled.
type PendingTimer struct {
	Timer actors.Timer
	Due   time.Time
	Msg   actors.Message
}

// New creates a runtime for an actor. Nothing happens before Start.
func New(self actors.PID, actor actors.Actor) *Runtime {
	return &Runtime{self: self, actor: actor, now: Epoch, counters: map[string]int64{}}
}

// Start delivers *local.Started, which is the first message in every runtime.
func (r *Runtime) Start() Effects { return r.Receive(actors.PID{}, &local.Started{}) }

// Receive delivers one message and returns the effects of that turn. A stopped actor receives nothing.
func (r *Runtime) Receive(from actors.PID, msg actors.Message) Effects {
	if _, poisoned := msg.(*local.PoisonPill); poisoned {
		r.stopped, r.timers = true, nil
	}
	if r.stopped {
		return nil
	}
	r.effects = nil
	r.turns++
	r.actor.Receive(turn{Runtime: r, from: from}, msg)
	if r.fresh != nil {
		r.goThroughImage()
	}
	return r.effects
}

// Advance advances the clock by d. It fires each due timer in a separate turn at its own time, including timers that
// are set in the meantime. It returns the effects of all these turns.
func (r *Runtime) Advance(d time.Duration) Effects {
	end := r.now.Add(d)
	var all Effects
	for len(r.timers) > 0 && !r.timers[0].Due.After(end) && !r.stopped {
		all = append(all, r.fire()...)
	}
	r.now = end
	return all
}

// AdvanceWithStore is like Advance for a framework whose store is a part of the test. It passes the effects to handle, and does so early if
// they contain a write. The framework would otherwise report that its store doesn't respond.
func (r *Runtime) AdvanceWithStore(d time.Duration, handle func(Effects)) {
	isWrite := func(effect Effect) bool { _, is := effect.Msg.(*local.StoreEntries); return is }
	end := r.now.Add(d)
	var effects Effects
	for len(r.timers) > 0 && !r.timers[0].Due.After(end) && !r.stopped {
		if _, checksStore := r.timers[0].Msg.(*local.StoreCheckDue); checksStore && slices.ContainsFunc(effects, isWrite) {
			handle(effects)
			effects = nil
		} else {
			effects = append(effects, r.fire()...)
		}
	}
	r.now = end
	handle(effects)
}

// SetClock changes the system clock by d, which can be negative. Timers use monotonic time, so their remaining time
// doesn't change.
func (r *Runtime) SetClock(d time.Duration) {
	r.now = r.now.Add(d)
	for i := range r.timers {
		r.timers[i].Due = r.timers[i].Due.Add(d)
	}
}

// SkipIDs skips the next n results of Context.NewID. Each runtime counts from 1, so use it for an actor that restarts with the stored
// IDs of an earlier run.
func (r *Runtime) SkipIDs(n uint64) { r.lastID += n }

// FireNext advances the clock to the next pending timer and fires it. It panics if there is none, since this is an
// error in the test.
func (r *Runtime) FireNext() Effects {
	if len(r.timers) == 0 {
		panic("actortest: no timer is pending")
	}
	return r.fire()
}

func (r *Runtime) fire() Effects {
	next := r.timers[0]
	r.timers = slices.Delete(r.timers, 0, 1)
	if next.Due.After(r.now) {
		r.now = next.Due
	}
	return r.Receive(actors.PID{}, next.Msg)
}

// Now returns the simulated time.
func (r *Runtime) Now() time.Time { return r.now }

// Timers returns the pending timers in the order in which they will fire.
func (r *Runtime) Timers() []PendingTimer { return slices.Clone(r.timers) }

// Counter returns the current value of a counter.
func (r *Runtime) Counter(name string) int64 { return r.counters[name] }

// Counters returns all counters that the actor has used.
func (r *Runtime) Counters() map[string]int64 { return r.counters }

// Stopped reports whether the actor has stopped itself.
func (r *Runtime) Stopped() bool { return r.stopped }

func (r *Runtime) addTimer(d time.Duration, msg actors.Message) actors.Timer {
	r.lastTimer++
	t := PendingTimer{Timer: r.lastTimer, Due: r.now.Add(max(d, 0)), Msg: msg}
	// After all timers with the same due time, so that these fire in the order of setting.
	i, _ := slices.BinarySearchFunc(r.timers, t, func(a, b PendingTimer) int {
		if a.Due.After(b.Due) {
			return 1
		}
		return -1
	})
	r.timers = slices.Insert(r.timers, i, t)
	return t.Timer
}

func (r *Runtime) newID() string {
	r.lastID++
	return fmt.Sprintf("00000000-0000-4000-8000-%012d", r.lastID)
}

// ThroughImages saves the actor to an image after every turn and restores it in a new actor created by fresh, which
// should correspond to its Spec.New. Run a test a second time in this mode: if the effects differ, the image is
// incomplete. The pointer passed to New remains the actor.
//
// It panics if the state can't be saved.
func (r *Runtime) ThroughImages(fresh func() actors.Actor) { r.fresh = fresh }

func (r *Runtime) goThroughImage() {
	before, err := image.Encode(r.actor)
	if err != nil {
		panic(fmt.Errorf("actortest: %w", err))
	}
	reflect.ValueOf(r.actor).Elem().Set(reflect.ValueOf(r.fresh()).Elem())
	if err := image.Decode(before, r.actor); err != nil {
		panic(fmt.Errorf("actortest: %w", err))
	}
	after, err := image.Encode(r.actor)
	if err != nil {
		panic(fmt.Errorf("actortest: decode the actor: %w", err))
	}
	if !bytes.Equal(before, after) {
		panic(fmt.Errorf("actortest: the image of the decoded %T differs from the original image", r.actor))
	}
}
