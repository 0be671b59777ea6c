// Package stream sends events from an actor to an HTTP client. A Stream is an adapter that queues events, up to a
// maximum size, and writes them as a chunked response.
//
//	actor                      Stream                     client
//	Event, Event, ...  ->      encode, queue
//	                           dequeue, write each    ->  RecordIO, one chunk per record
//	CloseStream        ->      write the rest, end    ->  end of the response
//	                   <-      ActorTerminated            (disconnected, or reads too slowly)
//
// Guarantees: events arrive in order until the stream ends. A client that reads too slowly never uses more memory than
// Limit and one event, and never delays the actor. Such a client is disconnected. It must subscribe again and then
// receives the current state, as after any other disconnection. Messages between schedulers and executors have a limit
// of their own, beyond which they are dropped.
package stream

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/relay"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

// DefaultLimit is the maximum size of queued events for a client that doesn't read. It is enough for the offers of a
// few thousand agents.
const DefaultLimit = 16 << 20

// The limit is higher for a client that reads, because a single call can request the states of two hundred thousand
// tasks.
const (
	// timeout is the time after which a client without progress counts as not reading.
	timeout = 5 * time.Second
	// readersShare is the factor by which the limit is higher for a client that reads.
	readersShare = 5
)

var (
	// ErrTooSlow means that the queue exceeded its limit.
	ErrTooSlow = errors.New("client reads too slowly: it must subscribe again")
	// ErrActorGone means that the actor that sends the events has stopped.
	ErrActorGone = errors.New("the actor behind the stream has stopped")
	// ErrPanicked means that handling an event caused a panic, which is logged.
	ErrPanicked = errors.New("the stream has panicked")
)

// Stream is an actors.Adapter that receives events and CloseStream. Serve writes them to the client.
type Stream struct {
	media   web.MediaType
	limit   int
	batches bool // several events can share a chunk

	mu      sync.Mutex
	full    []batch // full batches of unsent records, oldest first
	pending batch   // the following records
	waiting int     // total size of these records in bytes
	relayed relay.Backlog
	closed  bool   // no more records are accepted
	failure error  // reason why the stream ended, if it failed
	cut     func() // cancels the current write

	wake chan struct{} // contains a token while there is something to do for Serve
	// begun is the time when the client last received an event or had an empty queue.
	begun time.Time
	moved atomic.Int64
}

// New returns a stream that encodes events as media. limit is in bytes; 0 means DefaultLimit.
func New(media web.MediaType, limit int) *Stream {
	if limit <= 0 {
		limit = DefaultLimit
	}
	return &Stream{media: media, limit: limit, wake: make(chan struct{}, 1), begun: time.Now()}
}

// Receive queues an event, ends the stream, or registers a report for when the queued events have been sent.
func (s *Stream) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	defer func() {
		if cause := recover(); cause != nil {
			s.end(ErrPanicked) // otherwise the client would wait for this event forever
			panic(cause)
		}
	}()
	switch msg := msg.(type) {
	case *local.CloseStream:
		s.end(nil)
	case *local.ActorTerminated, *local.NodeDisconnected:
		s.end(ErrActorGone)
	case *local.ReportDelivery:
		s.onDelivery(func() { messenger.Send(from, &local.EventsDelivered{FrameworkId: msg.GetFrameworkId()}) })
	default:
		s.queue(msg)
	}
}

// onDelivery calls report after all queued events have been sent.
func (s *Stream) onDelivery(report func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.pending.delivered = append(s.pending.delivered, report)
		s.notify()
	}
}

func (s *Stream) queue(event proto.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	scratch := scratches.Get().(*[]byte)
	defer scratches.Put(scratch)
	encoded, err := s.encode((*scratch)[:0], event)
	*scratch = encoded
	if err != nil {
		s.fail(err)
		return
	}
	if s.waiting == 0 {
		s.move()
	}
	// A single event may exceed the limit, because it could otherwise never be delivered.
	if relay.Is(event) {
		if !s.relayed.Add(s.waiting, len(encoded), s.room()) {
			return
		}
	} else if others := s.relayed.Others(s.waiting); others > 0 && others+len(encoded) > s.room() {
		s.fail(ErrTooSlow)
		return
	}
	if len(s.pending.bytes) > batchSize {
		s.full = append(s.full, s.pending)
		s.pending = batch{bytes: make([]byte, 0, batchSize+spareLimit)}
	}
	s.waiting += s.pending.add(encoded)
	s.notify()
}

// room returns the current limit of the queue.
func (s *Stream) room() int {
	if time.Since(s.begun)-time.Duration(s.moved.Load()) < timeout {
		return readersShare * s.limit
	}
	return s.limit
}

func (s *Stream) move() { s.moved.Store(int64(time.Since(s.begun))) }

// scratches contains buffers for encoding a single event before it is added to a batch.
var scratches = sync.Pool{New: func() any { return new([]byte) }}

func (s *Stream) encode(dst []byte, event proto.Message) ([]byte, error) {
	if s.media == web.ApplicationProtobuf {
		return codec.AppendSent(dst, event)
	}
	return codec.AppendSentJSON(dst, event), nil
}

func (s *Stream) end(failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.closed, s.failure = true, failure
		s.notify()
	}
}

// fail immediately ends the stream and discards queued events.
func (s *Stream) fail(failure error) {
	s.closed, s.failure = true, failure
	s.full, s.pending, s.waiting = nil, batch{}, 0
	if s.cut != nil {
		s.cut()
	}
	s.notify()
}

func (s *Stream) notify() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// take returns the oldest batch, and reuses spare for new records. If there are more full batches, it must be called
// again.
func (s *Stream) take(spare batch) (records batch, closed bool, failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.full) > 0 {
		records, s.full = s.full[0], s.full[1:]
		s.waiting -= len(records.bytes)
		s.notify()
		return records, false, nil
	}
	records, s.pending, s.waiting = s.pending, spare, 0
	return records, s.closed, s.failure
}

// Serve writes the response. It returns nil after CloseStream and all previous events were written, or an error if the
// client disconnected or the stream failed. Headers must be set before. After an error, the caller must abort the
// connection, so that the client doesn't see a regular end.
func (s *Stream) Serve(ctx context.Context, w http.ResponseWriter) error {
	transport.Subscribed(ctx)
	control := http.NewResponseController(w)
	// Otherwise the server's timeout for reading the request would also end the response.
	control.SetReadDeadline(time.Time{})
	s.onCut(func() { control.SetWriteDeadline(time.Now()) })
	defer s.onCut(nil)
	w.WriteHeader(http.StatusOK)
	if err := control.Flush(); err != nil {
		return err
	}
	var spare batch
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.wake:
		}
		records, closed, failure := s.take(spare)
		if err := records.write(w, control, s.batches, s.move); err != nil {
			_, _, failure = s.take(batch{}) // the stream may have failed during the write
			return errors.Join(failure, err)
		}
		for _, report := range records.delivered {
			report()
		}
		if closed {
			return failure
		}
		spare = records.emptied()
	}
}

func (s *Stream) onCut(cut func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut = cut
}
