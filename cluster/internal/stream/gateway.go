package stream

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
)

// AskTimeout is the timeout for an actor's response to a call. Actors usually respond within milliseconds, so a timeout
// indicates a defect. It must be below web.WriteTimeout, because otherwise the error couldn't be sent.
const AskTimeout = 20 * time.Second

// Gateway forwards calls of HTTP clients to an actor, and its events to the clients.
type Gateway struct {
	// Messenger sends calls to the actor, and opens an adapter for each stream.
	Messenger actors.Messenger
	// Actor handles the calls.
	Actor actors.PID
	// Name is the name prefix of the streams' adapters: "stream" results in "stream-1".
	Name string
	// Limit is the maximum size of each stream's queue in bytes; 0 means DefaultLimit.
	Limit int
	Count web.Counter
	Log   zerolog.Logger

	opened atomic.Uint64
}

// Call forwards a call that doesn't open a stream, and sends the actor's response.
func (g *Gateway) Call(w http.ResponseWriter, r *http.Request, call actors.Message) {
	answered, refusal := g.ask(r.Context(), call)
	if refusal != nil {
		refusal.Send(w)
		return
	}
	answer(w, answered)
}

// Subscribe opens a stream, sends the call that subscription creates for it, and sends events until either side ends
// the stream. If the actor rejects the call, the response is its error, and the stream is closed. With batches, several
// events can share a chunk.
func (g *Gateway) Subscribe(w http.ResponseWriter, r *http.Request, media web.MediaType, batches bool, subscription func(pid string) actors.Message) {
	s := New(media, g.Limit)
	s.batches = batches
	messenger, err := g.Messenger.Open(fmt.Sprintf("%s-%d", g.Name, g.opened.Add(1)), s)
	if err != nil {
		web.Unavailable("Failed to open a stream: " + err.Error()).Send(w)
		return
	}
	// The actor watches the stream, so closing it always notifies the actor.
	defer messenger.Close()
	messenger.Watch(g.Actor)
	answered, refusal := g.ask(r.Context(), subscription(messenger.Self().Text()))
	if refusal != nil {
		refusal.Send(w)
		return
	}
	if answered.Status != http.StatusOK {
		answer(w, answered)
		return
	}
	w.Header().Set("Content-Type", string(media))
	if err := s.Serve(r.Context(), w); err != nil {
		g.broken(messenger, r, err)
		panic(http.ErrAbortHandler) // closes the connection without a regular end of the response
	}
}

// broken logs why a stream ended unexpectedly. A disconnected client is not an error.
func (g *Gateway) broken(messenger actors.Messenger, r *http.Request, err error) {
	g.Count("http/streams_broken", 1)
	event := g.Log.Debug()
	if errors.Is(err, ErrTooSlow) {
		g.Count("http/streams_dropped", 1)
		event = g.Log.Warn()
	}
	event.Err(err).Str("stream", messenger.Self().String()).Str("client", r.RemoteAddr).Msg("stream broken")
}

func (g *Gateway) ask(ctx context.Context, call actors.Message) (*local.CallAnswered, *web.Refusal) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	reply, err := g.Messenger.Ask(ctx, g.Actor, call)
	if err != nil {
		return nil, web.Unavailable(fmt.Sprintf("No answer from %s: %v", g.Actor, err))
	}
	answered, ok := reply.(*local.CallAnswered)
	if !ok || http.StatusText(int(answered.Status)) == "" || answered.Status < http.StatusOK {
		g.Log.Error().Str("actor", g.Actor.String()).Msg("actor returned an unexpected response to a call")
		return nil, web.Refuse(http.StatusInternalServerError, "")
	}
	return answered, nil
}

// answer sends the actor's response. If it is an error, the header for the stream is removed.
func answer(w http.ResponseWriter, answered *local.CallAnswered) {
	w.Header().Del(IDHeader)
	status := int(answered.Status)
	switch {
	case len(answered.Consequences) > 0:
		web.SendUnaccepted(w, answered.Consequences)
	case status >= http.StatusBadRequest:
		web.Refuse(status, strings.TrimRight(answered.Message, "\n")).Send(w)
	case answered.Message != "":
		web.Text(w, status, answered.Message)
	default:
		web.Empty(w, status)
	}
}

// IDHeader identifies a scheduler's subscription in the response to SUBSCRIBE, and in every later call.
const IDHeader = "Mesos-Stream-Id"
