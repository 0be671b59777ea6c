package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/reason"
)

// appStage is a state of the app /web. code and text describe its first reason; they are empty if it needs none.
type appStage struct{ state, code, text string }

// walkThroughStates takes the app /web through all states, and calls check in each of them.
func walkThroughStates(t *testing.T, marathon *daemon, check func(appStage)) {
	folder := processtest.TempDir(t)
	sick, crash := filepath.Join(folder, "sick"), filepath.Join(folder, "crash")
	put := func(fields string, args ...any) {
		body := `{"mem": 32, "backoffSeconds": 1000, "maxLaunchDelaySeconds": 3000, ` + fmt.Sprintf(fields, args...) + "}"
		marathon.request("PUT", "/v2/apps/web?force=true&partialUpdate=false", body, http.StatusOK, nil)
	}
	marathon.request("POST", "/v2/apps", `{"id": "/web", "cmd": "true", "instances": 0}`, http.StatusCreated, nil)
	check(appStage{"suspended", "suspended", "it is scaled to 0 instances"})

	put(`"cmd": "true", "everyAgent": true, "constraints": [["hostname", "IS", "none"]]`)
	check(appStage{"idle", "every_agent", "it runs on every agent"})

	put(`"cmd": "true", "instances": 2, "cpus": 1000`)
	check(appStage{"deploying", "InsufficientCpus", "offers had too few CPUs"})

	// Only one instance can remove the file crash.
	const serving = `"cmd": "until rm %s 2>/dev/null; do sleep 0.1; done; exit 3", "instances": 2, "cpus": %v, "healthChecks": [{"protocol": "COMMAND",
		"command": {"value": "test ! -e %s"}, "delaySeconds": 0, "intervalSeconds": 1, "maxConsecutiveFailures": 1000}]`
	put(serving, crash, 0.1, sick)
	check(appStage{state: "running"})

	write(t, sick, "")
	check(appStage{"unhealthy", "unhealthy", "its health check fails"})
	if err := os.Remove(sick); err != nil {
		t.Fatal(err)
	}
	check(appStage{state: "running"})

	write(t, crash, "")
	check(appStage{"waiting", "delay", "the next one is delayed"}) // It is failing for the first seconds.
	write(t, crash, "")
	check(appStage{"down", "delay", "the next one is delayed"})

	put(serving, crash, 0.2, sick)
	check(appStage{state: "running"})
	put(`"cmd": "exit 3", "instances": 2, "cpus": 0.1, "healthChecks": [{"protocol": "COMMAND", "command": {"value": "false"}}]`)
	check(appStage{"failing", "delay", "the next one is delayed"})

	put(`"cmd": "true", "cpus": 0.1, "labels": {"TROUPE_RESTART": "on-failure"}`)
	check(appStage{"finished", "finished", "it has exited with status 0"})
}

// agreeingClients returns an error unless the API and all commands show a stage.
func agreeingClients(t *testing.T, master, marathon *daemon, want appStage) error {
	type shownApp struct {
		State     string
		Diagnosis struct{ Reasons []*reason.Reason }
	}
	var one struct{ App shownApp }
	var all, overview struct{ Apps []shownApp }
	for path, into := range map[string]any{"/v2/apps/web?embed=diagnosis": &one, "/v2/apps?embed=state": &all, "/v2/overview": &overview} {
		if err := marathon.get(path, into); err != nil {
			return err
		}
	}
	for _, app := range []shownApp{one.App, all.Apps[0], overview.Apps[0]} {
		if app.State != want.state {
			return fmt.Errorf("the API reports %v, %v and %v", one, all, overview)
		}
	}
	run := func(command string) string {
		return troupe(t, []string{"MESOS_MASTER=" + master.address}, strings.Fields(command)...).stdout
	}
	status, reasons := want.state, one.App.Diagnosis.Reasons
	if want.code != "" {
		var why explain.Answer
		if err := json.Unmarshal([]byte(run("why -o json /web")), &why); err != nil {
			return err
		}
		printed := why.Explanations[0].Reasons
		if len(reasons) == 0 || reasons[0].Code != want.code || len(printed) == 0 {
			return fmt.Errorf("the API reports the reasons %v, and why %v", reasons, printed)
		}
		first := printed[0]
		if first.Cause != want.code || !strings.Contains(first.Text, want.text) || first.Advice != reasons[0].Instructions() {
			return fmt.Errorf("why reports %+v instead of %v", first, reasons[0])
		}
		if reasons[0].Blocking {
			status += ": .*" + want.text + ".*"
		}
	}
	for _, command := range []string{"app list", "app show /web"} {
		if got := run(command); !regexp.MustCompile(`(?m)^/web.* ` + status + `$`).MatchString(got) {
			return fmt.Errorf("%s prints %q", command, got)
		}
	}
	return nil
}

// The API and the commands show the same state and reason.
func TestClientsAgreeOnStateOfApp(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	master, _ := cluster(t, 1)
	marathon := startMarathon(t, master)
	walkThroughStates(t, marathon, func(want appStage) {
		t.Log(want)
		eventually(t, "all clients show "+want.state, func() error { return agreeingClients(t, master, marathon, want) })
	})
}

// The page of an app shows the same state and reason as the commands.
func TestPageAgreesOnStateOfApp(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	marathon := startMarathon(t, master)
	b.must("Page.navigate", map[string]any{"url": "http://" + marathon.address + "/#/apps/web"}, nil)
	walkThroughStates(t, marathon, func(want appStage) {
		eventually(t, "the page shows "+want.state, func() error {
			state := b.poll("document.querySelector('main .title .badge')?.textContent")
			first := b.poll("document.querySelector('main [aria-label=Why] li')?.outerHTML.toLowerCase()")
			hasReason := strings.Contains(first, strings.ToLower(`"`+want.code+`"`)) && strings.Contains(first, strings.ToLower(want.text))
			if state != want.state || want.code != "" && !hasReason {
				return fmt.Errorf("it shows %s, and %s", state, first)
			}
			return agreeingClients(t, master, marathon, want)
		})
	})
}

// An app that waits for another one isn't starting.
func TestWhyNamesAwaitedApp(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	c := &volumeCluster{t: t, master: master, marathon: startMarathon(t, master)}
	c.marathon.request("PUT", "/v2/apps", `[{"id": "/db", "cmd": "true", "cpus": 1000}, {"id": "/web", "cmd": "true", "dependencies": ["/db"]}]`,
		http.StatusOK, nil)
	c.await("^app /web: 0 of 1 instances are running.\n- its update waits for /db\n  Explain that app: troupe why /db\n$", "why", "/web")
}
