package contract

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
)

// World is a node of the runtime under test, with a clock controlled by the test.
type World interface {
	// Spawn starts an actor without a parent. A runtime for a single actor supports only one call.
	Spawn(name string, kind actors.Kind) actors.PID
	// Send delivers a message from outside of the actors.
	Send(to actors.PID, msg actors.Message)
	// Pass advances the clock and handles everything that is due by then.
	Pass(d time.Duration)
}

// Runtime creates a world with the given kinds, calls the test with it, and closes it.
type Runtime func(t *testing.T, kinds map[actors.Kind]actors.Spec, play func(World))

// script handles a word. It receives "started" at the beginning of a life.
type script func(ctx actors.Context, word string)

// stage collects the output of the actors in a test case.
type stage struct {
	World
	t *testing.T

	mu    sync.Mutex
	lines []string
}

// player is an actor that follows a script.
type player struct {
	stage  *stage
	script script
}

func (p player) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		p.script(ctx, fmt.Sprintf("started %d", msg.GetRestarts()))
	case *local.ActorTerminated:
		p.script(ctx, describe(msg))
	case *wrapperspb.StringValue:
		p.script(ctx, msg.Value)
	}
}

// describe formats a notification: "crash of a on request". It distinguishes complete addresses from those without an
// incarnation.
func describe(notice *local.ActorTerminated) string {
	pid, err := actors.ParsePID(notice.GetPid())
	if err != nil {
		return "a notice with an " + err.Error()
	}
	what, where := "end of ", ""
	if notice.GetCrashed() {
		what = "crash of "
	}
	if pid.Incarnation == 0 {
		where = " in any life"
	}
	return strings.TrimSpace(what + pid.Name + where + " " + notice.GetReason())
}

// neighbor returns the address of an actor with that name on the same node.
func neighbor(ctx actors.Context, name string) actors.PID {
	pid := ctx.Self()
	pid.Name = name
	return pid
}

func word(text string) actors.Message { return wrapperspb.String(text) }

func (s *stage) report(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = append(s.lines, line)
}

// say sends words to an actor from outside and handles everything that follows immediately.
func (s *stage) say(to actors.PID, words ...string) {
	for _, text := range words {
		s.Send(to, word(text))
	}
	s.Pass(0)
}

// take returns the output since the last call.
func (s *stage) take() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines := s.lines
	s.lines = nil
	return lines
}

func (s *stage) expect(want ...string) {
	s.t.Helper()
	s.compare(s.take(), want)
}

func (s *stage) compare(lines, want []string) {
	s.t.Helper()
	if !slices.Equal(lines, want) {
		s.t.Errorf("the actors reported\n  %s\nwant\n  %s", strings.Join(lines, "\n  "), strings.Join(want, "\n  "))
	}
}

// part is one kind of actor in a test case.
type part struct {
	play    func(s *stage) script
	onPanic actors.Policy
}

// perform runs a test case in a separate world.
func perform(t *testing.T, runtime Runtime, parts map[actors.Kind]part, play func(s *stage)) {
	t.Helper()
	s := &stage{t: t}
	kinds := map[actors.Kind]actors.Spec{}
	for kind, part := range parts {
		kinds[kind] = actors.Spec{OnPanic: part.onPanic, New: func(actors.Message) actors.Actor { return player{s, part.play(s)} }}
	}
	runtime(t, kinds, func(world World) {
		s.World = world
		play(s)
	})
}
