package trace

import (
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// encoder converts the contents of tapes to the records of one file.
type encoder struct {
	file     *File
	composer *blockEncoder
	blocks   int // number of the file's blocks when the encoder's memory was last cleared
}

func newEncoder(file *File, mask *mask) encoder {
	return encoder{file: file, composer: newComposer(&file.block, mask)}
}

// item writes an item of the recorder's queue.
func (e *encoder) item(i *item) error {
	switch i.event {
	case lifeBegun:
		return e.lifeBegun(i.tape.number, i.tape.life, i.image)
	case lifeEnded:
		return e.file.Write(&tracepb.Record{Record: &tracepb.Record_LifeEnded{LifeEnded: &tracepb.LifeEnded{Actor: i.tape.number}}})
	case gapBegun:
		return e.file.Write(&tracepb.Record{Record: &tracepb.Record_Gap{Gap: &tracepb.Gap{Actor: i.tape.number}}})
	default:
		return e.turn(i.tape.number, i.number, i.entries)
	}
}

func (e *encoder) lifeBegun(number uint64, life actors.Life, image []byte) error {
	begun := &tracepb.LifeBegun{
		Actor: number, Pid: life.Self.Text(), Kind: string(life.Kind), Restarts: life.Restarts, Image: image, HasImage: image != nil,
	}
	if life.Config != nil {
		content, err := deterministic.Marshal(e.composer.mask.apply(life.Config))
		if err != nil {
			return err
		}
		begun.Config = &tracepb.Payload{Type: string(life.Config.ProtoReflect().Descriptor().FullName()), Content: content}
	}
	return e.file.Write(&tracepb.Record{Record: &tracepb.Record_LifeBegun{LifeBegun: begun}})
}

// turn writes a Turn.
func (e *encoder) turn(actor, number uint64, entries []entry) error {
	c, first := e.composer, &entries[0]
	if e.blocks != e.file.blocks {
		e.blocks = e.file.blocks
		c.forget()
	}
	c.begin(recordsKey)
	c.begin(recordTurn)
	c.number(turnActor, actor)
	c.number(turnNumber, number)
	c.number(turnNow, uint64(first.nanos))
	c.pid(turnFrom, first.pid)
	c.number(turnTimer, first.number)
	c.payload(turnMessage, first.msg)
	for i := range entries[1:] {
		e.effect(&entries[1+i])
	}
	c.end(recordTurn)
	c.end(recordsKey)
	if c.memory.full() {
		return e.file.Flush()
	}
	return e.file.endRecord()
}

// effect writes an Effect, or the end of the turn.
func (e *encoder) effect(entry *entry) {
	c := e.composer
	if entry.what == panicked {
		c.text(turnPanicked, entry.text)
		return
	}
	c.begin(turnEffects)
	switch entry.what {
	case sent:
		c.begin(effectSent)
		c.pid(sentTo, entry.pid)
		c.payload(sentMessage, entry.msg)
		c.end(effectSent)
	case timerSet:
		c.begin(effectTimerSet)
		c.number(timerSetTimer, entry.number)
		c.number(timerSetAfter, uint64(entry.nanos))
		c.payload(timerSetMessage, entry.msg)
		c.end(effectTimerSet)
	case timerCancelled:
		// A field in a oneof must be written even if it is zero.
		c.varint(uint64(effectTimerCancelled))
		c.varint(entry.number)
	case spawned:
		c.begin(effectSpawned)
		c.pid(spawnedPID, entry.pid)
		c.constant(spawnedKind, entry.text)
		c.payload(spawnedConfig, entry.msg)
		c.end(effectSpawned)
	case watched:
		c.pid(effectWatched, entry.pid)
	case unwatched:
		c.pid(effectUnwatched, entry.pid)
	case stopped:
		c.pid(effectStopped, entry.pid)
	case idDrawn:
		c.text(effectIDDrawn, entry.text)
	case counted:
		c.begin(effectCounted)
		c.constant(countedName, entry.text)
		c.number(countedN, entry.number)
		c.end(effectCounted)
	}
	c.end(turnEffects)
}

// Writer records synchronously to one stream, so the same turns result in the same bytes. It is not safe for concurrent
// use. Close returns write errors.
type Writer struct {
	options Options
	file    *File
	encoder encoder
	lives   uint64
	turns   uint64
	failed  error
}

var _ actors.Recorder = (*Writer)(nil)

// NewWriter writes the header. It only uses the options for the header. For reproducible output, set Recording and
// Started. The key for masking secrets is derived from Recording, so don't use this for recordings of real clusters.
func NewWriter(out io.Writer, options Options) (*Writer, error) {
	options.complete()
	mask := newMask([]byte(options.Recording))
	file, err := NewFile(out, options.header(0, mask))
	if err != nil {
		return nil, fmt.Errorf("start the recording: %w", err)
	}
	return &Writer{options: options, file: file, encoder: newEncoder(file, mask)}, nil
}

// Record returns the tape for one life of an actor.
func (w *Writer) Record(life actors.Life) actors.Tape {
	w.lives++
	t := &tape{sink: w, number: w.lives, life: life}
	w.note(w.encoder.lifeBegun(t.number, life, nil))
	return t
}

func (w *Writer) ready(*tape) bool { return w.failed == nil }

func (w *Writer) turn(t *tape, entries []entry) {
	w.turns++
	w.note(w.encoder.turn(t.number, w.turns, entries))
	t.chunk, t.begin = t.chunk[:0], 0
}

func (w *Writer) ended(t *tape) { w.note(w.encoder.item(&item{event: lifeEnded, tape: t})) }

func (w *Writer) note(err error) {
	if err != nil && w.failed == nil {
		w.failed = fmt.Errorf("write the recording: %w", err)
	}
}

// Turns returns the number of recorded turns.
func (w *Writer) Turns() uint64 { return w.turns }

// Close writes the remaining data and returns the first error. It doesn't close the underlying writer.
func (w *Writer) Close() error {
	w.note(w.file.Close())
	return w.failed
}

// deterministic always encodes the same message in the same way. Received messages may lack required fields.
var deterministic = proto.MarshalOptions{Deterministic: true, AllowPartial: true}

// Marshal encodes a message in the format of recordings: deterministically, and with masked secrets. Digests of
// secrets don't change. For nil, it returns nil.
func Marshal(msg actors.Message) *tracepb.Payload {
	if msg == nil {
		return nil
	}
	// Marshal only fails for invalid UTF-8, which no decoder accepts.
	content, _ := deterministic.Marshal(processMask().apply(msg))
	return &tracepb.Payload{Type: string(msg.ProtoReflect().Descriptor().FullName()), Content: content}
}

// Unmarshal returns the message in a payload; nil if it has no type. It fails for unknown types and invalid contents.
func Unmarshal(payload *tracepb.Payload) (actors.Message, error) {
	if payload.GetType() == "" {
		return nil, nil
	}
	messageType, err := local.FindMessage(protoreflect.FullName(payload.GetType()))
	if err != nil {
		return nil, fmt.Errorf("unknown message type %q", payload.GetType())
	}
	msg := messageType.New().Interface()
	if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(payload.GetContent(), msg); err != nil {
		return nil, fmt.Errorf("decode %s: %w", payload.GetType(), err)
	}
	codec.SettleEnums(msg)
	return msg, nil
}
