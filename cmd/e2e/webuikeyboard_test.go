package e2e

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// unnamed returns the controls and images without a name for screen readers, according to the browser's accessibility
// tree.
func (b *browser) unnamed() (found []string) {
	b.t.Helper()
	type value struct{ Value any }
	var tree struct {
		Nodes []struct {
			Ignored    bool
			Role, Name value
		}
	}
	b.must("Accessibility.getFullAXTree", nil, &tree)
	controls := []string{"button", "link", "textbox", "searchbox", "spinbutton", "checkbox", "combobox", "image", "img", "region", "dialog", "navigation"}
	named := 0
	for _, node := range tree.Nodes {
		role, _ := node.Role.Value.(string)
		if node.Ignored || !slices.Contains(controls, role) {
			continue
		}
		if name, _ := node.Name.Value.(string); strings.TrimSpace(name) == "" {
			found = append(found, role)
		}
		named++
	}
	if named < 5 {
		b.t.Errorf("the accessibility tree has only %d controls", named)
	}
	return found
}

// Everything on a page can be reached with the keyboard in order, and the focus is visible. A dialog opens and closes
// with keys, and returns the focus.
func TestWebUIKeyboard(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	s := subscribe(t, master, inProtobuf, devInfo("a framework"))
	s.launch(s.offer(), shellTask(t, "sleeper", "exec sleep 1000"))
	s.expect("sleeper", mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/tasks"}, nil)
	b.awaitText("sleeper", "running", "Live", "Run a command") // The button appears when the rights are known.

	const controls = `[...document.querySelectorAll('a[href], button, input, [tabindex="0"]')].filter((e) => e.checkVisibility())`
	count, err := strconv.Atoi(b.eval(controls + ".length"))
	if err != nil || count < 20 {
		t.Fatalf("%d controls, %v", count, err)
	}
	for i := range count {
		b.key("Tab", 9)
		if got := b.eval(controls + ".indexOf(document.activeElement)"); got != strconv.Itoa(i) {
			t.Fatalf("after %d presses of Tab, the focus is on control %s: %s", i+1, got, b.eval("document.activeElement.outerHTML"))
		}
		if b.eval("getComputedStyle(document.activeElement).outlineStyle") == "none" {
			t.Errorf("the focus of %s is not visible", b.eval("document.activeElement.outerHTML"))
		}
	}
	if b.eval(`!!document.querySelector('[role=region][tabindex="0"] table')`) != "true" {
		t.Error("tables can't be scrolled with the keyboard")
	}

	b.eval("document.getElementById('launch').focus()")
	b.pressEnter()
	b.awaitText("Runs once")
	if found := b.unnamed(); len(found) > 0 {
		t.Errorf("the dialog has %v without a name", found)
	}
	if b.eval("!!document.activeElement.closest('dialog')") != "true" {
		t.Error("the dialog doesn't have the focus")
	}
	b.key("Escape", 27)
	b.awaitGone("Runs once")
	if got := b.eval("document.activeElement.id"); got != "launch" {
		t.Errorf("after the dialog, the focus is on %q", got)
	}
	b.must("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": "/", "code": "Slash", "windowsVirtualKeyCode": 191, "text": "/"}, nil)
	if got := b.eval("document.activeElement.type + document.activeElement.value"); got != "search" {
		t.Errorf("/ leads to %q", got)
	}
	for i, letter := range "sleeper" {
		b.must("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": string(letter), "text": string(letter)}, nil)
		b.awaitText("Search for " + "sleeper"[:i+1])
	}
	b.awaitText("Tasks 1")
}
