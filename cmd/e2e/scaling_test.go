package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

const scalingFile = `id: /
apps:
  - {id: logs, cmd: exec sleep 1000, cpus: 0.5, mem: 32, everyAgent: true}
  - {id: cache, cmd: exec sleep 1000, cpus: 0.1, mem: 32, priority: 50, autoscale: {max: 2, mem: 0.0001}}
  - {id: worker, cmd: exec sleep 1000, cpus: 0.1, mem: 32, priority: 50, autoscale: {min: 0, max: 3, url: "URL", perInstance: 100}}
  - {id: batch, cmd: exec sleep 1000, cpus: 2, mem: 32}
`

// Apps from a file run on every agent, scale with their real memory usage and with a queue, and preempt another one. The
// commands and the web UI show this, and the file shows no drift.
func TestScaling(t *testing.T) {
	hosttest.Slow(t, "apps")
	t.Parallel()
	var length atomic.Int32
	queue := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, length.Load()) }))
	defer queue.Close()
	master, _ := cluster(t, 1)
	marathon := startMarathon(t, master)
	a := &applied{t: t, folder: t.TempDir(), env: []string{"MESOS_MASTER=" + master.address}, marathon: marathon}
	shows := func(want string, args ...string) {
		t.Helper()
		eventually(t, fmt.Sprintf("troupe %v prints %q", args, want), func() error {
			if got := troupe(t, a.env, args...); !strings.Contains(got.stdout+got.stderr, want) {
				return errors.New(got.stdout + got.stderr)
			}
			return nil
		})
	}
	shows("APP", "app", "list")
	a.write("apps.yaml", strings.Replace(scalingFile, "URL", queue.URL, 1))
	a.run(0, []string{"one instance on every agent"}, "apply", "apps.yaml")
	settled(t, marathon, "/logs", 1)
	shows("/worker: 0 of 0 instances running, idle", "app", "show", "worker")
	shows("/logs runs on every agent, so the number can't be set", "app", "scale", "logs", "5")

	length.Store(150)
	marathon.request("POST", "/v2/apps", `{"id": "/web", "cmd": "exec sleep 1000", "cpus": 2, "mem": 32, "priority": 10}`, http.StatusCreated, nil)
	settled(t, marathon, "/worker", 2)
	shows("the URL reports 150 (target 100 per instance)", "app", "show", "worker")
	settled(t, marathon, "/web", 1)
	shows("/web (priority 10) preempted an instance of /batch (priority 0)", "why", "/batch")
	shows("it was preempted by /web", "trouble")

	startIn(t, master)
	settled(t, marathon, "/logs", 2)
	settled(t, marathon, "/batch", 1)
	shows("memory usage is", "app", "show", "cache")
	settled(t, marathon, "/cache", 2)
	shows("the load of app /cache needs more than its maximum of 2 instances", "trouble")
	response, err := http.Get("http://" + marathon.address + "/metrics/prometheus")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if metrics, _ := io.ReadAll(response.Body); !strings.Contains(string(metrics), "marathon_apps_autoscaled_at_maximum_gauge 1") {
		t.Errorf("the metrics lack the app at its maximum:\n%s", metrics)
	}

	a.run(0, []string{"nothing to change"}, "plan", "apps.yaml")
	a.run(0, nil, "export", "--dir", "exported")
	a.run(0, []string{"nothing to change"}, "plan", "exported")
	for _, name := range []string{"logs", "worker"} {
		if text, err := os.ReadFile(filepath.Join(a.folder, "exported/apps", name+".yaml")); err != nil || strings.Contains(string(text), "instances:") {
			t.Errorf("the export of %s contains its computed number: %s, %v", name, text, err)
		}
	}

	t.Run("web UI", func(t *testing.T) {
		b := openBrowser(t)
		b.must("Page.navigate", map[string]any{"url": "http://" + marathon.address + "/#/apps/cache"}, nil)
		b.awaitText("It scales automatically from 1 to 2 instances; memory usage is", "Raise autoscale.max")
		b.fits("app-autoscale", os.Getenv("PICTURES"))
		b.must("Page.navigate", map[string]any{"url": "http://" + marathon.address + "/#/apps/logs"}, nil)
		b.awaitText("It runs on every agent")
		b.must("Page.navigate", map[string]any{"url": "http://" + marathon.address + "/#/"}, nil)
		b.awaitText("All apps")
		b.fits("apps-scaling", os.Getenv("PICTURES"))
	})
}
