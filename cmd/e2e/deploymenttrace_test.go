package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// traceCollector receives spans with OTLP.
type traceCollector struct {
	mu    sync.Mutex
	spans []tracedSpan
}

type tracedSpan struct {
	TraceID, SpanID, ParentSpanID, Name string
	Status                              struct{ Code int }
}

func (c *traceCollector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request struct {
		ResourceSpans []struct {
			ScopeSpans []struct{ Spans []tracedSpan }
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil || r.URL.Path != "/v1/traces" {
		http.Error(w, fmt.Sprint(r.URL.Path, err), http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.spans = append(c.spans, request.ResourceSpans[0].ScopeSpans[0].Spans...)
}

// describe returns the spans of a trace below a parent with their children, in any order. Failed ones begin with "!".
func (c *traceCollector) describe(trace, parent string) map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	names, found := map[string]string{parent: ""}, map[string]int{}
	for range 4 { // levels
		for _, s := range c.spans {
			if above, known := names[s.ParentSpanID]; known && s.TraceID == trace && names[s.SpanID] == "" {
				names[s.SpanID] = above + "/" + strings.Repeat("!", s.Status.Code/2) + s.Name
				found[names[s.SpanID]]++
			}
		}
	}
	return found
}

// Each of two updates in a row continues the trace of its request, with a span for each new instance. The first update
// can't succeed, and the second one replaces it.
func TestDeploymentTraces(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	collector := &traceCollector{}
	server := httptest.NewServer(collector)
	t.Cleanup(server.Close)
	port := freePort(t)
	marathon := asDaemon(t, "marathon", []string{
		"marathon", "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + port, "--master=" + master.address, "--work_dir=" + filepath.Join(processtest.TempDir(t), "marathon"),
	})
	marathon.address, marathon.env = "127.0.0.1:"+port, []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + server.URL}
	marathon.restart()

	const first, second, span = "0af7651916cd43dd8448eb211c80319c", "1af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
	change := func(trace, command, minRunningTime string) {
		marathon.requestWith("PUT", "/v2/apps/shop/web?force=true&minRunningTime="+minRunningTime,
			`{"cpus": 0.1, "mem": 32, "instances": 2, "cmd": "`+command+`", "backoffSeconds": 0}`,
			http.StatusOK, nil, http.Header{"Traceparent": {"00-" + trace + "-" + span + "-01"}, "Content-Type": {"application/json"}})
	}
	marathon.requestWith("PUT", "/v2/apps/shop/web", `{"cpus": 0.1, "mem": 32, "instances": 2, "cmd": "sleep 1000"}`, http.StatusCreated, nil, nil)
	settled(t, marathon, "/shop/web", 2)
	change(first, "exit 1", "1m") // Otherwise it succeeds if both instances happen to run at the same time.
	eventually(t, "an instance fails", func() error {
		var app struct {
			App struct{ LastTaskFailure struct{ State string } }
		}
		if err := marathon.get("/v2/apps/shop/web", &app); err != nil || app.App.LastTaskFailure.State == "" {
			return fmt.Errorf("%+v %v", app, err)
		}
		return nil
	})
	change(second, "sleep 2000", "0s")
	settled(t, marathon, "/shop/web", 2)
	eventually(t, "both traces are complete", func() error {
		failed, succeeded := collector.describe(first, span), collector.describe(second, span)
		const failure, success = "/!deploy /shop/web", "/deploy /shop/web"
		if failed[failure] != 1 || failed[failure+"/!instance of /shop/web"] < 1 || succeeded[success] != 1 || succeeded[success+"/instance of /shop/web"] != 2 {
			return fmt.Errorf("got %v and %v", failed, succeeded)
		}
		for _, phase := range []string{"wait for an offer", "launch", "launch/prepare", "launch/fetch files", "launch/start"} {
			if succeeded[success+"/instance of /shop/web/"+phase] != 2 {
				return fmt.Errorf("%s is missing in %v", phase, succeeded)
			}
		}
		return nil
	})
}
