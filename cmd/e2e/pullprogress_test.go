package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// Without a terminal, `app run` prints each new reason why it waits, such as a slow pull.
func TestAppRunShowsWhyItWaits(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to unpack and mount images")
	var slow sync.RWMutex
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			slow.RLock()
			defer slow.RUnlock()
			next.ServeHTTP(w, r)
		})
	})
	image := registry.Push("shell:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	master, _ := cluster(t, 1, "--isolation=filesystem/linux,docker/runtime", "--image_providers=docker", "--resources=cpus:1;mem:1024")
	marathon := startMarathon(t, master)
	marathon.request("POST", "/v2/apps", `{"id": "/other", "cmd": "exec sleep 1000", "cpus": 1, "mem": 32}`, http.StatusCreated, nil)
	settled(t, marathon, "/other", 1)
	slow.Lock()
	defer slow.Unlock()

	definition := t.TempDir() + "/web.json"
	write(t, definition, fmt.Sprintf(`{"id": "/web", "cmd": "exec sleep 1000", "cpus": 1, "container": {"type": "MESOS", "docker": {"image": %q}}}`, image))
	output := background(t, []string{"MARATHON_URL=" + marathon.address, "MESOS_MASTER=" + master.address}, "app", "run", "--file="+definition)
	prints := func(text string) {
		eventually(t, "the command prints "+text, func() error {
			if !strings.Contains(output.String(), text) {
				return fmt.Errorf("it printed %q", output)
			}
			return nil
		})
	}
	prints("offers had too few CPUs")
	marathon.request("DELETE", "/v2/apps/other", "", http.StatusOK, nil)
	prints("Pulling image '" + image)
	if got := troupe(t, []string{"MESOS_MASTER=" + master.address}, "logs", "web"); got.status != 3 || !strings.Contains(got.stderr, "is starting, and has no output yet") {
		t.Errorf("the logs of a task that pulls its image: %v", got)
	}
}
