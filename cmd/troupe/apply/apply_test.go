package apply

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/jobs"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/version"
)

// After Ctrl-C, apply reports which change continues, and which ones were not made.
func TestInterruptedApply(t *testing.T) {
	ctx, interrupt := context.WithCancelCause(t.Context())
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v2/apps/web":
			io.WriteString(w, `{"app": {"id": "/web", "instances": 1, "deployments": [{"id": "d"}]}}`)
		case "/v2/apply":
			io.WriteString(w, `{"version": "2026-01-01T00:00:00.000Z", "deploymentId": "d"}`)
		case "/v2/queue":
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
	const want = "the deployment continues; run `troupe app cancel /web` to cancel it and roll back: interrupted\njob report: not changed"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// With a Marathon of version 0.2.0, a second interrupt ends a rename, which says beforehand and afterwards that this can leave neither app.
func TestInterruptedRename(t *testing.T) {
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	late := make(chan os.Signal, 1) // A signal after the end of apply must not end the test.
	signal.Notify(late, os.Interrupt)
	defer signal.Stop(late)
	ctx, interrupt := context.WithCancelCause(t.Context())
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(version.Header, "0.2.0+4")
		switch {
		case r.URL.Path == "/v2/moves/replace":
			w.Header().Set(calls.CodeHeader, calls.CodeUnknownPath)
			http.Error(w, `{"message": "unknown path"}`, http.StatusNotFound)
		case r.URL.Path == "/v2/apps/db":
			http.Error(w, `{"message": "App '/db' does not exist"}`, http.StatusNotFound)
		case r.Method == http.MethodDelete:
			io.WriteString(w, `{"deploymentId": "d"}`)
		case r.URL.Path == "/v2/deployments":
			interrupt(errors.New("interrupted"))
			// The earliest signals count as echoes of the first one.
			for presses := time.Tick(signalEcho / 4); r.Context().Err() == nil; <-presses {
				self.Signal(os.Interrupt)
			}
		case r.URL.Path == "/v2/pods":
			io.WriteString(w, `[]`)
		default:
			io.WriteString(w, `{"id": "/", "apps": [{"id": "/pg", "container": {"volumes": [{"persistent": {"name": "data"}}]}}]}`)
		}
	}))
	defer service.Close()
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	p := planner{marathon: apps.DefineDeclared(set, cli.ClusterOf(set, cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)))}
	if err := set.Set("marathon", service.URL); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	successor := definition{fields: object{"container": object{"volumes": []any{object{"persistent": object{"name": "data"}}}}}}
	err = p.apply(ctx, &out, []change{{Kind: app, ID: "/db", Action: create, definition: successor}, {Kind: app, ID: "/pg", Action: remove, first: true}})
	const want = "app /pg: interrupted during its removal, so possibly no app runs on its data; the data is kept: repeat this command: interrupted"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if !strings.Contains(out.String(), "repeat it, or neither app may run") || !strings.Contains(out.String(), "interrupt again") {
		t.Errorf("no warning before the removal: %q", out.String())
	}
}
