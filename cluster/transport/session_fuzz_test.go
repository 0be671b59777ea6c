package transport

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"testing"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/messages/wire"
)

// streamOf returns a stream that contains frames and discards writes.
func streamOf(frames ...[]byte) *stream {
	var in bytes.Buffer
	for _, frame := range frames {
		binary.Write(&in, binary.BigEndian, uint32(len(frame)))
		in.Write(frame)
	}
	return &stream{in: bufio.NewReader(&in), out: io.Discard}
}

// FuzzSession passes two arbitrary frames from a peer with many permissions to a node. The node must not panic, and
// must release everything that belongs to the session.
func FuzzSession(f *testing.F) {
	t, err := Listen(Config{
		Advertise: "127.0.0.1:0", Log: zerolog.Nop(), Limits: Limits{Message: testLimit, Watches: 100},
		Allow: []Rule{{From: "*", To: []string{"*"}, Messages: []string{"troupe.wire.*", "google.protobuf.*"}}},
	})
	if err != nil {
		f.Fatal(err)
	}
	n := live.NewNode(live.Config{Address: t.Address(), Log: zerolog.Nop()})
	if err := t.Serve(n.System(), nil, n.Count); err != nil {
		f.Fatal(err)
	}
	seed := func(items ...[]byte) {
		var all []byte
		for _, item := range items {
			all = append(all, item...)
		}
		whole := append(appendFrameHead(nil, frame{items: all, urgent: true}), all...)
		f.Add(whole, whole)
	}
	hello, _ := proto.Marshal(wrapperspb.String("hello"))
	l := queuedMessage{header: header{to: "outside", from: "b", name: "google.protobuf.StringValue"}, message: hello}
	asLetter := l.appendTo(nil)
	reason, name := "reason", "outside"
	seed(asLetter, appendWatch(nil, itemWatch, "outside", "w"), appendWatch(nil, itemUnwatch, "outside", "w"))
	seed(appendWatch(nil, itemWatch, "nobody", "w"), appendEnded(nil, &wire.Ended{Target: &name, Watcher: &name, Reason: &reason}))
	f.Fuzz(func(test *testing.T, first, second []byte) {
		peer := Peer{Address: "127.0.0.1:0", Incarnation: 7, Kind: "agent"}
		s := newSession(t, peer, false, streamOf(first, second), func() {})
		t.enter(s)
		if s.run() == nil {
			test.Error("a session ended without a reason")
		}
		if len(t.Peers()) != 0 || t.assembly.Load() != 0 {
			test.Errorf("left behind: %v, %d bytes", t.Peers(), t.assembly.Load())
		}
	})
}
