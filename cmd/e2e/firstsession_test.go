package e2e

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// A new user does the five tasks of a first session by clicks, beginning on the master's first page: deploy an image,
// scale it, find out why an update fails, read its log, and roll back.
func TestFirstSessionInBrowser(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	// The interface of each container would get an address, and Chromium aborts its requests when an address appears.
	if err := os.WriteFile("/proc/sys/net/ipv6/conf/default/disable_ipv6", []byte("1"), 0); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	registry := imagetest.Serve(t, nil)
	image := registry.Push("web", imagetest.Image(t, v1.Config{
		Env: []string{"PATH=/bin"}, Cmd: []string{"busybox", "sh", "-c", "echo serving; exec busybox httpd -f -p 80"},
	}, imagetest.Busybox(t)))
	first, err := strconv.Atoi(freePorts(t, 3))
	if err != nil {
		t.Fatal(err)
	}
	b := openBrowser(t)
	d := asDaemon(t, "local", []string{"local", "--work_dir=" + processtest.TempDir(t), fmt.Sprintf("--port=%d", first), "--marathon", fmt.Sprintf("--marathon_port=%d", first+2)})
	d.address, d.env = fmt.Sprintf("127.0.0.1:%d", first), []string{"MESOS_DOCKER_REGISTRY=" + registry.URL}
	d.restart()

	b.must("Page.navigate", map[string]any{"url": "http://" + d.address + "/"}, nil)
	b.clickOn("nav a", "Apps")
	b.press("New app")
	b.fill("id", "/web")
	b.fill("image", image)
	b.fill("port", "80")
	b.awaitText("Creates the app with 1 instance.")
	b.press("Deploy")
	b.awaitText("App /web", "Instances 1")
	eventually(t, "the app is running", func() error { return b.badge("running", "good") })

	// The keyboard is sufficient.
	eventually(t, "Tab leads to the button", func() error {
		b.key("Tab", 9)
		if got := b.poll("document.activeElement.textContent"); got != "Scale…" {
			return errors.New("it leads to " + got)
		}
		return nil
	})
	b.pressEnter()
	b.awaitText("Scale /web")
	b.must("Input.dispatchKeyEvent", map[string]any{"type": "rawKeyDown", "key": "a", "commands": []string{"selectAll"}}, nil)
	b.must("Input.insertText", map[string]any{"text": "2"}, nil)
	b.pressEnter()
	b.awaitText("Instances 2")
	eventually(t, "both instances are running", func() error { return b.badge("running", "good") })

	b.press("Edit…")
	b.fill("cmd", "echo 'ERROR: <i>no configuration' >&2; exit 3")
	b.awaitText("2 instances are replaced.", "cmd none → echo 'ERROR: <i>no configuration' >&2; exit 3")
	b.press("Deploy")
	b.awaitText("exit 3 → none") // Marathon rolls it back.
	eventually(t, "the app works again", func() error { return b.badge("running", "good") })

	update := []string{"app", "update", "web", "--command=echo 'ERROR: <i>no configuration' >&2; exit 3", "--rollback=false"}
	if got := troupe(t, []string{"MESOS_MASTER=" + d.address}, append(update, "--force", "--detach")...); got.status != 0 {
		t.Fatal(got)
	}
	eventually(t, "the update fails", func() error { return b.badge("failing", "bad") })

	b.clickOn("nav a", "Overview")
	b.click("Open app /web")
	b.awaitText("App /web", "exited with status 3", "2 instances of the previous version are still running.")
	b.must("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": "/", "code": "Slash", "windowsVirtualKeyCode": 191, "text": "/"}, nil)
	b.must("Input.insertText", map[string]any{"text": "web"}, nil)
	b.awaitText("Search for web", "/web\tapp\tfailing")
	b.click("/web")
	b.click("Logs")
	b.awaitText("ERROR: <i>no configuration")
	b.awaitGone("serving") // Only the failing instance is selected.
	b.choose("Task", "")
	b.awaitText("serving", "ERROR: <i>no configuration")
	b.choose("Log level", "2")
	b.awaitGone("serving")
	b.awaitText("ERROR: <i>no configuration")

	b.eval("history.back()")
	b.pressIn("instances 1 → 2", "Roll back…")
	b.awaitText("No instance is replaced.", "exit 3 → none")
	b.press("Roll back")
	eventually(t, "the app works again", func() error { return b.badge("running", "good") })
	b.awaitText("Instances 2")
}
