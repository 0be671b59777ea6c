// Package replay repeats recordings with actors and compares their effects with the recorded ones.
//
// Run replays every actor of a recording whose kind it knows. It constructs each life as recorded, or from an image if
// the recording begins in the middle of the life. The actor receives the same messages at the same times. The content
// of every effect is compared with the recorded one, and its order with other effects on the same receiver. IDs, timers
// and children are those of the recording. The result is the number of turns, or the first difference with the
// preceding effects and the differing fields.
//
// Guarantees:
//   - Effects are compared and never executed, so nothing outside of the process changes.
//   - The same recording and code have the same result, because there are no goroutines, clocks or random numbers.
//   - No recording causes a panic. A panic of the actor is reported as a difference, and invalid records are skipped.
//
// Rerecord repeats a recording and records the actor's current effects. Cut and Shrink create smaller recordings of one
// actor. A recording is any value with the methods of Source: a *trace.Reader, a *text.Reader, or Records.
//
// Tests use package replaytest, and users `troupe trace replay`. See docs/frameworks/traces.md.
package replay

import (
	"fmt"
	"io"
	"strings"

	"github.com/troupe-project/troupe/actors"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// Options select the part of a recording to replay.
type Options struct {
	// Kinds contains the known kinds of actors. Other actors are skipped and listed in the result.
	Kinds map[actors.Kind]actors.Spec
	// Actor selects the actors; nil means all.
	Actor func(actors.PID) bool
	// Until is the number of the last turn to replay; 0 means the end of the recording.
	Until uint64
}

// Tally is the result for one actor, for all of its lives.
type Tally struct {
	Actor             actors.PID
	Kind              actors.Kind
	Messages, Effects uint64
	// Skipped is the number of messages that were not replayed because of Reason.
	Skipped uint64
	Reason  string
}

// Result is the result of a replay.
type Result struct {
	// Actors are in the order of their first records.
	Actors []*Tally
	// Messages and Effects are the numbers of replayed messages and effects without differences.
	Messages, Effects uint64
	// Orphans is the number of messages to actors with unknown state, caused by a gap in the recording.
	Orphans uint64
	// Difference is the first difference; nil if there is none.
	Difference *Difference
}

// Run replays a recording until the first difference. If the recording can't be read completely, it returns an error
// together with the result so far. An actor that can't be created, or that receives a message unknown to this build, is
// skipped from then on. The others are replayed, and the first of these errors is returned at the end.
func Run(source Source, options Options) (*Result, error) {
	r := &run{cast: newCast(options.Kinds, options.Actor), result: &Result{}, tallies: map[actors.PID]*Tally{}}
	r.turn.cast = r.cast
	reading := readAhead(source)
	defer reading.close()
	for r.result.Difference == nil {
		next := reading.next()
		if next.err == io.EOF {
			break
		}
		if next.err != nil {
			return r.result, next.err
		}
		if turn := next.record.GetTurn(); turn != nil && options.Until > 0 && turn.GetNumber() > options.Until {
			continue // later records can contain earlier turns
		}
		r.cast.open(next.header)
		if err := r.take(next.record); err != nil {
			return r.result, err
		}
	}
	return r.result, r.lost
}

// run is the state of a replay.
type run struct {
	cast    *cast
	turn    turn
	result  *Result
	tallies map[actors.PID]*Tally
	lost    error // the first reason why an actor was skipped
}

func (r *run) take(record *tracepb.Record) error {
	switch record := record.GetRecord().(type) {
	case *tracepb.Record_Turn:
		return r.repeat(record.Turn)
	case *tracepb.Record_LifeBegun:
		l, isNew, err := r.cast.begin(record.LifeBegun)
		if l == nil {
			return err
		}
		if err != nil {
			r.lose(err)
		}
		if isNew && (l.core != nil || l.reason != "") {
			r.account(l)
		}
	case *tracepb.Record_LifeEnded:
		r.cast.forget(record.LifeEnded.GetActor())
	case *tracepb.Record_Gap:
		r.cast.forget(record.Gap.GetActor())
	}
	return nil
}

func (r *run) lose(err error) {
	if r.lost == nil {
		r.lost = err
	}
}

// account returns the tally for a new life.
func (r *run) account(l *life) {
	tally := r.tallies[l.self]
	if tally == nil {
		tally = &Tally{Actor: l.self, Kind: actors.Kind(l.begun.GetKind())}
		r.tallies[l.self] = tally
		r.result.Actors = append(r.result.Actors, tally)
	}
	if l.reason != "" {
		tally.Reason = l.reason
	}
	l.tally = tally
}

func (r *run) repeat(record *tracepb.Turn) error {
	l := r.cast.lives[record.GetActor()]
	switch {
	case l == nil:
		r.result.Orphans++
		return nil
	case l.tally == nil:
		return nil // not selected
	case l.core == nil:
		l.tally.Skipped++
		return nil
	}
	difference, err := r.turn.repeat(l, record)
	if err != nil {
		r.lose(fmt.Errorf("turn %d of %s: %w", record.GetNumber(), l.self, err))
		l.core, l.reason = nil, "a received message can't be decoded: "+err.Error()
		l.tally.Reason = l.reason
		l.tally.Skipped++
		return nil
	}
	if difference != nil {
		r.result.Difference = difference
		return nil
	}
	l.recent.add(record)
	effects := uint64(len(record.GetEffects()))
	l.tally.Messages++
	l.tally.Effects += effects
	r.result.Messages++
	r.result.Effects += effects
	return nil
}

// turnsOf returns the number of messages that the actor has received so far, including skipped ones.
func (r *Result) turnsOf(actor actors.PID) (turns uint64) {
	for _, tally := range r.Actors {
		if tally.Actor == actor {
			turns = tally.Messages + tally.Skipped
		}
	}
	return turns
}

// String returns one line per actor, the skipped messages and the total. Without a difference, it ends with
// "identical".
func (r *Result) String() string {
	var b strings.Builder
	for _, tally := range r.Actors {
		fmt.Fprintf(&b, "%s: %s\n", tally.Actor, tally)
	}
	if r.Orphans > 0 {
		fmt.Fprintf(&b, "%s to actors with unknown state, because of a gap in the recording\n", count(r.Orphans, "message"))
	}
	b.WriteString(counts(r.Messages, r.Effects))
	if r.Difference == nil && r.Messages > 0 {
		b.WriteString(", identical")
	}
	b.WriteByte('\n')
	return b.String()
}

// String returns the result without the actor's name.
func (t *Tally) String() string {
	if t.Skipped == 0 {
		return counts(t.Messages, t.Effects)
	}
	skipped := count(t.Skipped, "message") + " skipped, since " + t.Reason
	if t.Messages == 0 {
		return skipped
	}
	return counts(t.Messages, t.Effects) + ", " + skipped
}

func counts(messages, effects uint64) string {
	return count(messages, "message") + ", " + count(effects, "effect")
}

func count(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
