package volume

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
)

// A move has succeeded even if its app is renamed while the command waits for it.
func TestAppDisappearsAfterMove(t *testing.T) {
	var renamed atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Path != "/v2/apps/pg":
			_, _ = io.WriteString(w, `{}`)
		case renamed.Swap(true):
			http.Error(w, `{"message": "App '/pg' does not exist"}`, http.StatusNotFound)
		default:
			_, _ = io.WriteString(w, `{"app": {"id": "/pg", "instances": 1}}`)
		}
	}))
	defer server.Close()
	c := volumes.Client{Client: marathonapi.Of(cli.Service{Address: server.Listener.Addr().String()})}
	var out strings.Builder
	err := awaitUsers(t.Context(), c, 0, &out, &out, beforeRestore{isMove: true}, []marathonapi.Volume{{Name: "/data", Apps: []string{"/pg"}}})
	if err != nil || !strings.Contains(out.String(), "/pg was renamed or deleted") {
		t.Errorf("got %q, %v", &out, err)
	}
}
