package replay

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/local"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/internal/panics"
	"github.com/troupe-project/troupe/actors/trace"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

var silent = zerolog.Nop()

// turn is the actors.Context for replaying one turn. It compares each effect with the next recorded effect on the same
// receiver. The first difference ends the turn.
type turn struct {
	cast   *cast
	buffer []byte // used by same
	life   *life
	record *tracepb.Turn
	sender actors.PID
	now    time.Time
	order  order
	// different is the first difference in this turn.
	different *Difference
}

var _ actors.Context = (*turn)(nil)

// diverged is the value of the panic that ends a turn after a difference.
type diverged struct{}

// repeat delivers the message to the actor again. It returns nil if there was no difference.
func (t *turn) repeat(l *life, record *tracepb.Turn) (*Difference, error) {
	msg, err := trace.Unmarshal(record.GetMessage())
	if err != nil {
		return nil, err
	}
	sender, err := t.cast.pid(record.GetFrom())
	if err != nil {
		return nil, err
	}
	t.life, t.record, t.sender, t.order, t.different = l, record, sender, order{}, nil
	t.now = time.Unix(0, record.GetNowNanos()).UTC()
	panicked := receive(l.core, t, msg)
	switch {
	case record.GetPanicked() == panics.Injected && t.order.next == len(record.GetEffects()):
		return nil, nil // The recorded life ends here.
	case t.different != nil:
	case t.order.next < len(record.GetEffects()), panicked != record.GetPanicked():
		t.order.at = t.order.next
		t.different = t.difference(nil)
		t.different.Panicked = panicked
	}
	return t.different, nil
}

// receive returns the text of the actor's panic, if any.
func receive(core actors.Actor, ctx actors.Context, msg actors.Message) (panicked string) {
	defer func() {
		switch cause := recover().(type) {
		case nil, diverged:
		default:
			panicked = fmt.Sprint(cause)
		}
	}()
	core.Receive(ctx, msg)
	return ""
}

// settle continues if this effect equals the recorded one, and ends the turn otherwise.
func (t *turn) settle(same bool, came func() *tracepb.Effect) {
	if same {
		t.order.repeated()
		return
	}
	// An actor can recover from the panic and continue, so keep the first difference.
	if t.different == nil {
		t.different = t.difference(came())
	}
	panic(diverged{})
}

func (t *turn) difference(came *tracepb.Effect) *Difference {
	return &Difference{
		Actor: t.life.self, Kind: actors.Kind(t.life.begun.GetKind()), Before: t.life.recent.list(), Turn: t.record,
		Position: t.order.at, Expected: t.recorded(), Came: came,
	}
}

// complete returns the PID as it may have been recorded, since addresses of the local node can be completed earlier.
func (t *turn) complete(pid actors.PID) actors.PID {
	if pid.Incarnation == 0 && pid.Address == t.life.self.Address {
		pid.Incarnation = t.life.self.Incarnation
	}
	return pid
}

func (t *turn) Self() actors.PID     { return t.life.self }
func (t *turn) Sender() actors.PID   { return t.sender }
func (t *turn) Now() time.Time       { return t.now }
func (t *turn) Log() *zerolog.Logger { return &silent }

func (t *turn) Send(to actors.PID, msg actors.Message) {
	sent := t.expected(on(t.complete(to))).GetSent()
	same := sent != nil && t.same(sent.GetMessage(), msg)
	t.settle(same, func() *tracepb.Effect { return sentEffect(to, msg) })
}

func (t *turn) Reply(msg actors.Message) {
	if !t.sender.IsZero() {
		t.Send(t.sender, msg)
	}
}

func (t *turn) After(d time.Duration, msg actors.Message) actors.Timer {
	set := t.expected(timersAndIDs).GetTimerSet()
	same := set != nil && set.GetAfterNanos() == int64(d) && t.same(set.GetMessage(), msg)
	t.settle(same, func() *tracepb.Effect { return timerSetEffect(actors.Timer(set.GetTimer()), d, msg) })
	return actors.Timer(set.GetTimer())
}

func (t *turn) Cancel(timer actors.Timer) {
	canceled, ok := t.expected(timersAndIDs).GetEffect().(*tracepb.Effect_TimerCancelled)
	same := ok && actors.Timer(canceled.TimerCancelled) == timer
	t.settle(same, func() *tracepb.Effect { return timerCancelledEffect(timer) })
}

// Spawn fails if the recording shows that it failed, since this was caused by the runtime and not by the actor.
func (t *turn) Spawn(name string, kind actors.Kind, config actors.Message) actors.PID {
	effects := t.record.GetEffects()
	if t.order.next == len(effects) && refused(t.record, name) {
		panic(t.record.GetPanicked())
	}
	child := t.life.child(name)
	spawned := t.expected(on(child)).GetSpawned()
	same := spawned != nil && spawned.GetKind() == string(kind) && t.same(spawned.GetConfig(), config)
	t.settle(same, func() *tracepb.Effect { return spawnedEffect(child, kind, config) })
	if t.order.next == len(effects) && refused(t.record, name) {
		panic(t.record.GetPanicked())
	}
	return child
}

// refused reports whether the turn ended because the runtime could not spawn an actor with that name.
func refused(record *tracepb.Turn, name string) bool {
	panicked := record.GetPanicked()
	return strings.HasPrefix(panicked, "spawn "+name+": ") || strings.HasPrefix(panicked, "spawn: ")
}

// child returns the PID of an actor spawned by l.
func (l *life) child(name string) actors.PID {
	return actors.PID{Name: name, Address: l.self.Address, Incarnation: l.self.Incarnation}
}

func (t *turn) Watch(pid actors.PID) {
	_, same := t.expected(on(t.complete(pid))).GetEffect().(*tracepb.Effect_Watched)
	t.settle(same, func() *tracepb.Effect { return watchedEffect(pid) })
}

func (t *turn) Unwatch(pid actors.PID) {
	_, same := t.expected(on(t.complete(pid))).GetEffect().(*tracepb.Effect_Unwatched)
	t.settle(same, func() *tracepb.Effect { return unwatchedEffect(pid) })
}

func (t *turn) Stop(pid actors.PID) {
	_, same := t.expected(on(t.complete(pid))).GetEffect().(*tracepb.Effect_Stopped)
	t.settle(same, func() *tracepb.Effect { return stoppedEffect(pid) })
}

// NewID returns the recorded ID.
func (t *turn) NewID() string {
	drawn, ok := t.expected(timersAndIDs).GetEffect().(*tracepb.Effect_IdDrawn)
	t.settle(ok, func() *tracepb.Effect { return idDrawnEffect("") })
	return drawn.IdDrawn
}

func (t *turn) Count(name string, n int64) {
	counted := t.expected(receiver{counter: name}).GetCounted()
	same := counted != nil && counted.GetN() == n
	t.settle(same, func() *tracepb.Effect { return countedEffect(name, n) })
}

var deterministic = proto.MarshalOptions{Deterministic: true, AllowPartial: true}

// same reports whether msg has the same content as the payload. It usually compares the bytes. These can also differ if
// a secret was masked in the recording, or if another encoder or an older version with fewer fields was used. In this
// case it compares the fields.
func (t *turn) same(payload *tracepb.Payload, msg actors.Message) bool {
	if msg == nil {
		return payload.GetType() == ""
	}
	name := string(msg.ProtoReflect().Descriptor().FullName())
	if name != payload.GetType() && name != currentName(payload) {
		return false
	}
	encoded, err := deterministic.MarshalAppend(t.buffer[:0], msg)
	if err != nil {
		return false
	}
	t.buffer = encoded
	if bytes.Equal(encoded, payload.GetContent()) {
		return true
	}
	recorded, err := trace.Unmarshal(payload)
	return err == nil && recorded != nil && proto.Equal(recorded, trace.AdoptMasks(msg, recorded))
}

// currentName returns the name that the type of a recorded message has in this build.
func currentName(payload *tracepb.Payload) string {
	if current, err := local.FindMessage(protoreflect.FullName(payload.GetType())); err == nil {
		return string(current.Descriptor().FullName())
	}
	return payload.GetType()
}
