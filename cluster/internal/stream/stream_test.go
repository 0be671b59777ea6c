package stream

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

func message(text string) *schedulerv1.Event {
	return &schedulerv1.Event{Type: schedulerv1.Event_ERROR.Enum(), Error: &schedulerv1.Event_Error{Message: proto.String(text)}}
}

func receive(s *Stream, messages ...actors.Message) {
	for _, msg := range messages {
		s.Receive(nil, actors.PID{}, msg)
	}
}

// Events are written before the end of the stream, whether it was ended by CloseStream or because the actor stopped.
func TestPendingEventsAreWrittenBeforeEnd(t *testing.T) {
	const want = "41\n" + `{"type":"ERROR","error":{"message":"a"}}` + "41\n" + `{"type":"ERROR","error":{"message":"b"}}`
	for _, test := range []struct {
		end  actors.Message
		want error
	}{
		{&local.CloseStream{}, nil},
		{&local.ActorTerminated{}, ErrActorGone},
		{&local.NodeDisconnected{}, ErrActorGone},
	} {
		s := New(web.ApplicationJSON, 0)
		receive(s, message("a"), message("b"), test.end, message("too late"))
		w := httptest.NewRecorder()
		if err := s.Serve(t.Context(), w); !errors.Is(err, test.want) || test.want == nil && err != nil {
			t.Errorf("%T: Serve returned %v, want %v", test.end, err, test.want)
		}
		if got := strings.ReplaceAll(w.Body.String(), "40\n", "41\n"); got != want {
			t.Errorf("%T: got %q", test.end, got)
		}
	}
}

// Events share chunks up to a maximum size, if the client supports it.
func TestEventsAreCombined(t *testing.T) {
	s := New(web.ApplicationJSON, 0)
	s.batches = true
	receive(s, message("a"), message("b"), message(strings.Repeat("c", chunk)), message("d"), message("e"), &local.CloseStream{})
	w := &pieces{ResponseRecorder: httptest.NewRecorder()}
	if err := s.Serve(t.Context(), w); err != nil {
		t.Fatal(err)
	}
	if len(w.sizes) != 2 || w.sizes[0] < chunk || w.sizes[0]+w.sizes[1] != w.Body.Len() {
		t.Errorf("chunks of %d bytes", w.sizes)
	}
}

// pieces records the size of each write.
type pieces struct {
	*httptest.ResponseRecorder
	sizes []int
}

func (p *pieces) Write(data []byte) (int, error) {
	p.sizes = append(p.sizes, len(data))
	return p.ResponseRecorder.Write(data)
}

// By default, every event is a separate chunk, even if several were queued, for clients that treat a chunk as an event.
func TestSeparateChunks(t *testing.T) {
	s := New(web.ApplicationJSON, 0)
	receive(s, message("a"), message(strings.Repeat("b", 5000)), message("c"), &local.CloseStream{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.Serve(r.Context(), w) }))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
	answer, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(string(answer), "\r\n\r\n")
	chunk := func(record string) string { return fmt.Sprintf("%x\r\n%s\r\n", len(record), record) }
	want := chunk("40\n"+`{"type":"ERROR","error":{"message":"a"}}`) +
		chunk("5039\n"+`{"type":"ERROR","error":{"message":"`+strings.Repeat("b", 5000)+`"}}`) +
		chunk("40\n"+`{"type":"ERROR","error":{"message":"c"}}`) + "0\r\n\r\n"
	if body != want {
		t.Errorf("got %q, want %q", body, want)
	}
}

// The queue of a client that doesn't read is limited, but a single event can exceed the limit.
func TestQueueLimit(t *testing.T) {
	large := message(strings.Repeat("x", 2000))
	s := New(web.ApplicationProtobuf, 1000)
	receive(s, large, &local.CloseStream{})
	w := httptest.NewRecorder()
	if err := s.Serve(t.Context(), w); err != nil || w.Body.Len() < 2000 {
		t.Errorf("a large event alone: %v, %d bytes", err, w.Body.Len())
	}

	s = New(web.ApplicationProtobuf, 1000)
	receive(s, message("small"))
	s.begun = s.begun.Add(-timeout) // and the client has not read since
	receive(s, large)
	if held := cap(s.pending.bytes); held != 0 {
		t.Errorf("a dropped stream holds %d bytes", held)
	}
	receive(s, large)
	w = httptest.NewRecorder()
	if err := s.Serve(t.Context(), w); !errors.Is(err, ErrTooSlow) || w.Body.Len() != 0 {
		t.Errorf("Serve returned %v and wrote %d bytes", err, w.Body.Len())
	}
}

func TestRelayedMessagesEndNoStream(t *testing.T) {
	relayed := &schedulerv1.Event{Type: schedulerv1.Event_MESSAGE.Enum(), Message: &schedulerv1.Event_Message{Data: make([]byte, 400)}}
	s := New(web.ApplicationJSON, 1000)
	for range 100 {
		receive(s, relayed)
	}
	s.begun = s.begun.Add(-timeout) // The client has stopped reading.
	receive(s, message("the last event"), &local.CloseStream{})
	w := httptest.NewRecorder()
	if err := s.Serve(t.Context(), w); err != nil || !strings.Contains(w.Body.String(), "the last event") || w.Body.Len() > 6000 {
		t.Errorf("Serve returned %v and wrote %d bytes", err, w.Body.Len())
	}
}

// The queue of a client that reads can be longer, so that a response with many events is delivered completely.
func TestQueueLimitOfReader(t *testing.T) {
	const events, size = readersShare - 1, 1000
	s := New(web.ApplicationProtobuf, size)
	for range events {
		receive(s, message(strings.Repeat("x", size)))
	}
	receive(s, &local.CloseStream{})
	w := httptest.NewRecorder()
	if err := s.Serve(t.Context(), w); err != nil || w.Body.Len() < events*size {
		t.Errorf("Serve returned %v and wrote %d bytes", err, w.Body.Len())
	}
	s = New(web.ApplicationProtobuf, size)
	for range readersShare + 1 {
		receive(s, message(strings.Repeat("x", size)))
	}
	if err := s.Serve(t.Context(), httptest.NewRecorder()); !errors.Is(err, ErrTooSlow) {
		t.Errorf("Serve returned %v", err)
	}
}

// reports is the messenger of a stream, and records its messages.
type reports struct {
	actors.Messenger
	sent chan actors.Message
}

func (r reports) Send(_ actors.PID, msg actors.Message) { r.sent <- msg }

// slowClient reads an event only when the test allows it.
type slowClient struct {
	*httptest.ResponseRecorder
	taking chan struct{}
}

func (c slowClient) Write(data []byte) (int, error) {
	<-c.taking
	return c.ResponseRecorder.Write(data)
}

// Delivery is reported after all previous events were read, and not earlier.
func TestDeliveryIsReported(t *testing.T) {
	s := New(web.ApplicationJSON, 0)
	messenger := reports{sent: make(chan actors.Message, 1)}
	client := slowClient{httptest.NewRecorder(), make(chan struct{})}
	receive(s, message("a"), message("b"))
	s.Receive(messenger, actors.PID{}, &local.ReportDelivery{FrameworkId: "f"})
	served := make(chan error)
	go func() { served <- s.Serve(t.Context(), client) }()
	for range 2 {
		if len(messenger.sent) > 0 {
			t.Fatal("reported before the client had read everything")
		}
		client.taking <- struct{}{}
	}
	want := &local.EventsDelivered{FrameworkId: "f"}
	if got := <-messenger.sent; !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	// With an empty queue, it is reported immediately.
	s.Receive(messenger, actors.PID{}, &local.ReportDelivery{FrameworkId: "f"})
	if got := <-messenger.sent; !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	receive(s, &local.CloseStream{})
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// Serve returns when the request ends.
func TestClientDisconnects(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := New(web.ApplicationJSON, 0).Serve(ctx, httptest.NewRecorder()); !errors.Is(err, context.Canceled) {
		t.Errorf("Serve returned %v", err)
	}
}

// An event that can't be encoded ends the stream, instead of being skipped silently.
func TestIncompleteEvent(t *testing.T) {
	s := New(web.ApplicationProtobuf, 0)
	receive(s, &schedulerv1.Event{Error: &schedulerv1.Event_Error{}})
	var w bytes.Buffer
	recorder := httptest.NewRecorder()
	recorder.Body = &w
	if err := s.Serve(t.Context(), recorder); err == nil || w.Len() != 0 {
		t.Errorf("Serve returned %v and wrote %d bytes", err, w.Len())
	}
}

// Events in several batches arrive completely and in order.
func TestManyBatches(t *testing.T) {
	s := New(web.ApplicationJSON, 0)
	want := ""
	for i := range 20 {
		event := message(strings.Repeat(string(rune('a'+i)), batchSize/3))
		want += string(codec.AppendRecord(nil, codec.AppendJSON(nil, event)))
		receive(s, event)
	}
	receive(s, &local.CloseStream{})
	w := httptest.NewRecorder()
	if err := s.Serve(t.Context(), w); err != nil || w.Body.String() != want {
		t.Errorf("Serve returned %v and wrote %d bytes, want %d", err, w.Body.Len(), len(want))
	}
	if s.waiting != 0 {
		t.Errorf("%d bytes still count as waiting", s.waiting)
	}
}
