package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// All steps for an app in the browser: it is created in a form, scaled, changed as JSON, restored, suspended and
// deleted. The pages show what it is waiting for, and the output of its instances.
func TestMarathonWebUI(t *testing.T) {
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	b.must("Page.navigate", map[string]any{"url": "http://" + marathon.address + "/"}, nil)
	b.awaitText("All apps", "No apps yet", "Live")

	b.press("New app")
	b.fill("id", "/shop/web")
	b.fill("cmd", "echo '<i>serving'; exec sleep 600")
	b.fill("mem", "32")
	b.fill("labels", "team=<b>shop")
	b.fill("env", "DB_PASSWORD=first-secret")
	b.press("Deploy")
	b.awaitText("App /shop/web", "running", "team=<b>shop")

	b.press("Scale…")
	b.must("Input.insertText", map[string]any{"text": "2"}, nil) // replaces the current number
	b.pressEnter()
	b.awaitText("Instances 2")
	b.awaitGone("Running deployments")

	b.press("New app")
	b.fill("id", "shop/web")
	b.awaitText("An app with this ID already exists.")
	b.fill("id", "other")
	b.press("Deploy")
	b.awaitText("Enter an image or a command.")
	b.key("Escape", 27)

	b.press("Edit…")
	b.press("Edit as JSON")
	b.fill("json", b.eval(`document.querySelector('dialog [name=json]').value.replace('"cpus": 0.1', '"cpus": 1000').replace('first-', 'second-')`))
	changes := []string{"cpus 0.1 → 1000", "env.DB_PASSWORD *** → *** (changed)"}
	b.awaitText(append(changes, "2 instances are replaced.")...)
	b.press("Deploy")
	b.awaitText(append(changes, " to be launched", "offers had too few CPUs", "deploying", "Running deployments", "worked")...)
	b.awaitGone("-secret")
	b.press("Scale…")
	if b.eval("document.querySelector('dialog [name=force]').checked") != "true" {
		t.Error("a new change doesn't replace the deployment, which waits for resources")
	}
	b.key("Escape", 27)
	b.visit("#/deployments")
	b.awaitText("/shop/web: 2 of 2 instances are running, and 2 wait to be launched", "offers had too few CPUs")
	b.press("Undo…")
	b.awaitText("/shop/web", "cpus 1000 → 0.1")
	b.press("Undo")
	b.awaitText("No running deployments.")
	b.visit("#/apps/shop/web")
	b.awaitText("running", "CPUs 0.1")
	b.awaitGone("Running deployments")

	marathon.request("POST", "/v2/pods", `{"id": "/pair", "containers": [{"name": "<i>one", "exec": {"command": {"shell": "sleep 600"}}, "resources": {"cpus": 0.1, "mem": 32}}]}`, 422, nil)
	marathon.request("POST", "/v2/pods", `{"id": "/pair", "containers": [{"name": "one", "exec": {"command": {"shell": "sleep 600"}}, "resources": {"cpus": 0.1, "mem": 32}}]}`, 201, nil)
	b.visit("#/")
	b.awaitText("Pods 1", "/pair", "stable", "1 of 1")
	marathon.request("POST", "/v2/pods", `{"id": "/large", "containers": [{"name": "one", "exec": {"command": {"shell": "sleep 600"}}, "resources": {"cpus": 1000, "mem": 32}}]}`, 201, nil)
	b.visit("#/deployments")
	b.click("/large") // Pods are in the list of apps.
	b.awaitText("Pods 2", "/large")
	marathon.request("DELETE", "/v2/pods/large?force=true", "", 202, nil)
	marathon.request("DELETE", "/v2/pods/pair", "", 202, nil)

	b.visit("#/group/shop")
	b.awaitText("Apps in the group 1")
	b.visit("#/deployments")
	b.awaitText("No running deployments.")
	b.visit("#/apps/%2Fshop%2Fweb") // the URL in Marathon's own web UI
	b.press("Stop…")
	b.press("Stop")
	b.awaitText("suspended", "Instances 0")
	b.press("Scale…")
	b.fill("instances", "1")
	b.press("Scale")
	b.awaitText("running", "Instances 1")
	b.awaitGone("Running deployments")

	// Its output is on the master's pages.
	b.click("stdout")
	b.awaitText("<i>serving\n")
	b.eval("history.back()")
	marathon.request("PUT", "/v2/apps/shop/web", `{"cpus": 1000}`, 200, nil)
	b.awaitText("Running deployments") // It waits for resources, and doesn't prevent the removal.
	b.press("Delete…")
	b.press("Delete")
	b.awaitText("No apps yet")
}

// The page of an app shows the last errors of a failed instance, and what the instances used in the last hour. Its logs
// can be filtered.
func TestAppUsageAndRecentLogs(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	dir := processtest.TempDir(t)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--service_principals=marathon")
	start(t, "agent", "--master="+master.address, "--work_dir="+filepath.Join(dir, "agent"), "--resources=cpus:1;mem:64;disk:64", "--registration_backoff_factor=10ms")
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(dir, "marathon"), "--mesos_authentication_principal=marathon")
	failed, more := filepath.Join(t.TempDir(), "failed"), filepath.Join(t.TempDir(), "more")
	marathon.request("POST", "/v2/apps", `{"id": "/web", "cpus": 0.1, "mem": 32, "backoffSeconds": 0,
		"cmd": "[ -e `+failed+` ] || { touch `+failed+`; exit 1; }; echo the start; echo the end; until [ -e `+more+` ]; do sleep 0.05; done; echo and more; exec sleep 1000"}`, 201, nil)
	eventually(t, "the second instance is running", func() error {
		task := settled(t, marathon, "/web", 1).Tasks[0].ID
		return errorUnless(strings.HasSuffix(task, ".2"), "got", task)
	})
	marathon.request("POST", "/v2/apps", `{"id": "/broken", "cpus": 0.1, "mem": 32, "backoffSeconds": 600, "cmd": "echo '<i>no configuration' >&2; exit 3"}`, 201, nil)

	b := openBrowser(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/apps"}, nil)
	b.awaitText("down\nCommand exited with status 3")
	b.click("broken")
	b.awaitText("Last failure", "Command exited with status 3 stdout stderr\n<i>no configuration")
	b.visit("#/apps/web")
	b.awaitText("History", "peak, 32 MB requested", "peak, 0.1 requested")
	b.await("the charts are drawn", chartsAreDrawn)
	b.press("Select all")
	b.awaitText("deployment of /web", "exited with status 1")
	b.fits("app-usage", os.Getenv("PICTURES"))

	// Marathon decides when a failure is over, whatever the browser's clock shows. The logs show all tasks, because the instance was replaced.
	b.eval("globalThis.now = Date.now; Date.now = () => now() - 3600_000; 0")
	eventually(t, "the failure is over", func() error { return b.badge("running", "good") })
	b.click("Logs")
	b.eval("Date.now = now; 0")
	b.awaitText("the start", "the end")
	b.choose("Task", b.eval(`[...document.querySelectorAll('option')].find((option) => option.text.endsWith('failed')).value`))
	b.awaitText("No output from this task.")
	b.click("Show all tasks")
	b.awaitText("the start", "the end")
	b.setValue("[name=words]", "END", "input")
	b.awaitText("1 matching line", "the end")
	b.awaitGone("the start")
	b.setValue("[name=words]", "", "input")
	b.awaitText("the start", "the end", "New lines appear automatically.")

	// After a lost connection, the output continues without repeated lines.
	b.eval("globalThis.connected = fetch; fetch = () => Promise.reject(new TypeError('offline')); 0")
	b.awaitText("No response.")
	write(t, more, "")
	b.eval("fetch = connected; 0")
	b.awaitText("the end", "and more")
	if shown := b.text(); strings.Count(shown, "the end") != 1 {
		t.Errorf("repeated lines:\n%s", shown)
	}

	// With a zoom of 200%, the parts of the page don't overlap.
	b.resize(640, 400, 2)
	b.await("all parts are high enough", `[...document.querySelectorAll('main > :not(pre)')].every((part) => part.scrollHeight <= part.clientHeight + 1)`)
}
