package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// Limits of the number of calls in a request, and of their approximate total size.
const (
	mostCalls = 100
	mostBytes = 1 << 20
)

// outbox contains calls that are made during a request. They are combined in the next one, so that a framework that
// launches thousands of tasks doesn't need a request for each acknowledgment.
type outbox struct {
	mu      sync.Mutex
	waiting []queuedCall
	sending chan struct{} // closed when the queue is empty; nil: nothing is being sent
}

// queuedCall is a call with its sender, who is notified if the call is rejected.
type queuedCall struct {
	messenger actors.Messenger
	from      actors.PID
	call      *schedulerv1.Call
}

// queue sends a call after all previous ones.
func (s *Scheduler) queue(messenger actors.Messenger, from actors.PID, call *schedulerv1.Call) {
	s.outbox.mu.Lock()
	defer s.outbox.mu.Unlock()
	s.outbox.waiting = append(s.outbox.waiting, queuedCall{messenger, from, call})
	if s.outbox.sending == nil {
		s.outbox.sending = make(chan struct{})
		go s.sendQueued()
	}
}

// awaitQueued waits for the responses to all queued calls.
func (s *Scheduler) awaitQueued() {
	s.outbox.mu.Lock()
	sending := s.outbox.sending
	s.outbox.mu.Unlock()
	if sending != nil {
		<-sending
	}
}

// take returns the queued calls. If there are none, the sending goroutine must stop.
func (o *outbox) take() []queuedCall {
	o.mu.Lock()
	defer o.mu.Unlock()
	letters := o.waiting
	if o.waiting = nil; len(letters) == 0 {
		close(o.sending)
		o.sending = nil
	}
	return letters
}

func (s *Scheduler) sendQueued() {
	for letters := s.outbox.take(); len(letters) > 0; letters = s.outbox.take() {
		for len(letters) > 0 {
			sent := s.sendFirst(letters)
			clear(letters[:sent]) // Releases the memory of large launches while thousands of calls may still wait.
			letters = letters[sent:]
		}
	}
}

// sendFirst sends the first call, combined with as many others as possible, and returns their number.
func (s *Scheduler) sendFirst(letters []queuedCall) int {
	var encoded [][]byte
	size := 0
	for _, next := range letters[:min(len(letters), mostCalls)] {
		if len(letters) == 1 || size > mostBytes {
			break
		}
		call, err := s.config.Codec.marshal(next.call)
		if err != nil {
			break // Sent separately, it gets its own error.
		}
		encoded = append(encoded, call)
		size += len(call) + longestHeader
	}
	if len(encoded) < 2 {
		s.call(letters[0].messenger, letters[0].from, letters[0].call)
		return 1
	}
	body := make([]byte, 0, size)
	for _, call := range encoded {
		body = codec.AppendRecord(body, call)
	}
	s.callTogether(letters[:len(encoded)], body)
	return len(encoded)
}

// longestHeader is the maximum size of the header of a call.
const longestHeader = 10

// callTogether sends several calls in one request, and notifies the senders of rejected ones.
func (s *Scheduler) callTogether(letters []queuedCall, body []byte) {
	e := s.send(callTimeout)
	defer s.end(e)
	header := http.Header{"Content-Type": {"application/recordio"}, "Message-Content-Type": {s.config.Codec.contentType}}
	response, err := s.post(e, callsPath, header, body, s.streamID())
	if err != nil {
		for _, l := range letters {
			if statusOf(err) == http.StatusRequestEntityTooLarge { // The master has applied no call, and each may fit alone.
				s.call(l.messenger, l.from, l.call)
			} else {
				s.refuse(l.messenger, l.from, l.call, err)
			}
		}
		return
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		drain(response)
		return
	}
	var refused []struct {
		Call, Status int
		Message      string
	}
	if err := json.NewDecoder(response.Body).Decode(&refused); err != nil {
		s.config.Log.Warn().Err(fmt.Errorf("read rejected calls: %w", err)).Send()
		return
	}
	for _, r := range refused {
		if r.Call >= 0 && r.Call < len(letters) {
			l := letters[r.Call]
			s.refuse(l.messenger, l.from, l.call, &statusError{r.Status, r.Message})
		}
	}
}

// lookForMasters is the interval of connection attempts to a master that refuses connections. They are cheap for the
// master.
const lookForMasters = time.Second

// subscribeWhenReady makes a framework subscribe as soon as the master accepts connections again. The framework's own
// retry delay can grow to half a minute, during which operators would see it as disconnected. ctx ends with the next
// SUBSCRIBE.
func (s *Scheduler) subscribeWhenReady(ctx context.Context, messenger actors.Messenger, framework actors.PID, refused error) {
	for errors.Is(refused, syscall.ECONNREFUSED) {
		if !sleep.For(ctx, lookForMasters) {
			return
		}
		s.mu.Lock()
		masters := s.masters
		s.mu.Unlock()
		for _, address := range masters {
			conn, err := (&net.Dialer{Timeout: lookForMasters}).DialContext(ctx, "tcp", address)
			if err == nil {
				conn.Close()
				messenger.Send(framework, &local.MasterDetected{Pid: messenger.Self().Text(), Same: true})
				return
			}
		}
	}
}

// pendingRequest is a request in progress, or the event stream that it opened.
type pendingRequest struct {
	context.Context
	cancel context.CancelFunc
	// at is the address of the current master, which changes with redirects.
	at string
}

// send begins a request, which the caller must end. Timeout 0 means no limit.
func (s *Scheduler) send(timeout time.Duration) *pendingRequest {
	e := &pendingRequest{}
	if timeout == 0 {
		e.Context, e.cancel = context.WithCancel(context.Background())
	} else {
		e.Context, e.cancel = context.WithTimeout(context.Background(), timeout)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		e.cancel()
	}
	s.requests[e] = true
	return e
}

func (s *Scheduler) end(e *pendingRequest) {
	e.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.requests, e)
}

// leads records the address of the request.
func (s *Scheduler) leads(e *pendingRequest, address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.at = address
}

// identificationTimeout is how long a subscription at an unknown address may stay pending after the leader has changed.
const identificationTimeout = 2 * time.Second

// Follow replaces the configured masters by those that a detector found. It cancels the event stream and pending calls
// to previous masters, because if a host is unreachable, these would otherwise hang for a minute. Requests that have
// already reached one of the new masters continue, under whichever address, because closing the stream would remove a
// framework without a failover timeout.
func (s *Scheduler) Follow(masters ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Equal(masters, s.masters) {
		return
	}
	// Only its response shows whether a subscription at another address has reached the new leader.
	var undecided *pendingRequest
	if s.stream != nil && !s.stream.granted && !slices.Contains(s.masters, s.stream.at) {
		undecided = s.stream.pendingRequest
		time.AfterFunc(identificationTimeout, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if !s.isFollowed(undecided.at) {
				undecided.cancel()
			}
		})
	}
	s.masters = masters
	if !s.isFollowed(s.leader) {
		s.leader = ""
	}
	for e := range s.requests {
		if e != undecided && !s.isFollowed(e.at) {
			e.cancel()
		}
	}
}

// isFollowed reports whether an address leads to one of the current masters. The caller must hold s.mu.
func (s *Scheduler) isFollowed(address string) bool {
	return slices.Contains(s.masters, address) || slices.ContainsFunc([]*subscription{s.stream, s.former}, func(stream *subscription) bool {
		return stream != nil && stream.granted && stream.at == address && slices.Contains(s.masters, stream.announced)
	})
}
