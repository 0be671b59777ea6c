package tasks

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// A master shows both tasks as running only for a moment, so this test has a fixed response.
func TestTaskOnReplacedVolumeIsNotChosen(t *testing.T) {
	var all []cli.TaskState
	if err := json.Unmarshal([]byte(`[{"id": "old", "slave_id": "a", "state": "TASK_RUNNING", "statuses": [{"timestamp": 1}]},
		{"id": "new", "slave_id": "b", "state": "TASK_RUNNING", "statuses": [{"timestamp": 2}]}]`), &all); err != nil {
		t.Fatal(err)
	}
	for volume, want := range map[string]string{"shop_data#1#u": "new", "shop_db#.volume-0#u": "old"} {
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"tasks": [{"container": {"volumes": [{"source": {"docker_volume": {"driver": "troupe.persistent", "name": %q}}}]}}]}`, volume)
		}))
		got, err := preferCurrentVolume(t.Context(), cli.Endpoint{Access: cli.Access{Scheme: "http", Client: master.Client()}, Address: master.Listener.Addr().String()}, all[0], all)
		if master.Close(); err != nil || got.ID != want {
			t.Errorf("with %s: got %q, %v; want %q", volume, got.ID, err, want)
		}
	}
}
