package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// Paths of calls and of problem reports. Mesos masters don't support the latter.
const (
	callsPath  = "/api/v1/scheduler"
	reportPath = "/framework-troubles"
)

// maxRedirects is the number of redirects after which the masters are considered to disagree.
const maxRedirects = 5

// statusError is a response with an error status.
type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string {
	if e.body == "" {
		return fmt.Sprintf("master returned %d %s", e.code, http.StatusText(e.code))
	}
	return e.body
}

// statusOf returns the status of a rejected call, or 503 if there was no response.
func statusOf(err error) uint32 {
	if refused, ok := errors.AsType[*statusError](err); ok {
		return uint32(refused.code)
	}
	return http.StatusServiceUnavailable
}

// unansweredError is the error of a request that the master may have received.
type unansweredError struct{ error }

func (u unansweredError) Unwrap() error { return u.error }

// postCall sends a call in a separate request.
func (s *Scheduler) postCall(e *pendingRequest, call *schedulerv1.Call, streamID string) (*http.Response, error) {
	body, err := s.config.Codec.marshal(call)
	if err != nil {
		return nil, fmt.Errorf("encode call: %w", err)
	}
	header := http.Header{"Content-Type": {s.config.Codec.contentType}}
	if call.GetType() == schedulerv1.Call_SUBSCRIBE {
		header.Set(calls.PreferHeader, calls.Batches)
		if founded := s.config.Epoch >> 32; founded != 0 { // see epochOf in actors/quorum
			header.Set(calls.FoundedHeader, strconv.FormatUint(founded, 10))
		}
	}
	return s.post(e, callsPath, header, body, streamID)
}

// report sends the problems of the framework. Errors are ignored, because reports are optional.
func (s *Scheduler) report(report *wire.ReportTroubles) {
	body, err := proto.Marshal(report)
	if err != nil {
		s.config.Log.Error().Err(err).Msg("failed to encode a report of problems")
		return
	}
	s.awaitQueued()
	e := s.send(callTimeout)
	defer s.end(e)
	response, err := s.post(e, reportPath, http.Header{"Content-Type": {Protobuf.contentType}}, body, s.streamID())
	if err != nil {
		s.config.Log.Debug().Err(err).Msg("master rejected a report of problems")
		return
	}
	drain(response)
}

// post sends the body to the last known leader, or else to each master in turn, and follows redirects. It returns only
// successful responses, whose body the caller must close.
func (s *Scheduler) post(e *pendingRequest, path string, header http.Header, body []byte, streamID string) (*http.Response, error) {
	header.Set("Accept", s.config.Codec.contentType)
	header.Set("Accept-Encoding", "identity") // a compressor would delay events
	if streamID != "" {
		header.Set("Mesos-Stream-Id", streamID)
	}
	var failures []error
	for _, address := range s.candidates() {
		response, err := s.follow(e, address, path, header, body)
		if err == nil {
			return response, nil
		}
		if refused, ok := errors.AsType[*statusError](err); ok && refused.code < http.StatusInternalServerError {
			return nil, err // the response of the leader
		}
		s.forget(address)
		if _, lost := errors.AsType[unansweredError](err); lost && streamID != "" {
			// Other masters would forward the call to the same leader. If it executed an ACCEPT twice, the offers would
			// be invalid the second time, and the launched tasks would be reported as lost.
			return nil, err
		}
		failures = append(failures, err)
	}
	if len(failures) == 0 {
		return nil, errors.New("no master is known yet")
	}
	return nil, errors.Join(failures...)
}

// candidates returns the addresses to try: the last master that responded, those from Follow, and those of the config.
func (s *Scheduler) candidates() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var addresses []string
	for _, address := range slices.Concat([]string{s.leader}, s.masters, s.config.Masters) {
		if address != "" && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

func (s *Scheduler) forget(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader == address {
		s.leader = ""
	}
}

// follow sends the request to one master and follows its redirects.
func (s *Scheduler) follow(e *pendingRequest, address, path string, header http.Header, body []byte) (*http.Response, error) {
	for range maxRedirects {
		s.leads(e, address)
		response, err := s.postTo(e, address, path, header, body)
		if err != nil {
			return nil, err
		}
		switch {
		case response.StatusCode < http.StatusMultipleChoices:
			s.mu.Lock()
			s.leader = address
			s.mu.Unlock()
			return response, nil
		case response.StatusCode != http.StatusTemporaryRedirect:
			return nil, &statusError{response.StatusCode, drain(response)}
		}
		drain(response)
		next, err := url.Parse(response.Header.Get("Location"))
		if err != nil || next.Host == "" {
			return nil, fmt.Errorf("master %s redirects to %q, which has no hostname", address, response.Header.Get("Location"))
		}
		address = next.Host
	}
	return nil, fmt.Errorf("redirect loop between masters; the last one is %s", address)
}

// identify adds the headers that tell a master who sends a request.
func (s *Scheduler) identify(request *http.Request) {
	request.Header.Set(calls.ProgramHeader, "1")
	if s.config.Principal != "" {
		request.SetBasicAuth(s.config.Principal, s.config.Secret)
	}
}

func (s *Scheduler) postTo(ctx context.Context, address, path string, header http.Header, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.config.Scheme+"://"+address+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("master address %q: %w", address, err)
	}
	request.Header = header.Clone()
	s.identify(request)
	response, err := s.http.Do(request)
	if at, ok := errors.AsType[*net.OpError](err); err != nil && !(ok && at.Op == "dial") {
		return nil, unansweredError{err}
	}
	if err == nil && s.config.Check != nil {
		if err := s.config.Check(response); err != nil {
			response.Body.Close()
			return nil, err
		}
	}
	return response, err
}

// drain reads and closes the body of a response, so that its connection can be reused, and returns the beginning.
func drain(response *http.Response) string {
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 4096))
	return strings.TrimSpace(string(text))
}

// Codec is the encoding of calls and events: Protobuf or JSON.
type Codec = *format

// The two codecs of the API.
var (
	Protobuf = &format{"application/x-protobuf", codec.MarshalSent, func() decoder { return new(codec.EventDecoder).Unmarshal }}
	JSON     = &format{"application/json", codec.MarshalJSON, func() decoder { return new(codec.JSONEventDecoder).Unmarshal }}
)

type format struct {
	contentType string
	marshal     func(proto.Message) ([]byte, error)
	// decoder creates a decoder for a stream.
	decoder func() decoder
}

type decoder func(data []byte, event *schedulerv1.Event) error

// readEvents calls each for every event of a RecordIO stream, and returns the error that ended it.
func (f *format) readEvents(stream io.Reader, each func(*schedulerv1.Event)) error {
	return readEach(stream, maxEvent, f.decoder(), each)
}

func readEach[Event any](stream io.Reader, limit int, decode func([]byte, *Event) error, each func(*Event)) error {
	records := codec.NewRecordReader(stream, limit)
	for {
		record, err := records.Next()
		if err != nil {
			return err
		}
		event := new(Event)
		if err := decode(record, event); err != nil {
			return err
		}
		each(event)
	}
}
