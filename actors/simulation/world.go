package simulation

import (
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/trace"
)

// Options configure a world.
type Options struct {
	// Seed determines all random decisions.
	Seed uint64
	// Start is the initial time. The default is January 1, 2030, 00:00 UTC.
	Start time.Time
	// Recorders record every life and every turn. If one of them is a Checker, its first error ends the simulation.
	Recorders []actors.Recorder
	// Link is the default behavior of links between nodes: 100 µs to about 1 ms of latency, and no faults.
	Link Weather
	// Shuffle randomly selects the next actor among those with waiting messages. By default, the one that has waited
	// longest is next.
	Shuffle bool
	// Encode encodes and decodes every message between nodes, which detects actors that modify sent or received
	// messages.
	Encode bool
	// AllowPanics enables supervision of all actors that panic. Otherwise a panic ends the simulation with an error,
	// unless Node.AllowPanics permits it.
	AllowPanics bool
}

// Checker is a recorder that detects violated guarantees.
type Checker interface {
	actors.Recorder
	// Err returns the first violation, or nil. It is called after every turn, so it must be fast.
	Err() error
	// Finish is called once at the end of a simulation, after the cluster has had time to recover from the last fault.
	// It returns any remaining violation.
	Finish(now time.Time) error
}

// World contains nodes with a common clock, network and seed.
type World struct {
	options  Options
	recorder actors.Recorder // combines all recorders; nil if there are none
	checkers []Checker
	dice     *actors.Dice // for the network and the order of turns; other purposes use Dice
	start    time.Time
	now      int64 // nanoseconds since start
	events   events
	ready    ready
	nodes    map[string]*Node
	order    []*Node
	outside  *shell
	turn     *shell   // the actor whose turn it is; nil between turns
	after    []func() // functions to call at the end of the turn
	instant  int64    // the time of the last event, and the number of events at that time
	busy     int
	happened uint64
	turns    uint64
	err      error
}

// DefaultStart is a date without special properties for certificates, leap seconds or calendars.
var DefaultStart = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// New creates an empty world.
func New(options Options) *World {
	if options.Start.IsZero() {
		options.Start = DefaultStart
	}
	w := &World{
		options:  options,
		recorder: trace.Join(options.Recorders...),
		start:    options.Start.UTC().Round(0),
		nodes:    map[string]*Node{},
	}
	w.dice = w.Dice("world")
	w.options.Link = options.Link.withDefaults()
	w.ready.dice = w.Dice("turns")
	w.ready.shuffle = options.Shuffle
	for _, recorder := range options.Recorders {
		if checker, ok := recorder.(Checker); ok {
			w.checkers = append(w.checkers, checker)
		}
	}
	w.outside = &shell{world: w, pid: actors.PID{Name: "outside", Address: "outside:0", Incarnation: 1}, ended: true}
	return w
}

// Seed returns the seed of the world.
func (w *World) Seed() uint64 { return w.options.Seed }

// Dice returns separate dice for a purpose, which are not affected by the use of others.
func (w *World) Dice(purpose string) *actors.Dice {
	return actors.NewDice(fmt.Sprintf("%s of %d", purpose, w.options.Seed))
}

// Now returns the true time. The clocks of nodes can differ from it.
func (w *World) Now() time.Time { return w.start.Add(time.Duration(w.now)) }

// Elapsed returns the time since the start of the world.
func (w *World) Elapsed() time.Duration { return time.Duration(w.now) }

// Events returns the number of events so far: turns of actors, arriving messages, timers and actions.
func (w *World) Events() uint64 { return w.happened + w.turns }

// At calls do at time t, or immediately if t is in the past.
func (w *World) At(t time.Time, do func()) { w.After(t.Sub(w.Now()), do) }

// After calls do after the duration d.
func (w *World) After(d time.Duration, do func()) { w.events.doAt(w.in(d), do) }

// Send immediately sends msg to an actor from an actor "outside" on the same node. If the node is not running, the
// message is dropped, and so are answers. A zero incarnation means the current one.
func (w *World) Send(to actors.PID, msg actors.Message) {
	n := w.nodes[to.Address]
	if n == nil || !n.running || to.Incarnation != 0 && to.Incarnation != n.incarnation {
		return
	}
	n.deliver(w.outside, to.Name, msg)
}

// Fail ends the simulation with err. Only the first error counts.
func (w *World) Fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// Run executes all events up to the given time and sets the clock to it. It returns the first error. Further calls then
// do nothing.
func (w *World) Run(until time.Time) error {
	end := int64(until.Sub(w.start))
	for w.err == nil {
		if s := w.ready.next(); s != nil {
			w.takeTurn(s)
			continue
		}
		if next, any := w.events.queue.first(w.events.gone); !any || next.at > end {
			w.now = max(w.now, end)
			return nil
		}
		w.step()
	}
	return w.err
}

// RunFor is Run for a duration.
func (w *World) RunFor(d time.Duration) error { return w.Run(w.Now().Add(d)) }

// Finish calls Finish of all checkers.
func (w *World) Finish() error {
	if w.err != nil {
		return w.err
	}
	for _, checker := range w.checkers {
		if err := checker.Finish(w.Now()); err != nil {
			w.Fail(err)
			return err
		}
	}
	return nil
}

// maxBusy is the maximum number of events at one time. More of them indicate an endless loop.
const maxBusy = 5_000_000

// maxWaiting is the maximum number of waiting messages and timers, plus maxWaitingOfNode for each node. More of them
// indicate messages with several answers each, which would exhaust the memory.
const (
	maxWaiting       = 1_000_000
	maxWaitingOfNode = 1_000
)

// watchOut ends the simulation if the time doesn't advance, or if the number of events grows without limit.
func (w *World) watchOut(s *shell) {
	if w.instant != w.now {
		w.instant, w.busy = w.now, 0
	}
	w.busy++
	if w.busy <= maxBusy && w.events.queue.count <= maxWaiting+maxWaitingOfNode*len(w.order) {
		return
	}
	last := letter{}
	if s.mailbox.count > 0 {
		last = s.mailbox.ring[s.mailbox.first]
	}
	what := fmt.Sprintf("more than %d turns without progress of the clock", maxBusy)
	if w.busy <= maxBusy {
		what = fmt.Sprintf("%d pending messages and timers, and the number is increasing", w.events.queue.count)
	}
	w.Fail(fmt.Errorf("%s: %s is next, with %T from %s", what, s.pid, last.msg, last.from.address()))
}

// takeTurn executes one turn of an actor, and then the functions that waited for its end.
func (w *World) takeTurn(s *shell) {
	w.turns++
	w.watchOut(s)
	w.turn = s
	s.act()
	w.turn = nil
	for len(w.after) > 0 {
		do := w.after[0]
		w.after = w.after[1:]
		do()
	}
	for _, checker := range w.checkers {
		if err := checker.Err(); err != nil {
			w.Fail(err)
		}
	}
}

// betweenTurns calls a function that must not run during a turn: immediately, or after the current turn.
func (w *World) betweenTurns(do func()) {
	if w.turn != nil {
		w.after = append(w.after, do)
		return
	}
	do()
}

// ready contains the actors with waiting messages.
type ready struct {
	list    []*shell
	first   int // index of the first remaining actor, in the order of arrival
	shuffle bool
	dice    *actors.Dice
}

func (r *ready) add(s *shell) { r.list = append(r.list, s) }

func (r *ready) next() *shell {
	n := len(r.list) - r.first
	if n == 0 {
		r.list, r.first = r.list[:0], 0
		return nil
	}
	if r.shuffle && n > 1 {
		i := r.first + r.dice.Intn(n)
		r.list[r.first], r.list[i] = r.list[i], r.list[r.first]
	}
	s := r.list[r.first]
	r.list[r.first] = nil
	r.first++
	if r.first > 1024 && r.first*2 > len(r.list) { // prevents unlimited growth
		r.list = append(r.list[:0], r.list[r.first:]...)
		r.first = 0
	}
	return s
}
