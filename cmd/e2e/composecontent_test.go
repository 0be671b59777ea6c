package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// Binary files of a project are deployed when they change, and return with a rollback.
func TestComposeContent(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	hosttest.NeedRoot(t, "to unpack and mount images")
	t.Run("built-in", func(t *testing.T) {
		t.Parallel()
		testComposeContent(t, "--isolation=filesystem/linux,docker/runtime,namespaces/pid,volume/secret", "--image_providers=docker")
	})
	t.Run("Docker", func(t *testing.T) {
		t.Parallel()
		testComposeContent(t, "--containerizers=docker,mesos", "--docker_socket="+dockertest.Start(t).Socket)
	})
}

func testComposeContent(t *testing.T, agentFlags ...string) {
	master, _ := cluster(t, 1, agentFlags...)
	c := &volumeCluster{t: t, master: master, marathon: startMarathon(t, master, "--pin_images", "--decline_offer_duration=100")}
	start(t, "chronos", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--decline_offer_duration=100")
	c.await("", "job", "list")
	if err := pushToMaster(master, "shop/base:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t))); err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	file, page := filepath.Join(folder, "compose.yaml"), filepath.Join(folder, "site", "page")
	if err := os.Mkdir(filepath.Dir(page), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(folder, "site", "logo"), "\xff")
	write(t, filepath.Join(folder, "motd"), "hello")
	ofHost := filepath.Join(t.TempDir(), "marker")
	write(t, ofHost, "")
	write(t, file, `name: shop
x-base: &base {image: "troupe.internal/shop/base:1", network_mode: host, stop_signal: SIGKILL}
services:
  web: {<<: *base, command: sleep 999, labels: {TROUPE_MIN_RUNNING_TIME: 0s}, tmpfs: [/site/cache], x-troupe: {release: [cat, /site/page]},
    volumes: ["./site:/site:ro", "./site/logo:/logo:ro", "./motd:/site/etc/motd:ro", "`+filepath.Dir(ofHost)+`:/site/host:ro"]}
  report: {<<: *base, command: cat /site/page, user: "1234", volumes: ["./site:/site:ro"], x-troupe: {schedule: "@yearly", disk: 1}}`)
	c.fails("can't contain the data of the image", "plan", "--save="+filepath.Join(folder, "plan"), file)
	for _, text := range []string{"first", "later"} {
		write(t, page, text)
		c.succeeds("pushed troupe.internal/shop/site__files", "apply", file)
		c.succeeds("^"+text+"hello$", "exec", "shop/web", "--", "cat", "/site/page", "/site/etc/motd")
	}
	c.succeeds("", "exec", "shop/web", "--", "sh", "-ec", "busybox cmp /logo /site/logo; echo >/site/cache/new; test -f /site/host/marker; test $(busybox stat -c %Y /site/page) != 0")
	c.fails("Read-only", "exec", "shop/web", "--", "sh", "-c", "echo >/site/page")
	write(t, page, "later")
	c.succeeds("nothing to change", "apply", file)

	c.succeeds("", "image", "prune")
	c.succeeds("shop_report", "image", "list", "shop/site__files")
	c.succeeds("", "job", "run", "shop_report")
	c.await("later", "job", "logs", "shop_report")
	c.succeeds(`"kind": ?"version"`, "image", "list", "-o", "json", "shop/site__files")
	c.succeeds("", "app", "rollback", "shop/web")
	c.succeeds("^first$", "exec", "shop/web", "--", "cat", "/site/page")
}

// The error for a private image names the command that makes the same file work.
func TestComposePrivateImage(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	var private, failing atomic.Bool
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch _, password, _ := r.BasicAuth(); {
			case failing.Load():
				w.WriteHeader(http.StatusNotImplemented)
			case private.Load() && password != "sesame":
				w.Header().Set("WWW-Authenticate", `Basic realm="images"`)
				w.WriteHeader(http.StatusUnauthorized)
			default:
				next.ServeHTTP(w, r)
			}
		})
	})
	p.image = registry.Push("web:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Volumes: map[string]struct{}{"/data": {}}}, imagetest.Busybox(t)))
	unused := registry.Push("web:2", imagetest.Image(t, v1.Config{}, imagetest.Busybox(t)))
	private.Store(true)
	for want, fails := range map[string]bool{"is built, because": false, "is pulled, not built": true} {
		failing.Store(fails)
		p.succeeds(want, "plan", p.with(`services: {web: {BASE, build: {dockerfile_inline: FROM scratch}}}`))
	}
	failing.Store(false)

	file, flag := p.with(`services: {web: {BASE, command: sleep 999}}`), "--registry="+filepath.Dir(p.image)
	p.fails(fmt.Sprintf("troupe secret set GROUP/pull %s --user=USER", flag), "apply", file)
	p.succeeds("", "secret", "set", "shop/pull", flag, "--user=eve", "--file="+writeTemporary(t, []byte("sesame")))
	p.succeeds("app /shop/web: running", "apply", file)
	p.succeeds("/shop/web-data-", "volume", "list")
	p.succeeds("nothing to change", "plan", file)

	// No agent has this image. The login serves no other group or registry.
	write(t, filepath.Join(p.folder, "compose.yaml"), fmt.Sprintf(`{name: blog, services: {web: {image: %q}}}`, unused))
	p.succeeds("there are no credentials", "plan", file)
	p.image = strings.Replace(unused, "127.0.0.1", "localhost", 1)
	p.succeeds("there are no credentials", "plan", p.with(`services: {new: {BASE}}`))

	response, err := http.Get("http://" + p.master.address + "/secrets?group=/shop&login_for=" + unused)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusForbidden {
		t.Errorf("a user's request for the login: got %s", response.Status)
	}
}
