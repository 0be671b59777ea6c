package contract

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// SeveralActors runs the test cases for children, watches and panics.
func SeveralActors(t *testing.T, runtime Runtime) {
	for name, test := range map[string]func(*testing.T, Runtime){
		"replies are sent to the sender":                        answers,
		"an address refers to one life or to any":               addresses,
		"a panic starts a new life":                             restartAfterPanic,
		"the eleventh panic in ten seconds ends the actor":      restartWindow,
		"restarts with backoff wait longer, and never end":      restartWithBackoff,
		"a panic ends an actor whose policy is to stop":         stopAfterPanic,
		"an actor that stops and panics has stopped":            stopAndPanic,
		"an actor whose constructor keeps panicking is stopped": failingConstructor,
		"children stop before their parent":                     childrenStopFirst,
		"children stop with the current life of their parent":   childrenOfPanickedParent,
		"a watch causes one notification":                       notifyOnce,
		"a notification follows the last message":               notifyAfterLastMessage,
		"watching a missing actor reports its end":              watchMissingActor,
		"a watch can be canceled":                               unwatch,
		"a watch ends with the life that requested it":          watchFromFormerLife,
		"messages of one sender stay in order":                  orderPerSender,
		"a name is available after its actor has ended":         reuseName,
		"any text is a name":                                    anyName,
		"a name is available right after Stop":                  respawn,
		"a second watch ignores the end of a former actor":      watchSuccessor,
		"a poison pill stops an actor after earlier messages":   poisonPill,
		"an invalid spawn causes a panic of the caller":         invalidSpawn,
	} {
		t.Run(name, func(t *testing.T) { test(t, runtime) })
	}
}

// fragile panics on request.
func fragile(s *stage) script {
	return func(ctx actors.Context, text string) {
		switch text {
		case "panic":
			panic("on request")
		case "stop":
			ctx.Stop(ctx.Self())
		case "set timers and panic":
			ctx.After(0, word("a timer of a former life, due at its end"))
			ctx.After(time.Second, word("a timer of a former life"))
			panic("on request")
		default:
			s.report(ctx.Self().Name + ": " + text)
		}
	}
}

// watching watches every actor whose name it receives.
func watching(s *stage) script {
	return func(ctx actors.Context, text string) {
		verb, name, _ := strings.Cut(text, " ")
		target := neighbor(ctx, name)
		switch verb {
		case "watch":
			ctx.Watch(target)
		case "unwatch":
			ctx.Unwatch(target)
		case "panic":
			panic("on request")
		case "started":
		default:
			s.report(text)
		}
	}
}

var fragileAndWatcher = map[actors.Kind]part{"fragile": {play: fragile}, "watcher": {play: watching}}

func restartAfterPanic(t *testing.T, runtime Runtime) {
	perform(t, runtime, map[actors.Kind]part{"fragile": {play: fragile}}, func(s *stage) {
		a := s.Spawn("a", "fragile")
		s.say(a, "set timers and panic", "next")
		s.Pass(time.Minute)
		s.expect("a: started 0", "a: started 1", "a: next")
	})
}

func restartWindow(t *testing.T, runtime Runtime) {
	perform(t, runtime, fragileAndWatcher, func(s *stage) {
		a, watcher := s.Spawn("a", "fragile"), s.Spawn("watcher", "watcher")
		s.say(watcher, "watch a")
		for range 10 {
			s.say(a, "panic")
		}
		s.Pass(10 * time.Second) // In the next window, ten more panics are allowed.
		for range 10 {
			s.say(a, "panic")
		}
		if lives := len(s.take()); lives != 21 {
			t.Errorf("%d lives after 20 panics, want 21", lives)
		}
		s.say(a, "panic")
		s.say(a, "hello")
		s.expect("crash of a on request")
	})
}

func restartWithBackoff(t *testing.T, runtime Runtime) {
	parts := map[actors.Kind]part{
		"fragile": {play: fragile, onPanic: actors.RestartWithBackoff},
		"stopper": {play: func(*stage) script {
			return func(ctx actors.Context, _ string) { ctx.Stop(neighbor(ctx, "a")) }
		}},
	}
	perform(t, runtime, parts, func(s *stage) {
		a := s.Spawn("a", "fragile")
		s.Pass(0)
		s.expect("a: started 0")
		for i, seconds := range []time.Duration{1, 2, 4, 8, 16, 32, 32, 32, 32, 32, 32, 32, 1} {
			if seconds == 1 {
				s.Pass(5 * time.Minute)
			}
			s.say(a, "set timers and panic", "next")
			s.Pass(seconds*time.Second - 1)
			s.expect()
			s.Pass(1)
			s.expect(fmt.Sprint("a: started ", i+1), "a: next")
		}
		// An actor can be stopped while it waits, and its restart doesn't affect a successor.
		s.say(a, "panic")
		s.Spawn("stopper", "stopper")
		s.Pass(0)
		s.Spawn("a", "fragile")
		s.Pass(time.Minute)
		s.expect("a: started 0")
	})
}

func stopAfterPanic(t *testing.T, runtime Runtime) {
	parts := map[actors.Kind]part{"fragile": {play: fragile, onPanic: actors.StopActor}, "watcher": {play: watching}}
	perform(t, runtime, parts, func(s *stage) {
		a, watcher := s.Spawn("a", "fragile"), s.Spawn("watcher", "watcher")
		s.say(watcher, "watch a")
		s.say(a, "panic", "too late")
		s.expect("a: started 0", "crash of a on request")
	})
}

// threeChildren spawns three children in each life. Another actor watches them.
func threeChildren(*stage) script {
	return func(ctx actors.Context, text string) {
		switch text {
		case "started 0", "started 1":
			for _, name := range []string{"first", "second", "third"} {
				ctx.Spawn(name, "child", nil)
			}
		case "stop":
			ctx.Stop(ctx.Self())
		case "stop and panic":
			ctx.Stop(ctx.Self())
			panic("on request")
		case "panic":
			panic("on request")
		}
	}
}

func silent(*stage) script { return func(actors.Context, string) {} }

func withChildren(t *testing.T, runtime Runtime, play func(s *stage, parent actors.PID)) {
	t.Helper()
	parts := map[actors.Kind]part{"parent": {play: threeChildren}, "child": {play: silent}, "watcher": {play: watching}}
	perform(t, runtime, parts, func(s *stage) {
		parent, watcher := s.Spawn("parent", "parent"), s.Spawn("watcher", "watcher")
		s.Pass(0)
		s.say(watcher, "watch parent", "watch first", "watch second", "watch third")
		s.expect()
		play(s, parent)
	})
}

func childrenStopFirst(t *testing.T, runtime Runtime) {
	withChildren(t, runtime, func(s *stage, parent actors.PID) {
		s.say(parent, "stop")
		lines := s.take()
		slices.Sort(lines[:max(0, len(lines)-1)]) // siblings end concurrently
		s.compare(lines, []string{"end of first", "end of second", "end of third", "end of parent"})
	})
}

// The next life can reuse their names.
func childrenOfPanickedParent(t *testing.T, runtime Runtime) {
	withChildren(t, runtime, func(s *stage, parent actors.PID) {
		s.say(parent, "panic")
		lines := s.take()
		slices.Sort(lines)
		s.compare(lines, []string{"end of first", "end of second", "end of third"})
		s.say(parent, "stop")
		s.expect("end of parent")
	})
}

// The panic occurs before the stop is executed, and would otherwise start a new life.
func stopAndPanic(t *testing.T, runtime Runtime) {
	withChildren(t, runtime, func(s *stage, parent actors.PID) {
		s.say(parent, "stop and panic")
		lines := s.take()
		slices.Sort(lines)
		s.compare(lines, []string{"end of first", "end of parent", "end of second", "end of third"})
	})
	perform(t, runtime, map[actors.Kind]part{"fragile": {play: func(s *stage) script {
		return func(ctx actors.Context, text string) {
			s.report(text)
			ctx.Stop(ctx.Self())
			panic("on request")
		}
	}}}, func(s *stage) {
		s.Spawn("a", "fragile")
		s.Pass(time.Minute)
		s.expect("started 0")
	})
}

func failingConstructor(t *testing.T, runtime Runtime) {
	perform(t, runtime, map[actors.Kind]part{
		"failingConstructor": {play: func(s *stage) script { s.report("attempt"); panic("constructor failed") }},
		"parent": {play: func(s *stage) script {
			return func(ctx actors.Context, text string) {
				if text == "started 0" {
					ctx.Watch(ctx.Spawn("child", "failingConstructor", nil))
					return
				}
				s.report(text)
			}
		}},
	}, func(s *stage) {
		s.Spawn("parent", "parent")
		s.Pass(0)
		s.expect(append(slices.Repeat([]string{"attempt"}, 11), "crash of child constructor failed")...)
	})
}

func notifyOnce(t *testing.T, runtime Runtime) {
	perform(t, runtime, fragileAndWatcher, func(s *stage) {
		a, watcher := s.Spawn("a", "fragile"), s.Spawn("watcher", "watcher")
		s.say(watcher, "watch a", "watch a")
		s.say(a, "stop")
		s.expect("a: started 0", "end of a")
		s.say(watcher, "watch a")
		s.expect("end of a no such actor")
	})
}

func notifyAfterLastMessage(t *testing.T, runtime Runtime) {
	perform(t, runtime, map[actors.Kind]part{
		"listener": {play: watching},
		"speaker": {play: func(*stage) script {
			return func(ctx actors.Context, text string) {
				if text == "speak" {
					listener := neighbor(ctx, "listener")
					ctx.Send(listener, word("one"))
					ctx.Stop(ctx.Self())
					ctx.Send(listener, word("two"))
				}
			}
		}},
	}, func(s *stage) {
		speaker, listener := s.Spawn("speaker", "speaker"), s.Spawn("listener", "listener")
		s.say(listener, "watch speaker")
		s.say(speaker, "speak")
		s.expect("one", "two", "end of speaker")
	})
}

func watchMissingActor(t *testing.T, runtime Runtime) {
	perform(t, runtime, fragileAndWatcher, func(s *stage) {
		s.say(s.Spawn("watcher", "watcher"), "watch nobody")
		s.expect("end of nobody no such actor")
	})
}

func unwatch(t *testing.T, runtime Runtime) {
	perform(t, runtime, fragileAndWatcher, func(s *stage) {
		a, watcher := s.Spawn("a", "fragile"), s.Spawn("watcher", "watcher")
		s.say(watcher, "watch a", "unwatch a", "unwatch nobody")
		s.say(a, "stop")
		s.expect("a: started 0")
	})
}

func watchFromFormerLife(t *testing.T, runtime Runtime) {
	perform(t, runtime, fragileAndWatcher, func(s *stage) {
		a, watcher := s.Spawn("a", "fragile"), s.Spawn("watcher", "watcher")
		s.say(watcher, "watch a", "panic")
		s.say(a, "stop")
		s.expect("a: started 0")
	})
}

func orderPerSender(t *testing.T, runtime Runtime) {
	perform(t, runtime, map[actors.Kind]part{
		"listener": {play: watching},
		"speaker": {play: func(*stage) script {
			return func(ctx actors.Context, text string) {
				listener := neighbor(ctx, "listener")
				if text == "speak" {
					ctx.Send(listener, word("one"))
					ctx.Send(ctx.Self(), word("go on"))
					ctx.Send(listener, word("two"))
				}
				if text == "go on" {
					ctx.Send(listener, word("three"))
				}
			}
		}},
	}, func(s *stage) {
		s.Spawn("listener", "listener")
		s.say(s.Spawn("speaker", "speaker"), "speak")
		s.expect("one", "two", "three")
	})
}

func answers(t *testing.T, runtime Runtime) {
	perform(t, runtime, map[actors.Kind]part{
		"echo": {play: func(*stage) script { return func(ctx actors.Context, text string) { ctx.Reply(word(text)) } }},
		"asker": {play: func(s *stage) script {
			return func(ctx actors.Context, text string) {
				if text == "ask" {
					ctx.Send(neighbor(ctx, "echo"), word("hello"))
				} else if ctx.Sender() == neighbor(ctx, "echo") {
					s.report(text)
				}
			}
		}},
	}, func(s *stage) {
		s.Spawn("echo", "echo")
		s.say(s.Spawn("asker", "asker"), "ask")
		s.expect("hello")
	})
}

// A notification contains the address that was used for the watch, since the watcher knows only this one.
func addresses(t *testing.T, runtime Runtime) {
	perform(t, runtime, map[actors.Kind]part{"fragile": {play: fragile}, "speaker": {play: func(s *stage) script {
		return func(ctx actors.Context, text string) {
			present, former := neighbor(ctx, "a"), neighbor(ctx, "a")
			present.Incarnation = 0
			former.Incarnation++
			switch text {
			case "started 0":
			case "speak":
				ctx.Watch(present)
				ctx.Send(former, word("to a former life"))
				ctx.Send(present, word("to the current life"))
			case "stop":
				ctx.Stop(former)
				ctx.Stop(present)
			default:
				s.report(text)
			}
		}
	}}}, func(s *stage) {
		s.Spawn("a", "fragile")
		speaker := s.Spawn("speaker", "speaker")
		s.say(speaker, "speak")
		s.expect("a: started 0", "a: to the current life")
		s.say(speaker, "stop")
		s.expect("end of a in any life")
	})
}

func reuseName(t *testing.T, runtime Runtime) {
	perform(t, runtime, map[actors.Kind]part{"fragile": {play: fragile}, "parent": {play: func(s *stage) script {
		return func(ctx actors.Context, text string) {
			switch text {
			case "stop":
				ctx.Stop(ctx.Self())
			default: // it has started, or the child has ended
				ctx.Watch(ctx.Spawn("a", "fragile", nil))
			}
		}
	}}, "watcher": {play: watching}}, func(s *stage) {
		parent, watcher := s.Spawn("parent", "parent"), s.Spawn("watcher", "watcher")
		s.Pass(0)
		child := parent
		child.Name = "a"
		s.say(child, "stop")
		s.expect("a: started 0", "a: started 0")
		s.say(watcher, "watch a")
		s.say(parent, "stop")
		s.expect("end of a")
	})
}

func invalidSpawn(t *testing.T, runtime Runtime) {
	for _, wrong := range []struct {
		name string
		kind actors.Kind
	}{{"watcher", "child"}, {"a", "unheard-of"}, {"", "child"}} {
		perform(t, runtime, map[actors.Kind]part{
			"watcher": {play: watching}, "child": {play: silent},
			"parent": {onPanic: actors.StopActor, play: func(s *stage) script {
				return func(ctx actors.Context, text string) {
					if text == "spawn" {
						ctx.Spawn(wrong.name, wrong.kind, nil)
						s.report("it was spawned")
					}
				}
			}},
		}, func(s *stage) {
			watcher, parent := s.Spawn("watcher", "watcher"), s.Spawn("parent", "parent")
			s.say(watcher, "watch parent")
			s.say(parent, "spawn")
			if lines := s.take(); len(lines) != 1 || !strings.HasPrefix(lines[0], "crash of parent spawn") {
				t.Errorf("%q of kind %q: got %q, want the end of the parent with the reason", wrong.name, wrong.kind, lines)
			}
		})
	}
}

// withParent runs a test case with a parent that calls start, and children that pass their messages on to it.
func withParent(t *testing.T, runtime Runtime, start func(ctx actors.Context), want ...string) {
	perform(t, runtime, map[actors.Kind]part{
		"child": {play: func(*stage) script {
			return func(ctx actors.Context, text string) { ctx.Send(neighbor(ctx, "parent"), word(text)) }
		}},
		"parent": {onPanic: actors.StopActor, play: func(s *stage) script {
			return func(ctx actors.Context, text string) {
				if ctx.Sender().IsZero() && text == "started 0" {
					start(ctx)
				} else {
					s.report(strings.TrimPrefix(ctx.Sender().Name+": "+text, ": "))
				}
			}
		}},
	}, func(s *stage) {
		s.Spawn("parent", "parent")
		s.Pass(0)
		s.expect(want...)
	})
}

func anyName(t *testing.T, runtime Runtime) {
	const name = "session ann@example.com #1, 100%"
	withParent(t, runtime, func(ctx actors.Context) {
		child := actors.MustParsePID("parent", ctx.Spawn(name, "child", nil).Text())
		ctx.Watch(child)
		ctx.Send(child, &local.PoisonPill{})
	}, name+": started 0", "end of "+name)
}

func poisonPill(t *testing.T, runtime Runtime) {
	want := []string{"a: started 0"}
	for i := range 100 {
		want = append(want, fmt.Sprint("a: ", i))
	}
	withParent(t, runtime, func(ctx actors.Context) {
		child := ctx.Spawn("a", "child", nil)
		ctx.Watch(child)
		for i := range 100 {
			ctx.Send(child, word(fmt.Sprint(i)))
		}
		ctx.Send(child, &local.PoisonPill{})
		ctx.Send(child, word("too late"))
	}, append(want, "end of a")...)
}

// The successor can use the names of the former actor's children, because it starts after their end.
func respawn(t *testing.T, runtime Runtime) {
	perform(t, runtime, map[actors.Kind]part{
		"leaf": {play: silent},
		"child": {onPanic: actors.StopActor, play: func(s *stage) script {
			received := 0
			return func(ctx actors.Context, text string) {
				if received++; received == 1 {
					ctx.Spawn("leaf", "leaf", nil)
				} else {
					s.report(fmt.Sprint(text, " is message ", received))
				}
			}
		}},
		"parent": {onPanic: actors.StopActor, play: func(s *stage) script {
			var child actors.PID
			return func(ctx actors.Context, text string) {
				switch text {
				case "started 0", "replace":
					for range 3 {
						if !child.IsZero() {
							ctx.Stop(child)
						}
						child = ctx.Spawn("a", "child", nil)
						ctx.Watch(child)
					}
					ctx.Send(child, word("hello"))
				case "stop":
					ctx.Stop(child)
				default:
					s.report(text)
				}
			}
		}},
	}, func(s *stage) {
		parent := s.Spawn("parent", "parent")
		s.Pass(0)
		s.say(parent, "replace")
		s.expect("hello is message 2", "hello is message 2")
		s.say(parent, "stop")
		s.expect("end of a")
	})
}

func watchSuccessor(t *testing.T, runtime Runtime) {
	withParent(t, runtime, func(ctx actors.Context) {
		ctx.Watch(neighbor(ctx, "a"))
		ctx.Watch(ctx.Spawn("a", "child", nil))
	}, "a: started 0")
}
