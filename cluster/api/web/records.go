package web

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"mime"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/codec"
)

// ApplicationRecordIO is a stream of messages. The header Message-Content-Type contains their format, and
// Message-Accept the accepted format for responses.
const ApplicationRecordIO MediaType = "application/recordio"

// Long disables the timeouts for requests whose duration the client determines.
func Long(w http.ResponseWriter, r *http.Request) {
	transport.Subscribed(r.Context())
	control := http.NewResponseController(w)
	control.SetReadDeadline(time.Time{})
	control.SetWriteDeadline(time.Time{}) // The transport still closes the connection of a client that stops reading.
}

// ReadRecords returns a function that reads the messages in a request's body one by one. ok is false if the body is a
// single message, as in most requests. limit is in bytes per message.
func ReadRecords(r *http.Request, limit int) (next func(proto.Message) error, ok bool, refusal *Refusal) {
	if !HasRecords(r) {
		return nil, false, nil
	}
	media, refusal := messageType(r)
	if refusal != nil {
		return nil, true, refusal
	}
	records := codec.NewRecordReader(r.Body, limit)
	return func(message proto.Message) error {
		record, err := records.Next()
		if err != nil {
			return err
		}
		if media == ApplicationProtobuf {
			return proto.Unmarshal(record, message)
		}
		return codec.UnmarshalJSON(record, message)
	}, true, nil
}

// HasRecords reports whether the body of a request contains several messages.
func HasRecords(r *http.Request) bool {
	name, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return err == nil && MediaType(name) == ApplicationRecordIO
}

// messageType returns the format of the messages in a body of records.
func messageType(r *http.Request) (MediaType, *Refusal) {
	switch media := MediaType(r.Header.Get("Message-Content-Type")); media {
	case ApplicationJSON, ApplicationProtobuf:
		return media, nil
	case "":
		return "", BadRequest("Expecting 'Message-Content-Type' to be present")
	default:
		return "", Refuse(http.StatusUnsupportedMediaType, "Expecting 'Message-Content-Type' of application/json or application/x-protobuf")
	}
}

// ReadCalls calls each for every call in a body of records. If one is invalid, the error contains its index, and each
// was called for the previous ones. limit is in bytes for all calls together; 0 means DefaultBodyLimit.
func ReadCalls[Call proto.Message](w http.ResponseWriter, r *http.Request, limit int64, empty func() Call, each func(Call)) *Refusal {
	media, refusal := messageType(r)
	if refusal != nil {
		return refusal
	}
	return ReadBody(w, r, limit, func(data []byte) *Refusal {
		records := codec.NewRecordReader(bytes.NewReader(data), len(data))
		for n := 1; ; n++ {
			record, err := records.Next()
			if err == io.EOF {
				return nil
			}
			if err != nil {
				return BadRequest("Failed to read call %d: %v", n, err)
			}
			call := empty()
			if refusal := decodeCall(media, record, call); refusal != nil {
				return Refuse(refusal.Status, fmt.Sprintf("Call %d: %s", n, refusal.Text))
			}
			each(call)
		}
	})
}

// Records is a response that consists of a stream of messages. Its methods must not be called concurrently.
type Records struct {
	w       http.ResponseWriter
	request context.Context
	control *http.ResponseController
	media   MediaType
	buffer  []byte
	// pausable means that Send has no WriteTimeout.
	pausable bool
}

// NewRecords begins such a response. Clients that don't support RecordIO as a media type can request the format of the
// messages only.
func NewRecords(w http.ResponseWriter, r *http.Request) (*Records, *Refusal) {
	records := &Records{w: w, request: r.Context(), control: http.NewResponseController(w)}
	header := w.Header()
	if r.Header.Get("Message-Accept") != "" || r.Header.Get("Accept") != "" && acceptsMediaType(r, ApplicationRecordIO) {
		inner := &http.Request{Header: http.Header{"Accept": r.Header["Message-Accept"]}}
		media, refusal := Negotiate(inner)
		if refusal != nil {
			return nil, Refuse(http.StatusNotAcceptable, "Expecting 'Message-Accept' to allow 'application/x-protobuf' or 'application/json'")
		}
		records.media = media
		header.Set("Message-Content-Type", string(media))
		header.Set("Content-Type", string(ApplicationRecordIO))
		return records, nil
	}
	media, refusal := Negotiate(r)
	if refusal != nil {
		return nil, refusal
	}
	records.media = media
	header.Set("Content-Type", string(media))
	return records, nil
}

// Begin sends the headers.
func (r *Records) Begin() error {
	r.w.WriteHeader(http.StatusOK)
	return r.control.Flush()
}

// BeginPausable is like Begin, for a client that may pass the messages to a pager or a slow program. If it pauses, Send blocks
// without a WriteTimeout. Such a client holds no more than one that waits for the next message: a request, and the buffer of a socket.
// Call finish before the handler returns, also after an error. It waits for a client that has paused.
func (r *Records) BeginPausable() (finish func(), err error) {
	r.pausable = true
	r.control.SetWriteDeadline(time.Time{}) // Watch has set one.
	limitWrites := func() { r.control.SetWriteDeadline(time.Now().Add(WriteTimeout)) }
	limited := make(chan struct{})
	stop := context.AfterFunc(r.request, func() { limitWrites(); close(limited) }) // for example after a revocation
	awaitClient := transport.AllowPauses(r.request)
	return func() {
		if awaitClient(); stop() {
			limitWrites()
		} else {
			<-limited
		}
	}, r.Begin()
}

// Send sends a message.
func (r *Records) Send(message proto.Message) error {
	payload, err := encode(r.media, message)
	if err != nil {
		return err
	}
	r.buffer = codec.AppendRecord(r.buffer[:0], payload)
	if !r.pausable {
		r.control.SetWriteDeadline(time.Now().Add(WriteTimeout))
	}
	if _, err := r.w.Write(r.buffer); err != nil {
		return err
	}
	return r.control.Flush()
}
