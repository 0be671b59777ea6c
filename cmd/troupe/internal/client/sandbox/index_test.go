package sandbox

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

func TestIndexQueriesOnlyHostsOfTasksOnce(t *testing.T) {
	const tasks = 100
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1); r.URL.Query().Has("hosts") {
			fmt.Fprintf(w, `[{"id": "used", "pid": "agent@%s"}, {"id": "other", "pid": "agent@%[1]s"}]`, r.Host)
			return
		}
		io.Copy(w, tasklogs.Serve(func(yield func(tasklogs.Lines) bool) {
			for n := 0; n < tasks && yield(tasklogs.Lines{Task: &tasklogs.Task{ID: fmt.Sprint("job-", n), Directory: fmt.Sprint("/runs/", n)}}); n++ {
			}
		}))
	}))
	defer server.Close()
	master := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
	index := NewIndex(t.Context(), master)
	index.Load(t.Context(), tasklogs.Query{Task: "job-"}, map[string]bool{"used": true})
	for n := range tasks {
		if box, err := index.Find(t.Context(), "", fmt.Sprint("job-", n)); err != nil || box.Directory != fmt.Sprint("/runs/", n) {
			t.Fatalf("task %d: got %q, %v", n, box.Directory, err)
		}
	}
	if requests.Load() != 2 {
		t.Errorf("got %d requests, want one for the hosts and one for the tasks", requests.Load())
	}
}
