package web

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// Errors are counted and logged with their reason, but only a few per second are logged.
func TestRejectedRequestsAreCountedAndLogged(t *testing.T) {
	var log bytes.Buffer
	counts := map[string]int64{}
	watch := NewWatch(func(name string, n int64) { counts[name] += n }, zerolog.New(&log))
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/bad" {
			http.Error(w, "Expecting 'type' to be present"+strings.Repeat("!", 1000), http.StatusBadRequest)
		}
	})
	const refused = 1000
	for range refused {
		watch.Serve(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/bad", nil), handler)
	}
	watch.Serve(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/good", nil), handler)

	if counts["http/requests"] != refused+1 || counts["http/refused/400"] != refused {
		t.Errorf("counted %v", counts)
	}
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	// At most twice the limit, if a new second began in between.
	if len(lines) < refusalsLogged || len(lines) > 2*refusalsLogged {
		t.Errorf("%d refusals logged, want %d a second", len(lines), refusalsLogged)
	}
	for _, want := range []string{`"path":"/bad"`, `"status":400`, "Expecting 'type' to be present"} {
		if !strings.Contains(lines[0], want) || len(lines[0]) > 600 {
			t.Errorf("logged %s, want %s in it", lines[0], want)
		}
	}
}

// A handler that has waited in vain for another server can still tell its client.
func TestErrorIsSentAfterTheDeadline(t *testing.T) {
	late := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.NewResponseController(w).SetWriteDeadline(time.Now().Add(-time.Second))
		Refuse(http.StatusBadGateway, "no response").Send(w)
	})
	watch := NewWatch(func(string, int64) {}, zerolog.Nop())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { watch.Serve(w, r, late) }))
	defer server.Close()
	response, err := server.Client().Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	if response.Body.Close(); response.StatusCode != http.StatusBadGateway {
		t.Error(response.Status)
	}
}
