package balancer

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/http/httpguts"
)

// smallBody is the size up to which a request body is read first, so that it can be sent again. Larger ones are streamed.
const smallBody = 16 << 10

// discardTimeout is how long the rest of an upload is read after the response.
const discardTimeout = time.Second

var errBody = errors.New("incomplete request body")

// prepareBody sets content or body, unless the request has no body.
func (x *exchange) prepareBody() error {
	r := x.request
	if r.ContentLength == 0 {
		return nil
	}
	x.control.EnableFullDuplex() // Otherwise, the header of the response discards the rest of an upload.
	body := &streamedBody{request: r, control: x.control, stall: x.proxy.stall, multiplexed: r.ProtoMajor > 1}
	if isGRPC(r) {
		body.stall = 0 // A client can keep a stream open without sending.
	}
	if r.ContentLength < 0 || r.ContentLength > smallBody || r.Header["Expect"] != nil {
		x.body, body.trailer = body, http.Header{}
		body.copyTrailer()
		body.announced = slices.Sorted(maps.Keys(body.trailer))
		return nil
	}
	var err error
	x.content, err = io.ReadAll(body)
	x.buffered = true
	return err
}

// discardUpload gives a client of HTTP/2 time to end an upload after an early response. The server resets a stream whose
// handler returns before that, and some clients, such as curl 7.88, then drop the response.
func (o *outcome) discardUpload(r *http.Request) {
	if r.ProtoMajor == 1 || r.ContentLength == 0 || o.buffered || isGRPC(r) || o.body != nil && o.body.result() == io.EOF {
		return
	}
	control := http.NewResponseController(o.ResponseWriter)
	control.Flush()
	control.SetReadDeadline(time.Now().Add(discardTimeout))
	if o.body != nil {
		o.body.reading.Wait()
	}
	io.Copy(io.Discard, r.Body)
}

// streamedBody is the body of a request, which fails if the client stalls. Its methods for the exchange accept nil.
type streamedBody struct {
	request     *http.Request
	control     *http.ResponseController
	stall       time.Duration // 0: no limit
	multiplexed bool          // The deadline of HTTP/2 also expires between two reads.
	// trailer is complete at the end of the body; announced are the names that the client has announced.
	trailer   http.Header
	announced []string

	mu sync.Mutex
	// The transport can still read after the exchange has ended, when neither request nor control may be used any more.
	started, complete, failed, ended bool
	completed                        time.Time
	reading                          sync.WaitGroup
}

func (b *streamedBody) copyTrailer() {
	for name, values := range b.request.Trailer {
		if b.trailer != nil && httpguts.ValidHeaderFieldName(name) && !isForwarding(name) {
			b.trailer[name] = values
		}
	}
}

func (b *streamedBody) start() { b.update(func() { b.started = true }) }

// Read implements io.Reader.
func (b *streamedBody) Read(into []byte) (int, error) {
	open := false
	b.update(func() {
		open = true
		b.reading.Add(1)
		if b.started = true; b.stall > 0 {
			b.control.SetReadDeadline(time.Now().Add(b.stall))
		}
	})
	if !open {
		return 0, b.result()
	}
	defer b.reading.Done()
	n, err := b.request.Body.Read(into)
	b.update(func() {
		if b.complete = err == io.EOF; b.complete {
			b.completed = time.Now()
			b.copyTrailer()
		}
		if b.failed, b.ended = err != nil && err != io.EOF, err != nil; b.multiplexed || err == io.EOF {
			b.control.SetReadDeadline(time.Time{})
		}
	})
	return n, err
}

// Close keeps the body open for the next attempt, unless it has been read. The server closes it at the end.
func (b *streamedBody) Close() error {
	if b.multiplexed && b.isStarted() {
		return b.request.Body.Close() // The transport of HTTP/2 waits for its read to return.
	}
	return nil
}

func (b *streamedBody) update(change func()) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.ended {
		change()
	}
}

// end interrupts a read in progress, which the server of HTTP/1 doesn't allow after the handler has returned.
func (b *streamedBody) end() {
	interrupted := false
	b.update(func() { b.ended, interrupted = true, !b.multiplexed })
	if interrupted {
		b.control.SetReadDeadline(time.Now())
		b.reading.Wait()
		b.control.SetReadDeadline(time.Now().Add(discardTimeout)) // Unread data would reset the connection before the response arrives.
	}
}

// result returns the error for reads after the end.
func (b *streamedBody) result() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.complete {
		return io.EOF
	}
	return errBody
}

// sentSince returns the time at which the instance has received the whole request, or false if it hasn't yet. For a request without a
// streamed body, that time is began.
func (b *streamedBody) sentSince(began time.Time) (time.Time, bool) {
	if b == nil {
		return began, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.completed, b.complete
}

// isUnread reports whether the next bytes of an HTTP/1 connection still belong to the body.
func (b *streamedBody) isUnread() bool { return b != nil && !b.multiplexed && b.result() != io.EOF }

func (b *streamedBody) isStarted() bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.started
}

func (b *streamedBody) hasFailed() bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failed
}
