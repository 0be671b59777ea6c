package apps

import (
	"encoding/json"
	"testing"
)

// The failures of an app don't fail the deployment that stops it.
func TestStopOfFailingApp(t *testing.T) {
	for _, instances := range []int{0, 1} {
		var r rollout
		if err := json.Unmarshal([]byte(`{"version": "2", "deployments": [{"id": "stop"}]}`), &r.app); err != nil {
			t.Fatal(err)
		}
		r.begun.DeploymentID, r.begun.Version = "stop", "2"
		r.app.Instances, r.app.Rollout.Failures = instances, tolerated
		if done, err := r.outcome(t.Context(), r.app); done || (err != nil) != (instances > 0) {
			t.Errorf("%d instances: done %t, error %v", instances, done, err)
		}
		r.app.Deployments = nil // Without a task, the deployment ends at once.
		if done, err := r.outcome(t.Context(), r.app); done != (instances == 0) || (err != nil) != (instances > 0) {
			t.Errorf("%d instances after the deployment: done %t, error %v", instances, done, err)
		}
	}
}
