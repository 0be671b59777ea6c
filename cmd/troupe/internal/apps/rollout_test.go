package apps

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// A command that waits for an unreachable host names it, also while it follows several deployments.
func TestWaitNamesUnreachableHost(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var reads atomic.Int32
	marathon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/apps/db" {
			io.WriteString(w, `{}`)
			return
		}
		if reads.Add(1) == 3 {
			cancel()
		}
		io.WriteString(w, `{"app": {"id": "/db", "instances": 1, "version": "2", "deployments": [{"id": "1"}],
			"tasks": [{"id": "db.1", "state": "TASK_UNREACHABLE", "host": "attic", "version": "1", "localVolumes": [{}]}]}}`)
	}))
	defer marathon.Close()
	const reason = "waiting for the unreachable host attic, which has its persistent volumes"
	var out strings.Builder
	r := &rollout{rollouts: marathonAt(marathon.URL).awaiting(), out: &out, id: "/db", begun: begunDeployment{"1", "2"}, others: 1}
	app, err := r.read(ctx)
	if got := app.describeWait(); err != nil || got != "/db is "+reason {
		t.Errorf("status line %q, error %v", got, err)
	}
	reads.Store(0)
	if _, err := follow(ctx, []*rollout{r}); ctx.Err() == nil || out.String() != "/db: "+reason+"\n" {
		t.Errorf("output %q, error %v", &out, err)
	}
}
