package text

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	tracepb "github.com/troupe-project/troupe/messages/trace"

	"github.com/troupe-project/troupe/actors"
)

// signature is the first line of every file.
const signature = family + ", format 1"

// imageLine is the number of characters per line of an image.
const imageLine = 100

// Writer writes a recording in text form.
type Writer struct {
	out   io.Writer
	names map[uint64]string // names of actors, for readers
}

// NewWriter writes the header of a recording. The remarks are written before it; each line must begin with #.
func NewWriter(out io.Writer, header *tracepb.Header, remarks ...string) (*Writer, error) {
	w := &Writer{out: out, names: map[uint64]string{}}
	begin := strings.Join(append([]string{signature}, remarks...), "\n")
	_, err := fmt.Fprintf(out, "%s\nheader %s\n", begin, printMessage(header.ProtoReflect(), 0))
	return w, err
}

// Write writes a complete recording.
func Write(to io.Writer, header *tracepb.Header, records []*tracepb.Record, remarks ...string) error {
	out := bufio.NewWriterSize(to, 1<<16)
	w, err := NewWriter(out, header, remarks...)
	if err != nil {
		return err
	}
	for _, record := range records {
		if err := w.Write(record); err != nil {
			return err
		}
	}
	return out.Flush()
}

// Write appends a record.
func (w *Writer) Write(record *tracepb.Record) error {
	var text []byte
	switch record := record.GetRecord().(type) {
	case *tracepb.Record_LifeBegun:
		text = w.lifeBegun(record.LifeBegun)
	case *tracepb.Record_Turn:
		text = w.turn(record.Turn)
	case *tracepb.Record_LifeEnded:
		text = fmt.Appendf(nil, "\nend %s\n", w.actor(record.LifeEnded.GetActor()))
	case *tracepb.Record_Gap:
		text = fmt.Appendf(nil, "\ngap %s\n", w.actor(record.Gap.GetActor()))
	}
	_, err := w.out.Write(text)
	return err
}

// actor formats an actor's number, with its name if known.
func (w *Writer) actor(number uint64) string {
	digits := strconv.FormatUint(number, 10)
	if name := w.names[number]; name != "" {
		return name + "/" + digits
	}
	return digits
}

func (w *Writer) lifeBegun(life *tracepb.LifeBegun) []byte {
	name := actors.NameOf(life.GetPid())
	if strings.Contains(name, "/") || word(name) != name {
		name = ""
	}
	w.names[life.GetActor()] = name
	text := fmt.Appendf(nil, "\nlife %d %s %s\n", life.GetActor(), word(life.GetPid()), word(life.GetKind()))
	if life.GetRestarts() > 0 {
		text = fmt.Appendf(text, "restarts %d\n", life.GetRestarts())
	}
	if life.GetConfig().GetType() != "" {
		text = append(appendPayload(append(text, "config "...), life.GetConfig()), '\n')
	}
	if life.GetHasImage() {
		text = append(text, "image"...)
		for encoded := base64.StdEncoding.EncodeToString(life.GetImage()); encoded != ""; {
			n := min(imageLine, len(encoded))
			text = append(append(text, "\n "...), encoded[:n]...)
			encoded = encoded[n:]
		}
		text = append(text, '\n')
	}
	return text
}

func (w *Writer) turn(turn *tracepb.Turn) []byte {
	text := fmt.Appendf(nil, "\nturn %d %s %s\n< ", turn.GetNumber(), w.actor(turn.GetActor()),
		time.Unix(0, turn.GetNowNanos()).UTC().Format(time.RFC3339Nano))
	if turn.GetTimer() != 0 {
		text = fmt.Appendf(text, "timer %d ", turn.GetTimer())
	}
	if turn.GetFrom() != "" {
		text = append(append(text, sender(turn.GetFrom())...), ' ')
	}
	text = append(appendPayload(text, turn.GetMessage()), '\n')
	for _, effect := range turn.GetEffects() {
		text = append(appendEffect(append(text, "> "...), effect), '\n')
	}
	if turn.GetPanicked() != "" {
		text = fmt.Appendf(text, "! %s\n", strconv.Quote(turn.GetPanicked()))
	}
	return text
}

func appendEffect(text []byte, effect *tracepb.Effect) []byte {
	switch e := effect.GetEffect().(type) {
	case *tracepb.Effect_Sent_:
		return appendPayload(fmt.Appendf(text, "send %s ", word(e.Sent.GetTo())), e.Sent.GetMessage())
	case *tracepb.Effect_TimerSet_:
		text = fmt.Appendf(text, "after %v timer %d ", time.Duration(e.TimerSet.GetAfterNanos()), e.TimerSet.GetTimer())
		return appendPayload(text, e.TimerSet.GetMessage())
	case *tracepb.Effect_TimerCancelled:
		return fmt.Appendf(text, "cancel %d", e.TimerCancelled)
	case *tracepb.Effect_Spawned_:
		text = fmt.Appendf(text, "spawn %s %s ", word(e.Spawned.GetPid()), word(e.Spawned.GetKind()))
		return appendPayload(text, e.Spawned.GetConfig())
	case *tracepb.Effect_Watched:
		return append(text, "watch "+word(e.Watched)...)
	case *tracepb.Effect_Unwatched:
		return append(text, "unwatch "+word(e.Unwatched)...)
	case *tracepb.Effect_Stopped:
		return append(text, "stop "+word(e.Stopped)...)
	case *tracepb.Effect_IdDrawn:
		return append(text, "id "+word(e.IdDrawn)...)
	case *tracepb.Effect_Counted_:
		return fmt.Appendf(text, "count %s %+d", word(e.Counted.GetName()), e.Counted.GetN())
	}
	return append(text, "unknown"...)
}

// sender formats a PID so that it can't be confused with a message.
func sender(pid string) string {
	if !strings.Contains(pid, "@") || strings.Contains(pid, "{") {
		return strconv.Quote(pid)
	}
	return word(pid)
}

// word quotes a string if it is empty or contains spaces.
func word(text string) string {
	if text == "" || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == '"' || r == 0x7f }) {
		return strconv.Quote(text)
	}
	return text
}
