package replay

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/trace"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// Difference describes the first effect that differs from the recording.
type Difference struct {
	Actor actors.PID
	Kind  actors.Kind
	// Before contains up to ten previous turns of the actor.
	Before []*tracepb.Turn
	Turn   *tracepb.Turn
	// Position is the index of the effect within the turn, starting at 0. Expected is the recorded effect; nil if the
	// recorded turn had ended. Came is the current effect; nil if the actor has returned, or has panicked with
	// Panicked.
	Position       int
	Expected, Came *tracepb.Effect
	Panicked       string
}

// contextLines is the number of lines to show before the difference.
const contextLines = 10

// maxContextLine is the maximum length of these lines.
const maxContextLine = 240

// String returns a description in several lines: the previous messages, the expected and the current effect, and the
// differing fields.
func (d *Difference) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "the behavior of %s differs: turn %d, effect %d, at %s\n",
		d.Actor, d.Turn.GetNumber(), d.Position+1, time.Unix(0, d.Turn.GetNowNanos()).UTC().Format(time.RFC3339Nano))
	for _, line := range d.context() {
		fmt.Fprintf(&b, "    %s\n", clip(line, maxContextLine))
	}
	fmt.Fprintf(&b, "expected  %s\n", d.expected())
	fmt.Fprintf(&b, "actual    %s\n", d.came())
	for _, line := range d.Fields() {
		fmt.Fprintf(&b, "differs   %s\n", line)
	}
	return b.String()
}

// context returns the last lines before the difference, always including the message of the current turn.
func (d *Difference) context() []string {
	turn := d.lines(d.Turn, d.Position)
	if len(turn) > contextLines {
		omitted := len(turn) - contextLines + 1
		return append([]string{turn[0], fmt.Sprintf("  … %s", count(uint64(omitted), "effect"))}, turn[omitted+1:]...)
	}
	var before []string
	for _, earlier := range d.Before {
		before = append(before, d.lines(earlier, len(earlier.GetEffects()))...)
	}
	room := contextLines - len(turn)
	return append(before[max(0, len(before)-room):], turn...)
}

// lines returns the message and the first effects of a turn.
func (d *Difference) lines(turn *tracepb.Turn, effects int) []string {
	lines := []string{DescribeTurn(d.Actor.Name, turn)}
	for _, effect := range turn.GetEffects()[:effects] {
		lines = append(lines, "  "+DescribeEffect(effect))
	}
	if effects == len(turn.GetEffects()) && turn.GetPanicked() != "" && turn != d.Turn {
		lines = append(lines, "  panic: "+turn.GetPanicked())
	}
	return lines
}

func (d *Difference) expected() string {
	switch {
	case d.Expected != nil:
		return DescribeEffect(d.Expected)
	case d.Turn.GetPanicked() != "":
		return "panic: " + d.Turn.GetPanicked()
	}
	return "the end of the turn"
}

func (d *Difference) came() string {
	switch {
	case d.Came.GetEffect() != nil:
		if drawn, ok := d.Came.GetEffect().(*tracepb.Effect_IdDrawn); ok && drawn.IdDrawn == "" {
			return "a new ID is generated"
		}
		return DescribeEffect(d.Came)
	case d.Panicked != "":
		return "panic: " + d.Panicked
	}
	return "the end of the turn"
}

// Fields returns the differences between two effects of the same kind, or nothing if they can't be compared.
func (d *Difference) Fields() []FieldDifference {
	if d.Expected == nil || d.Came == nil {
		return nil
	}
	expected, came := proto.CloneOf(d.Expected), proto.CloneOf(d.Came)
	recorded, now := messageOf(expected), messageOf(came)
	if currentName(recorded) != now.GetType() {
		return nil
	}
	var fields []FieldDifference
	if recordedMessage, err := trace.Unmarshal(recorded); err == nil && recordedMessage != nil {
		if cameMessage, err := trace.Unmarshal(now); err == nil {
			fields = Fields(recordedMessage, cameMessage)
			recorded.Type, recorded.Content, now.Content = now.GetType(), nil, nil // don't show the encoded content as well
		}
	}
	return append(envelope(expected, came), fields...)
}

// envelope returns the differences outside of the message: receivers, times and names.
func envelope(expected, came *tracepb.Effect) []FieldDifference {
	var fields []FieldDifference
	for _, field := range Fields(expected, came) {
		// Omit the kind of effect: sent.to becomes to. Effects of different kinds can't be compared.
		_, name, ok := strings.Cut(field.Path, ".")
		if !ok {
			continue
		}
		field.Path = name
		fields = append(fields, field)
	}
	return fields
}

// receiver is the receiver of an effect. The order of effects is compared for each receiver separately, since an actor
// may change the order between different receivers. Timers and IDs belong to the actor itself, and each counter is a
// separate receiver.
type receiver struct {
	actor   actors.PID
	counter string
	itself  bool
}

var timersAndIDs = receiver{itself: true}

func on(actor actors.PID) receiver { return receiver{actor: actor} }

// order records which effects of a turn have been repeated: all before next, and those in ahead.
type order struct {
	next int
	// at is the index of the current effect.
	at    int
	ahead map[int]bool
	// waiting contains the indices of effects by receiver. It is created when an actor first deviates from the recorded
	// order.
	waiting map[receiver][]int
}

// expected returns the next recorded effect on a receiver; nil if there is none.
func (t *turn) expected(by receiver) *tracepb.Effect {
	o, effects := &t.order, t.record.GetEffects()
	o.at = o.next
	if o.next == len(effects) || t.receiverOf(effects[o.next]) == by {
		return t.recorded()
	}
	if o.waiting == nil {
		o.waiting, o.ahead = map[receiver][]int{}, map[int]bool{}
		for i, effect := range effects[o.next:] {
			to := t.receiverOf(effect)
			o.waiting[to] = append(o.waiting[to], o.next+i)
		}
	}
	positions := o.waiting[by]
	for len(positions) > 0 && (positions[0] < o.next || o.ahead[positions[0]]) {
		positions = positions[1:]
	}
	o.waiting[by] = positions
	if len(positions) == 0 {
		return nil
	}
	o.at = positions[0]
	return t.recorded()
}

// recorded returns the recorded effect at the current position; nil at the end of the turn.
func (t *turn) recorded() *tracepb.Effect {
	if effects := t.record.GetEffects(); t.order.at < len(effects) {
		return effects[t.order.at]
	}
	return nil
}

// repeated advances the current position.
func (o *order) repeated() {
	if o.at != o.next {
		o.ahead[o.at] = true
		return
	}
	for o.next++; o.ahead[o.next]; o.next++ {
	}
}

func (t *turn) receiverOf(effect *tracepb.Effect) receiver {
	var actor string
	switch effect := effect.GetEffect().(type) {
	case *tracepb.Effect_Sent_:
		actor = effect.Sent.GetTo()
	case *tracepb.Effect_Spawned_:
		actor = effect.Spawned.GetPid()
	case *tracepb.Effect_Watched:
		actor = effect.Watched
	case *tracepb.Effect_Unwatched:
		actor = effect.Unwatched
	case *tracepb.Effect_Stopped:
		actor = effect.Stopped
	case *tracepb.Effect_Counted_:
		return receiver{counter: effect.Counted.GetName()}
	default:
		return timersAndIDs
	}
	pid, _ := t.cast.pid(actor) // An invalid PID matches no receiver, so each effect counts as a difference.
	return on(t.complete(pid))
}
