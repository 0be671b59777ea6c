package trace

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/codec"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// fileReader reads one file.
type fileReader struct {
	name    string
	source  io.Reader
	closer  io.Closer    // nil if there is nothing to close
	ahead   bytes.Buffer // data read from the source, starting at offset
	offset  int64        // of the current block
	size    int          // size of that block with its framing
	expand  blockDecoder
	records interface{ Next() ([]byte, error) } // records in that block, followed by io.EOF
	marked  records                             // records of a block since format 2
	ended   bool
}

func (f *fileReader) damaged(format string, args ...any) *DamageError {
	return &DamageError{File: f.name, Offset: f.offset, Reason: fmt.Sprintf(format, args...)}
}

// readHeader reads the header of a file. If the header is damaged but blocks follow, it returns the error together with
// a header containing the known data. The blocks can then be read: their checksums prove that the file is a recording.
func (f *fileReader) readHeader() (*tracepb.Header, *DamageError) {
	header, err := parseHeader(f.peek())
	var damage *DamageError
	if err != nil {
		if f.size = f.findBlock(0); f.size < 0 {
			return nil, f.damaged("%v", err)
		}
		header = headerOfName(f.name)
		damage = f.damaged("the header is corrupted: reading continues after it, with unknown build and flags, and the behaviors of this build")
	}
	// Older builds must be able to recognize a newer format, regardless of the other fields.
	if header.GetFormat() > format {
		return nil, f.damaged("the recording has format %d, but this version supports at most %d: read it with the build that wrote it (%s) or a newer one",
			header.GetFormat(), format, header.GetBuild())
	}
	return header, damage
}

// peek returns the outer RecordIO record at offset without consuming it.
func (f *fileReader) peek() ([]byte, error) {
	source := io.MultiReader(bytes.NewReader(f.ahead.Bytes()), io.TeeReader(f.source, &f.ahead))
	encoded, err := codec.NewRecordReader(source, maxExpanded).Next()
	f.size = len(codec.AppendRecordHeader(nil, len(encoded))) + len(encoded)
	return encoded, err
}

// endsUnwritten reports whether the rest of a file ends with zeros. A power cut leaves them if the file's size has reached the disk
// before its content. A single zero can also be the last byte of a block.
func endsUnwritten(rest []byte) bool {
	return len(rest) > 0 && bytes.HasSuffix(rest, make([]byte, min(len(rest), 4)))
}

// maxSearched is the maximum distance to search for the next block after damage.
const maxSearched = 64 << 20

// findBlock returns the distance to the next complete block, searching from the given distance; -1 if there is none.
func (f *fileReader) findBlock(from int) int {
	for {
		if from < f.ahead.Len() {
			if at := f.expand.firstBlock(f.ahead.Bytes()[from:]); at >= 0 {
				return from + at
			}
		}
		if f.ahead.Len() >= maxSearched {
			return -1
		}
		if n, _ := io.CopyN(&f.ahead, f.source, int64(max(f.ahead.Len(), 1<<16))); n == 0 {
			return -1
		}
	}
}

// next returns the next record, or nil at the end. After damage, it continues with the next readable data, if any.
func (f *fileReader) next() (*tracepb.Record, *DamageError) {
	for !f.ended {
		if f.records == nil {
			if damage := f.nextBlock(); damage != nil {
				return nil, damage
			}
			continue
		}
		encoded, err := f.records.Next()
		if err == io.EOF {
			f.records = nil
			continue
		}
		record := &tracepb.Record{}
		if err == nil {
			err = proto.Unmarshal(encoded, record)
		}
		if err != nil {
			f.records = nil
			return nil, f.damaged("the block contains an invalid record: %v", err)
		}
		return record, nil
	}
	return nil, nil
}

func (f *fileReader) nextBlock() *DamageError {
	f.ahead.Next(f.size)
	f.offset += int64(f.size)
	encoded, err := f.peek()
	if err == io.EOF {
		f.ended = true
		return nil
	}
	if err != nil {
		err = fmt.Errorf("expected the next block here: %w", err)
	}
	var content []byte
	if err == nil {
		content, err = f.expand.expand(encoded)
	}
	if err != nil {
		f.size = f.findBlock(1) // its length may be damaged
		f.ended = f.size < 0
		if f.ended && (errors.Is(err, io.ErrUnexpectedEOF) || endsUnwritten(f.ahead.Bytes())) {
			err = errors.New("the file ends within a block; the recording process did not exit normally")
		}
		return f.damaged("%v", err)
	}
	// In format 1, a block contains RecordIO and begins with a digit, which isn't a valid key of Records. The header is
	// therefore not needed.
	if len(content) > 0 && content[0] >= '0' && content[0] <= '9' {
		f.records = codec.NewRecordReader(bytes.NewReader(content), maxExpanded)
	} else {
		f.marked.rest = content
		f.records = &f.marked
	}
	return nil
}

func (f *fileReader) close() error {
	f.expand.close()
	if f.closer == nil {
		return nil
	}
	return f.closer.Close()
}

// Join combines several recorders; it returns nil if there are none.
func Join(recorders ...actors.Recorder) actors.Recorder {
	switch len(recorders) {
	case 0:
		return nil
	case 1:
		return recorders[0]
	}
	return joined(recorders)
}

type joined []actors.Recorder

// Record implements actors.Recorder.
func (j joined) Record(life actors.Life) actors.Tape {
	var tapes joinedTapes
	for _, recorder := range j {
		if tape := recorder.Record(life); tape != nil {
			tapes = append(tapes, tape)
		}
	}
	switch len(tapes) {
	case 0:
		return nil
	case 1:
		return tapes[0]
	}
	return tapes
}

type joinedTapes []actors.Tape

func (j joinedTapes) each(tell func(actors.Tape)) {
	for _, tape := range j {
		tell(tape)
	}
}

func (j joinedTapes) Received(from actors.PID, timer actors.Timer, now time.Time, msg actors.Message) {
	j.each(func(t actors.Tape) { t.Received(from, timer, now, msg) })
}

func (j joinedTapes) Sent(to actors.PID, msg actors.Message) {
	j.each(func(t actors.Tape) { t.Sent(to, msg) })
}

func (j joinedTapes) TimerSet(timer actors.Timer, after time.Duration, msg actors.Message) {
	j.each(func(t actors.Tape) { t.TimerSet(timer, after, msg) })
}

func (j joinedTapes) TimerCancelled(timer actors.Timer) {
	j.each(func(t actors.Tape) { t.TimerCancelled(timer) })
}

func (j joinedTapes) ChildSpawned(child actors.PID, kind actors.Kind, config actors.Message) {
	j.each(func(t actors.Tape) { t.ChildSpawned(child, kind, config) })
}

func (j joinedTapes) Watched(pid actors.PID)   { j.each(func(t actors.Tape) { t.Watched(pid) }) }
func (j joinedTapes) Unwatched(pid actors.PID) { j.each(func(t actors.Tape) { t.Unwatched(pid) }) }
func (j joinedTapes) Stopped(pid actors.PID)   { j.each(func(t actors.Tape) { t.Stopped(pid) }) }
func (j joinedTapes) IDDrawn(id string)        { j.each(func(t actors.Tape) { t.IDDrawn(id) }) }

func (j joinedTapes) Counted(name string, n int64) {
	j.each(func(t actors.Tape) { t.Counted(name, n) })
}

func (j joinedTapes) TurnEnded(panicked string) {
	j.each(func(t actors.Tape) { t.TurnEnded(panicked) })
}

func (j joinedTapes) Ended() { j.each(func(t actors.Tape) { t.Ended() }) }

// actorNumbers makes the numbers of actors and turns unique across several recordings, and tracks the current actors.
type actorNumbers struct {
	actors, turns         uint64 // highest numbers so far
	firstActor, firstTurn uint64 // offsets for the current recording
	alive                 map[uint64]bool
}

// nextRecording starts the recording of another process, which contains none of the previous actors.
func (n *actorNumbers) nextRecording() {
	n.firstActor, n.firstTurn = n.actors, n.turns
	n.alive = map[uint64]bool{}
}

// follow renumbers a record and tracks the actors in it.
func (n *actorNumbers) follow(record *tracepb.Record) {
	switch record := record.GetRecord().(type) {
	case *tracepb.Record_LifeBegun:
		record.LifeBegun.Actor = n.actor(record.LifeBegun.GetActor())
		n.alive[record.LifeBegun.Actor] = true
	case *tracepb.Record_Turn:
		record.Turn.Actor = n.actor(record.Turn.GetActor())
		record.Turn.Number += n.firstTurn
		n.turns = max(n.turns, record.Turn.Number)
	case *tracepb.Record_LifeEnded:
		record.LifeEnded.Actor = n.actor(record.LifeEnded.GetActor())
		delete(n.alive, record.LifeEnded.Actor)
	case *tracepb.Record_Gap:
		record.Gap.Actor = n.actor(record.Gap.GetActor())
		delete(n.alive, record.Gap.Actor)
	}
}

func (n *actorNumbers) actor(number uint64) uint64 {
	number += n.firstActor
	n.actors = max(n.actors, number)
	return number
}

// living returns the current actors and clears the list.
func (n *actorNumbers) living() []uint64 {
	living := slices.Sorted(maps.Keys(n.alive))
	clear(n.alive)
	return living
}
