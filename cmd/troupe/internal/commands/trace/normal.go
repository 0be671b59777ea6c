package trace

import (
	"hash/fnv"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/replay/text"
	"github.com/troupe-project/troupe/messages/pattern"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// normalization contains the types of differences that are ignored in a comparison.
type normalization struct{ ignoreIDs, ignoreTimes *bool }

// normalizer converts the turns of an actor, or the names of all actors, to texts that can be compared.
type normalizer struct {
	normalization
	ids map[string]string // by text, numbered in the order of occurrence
}

func (n normalization) new() *normalizer {
	return &normalizer{normalization: n, ids: map[string]string{}}
}

var (
	// Strings with escaped bytes are encoded messages, which can contain IDs.
	ids = pattern.Of(`"(?:[^"\\]|\\.)*\\(?:x|\d)(?:[^"\\]|\\.)*"|[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}|uuid:(?:\{value:)?"(?:[^"\\]|\\.)*"|#[0-9a-f]+|127\.0\.0\.1:\d+|port:\d+`)
	// Seconds and nanoseconds in this century, and times in text form.
	times = pattern.Of(`\b[1-3]\d{18}\b|\b[1-3]\d{9}(?:\.\d+)?\b|\b[1-3]\.\d+e\+09\b|\b20\d\d-\d\d-\d\dT[0-9:.]+Z|nanos:\d+`)
)

// sum returns a hash of the received message and the effects.
func (n *normalizer) sum(turn *tracepb.Turn) uint64 {
	// The numbers of actors and turns depend on other actors.
	turn = proto.CloneOf(turn)
	turn.Actor, turn.Number = 0, 0
	if *n.ignoreTimes {
		turn.NowNanos = 0
		for _, effect := range turn.GetEffects() {
			if set := effect.GetTimerSet(); set != nil {
				set.AfterNanos = 0 // the jitter depends on IDs
			}
		}
	}
	var out strings.Builder
	writer, err := text.NewWriter(&out, &tracepb.Header{})
	if err == nil {
		err = writer.Write(&tracepb.Record{Record: &tracepb.Record_Turn{Turn: turn}})
	}
	if err != nil {
		return 0 // a strings.Builder returns no errors
	}
	hash := fnv.New64a()
	hash.Write([]byte(n.text(out.String())))
	return hash.Sum64()
}

// text removes ignored parts from a text.
func (n *normalizer) text(text string) string {
	if *n.ignoreIDs {
		text = ids().ReplaceAllStringFunc(text, n.number)
	}
	if *n.ignoreTimes {
		text = times().ReplaceAllString(text, "TIME")
	}
	return text
}

// number replaces an ID by the number of different IDs before it.
func (n *normalizer) number(id string) string {
	number, known := n.ids[id]
	if !known {
		number = "id-" + strconv.Itoa(len(n.ids))
		n.ids[id] = number
	}
	return number
}
