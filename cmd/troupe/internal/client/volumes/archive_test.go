package volumes

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
)

// A second restore begins while the first one waits for its generation, which Marathon then removes.
func TestOvertakenRestore(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/v2/volumes/data::restore":
			_, _ = io.WriteString(w, `{"volume": {"id": "/data@3", "name": "/data", "generation": 3, "state": "restoring"}}`)
		case "/v2/volumes":
			_, _ = io.WriteString(w, `{"volumes": [{"id": "/data@4", "name": "/data", "generation": 4, "state": "restoring"}]}`)
		default:
			http.Error(w, `{"message": "Volume '/data@3' does not exist"}`, http.StatusNotFound)
		}
	}))
	defer server.Close()
	c := Client{Client: marathonapi.Of(cli.Service{Address: server.Listener.Addr().String()})}
	if _, err := c.RestoreVolume(t.Context(), "/data", marathonapi.VolumeSettings{}, nil); err == nil || !strings.Contains(err.Error(), "another restore of it has begun") {
		t.Errorf("got %v", err)
	}
}
