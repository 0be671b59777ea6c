package stream

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

// Pipeline sends calls without waiting for each response. The actor must respond exactly once to each call.
type Pipeline struct {
	gateway   *Gateway
	messenger actors.Messenger
	answers   answers
	asked     int
}

// answers is the adapter that receives the responses.
type answers chan actors.Message

func (a answers) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	select {
	case a <- msg:
	default: // Can't happen with one response per call.
	}
}

// OpenPipeline returns a Pipeline for at most limit calls. The caller must close it.
func (g *Gateway) OpenPipeline(limit int) (*Pipeline, *web.Refusal) {
	s := &Pipeline{gateway: g, answers: make(answers, limit+1)} // one more, for the message that the actor stopped
	messenger, err := g.Messenger.Open(fmt.Sprintf("%s-calls-%d", g.Name, g.opened.Add(1)), s.answers)
	if err != nil {
		return nil, web.Unavailable("Failed to pass calls on: " + err.Error())
	}
	s.messenger = messenger
	messenger.Watch(g.Actor)
	return s, nil
}

// Send sends a call.
func (s *Pipeline) Send(call actors.Message) {
	s.asked++
	s.messenger.Send(s.gateway.Actor, call)
}

// Answers waits for all responses, and returns them in the order of the calls.
func (s *Pipeline) Answers(ctx context.Context) ([]*local.CallAnswered, *web.Refusal) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	all := make([]*local.CallAnswered, 0, s.asked)
	for len(all) < s.asked {
		select {
		case msg := <-s.answers:
			answered, ok := msg.(*local.CallAnswered)
			if !ok {
				return nil, web.Unavailable(fmt.Sprintf("No response from %s: it has stopped", s.gateway.Actor))
			}
			all = append(all, answered)
		case <-ctx.Done():
			return nil, web.Unavailable(fmt.Sprintf("No answer from %s: %v", s.gateway.Actor, ctx.Err()))
		}
	}
	return all, nil
}

// Close closes the pipeline.
func (s *Pipeline) Close() { s.messenger.Close() }

// PrefersBatches reports whether the client supports batches, and confirms it in the response.
func PrefersBatches(w http.ResponseWriter, r *http.Request) bool {
	if r.Header.Get(calls.PreferHeader) != calls.Batches {
		return false
	}
	w.Header().Set(calls.AppliedHeader, calls.Batches)
	return true
}

// batch contains queued records for a client, and their end offsets.
type batch struct {
	bytes []byte
	ends  []int
	// delivered contains functions to call after all records were sent.
	delivered []func()
}

// batchSize is the size at which a new batch begins. A single large buffer would be reallocated several times while it
// grows, and remain in memory until its last record is written.
const batchSize = 1 << 20

// add adds a record and returns its size.
func (b *batch) add(payload []byte) int {
	before := len(b.bytes)
	if len(b.bytes) == 0 && cap(b.bytes) < len(payload) && len(payload) > spareLimit {
		b.bytes = (*large.Get().(*[]byte))[:0]
	}
	b.bytes = codec.AppendRecord(b.bytes, payload)
	b.ends = append(b.ends, len(b.bytes))
	return len(b.bytes) - before
}

// chunk is the approximate maximum size of a chunk with several records.
const chunk = 64 << 10

// write sends every record as a separate HTTP chunk, as Mesos does. RecordIO doesn't require this, but some clients
// treat a chunk as an event, such as mesos-framework of npm, and would lose events that share a chunk. Clients that
// support shared chunks can request them. taken is called for each chunk.
func (b *batch) write(w http.ResponseWriter, control *http.ResponseController, shared bool, taken func()) error {
	begin := 0
	for _, end := range b.ends {
		if shared && end < len(b.bytes) && end-begin < chunk {
			continue
		}
		taken()
		// A write to a client that disappeared would block when the kernel's buffer is full.
		control.SetWriteDeadline(time.Now().Add(web.WriteTimeout))
		if _, err := w.Write(b.bytes[begin:end]); err != nil {
			return err
		}
		if err := control.Flush(); err != nil {
			return err
		}
		begin = end
	}
	return nil
}

// emptied returns an empty batch that reuses the memory of b.
func (b *batch) emptied() batch {
	if cap(b.bytes) <= spareLimit {
		return batch{bytes: b.bytes[:0], ends: b.ends[:0]}
	}
	free := b.bytes
	large.Put(&free)
	return batch{}
}

// spareLimit is the maximum size of the buffer that an idle stream keeps. Ten thousand streams then need at most 160
// MB.
const spareLimit = 16 << 10

// large contains buffers above this size. They are shared, because the next large event, such as the offers of a large
// cluster, is probably for another stream.
var large = sync.Pool{New: func() any { return new([]byte) }}
