package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/webui/chromium"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// browser is a page in Chromium. An exception in the page fails the test.
type browser struct {
	t    *testing.T
	page *chromium.Page
}

// openBrowser starts Chromium without a window. It ends with the test.
func openBrowser(t *testing.T, flags ...string) *browser {
	t.Helper()
	said := &log{}
	page, err := chromium.OpenWith(t.TempDir(), said, flags...)
	if errors.Is(err, exec.ErrNotFound) {
		hosttest.Need(t, "chromium")
	}
	if err != nil {
		t.Fatalf("%v\nchromium:\n%s", err, said)
	}
	page.Thrown = func(details json.RawMessage) { t.Errorf("exception in the page: %s", details) }
	t.Cleanup(func() {
		page.Close()
		if t.Failed() {
			t.Logf("chromium:\n%s", said)
		}
	})
	return &browser{t: t, page: page}
}

func (b *browser) must(method string, params map[string]any, into any) {
	b.t.Helper()
	if err := b.page.Call(method, params, into); err != nil {
		b.t.Fatalf("%s: %v", method, err)
	}
}

// eval returns the value of a JavaScript expression as text. It waits for a promise.
func (b *browser) eval(expression string) string {
	b.t.Helper()
	value, err := b.value(expression)
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return value
}

// poll is like eval, for expressions that are evaluated until they have a certain value. The value is empty while
// another page is being loaded.
func (b *browser) poll(expression string) string {
	b.t.Helper()
	value, err := b.value(expression)
	if err != nil && !strings.Contains(err.Error(), "navigated") && !strings.Contains(err.Error(), "context") {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return value
}

func (b *browser) value(expression string) (string, error) {
	var answer struct {
		Result           struct{ Value any }
		ExceptionDetails any
	}
	err := b.page.Call("Runtime.evaluate", map[string]any{"expression": expression, "returnByValue": true, "awaitPromise": true, "userGesture": true}, &answer)
	switch {
	case err != nil:
		return "", err
	case answer.ExceptionDetails != nil:
		return "", fmt.Errorf("%v", answer.ExceptionDetails)
	}
	return fmt.Sprint(answer.Result.Value), nil
}

// text returns the visible text of the page.
func (b *browser) text() string {
	b.t.Helper()
	return b.poll("document.body?.innerText ?? ''")
}

// awaitText waits until the page contains all of these texts.
func (b *browser) awaitText(texts ...string) {
	b.t.Helper()
	eventually(b.t, "the page shows the expected text", func() error {
		shown := b.text()
		for _, text := range texts {
			if !strings.Contains(shown, text) {
				return fmt.Errorf("%q is missing in:\n%s", text, shown)
			}
		}
		return nil
	})
}

// awaitTitle waits for the title of the page.
func (b *browser) awaitTitle(title string) {
	b.t.Helper()
	eventually(b.t, "the page's title", func() error {
		if shown := b.poll("document.title"); shown != title {
			return fmt.Errorf("got %q, want %q", shown, title)
		}
		return nil
	})
}

// awaitGone waits until the page no longer contains a text.
func (b *browser) awaitGone(text string) {
	b.t.Helper()
	eventually(b.t, text+" is gone", func() error {
		if shown := b.text(); shown == "" || strings.Contains(shown, text) {
			return errors.New(shown)
		}
		return nil
	})
}

// await waits until a JavaScript expression is true.
func (b *browser) await(what, expression string) {
	b.t.Helper()
	eventually(b.t, what, func() error {
		if b.poll(expression) != "true" {
			return fmt.Errorf("the page shows:\n%s", b.text())
		}
		return nil
	})
}

// acting calls a function with the part of the page that a user can reach: the open dialog, or else the document. It
// returns false while the page is loading, a dialog is closing, or the function returns no true value. Finding an element
// and using it is one step, so that an update of the page can't remove it in between. If the function changes the
// address, the result follows when the former page is gone.
const acting = `(async (act) => {
	const dialog = document.querySelector('dialog');
	if (document.readyState !== 'complete' || dialog?.open === false) return false;
	let opened;
	const note = ({hashChange}) => { if (hashChange) opened = new Promise((resolve) => addEventListener('hashchange', resolve, {once: true})); };
	navigation.addEventListener('navigate', note);
	const done = act(dialog ?? document);
	navigation.removeEventListener('navigate', note);
	await opened;
	return !!done;
})`

// visit opens another page of the same server, after the dialog has closed.
func (b *browser) visit(hash string) {
	b.t.Helper()
	b.await("the page "+hash+" opens", fmt.Sprintf("%s((part) => part === document && (location.hash = %q))", acting, hash))
}

// click clicks a link in the content by its text.
func (b *browser) click(text string) {
	b.t.Helper()
	b.clickOn("main a", text)
}

// press clicks a button, in the dialog if one is open. It returns when the server has responded to the dialog's request.
func (b *browser) press(text string) {
	b.t.Helper()
	b.clickOn("button", text)
	b.await("the request of "+text+" is answered", "!document.querySelector('dialog button:disabled')")
}

// pressIn clicks a button in the table row that contains a text.
func (b *browser) pressIn(row, text string) {
	b.t.Helper()
	b.clickFirst("there is a row "+row+" with a button "+text, "tr button", fmt.Sprintf("e.textContent === %q && e.closest('tr').textContent.includes(%q)", text, row))
}

func (b *browser) clickOn(selector, text string) {
	b.t.Helper()
	b.clickFirst("there is an element to click on: "+text, selector, fmt.Sprintf("e.textContent === %q", text))
}

// clickFirst waits for an enabled element e that meets a condition, and clicks it.
func (b *browser) clickFirst(what, selector, condition string) {
	b.t.Helper()
	b.await(what, fmt.Sprintf(`%s((part) => {
		const found = [...part.querySelectorAll(%q)].find((e) => %s && !e.disabled && !e.hidden);
		found?.click();
		return found;
	})`, acting, selector, condition))
}

// fill enters text into a field of the dialog.
func (b *browser) fill(name, text string) {
	b.t.Helper()
	b.setValue(fmt.Sprintf("dialog [name=%q]", name), text, "input")
}

// choose selects an option of the list with this label.
func (b *browser) choose(label, value string) {
	b.t.Helper()
	b.setValue(fmt.Sprintf("select[aria-label=%q]", label), value, "change")
}

func (b *browser) setValue(selector, value, event string) {
	b.t.Helper()
	b.await("there is a field "+selector, fmt.Sprintf(`%s((part) => {
		const field = part.querySelector(%q);
		if (field) field.value = %q;
		return field?.dispatchEvent(new Event(%q, {bubbles: true}));
	})`, acting, selector, value, event))
}

// logIn submits the form of the login page.
func (b *browser) logIn(name, secret string) {
	b.t.Helper()
	b.setValue("input[name=principal]", name, "input")
	b.setValue("input[name=secret]", secret, "input")
	b.press("Log in")
}

// resize changes the size of the window, and waits until the page has it.
func (b *browser) resize(width, height, scale int) {
	b.t.Helper()
	b.must("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": scale, "mobile": false}, nil)
	b.await("the window is resized", fmt.Sprintf("innerWidth === %d", width))
}

// key presses and releases a key without a character.
func (b *browser) key(name string, code int) {
	b.t.Helper()
	for _, what := range []string{"rawKeyDown", "keyUp"} {
		b.must("Input.dispatchKeyEvent", map[string]any{"type": what, "key": name, "code": name, "windowsVirtualKeyCode": code}, nil)
	}
}

// pressEnter presses the Enter key.
func (b *browser) pressEnter() {
	b.t.Helper()
	b.must("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": "Enter", "code": "Enter", "windowsVirtualKeyCode": 13, "text": "\r"}, nil)
	b.must("Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": "Enter", "code": "Enter", "windowsVirtualKeyCode": 13}, nil)
}

// memory returns the memory usage of the page after garbage collection, in MB: of its objects, and of its process
// including its share of common memory.
func (b *browser) memory() (heap, process int) {
	b.t.Helper()
	b.must("HeapProfiler.collectGarbage", nil, nil)
	b.must("Performance.enable", nil, nil)
	var counted struct {
		Metrics []struct {
			Name  string
			Value float64
		}
	}
	b.must("Performance.getMetrics", nil, &counted)
	for _, metric := range counted.Metrics {
		if metric.Name == "JSHeapUsedSize" {
			heap = int(metric.Value / 1e6)
		}
	}
	var running struct {
		ProcessInfo []struct {
			Type string
			ID   int
		}
	}
	b.must("SystemInfo.getProcessInfo", nil, &running)
	for _, one := range running.ProcessInfo {
		if one.Type != "renderer" {
			continue
		}
		usage, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", one.ID))
		if err != nil {
			continue // a spare process has ended
		}
		_, pss, _ := strings.Cut(string(usage), "Pss:")
		var kilobytes int
		if _, err := fmt.Sscan(pss, &kilobytes); err != nil {
			b.t.Fatalf("%v: %s", err, usage)
		}
		process = max(process, kilobytes/1000)
	}
	if heap == 0 || process == 0 {
		b.t.Fatalf("the browser doesn't report its memory: %v, %v", counted, running)
	}
	b.t.Logf("memory: %d MB of objects, %d MB of the process", heap, process)
	return heap, process
}
