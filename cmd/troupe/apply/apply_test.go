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
	"sync/atomic"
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
			io.WriteString(w, `{"app": {"id": "/web"}}`)
		case "/v2/operations":
			io.WriteString(w, `{"id": "o", "parts": [{"state": "DEPLOYING", "targets": [{"id": "/web"}]}, {"after": [0], "targets": [{"id": "/old", "goal": "REMOVED"}]}]}`)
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
	const want = "the deployment continues, and then Marathon changes /old; run `troupe app cancel /web` to cancel it and roll back: interrupted\njob report: not changed"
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
	const volume = `"container": {"volumes": [{"persistent": {"name": "data"}}]}`
	var deleted atomic.Bool
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(version.Header, "0.2.0+4")
		switch {
		case r.URL.Path == "/v2/operations":
			w.Header().Set(calls.CodeHeader, calls.CodeUnknownPath)
			http.Error(w, `{"message": "unknown path"}`, http.StatusNotFound)
		case r.URL.Path == "/v2/info":
			io.WriteString(w, `{}`)
		case r.URL.Path == "/v2/plan":
			io.WriteString(w, `{"changes": [{"after": {"id": "/db", `+volume+`}}]}`)
		case r.Method == http.MethodDelete:
			deleted.Store(true)
			io.WriteString(w, `{"deploymentId": "d"}`)
		case r.URL.Path == "/v2/apps/pg":
			io.WriteString(w, `{"app": {"id": "/pg", `+volume+`}}`)
		case r.URL.Path == "/v2/deployments" && deleted.Load() && ctx.Err() == nil:
			interrupt(errors.New("interrupted"))
			// The earliest signals count as echoes of the first one.
			for presses := time.Tick(100 * time.Millisecond); r.Context().Err() == nil; <-presses {
				self.Signal(os.Interrupt)
			}
		default:
			http.Error(w, `{"message": "it does not exist"}`, http.StatusNotFound)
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
	err = p.apply(ctx, &out, []change{{Kind: app, ID: "/db", Action: create, definition: successor}, {Kind: app, ID: "/pg", Action: remove}})
	const want = "app /pg: interrupted during its removal, so possibly no app runs on its data; the data is kept: repeat this command: interrupted"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if !strings.Contains(out.String(), "repeat it, or neither app may run") || !strings.Contains(out.String(), "interrupt again") {
		t.Errorf("no warning before the removal: %q", out.String())
	}
}
