package otlp

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// collector receives requests, and responds with a status.
type collector struct {
	*httptest.Server
	status   int
	received []string
	header   http.Header
	// retryAfter is a header of its responses.
	retryAfter string
}

func newCollector(t *testing.T) *collector {
	c := &collector{status: http.StatusOK}
	c.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if c.status == http.StatusOK {
			c.received, c.header = append(c.received, r.URL.Path+" "+string(body)), r.Header
		}
		w.Header().Set("Retry-After", c.retryAfter)
		w.WriteHeader(c.status)
	}))
	t.Cleanup(c.Close)
	return c
}

// TestExport compares a request with the format of OTLP in JSON.
func TestExport(t *testing.T) {
	c := newCollector(t)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", c.URL+"/")
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "Authorization=Basic%20YTpi, x-tenant=shop")
	e := FromEnvironment("marathon", zerolog.Nop())
	e.Send(Span{TraceID: "0af7651916cd43dd8448eb211c80319c", ID: "b7ad6b7169203331", Name: "deploy", Start: time.Unix(1, 2), End: time.Unix(3, 0), Failed: true, Reason: "replaced"})
	e.flush(t.Context())
	const want = `/v1/traces {"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"marathon"}}]},` +
		`"scopeSpans":[{"scope":{"name":"troupe"},"spans":[{"attributes":[],"endTimeUnixNano":"3000000000","kind":1,"name":"deploy","spanId":"b7ad6b7169203331",` +
		`"startTimeUnixNano":"1000000002","status":{"code":2,"message":"replaced"},"traceId":"0af7651916cd43dd8448eb211c80319c"}]}]}]}`
	if len(c.received) != 1 || c.received[0] != want {
		t.Errorf("got %s\nwant %s", c.received, want)
	}
	if c.header.Get("Authorization") != "Basic YTpi" || c.header.Get("X-Tenant") != "shop" || c.header.Get("Content-Type") != "application/json" {
		t.Errorf("got headers %v", c.header)
	}
}

// TestUnreachableCollector: it costs a limited buffer and one line in the log, and gets the latest spans afterwards.
func TestUnreachableCollector(t *testing.T) {
	c := newCollector(t)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", c.URL)
	var log bytes.Buffer
	e := FromEnvironment("marathon", zerolog.New(&log))
	c.status = http.StatusServiceUnavailable
	for range 5 {
		e.Send(make([]Span, maxWaiting/2)...)
		e.flush(t.Context())
	}
	if len(e.waiting) != maxWaiting || strings.Count(log.String(), "\n") != 1 {
		t.Errorf("%d spans wait, and the log is %s", len(e.waiting), &log)
	}
	c.status = http.StatusOK
	e.flush(t.Context())
	spans := 0
	for _, request := range c.received {
		_, body, _ := strings.Cut(request, " ")
		var parsed struct {
			ResourceSpans []struct{ ScopeSpans []struct{ Spans []any } }
		}
		if err := json.Unmarshal([]byte(body), &parsed); err != nil {
			t.Fatal(err)
		}
		spans += len(parsed.ResourceSpans[0].ScopeSpans[0].Spans)
	}
	if spans != maxWaiting || len(e.waiting) != 0 || strings.Count(log.String(), "\n") != 2 {
		t.Errorf("received %d spans, %d wait, and the log is %s", spans, len(e.waiting), &log)
	}
}

// The variables for traces take precedence, and their endpoint is a complete URL.
func TestVariablesForTraces(t *testing.T) {
	c := newCollector(t)
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "x-tenant=all")
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "x-tenant=traces")
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", c.URL+"/spans")
	for i, general := range []string{"", c.URL + "/other"} {
		t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", general)
		e := FromEnvironment("marathon", zerolog.Nop())
		e.Send(Span{})
		e.flush(t.Context())
		if len(c.received) != i+1 || !strings.HasPrefix(c.received[i], "/spans {") || c.header.Get("X-Tenant") != "traces" {
			t.Errorf("got %s with headers %v", c.received, c.header)
		}
	}
}

// OTLP allows retries only after these four statuses.
func TestRetriedStatuses(t *testing.T) {
	c := newCollector(t)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", c.URL)
	for status, kept := range map[int]int{429: 1, 502: 1, 503: 1, 504: 1, 307: 0, 400: 0, 401: 0, 500: 0, 501: 0, 507: 0} {
		c.status = status
		e := FromEnvironment("marathon", zerolog.Nop())
		e.Send(Span{})
		if e.flush(t.Context()); len(e.waiting) != kept {
			t.Errorf("%d spans wait after the status %d, want %d", len(e.waiting), status, kept)
		}
	}
}

func TestRetryAfter(t *testing.T) {
	c := newCollector(t)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", c.URL)
	inHalfAnHour := time.Now().Add(30 * time.Minute).UTC().Format(http.TimeFormat)
	for header, want := range map[string]time.Duration{"1800": 30 * time.Minute, inHalfAnHour: 30 * time.Minute, "99999999999999": maxDelay, "-5": 0, "soon": 0} {
		c.status, c.retryAfter = http.StatusTooManyRequests, header
		e := FromEnvironment("marathon", zerolog.Nop())
		e.Send(Span{})
		e.flush(t.Context())
		c.status = http.StatusOK
		e.flush(t.Context())
		if delay := time.Until(e.notBefore).Round(10 * time.Minute); delay != want || (len(e.waiting) == 1) != (want > 0) {
			t.Errorf("%s: %d spans wait for %v, want %v", header, len(e.waiting), delay, want)
		}
		e.notBefore = time.Now()
		if e.flush(t.Context()); len(e.waiting) != 0 {
			t.Errorf("%s: the span isn't sent after the delay", header)
		}
	}
}

func TestCredentialsAreNotLogged(t *testing.T) {
	c := newCollector(t)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", strings.Replace(c.URL, "//", "//secret-user:secret-password@", 1)+"?token=secret")
	var log bytes.Buffer
	e := FromEnvironment("marathon", zerolog.New(&log))
	for _, change := range []func(){func() { c.status = http.StatusBadGateway }, func() { c.status = http.StatusOK }, c.Close} {
		change()
		e.Send(Span{})
		e.flush(t.Context())
	}
	if strings.Count(log.String(), c.URL) != 3 || strings.Contains(log.String(), "secret") || c.header.Get("Authorization") == "" {
		t.Errorf("the log is %s, and the headers are %v", &log, c.header)
	}
}

// Marathon starts without traces.
func TestInvalidSettings(t *testing.T) {
	for _, test := range []struct{ endpoint, headers string }{
		{"localhost:4318", ""}, {"grpc://localhost:4317", ""}, {"http://", ""}, {"http://localhost:4318", "secret"}, {"http://localhost:4318", "a b=secret"},
	} {
		t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", test.endpoint)
		t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", test.headers)
		var log bytes.Buffer
		if e := FromEnvironment("marathon", zerolog.New(&log)); e != nil || !strings.Contains(log.String(), "OTEL_EXPORTER_OTLP_") || strings.Contains(log.String(), "secret") {
			t.Errorf("%v: %v, %s", test, e, &log)
		}
	}
}

func TestParseParent(t *testing.T) {
	const trace, span = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
	for header, want := range map[string]Parent{
		"00-" + trace + "-" + span + "-01": {trace, span, true},
		"00-" + trace + "-" + span + "-00": {trace, span, false},
		"":                                 {}, "00-" + trace + "-" + span: {}, "00-" + trace + "-0000000000000000-01": {}, "00-" + strings.ToUpper(trace) + "-" + span + "-01": {},
		"00-" + trace + "-" + span + "-xy": {}, "ff-" + trace + "-" + span + "-01": {},
	} {
		if got, found := ParseParent(header); got != want || found != (want != Parent{}) {
			t.Errorf("%q: got %v, %v", header, got, found)
		}
	}
}
