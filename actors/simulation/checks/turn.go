package checks

import (
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// Turns checks the guarantees of a runtime for every actor (package actors): effects belong to a turn, timers fire once
// and not after they were canceled, and stopped actors are not called again. The other checkers depend on this.
type Turns struct{ verdict }

// NewTurns creates the checker.
func NewTurns() *Turns { return &Turns{verdict{name: "turns"}} }

// turnTape is the part of a tape that receives all events.
type turnTape struct {
	*Turns
	at     *turn
	timers timers // pending
	// inTurn: the actor is handling a message. stopped: the actor has requested its end. over: it has ended.
	inTurn, stopped, over bool
}

func (t *turnTape) received(timer actors.Timer) {
	if t.over || t.stopped || t.inTurn {
		t.refuse()
	}
	if timer != 0 && !t.timers.remove(timer) {
		t.fail(t.at.now, t.at.self, "timer %d (%s) fires although it was canceled or has already fired", timer, nameOf(t.at.msg))
	}
	t.inTurn = true
}

func (t *turnTape) refuse() {
	when := "during another turn"
	switch {
	case t.over:
		when = "after it has ended"
	case t.stopped:
		when = "after it has stopped"
	}
	t.fail(t.at.now, t.at.self, "receives %s %s", nameOf(t.at.msg), when)
}

func nameOf(msg actors.Message) string { return string(msg.ProtoReflect().Descriptor().FullName()) }

func (t *turnTape) acts(what string) {
	if !t.inTurn {
		t.fail(t.at.now, t.at.self, "%s outside a turn", what)
	}
}

func (t *turnTape) TimerSet(timer actors.Timer, _ time.Duration, _ actors.Message) {
	t.acts("sets a timer")
	if !t.timers.add(timer) {
		t.fail(t.at.now, t.at.self, "timer %d is set twice", timer)
	}
}

func (t *turnTape) TimerCancelled(timer actors.Timer) {
	t.acts("cancels a timer")
	t.timers.remove(timer)
}

func (t *turnTape) ChildSpawned(actors.PID, actors.Kind, actors.Message) { t.acts("spawns") }
func (t *turnTape) Watched(actors.PID)                                   { t.acts("watches") }
func (t *turnTape) Unwatched(actors.PID)                                 { t.acts("unwatches") }
func (t *turnTape) IDDrawn(string)                                       { t.acts("generates an ID") }
func (t *turnTape) Counted(string, int64)                                { t.acts("counts") }

func (t *turnTape) Stopped(pid actors.PID) {
	t.acts("stops an actor")
	t.stopped = t.stopped || pid == t.at.self
}

// ended is called when the actor has ended. A crash can also end it during a turn.
func (t *turnTape) ended() { t.over, t.inTurn = true, false }

// timers is a set of timers. Most actors have few timers, for which a linear search is faster than a map.
type timers struct {
	few  []actors.Timer            // used as long as there is space
	many map[actors.Timer]struct{} // nil while there are few timers
	room [4]actors.Timer
}

const fewTimers = 16

// add returns false if the timer already exists.
func (ts *timers) add(timer actors.Timer) bool {
	if ts.many == nil {
		if slices.Contains(ts.few, timer) {
			return false
		}
		if ts.few == nil {
			ts.few = ts.room[:0]
		}
		if ts.few = append(ts.few, timer); len(ts.few) > fewTimers {
			ts.many = make(map[actors.Timer]struct{}, len(ts.few))
			for _, one := range ts.few {
				ts.many[one] = struct{}{}
			}
			ts.few = nil
		}
		return true
	}
	before := len(ts.many)
	ts.many[timer] = struct{}{}
	return len(ts.many) > before
}

// remove reports whether the timer existed.
func (ts *timers) remove(timer actors.Timer) bool {
	if ts.many != nil {
		before := len(ts.many)
		delete(ts.many, timer)
		return len(ts.many) < before
	}
	i := slices.Index(ts.few, timer)
	if i < 0 {
		return false
	}
	last := len(ts.few) - 1
	ts.few[i] = ts.few[last]
	ts.few = ts.few[:last]
	return true
}

// turn is the current turn of an actor, shared by all its listeners.
type turn struct {
	self actors.PID
	from actors.PID
	to   actors.PID // receiver of the current message
	now  time.Time
	msg  actors.Message
}

// listener is a checker's view of one life of an actor. For each turn, it receives the message that starts it, the sent
// messages, and the end. It receives nothing if no message of the turn is relevant for any checker. State for a single
// turn can therefore be reset at its end. A turn with a panic has no end, because its life ends in an incomplete state.
type listener interface {
	Received(msg actors.Message)
	Sent(msg actors.Message)
	TurnEnded()
	Ended()
}

// baseListener is the common part of all listeners. It ignores all messages for which the embedding type has no method.
type baseListener struct{ *turn }

func (baseListener) Received(actors.Message) {}
func (baseListener) Sent(actors.Message)     {}
func (baseListener) TurnEnded()              {}
func (baseListener) Ended()                  {}

// tape forwards the events of one actor: all of them to the checker of turns, and the relevant ones to the others.
type tape struct {
	turn
	turnTape
	listeners []listener
	heard     bool // whether any message of the turn was relevant
	// violation is the first violation. After it, the listeners receive nothing, because later violations are mostly
	// consequences.
	violation *error
}

// isRelevant reports whether a message may be relevant for checkers other than Turns. The regular messages of an idle
// cluster are not.
func isRelevant(msg actors.Message) bool {
	switch msg.(type) {
	case *local.AgentPingsDue, *wire.PingAgent, *wire.PongAgent, *local.PingTimeoutDue,
		*local.DiskWatchDue, *local.MeasureDiskUsage, *local.DiskUsageMeasured:
		return false
	}
	return true
}

// Received implements actors.Tape.
func (t *tape) Received(from actors.PID, timer actors.Timer, now time.Time, msg actors.Message) {
	t.from, t.now, t.msg = from, now, msg
	t.turnTape.received(timer)
	if t.heard = isRelevant(msg) && *t.violation == nil; t.heard {
		for _, e := range t.listeners {
			e.Received(msg)
		}
	}
}

// Sent implements actors.Tape.
func (t *tape) Sent(to actors.PID, msg actors.Message) {
	t.acts("sends")
	if !isRelevant(msg) || *t.violation != nil {
		return
	}
	t.to, t.heard = to, true
	for _, e := range t.listeners {
		e.Sent(msg)
	}
}

// TurnEnded implements actors.Tape.
func (t *tape) TurnEnded(panicked string) {
	t.inTurn = false
	if !t.heard || *t.violation != nil || panicked != "" {
		return
	}
	for _, e := range t.listeners {
		e.TurnEnded()
	}
}

// Ended implements actors.Tape.
func (t *tape) Ended() {
	t.turnTape.ended()
	for _, e := range t.listeners {
		e.Ended()
	}
}
