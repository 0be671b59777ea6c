package transport_test

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/transport/transporttest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/wire"
)

// forger sends forged frames to a node.
type forger struct {
	t *testing.T
	*transporttest.Peer
}

func forge(t *testing.T, n *node) *forger {
	t.Helper()
	return &forger{t, transporttest.Connect(t, n.wire.Address())}
}

// greet exchanges hellos.
func (f *forger) greet() {
	f.t.Helper()
	f.Send(&wire.Frame{Hello: hello()})
	if got := f.receive(); got.GetHello().GetKind() != "agent" {
		f.t.Fatalf("got %v, want hello", got)
	}
}

func (f *forger) receive() *wire.Frame {
	f.t.Helper()
	got, err := f.Receive()
	if err != nil {
		f.t.Fatal(err)
	}
	return got
}

func hello() *wire.Hello {
	return &wire.Hello{
		Address: proto.String("127.0.0.1:0"), Incarnation: proto.Uint64(7), Kind: proto.String("agent"),
		Version: proto.Uint32(1),
	}
}

// sequence joins items as in a frame.
func sequence(items ...*wire.Item) []byte {
	var all []byte
	for _, item := range items {
		encoded, err := proto.Marshal(item)
		if err != nil {
			panic(err)
		}
		all = append(append(all, byte(len(encoded))), encoded...) // lengths below 128
	}
	return all
}

func anonymous(to, kind string, message []byte) *wire.Item {
	return &wire.Item{Item: &wire.Item_Letter{Letter: &wire.Letter{To: &to, Type: &kind, Message: message}}}
}

const stringValue = "google.protobuf.StringValue"

// The node understands frames encoded by protobuf's generated code, and vice versa.
func TestFramesAreValidProtobuf(t *testing.T) {
	n := begin(t)
	f := forge(t, n)
	f.greet()
	body, _ := proto.Marshal(text("hello"))
	letter := anonymous("echo", stringValue, body)
	letter.GetLetter().From = proto.String("me")
	f.Send(&wire.Frame{Items: sequence(letter), Urgent: proto.Bool(true)})
	var items []byte
	acknowledged := uint64(0)
	for len(items) == 0 || acknowledged == 0 {
		got := f.receive()
		items = append(items, got.GetItems()...)
		acknowledged = max(acknowledged, got.GetAcknowledged())
	}
	answer := &wire.Item{}
	if err := proto.Unmarshal(items[1:], answer); err != nil {
		t.Fatal(err)
	}
	want := anonymous("me", stringValue, body)
	want.GetLetter().From = proto.String("echo")
	if !proto.Equal(answer, want) {
		t.Errorf("got %v, want %v", answer, want)
	}
}

func TestInvalidHello(t *testing.T) {
	n := begin(t)
	for _, spoil := range []func(*wire.Frame){
		func(f *wire.Frame) { f.Hello = nil },
		func(f *wire.Frame) { f.Hello.Version = proto.Uint32(2) },
		func(f *wire.Frame) { f.Hello.Incarnation = nil },
		func(f *wire.Frame) { f.Hello.Address = proto.String("nowhere") },
		func(f *wire.Frame) { f.Hello.Address = proto.String("a b:1") },
		func(f *wire.Frame) { f.Hello.Kind = nil },
		func(f *wire.Frame) { f.Items = []byte{1} },
	} {
		frame := &wire.Frame{Hello: hello()}
		spoil(frame)
		f := forge(t, n)
		f.Send(frame)
		f.AwaitEnd()
	}
	n.expectCount("transport/violations", 7)
}

func TestInvalidFramesCloseOnlyTheStream(t *testing.T) {
	n := begin(t, func(s *setting) { s.Limits.Watches = 2 })
	watching := func(target, watcher string) *wire.Item {
		return &wire.Item{Item: &wire.Item_Watch{Watch: &wire.Watch{Target: &target, Watcher: &watcher}}}
	}
	forgeries := map[string]*wire.Frame{
		"a second hello":        {Hello: hello()},
		"unknown item":          {Items: []byte{2, 0x7a, 0}},
		"item of no content":    {Items: []byte{0}},
		"item too long":         {Items: []byte{0xff, 0xff, 0xff, 0xff, 0x0f}},
		"length without end":    {Items: []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}},
		"acknowledged too much": {Acknowledged: proto.Uint64(1000)},
		"to nobody":             {Items: sequence(anonymous("", stringValue, nil))},
		"to the runtime":        {Items: sequence(anonymous("eventstream", stringValue, nil))},
		"unknown type":          {Items: sequence(anonymous("echo", "google.protobuf.Unheard", nil))},
		"protoactor's message":  {Items: sequence(anonymous("echo", "actor.PoisonPill", nil))},
		"local message":         {Items: sequence(anonymous("echo", "troupe.local.ActorTerminated", nil))},
		"bytes of another":      {Items: sequence(anonymous("echo", stringValue, []byte{0xff}))},
		"watch of a secret":     {Items: sequence(watching("secret", "me"))},
		"watcher of no name":    {Items: sequence(watching("echo", ""))},
		"watcher elsewhere":     {Items: sequence(watching("echo", "you@there:1"))},
		"too many watches":      {Items: sequence(watching("echo", "a"), watching("echo", "b"), watching("echo", "c"))},
		"too large a frame":     {Items: make([]byte, 1<<20)},
	}
	count := int64(0)
	for name, frame := range forgeries {
		t.Run(name, func(t *testing.T) {
			f := forge(t, n)
			f.greet()
			f.Send(frame)
			f.AwaitEnd()
			count++
			n.expectCount("transport/violations", count)
		})
	}
	// The node still works.
	if _, err := n.messenger.Ask(t.Context(), n.PID("echo"), text("hello")); err != nil {
		t.Error(err)
	}
}

func TestSilentConnectionsAreClosed(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	n := begin(t, func(s *setting) { s.Limits.Greeting, s.Limits.Idle = short, short })
	silent := map[string]net.Conn{}
	for _, greeting := range []string{"", "P", "POS", "OPTIONS /troupe-frames", "GET / HTTP/1.1\r\n"} {
		conn, err := net.Dial("tcp", n.wire.Address())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, greeting); err != nil {
			t.Fatal(err)
		}
		silent[greeting] = conn
	}
	for greeting, conn := range silent {
		conn.SetReadDeadline(time.Now().Add(patience))
		if _, err := io.Copy(io.Discard, conn); err != nil {
			if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
				t.Errorf("after %q the connection stays open", greeting)
			}
		}
	}
	if got := get(t, &http.Client{}, "http://"+n.wire.Address()+"/"); got != "hello /" {
		t.Errorf("got %q", got)
	}
}

func TestStreamWithoutHelloIsClosed(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	n := begin(t, func(s *setting) { s.Limits.Greeting = short })
	forge(t, n).AwaitEnd()
}

func TestDisconnectWithinFrame(t *testing.T) {
	n := begin(t)
	f := forge(t, n)
	f.greet()
	f.Write(1000, []byte("half"))
	f.Close()
	n.expectCount("transport/streams_broken", 1)
	if violations := n.Counters()["transport/violations"]; violations != 0 {
		t.Errorf("%d violations", violations)
	}
}

// Peers that open streams without sending anything don't lock out others, and are disconnected after a timeout.
func TestSilentStreams(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	n := begin(t, func(s *setting) { s.Limits.Greeting = short })
	var silent []*forger
	for range 100 {
		silent = append(silent, forge(t, n))
	}
	agent := begin(t)
	agent.messenger.Send(n.configured("echo"), text("hello"))
	agent.expect(text("hello"))
	for _, f := range silent {
		f.AwaitEnd()
	}
}
