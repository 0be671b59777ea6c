package apps

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// changeWith returns a change for a Marathon that has only the app /db.
func changeWith(t *testing.T, app string) *Change {
	marathon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v2/apps/db" {
			io.WriteString(w, `{"app": `+app+`}`)
		} else {
			io.WriteString(w, `{}`)
		}
	}))
	t.Cleanup(marathon.Close)
	return &Change{Rollouts: MarathonAt(marathon.URL).Awaiting(), Op: &pb.Operation{}, statuses: map[string]string{}}
}

// A command that waits for an unreachable host names it.
func TestWaitNamesUnreachableHost(t *testing.T) {
	c := changeWith(t, `{"id": "/db", "instances": 1, "version": "2", "deployments": [{"id": "1"}],
		"tasks": [{"id": "db.1", "state": "TASK_UNREACHABLE", "host": "attic", "version": "1", "localVolumes": [{}]}]}`)
	const want = "/db: 0 of 1 new instances ready; waiting for the unreachable host attic, which has its persistent volumes"
	if got, hasReason := c.describe(t.Context(), &pb.Target{Id: "/db", Version: "2"}, nil); got != want || !hasReason {
		t.Errorf("got %q, %t; want %q", got, hasReason, want)
	}
}

// All apps of a deployment report its gate, but the progress line begins with the app that the gate belongs to.
func TestProgressNamesOwnerOfGate(t *testing.T) {
	for rollout, want := range map[string]string{
		`"releases": [{"appId": "/web", "state": "running", "host": "attic"}]`: "/web: the release is running on attic",
		`"releases": [{"appId": "/db", "state": "running", "host": "attic"}]`:  "/db: the release is running on attic",
		`"canaries": [{"appId": "/db"}, {"appId": "/web", "instances": 1}]`:    "/web: 0 of 1 canaries ready",
		`"canaries": [{"appId": "/web", "instances": 1, "ready": 1}]`:          "/web: canaries ready, waiting for promotion",
	} {
		c := changeWith(t, `{"id": "/db", "rollout": {`+rollout+`}}`)
		if got, _ := c.describe(t.Context(), &pb.Target{Id: "/db"}, nil); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// An instance of the failing version, which runs for a moment when a change is repeated, doesn't count as an old one.
func TestFailureCountsOnlyOldInstances(t *testing.T) {
	c := changeWith(t, `{"id": "/db", "version": "2", "tasks": [{"state": "TASK_RUNNING", "version": "1"}, {"state": "TASK_RUNNING", "version": "2"}]}`)
	got := c.advise(t.Context(), &pb.Part{}, &pb.Target{Id: "/db", Version: "2", Repeated: true, Before: &pb.Before{Running: 2, Current: 1}})
	if !strings.HasPrefix(got, "The old instance still serves.") {
		t.Errorf("got %q", got)
	}
}

// The progress of a rollback neither replaces the reason of the failure, nor repeats it.
func TestRollbackKeepsReasonOfFailure(t *testing.T) {
	const rest = `"id": "/db", "instances": 1, "tasksRunning": 2, "tasks": [{"state": "TASK_RUNNING", "version": "1"},
		{"state": "TASK_RUNNING", "version": "2", "healthCheckResults": [{"lastFailureCause": "500"}]}]}`
	c, update := changeWith(t, `{"version": "2", `+rest), &pb.Target{Id: "/db", Version: "2"}
	c.describe(t.Context(), update, nil)
	c.Rollouts = changeWith(t, `{"version": "3", "rollout": {"ready": 1}, `+rest).Rollouts
	c.request.Rollback, c.Timeout = true, new(time.Second)
	c.describe(t.Context(), update, nil)
	if got, _ := c.describe(t.Context(), &pb.Target{Id: "/db", Version: "3"}, nil); got != "/db: 1 of 1 new instances ready; 1 old instances still running" {
		t.Errorf("the rollback prints %q", got)
	}
	if got := c.reasonOf(t.Context(), update, &pb.Failure{Kind: pb.Failure_STALLED}); got != "no progress for 1s: its health check fails: 500" {
		t.Errorf("the reason is %q", got)
	}
}

func TestNoAdviceToPromoteUnreadyCanaries(t *testing.T) {
	for phase, want := range map[string]string{"PENDING": "Wait until", "FAILED": "Apply a corrected"} {
		got := PromotionAdvice("/db", marathonapi.Rollout{Phase: phase, Canaries: []marathonapi.Canaries{{Instances: 1}}})
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s", phase, got)
		}
	}
}
