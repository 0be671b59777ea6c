package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// A renewed login restarts nothing, and the next lookup uses it. An expired one is a problem.
func TestRenewedRegistryLogin(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	var valid atomic.Value
	valid.Store("first")
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, password, _ := r.BasicAuth(); password != valid.Load() {
				w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	image := registry.PushAs("ci", "first", "db:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	host := strings.TrimPrefix(registry.URL, "http://")
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startAgent("--isolation=filesystem/linux,docker/runtime,namespaces/pid,network/cni", "--image_providers=docker")
	c.master.awaitAgents(1)
	c.marathon = c.startService("marathon", "--pin_images")
	store := "secret set shop/pull --user=ci --registry=" + host
	c.run(0, "first\n", store)
	c.write("compose.yaml", fmt.Sprintf(`{name: shop, services: {db: {image: %q, command: sleep 999, stop_signal: SIGKILL,
  healthcheck: {test: "true", interval: 1s}}}}`, image))
	c.run(0, "", "apply compose.yaml", "running")
	before := c.tasks("/shop/db")

	valid.Store("second")
	c.run(0, "second\n", store)
	c.run(0, "", "apply --pull compose.yaml", "nothing to change")
	if after := c.tasks("/shop/db"); !slices.Equal(before, after) || c.outdated("shop/pull") != 0 {
		t.Fatalf("the tasks %q have become %q, and %d are outdated", before, after, c.outdated("shop/pull"))
	}

	valid.Store("third")
	c.agent.kill(syscall.SIGKILL)
	c.agent.restart() // It checks the images of recovered containers at once.
	eventually(t, "the expired login is a problem", func() error {
		got := c.try("", "trouble")
		return errorUnless(strings.Contains(got.stdout, "refuses the login in the secret shop/pull"), got)
	})
}
