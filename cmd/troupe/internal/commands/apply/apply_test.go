package apply

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
)

// After Ctrl-C, apply reports which changes continue.
func TestInterruptedApply(t *testing.T) {
	ctx, interrupt := context.WithCancelCause(t.Context())
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v2/apps/web":
			io.WriteString(w, `{"app": {"id": "/web"}}`)
		case "/v2/revisions/":
			io.WriteString(w, `{"takesSteps": true}`)
		case "/v1/scheduler/revisions/":
			io.WriteString(w, `{}`)
		case "/v2/operations":
			io.WriteString(w, `{"id": "o", "parts": [{"state": "DEPLOYING", "targets": [{"id": "/web"}]}, {"after": [0], "targets": [{"id": "/old", "goal": "REMOVED"}]}],
				"steps": [{"step": {"subject": "report"}}]}`)
		case "/v2/operations/o":
			interrupt(errors.New("interrupted"))
			<-r.Context().Done()
		default:
			t.Errorf("unexpected request: %s", r.URL)
		}
	}))
	defer service.Close()
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	cluster := cli.ClusterOf(set, cli.DefineMasterFlags(set), cli.DefineAccessFlags(set))
	p := planner{marathon: apps.DefineDeclared(set, cluster), chronos: jobs.DefineChronos(set).In(cluster)}
	if err := errors.Join(set.Set("marathon", service.URL), set.Set("chronos", service.URL)); err != nil {
		t.Fatal(err)
	}
	err := p.apply(ctx, io.Discard, []change{{Kind: app, ID: "/web", Action: create}, {Kind: job, ID: "report", Action: modify}})
	const want = "the deployment continues, and then Marathon changes /old, job report; run `troupe app cancel /web` to cancel it and roll back: interrupted"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// A project without revisions can't get its secrets back, so --rollback refuses to replace them.
func TestRollbackOfSecretWithoutRevision(t *testing.T) {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	p := planner{marathon: apps.DefineDeclared(set, nil), project: &composeProject{Project: &compose.Project{Group: "/"}}}
	p.marathon.DefineChanges(set)
	if err := set.Set("rollback", "true"); err != nil {
		t.Fatal(err)
	}
	err := p.apply(t.Context(), io.Discard, []change{{Kind: storedSecret, ID: "key", Action: modify, newValue: true}})
	if cli.StatusOf(cli.ForScripts(err)) != cli.StatusRefused || !strings.Contains(err.Error(), "troupe secret set key") {
		t.Errorf("got %v, want a refusal", err)
	}
}
