package apps

import (
	"encoding/json"
	"strings"
	"testing"
)

// An instance of the failing version, which runs for a moment when a change is repeated, doesn't count as an old one.
func TestFailureCountsOnlyOldInstances(t *testing.T) {
	var app shownApp
	const text = `{"id": "/web", "version": "2", "tasksRunning": 2, "tasks": [{"state": "TASK_RUNNING", "version": "1"}, {"state": "TASK_RUNNING", "version": "2"}]}`
	if err := json.Unmarshal([]byte(text), &app); err != nil {
		t.Fatal(err)
	}
	r := &rollout{rollouts: rollouts{rollback: new(false)}, id: "/web", before: app, again: true}
	r.begun.Version = "2"
	if err := r.conclude(t.Context(), &rolloutFailure{reason: "failed", app: app}); !strings.Contains(err.Error(), "The old instance still serves.") {
		t.Errorf("got %v", err)
	}
}
