package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/images"
)

// plainShop returns a file with an app, a job that stays, and a job whose name contains the build.
func plainShop(group string, build int, more string) string {
	return fmt.Sprintf(`{id: /%s, apps: [
  {id: web, cmd: exec sleep 1000, cpus: 0.01, mem: 32, portDefinitions: [], labels: {TROUPE_MIN_RUNNING_TIME: 100ms}, env: {BUILD: "%d"}}, %s],
 jobs: [{name: %[1]s-report, schedule: "@yearly", command: echo %[2]d}, {name: %[1]s-%[2]d, parents: [%[1]s-report], command: "true"}]}`, group, build, more)
}

// awaitPlainShop waits until the app and the jobs of plainShop have a build.
func (c *sharedCluster) awaitPlainShop(t *testing.T, group string, build int) {
	t.Helper()
	want := fmt.Sprintf("web %d [new]; [{%s-%[1]d true} {%[2]s-report echo %[1]d}]", build, group)
	eventually(t, want, func() error {
		type job struct{ Name, Command string }
		var jobs []job
		if err := c.chronos.get("/v1/scheduler/jobs/search?name="+group+"-", &jobs); err != nil {
			return err
		}
		slices.SortFunc(jobs, func(a, b job) int { return strings.Compare(a.Name, b.Name) })
		apps, err := c.apps(group)
		apps = slices.DeleteFunc(apps, func(app groupApp) bool { return app.Instances == 0 })
		if got := fmt.Sprint(describeApps(apps, nil), "; ", jobs); err != nil || got != want {
			return fmt.Errorf("got %s, %v", got, err)
		}
		return c.checkNoOperation(group)
	})
}

// The servers change the jobs of plain files, and those of a group that is stopped, started or deleted. They need no command for that.
func TestJobsFollowOperations(t *testing.T) {
	hosttest.Long(t)
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	commands := &volumeCluster{t: t, master: c.master, marathon: c.marathon}
	file := filepath.Join(t.TempDir(), "shop.yaml")
	write(t, file, plainShop("shop", 1, ""))
	commands.succeeds("app /shop/web: running\njob shop-report: created\njob shop-1: created\n", "apply", file)

	write(t, file, plainShop("shop", 2, ""))
	proxy := &killer{request: "POST /v2/operations", server: c.chronos}
	if got := proxy.run(t, c, filepath.Dir(file), "apply --prune shop.yaml"); got.status >= 0 {
		t.Fatalf("the command was not killed after %q: %v", proxy.points, got)
	}
	c.chronos.restart()
	c.awaitPlainShop(t, "shop", 2)

	operate := func(kind, want string) {
		t.Helper()
		c.marathon.request("POST", "/v2/operations", `{"kind": "`+kind+`", "group": "/shop"}`, http.StatusCreated, nil)
		commands.await(want, "job", "list")
		eventually(t, "the operation has ended", func() error { return c.checkNoOperation("shop") })
	}
	operate("stop", "shop-report .* paused")
	operate("start", "shop-report .* idle")
	commands.succeeds("job shop-report: paused", "app", "stop", "--group", "shop")
	commands.succeeds("job shop-report: resumed", "app", "start", "--group", "shop")
	c.chronos.kill(syscall.SIGKILL)
	c.marathon.request("POST", "/v2/operations", `{"kind": "delete", "group": "/shop"}`, http.StatusCreated, nil)
	commands.await("^$", "app", "list", "-o", "name")
	c.marathon.kill(syscall.SIGKILL)
	c.marathon.restart()
	c.chronos.restart()
	commands.await("^$", "job", "list", "-o", "name")
}

// A deletion stops a worker before the app that it depends on. It needs no --force for a deployment that never ends.
func TestDeletionOfGroup(t *testing.T) {
	hosttest.Long(t)
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	commands := &volumeCluster{t: t, master: c.master, marathon: c.marathon}
	folder := t.TempDir()
	hosttest.LetOthersIn(t, folder)
	file, stops := filepath.Join(folder, "shop.yaml"), filepath.Join(folder, "stops")
	write(t, file, strings.NewReplacer("STOPS", stops, "BASE", "cpus: 0.01, mem: 32, portDefinitions: [], taskKillGracePeriodSeconds: 600",
		"WAIT", "echo trapped; while true; do sleep 0.1; done").Replace(`{id: /shop, apps: [
  {id: db, BASE, labels: {TROUPE_MIN_RUNNING_TIME: 100ms}, cmd: "trap 'echo db >> STOPS; exit' TERM; WAIT"},
  {id: worker, BASE, dependencies: [/shop/db], cmd: "trap 'sleep 2; echo worker >> STOPS; exit' TERM; WAIT",
   healthChecks: [{protocol: COMMAND, command: {value: "false"}, gracePeriodSeconds: 3600}]}]}`))
	commands.succeeds("", "apply", "--detach", file)
	commands.await("trapped", "app", "logs", "shop/db")
	commands.await("trapped", "app", "logs", "shop/worker")
	commands.succeeds("/shop/db: deleted", "app", "delete", "--group", "shop", "--purge", "--yes")
	if got, err := os.ReadFile(stops); string(got) != "worker\ndb\n" {
		t.Errorf("the apps have stopped in the order %q, %v", got, err)
	}
	commands.succeeds("nothing to delete", "app", "delete", "--group", "shop", "--purge", "--yes")
}

// `apply` of a plain file with jobs and a build is killed after each of its requests that change something. Without a repetition, the
// app, the jobs and the tag end as they were, or as without the kill.
func TestKilledApplyOfJobsAndTags(t *testing.T) {
	hosttest.Slow(t, "failures")
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	env, folder := []string{"DOCKER_HOST=unix://" + dockertest.Start(t).Socket, "XDG_CACHE_HOME=" + t.TempDir()}, t.TempDir()
	if err := os.Mkdir(filepath.Join(folder, "src"), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(folder, "src/Dockerfile"), "FROM scratch\nCOPY version /\nCMD [\"/version\"]")
	tagged := func() string {
		var list []images.Image
		if listed := troupe(t, c.env(), "image", "list", "shop", "-o", "json"); json.Unmarshal([]byte(listed.stdout), &list) != nil {
			t.Fatal(listed)
		}
		at := slices.IndexFunc(list, func(image images.Image) bool { return slices.Contains(image.Tags, "latest") })
		if at < 0 {
			t.Fatalf("no image has the tag: %v", list)
		}
		return list[at].Digest
	}
	current := 0
	for point := 0; ; point++ { // The first command isn't killed.
		write(t, filepath.Join(folder, "src/version"), fmt.Sprint(point))
		write(t, filepath.Join(folder, "shop.yaml"), plainShop("shop", point, "{id: tool, instances: 0, container: {docker: {build: src}}}"))
		proxy := &killer{point: point, env: env}
		got := proxy.run(t, c, folder, "apply --prune shop.yaml")
		if got.status > 0 {
			t.Fatal(got)
		}
		if slices.ContainsFunc(proxy.points, func(request string) bool { return strings.HasPrefix(request, "POST /v2/operations") }) {
			current = point
		}
		c.awaitPlainShop(t, "shop", current)
		if shown := troupe(t, c.env(), "app", "show", "shop/tool", "-o", "json"); !strings.Contains(shown.stdout, "@"+tagged()) {
			t.Fatalf("after %q, the tag names %s, which is not the image of the app: %v", proxy.points, tagged(), shown)
		}
		if got.status == 0 && point > 0 {
			return
		}
	}
}
