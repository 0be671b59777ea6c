package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// These tests complete the remedies of problems in the browser, and check their results with commands.

// checkLayout checks the present page wide, narrow and dark, and its accessibility.
func (b *browser) checkLayout(name string) {
	b.t.Helper()
	b.fits(name, os.Getenv("PICTURES"))
	b.accessible(name)
}

// A project's page says that a detached change was rolled back, and returns to an earlier revision with its job.
func TestWebUIRollsBackProject(t *testing.T) {
	hosttest.Slow(t, "webui")
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	b, s := openBrowser(t), newRevisedShop(t, c, "shop")
	s.commands.succeeds("", "apply", s.file("one", "good"))
	s.services = `mailer: {BASE, command: sleep 1000, healthcheck: {test: "true", ONCE}}`
	s.commands.succeeds("", "apply", s.file("two", "good"))
	s.commands.succeeds("", "apply", "--detach", s.file("bad", "good"))
	s.commands.await("rolled back automatically at .*, because new instances of /shop/web kept failing", "why", "/shop/web")
	s.awaitApps("two good", "web", "worker", "mailer")
	s.commands.await(`"state": "running"`, "app", "show", "/shop/web", "-o", "json")

	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/deployments"}, nil)
	b.awaitText("No running deployments.")
	b.visit("#/apps/shop/web")
	b.awaitText("Its last change was rolled back automatically", "Show the error output")
	b.checkLayout("app-rolled-back")
	b.pressIn("failed", "Roll back…")
	b.press("Roll back")
	b.awaitText("I accept that app /shop/web gets its version", "which has failed", "Nothing was changed")
	b.checkLayout("app-failed-version")
	b.press("Cancel")

	b.visit("#/group/shop")
	b.awaitText("Revision 3 has failed, and was rolled back automatically.", "New instances of /shop/web kept failing")
	b.checkLayout("project")
	b.press("Roll back to 1…")
	b.awaitText("/shop/worker", "These jobs get their definitions of that revision: shop_report", "added later: /shop/mailer")
	b.clickFirst("there is a box for the later services", "[name=prune]", "true")
	b.checkLayout("project-rollback")
	b.press("Roll back")
	b.awaitText("rollback to 1")
	b.must("Page.navigate", map[string]any{"url": "about:blank"}, nil)
	s.commands.await(`(?m)^4 .* current .*rollback to 1`, "app", "versions", "--group", "shop")
	s.has("one good")
	s.commands.fails("", "app", "show", "/shop/mailer")
}

// Two volumes of an app return from S3 to the same moment, although the page is closed and the master restarts.
// A deleted volume returns too.
func TestWebUIRestoresFromS3(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	needProgram(t, "restic")
	target, _ := snapshotTargets["S3"](t)
	b, s := openBrowser(t), newSecretCluster(t)
	s.startSingleMaster()
	s.startAgent()
	c := &volumeCluster{t: t, master: s.master, marathon: s.startService("marathon")}
	s.master.awaitAgents(1)
	c.await("", append([]string{"snapshot", "setup", "--kit=" + filepath.Join(t.TempDir(), "recovery.kit")}, target...)...)
	run := func() {
		c.succeeds("", "app", "run", "shop/db", "--file="+writeTemporary(t, []byte(`{"mem": 32, "portDefinitions": [], `+startedOnce+`}`)),
			"--volume=tables:tables", "--volume=log:log", "--command=exec sleep 1000")
	}
	save := func(text string) {
		c.succeeds("", "exec", "shop/db", "--", "sh", "-c", "echo "+text+" | tee tables/rows > log/rows")
	}
	run()
	save("saved")
	c.await(`(?s)("lastUsedAt": "2.*){2}`, "volume", "list", "-o", "json")
	c.await("of /shop/log ", "snapshot", "create", "shop/tables")
	save("broken")

	volumes := map[string]any{"url": "http://" + c.master.address + "/#/volumes"}
	b.must("Page.navigate", volumes, nil)
	b.pressIn("/shop/tables", "Restore…")
	b.awaitText("Its apps also use /shop/log", "Restore all of them")
	b.checkLayout("restore-together")
	s.agent.command.Process.Signal(syscall.SIGSTOP) // The restore can't end before the master has restarted.
	b.press("Restore")
	b.awaitText("Restoring /shop/tables, /shop/log", "Cancel restore…")
	b.checkLayout("restoring")
	b.must("Page.navigate", map[string]any{"url": "about:blank"}, nil)
	s.master.kill(syscall.SIGKILL)
	s.master.restart()
	s.agent.command.Process.Signal(syscall.SIGCONT)
	c.await("^saved\nsaved\n", "exec", "shop/db", "--", "cat", "tables/rows", "log/rows")
	b.must("Page.navigate", volumes, nil)
	b.awaitText("/shop/tables@1", "replaced")
	b.awaitGone("Restoring")
	b.awaitGone("restoring")

	c.await("", "app", "delete", "shop/db")
	c.await("", "volume", "delete", "--yes", "shop/log")
	b.visit("#/volumes/shop/log")
	b.awaitText("Volume /shop/log", "deleted")
	b.pressIn("manual", "Restore…")
	b.awaitText("Its apps also use /shop/tables")
	b.fill("scope", "alone")
	b.press("Restore")
	c.await(`(?m)^/shop/log +ready`, "volume", "list")
	run()
	c.await("^saved\n", "exec", "shop/db", "--", "cat", "log/rows")
	c.succeeds("", "app", "delete", "shop/db")
}

// A drain starts the replacement of an instance before it stops the instance. A lost host is in the list, and can be removed.
func TestWebUIDrainsAndRemovesHosts(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b, s := openBrowser(t), newSecretCluster(t)
	s.master = start(t, "master", append(s.own("master"), "--service_principals=ops", "--agent_ping_timeout=5secs", "--max_agent_ping_timeouts=3")...)
	s.masters = s.master.address
	b.must("Page.navigate", map[string]any{"url": "http://" + s.master.address + "/"}, nil)
	b.awaitText("First steps", "troupe host add")
	first := s.startHost("host1")
	s.marathon = s.startService("marathon")
	b.awaitText("First steps", "troupe apply")
	b.checkLayout("first-steps")
	events := filepath.Join(processtest.TempDir(t), "events")
	if err := os.Chmod(filepath.Dir(events), 0o777); err != nil {
		t.Fatal(err)
	}
	b.press("Create an app…")
	b.fill("id", "/web")
	b.fill("cmd", fmt.Sprintf(`trap 'echo stop >> %s; exit' TERM; echo start >> %[1]s; sleep 1000 & wait`, events))
	b.press("Deploy")
	settled(t, s.marathon, "/web", 1)
	s.startHost("host2")
	s.master.awaitAgents(2)

	b.visit("#/agents")
	b.clickFirst("there is a link to the host", "td a", "e.textContent.startsWith('host1:')")
	b.press("Drain…")
	b.checkLayout("drain")
	b.press("Drain")
	s.awaitMatch("agents", "host1 +drained")
	if got, _ := os.ReadFile(events); string(got) != "start\nstart\nstop\n" {
		t.Errorf("got the events %q, want a start before the stop", got)
	}

	first.kill(syscall.SIGKILL)
	b.visit("#/agents")
	b.awaitText("Lost hosts 1")
	b.checkLayout("lost-hosts")
	b.click("host1")
	b.awaitText("Host host1", "unreachable")
	b.checkLayout("lost-host")
	b.press("Remove…")
	b.press("Remove")
	b.awaitText("Registered agents 1")
	b.awaitGone("Lost hosts")
	if listed := s.run(0, "", "agents"); strings.Contains(listed, "host1") {
		t.Errorf("the host is still listed:\n%s", listed)
	}
	s.run(0, "", "app delete web")
}

// An admin of the cluster ends the silence of a group's admin, and keeps the own one. A batch job and one of its items are canceled.
func TestWebUIEndsSilenceAndBatchJob(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b, c := openBrowser(t), startShared(t)
	c.startQueue(t)
	c.must(t, "ops", "access", "grant", "ann", "admin", "/shop")
	for _, name := range []string{"ann", "ops"} {
		c.must(t, name, "alert", "silence", "--for=1h")
	}
	if status, text := c.ask(t, "ann", "POST", c.master.address+"/silences?group=/", "{}"); status != http.StatusForbidden {
		t.Errorf("ann ends the silence of ops: %d %s", status, text)
	}
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/alerts"}, nil)
	b.logIn("ops", "secret")
	b.pressIn("ann", "End…")
	b.press("End silence")
	b.awaitText("Silences 1")
	if _, text := c.ask(t, "ops", "GET", c.master.address+"/alerts", ""); strings.Contains(text, `"ann"`) || !strings.Contains(text, `"ops"`) {
		t.Errorf("want only the silence of ops: %s", text)
	}

	c.must(t, "ops", "batch", "submit", "--group=/shop", "--cpus=0.1", "--mem=32", "--array=0-1", "--credential="+c.dir+"/ops", "--", "sh", "-c", "exec sleep 1000")
	b.visit("#/batch/1")
	b.awaitText("2 running")
	b.checkLayout("batch-cancel")
	b.clickOn("td button", "Cancel…")
	b.press("Cancel item")
	b.awaitText("1 running, 1 canceled")
	b.clickOn(".title button", "Cancel…")
	b.press("Cancel job")
	b.awaitText("2 canceled")
	b.awaitGone("Cancel…")
}

// A task's page downloads a file of its image, and opens a folder with the name log. The form edits the arguments and canaries of its app.
func TestWebUIFilesAndFormOfService(t *testing.T) {
	hosttest.Slow(t, "webui")
	c := startRevisionCluster(t)
	if c == nil {
		return
	}
	b, s, downloads := openBrowser(t), newRevisedShop(t, c, "shop"), t.TempDir()
	s.commands.succeeds("", "apply", s.file("one", "good"))
	s.commands.succeeds("", "exec", "shop/worker", "--", "sh", "-c", "echo inside > /note; mkdir $MESOS_SANDBOX/log; echo x > $MESOS_SANDBOX/log/today")
	b.must("Browser.setDownloadBehavior", map[string]any{"behavior": "allow", "downloadPath": downloads}, nil)
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/apps/shop/worker"}, nil)
	b.clickFirst("there is a link to the task", "a.instance", "true")
	b.press("File of its image…")
	b.fill("path", "/none")
	b.press("Download")
	b.awaitText("no such file")
	b.checkLayout("task-file")
	b.fill("path", "/note")
	b.press("Download")
	eventually(t, "the file is downloaded", func() error {
		got, err := os.ReadFile(filepath.Join(downloads, "note"))
		return errorUnless(string(got) == "inside\n", got, err)
	})
	b.click("Files")
	b.click("log/")
	b.awaitText("today")

	b.visit("#/apps/shop/worker")
	b.press("Edit…")
	b.await("the form has the command", `document.querySelector('dialog [name=cmd]')?.value === '["sleep","1000"]'`)
	b.fill("secrets", "KEY=shop/none")
	b.press("Deploy")
	b.awaitText("Secrets: the secret shop/none doesn't exist; create it with “Secrets”.")
	b.fill("secrets", "")
	b.fill("cmd", `["sleep", "2000"]`)
	b.fill("canaries", "1")
	b.checkLayout("app-form-canaries")
	b.press("Deploy")
	b.press("Promote the canaries…")
	b.press("Promote")
	b.awaitGone("Running deployments")
	s.commands.await(`(?s)"sleep",\s*"2000".*"canary"`, "app", "show", "/shop/worker", "-o", "json")
}
