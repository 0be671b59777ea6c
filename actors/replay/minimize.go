package replay

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/panics"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// shrinkPanic removes turns of the life that panics as long as the panic still occurs. It uses the delta debugging
// algorithm of Zeller and Hildebrandt ("Simplifying and isolating failure-inducing input", 2002).
func shrinkPanic(open func() (Source, error), options Options, f *failure, progress func(turns int)) (*Recording, error) {
	source, err := open()
	if err != nil {
		return nil, err
	}
	m := &minimization{options: options, failure: f, progress: progress}
	if err := m.load(source); err != nil {
		return nil, err
	}
	kept := m.turns[:len(m.turns)-1]
	if !m.panics(kept) {
		return nil, fmt.Errorf("the panic in turn %d of %s occurs only with the recorded effects, so the recording can't be shrunk", f.turn.GetNumber(), f.actor)
	}
	for parts := 2; len(kept) > 0; {
		smaller, found := m.without(kept, min(parts, len(kept)))
		switch {
		case found:
			kept, parts = smaller, max(parts-1, 2)
		case parts >= len(kept):
			return m.recording(kept)
		default:
			parts *= 2
		}
	}
	return m.recording(nil)
}

// minimization is the state of the search for unnecessary turns.
type minimization struct {
	options  Options
	failure  *failure
	progress func(turns int)

	header *tracepb.Header
	begun  *tracepb.LifeBegun
	turns  []*tracepb.Record // turns of the life, up to the one that panics
}

// load reads the life that panics.
func (m *minimization) load(source Source) error {
	recording, err := Load(source)
	m.header = recording.Header
	for _, record := range recording.Records {
		if begun := record.GetLifeBegun(); begun != nil && begun.GetPid() == m.failure.actor.Text() {
			isRotation := m.begun != nil && begun.GetHasImage() && m.begun.GetRestarts() == begun.GetRestarts()
			if !isRotation {
				m.begun, m.turns = begun, nil
			}
		}
		turn := record.GetTurn()
		if turn == nil || turn.GetActor() != m.begun.GetActor() {
			continue
		}
		m.turns = append(m.turns, record)
		if turn.GetNumber() == m.failure.turn.GetNumber() {
			return nil
		}
	}
	return fmt.Errorf("can't find turn %d again: %w", m.failure.turn.GetNumber(), err)
}

// without tries to remove one of the given number of parts.
func (m *minimization) without(kept []*tracepb.Record, parts int) (smaller []*tracepb.Record, found bool) {
	for i := range parts {
		from, to := i*len(kept)/parts, (i+1)*len(kept)/parts
		smaller := slices.Concat(kept[:from], kept[to:])
		if m.panics(smaller) {
			return smaller, true
		}
	}
	return nil, false
}

// panics reports whether the last turn still has the same panic with only these turns, and no earlier turn panics.
func (m *minimization) panics(kept []*tracepb.Record) bool {
	if m.progress != nil {
		m.progress(len(kept) + 1)
	}
	again, err := m.rerecord(kept)
	if err != nil {
		return false
	}
	for i, record := range again.Records {
		panicked, isLast := record.GetTurn().GetPanicked(), i == len(again.Records)-1
		if isLast {
			return record.GetTurn().GetNumber() == m.failure.turn.GetNumber() && panicked == m.failure.panicked()
		}
		if panicked != "" {
			return false
		}
	}
	return false
}

func (m *minimization) rerecord(kept []*tracepb.Record) (*Recording, error) {
	begun := &tracepb.Record{Record: &tracepb.Record_LifeBegun{LifeBegun: m.begun}}
	last := m.turns[len(m.turns)-1]
	part := &Recording{Header: m.header, Records: slices.Concat([]*tracepb.Record{begun}, kept, []*tracepb.Record{last})}
	return Rerecord(part.Source(), m.options)
}

// recording returns a recording of the remaining turns. It omits a panic that was not recorded, so that the replay
// still fails.
func (m *minimization) recording(kept []*tracepb.Record) (*Recording, error) {
	again, err := m.rerecord(kept)
	if err != nil {
		return nil, err
	}
	if m.failure.difference != nil {
		again.Records[len(again.Records)-1].GetTurn().Panicked = m.failure.turn.GetPanicked()
	}
	return again, nil
}

// ErrNothingFails is returned for a recording without differences and panics.
var ErrNothingFails = errors.New("nothing fails in this recording: the replay is identical, and no actor panics")

// Shrunk is a minimal recording of a failure.
type Shrunk struct {
	*Recording
	Actor actors.PID
	// Turns is the number of remaining turns of the actor, and Of the number of its turns up to the failure.
	Turns, Of uint64
	// Failure is the failure in the replay of the minimal recording.
	Failure string
}

// Shrink returns the smallest recording it can find with the first failure: the first difference or, without
// differences, the first recorded panic. For a difference, this is an image of the actor's state and one turn. For a
// panic, it is a minimal sequence of turns from the beginning of the life. Shrink replays the result to ensure that the
// failure is the same. It calls open several times, and calls progress, which may be nil, after each attempt.
func Shrink(open func() (Source, error), options Options, progress func(turns int)) (*Shrunk, error) {
	found, err := findFailure(open, options)
	if err != nil {
		return nil, err
	}
	options.Actor = func(pid actors.PID) bool { return pid == found.actor }
	var small *Recording
	if !found.panics() {
		source, err := open()
		if err != nil {
			return nil, err
		}
		part, err := Extract(source, options, Range{found.turn.GetNumber(), found.turn.GetNumber()})
		if err != nil {
			return nil, err
		}
		small = part.Recording
	} else if small, err = shrinkPanic(open, options, found, progress); err != nil {
		return nil, err
	}
	failure, err := found.showsIn(small, options)
	if err != nil {
		return nil, err
	}
	shrunk := &Shrunk{Recording: small, Actor: found.actor, Of: found.turns, Failure: failure}
	for _, record := range small.Records {
		if record.GetTurn() != nil {
			shrunk.Turns++
		}
	}
	return shrunk, nil
}

// failure is the failure that Shrink must preserve.
type failure struct {
	actor      actors.PID
	turn       *tracepb.Turn
	turns      uint64      // turns of the actor up to this one
	difference *Difference // nil if the failure is a recorded panic
}

// panics reports whether the actor panics in this build, whether or not it did in the recording.
func (f *failure) panics() bool { return f.difference == nil || f.difference.Panicked != "" }

// panicked returns the text of the panic.
func (f *failure) panicked() string {
	if f.difference != nil {
		return f.difference.Panicked
	}
	return f.turn.GetPanicked()
}

func findFailure(open func() (Source, error), options Options) (*failure, error) {
	source, err := open()
	if err != nil {
		return nil, err
	}
	watched := &watchForPanics{Source: source, lives: map[uint64]string{}, options: options, turns: map[string]uint64{}}
	result, err := Run(watched, options)
	if d := result.Difference; d != nil {
		return &failure{actor: d.Actor, turn: d.Turn, turns: result.turnsOf(d.Actor) + 1, difference: d}, nil
	}
	if err != nil {
		return nil, err
	}
	if watched.first == nil && result.Messages == 0 {
		return nil, errors.New("nothing to replay: this program doesn't contain the recorded actors, or their state is missing")
	}
	if watched.first == nil {
		return nil, ErrNothingFails
	}
	return watched.first, nil
}

// watchForPanics finds the first recorded panic of an actor that can be replayed.
type watchForPanics struct {
	Source
	options Options
	lives   map[uint64]string // PIDs of actors that can be replayed
	turns   map[string]uint64
	first   *failure
}

func (w *watchForPanics) Next() (*tracepb.Record, error) {
	record, err := w.Source.Next()
	if begun := record.GetLifeBegun(); begun != nil {
		delete(w.lives, begun.GetActor())
		if _, known := w.options.Kinds[actors.Kind(begun.GetKind())]; known {
			w.lives[begun.GetActor()] = begun.GetPid()
		}
	}
	if turn := record.GetTurn(); turn != nil {
		text := w.lives[turn.GetActor()]
		w.turns[text]++
		pid, _ := actors.ParsePID(text)
		wanted := text != "" && (w.options.Actor == nil || w.options.Actor(pid))
		if w.first == nil && wanted && turn.GetPanicked() != "" && turn.GetPanicked() != panics.Injected {
			w.first = &failure{actor: pid, turn: turn, turns: w.turns[text]}
		}
	}
	return record, err
}

// showsIn replays a minimal recording and returns its failure, or an error if the failure is a different one.
func (f *failure) showsIn(small *Recording, options Options) (string, error) {
	result, err := Run(small.Source(), options)
	if err != nil {
		return "", fmt.Errorf("replay of the shrunk recording: %w", err)
	}
	d := result.Difference
	switch {
	case f.difference == nil && d == nil:
		for _, record := range small.Records {
			if turn := record.GetTurn(); turn.GetPanicked() == f.turn.GetPanicked() && turn.GetPanicked() != "" {
				return fmt.Sprintf("%s panics in turn %d: %s\n", f.actor, turn.GetNumber(), turn.GetPanicked()), nil
			}
		}
	case f.difference == nil || d == nil:
	case f.panics() && d.Panicked == f.difference.Panicked,
		!f.panics() && d.Position == f.difference.Position && proto.Equal(d.Came, f.difference.Came):
		return d.String(), nil
	}
	return "", fmt.Errorf("turn %d of %s fails only after all previous turns, so the recording can't be shrunk", f.turn.GetNumber(), f.actor)
}
