package replay

import (
	"fmt"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/trace"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// cast contains the actors that exist at the current position of the recording.
type cast struct {
	kinds map[actors.Kind]actors.Spec
	wants func(actors.PID) bool // nil means all

	header *tracepb.Header
	lives  map[uint64]*life
	pids   map[string]actors.PID // parsed PIDs by text
}

// life is a life of an actor, from its start to its end.
type life struct {
	begun *tracepb.LifeBegun
	self  actors.PID
	// core is nil if the life can't be replayed; reason says why. Both are empty if the actor wasn't selected.
	core   actors.Actor
	reason string

	tally  *Tally
	recent recent
	moved  bool // it has received a message since it began
}

func newCast(kinds map[actors.Kind]actors.Spec, wants func(actors.PID) bool) *cast {
	return &cast{kinds: kinds, wants: wants, lives: map[uint64]*life{}, pids: map[string]actors.PID{}}
}

// open handles the beginning of a new file. Actors of a different recording are dropped.
func (c *cast) open(header *tracepb.Header) {
	if header == c.header {
		return
	}
	if c.header.GetRecording() != header.GetRecording() {
		clear(c.lives)
	}
	c.header = header
}

// begin creates an actor. If the recording only continues in another file, it returns the existing life and isNew is
// false. If the recorded state can't be restored, it returns the life together with an error, and the life can't be
// replayed.
func (c *cast) begin(begun *tracepb.LifeBegun) (l *life, isNew bool, err error) {
	self, err := c.pid(begun.GetPid())
	if err != nil {
		return nil, false, fmt.Errorf("actor %d: %w", begun.GetActor(), err)
	}
	known := c.lives[begun.GetActor()]
	if known != nil && known.core != nil && begun.GetHasImage() && known.self == self && known.begun.GetRestarts() == begun.GetRestarts() {
		return known, false, nil
	}
	l = &life{begun: begun, self: self}
	c.lives[begun.GetActor()] = l
	if c.wants != nil && !c.wants(self) {
		return l, true, nil
	}
	spec, isKnown := c.kinds[actors.Kind(begun.GetKind())]
	if !isKnown {
		l.reason = fmt.Sprintf("actors of kind %q are unknown to this program", begun.GetKind())
		return l, true, nil
	}
	if l.core, err = construct(spec, begun); err != nil {
		l.reason = "this build can't " + err.Error()
		return l, true, fmt.Errorf("%s: %w", self, err)
	}
	return l, true, nil
}

// construct creates an actor in its state at the beginning of the life.
func construct(spec actors.Spec, begun *tracepb.LifeBegun) (core actors.Actor, err error) {
	config, err := trace.Unmarshal(begun.GetConfig())
	if err != nil {
		return nil, fmt.Errorf("read its config: %w", err)
	}
	defer func() {
		if cause := recover(); cause != nil {
			core, err = nil, fmt.Errorf("construct it: panic: %v", cause)
		}
	}()
	core = spec.New(config)
	if begun.GetHasImage() {
		if err := image.Decode(begun.GetImage(), core); err != nil {
			return nil, fmt.Errorf("read the image of its state: %w", err)
		}
	}
	return core, nil
}

// forget removes an actor about which the recording contains no further information.
func (c *cast) forget(actor uint64) { delete(c.lives, actor) }

// pid parses a PID.
func (c *cast) pid(text string) (actors.PID, error) {
	if pid, known := c.pids[text]; known {
		return pid, nil
	}
	pid, err := actors.ParsePID(text)
	if err != nil {
		return actors.PID{}, err
	}
	if len(c.pids) >= maxPIDs {
		clear(c.pids)
	}
	c.pids[text] = pid
	return pid, nil
}

// maxPIDs limits the cache, since a recording can contain many streams and executors with unique names.
const maxPIDs = 1 << 16

// recent stores the last turns of a life, which are shown before a difference.
type recent struct {
	turns [contextLines]*tracepb.Turn
	next  int
}

func (r *recent) add(turn *tracepb.Turn) {
	r.turns[r.next%len(r.turns)] = turn
	r.next++
}

// list returns the turns, oldest first.
func (r *recent) list() []*tracepb.Turn {
	var turns []*tracepb.Turn
	for i := max(0, r.next-len(r.turns)); i < r.next; i++ {
		turns = append(turns, r.turns[i%len(r.turns)])
	}
	return turns
}
