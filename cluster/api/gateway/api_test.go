package gateway

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/version"
)

func TestFloorOfCommands(t *testing.T) {
	api := &API{
		Config:    Config{Access: &access.Guard{}},
		SendError: func(w http.ResponseWriter, err error) { http.Error(w, err.Error(), http.StatusBadRequest) },
	}
	for reported, want := range map[string]string{"": "served", "0.4.0+6": "served", "0.3.0+5": "upgrade to 0.4.0 first"} {
		request, response := httptest.NewRequest(http.MethodGet, "/v2/info", nil), httptest.NewRecorder()
		request.Header.Set(version.Header, reported)
		api.Serve("/v2/info", response, request, func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("served")) })
		if !strings.HasSuffix(strings.TrimSpace(response.Body.String()), want) {
			t.Errorf("%q: got %q, want %q", reported, response.Body, want)
		}
	}
}
