package marathonapi

import (
	"encoding/json"
	"testing"
)

// A deployment whose new instance has failed has the same state as in the web UI.
func TestStatusOfApps(t *testing.T) {
	const deployed = `"instances": 1, "tasksRunning": 1, "deployments": [{"id": "d"}]`
	const failed = deployed + `, "lastTaskFailure": {"state": "TASK_FAILED", "version": "2"}`
	for fields, want := range map[string]string{
		deployed: "deploying",
		deployed + `, "lastTaskFailure": {"state": "TASK_FAILED", "version": "2"}`:                       "failing",
		deployed + `, "lastTaskFailure": {"state": "TASK_FAILED", "version": "1"}`:                       "deploying",
		deployed + `, "lastTaskFailure": {"state": "TASK_KILLED", "version": "2"}`:                       "deploying",
		`"instances": 1, "tasksRunning": 1, "lastTaskFailure": {"state": "TASK_FAILED", "version": "2"}`: "running",
		`"instances": 2, "tasksRunning": 1`:                                                              "starting",
		`"instances": 1, "tasksFinished": 1`:                                                             "finished",
		`"instances": 0, "everyAgent": true`:                                                             "idle",
		`"instances": 0`:                                                                                 "suspended",

		failed + `, "rollout": {"phase": "COMPLETE", "ready": 1}`: "deploying",
		failed + `, "rollout": {"phase": "COMPLETE", "ready": 0}`: "failing",
		failed + `, "rollout": {"phase": "PENDING", "ready": 1}`:  "failing", // The ready instance is an old one.
	} {
		var app App
		if err := json.Unmarshal([]byte(`{"version": "2", `+fields+`}`), &app); err != nil {
			t.Fatal(err)
		}
		if got := app.Status(nil); got != want {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}
