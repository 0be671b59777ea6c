package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// A browser that opens the address of `troupe ui` is logged in. It can use a terminal in a task until the user logs out.
func TestWebUITerminal(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	dir := processtest.TempDir(t)
	known, own := filepath.Join(dir, "credentials"), filepath.Join(dir, "credential")
	write(t, known, "ann secret\nagent secret\n")
	write(t, own, "agent secret\n")
	locked := []string{"--authenticate_http_readonly", "--authenticate_http_readwrite"}
	master := start(t, "master", append(locked, "--work_dir="+filepath.Join(dir, "master"), "--allocation_interval=10ms",
		"--credentials="+known, "--admins=ann,agent", "--authenticate_agents")...)
	master.client = &http.Client{Transport: user{"ann", "secret"}}
	start(t, "agent", append(locked, "--master="+master.address, "--work_dir="+filepath.Join(dir, "agent"), "--credential="+own,
		"--http_credentials="+known, "--resources=cpus:1;mem:128;disk:64", "--registration_backoff_factor=10ms")...)
	master.awaitAgents(1)
	s := subscribe(t, master, inProtobuf, devInfo("shop"))
	s.launch(s.offer(), shellTask(t, "web", "exec sleep 1000"))
	s.expect("web", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)

	page := "http://" + master.address + "/ui/terminal.html?task=web"
	b.must("Page.navigate", map[string]any{"url": page}, nil)
	b.awaitText("Log in", "User name")
	shown := troupe(t, []string{"MESOS_PRINCIPAL=ann", "MESOS_SECRET=secret"}, "ui", "--master="+master.address)
	b.must("Page.navigate", map[string]any{"url": strings.TrimSpace(shown.stdout)}, nil)
	eventually(t, "the master's page opens", func() error {
		if at := b.poll("location.href"); at != "http://"+master.address+"/" {
			return fmt.Errorf("%s", at)
		}
		return nil
	})
	b.must("Page.navigate", map[string]any{"url": page}, nil)
	b.awaitText("Connected")
	b.must("Input.insertText", map[string]any{"text": "echo $((6*7))0 $TERM $(stty size | wc -w)"}, nil)
	b.key("Enter", 13)
	b.awaitText("420 xterm-256color 2")
	b.must("Input.insertText", map[string]any{"text": "echo grün$((6*7))"}, nil)
	b.key("Enter", 13)
	b.awaitText("grün42")
	b.eval("fetch('../session', {method: 'DELETE'}); 0")
	b.awaitText("Your login has ended.")
}
