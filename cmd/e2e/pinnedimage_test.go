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

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
)

// startImageCluster starts one agent, and Marathon with --pin_images.
func startImageCluster(t *testing.T, agentFlags ...string) (*volumeCluster, *daemon) {
	hosttest.NeedRoot(t, "to unpack and mount images")
	master, agents := cluster(t, 1, agentFlags...)
	return &volumeCluster{t: t, master: master, marathon: startMarathon(t, master, "--pin_images", "--decline_offer_duration=100")}, agents[0]
}

// An app keeps its image while the tag latest moves, until --pull deploys the new one. A rollback restores the former one,
// also after the registry has deleted it, and `troupe trouble` reports that.
func TestVersionKeepsItsImage(t *testing.T) {
	t.Parallel()
	t.Run("built-in", func(t *testing.T) {
		t.Parallel()
		testVersionKeepsItsImage(t, nil, "--isolation=filesystem/linux,docker/runtime,namespaces/pid", "--image_providers=docker")
	})
	t.Run("Docker", func(t *testing.T) {
		t.Parallel()
		hosttest.Long(t)
		engine := dockertest.Start(t)
		testVersionKeepsItsImage(t, engine, "--containerizers=docker,mesos", "--docker_socket="+engine.Socket)
	})
}

func testVersionKeepsItsImage(t *testing.T, engine *dockertest.Engine, agentFlags ...string) {
	var deleted atomic.Value
	deleted.Store("nothing")
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, deleted.Load().(string)) {
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(http.StatusNotFound)
				fmt.Fprint(w, `{"errors": [{"code": "MANIFEST_UNKNOWN", "message": "manifest unknown"}]}`)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	if engine != nil {
		engine.Reach(strings.TrimPrefix(registry.URL, "http://"))
	}
	c, agent := startImageCluster(t, agentFlags...)
	busybox := imagetest.Busybox(t)
	push := func(build string) (name, digest string) {
		image := imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin", "BUILD=" + build}}, busybox)
		hash, _ := image.Digest()
		return registry.Push("web", image), hash.String()
	}
	runs := func(build string) {
		t.Helper()
		c.succeeds("(?m)^BUILD="+build+"$", "exec", "web", "--", "env")
	}
	name, first := push("1")
	file := filepath.Join(t.TempDir(), "web.yaml")
	write(t, file, fmt.Sprintf(`{id: /web, cpus: 0.1, args: [sleep, "999"], portDefinitions: [], taskKillGracePeriodSeconds: 0.01,
  labels: {TROUPE_MIN_RUNNING_TIME: 0s}, container: {type: DOCKER, docker: {image: %q}}}`, name))
	c.succeeds("running", "apply", file)
	c.succeeds("image "+name+"@"+first, "app", "show", "web")
	c.succeeds("no new image", "app", "restart", "--pull", "web")

	_, second := push("2")
	c.succeeds("", "app", "stop", "web")
	c.succeeds("1 of 1", "app", "start", "web")
	runs("1")
	c.succeeds("new image "+name+"@"+second, "apply", "--pull", file)
	runs("2")
	c.succeeds("(?i)nothing to change", "apply", "--pull", file)
	c.succeeds(`(?s)`+second[:19]+`.*`+first[:19], "app", "versions", "web")

	// A new app gets the deployed image from the agent's store, without the registry.
	deleted.Store("latest")
	other := filepath.Join(t.TempDir(), "other.yaml")
	write(t, other, fmt.Sprintf(`{id: /other, cpus: 0.1, args: [sleep, "999"], portDefinitions: [], container: {type: DOCKER, docker: {image: %q}}}`, name))
	c.succeeds("running", "apply", other)
	c.succeeds("(?m)^BUILD=2$", "exec", "other", "--", "env")

	deleted.Store(first)
	c.succeeds("", "app", "rollback", "web")
	runs("1")
	agent.kill(syscall.SIGKILL)
	agent.restart() // It checks the images of recovered containers at once.
	c.await("(?s)registry no longer has the image '"+name+"@"+first+".*troupe app restart --pull /web", "trouble")
	c.succeeds("running", "app", "restart", "--pull", "web")
	runs("2")
}

// The daily commands for a Compose project with a one-shot service, a writable file and Docker's socket.
func TestComposeDayByDay(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("tools:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	c, _ := startImageCluster(t, "--isolation=filesystem/linux,docker/runtime,namespaces/pid,network/cni", "--image_providers=docker")
	folder, socket := t.TempDir(), filepath.Join(t.TempDir(), "docker.sock")
	file, settings := filepath.Join(folder, "compose.yaml"), filepath.Join(folder, "settings")
	write(t, settings, "IMAGE="+image)
	write(t, filepath.Join(folder, "state"), "a")
	write(t, file, `{name: shop, services: {
  db: {image: "${IMAGE}", init: true, restart: always, command: "sh -c 'echo ready; printf b >> /state; exec sleep 999'", ports: ["127.0.0.1::80"],
    healthcheck: {test: [CMD, "true"], interval: 1s}, volumes: ["./state:/state", "`+socket+`:/docker.sock"]},
  seed: {image: "${IMAGE}", command: echo seeded, depends_on: [db]}}}`)

	c.fails("must reach each other by name", "apply", "--env-file="+settings, file)
	c.succeeds(`(?s)app /shop/seed: finished.*http://127.0.0.1:\d+ on \S.*warning: the services of /shop can't reach each other`, "apply", "--env-file="+settings, "--compose="+file)
	c.succeeds(`(?s)/shop/db +1/1 .*/shop/seed +0/1 .* finished`, "app", "list", "--group", "shop")
	c.succeeds(`(?s)/shop/db \| ready.*/shop/seed \| seeded`, "app", "logs", "--group", "shop")
	if created, _ := filepath.Glob(socket); created != nil {
		t.Errorf("the agent has created %s", socket)
	}

	c.succeeds("/shop/db: suspended", "app", "stop", "--group", "shop")
	c.succeeds(`/shop/db \| ready`, "app", "logs", "--group", "shop")
	c.succeeds("/shop/db: running", "app", "start", "--group", "shop")
	c.succeeds("^abb$", "exec", "shop/db", "--", "cat", "/state")
	c.succeeds("(?s)/shop/db: running.*/shop/seed", "app", "restart", "--group", "shop")
	c.succeeds("^abbb$", "exec", "shop/db", "--", "cat", "/state")

	write(t, filepath.Join(folder, "state"), "edited")
	c.succeeds(`loses what services have written to ./state`, "plan", "--env-file="+settings, "--compose="+file)
}

// The services and the release step of a Compose project run one digest, which only a pull changes.
func TestComposeSharesImages(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	registry, busybox := imagetest.Serve(t, nil), imagetest.Busybox(t)
	push := func(build string) string {
		return registry.Push("shop", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin", "BUILD=" + build}}, busybox))
	}
	c, _ := startImageCluster(t, "--isolation=filesystem/linux,docker/runtime,namespaces/pid,network/cni", "--image_providers=docker")
	image, file, shared := push("1"), filepath.Join(t.TempDir(), "compose.yaml"), t.TempDir()
	with := func(web string) string {
		write(t, file, fmt.Sprintf(`{name: shop, services: {
  migrate: {image: %q, command: "sh -c 'printf $$BUILD >> /shared/log'", volumes: ["%s:/shared"]},
  web: {image: %[1]q, init: true, command: sleep 999, volumes: ["%[2]s:/shared:ro"], labels: {TROUPE_MIN_RUNNING_TIME: 0s},
    depends_on: {migrate: {condition: service_completed_successfully}}, %[3]s},
  worker: {image: %[1]q, init: true, command: sleep 999, labels: {TROUPE_MIN_RUNNING_TIME: 0s}}}}`, image, shared, web))
		return "--compose=" + file
	}
	runs := func(build, migrations string) {
		t.Helper()
		c.succeeds("^"+build+" "+migrations+"$", "exec", "shop/web", "--", "sh", "-c", `printf "$BUILD "; cat /shared/log`)
		c.succeeds("(?m)^BUILD="+build+"$", "exec", "shop/worker", "--", "env")
	}
	c.succeeds("", "apply", with("environment: {X: a}"))
	push("2")
	c.succeeds("", "apply", with("environment: {X: b}"))
	c.succeeds("", "app", "restart", "shop/worker")
	runs("1", "11")
	c.succeeds("/shop/worker: running", "app", "restart", "--pull", "shop/web")
	runs("2", "112")
	push("3")
	c.succeeds("", "app", "restart", "--pull", "--group", "shop")
	runs("3", "1123")
	push("4")
	c.succeeds("/shop/worker .*new image", "apply", with("pull_policy: always"))
	runs("4", "11234")

	// The release step follows the rollback of its service. The other service doesn't, and plan says so.
	c.succeeds("the digest of its image", "app", "rollback", "shop/web")
	c.succeeds("has another digest in /shop/migrate and /shop/web than in /shop/worker", "apply", with("environment: {X: c}"))
	c.succeeds("^3 112343$", "exec", "shop/web", "--", "sh", "-c", `printf "$BUILD "; cat /shared/log`)
}

// A pull that has failed doesn't succeed when it is repeated, although the definitions already have the new digest.
func TestRepeatedPullOfFailingImage(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	registry, busybox := imagetest.Serve(t, nil), imagetest.Busybox(t)
	push := func(command ...string) string {
		return registry.Push("shop", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Cmd: command}, busybox))
	}
	c, _ := startImageCluster(t, "--isolation=filesystem/linux,docker/runtime,namespaces/pid,network/cni", "--image_providers=docker")
	file := filepath.Join(t.TempDir(), "compose.yaml")
	write(t, file, fmt.Sprintf(`{name: shop, services: {
  web: {image: %q, init: true, restart: always, healthcheck: {test: sleep 1, interval: 1s}},
  worker: {image: %[1]q, init: true, restart: always, depends_on: {web: {condition: service_healthy}}}}}`, push("sleep", "999")))
	c.succeeds("", "apply", "--compose="+file)
	c.succeeds("no new image", "app", "restart", "--pull", "--group", "shop")

	push("false")
	c.fails("/shop/web: failed", "app", "restart", "--pull", "shop/web")
	const reason = "/shop/web: failed|another deployment is in progress"
	c.fails(reason, "app", "restart", "--pull", "shop/web")
	c.fails(reason, "app", "restart", "--pull", "shop/worker")
	c.fails(reason, "app", "restart", "--pull", "--group", "shop")

	push("sleep", "998")
	c.succeeds("/shop/worker: running", "app", "restart", "--pull", "--force", "shop/web")
	c.succeeds("no new image", "app", "restart", "--pull", "--group", "shop")
}

// A stopped Compose project is upgraded, started and rolled back.
func TestComposeUpgradeWhileStopped(t *testing.T) {
	hosttest.Slow(t, "compose")
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	registry := imagetest.Serve(t, nil)
	image := registry.Push("tools:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	c, _ := startImageCluster(t, "--isolation=filesystem/linux,docker/runtime,namespaces/pid,network/cni", "--image_providers=docker")
	file := filepath.Join(t.TempDir(), "compose.yaml")
	with := func(command string) string {
		write(t, file, fmt.Sprintf(`{name: shop, services: {
  db: {image: %q, init: true, command: sleep 999, healthcheck: {test: [CMD, "true"], interval: 1s}},
  migrate: {image: %[1]q, command: echo migrated, depends_on: {db: {condition: service_healthy}}},
  web: {image: %[1]q, init: true, command: %q, depends_on: {migrate: {condition: service_completed_successfully}}}}}`, image, command))
		return "--compose=" + file
	}
	c.succeeds("app /shop/migrate: finished", "apply", with("sleep 999"))
	for _, verb := range []string{"stop", "start", "restart"} {
		c.fails("not the ID of a group", "app", verb, "--group", "")
	}
	c.succeeds("", "app", "stop", "--group", "shop")
	c.succeeds("migrated", "app", "logs", "shop/migrate")
	c.succeeds("migrated", "logs", "shop_migrate")
	c.fails("runs /shop/migrate, which depends on stopped services; first run `troupe app start /shop/db`", "apply", with("false"))
	c.succeeds("/shop/db: running", "app", "start", "shop/db")
	c.succeeds("app /shop/web: stopped", "apply", with("false"))
	c.fails("troupe app rollback /shop/web", "app", "start", "--group", "shop")
	c.succeeds("(?s)/shop/web: running, 1 of 1.*which changes args", "app", "rollback", "shop/web")

	c.succeeds("", "app", "stop", "--group", "shop")
	c.succeeds("app /shop/web: running", "apply", "--instances=file", with("sleep 998"))

	c.succeeds("", "app", "stop", "--group", "shop")
	registry.Push("tools:1", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin", "BUILD=2"}}, imagetest.Busybox(t)))
	c.fails("runs /shop/migrate, which depends on a stopped service", "app", "restart", "--pull", "shop/migrate")
	c.succeeds("(?s)/shop/db: running.*/shop/web: running", "app", "restart", "--pull", "--group", "shop")
	c.succeeds("(?m)^BUILD=2$", "exec", "shop/web", "--", "env")
	var db struct{ Tasks []struct{ StartedAt string } }
	var runs struct{ Runs []struct{ CreatedAt string } }
	c.marathon.request("GET", "/v2/apps/shop/db/tasks", "", http.StatusOK, &db)
	c.marathon.request("GET", "/v2/runs", "", http.StatusOK, &runs)
	if !slices.ContainsFunc(runs.Runs, func(run struct{ CreatedAt string }) bool { return run.CreatedAt >= db.Tasks[0].StartedAt }) {
		t.Errorf("no run in %v began after db started at %s", runs.Runs, db.Tasks[0].StartedAt)
	}
}

// A Compose service gets the volumes of the digest that it runs, whatever the agent has stored under its tag.
func TestComposeVolumesFollowDigest(t *testing.T) {
	p := startComposeProject(t)
	if p == nil {
		return
	}
	image := p.push("db", "BUILD=1", "/one")
	project := func(name, more string) string {
		file := filepath.Join(p.folder, name+".yaml")
		write(t, file, fmt.Sprintf(`{name: %s, services: {db: {image: %q, init: true, command: sleep 999, healthcheck: {test: [CMD, "true"], interval: 1s}, %s}}}`, name, image, more))
		return "--compose=" + file
	}
	p.succeeds("volume /a/db-one-", "apply", project("a", ""))
	p.push("db", "BUILD=2", "/two")
	p.succeeds("volume /b/db-one-", "plan", project("b", "pull_policy: never"))
	p.succeeds("volume /b/db-two-", "apply", project("b", ""))
	p.succeeds("(?m)^BUILD=2$", "exec", "b/db", "--", "env")
	p.succeeds("nothing to change", "plan", project("a", ""))
	p.succeeds("", "app", "delete", "--group", "a")
	p.succeeds(`^\+ app /a/db +1 instance\n1 to create`, "plan", project("a", "")) // It gets no new volume.

	// The digest is known before a task has run.
	p.push("db", "BUILD=3", "/three")
	p.succeeds("", "apply", project("c", "scale: 0"))
	p.succeeds("image "+image+"@sha256:", "app", "show", "c/db")
	p.succeeds("/b/db-three-", "plan", "--pull", project("b", ""))

	// Each command that deploys a new digest warns of the moved data.
	const moved = "may start without its data: the new image declares a VOLUME at "
	p.accepts("app /b/db "+moved+"/three", "app", "restart", "--pull", "b/db")
	p.succeeds("", "app", "run", "plain", "--volume=/three", "--file="+writeTemporary(t, fmt.Appendf(nil,
		`{"args": ["sleep", "999"], "cpus": 0.1, "portDefinitions": [], "taskKillGracePeriodSeconds": 0.01, %s, "container": {"type": "DOCKER", "docker": {"image": %q}}}`, startedOnce, image)))
	p.push("db", "BUILD=4", "/four")
	p.accepts(moved+"/four", "app", "restart", "plain")
	p.push("db", "BUILD=5", "/five")
	p.accepts(moved+"/five", "app", "update", "plain", "--mem=64")

	p.registryDown.Store(true)
	p.succeeds("volume /d/db-five-", "apply", project("d", ""))
	p.succeeds("(?m)^BUILD=5$", "exec", "d/db", "--", "env")
}
