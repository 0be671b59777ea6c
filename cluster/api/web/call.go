package web

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/text"
)

// DefaultBodyLimit is the maximum size of a call, unless a server is configured with another one.
const DefaultBodyLimit = calls.MaxBody

// ReadCall reads the body of a POST into call, according to its Content-Type. limit is in bytes; 0 means
// DefaultBodyLimit.
func ReadCall(w http.ResponseWriter, r *http.Request, call proto.Message, limit int64) *Refusal {
	media, refusal := contentType(r)
	if refusal != nil {
		return refusal
	}
	return ReadBody(w, r, limit, func(data []byte) *Refusal { return decodeCall(media, data, call) })
}

func decodeCall(media MediaType, data []byte, call proto.Message) *Refusal {
	if media == ApplicationProtobuf {
		unmarshal := proto.Unmarshal
		if _, isFrequent := call.(*schedulerv1.Call); isFrequent {
			unmarshal = codec.UnmarshalTaskMessage // as in the native protocol
		}
		return refusalOf(codec.WireInRoom(data, call, func() error { return unmarshal(data, call) }), media)
	}
	return refusalOf(codec.JSONInRoom(data, func() error { return codec.UnmarshalJSON(data, call) }), media)
}

// refusalOf returns the response for a body that couldn't be decoded, or nil.
func refusalOf(err error, media MediaType) *Refusal {
	syntax := (*codec.SyntaxError)(nil)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, codec.ErrTooHeavy):
		return Refuse(http.StatusRequestEntityTooLarge, fmt.Sprintf("Failed to decode body: %v", err))
	case media == ApplicationProtobuf:
		return BadRequest("Failed to parse body into Call protobuf")
	case errors.As(err, &syntax):
		return BadRequest("Failed to parse body into JSON: %v", err)
	default:
		return BadRequest("Failed to convert JSON into Call protobuf: %v", err)
	}
}

// contentType accepts parameters such as charset=utf-8, which Mesos rejects, because many HTTP libraries add them.
func contentType(r *http.Request) (MediaType, *Refusal) {
	header := r.Header.Get("Content-Type")
	if header == "" {
		return "", BadRequest("Expecting 'Content-Type' to be present")
	}
	name, _, err := mime.ParseMediaType(header)
	if media := MediaType(name); err == nil && (media == ApplicationJSON || media == ApplicationProtobuf) {
		return media, nil
	}
	return "", Refuse(http.StatusUnsupportedMediaType, "Expecting 'Content-Type' of application/json or application/x-protobuf")
}

func (s *share) readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, *Refusal) {
	if limit <= 0 {
		limit = DefaultBodyLimit
	}
	encoding := r.Header.Get("Content-Encoding")
	if encoding != "" && encoding != "identity" && encoding != "gzip" {
		return nil, Refuse(http.StatusUnsupportedMediaType, "Expecting 'Content-Encoding' of gzip or none")
	}
	data, err := s.readAll(http.MaxBytesReader(w, r.Body, limit))
	if err == nil && encoding == "gzip" {
		data, err = s.unzip(data, limit)
	}
	if err == nil && text.HasMark(data) { // For example, a file that was saved on Windows and sent by curl.
		data, err = s.readAll(text.NewReader(bytes.NewReader(data)))
	}
	if err != nil {
		return nil, badBody(err, limit)
	}
	return data, nil
}

// unzip decompresses a complete body. Decompressing it while it arrives would allow a slow client to occupy a thousand
// times the memory that it has sent.
func (s *share) unzip(data []byte, limit int64) ([]byte, error) {
	source, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return s.readAll(http.MaxBytesReader(nil, io.NopCloser(source), limit))
}

func badBody(err error, limit int64) *Refusal {
	if tooMuch := (*http.MaxBytesError)(nil); errors.As(err, &tooMuch) {
		return Refuse(http.StatusRequestEntityTooLarge, fmt.Sprintf("Expecting a body of at most %d bytes", limit))
	}
	if errors.Is(err, errBusy) {
		return Unavailable(fmt.Sprintf("Failed to read body: %v; try again", err))
	}
	return BadRequest("Failed to read body: %v", err)
}
