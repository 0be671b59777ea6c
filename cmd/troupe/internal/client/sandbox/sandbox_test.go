package sandbox

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// A framework can use a task ID again, for example after its state was restored from a backup.
func TestRunsWithTheSameTaskID(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"frameworks": [{"id": "queue", "completed_executors": [
			{"id": "task", "directory": "/runs/first", "completed_tasks": [{"id": "task"}]},
			{"id": "task", "directory": "/runs/second", "completed_tasks": [{"id": "task"}]}]}]}`)
	}))
	defer server.Close()
	agent, err := cli.Access{Scheme: "http", Client: server.Client()}.Endpoint(server.Listener.Addr().String())
	for _, container := range []string{"first", "second"} {
		var task cli.TaskState
		state := `{"id": "task", "framework_id": "queue", "statuses": [{"container_status": {"container_id": {"value": "` + container + `"}}}]}`
		if err := cmp.Or(err, json.Unmarshal([]byte(state), &task)); err != nil {
			t.Fatal(err)
		}
		if got, err := directoryOf(t.Context(), agent, task); got != "/runs/"+container || err != nil {
			t.Errorf("got %q and %v for the container %s", got, err, container)
		}
	}
}
