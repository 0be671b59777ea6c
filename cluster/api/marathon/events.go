package marathon

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/variables"
	"github.com/troupe-project/troupe/messages/calls"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

const (
	// outstanding is the maximum number of events that wait for a client. Slower clients are disconnected and can
	// subscribe again.
	outstanding = 1024
	// outstandingBytes limits their size.
	outstandingBytes = 64 << 20
	// beat is the interval of empty lines, which keep idle connections open and detect broken ones.
	beat = 10 * time.Second
	// writeTimeout is the timeout for sending an event.
	writeTimeout = 30 * time.Second
)

// stream is the adapter that queues events for a client.
type stream struct {
	events chan queuedEvent
	size   atomic.Int64 // of the queued events
}

type queuedEvent struct {
	*pb.Event
	size int64
}

// Receive implements actors.Adapter.
func (s *stream) Receive(messenger actors.Messenger, _ actors.PID, msg actors.Message) {
	event, ok := msg.(*pb.Event)
	if !ok {
		return
	}
	size := int64(proto.Size(event))
	if len(s.events) == outstanding || s.size.Add(size) > outstandingBytes {
		messenger.Close()
		close(s.events) // Nothing is received after Close.
		return
	}
	s.events <- queuedEvent{event, size}
}

func clientIP(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return host
}

// events handles /v2/events, which sends all events as server-sent events.
func (g *Gateway) events(w http.ResponseWriter, r *http.Request, _ []string) {
	who, frames, allowsAnyType := access.Rights(r), &g.exactFrames, r.URL.Query().Has("event_type")
	if wantsExtensions(r) {
		frames, allowsAnyType = &g.frames, true
	}
	g.sendEvents(w, r, func(event *pb.Event) []byte {
		if _, listed := eventTable[event.GetEventType()]; !listed && !allowsAnyType {
			return nil
		}
		return frames.of(variables.HideFrom(who, event))
	})
}

// sendEvents sends the events that the client may see, in the form that encode returns.
func (g *Gateway) sendEvents(w http.ResponseWriter, r *http.Request, encode func(*pb.Event) []byte) {
	if !strings.Contains(r.Header.Get("Accept"), "text/event-stream") {
		sendError(w, http.StatusNotAcceptable, "Expected the header 'Accept: text/event-stream'")
		return
	}
	waiting := &stream{events: make(chan queuedEvent, outstanding)}
	messenger, err := g.Messenger.Open("events-"+uuid.NewString(), waiting)
	if err != nil {
		sendError(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	defer messenger.Close()
	// No watch is needed, because the framework runs in the same process.
	listen := &pb.Listen{RemoteAddress: &r.RemoteAddr, EventTypes: r.URL.Query()["event_type"]}
	who := access.Rights(r)
	if host, ok := strings.CutPrefix(r.Header.Get(calls.ServiceHeader), "lb "); ok && who.Level("/") >= rights.Viewer {
		listen.Balancer = &host
		if port, err := strconv.ParseUint(r.Header.Get(calls.ServicePortHeader), 10, 16); err == nil {
			listen.BalancerPort = new(int32(port))
		}
	}
	if who.Level("/") >= rights.Viewer {
		listen.BalancerGroups = strings.FieldsFunc(strings.ToValidUTF8(r.URL.Query().Get("haproxy_groups"), "?"), func(c rune) bool { return c == ',' })
	}
	messenger.Send(g.Scheduler, listen)

	w.Header().Set("Content-Type", "text/event-stream")
	control := http.NewResponseController(w)
	send := func(text []byte) bool {
		control.SetWriteDeadline(time.Now().Add(writeTimeout))
		_, err := w.Write(text)
		return err == nil && control.Flush() == nil
	}
	ticker := time.NewTicker(beat)
	defer ticker.Stop()
	for alive := send(nil); alive; {
		select {
		case queued, more := <-waiting.events:
			if !more {
				return
			}
			waiting.size.Add(-queued.size)
			if event := eventTo(who, queued.Event, r.RemoteAddr); event != nil {
				alive = send(encode(event))
			}
		case <-ticker.C:
			alive = send([]byte("\r\n"))
		case <-r.Context().Done():
			return
		}
	}
}

func frame(event *pb.Event, allowed filter) []byte {
	var always []string
	if event.GetEventType() == "status_update_event" {
		always = []string{"ports", "ipAddresses"}
	}
	shown := objectOf(event, always...)
	if event.AppDefinition != nil {
		shown["appDefinition"] = definitionJSON(event.AppDefinition)
	}
	data, _ := json.Marshal(shown) // valid, because it was created from JSON
	return fmt.Appendf(nil, "event: %s\r\ndata: %s\r\n\r\n", event.GetEventType(), allowed.apply(data))
}
