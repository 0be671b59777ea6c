package apps

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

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

// The progress line shows Marathon's reasons. All apps of a deployment report its gate, but only the gate's own app has the reason.
func TestProgressShowsReasons(t *testing.T) {
	const check = `{"code": "unhealthy", "text": "its health check fails", "blocking": true}`
	for _, test := range []struct {
		reasons, want string
		hasReason     bool
	}{
		{``, "/db: 0 of 1 new instances ready; 0 old instances still running", false},
		{`{"code": "deploying", "text": "a note"}, ` + check, "/db: 0 of 1 new instances ready; its health check fails", true},
		{`{"code": "release", "subject": "/web", "text": "the release of /web runs", "blocking": true}`, "/db: the release of /web runs", false},
		{`{"code": "release", "subject": "/db", "text": "the release runs", "blocking": true}`, "/db: the release runs", true},
		{`{"code": "canary", "text": "0 of 1 canaries ready", "blocking": true}, ` + check, "/db: 0 of 1 canaries ready; its health check fails", true},
		{`{"code": "dependency", "text": "its update waits for /web", "blocking": true}`, "/db: its update waits for /web", false},
	} {
		c := changeWith(t, `{"id": "/db", "instances": 1, "diagnosis": {"reasons": [`+test.reasons+`]}}`)
		if got, hasReason := c.describe(t.Context(), &pb.Target{Id: "/db"}); got != test.want || hasReason != test.hasReason {
			t.Errorf("got %q, %t; want %q, %t", got, hasReason, test.want, test.hasReason)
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
		{"state": "TASK_RUNNING", "version": "2"}]}`
	const check = `"diagnosis": {"reasons": [{"text": "its health check fails: 500", "blocking": true}]}, `
	c, update := changeWith(t, `{"version": "2", `+check+rest), &pb.Target{Id: "/db", Version: "2"}
	c.describe(t.Context(), update)
	c.Rollouts = changeWith(t, `{"version": "3", "rollout": {"ready": 1}, `+rest).Rollouts
	c.Timeout = new(time.Second)
	c.describe(t.Context(), update)
	if got, _ := c.describe(t.Context(), &pb.Target{Id: "/db", Version: "3"}); got != "/db: 1 of 1 new instances ready; 1 old instances still running" {
		t.Errorf("the rollback prints %q", got)
	}
	c.Op.Parts = []*pb.Part{{Targets: []*pb.Target{update}}, {Undoes: new(int32(0)), Targets: []*pb.Target{{Id: "/db"}}}}
	if got := c.reasonOf(t.Context(), update, &pb.Failure{Kind: pb.Failure_STALLED}); got != "no progress for 1s: its health check fails: 500" {
		t.Errorf("the reason is %q", got)
	}
}
