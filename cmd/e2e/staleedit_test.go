package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A colleague changes an app or a job while `troupe edit` has it open in the editor.
func TestStaleEdit(t *testing.T) {
	t.Parallel()
	a := startApplied(t)
	a.write("all.yaml", `[{id: /web, cmd: exec sleep 1000, cpus: 0.1, mem: 32, instances: 0, labels: {team: a}},
{id: /pair, containers: [{name: a, exec: {command: {shell: exec sleep 1000}}, resources: {cpus: 0.1, mem: 32}}]},
{name: report, schedule: 30 2 * * *, command: report, mem: 32}]`)
	a.run(0, nil, "apply", "all.yaml")
	// edit lets the editor wait for the colleague, and then run sed.
	edit := func(name, script string, colleague func(), status int, want string) {
		t.Helper()
		folder := t.TempDir()
		opened, resumed := filepath.Join(folder, "opened"), filepath.Join(folder, "resumed")
		a.write("editor", fmt.Sprintf("touch %s; until [ -e %s ]; do sleep 0.05; done; sed -i '%s' $1", opened, resumed, script))
		env := append([]string{"VISUAL=", "EDITOR=sh " + filepath.Join(a.folder, "editor"), "TMPDIR=" + folder}, a.env...)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			got := troupe(t, env, "edit", "-y", "--force", "--detach", name)
			if output := got.stdout + got.stderr; got.status != status || !strings.Contains(output, want) || strings.Contains(output, "--instances") {
				t.Errorf("edit %s with %s: want the status %d and %q, got %v", name, script, status, want, got)
			}
		}()
		defer func() {
			write(t, resumed, "")
			<-ended
		}()
		eventually(t, "the editor is open", func() error { _, err := os.Stat(opened); return err })
		colleague()
	}

	changeApp := func(fields string) func() {
		return func() { a.marathon.request("PUT", "/v2/apps/web?force=true", fields, http.StatusOK, nil) }
	}
	edit("web", "s/mem: 32/mem: 33/", changeApp(`{"instances": 2, "cpus": 0.2}`), 0, "32 → 33")
	edit("web", "s/team: a/team: b/", changeApp(`{"instances": 1, "labels": {"team": "a", "tier": "1"}}`), 0, "a → b")
	edit("web", "s/mem: 33/mem: 34/", changeApp(`{"mem": 35}`), 1, "another value for mem")
	var web struct{ App map[string]any }
	a.marathon.request("GET", "/v2/apps/web", "", http.StatusOK, &web)
	if got := fmt.Sprint(web.App["instances"], web.App["cpus"], web.App["mem"], web.App["labels"]); got != "1 0.2 35 map[team:b tier:1]" {
		t.Errorf("the app has %s", got)
	}
	edit("web", "s/mem: 35/mem: 36/", func() { a.marathon.request("DELETE", "/v2/apps/web", "", http.StatusOK, nil) }, 1, "was deleted")
	a.marathon.request("GET", "/v2/apps/web", "", http.StatusNotFound, nil)
	edit("pair", "s/mem: 32/mem: 33/", func() { a.marathon.request("DELETE", "/v2/pods/pair", "", http.StatusAccepted, nil) }, 1, "was deleted")

	changeJob := func(fields string) func() {
		job := `{"name": "report", "command": "report", "disabled": true, ` + fields + `}`
		return func() { a.chronos.request("POST", "/v1/scheduler/iso8601", job, http.StatusNoContent, nil) }
	}
	const job = "/v1/scheduler/job/report"
	edit("report", "s/mem: 32/mem: 33/", changeJob(`"schedule": "40 2 * * *", "mem": 32`), 0, "32 → 33")
	var report map[string]any
	a.chronos.request("GET", job, "", http.StatusOK, &report)
	if report["mem"] != 33.0 || report["disabled"] != true || !strings.Contains(troupe(t, a.env, "job", "list").stdout, "40 2 * * *") {
		t.Errorf("the job is %v", report)
	}
	edit("report", "s/40 2/50 2/", changeJob(`"schedule": "45 2 * * *", "mem": 33`), 1, "another value for schedule")
	edit("report", "s/mem: 33/mem: 34/", func() { a.chronos.request("DELETE", job, "", http.StatusNoContent, nil) }, 1, "was deleted")
	a.chronos.request("GET", job, "", http.StatusBadRequest, nil)
}

// A colleague changes an app or a job while its form is open. No page shows the password in a URL.
func TestStaleForms(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b, a := openBrowser(t), startApplied(t)
	const former, next = "postgres://shop:first-word@db/shop", "postgres://shop:second-word@db2/shop"
	hasNoPasswords := func() {
		t.Helper()
		if shown := b.text(); strings.Contains(shown, "-word") {
			t.Errorf("the page shows a password:\n%s", shown)
		}
	}
	a.marathon.request("POST", "/v2/apps", `{"id": "/web", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": 0,
		"env": {"DATABASE_URL": "`+former+`"}}`, http.StatusCreated, nil)
	b.must("Page.navigate", map[string]any{"url": "http://" + a.marathon.address + "/#/apps/web"}, nil)
	b.awaitText("postgres://shop:***@db/shop")
	b.press("Edit…")
	b.awaitText("Nothing to change.")
	a.marathon.request("PUT", "/v2/apps/web", `{"instances": 1, "mem": 48}`, http.StatusOK, nil)
	settled(t, a.marathon, "/web", 1)
	b.fill("mem", "64")
	b.awaitText("/web was changed during your edit, and now has another value for mem")
	b.press("Deploy")
	b.await("the change is refused", `document.querySelector('dialog .answer').textContent.includes('another value for mem')`)
	b.fits("stale-form", os.Getenv("PICTURES"))
	b.fill("mem", "32")
	b.fill("env", "DATABASE_URL="+next)
	const change = "env.DATABASE_URL postgres://shop:***@db/shop → postgres://shop:***@db2/shop"
	b.awaitText(change, "1 instance is replaced.")
	b.awaitGone("another value")
	hasNoPasswords()
	b.fits("masked-form", os.Getenv("PICTURES"))
	b.press("Deploy")
	b.awaitGone("Edit /web")
	b.awaitText(change, "mem 32 → 48")
	hasNoPasswords()
	var web struct{ App map[string]any }
	a.marathon.request("GET", "/v2/apps/web", "", http.StatusOK, &web)
	if got := fmt.Sprint(web.App["instances"], web.App["mem"], web.App["env"]); got != "1 48 map[DATABASE_URL:"+next+"]" {
		t.Errorf("the app has %s", got)
	}
	b.press("Edit…")
	b.awaitText("Nothing to change.")
	a.marathon.request("DELETE", "/v2/apps/web", "", http.StatusOK, nil)
	b.press("Deploy")
	b.awaitText("/web was deleted during your edit")

	putJob := func(mem int) {
		a.chronos.request("POST", "/v1/scheduler/iso8601", fmt.Sprintf(`{"name": "report", "command": "report", "schedule": "30 2 * * *", "mem": %d,
			"environmentVariables": [{"name": "DATABASE_URL", "value": %q}]}`, mem, former), http.StatusNoContent, nil)
	}
	const job = "/v1/scheduler/job/report"
	putJob(32)
	b.must("Page.navigate", map[string]any{"url": "http://" + a.chronos.address + "/#/jobs/report"}, nil)
	b.press("Edit…")
	b.awaitText("Nothing to change.")
	putJob(48)
	b.fill("env", "DATABASE_URL="+next)
	b.awaitText("postgres://shop:***@db2/shop")
	hasNoPasswords()
	b.press("Save")
	b.awaitGone("Edit report")
	var report map[string]any
	if a.chronos.request("GET", job, "", http.StatusOK, &report); report["mem"] != 48.0 || !strings.Contains(fmt.Sprint(report), next) {
		t.Errorf("the job is %v", report)
	}
	b.press("Edit…")
	b.awaitText("Nothing to change.")
	a.chronos.request("DELETE", job, "", http.StatusNoContent, nil)
	b.press("Save")
	b.awaitText("job 'report' was deleted during your edit")
	a.chronos.request("GET", job, "", http.StatusBadRequest, nil)
}
