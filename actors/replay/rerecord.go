package replay

import (
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/trace"
	tracepb "github.com/troupe-project/troupe/messages/trace"
	"github.com/troupe-project/troupe/messages/version"
)

// Rerecord delivers the recorded messages again to the selected actors of known kinds, and returns the recording with
// their current effects. Everything else stays the same. Timers that are no longer set don't fire.
func Rerecord(source Source, options Options) (*Recording, error) {
	again := &Recording{Header: proto.CloneOf(source.Header())}
	if trace.MadeBy(again.Header) != "" {
		again.Header.Version, again.Header.Behaviours = version.Number, nil
	}
	c := newCast(options.Kinds, options.Actor)
	retakes := map[*life]*rerecordedLife{}
	for {
		record, err := source.Next()
		if err == io.EOF {
			return again, nil
		}
		if err != nil {
			return again, err
		}
		c.open(again.Header)
		switch kind := record.GetRecord().(type) {
		case *tracepb.Record_LifeBegun:
			_, isNew, err := c.begin(kind.LifeBegun)
			if err != nil {
				return again, err
			}
			if !isNew {
				continue // an image of the recorded state, which is outdated
			}
		case *tracepb.Record_LifeEnded:
			c.forget(kind.LifeEnded.GetActor())
		case *tracepb.Record_Gap:
			c.forget(kind.Gap.GetActor())
		case *tracepb.Record_Turn:
			l := c.lives[kind.Turn.GetActor()]
			if l == nil || l.core == nil {
				break
			}
			if retakes[l] == nil {
				retakes[l] = newRerecordedLife(c, l)
			}
			turn, err := retakes[l].turn(kind.Turn)
			if err != nil {
				return again, fmt.Errorf("turn %d of %s: %w", kind.Turn.GetNumber(), l.self, err)
			}
			if turn == nil {
				continue
			}
			record = &tracepb.Record{Record: &tracepb.Record_Turn{Turn: turn}}
		}
		again.Records = append(again.Records, record)
	}
}

// rerecordedLife is a life that receives the recorded messages again, regardless of its effects.
type rerecordedLife struct {
	cast *cast
	life *life
	// recorded contains the timers that were set in the recording so far. pending contains those set by the current
	// code, with their messages.
	recorded  map[uint64]bool
	pending   map[uint64]*tracepb.Payload
	lastTimer uint64
	drawn     uint64
}

func newRerecordedLife(c *cast, l *life) *rerecordedLife {
	return &rerecordedLife{cast: c, life: l, recorded: map[uint64]bool{}, pending: map[uint64]*tracepb.Payload{}, lastTimer: unrecorded}
}

// unrecorded is the first ID for timers that were not set in the recording.
const unrecorded = 1 << 32

// turn returns the turn with the current effects; nil for a timer that doesn't fire any more.
func (r *rerecordedLife) turn(record *tracepb.Turn) (*tracepb.Turn, error) {
	message, due := r.due(record)
	if !due {
		return nil, nil
	}
	msg, err := trace.Unmarshal(message)
	if err != nil {
		return nil, err
	}
	sender, err := r.cast.pid(record.GetFrom())
	if err != nil {
		return nil, err
	}
	ctx := &rerecordContext{
		rerecordedLife: r, sender: sender, record: record, unused: slices.Clone(record.GetEffects()),
		turn: &tracepb.Turn{
			Actor: record.GetActor(), Number: record.GetNumber(), NowNanos: record.GetNowNanos(), From: record.GetFrom(),
			Timer: record.GetTimer(), Message: message,
		},
	}
	ctx.turn.Panicked = receive(r.life.core, ctx, msg)
	return ctx.turn, nil
}

// due returns the message of a turn. For a timer, it is the message that the current code has set. due is false if the
// timer is no longer set. Timers that were set before the beginning of the recording stay unchanged.
func (r *rerecordedLife) due(record *tracepb.Turn) (message *tracepb.Payload, due bool) {
	timer := record.GetTimer()
	message, pending := r.pending[timer]
	known := r.recorded[timer]
	delete(r.pending, timer)
	for _, effect := range record.GetEffects() {
		if set := effect.GetTimerSet(); set != nil {
			r.recorded[set.GetTimer()] = true
		}
	}
	if timer == 0 || !known && !pending {
		return record.GetMessage(), true
	}
	return message, pending
}
