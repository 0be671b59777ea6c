package trace

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
)

// maxWaitingCalls is the maximum number of waiting calls, which keep their messages in memory.
const maxWaitingCalls = 1 << 18

// Listener passes the messages and effects of actors to a recorder shortly after they occur. It uses a separate
// goroutine, so actors never wait for the recorder, which may block. If the recorder is too slow, it misses complete
// turns.
type Listener struct {
	to     actors.Recorder
	wanted func(actors.Life) bool
	log    zerolog.Logger

	waiting atomic.Int64 // number of calls
	missed  atomic.Int64 // number of turns

	mu     sync.Mutex
	queue  []heard
	closed bool
	wake   chan struct{}
	done   chan struct{}
}

var (
	_ actors.Recorder = (*Listener)(nil)
	_ sink            = (*Listener)(nil)
)

// heard is the start of a life, a turn, or the end of a life.
type heard struct {
	event   event
	tape    *tape
	entries []entry
}

// NewListener starts to listen to the selected lives; a nil function selects all. The function is called during the
// actors' turns and must return immediately. Other actors are not slowed down. The recorder is used by a single
// goroutine. Life.Actor is not set, since the actor continues in the meantime.
func NewListener(to actors.Recorder, wanted func(actors.Life) bool, log zerolog.Logger) *Listener {
	l := &Listener{to: to, wanted: wanted, log: log, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go l.run()
	return l
}

// Missed returns the number of turns that were dropped because the recorder was too slow.
func (l *Listener) Missed() int64 { return l.missed.Load() }

// Close waits until all previous turns are processed. Later ones are ignored.
func (l *Listener) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	signal(l.wake)
	<-l.done
	return nil
}

// Record implements actors.Recorder.
func (l *Listener) Record(life actors.Life) actors.Tape {
	if l.wanted != nil && !l.wanted(life) {
		return nil
	}
	life.Actor = nil
	t := &tape{sink: l, life: life}
	l.put(heard{event: lifeBegun, tape: t})
	return t
}

func (l *Listener) ready(*tape) bool {
	if l.waiting.Load() < maxWaitingCalls {
		return true
	}
	l.missed.Add(1)
	return false
}

func (l *Listener) turn(t *tape, entries []entry) {
	l.put(heard{event: turnTaken, tape: t, entries: entries})
}

func (l *Listener) ended(t *tape) { l.put(heard{event: lifeEnded, tape: t}) }

func (l *Listener) put(h heard) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.waiting.Add(int64(len(h.entries)))
	if l.queue = append(l.queue, h); len(l.queue) == 1 {
		signal(l.wake)
	}
}

func (l *Listener) run() {
	defer close(l.done)
	tapes := map[*tape]actors.Tape{}
	for range l.wake {
		l.mu.Lock()
		queue, closed := l.queue, l.closed
		l.queue = nil
		l.mu.Unlock()
		for _, h := range queue {
			if !l.hear(tapes, h) {
				return
			}
			l.waiting.Add(-int64(len(h.entries)))
		}
		if closed {
			return
		}
	}
}

// hear passes one event to the recorder. A panic only ends this listener.
func (l *Listener) hear(tapes map[*tape]actors.Tape, h heard) (goesOn bool) {
	defer func() {
		if cause := recover(); cause != nil {
			l.log.Error().Str("panic", fmt.Sprint(cause)).Bytes("stack", debug.Stack()).Stringer("actor", h.tape.life.Self).Msg("a listener panicked and has been disabled")
			l.mu.Lock()
			l.closed, l.queue = true, nil
			l.mu.Unlock()
		}
	}()
	if h.event == lifeBegun {
		if to := l.to.Record(h.tape.life); to != nil {
			tapes[h.tape] = to
		}
		return true
	}
	to := tapes[h.tape]
	if to == nil {
		return true
	}
	if h.event == lifeEnded {
		delete(tapes, h.tape)
		to.Ended()
		return true
	}
	reason := ""
	for _, e := range h.entries {
		if e.what == panicked {
			reason = e.text
			continue
		}
		e.tell(to)
	}
	to.TurnEnded(reason)
	return true
}

// tell makes the call that the entry represents.
func (e *entry) tell(to actors.Tape) {
	switch e.what {
	case received:
		to.Received(e.pid, actors.Timer(e.number), time.Unix(0, e.nanos).UTC(), e.msg)
	case sent:
		to.Sent(e.pid, e.msg)
	case timerSet:
		to.TimerSet(actors.Timer(e.number), time.Duration(e.nanos), e.msg)
	case timerCancelled:
		to.TimerCancelled(actors.Timer(e.number))
	case spawned:
		to.ChildSpawned(e.pid, actors.Kind(e.text), e.msg)
	case watched:
		to.Watched(e.pid)
	case unwatched:
		to.Unwatched(e.pid)
	case stopped:
		to.Stopped(e.pid)
	case idDrawn:
		to.IDDrawn(e.text)
	case counted:
		to.Counted(e.text, int64(e.number))
	}
}
