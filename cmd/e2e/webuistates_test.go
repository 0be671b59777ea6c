package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// An app without running instances is shown as down, and idle resources of a healthy agent aren't shown as a problem.
func TestWebUIStates(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	marathon.request("POST", "/v2/apps", `{"id": "/web", "cmd": "exec sleep 600", "cpus": 0.1, "mem": 32, "backoffSeconds": 600}`, 201, nil)
	settled(t, marathon, "/web", 1)

	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/agents/" + agentIDs(t, master)[0]}, nil)
	b.awaitText("Idle resources")
	if shown := b.eval("[...document.querySelectorAll('main .notice')].map((notice) => notice.innerText).join()"); shown != "" {
		t.Errorf("the page of a healthy agent has the notice %q", shown)
	}
	b.eval("document.querySelector('main summary').click()")
	b.awaitText("resources are idle: ")
	b.fits("agent-idle", os.Getenv("PICTURES"))

	b.must("Page.navigate", map[string]any{"url": "http://" + marathon.address + "/#/apps/web"}, nil)
	b.awaitText("Instances 1")
	eventually(t, "the app is running", func() error { return b.badge("running", "good") })
	end := filepath.Join(t.TempDir(), "end")
	marathon.request("PUT", "/v2/apps/web", `{"cmd": "until [ -e '`+end+`' ]; do sleep 0.05; done; exit 1"}`, 200, nil)
	settled(t, marathon, "/web", 1) // A failure during the deployment would prolong it.
	write(t, end, "")
	b.awaitText("Last failure", "No running instances.")
	eventually(t, "the app is down", func() error { return b.badge("down", "bad") })
	b.fits("app-down", os.Getenv("PICTURES"))
}

// Pages show the name of a joined host instead of its agent's hostname.
func TestWebUINamesHosts(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b, dir := openBrowser(t), processtest.TempDir(t)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--service_principals=marathon")
	startAgents(t, master, dir, 1, "--attributes=troupe.name:attic")
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(dir, "marathon"), "--mesos_authentication_principal=marathon")
	marathon.request("POST", "/v2/apps", `{"id": "/web", "cmd": "exec sleep 600", "cpus": 0.1, "mem": 32,
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"name": "notes"}}]}}`, 201, nil)
	settled(t, marathon, "/web", 1)
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/apps/web"}, nil)
	b.awaitText("Instances 1", "attic:", "/notes")
	b.fits("app-hosts", os.Getenv("PICTURES"))
}

// The next steps of problems lead to pages with the answers that the commands print. Failures are grouped by task name.
func TestNextSteps(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	home := map[string]any{"url": "http://" + master.address + "/"}
	s := subscribe(t, master, inProtobuf, devInfo("batch"))
	for _, id := range []string{"batch.1", "batch.2"} {
		task := shellTask(t, id, "echo '<i>no input' >&2; exit 4")
		task.Name = new("batch-job")
		s.launch(s.offer(), task)
		s.expect(id, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING, mesos.TaskState_TASK_FAILED)
	}
	b.must("Page.navigate", home, nil)
	b.click("0 tasks running")
	b.awaitText("Failed in the last hour 1", "batch-job\t2\t", "Command exited with status 4")
	b.visit("#/")
	b.click("Read its error output")
	b.awaitText("<i>no input\n")
	s.simple(schedulerv1.Call_TEARDOWN) // It would keep the offers.

	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	marathon.request("POST", "/v2/apps", `{"id": "/shop/stuck", "cmd": "exec sleep 600", "cpus": 1000, "mem": 32}`, 201, nil)
	marathon.request("POST", "/v2/apps", `{"id": "/shop/broken", "cmd": "exit 3", "cpus": 0.1, "mem": 32, "backoffSeconds": 0}`, 201, nil)
	b.must("Page.navigate", home, nil)
	b.click("Open app /shop/stuck")
	b.awaitText("App /shop/stuck", " to be launched", "offers had too few CPUs")
	b.must("Page.navigate", home, nil)
	b.click("Open app /shop/broken")
	b.awaitText("App /shop/broken", "Command exited with status 3")
	eventually(t, "an app without working instances is shown as down", func() error { return b.badge("down", "bad") })
}

// badge checks the state beside the heading of the page.
func (b *browser) badge(text, kind string) error {
	b.t.Helper()
	if got := b.poll("document.querySelector('main .title .badge')?.outerHTML"); got != `<span class="badge `+kind+`">`+text+"</span>" {
		return errors.New("it shows " + got)
	}
	return nil
}
