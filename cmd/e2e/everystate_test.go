package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// In each state of an app, a command that changes it either has its effect when it succeeds, or says why it fails. With
// --force, it always has its effect.
func TestChangesInEveryState(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon, dir := startMarathon(t, master), processtest.TempDir(t)
	env := []string{"MESOS_MASTER=" + master.address}
	for _, state := range []struct{ name, fields string }{
		{"release", `"release": {"cmd": "until test -e $GATE; do sleep 0.2; done"},`},
		{"canary", `"upgradeStrategy": {"canary": {}},`},
		{"rolling", ""},
		{"moving", ""},
	} {
		var running sync.WaitGroup
		for _, command := range []string{"scale 2", "restart", "delete"} {
			verb, _, _ := strings.Cut(command, " ")
			running.Go(func() {
				t.Run(state.name+"/"+verb, func(t *testing.T) {
					id, gate := "/"+state.name+"-"+verb, filepath.Join(dir, state.name+"-"+verb)
					// Instances become healthy when the gate exists.
					define := func(build, fields string) string {
						write(t, gate+".json", fmt.Sprintf(`{%s "id": %q, "cpus": 0.01, "mem": 32, "env": {"GATE": %q, "BUILD": %q},
							"cmd": "until test -e $GATE; do sleep 0.2; done; touch ready; exec sleep 1000",
							"healthChecks": [{"protocol": "COMMAND", "command": {"value": "test -e ready"}, "delaySeconds": 0, "intervalSeconds": 1}]}`, fields, id, gate, build))
						return "--file=" + gate + ".json"
					}
					succeed := func(args ...string) {
						t.Helper()
						if got := troupe(t, env, args...); got.status != 0 {
							t.Fatalf("%v: %v", args, got)
						}
					}
					write(t, gate, "")
					succeed("app", "run", define("1", ""))
					old := settled(t, marathon, id, 1).taskIDs()[0]
					if state.name != "canary" {
						os.Remove(gate)
					}
					if state.name == "moving" {
						marathon.request("POST", "/v2/tasks/delete?replace=true", fmt.Sprintf(`{"ids": [%q]}`, old), http.StatusOK, nil)
					} else {
						succeed("app", "run", define("2", state.fields), fmt.Sprint("--detach=", state.name != "canary"))
					}
					args := slices.Insert(append([]string{"app"}, strings.Fields(command)...), 2, id)
					if state.name != "moving" && verb != "delete" {
						if got := troupe(t, env, args...); got.status != 5 || !strings.Contains(got.stderr, "another deployment is in progress") {
							t.Errorf("without --force: %v", got)
						}
					}
					// The state lasts until Marathon has the change.
					var before, after struct {
						App struct {
							Version string
							Tasks   []struct {
								ID, State string
								Canary    bool
							}
						}
					}
					marathon.request("GET", "/v2/apps"+id, "", http.StatusOK, &before)
					var changing sync.WaitGroup
					defer changing.Wait()
					changing.Go(func() {
						if got := troupe(t, env, append(args, "--force")...); got.status != 0 {
							t.Errorf("with --force: %v", got)
						}
					})
					if verb == "delete" {
						changing.Wait()
						marathon.request("GET", "/v2/apps"+id, "", http.StatusNotFound, nil)
						return
					}
					eventually(t, "Marathon has the change", func() error {
						if err := marathon.get("/v2/apps"+id+"?embed=app.rollout", &after); err != nil || after.App.Version == before.App.Version {
							return fmt.Errorf("it has version %s: %v", after.App.Version, err)
						}
						return nil
					})
					write(t, gate, "")
					changing.Wait()
					after.App.Tasks = nil
					marathon.request("GET", "/v2/apps"+id+"?embed=app.rollout", "", http.StatusOK, &after)
					var serving []string
					for _, task := range after.App.Tasks {
						if task.State == "TASK_RUNNING" && !task.Canary {
							serving = append(serving, task.ID)
						}
					}
					if verb == "scale" && len(serving) < 2 || verb == "restart" && (len(serving) == 0 || slices.Contains(serving, old)) {
						t.Errorf("the command has succeeded, but the instances are %v; before: %s", serving, old)
					}
					succeed("app", "delete", "--force", id)
				})
			})
		}
		running.Wait()
	}
}
