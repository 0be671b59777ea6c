package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// A user who loses a grant no longer sees its group, and one who loses the last grant sees why the pages are empty.
func TestWebUIAfterRevocation(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b, c := openBrowser(t), startShared(t)
	c.must(t, "ops", "access", "grant", "ann", "viewer", "/shop")
	c.must(t, "ops", "access", "grant", "ann", "viewer", "/blog")
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/tasks"}, nil)
	b.logIn("ann", "secret")
	b.awaitText("web.blog", "web.shop", "Live")
	b.await("the rights are known", "performance.getEntriesByType('resource').some(({name}) => name.includes('/rights'))")
	c.must(t, "ops", "access", "revoke", "ann", "/blog")
	b.awaitText("Active tasks 1", "web.shop")
	b.awaitGone("web.blog")

	b.visit("#/alerts")
	b.awaitText("No receivers that you may view.")
	b.visit("#/apps")
	b.awaitText("/shop/web")
	c.must(t, "ops", "access", "revoke", "ann", "/shop")
	for _, page := range []string{"#/apps", "#/jobs", "#/tasks", "#/"} {
		b.visit(page)
		b.awaitText("ann has no grant")
		if shown := b.text(); strings.Contains(shown, "shop") || strings.Contains(shown, "not responding") {
			t.Errorf("%s:\n%s", page, shown)
		}
	}
	b.fits("revoked", os.Getenv("PICTURES"))
}

// Pages show no former state as the current one, and no part of an output as the whole.
func TestWebUIShowsWholeData(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b, dir := openBrowser(t), processtest.TempDir(t)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--service_principals=marathon")
	startAgents(t, master, dir, 1, "--container_logger=rotate")
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(dir, "marathon"), "--mesos_authentication_principal=marathon")
	const command = "echo ERROR no database; seq -f 'line %.0f.' 200000; printf 'FATAL no line end'; exec sleep 1000"
	marathon.request("POST", "/v2/apps", fmt.Sprintf(`{"id": "/shop/web", "cpus": 0.1, "mem": 32, "cmd": %q}`, command), http.StatusCreated, nil)
	settled(t, marathon, "/shop/web", 1)
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/apps/shop/web"}, nil)
	awaitOutput := func(condition string) {
		t.Helper()
		b.await(condition, "((text) => "+condition+")(document.querySelector('pre')?.textContent ?? '')")
	}

	b.click("Logs")
	awaitOutput(`text.includes('FATAL no line end')`)
	b.awaitText("Earlier lines aren’t shown")
	b.choose("Log level", "2")
	b.awaitText("2 matching lines in 1 task", "ERROR no database", "FATAL no line end")
	b.setValue("[name=words]", "error NO", "input")
	b.awaitText("1 matching line in 1 task", "ERROR no database")
	b.fits("logs-filtered", os.Getenv("PICTURES"))
	b.setValue("[name=words]", "(", "input")
	b.awaitText("invalid regular expression")

	b.visit("#/tasks")
	b.click("stdout")
	awaitOutput(`text.startsWith('line ') && text.endsWith('no line end')`)
	b.awaitText("of this file aren’t shown")
	for b.eval(`document.querySelector('main p button')?.textContent`) == "Load earlier lines" {
		before := b.eval(`document.querySelector('main p.empty').textContent`)
		b.press("Load earlier lines")
		b.await("more is loaded", fmt.Sprintf("document.querySelector('main p.empty').textContent !== %q", before))
	}
	awaitOutput(`text.includes('ERROR no database\nline 1.\n') && text.endsWith('line 200000.\nFATAL no line end')`)

	b.visit("#/group/nothing")
	b.awaitText("Group not found")
	b.visit("#/group/shop")
	b.awaitText("Group /shop", "Delete…")

	// After a return, a page waits for its data.
	const hold = `globalThis.connected = fetch; globalThis.held = Promise.withResolvers();
		fetch = (...request) => held.promise.then(() => connected(...request)); 0`
	for page, shown := range map[string]string{"#/": "All is well", "#/masters": "leading", "#/apps": "/shop/web"} {
		b.visit(page)
		b.awaitText(shown)
		b.visit("#/nowhere")
		b.eval(hold)
		b.visit(page)
		if text := b.text(); strings.Contains(text, shown) || !strings.Contains(text, "Loading…") {
			t.Errorf("%s shows a former state:\n%s", page, text)
		}
		b.eval("fetch = connected; held.resolve(); 0")
		b.awaitText(shown)
	}
	b.visit("#/masters")
	b.awaitText("leading")
	b.eval(`fetch = async () => new Response('{"errors": [{"code": "FULL", "message": "the disk is full"}]}', {status: 500}); 0`)
	b.awaitText("the disk is full. This page shows the last known state.")
	b.eval("fetch = connected; 0")
	b.awaitGone("the disk is full")

	b.visit("#/maintenance")
	b.press("Schedule maintenance…")
	b.fill("hosts", "127.0.0.1")
	b.fill("hours", "0")
	b.press("Schedule")
	b.awaitText("must be at least one minute")
	b.fill("hours", "1")
	b.fill("start", "2020-01-01T00:00")
	b.press("Schedule")
	b.awaitText("“Start” is in the past.")
	b.press("Cancel")
	b.awaitText("No scheduled or current maintenance")
}

// The page of a batch job lists all items, also those that the queue doesn't store, each with its output.
func TestWebUIListsAllItems(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	sh, master := batchShell(t)
	sh(`troupe batch submit --array=1-12 --cpus=0.1 --mem=32 --wait -- sh -c 'echo result $TROUPE_BATCH_INDEX; test $TROUPE_BATCH_INDEX != 5' 2> /dev/null
		troupe batch submit --array=1-2 --cpus=0.1 --mem=32 --output_file=out-%a --wait -- sh -c 'echo written $TROUPE_BATCH_INDEX'`, "1\n2")
	b.must("Page.navigate", map[string]any{"url": "http://" + master + "/#/tasks"}, nil)
	b.awaitText("batch-1_7\t", "batch-1_12\t")
	b.visit("#/batch/1")
	b.awaitText("Items 12")
	b.setValue("[aria-label='Filter items']", "failed", "input")
	b.awaitText("Items 1 of 12")
	b.setValue("[aria-label='Filter items']", "7 succeeded", "input")
	b.awaitText("7\tsucceeded")
	b.click("stdout")
	b.awaitText("result 7\n")
	b.visit("#/batch/2")
	b.awaitText("Items 2", "/out-1\n", "/out-2\n")
	b.fits("batch-files", os.Getenv("PICTURES"))
	b.click("stdout")
	b.awaitText("written 1\n")
}

// A run that waits for the current one is shown, and Kill ends both. A deletion names the dependents.
func TestWebUIKillsWaitingRun(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+processtest.TempDir(t))
	const size = `"cpus": 0.1, "mem": 32, "disk": 1`
	chronos.request("POST", "/v1/scheduler/iso8601", `{"name": "dump", "command": "exec sleep 1000", "schedule": "R/2999-01-01T00:00:00Z/P1D", `+size+`}`, 204, nil)
	chronos.request("POST", "/v1/scheduler/dependency", `{"name": "report", "command": "true", "parents": ["dump"], `+size+`}`, 204, nil)
	chronos.request("POST", "/v1/scheduler/dependency", `{"name": "mail", "command": "true", "parents": ["report"], `+size+`}`, 204, nil)
	b.must("Page.navigate", map[string]any{"url": "http://" + chronos.address + "/#/jobs/dump"}, nil)
	for range 2 {
		b.press("Run…")
		b.press("Run")
	}
	b.awaitText("Waiting runs 1", "manual run", "History 1")
	b.fits("job-waiting", os.Getenv("PICTURES"))
	b.press("Kill…")
	b.press("Kill")
	b.awaitText("idle", "History 1", "killed")
	b.awaitGone("Waiting runs")

	b.press("Delete…")
	b.awaitText("These jobs run after it: report.")
	b.press("Delete")
	b.awaitText("All jobs 2", "2999-01-01")
	if got := troupe(t, nil, "job", "delete", "report", "--chronos="+chronos.address); !strings.Contains(got.stdout, "mail: no longer runs after report. It runs next at 2999") {
		t.Error(got)
	}
}
