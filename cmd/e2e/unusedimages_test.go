package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// Deployments don't fill a small disk, and `troupe image prune` frees it. The images of a stopped app and of the previous version stay, so
// both start without the registry.
func TestUnusedImagesAreRemoved(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	hosttest.NeedRoot(t, "to mount a small disk")
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=100m"); err != nil {
		hosttest.Need(t, "the permission to mount a tmpfs")
	}
	t.Cleanup(func() { syscall.Unmount(disk, syscall.MNT_DETACH) })
	master, _ := cluster(t, 1, "--isolation=filesystem/linux,docker/runtime,namespaces/pid", "--image_providers=docker", "--docker_store_dir="+disk)
	c := &volumeCluster{t: t, master: master, marathon: startMarathon(t, master, "--pin_images", "--decline_offer_duration=100")}
	var isDown atomic.Bool
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if isDown.Load() {
				http.NotFound(w, r)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	busybox, file := imagetest.Busybox(t), filepath.Join(t.TempDir(), "app.yaml")
	deploy := func(app string, version int) {
		name := fmt.Sprint(app, ":", version)
		code := imagetest.Layer(t, imagetest.File(name, strings.Repeat("x", 10<<20)))
		write(t, file, fmt.Sprintf(`{id: /%s, cpus: 0.1, args: [sleep, "999"], portDefinitions: [], taskKillGracePeriodSeconds: 0.01,
  labels: {TROUPE_MIN_RUNNING_TIME: 0s}, container: {type: DOCKER, docker: {image: %q}}}`,
			app, registry.Push(name, imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, busybox, code))))
		c.succeeds("running", "apply", file)
	}
	stored := func() string {
		files, _ := filepath.Glob(filepath.Join(disk, "layers", "*", "*:*"))
		var names []string
		for _, file := range files {
			names = append(names, filepath.Base(file))
		}
		slices.Sort(names)
		return strings.Join(names, " ")
	}
	awaitStored := func(want string) {
		t.Helper()
		eventually(t, "the unused images are removed", func() error {
			if got := stored(); got != want {
				return fmt.Errorf("got %s, want %s", got, want)
			}
			return nil
		})
	}
	deploy("stopped", 1)
	c.succeeds("", "app", "stop", "stopped")
	for version := 1; version <= 8; version++ {
		deploy("web", version)
	}
	awaitStored("stopped:1 web:3 web:4 web:5 web:6 web:7 web:8")

	c.succeeds("would delete 4 unused images on ", "image", "prune", "--dry_run")
	c.succeeds("deleted 4 unused images on ", "image", "prune")
	awaitStored("stopped:1 web:7 web:8")
	c.succeeds("nothing to delete", "image", "prune")

	isDown.Store(true)
	c.succeeds("", "app", "rollback", "web")
	c.succeeds("", "exec", "web", "--", "ls", "/web:7")
	c.succeeds("1 of 1", "app", "start", "stopped")
}
