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

// An app has no room for a second instance, so an update stops the old one first. It keeps running while the new image
// is missing, broken or being pulled, and `troupe why` shows the reason.
func TestPullBeforeUpdate(t *testing.T) {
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
	config, busybox := v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)
	first := registry.Push("web:1", imagetest.Image(t, config, busybox))
	broken := registry.Push("web:broken", imagetest.Image(t, config, busybox, imagetest.Layer(t, imagetest.File("../outside", ""))))
	withoutShell := registry.Push("web:2", imagetest.Image(t, config, busybox, imagetest.Layer(t, imagetest.File("bin/.wh.sh", ""))))
	master, _ := cluster(t, 1, "--isolation=filesystem/linux,docker/runtime", "--image_providers=docker", "--resources=cpus:1;mem:1024")
	marathon := startMarathon(t, master, "--pull_before_update")
	deploy := func(image string, status int) {
		marathon.request("PUT", "/v2/apps/web?force=true", fmt.Sprintf(`{"args": ["sleep", "1000"], "cpus": 1, "portDefinitions": [],
			"upgradeStrategy": {"minimumHealthCapacity": 0, "maximumOverCapacity": 0}, "container": {"type": "DOCKER", "docker": {"image": %q}}}`, image), status, nil)
	}
	deploy(first, http.StatusCreated)
	old := settled(t, marathon, "/web", 1).Tasks[0].ID
	waitsBecause := func(reason string) {
		t.Helper()
		eventually(t, "troupe why prints "+reason, func() error {
			if got := troupe(t, []string{"MARATHON_URL=" + marathon.address, "MESOS_MASTER=" + master.address}, "why", "/web"); !strings.Contains(got.stdout, reason) {
				return fmt.Errorf("%v", got)
			}
			return nil
		})
		var found struct{ App marathonApp }
		if err := marathon.get("/v2/apps/web", &found); err != nil || found.App.TasksRunning != 1 || found.App.Tasks[0].ID != old {
			t.Fatalf("the old instance isn't running: %+v, %v", found.App, err)
		}
	}
	deploy(first+"missing", http.StatusOK)
	waitsBecause("failed to pull image '" + first + "missing'")
	deploy(broken, http.StatusOK)
	waitsBecause("path is outside the image")
	func() {
		slow.Lock()
		defer slow.Unlock()
		deploy(withoutShell, http.StatusOK)
		waitsBecause(" to pull image '" + withoutShell + "'")
	}()
	if settled(t, marathon, "/web", 1).Tasks[0].ID == old {
		t.Error("the old instance is still running")
	}
}
