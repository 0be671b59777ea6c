package e2e

import (
	"errors"
	"strings"
	"testing"
)

// A command doesn't report success if somebody else ends its deployment.
func TestCommandWithCanceledDeployment(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	a.write("apps.yaml", `
- {id: /unplaced, cmd: exec sleep 1000, instances: 0, constraints: [[rack, IS, none]]}
- {id: /slow, cmd: exec sleep 1000, cpus: 0.1, mem: 32, labels: {TROUPE_MIN_RUNNING_TIME: 1h}}`)
	a.run(0, nil, "apply", "apps.yaml")
	for _, test := range []struct{ command, other, want string }{
		{"scale unplaced 1", "cancel unplaced", "another change has replaced this one"},
		{"restart slow", "cancel slow", "its update was interrupted"},
		{"restart slow", "delete slow", "it was deleted meanwhile"},
	} {
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			if got := troupe(t, a.env, strings.Fields("app "+test.command)...); got.status != 6 || !strings.Contains(got.stderr, test.want) {
				t.Errorf("%s, then %s: %v", test.command, test.other, got)
			}
		}()
		eventually(t, "the deployment", func() error {
			var deployments []any
			if err := a.marathon.get("/v2/deployments", &deployments); err != nil || len(deployments) > 0 {
				return err
			}
			return errors.New("none is in progress")
		})
		if got := troupe(t, a.env, strings.Fields("app "+test.other)...); got.status != 0 {
			t.Fatalf("%s: %v", test.other, got)
		}
		<-ended
	}
}
