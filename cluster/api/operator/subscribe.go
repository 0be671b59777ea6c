package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/local"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/rights"
)

// HeartbeatInterval is the interval of heartbeats to subscribers of a master.
const HeartbeatInterval = 15 * time.Second

// SubscribersLimit is the default maximum number of subscribers, as in Mesos.
const SubscribersLimit = 1000

const (
	// NextEvent is a header that Mesos doesn't have. The response to SUBSCRIBE contains the number of the first event
	// after the state, as "master:number". To resume, a client adds the number of events received since and sends the
	// header with its request. The response then begins with the next event, without the state. If the master no longer
	// has these events, or is another one, the response begins with the state as usual.
	NextEvent = "Troupe-Next-Event"
	// streamEnded is a trailer with the reason why the master ended a stream.
	streamEnded = "Troupe-Stream-Ended"
)

var (
	errTermOver = errors.New("this master is no longer leading; subscribe to the leading master")
	errTooMany  = errors.New("disconnected as the oldest of too many subscribers; see --max_operator_event_stream_subscribers")
)

// Subscribers manages the streams of SUBSCRIBE. All streams read the same events of the view at their own pace. A
// subscriber that is too slow is disconnected and must subscribe again. A stream therefore only needs memory for the
// data that is being written.
type Subscribers struct {
	// Messenger opens an adapter for each stream, which is notified when Actor, the master, stops.
	Messenger actors.Messenger
	Actor     actors.PID
	// Name is the name prefix of the adapters.
	Name string
	// Limit is the maximum number of streams. Above it, the oldest one is closed. 0: SubscribersLimit.
	Limit int
	Count web.Counter
	Log   zerolog.Logger

	// Services records the services among the subscribers; nil: they aren't recorded.
	Services *Services

	mu     sync.Mutex
	opened uint64
	open   []*subscriber // oldest first
}

// subscriber is the adapter of a stream.
type subscriber struct{ end context.CancelCauseFunc }

// Receive ends the stream when the master stops leading.
func (s *subscriber) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	switch msg.(type) {
	case *local.ActorTerminated, *local.NodeDisconnected:
		s.end(errTermOver)
	}
}

// admit returns the context of a new stream, and a function to call at its end.
func (s *Subscribers) admit(request context.Context) (context.Context, func(), error) {
	ctx, end := context.WithCancelCause(request)
	one := &subscriber{end}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opened++
	messenger, err := s.Messenger.Open(fmt.Sprintf("%s-operator-%d", s.Name, s.opened), one)
	if err != nil {
		end(err)
		return nil, nil, err
	}
	messenger.Watch(s.Actor)
	s.open = append(s.open, one)
	if len(s.open) > cmp.Or(s.Limit, SubscribersLimit) {
		s.open[0].end(errTooMany)
		s.open = s.open[1:]
	}
	return ctx, func() {
		end(nil)
		messenger.Close()
		s.remove(one)
	}, nil
}

func (s *Subscribers) remove(one *subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(other *subscriber) bool { return other == one })
}

// subscribe handles SUBSCRIBE, which returns the state and then all changes.
func (m *Master) subscribe(q *masterQuestion) {
	w, r, media := q.w, q.r, q.media
	q.response = nil
	ctx, leave, err := m.Subscribers.admit(r.Context())
	if err != nil {
		web.Unavailable("Failed to open a stream: " + err.Error()).Send(w)
		return
	}
	defer leave()
	if !access.Of(r).IsLimited() { // A user must not make the master expect a service.
		defer m.Subscribers.Services.follow(r)()
	}
	transport.Subscribed(ctx)
	events := m.View.Subscribe()
	defer events.Close()
	// Permissions are updated at each heartbeat, because a stream can exist longer than an ACL.
	who := func() rights.Set { return m.Access.Rights(r, access.MasterCalls, masterv1.Call_SUBSCRIBE.String()) }
	var snapshot *web.Body
	if !events.Resume(r.Header.Get(NextEvent)) {
		var state *view.EncodedState
		state, snapshot = m.subscribed(who(), media)
		events.Follow(state)
	}
	w.Header().Set("Content-Type", string(media))
	w.Header().Set(NextEvent, events.Position())
	w.Header().Set("Trailer", streamEnded)
	out := newRecords(ctx, w)
	err = m.follow(out, r, media, who, events, snapshot)
	m.Subscribers.ended(r, err)
	if errors.Is(err, view.ErrMissed) {
		out.end(err)
		return
	}
	out.abort() // so that the client sees an error instead of a regular end
}

// ended logs why a stream ended. A disconnected client is not an error.
func (s *Subscribers) ended(r *http.Request, err error) {
	s.Count("http/streams_broken", 1)
	event := s.Log.Debug()
	if errors.Is(err, view.ErrMissed) {
		s.Count("http/streams_dropped", 1)
		event = s.Log.Warn()
	}
	event.Err(err).Str("client", r.RemoteAddr).Msg("operator's stream ended")
}

// follow sends the state, unless the client has it, and then all events that the client may view, until ctx ends or the
// client is too slow.
func (m *Master) follow(out *records, r *http.Request, media web.MediaType, who func() rights.Set, events *view.Subscription, snapshot *web.Body) error {
	if snapshot != nil {
		if err := out.long(snapshot); err != nil {
			return err
		}
	}
	out.takeOver(r)
	form, encode := view.InJSON, jsonChunk
	if media == web.ApplicationProtobuf {
		form, encode = view.InProtobuf, protobufChunk
	}
	heartbeat := &view.Event{Type: masterv1.Event_HEARTBEAT}
	for {
		if err := out.send(heartbeat.Encoded(form, encode)); err != nil {
			return err
		}
		if err := m.relay(out, events, who(), form, encode); err != nil {
			return err
		}
	}
}

// relay sends events until the next heartbeat is due.
func (m *Master) relay(out *records, events *view.Subscription, who rights.Set, form view.Form, encode func(*view.Event) []byte) error {
	quiet, stop := context.WithTimeoutCause(out.ctx, HeartbeatInterval, errQuiet)
	defer stop()
	for {
		err := events.Await(quiet)
		if err == nil {
			err = m.relayBatch(quiet, out, events, who, form, encode)
		}
		if errors.Is(err, errQuiet) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

const (
	// batchLimit is the approximate maximum size of a batch. Slow readers receive several consecutive batches.
	batchLimit = 64 << 10
	// batchEvents is the maximum number of events in a batch. A subscriber can be hundreds of thousands behind.
	batchEvents = 1000
	// pausePerSubscriber and longestPause determine the pause between batches. Writing to a client costs much more than
	// encoding an event, so with more subscribers, more events are collected for one write.
	pausePerSubscriber = 500 * time.Microsecond
	longestPause       = 500 * time.Millisecond
)

// relayBatch sends the events that exist now in one write, and then waits for more.
func (m *Master) relayBatch(quiet context.Context, out *records, events *view.Subscription, who rights.Set, form view.Form, encode func(*view.Event) []byte) error {
	list, err := events.Until(min(events.End(), events.Number()+batchEvents))
	if err != nil {
		return err
	}
	var chunks []byte
	for _, event := range list {
		if len(chunks) > batchLimit {
			break
		}
		events.Skip(events.Number() + 1)
		if seen := event.To(who); seen != nil {
			chunks = append(chunks, seen.Encoded(form, encode)...)
		}
	}
	if err := out.send(chunks); err != nil || events.Number() < events.End() {
		return err
	}
	select {
	case <-time.After(min(time.Duration(m.View.Subscribers())*pausePerSubscriber, longestPause)):
		return nil
	case <-quiet.Done():
		return context.Cause(quiet)
	}
}

var errQuiet = errors.New("a heartbeat is due")
