package e2e

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// Operators' actions in the web UI take effect: weights, the log level, draining and reactivating an agent, and
// maintenance.
func TestWebUIActions(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	agent := agentID(t, master)
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/roles"}, nil)
	subscribe(t, master, inProtobuf, devInfo("a framework"))
	b.pressIn("dev", "Weight…")
	b.fill("weight", "2.5")
	b.press("Set")
	b.awaitText("2.5")

	b.visit("#/log")
	b.press("Log level…")
	b.press("Increase")
	eventually(t, "the master logs more", func() error {
		response, err := http.Post("http://"+master.address+"/api/v1", "application/json", strings.NewReader(`{"type":"GET_LOGGING_LEVEL"}`))
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		if err == nil && !strings.Contains(string(answer), `"level":1`) {
			err = fmt.Errorf("it says %s", answer)
		}
		return err
	})

	b.visit("#/agents/" + agent)
	b.press("Drain…")
	b.fill("grace", "soon")
	b.press("Drain")
	b.awaitText("expected a number of seconds, such as 30, not “soon”")
	b.fill("grace", "1")
	b.press("Drain")
	b.awaitText("drained", "“Reactivate…” makes it available again")
	b.visit("#/")
	b.click("Open host 127.0.0.1")
	b.press("Reactivate…")
	b.press("Reactivate")
	b.awaitText("active", "Drain…")

	b.visit("#/maintenance")
	b.press("Schedule maintenance…")
	b.fill("hosts", "127.0.0.1")
	b.press("Schedule")
	b.press("Start maintenance…")
	b.press("Start maintenance")
	b.awaitText("End maintenance…", "down")
	master.awaitAgents(0)
	b.press("End maintenance…")
	b.press("End maintenance")
	b.awaitText("No scheduled or current maintenance")
}

// Actions on apps and groups in Marathon's web UI take effect: killing an instance, restarting an app and restoring its
// previous version, and scaling and deleting a group.
func TestMarathonWebUIActions(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	marathon.request("POST", "/v2/apps", `{"id": "/shop/web", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`, 201, nil)
	settled(t, marathon, "/shop/web", 1)
	marathon.request("PUT", "/v2/apps/shop/web", `{"cmd": "exec sleep 2000"}`, 200, nil)
	second := settled(t, marathon, "/shop/web", 1)
	shortName := func(task string) string { return strings.TrimPrefix(task, "shop_web.instance-")[:8] + path.Ext(task) }

	b.must("Page.navigate", map[string]any{"url": "http://" + marathon.address + "/#/apps/shop/web"}, nil)
	b.awaitText(shortName(second.Tasks[0].ID), "exec sleep 2000")
	b.pressIn(shortName(second.Tasks[0].ID), "Kill…")
	b.press("Kill")
	b.awaitGone(shortName(second.Tasks[0].ID) + "\t")
	third := settled(t, marathon, "/shop/web", 1)

	b.awaitText(shortName(third.Tasks[0].ID) + "\t")
	b.press("Restart…")
	b.press("Restart")
	b.awaitGone(shortName(third.Tasks[0].ID) + "\t")
	settled(t, marathon, "/shop/web", 1)
	b.awaitGone("Running deployments")

	b.pressIn("created", "Roll back…")
	b.press("Roll back")
	eventually(t, "the previous version is restored", func() error {
		var found struct{ App struct{ Cmd string } }
		if err := marathon.get("/v2/apps/shop/web", &found); err != nil || found.App.Cmd != "exec sleep 1000" {
			return fmt.Errorf("its command is %q: %v", found.App.Cmd, err)
		}
		return nil
	})
	settled(t, marathon, "/shop/web", 1)

	b.visit("#/group/shop")
	b.press("Scale…")
	b.fill("by", "2")
	b.press("Scale")
	b.awaitText("2 of 2")
	settled(t, marathon, "/shop/web", 2)

	// As with `troupe app restart`, a stopped service of Compose starts with its last number of instances.
	marathon.request("PUT", "/v2/apps/shop/web", `{"instances": 0, "labels": {"TROUPE_COMPOSE": "2"}}`, 200, nil)
	settled(t, marathon, "/shop/web", 0)
	b.visit("#/apps/shop/web")
	b.press("Restart…")
	b.press("Restart")
	settled(t, marathon, "/shop/web", 2)

	b.visit("#/group/shop")
	b.press("Delete…")
	b.press("Delete")
	b.awaitText("No apps yet")
}

// An agent has its own pages with its tasks and files, and links to the master's.
func TestAgentWebUI(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, agents := cluster(t, 1)
	s := subscribe(t, master, inProtobuf, devInfo("a framework"))
	s.launch(s.offer(), shellTask(t, "writer", "echo '<i>from here'; exec sleep 1000"))
	b.must("Page.navigate", map[string]any{"url": "http://" + agents[0].address + "/"}, nil)
	b.awaitText("Agent 127.0.0.1", "0.1 of 4 allocated", "Active tasks 1", "writer", "a framework")
	b.click("stdout")
	b.awaitText("<i>from here\n")
	b.click("All files")
	b.awaitText("Contents", "stderr")
	b.visit("#/flags")
	b.awaitText("--work_dir")
	b.eval("document.getElementById('cluster').click()")
	b.awaitText("1 host active", "Live")
}
