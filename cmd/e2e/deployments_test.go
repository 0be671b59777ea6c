package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// commandIn returns a function that runs troupe, and expects a status and words in its output.
func commandIn(t *testing.T, master *daemon) func(status int, want string, args ...string) string {
	return func(status int, want string, args ...string) string {
		t.Helper()
		got := troupe(t, []string{"MESOS_MASTER=" + master.address}, args...)
		if got.status != status || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("troupe %v: %v\nwant status %d and %q", args, got, status, want)
		}
		return got.stdout
	}
}

// A team deploys an app with a migration and canaries from a file, and runs commands with its settings.
func TestReleasesAndCanaries(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := startMarathon(t, master)
	expect, file := commandIn(t, master), filepath.Join(t.TempDir(), "web.yaml")
	define := func(build, release, cmd string) {
		write(t, file, fmt.Sprintf(`{id: /shop/web, cmd: %q, instances: 2, cpus: 0.1, mem: 32, env: {BUILD: %q}, release: {cmd: %q},
			upgradeStrategy: {canary: {instances: 1}}, labels: {TROUPE_MIN_RUNNING_TIME: 1s}}`, cmd, build, release))
	}
	const serve, fail = "exec sleep 1000", "echo migrating $BUILD; echo no such table >&2; exit 1"
	overview := func(want string) { // the states of the apps, and the results of the deployments
		t.Helper()
		var got struct {
			Apps        []struct{ State string }
			Deployments []struct{ Result string }
		}
		if err := marathon.get("/v2/overview", &got); err != nil || fmt.Sprint(got.Apps, got.Deployments) != want {
			t.Errorf("overview: got %v (%v), want %s", got, err, want)
		}
	}

	define("0", fail, serve)
	expect(6, "The app was not created.", "apply", file)
	expect(0, "it was not created, because the release of /shop/web failed: Command exited with status 1\n  > no such table", "why", "/shop/web")
	overview("[] [{failed}]")
	define("1", "true", serve)
	expect(0, "app /shop/web: running", "apply", file)
	first := settled(t, marathon, "/shop/web", 2).taskIDs()
	unchanged := func() {
		t.Helper()
		if now := settled(t, marathon, "/shop/web", 2).taskIDs(); !slices.Equal(now, first) {
			t.Errorf("got the tasks %v, want %v", now, first)
		}
	}

	define("2", fail, serve)
	expect(0, "runs its release first; starts with 1 canary", "plan", file)
	expect(6, "Command exited with status 1\n  > migrating 2\n  > no such table\nThe app has its previous definition.", "apply", file)
	expect(0, "last deployment aborted", "app", "show", "/shop/web")
	expect(0, "> no such table", "why", "/shop/web")
	overview("[{update failed}] [{failed} {succeeded} {failed}]")
	unchanged()

	expect(3, "build 1\n", "execute", "--app=/shop/web", "--", "sh", "-c", "echo build $BUILD; exit 3")
	expect(0, "1 2\n", "execute", "--app=shop/web", `--env={"MORE": "2"}`, "--command=echo $BUILD $MORE")
	expect(1, "timed out after 1s", "execute", "--app=shop/web", "--kill_after=1secs", "--", "sleep", "1000")
	expect(1, "App '/other' does not exist", "execute", "--app=other", "--", "true")
	expect(1, "flag --resources can't be used with --app", "execute", "--app=shop/web", "--resources=cpus:1", "--", "true")
	p := sitDown(t, "execute", "-it", "--master="+master.address, "--app=/shop/web", "--", "sh", "-c", `echo re""ady $BUILD; read status; exit $status`)
	p.sees("ready 1")
	p.types("7\r")
	p.leavesWith(7)

	define("3", "true", "echo bad config >&2; exit 2")
	expect(6, "a canary of /shop/web ended: Command exited with status 2\n  > bad config", "apply", file)
	unchanged()
	define("4", "true", serve)
	expect(0, "canaries ready, waiting for promotion. Promote the canaries: troupe app promote /shop/web", "apply", file)
	expect(0, "canary: shop_web.instance-", "app", "show", "/shop/web")
	expect(0, "troupe app promote /shop/web", "why", "/shop/web")
	expect(0, "running, 2 of 2", "app", "cancel", "/shop/web")
	unchanged()
	expect(5, "has no canaries to promote", "app", "promote", "/shop/web")

	expect(0, "canaries ready", "apply", file)
	expect(5, "troupe app promote /shop/web", "app", "scale", "/shop/web", "3")
	expect(0, "canaries ready", "app", "scale", "--force", "/shop/web", "3")
	expect(0, "4 of 3 instances running", "app", "show", "/shop/web") // The running version has grown.
	expect(0, "running, 3 of 3", "app", "promote", "/shop/web")
	expect(0, "4\n", "execute", "--app=/shop/web", "--command=echo $BUILD")
	expect(0, "nothing to change", "plan", file)
	task := strings.TrimSpace(expect(0, "shop_web.run-", "execute", "--app=/shop/web", "--detach", "--", "sleep", "1000"))
	expect(0, "one-off command: "+task, "app", "show", "/shop/web")

	// An empty release is part of the definition.
	write(t, file, `{id: /shop/migrate, cmd: "true", instances: 0, cpus: 0.1, mem: 32, release: {}}`)
	expect(0, "", "apply", file)
	write(t, file, `{id: /shop/web, cmd: exec sleep 1000, cpus: 0.1, mem: 32, dependencies: [migrate], labels: {TROUPE_MIN_RUNNING_TIME: 0s}}`)
	expect(0, "runs /shop/migrate first", "apply", file)
	folder := filepath.Join(t.TempDir(), "exported")
	expect(0, "", "export", "--dir="+folder)
	expect(0, "nothing to change", "plan", folder)
	if exported, err := os.ReadFile(filepath.Join(folder, "apps", "shop", "migrate.yaml")); !strings.Contains(string(exported), "release: {}") ||
		!strings.Contains(string(exported), "instances: 0") || strings.Contains(string(exported), "backoff") {
		t.Errorf("exported %s (%v), want an empty release, 0 instances, and no defaults", exported, err)
	}
}

// Canaries are aborted and promoted in the web UI.
func TestCanariesInWebUI(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	marathon := startMarathon(t, master)
	put := func(status int, cmd, release string) {
		marathon.request("PUT", "/v2/apps/web", fmt.Sprintf(`{"cmd": %q, "cpus": 0.1, "mem": 32, "release": {"cmd": %q}, "upgradeStrategy": {"canary": {}}}`, cmd, release), status, nil)
	}
	put(http.StatusCreated, "exec sleep 1000", "true")
	first := settled(t, marathon, "/web", 1).taskIDs()
	b.must("Page.navigate", map[string]any{"url": "http://" + marathon.address + "/#/apps/web"}, nil)
	put(http.StatusOK, "exec sleep 2000", "echo '<i>'; exit 1")
	b.awaitText("Its last deployment was aborted", "Releases and one-off commands", "echo '<i>'; exit 1")
	settled(t, marathon, "/web", 1)

	put(http.StatusOK, "exec sleep 3000", "true")
	b.awaitText("Canaries ready, waiting for promotion", "try canaries of /web")
	b.fits("marathon-canary", os.Getenv("PICTURES"))
	b.press("Abort…")
	b.press("Abort")
	b.awaitGone("Running deployments")
	b.awaitGone("Canaries ready")
	if now := settled(t, marathon, "/web", 1).taskIDs(); !slices.Equal(now, first) {
		t.Errorf("after the abort, got the tasks %v, want %v", now, first)
	}

	put(http.StatusOK, "exec sleep 4000", "true")
	b.awaitText("Canaries ready, waiting for promotion")
	b.press("Promote the canaries…")
	b.press("Promote")
	if now := settled(t, marathon, "/web", 1).taskIDs(); slices.Equal(now, first) {
		t.Errorf("after the promotion, the old task %v still runs", now)
	}
}

// An app with one instance answers all requests while its agent is drained. Later, instances return to that agent.
func TestDrainWithMovesAndRebalance(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		hosttest.Need(t, "python3")
	}
	master, _ := cluster(t, 0)
	startIn(t, master, ownPorts(t), "--attributes=name:a")
	master.awaitAgents(1)
	marathon := startMarathon(t, master)
	expect := commandIn(t, master)
	marathon.request("POST", "/v2/apps", `{"id": "web", "cmd": "sleep 1; exec python3 -m http.server --bind=127.0.0.1 $PORT0", "cpus": 0.1, "mem": 64,
		"healthChecks": [{"protocol": "HTTP", "intervalSeconds": 5, "timeoutSeconds": 4}]}`, http.StatusCreated, nil)
	marathon.request("POST", "/v2/apps", `{"id": "fixed", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "constraints": [["name", "IS", "a"]]}`, http.StatusCreated, nil)
	a := settled(t, marathon, "/web", 1).Tasks[0].SlaveID
	fixed := settled(t, marathon, "/fixed", 1).taskIDs()
	startIn(t, master, ownPorts(t), "--attributes=name:b")
	master.awaitAgents(2)

	ctx, stop := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	go func() { failed <- requestUntilDone(ctx, marathon, "/web") }()
	expect(6, "/fixed on 127.0.0.1: its replacement can't start: no offered agent meets its constraints\nStill deactivated", "drain", "--move", a)
	stop()
	if err := <-failed; err != nil {
		t.Error(err)
	}
	if on := settled(t, marathon, "/web", 1).Tasks[0].SlaveID; on == a {
		t.Errorf("/web is still on the drained agent %s", a)
	}
	expect(0, "leaving: "+fixed[0], "app", "show", "fixed")
	expect(0, "deactivated", "agents")
	expect(0, "drained", "drain", a)
	expect(0, "drained", "drain", "--move", a)
	expect(0, "", "app", "delete", "fixed")

	expect(0, "", "app", "scale", "web", "2")
	expect(0, "", "reactivate", a)
	expect(0, "/web: moved 1 of its instances", "app", "rebalance")
	if tasks := settled(t, marathon, "/web", 2).Tasks; tasks[0].SlaveID == tasks[1].SlaveID {
		t.Errorf("both instances are on %s", tasks[0].SlaveID)
	}
	expect(0, "nothing to move", "app", "rebalance", "web")
	expect(0, "drained", "drain", "--move", a)
	b := settled(t, marathon, "/web", 2).Tasks[0].SlaveID

	// A port that the definition names leaves its address with the instance.
	port := fmt.Sprint(settled(t, marathon, "/web", 2).Tasks[0].Ports[0])
	expect(0, "", "app", "delete", "web")
	startIn(t, master, ownPorts(t), "--hostname=localhost")
	master.awaitAgents(2) // The first one is drained.
	file := writeTemporary(t, []byte(`{"id": "mqtt", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "requirePorts": true, "portDefinitions": [{"port": `+port+`}]}`))
	expect(0, `to keep it on this host, add constraints: [["@hostname", "IS", "127.0.0.1"]]`, "apply", file)
	expect(0, "note: /mqtt leaves the address 127.0.0.1:"+port, "drain", b)
}

// requestUntilDone returns an error as soon as no instance of an app answers. Like a client of a load balancer, it tries
// the instances again if they have changed meanwhile.
func requestUntilDone(ctx context.Context, marathon *daemon, id string) error {
	var unanswered []string
	for sleep.For(ctx, 20*time.Millisecond) {
		var found struct{ App marathonApp }
		if err := marathon.get("/v2/apps"+id, &found); err != nil {
			return err
		}
		answered := false
		for _, task := range found.App.Tasks {
			if response, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/", task.Ports[0])); err == nil {
				response.Body.Close()
				answered = true
			}
		}
		switch tasks := found.App.taskIDs(); {
		case answered:
			unanswered = nil
		case slices.Equal(tasks, unanswered):
			return fmt.Errorf("no instance of %s answers: %v", id, tasks)
		default:
			unanswered = tasks
		}
	}
	return nil
}
