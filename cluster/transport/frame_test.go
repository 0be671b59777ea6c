package transport

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/messages/wire"
)

const testLimit = 1 << 20

// The generated code decodes frames that were encoded by hand.
func TestFramesMatchProtoDefinition(t *testing.T) {
	items := []byte("any bytes")
	encoded := append(appendFrameHead(nil, frame{acknowledged: 300, items: items, urgent: true, leadership: leadership{cluster: 9, epoch: 7}, masters: 5, authentication: "proof"}), items...)
	got := &wire.Frame{}
	if err := proto.Unmarshal(encoded, got); err != nil {
		t.Fatal(err)
	}
	want := &wire.Frame{Acknowledged: proto.Uint64(300), Items: items, Urgent: proto.Bool(true), Epoch: proto.Uint64(7), Cluster: proto.Uint64(9),
		Masters: proto.Uint64(5), Authentication: proto.String("proof")}
	if !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestItemsMatchProtoDefinition(t *testing.T) {
	message := wrapperspb.String("hello")
	body, _ := proto.Marshal(message)
	l := queuedMessage{header: header{to: "a", from: "b", name: "google.protobuf.StringValue"}, message: body}
	asLetter := l.appendTo(nil)
	for _, c := range []struct {
		encoded []byte
		want    *wire.Item
	}{
		{asLetter, &wire.Item{Item: &wire.Item_Letter{Letter: &wire.Letter{
			To: &l.to, From: &l.from, Type: &l.name, Message: body,
		}}}},
		{l.appendContinuation(nil), &wire.Item{Item: &wire.Item_Continuation{Continuation: body}}},
		{appendWatch(nil, itemWatch, "a", "b"), &wire.Item{Item: &wire.Item_Watch{Watch: &wire.Watch{
			Target: proto.String("a"), Watcher: proto.String("b"),
		}}}},
		{appendWatch(nil, itemUnwatch, "a", "b"), &wire.Item{Item: &wire.Item_Unwatch{Unwatch: &wire.Watch{
			Target: proto.String("a"), Watcher: proto.String("b"),
		}}}},
		{appendEnded(nil, &wire.Ended{Target: proto.String("a"), Watcher: proto.String("b"), Crashed: proto.Bool(true)}),
			&wire.Item{Item: &wire.Item_Ended{Ended: &wire.Ended{
				Target: proto.String("a"), Watcher: proto.String("b"), Crashed: proto.Bool(true),
			}}}},
	} {
		got := &wire.Item{}
		if err := proto.Unmarshal(c.encoded[1:], got); err != nil {
			t.Fatal(err)
		}
		if int(c.encoded[0]) != len(c.encoded)-1 || !proto.Equal(got, c.want) {
			t.Errorf("got %v of length %d, want %v of length %d", got, c.encoded[0], c.want, len(c.encoded)-1)
		}
		if rest, ok, err := new(item).next(c.encoded, testLimit); !ok || err != nil || len(rest) != 0 {
			t.Errorf("our own item %v is decoded as %v, %v, rest %v", c.want, ok, err, rest)
		}
	}
}

func TestSplitItems(t *testing.T) {
	whole := appendWatch(appendWatch(nil, itemWatch, "first", "watcher"), itemWatch, "second", "watcher")
	rest, ok, err := new(item).next(whole, testLimit)
	if !ok || err != nil {
		t.Fatal(ok, err)
	}
	first := len(whole) - len(rest)
	for end := range first {
		if _, ok, err := new(item).next(whole[:end], testLimit); ok || err != nil {
			t.Errorf("the first %d bytes of an item are decoded as %v, %v", end, ok, err)
		}
	}
}

// FuzzFrame passes arbitrary data in two pieces to a session, as a malicious peer could.
func FuzzFrame(f *testing.F) {
	watch := appendWatch(nil, itemWatch, "target", "watcher")
	f.Add(append(appendFrameHead(nil, frame{acknowledged: 1, items: watch, urgent: true}), watch...), uint(3))
	f.Add(appendEnded(nil, &wire.Ended{Target: proto.String("t"), Watcher: proto.String("w")}), uint(1))
	l := queuedMessage{header: header{to: "a", from: "b", name: "n"}, message: []byte{8, 1}}
	asLetter := l.appendTo(nil)
	f.Add(asLetter, uint(5))
	f.Add([]byte{0x1a, 0x80}, uint(0))
	f.Fuzz(func(t *testing.T, data []byte, cut uint) {
		if parsed, err := parseFrame(data); err == nil {
			again, err := parseFrame(append(appendFrameHead(nil, parsed), parsed.items...))
			if err != nil || again.acknowledged != parsed.acknowledged || !bytes.Equal(again.items, parsed.items) {
				t.Errorf("%v is decoded as %v, %v", parsed, again, err)
			}
			readItems(t, parsed.items, cut)
		}
		readItems(t, data, cut)
	})
}

// readItems decodes a sequence as a whole and in two pieces. The results must be equal.
func readItems(t *testing.T, data []byte, cut uint) {
	at := min(int(cut%1000), len(data))
	whole, wholeErr := countItems(data)
	pieces, piecesErr := countItems(data[:at], data[at:])
	if (wholeErr == nil) != (piecesErr == nil) || whole != pieces {
		t.Errorf("%d items, %v as a whole, %d, %v when split at %d", whole, wholeErr, pieces, piecesErr, at)
	}
}

func countItems(pieces ...[]byte) (total uint64, err error) {
	r := &reading{}
	for _, piece := range pieces {
		count, err := r.each(piece, testLimit, func(*item) error { return nil })
		total += count
		if err != nil {
			return total, err
		}
	}
	return total, nil
}
