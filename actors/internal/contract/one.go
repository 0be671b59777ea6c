package contract

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// OneActor runs the test cases that need only one actor.
func OneActor(t *testing.T, runtime Runtime) {
	for name, test := range map[string]func(*testing.T, Runtime){
		"the first message is Started":                       startedFirst,
		"timers fire in order":                               timersInOrder,
		"a timer never fires within the turn that sets it":   timerFiresInLaterTurn,
		"a canceled timer does not fire":                     canceledTimer,
		"a due timer can still be canceled":                  cancelDueTimer,
		"the time doesn't change during a turn":              constantTimeInTurn,
		"an actor that stops finishes only the current turn": stopAfterCurrentTurn,
		"messages from the runtime have no sender":           noSenderFromRuntime,
		"messages to missing actors are ignored":             messageMissingActor,
		"a timer can deliver a poison pill":                  poisonTimer,
		"every id is a new UUID":                             newIDs,
	} {
		t.Run(name, func(t *testing.T) { test(t, runtime) })
	}
}

// solo runs a test case with one actor that has already started.
func solo(t *testing.T, runtime Runtime, play func(s *stage) script, then func(s *stage, pid actors.PID)) {
	t.Helper()
	perform(t, runtime, map[actors.Kind]part{"solo": {play: play}}, func(s *stage) {
		pid := s.Spawn("solo", "solo")
		s.Pass(0)
		then(s, pid)
	})
}

func echo(s *stage) script { return func(_ actors.Context, word string) { s.report(word) } }

func startedFirst(t *testing.T, runtime Runtime) {
	solo(t, runtime, echo, func(s *stage, pid actors.PID) {
		s.say(pid, "one", "two", "three")
		s.expect("started 0", "one", "two", "three")
	})
}

func timersInOrder(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		return func(ctx actors.Context, text string) {
			if text != "set" {
				s.report(text)
				return
			}
			ctx.After(3*time.Second, word("third"))
			ctx.After(time.Second, word("first"))
			ctx.After(2*time.Second, word("second"))
			ctx.After(time.Hour, word("far away"))
			ctx.After(math.MaxInt64, word("never"))
		}
	}, func(s *stage, pid actors.PID) {
		s.Pass(time.Minute)
		s.say(pid, "set")
		s.expect("started 0")
		s.Pass(1500 * time.Millisecond)
		s.expect("first")
		s.Pass(time.Minute)
		s.expect("second", "third")
	})
}

func timerFiresInLaterTurn(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		return func(ctx actors.Context, text string) {
			if text == "go" {
				ctx.After(0, word("at once"))
				ctx.After(-time.Second, word("overdue"))
			}
			s.report("begin " + text)
			s.report("end " + text)
		}
	}, func(s *stage, pid actors.PID) {
		s.expect("begin started 0", "end started 0")
		s.say(pid, "go")
		s.Pass(time.Millisecond)
		if lines := s.take(); len(lines) != 6 || lines[0] != "begin go" || lines[1] != "end go" {
			t.Errorf("got %q, want the turn that set the timers, and then those of both", lines)
		}
	})
}

func canceledTimer(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		var due actors.Timer
		return func(ctx actors.Context, text string) {
			switch text {
			case "set":
				due = ctx.After(time.Second, word("due"))
			case "cancel":
				ctx.Cancel(due)
				ctx.Cancel(due) // a repeated call, or an unknown timer, has no effect
				ctx.Cancel(0)
			default:
				s.report(text)
			}
		}
	}, func(s *stage, pid actors.PID) {
		s.expect("started 0")
		s.say(pid, "set", "cancel")
		s.Pass(time.Minute)
		s.expect()
		s.say(pid, "set")
		s.Pass(time.Minute)
		s.say(pid, "cancel")
		s.expect("due")
	})
}

// If two timers are due at the same time, the first one cancels the second, which is already in the mailbox.
func cancelDueTimer(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		var one, other actors.Timer
		return func(ctx actors.Context, text string) {
			switch text {
			case "set":
				one, other = ctx.After(time.Second, word("due")), ctx.After(time.Second, word("due"))
			case "due":
				ctx.Cancel(one)
				ctx.Cancel(other)
				s.report("due")
			}
		}
	}, func(s *stage, pid actors.PID) {
		s.say(pid, "set")
		s.Pass(time.Minute)
		s.expect("due")
	})
}

func constantTimeInTurn(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		var before time.Time
		return func(ctx actors.Context, text string) {
			now := ctx.Now()
			if !ctx.Now().Equal(now) {
				s.report("the time changes within a turn")
			}
			if text == "later" && now.Sub(before) < time.Minute {
				s.report("no time has passed")
			}
			before = now
		}
	}, func(s *stage, pid actors.PID) {
		s.Pass(time.Minute)
		s.say(pid, "later")
		s.expect()
	})
}

func stopAfterCurrentTurn(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		return func(ctx actors.Context, text string) {
			if text == "stop" {
				ctx.After(time.Second, word("timer of a stopped actor"))
				ctx.Stop(ctx.Self())
			}
			s.report(text)
		}
	}, func(s *stage, pid actors.PID) {
		s.say(pid, "stop", "too late")
		s.Pass(time.Minute)
		s.say(pid, "much too late")
		s.expect("started 0", "stop")
	})
}

func poisonTimer(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		return func(ctx actors.Context, text string) {
			ctx.After(time.Second, &local.PoisonPill{})
			s.report(text)
		}
	}, func(s *stage, pid actors.PID) {
		s.say(pid, "in time")
		s.Pass(time.Minute)
		s.say(pid, "too late")
		s.expect("started 0", "in time")
	})
}

func noSenderFromRuntime(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		return func(ctx actors.Context, text string) {
			if !ctx.Sender().IsZero() {
				s.report("the runtime has a name: " + ctx.Sender().Text())
			}
			ctx.Reply(word("thanks"))
			if text == "started 0" {
				ctx.After(time.Second, word("due"))
			}
			s.report(text)
		}
	}, func(s *stage, _ actors.PID) {
		s.Pass(time.Minute)
		s.expect("started 0", "due")
	})
}

func messageMissingActor(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		return func(ctx actors.Context, text string) {
			if text == "go" {
				former := ctx.Self()
				former.Incarnation++
				for _, nobody := range []actors.PID{{}, neighbor(ctx, "nobody"), former, {Name: "a", Address: "10.0.0.9:5050"}} {
					ctx.Send(nobody, word("hello"))
					ctx.Unwatch(nobody)
					ctx.Stop(nobody)
				}
			}
			s.report(text)
		}
	}, func(s *stage, pid actors.PID) {
		s.say(pid, "go", "on")
		s.expect("started 0", "go", "on")
	})
}

func newIDs(t *testing.T, runtime Runtime) {
	solo(t, runtime, func(s *stage) script {
		return func(ctx actors.Context, _ string) { s.report(ctx.NewID()); s.report(ctx.NewID()) }
	}, func(s *stage, pid actors.PID) {
		s.say(pid, "go")
		ids := s.take()
		for _, id := range ids {
			if parsed, err := uuid.Parse(id); err != nil || parsed.String() != id {
				t.Errorf("%q is not a UUID in text form", id)
			}
		}
		if slices.Sort(ids); len(slices.Compact(ids)) != 4 {
			t.Errorf("generated %q, want four IDs", ids)
		}
	})
}
