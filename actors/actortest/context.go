package actortest

import (
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
)

// turn is the actors.Context for one call of Receive. It records the actor's effects.
type turn struct {
	*Runtime
	from actors.PID
}

var _ actors.Context = turn{}

var silent = zerolog.Nop()

func (t turn) Self() actors.PID     { return t.self }
func (t turn) Sender() actors.PID   { return t.from }
func (t turn) NewID() string        { return t.newID() }
func (t turn) Log() *zerolog.Logger { return &silent }

func (t turn) record(e Effect) {
	e.turn = t.turns
	t.effects = append(t.effects, e)
}

func (t turn) Send(to actors.PID, msg actors.Message) {
	t.record(Effect{Kind: Sent, PID: to, Msg: msg})
}

func (t turn) Reply(msg actors.Message) {
	if !t.from.IsZero() {
		t.Send(t.from, msg)
	}
}

func (t turn) After(d time.Duration, msg actors.Message) actors.Timer {
	timer := t.addTimer(d, msg)
	t.record(Effect{Kind: TimerSet, Timer: timer, After: d, Msg: msg})
	return timer
}

func (t turn) Cancel(timer actors.Timer) {
	i := slices.IndexFunc(t.timers, func(p PendingTimer) bool { return p.Timer == timer })
	if i < 0 {
		return
	}
	t.record(Effect{Kind: TimerCancelled, Timer: timer, Msg: t.timers[i].Msg})
	t.timers = slices.Delete(t.timers, i, i+1)
}

func (t turn) Spawn(name string, kind actors.Kind, config actors.Message) actors.PID {
	child := actors.PID{Name: name, Address: t.self.Address, Incarnation: t.self.Incarnation}
	t.record(Effect{Kind: Spawned, PID: child, Actor: kind, Msg: config})
	return child
}

func (t turn) Watch(pid actors.PID)   { t.record(Effect{Kind: Watched, PID: pid}) }
func (t turn) Unwatch(pid actors.PID) { t.record(Effect{Kind: Unwatched, PID: pid}) }

func (t turn) Stop(pid actors.PID) {
	t.record(Effect{Kind: Stopped, PID: pid})
	if pid == t.self {
		t.stopped = true
		t.timers = nil
	}
}

func (t turn) Count(name string, n int64) {
	t.counters[name] += n
	t.record(Effect{Kind: Counted, Name: name, N: n})
}
