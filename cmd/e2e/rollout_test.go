package e2e

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// appCommand runs troupe app, and expects a status and words in its output.
func appCommand(t *testing.T, master, marathon *daemon) func(status int, want string, args ...string) {
	return func(status int, want string, args ...string) {
		t.Helper()
		got := troupe(t, []string{"MARATHON_URL=" + marathon.address, "MESOS_MASTER=" + master.address}, append([]string{"app"}, args...)...)
		if got.status != status || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("troupe app %v: %v\nwant status %d and %q", args, got, status, want)
		}
	}
}

// A version that fails leaves the old instances running. The command reports why it failed, and the next update
// replaces its deployment.
func TestFailedUpdates(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := startMarathon(t, master)
	app := appCommand(t, master, marathon)
	app(0, "", "run", "web", "--command=exec sleep 1000", "--instances=3", "--cpus=0.1", "--mem=32")
	before := settled(t, marathon, "/web", 3).taskIDs()

	began := time.Now()
	app(6, "web: failed 3 times: Command exited with status 1\n  > starting\n  > config.yaml: no such file\n"+
		"The 3 old instances still serve. Fix it",
		"update", "web", "--rollback=false", "--command=echo starting; echo config.yaml: no such file >&2; exit 1")
	if took := time.Since(began); took > 15*time.Second {
		t.Errorf("the command took %v to notice", took)
	}
	serving := func(when string) {
		t.Helper()
		var found struct{ App marathonApp }
		if err := marathon.get("/v2/apps/web", &found); err != nil {
			t.Fatal(err)
		}
		for _, id := range before {
			if !slices.Contains(found.App.taskIDs(), id) {
				t.Errorf("%s, the old instance %s has ended", when, id)
			}
		}
	}
	serving("after a bad update")
	app(0, "its rollout has failed, because new instances keep failing; version ", "show", "web")
	app(6, "Restored version", "update", "web", "--command=exit 2", "--rollback")
	serving("after a rollback")
	if after := settled(t, marathon, "/web", 3); !slices.Equal(after.taskIDs(), before) {
		t.Errorf("a rollback leads to %+v, want the tasks %v", after, before)
	}

	app(6, "Restored version", "update", "web", "--command=exit 4")
	serving("after a default rollback")

	marathon.request("POST", "/v2/operations", `{"kind": "update", "definitions": [{"id": "/web", "cmd": "exit 5"}]}`, http.StatusCreated, nil)
	settled(t, marathon, "/web", 3)
	serving("after a plain request")

	// The advice also works after a timeout. No agent has this much memory.
	app(6, "update again, or go back: troupe app rollback /web", "update", "web", "--mem=99999999", "--timeout=1s")
	file := filepath.Join(t.TempDir(), "web.json")
	write(t, file, `{"id": "/web", "cmd": "exec sleep 1000", "instances": 3, "cpus": 0.1, "mem": 88888888}`)
	if got := troupe(t, []string{"MESOS_MASTER=" + master.address}, "apply", "--timeout=1s", file); got.status != 6 {
		t.Errorf("apply after a timeout: %v", got)
	}
	app(0, "", "rollback", "web")
	serving("after a timeout")

	app(6, "still serve", "update", "web", "--rollback=false", "--command=exit 3")
	began = time.Now()
	app(0, "replacing the deployment in progress, because its new instances fail", "update", "web", "--command=exec sleep 2000")
	if took := time.Since(began); took < 10*time.Second {
		t.Errorf("old instances stopped after %v, when new ones could not have run for 10 seconds", took)
	}
	app(0, "cmd: exit 3 → exec sleep 2000", "versions", "web")
	app(0, "failed  cmd: exec sleep 1000 → exit 3", "versions", "web")

	// A deployment that makes progress is not replaced.
	app(0, "", "update", "web", "--command=exec sleep 3000", "--detach")
	app(5, "another deployment is in progress (", "update", "web", "--command=exec sleep 4000")

	app(6, "", "run", "new", "--command=sleep 1; exit 1", "--cpus=0.1", "--mem=32")
	// Only an app that the command created is deleted.
	app(6, "Rollback failed: no earlier version worked", "update", "new", "--command=exit 2", "--rollback")
	app(0, "", "show", "new")
	app(6, "Deleted the app", "run", "newer", "--command=exit 2", "--rollback")
}
