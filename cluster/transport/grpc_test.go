package transport_test

import (
	"bytes"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/troupe-project/troupe/cluster/transport/transporttest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestDisconnectWithinFrame(t *testing.T) {
	overEach(t, func(t *testing.T, protocol transporttest.Protocol) {
		n := begin(t)
		f := forgeOver(t, n, protocol)
		f.greet()
		f.Write(1000, []byte("half"))
		f.Close()
		n.expectCount("transport/streams_broken", 1)
		if violations := n.Counters()["transport/violations"]; violations != 0 {
			t.Errorf("%d violations", violations)
		}
	})
}

// Peers that open streams without sending anything don't lock out others, and are disconnected after a timeout.
func TestSilentStreams(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	overEach(t, func(t *testing.T, protocol transporttest.Protocol) {
		n := begin(t, func(s *setting) { s.Limits.Greeting = short })
		var silent []*forger
		for range 100 {
			silent = append(silent, forgeOver(t, n, protocol))
		}
		agent := begin(t)
		agent.messenger.Send(n.configured("echo"), text("hello"))
		agent.expect(text("hello"))
		for _, f := range silent {
			f.AwaitEnd()
		}
	})
}

// Each connection can have one stream. Additional ones are rejected.
func TestManyStreamsOnAConnection(t *testing.T) {
	n := begin(t)
	conn := knock(t, n, http2.ClientPreface)
	frames := http2.NewFramer(conn, conn)
	if err := frames.WriteSettings(); err != nil {
		t.Fatal(err)
	}
	var header bytes.Buffer
	encoder := hpack.NewEncoder(&header)
	const calls = 100
	for i := range uint32(calls) {
		header.Reset()
		for _, field := range [][2]string{
			{":method", "POST"}, {":scheme", "http"}, {":path", "/troupe.wire.Wire/Connect"}, {":authority", "node"}, {"content-type", "application/grpc"},
		} {
			encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
		}
		if err := frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 2*i + 1, BlockFragment: header.Bytes(), EndHeaders: true}); err != nil {
			t.Fatal(err)
		}
	}
	for refused := 0; refused < calls-1; {
		frame, err := frames.ReadFrame()
		if err != nil {
			t.Fatalf("after %d rejections: %v", refused, err)
		}
		if _, ok := frame.(*http2.RSTStreamFrame); ok {
			refused++
		}
	}
}
