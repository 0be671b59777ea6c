package api

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/exposure"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func parseTask(t *testing.T, text string) *mesos.Task {
	t.Helper()
	task := &mesos.Task{}
	if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(text), task); err != nil {
		t.Fatal(err)
	}
	return task
}

func TestHostAccess(t *testing.T) {
	const bridged = `docker {image: "a" network: BRIDGE}`
	for _, test := range []struct{ container, want string }{
		{``, "runs without an image"},
		{bridged, ""},
		{bridged + `volumes {host_path: "data"}`, ""},
		{bridged + `volumes {host_path: "/etc/localtime" mode: RO}`, ""},
		{bridged + `volumes {host_path: "/srv" mode: RO}`, `mounts "/srv" of its host`},
		{`docker {image: "a" network: BRIDGE privileged: true}`, "is privileged"},
		{`docker {image: "a" network: BRIDGE parameters {key: "pid" value: "host"}}`, "has the parameter pid"},
		{`docker {image: "a"}`, "uses the network of its host"},
		{`mesos {image {docker {name: "a"}}}`, "uses the network of its host"},
		{`mesos {image {docker {name: "a"}}} network_infos {name: "troupe"}`, ""},
	} {
		if got := exposure.HostAccess(parseTask(t, "container {"+test.container+"}")); got != test.want {
			t.Errorf("%s: got %q, want %q", test.container, got, test.want)
		}
	}
}

func TestPushedImageIsAnInput(t *testing.T) {
	for image, want := range map[string]string{"troupe.internal/shop/web:1": "[image shop/web:1]", "shop/web:1": "[]"} {
		if got := fmt.Sprint(exposure.InputsOf(parseTask(t, fmt.Sprintf("container {docker {image: %q}}", image)), nil)); got != want {
			t.Errorf("%s: got %s, want %s", image, got, want)
		}
	}
}

// A job has no task most of the time, so its last run counts. The finished instances of an app don't.
func TestCurrentTasks(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	task := func(id, name, state string, age time.Duration) *view.Task {
		return &view.Task{Task: parseTask(t, fmt.Sprintf(`task_id {value: %q} name: %q state: TASK_%s statuses {timestamp: %d}`, id, name, state, now.Add(-age).Unix()))}
	}
	f := &view.Framework{
		Completed: []*view.Task{
			task("expired", "ChronosTask:removed", "FINISHED", 2*lastRunTime), task("earlier", "ChronosTask:dump", "FINISHED", 2*time.Hour),
			task("last", "ChronosTask:dump", "FINISHED", time.Hour), task("stopped", "db", "KILLED", time.Hour),
		},
		Tasks: []*view.Task{task("running", "web", "RUNNING", 2*lastRunTime)},
	}
	var ids []string
	for _, current := range currentTasks(f, now) {
		ids = append(ids, current.TaskId.GetValue())
	}
	if got := fmt.Sprint(ids); got != "[running last]" {
		t.Errorf("got %s", got)
	}
}
