// Package otlp sends traces to an OpenTelemetry collector, with the protocol OTLP over HTTP in JSON. The official SDK
// would make the program two megabytes larger.
package otlp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/text"
)

// Span is an operation within a trace.
type Span struct {
	// TraceID, ID and Parent are in hexadecimal. Parent is empty for the first span of a trace.
	TraceID, ID, Parent string
	Name                string
	Start, End          time.Time
	Attributes          map[string]string
	// Failed marks the span as failed, with an optional Reason.
	Failed bool
	Reason string
}

const (
	interval = 2 * time.Second
	timeout  = 10 * time.Second
	// maxWaiting is the maximum number of spans that wait for the collector. The oldest are dropped.
	maxWaiting = 10_000
	// maxBatch is the maximum number of spans in a request.
	maxBatch = 1000
	// maxDelay limits the time that a collector can request with Retry-After.
	maxDelay = time.Hour
)

// Exporter sends spans to a collector.
type Exporter struct {
	endpoint *url.URL
	service  string
	headers  http.Header
	client   *http.Client
	log      zerolog.Logger

	mu      sync.Mutex
	waiting []Span
	failing bool
	// notBefore is the time from the collector's last Retry-After.
	notBefore time.Time
}

// FromEnvironment returns an exporter with the settings of the variables OTEL_EXPORTER_OTLP_ENDPOINT,
// OTEL_EXPORTER_OTLP_HEADERS and OTEL_SERVICE_NAME. OTEL_EXPORTER_OTLP_TRACES_ENDPOINT and
// OTEL_EXPORTER_OTLP_TRACES_HEADERS take precedence. It returns nil if there is no endpoint. Invalid settings, which may
// be meant for other programs, only cause a warning.
func FromEnvironment(service string, log zerolog.Logger) *Exporter {
	endpoint, isComplete := variable("ENDPOINT")
	headers, _ := variable("HEADERS")
	address := os.Getenv(endpoint)
	if address == "" {
		return nil
	}
	invalid := func(name, expected string) *Exporter { // The value may be a secret.
		log.Warn().Str("variable", name).Str("expected", expected).Msg("invalid environment variable, sending no traces")
		return nil
	}
	parsed, err := url.Parse(address)
	if err != nil || parsed.Host == "" || parsed.Scheme != "http" && parsed.Scheme != "https" {
		return invalid(endpoint, "the URL of a collector, such as http://localhost:4318")
	}
	if !isComplete {
		parsed = parsed.JoinPath("v1/traces")
	}
	e := &Exporter{
		endpoint: parsed, service: cmp.Or(os.Getenv("OTEL_SERVICE_NAME"), service), headers: http.Header{},
		client: &http.Client{Timeout: timeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	}
	for pair := range strings.SplitSeq(os.Getenv(headers), ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		name, value, found := strings.Cut(strings.TrimSpace(pair), "=")
		value, err := url.PathUnescape(value)
		if !found || err != nil || name == "" || strings.ContainsAny(name, " \t\r\n:") || strings.ContainsAny(value, "\r\n") {
			return invalid(headers, "NAME=VALUE,…")
		}
		e.headers.Set(name, value)
	}
	e.log = log.With().Stringer("endpoint", &url.URL{Scheme: parsed.Scheme, Host: parsed.Host, Path: parsed.Path}).Logger() // without credentials
	return e
}

// variable returns the name of the variable with a setting, and whether it is the one for traces only.
func variable(setting string) (name string, forTraces bool) {
	if name = "OTEL_EXPORTER_OTLP_TRACES_" + setting; os.Getenv(name) != "" {
		return name, true
	}
	return "OTEL_EXPORTER_OTLP_" + setting, false
}

// Send queues spans for the next request.
func (e *Exporter) Send(spans ...Span) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.waiting = append(e.waiting, spans...)
	if excess := len(e.waiting) - maxWaiting; excess > 0 {
		e.waiting = append([]Span(nil), e.waiting[excess:]...)
	}
}

// Run sends the queued spans until ctx ends, and then once more.
func (e *Exporter) Run(ctx context.Context) {
	for sleep.For(ctx, interval) {
		e.flush(ctx)
	}
	last, cancel := context.WithTimeout(context.Background(), interval)
	defer cancel()
	e.flush(last)
}

// flush sends batches until one fails or the queue is empty. It logs the first failure and the recovery.
func (e *Exporter) flush(ctx context.Context) {
	for !time.Now().Before(e.notBefore) {
		e.mu.Lock()
		batch := append([]Span(nil), e.waiting[:min(len(e.waiting), maxBatch)]...)
		e.waiting = e.waiting[len(batch):]
		e.mu.Unlock()
		if len(batch) == 0 {
			return
		}
		again, err := e.post(ctx, batch)
		if err != nil && !e.failing {
			e.log.Warn().Err(err).Bool("retrying", again).Msg("failed to send traces")
		}
		if err == nil && e.failing {
			e.log.Info().Msg("sending traces again")
		}
		e.failing = err != nil
		if again {
			e.mu.Lock()
			e.waiting = append(batch, e.waiting...)
			e.waiting = e.waiting[max(0, len(e.waiting)-maxWaiting):]
			e.mu.Unlock()
			return
		}
	}
}

// post sends a batch. It reports whether the same batch can succeed later.
func (e *Exporter) post(ctx context.Context, batch []Span) (again bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.endpoint.String(), bytes.NewReader(e.encode(batch)))
	if err != nil {
		return false, err
	}
	request.Header = e.headers.Clone()
	request.Header.Set("Content-Type", "application/json")
	response, err := e.client.Do(request)
	if err != nil {
		return true, errors.Unwrap(err) // The outer error contains the URL, whose user and query can be secret.
	}
	defer response.Body.Close()
	if response.StatusCode/100 == 2 {
		io.Copy(io.Discard, io.LimitReader(response.Body, 1<<16)) // allows reusing the connection
		return false, nil
	}
	reason, _ := io.ReadAll(io.LimitReader(response.Body, 500)) // An incomplete message is still useful.
	switch response.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		again, e.notBefore = true, time.Now().Add(retryAfter(response.Header.Get("Retry-After")))
	}
	return again, fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(reason))
}

// retryAfter returns the delay in a header Retry-After, which contains seconds or a date; 0 if it is invalid.
func retryAfter(header string) time.Duration {
	if date, err := http.ParseTime(header); err == nil {
		return min(time.Until(date), maxDelay)
	}
	seconds, _ := strconv.ParseUint(header, 10, 32) // A number that is too large becomes the largest.
	return min(time.Duration(seconds)*time.Second, maxDelay)
}

type object = map[string]any

// encode returns an ExportTraceServiceRequest in JSON. IDs are hexadecimal there, unlike in other JSON of protobuf.
func (e *Exporter) encode(batch []Span) []byte {
	list := make([]object, len(batch))
	for i, s := range batch {
		list[i] = object{
			"traceId": s.TraceID, "spanId": s.ID, "name": s.Name, "kind": 1, // internal
			"startTimeUnixNano": nanos(s.Start), "endTimeUnixNano": nanos(s.End), "attributes": attributes(s.Attributes),
		}
		if s.Parent != "" {
			list[i]["parentSpanId"] = s.Parent
		}
		if s.Failed {
			list[i]["status"] = object{"code": 2, "message": s.Reason}
		}
	}
	encoded, _ := text.JSON(object{"resourceSpans": []object{{
		"resource":   object{"attributes": attributes(map[string]string{"service.name": e.service})},
		"scopeSpans": []object{{"scope": object{"name": "troupe"}, "spans": list}},
	}}})
	return encoded
}

func nanos(t time.Time) string { return strconv.FormatInt(t.UnixNano(), 10) }

func attributes(values map[string]string) []object {
	list := []object{}
	for name, value := range values { // any order: collectors treat attributes as a map
		list = append(list, object{"key": name, "value": object{"stringValue": value}})
	}
	return list
}

// Parent is the span of a client, from the header traceparent.
type Parent struct {
	TraceID, ID string
	Sampled     bool
}

// ParseParent parses the header traceparent of W3C Trace Context. It returns false if it is missing or invalid.
func ParseParent(header string) (Parent, bool) {
	parts := strings.Split(header, "-")
	if len(parts) < 4 || len(parts[0]) != 2 || len(parts[1]) != 32 || len(parts[2]) != 16 || len(parts[3]) != 2 || strings.ToLower(header) != header || parts[0] == "ff" {
		return Parent{}, false
	}
	all, err := hex.DecodeString(strings.Join(parts[:4], ""))
	if err != nil || strings.Trim(parts[1], "0") == "" || strings.Trim(parts[2], "0") == "" {
		return Parent{}, false
	}
	return Parent{parts[1], parts[2], all[len(all)-1]&1 == 1}, true
}
