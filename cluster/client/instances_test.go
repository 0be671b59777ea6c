package client

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
)

// A change is repeated while the masters are unavailable, but not after they have refused it.
func TestRefusedChangeIsNotRepeated(t *testing.T) {
	for _, test := range []struct {
		status, size int
		requests     int32
		err          string
	}{
		{http.StatusRequestEntityTooLarge, 1, 1, "refused"},
		{http.StatusBadRequest, 1, 1, "refused"},
		{http.StatusServiceUnavailable, 1, 4, ""},
		{http.StatusOK, calls.MaxBody, 0, "over the masters' limit of 32 MB"},
	} {
		var requests atomic.Int32
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) <= 3 {
				http.Error(w, "refused", test.status)
			}
		}))
		instances := NewInstances(Config{Masters: []string{strings.TrimPrefix(master.URL, "http://")}}, "marathon", nil)
		err := instances.Store(t.Context(), 1).Store([]*local.Entry{{Key: "app", Value: make([]byte, test.size)}}, nil)
		if (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) || requests.Load() != test.requests {
			t.Errorf("status %d: got %v after %d requests, want %q after %d", test.status, err, requests.Load(), test.err, test.requests)
		}
		instances.Close()
		master.Close()
	}
}
