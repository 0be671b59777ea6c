package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// Two confined apps run a stored image, as under version 0.1.0, and only one has its password. The next agent reports the
// other one while it still runs. The test has its own network, in which 10.9.0.1 is the agent's host.
func TestRunningAppWithoutPasswordIsReported(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	if output, err := exec.Command("ip", "address", "add", "10.9.0.1/32", "dev", "lo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	var private atomic.Bool
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, password, _ := r.BasicAuth(); private.Load() && password != "right" {
				w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	image := registry.Push("app:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	host := strings.TrimPrefix(registry.URL, "http://")
	c := newSecretCluster(t)
	store := filepath.Join(c.dir, "images")
	c.startSingleMaster()
	c.startAgent("--isolation=auto", "--insecure_registries="+host, "--docker_store_dir="+store, ownCgroups(t, "imageaccess"))
	c.master.awaitAgents(1)
	c.marathon = c.startService("marathon")
	c.run(0, "right\n", "secret set shop/pull --user=ci --registry="+host)
	create := func(id, docker, more string) {
		c.write("app.json", fmt.Sprintf(`{"id": %q, "confined": true, "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "taskKillGracePeriodSeconds": 0.1,
			"networks": [{"mode": "container/bridge"}], "container": {"docker": {%s}}%s}`, id, docker, more))
	}
	create("/shop/web", fmt.Sprintf(`"image": %q, "pullConfig": {"secret": "pull"}`, image), `, "secrets": {"pull": {"source": "shop/pull"}}`)
	c.run(0, "", "apply app.json", "running")
	create("/blog/web", fmt.Sprintf(`"image": %q`, image), "")
	c.run(0, "", "apply app.json", "running")

	c.agent.kill(syscall.SIGKILL)
	private.Store(true)
	if err := os.RemoveAll(filepath.Join(store, "access")); err != nil {
		t.Fatal(err)
	}
	c.agent.restart()
	eventually(t, "only the app without a password is reported", func() error {
		got := c.try("", "trouble -o json").stdout
		entries, _ := filepath.Glob(filepath.Join(store, "access", "*"))
		if len(entries) != 1 || !strings.Contains(string(readFile(t, entries[0])), "logins") {
			return errors.New("the password of /shop/web is not accepted yet")
		}
		if !strings.Contains(got, "app /blog/web is running, but would no longer start") || !strings.Contains(got, "pullConfig") || strings.Contains(got, "/shop/web") {
			return errors.New(got)
		}
		return nil
	})
	c.run(0, "", "app delete shop/web")
	c.run(0, "", "app delete blog/web")

	create("/blog/port", `"image": "10.9.0.1:5051/x"`, "")
	if got := c.try("", "apply app.json"); got.status == 0 || !strings.Contains(got.String(), "10.9.0.1:5051 is a port of Troupe") {
		t.Errorf("got %v", got)
	}
	c.run(0, "", "app delete blog/port")
}
