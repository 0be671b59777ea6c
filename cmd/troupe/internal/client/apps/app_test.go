package apps

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/messages/routing"
)

// The advice names the task whose check has failed, since the app may have another one when the user follows it.
func TestWhyNamesTheOutputOfAFailedCheck(t *testing.T) {
	ago := func(d time.Duration) string { return time.Now().Add(-d).UTC().Format(time.RFC3339) }
	withCheck := func(alive bool, firstSuccess time.Duration) string {
		return fmt.Sprintf(`{"tasks": [{"id": "t1", "healthCheckResults": [{"alive": %v, "firstSuccess": %q, "lastFailure": %q, "lastFailureCause": "no"}]}]}`,
			alive, ago(firstSuccess), ago(time.Minute))
	}
	for _, test := range []struct {
		app     string
		explain func(ShownApp, *explain.Explanation)
		want    bool
	}{
		{withCheck(false, time.Hour), ShownApp.explainCheck, true},
		{withCheck(true, time.Hour), ShownApp.explainEarlierCheck, true},
		{withCheck(true, time.Second), ShownApp.explainEarlierCheck, false},
		{`{"lastTaskFailure": {"taskId": "t1", "state": "TASK_KILLED", "termination": {"cause": "unhealthy"}}}`, ShownApp.explainFailure, true},
	} {
		var app ShownApp
		if err := json.Unmarshal([]byte(test.app), &app); err != nil {
			t.Fatal(err)
		}
		e := &explain.Explanation{}
		test.explain(app, e)
		if got, _ := json.Marshal(e); strings.Contains(string(got), "troupe tail --follow=false t1 checks.log") != test.want {
			t.Errorf("%s: got %s", test.app, got)
		}
	}
}

func TestWhyShowsTheAgeOfAFailure(t *testing.T) {
	var app ShownApp
	app.LastTaskFailure.State, app.LastTaskFailure.Host = "TASK_FAILED", "node1"
	app.LastTaskFailure.Timestamp = time.Now().Add(-73 * time.Hour).UTC().Format(time.RFC3339)
	e := &explain.Explanation{}
	if app.explainFailure(e); len(e.Reasons) != 1 || !strings.Contains(e.Reasons[0].Text, ", 3d ago on node1, ") {
		t.Errorf("got %+v", e.Reasons)
	}
}

func TestColumnOfClients(t *testing.T) {
	ports := shownPorts{
		{TaskID: "a", Port: 1, Access: routing.AccessCluster}, {TaskID: "a", Port: 2, Access: routing.AccessCluster},
		{TaskID: "b", Port: 1, Access: routing.AccessHost}, {TaskID: "b", Port: 2, Access: routing.AccessAnyone}, {TaskID: "c", Port: 2, Access: routing.AccessAnyone},
	}
	for task, want := range map[string]string{"a": "cluster", "b": "1: its host; 2: anyone", "c": "2: anyone", "unknown": "-"} {
		if got := ports.Column(task, []int{1, 2}); got != want {
			t.Errorf("task %s: got %q, want %q", task, got, want)
		}
	}
}
