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

// eval returns the value of a JavaScript expression as text.
func (b *browser) eval(expression string) string {
	b.t.Helper()
	value, err := b.value(expression)
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return value
}

// poll is like eval, for expressions without an effect that are evaluated until they have a certain value. The value is
// empty while another page is being loaded.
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
	err := b.page.Call("Runtime.evaluate", map[string]any{"expression": expression, "returnByValue": true, "userGesture": true}, &answer)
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

// click clicks a link in the content by its text.
func (b *browser) click(text string) {
	b.t.Helper()
	b.clickOn("main a", text)
}

// press clicks a button, in the dialog if one is open.
func (b *browser) press(text string) {
	b.t.Helper()
	b.clickOn("body:not(:has(dialog)) button, dialog button", text)
}

func (b *browser) clickOn(selector, text string) {
	b.t.Helper()
	find := fmt.Sprintf("[...document.querySelectorAll(%q)].find((e) => e.textContent === %q && !e.disabled)", selector, text)
	eventually(b.t, "there is an element to click on: "+text, func() error {
		if b.poll("!!"+find) != "true" {
			return errors.New("not yet")
		}
		return nil
	})
	b.eval(find + ".click()")
}

// fill enters text into a field of the dialog.
func (b *browser) fill(name, text string) {
	b.t.Helper()
	eventually(b.t, "the dialog has a field "+name, func() error {
		if b.poll(fmt.Sprintf("!!document.querySelector('dialog [name=%q]')", name)) != "true" {
			return errors.New("not yet")
		}
		return nil
	})
	b.eval(fmt.Sprintf("(() => { const field = document.querySelector('dialog [name=%q]'); field.value = %q; field.dispatchEvent(new Event('input', {bubbles: true})); })()", name, text))
}

// pressIn clicks a button in the table row that contains a text.
func (b *browser) pressIn(row, text string) {
	b.t.Helper()
	find := fmt.Sprintf("[...document.querySelectorAll('tr')].filter((row) => row.textContent.includes(%q)).flatMap((row) => [...row.querySelectorAll('button')])"+
		".find((button) => button.textContent === %q)", row, text)
	eventually(b.t, "there is a row "+row+" with a button "+text, func() error {
		if b.poll("!!"+find) != "true" {
			return errors.New("not yet")
		}
		return nil
	})
	b.eval(find + ".click()")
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
