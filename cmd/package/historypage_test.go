package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/troupe-project/troupe/cluster/webui/chromium"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// awaitSpell is a script for the page. It selects the worst period that contains a minute and a cause, and returns the details.
const awaitSpell = `new Promise((done) => {
	const [minute, cause] = [%d, %q];
	let tries = 0;
	const look = () => {
		const {from, to} = Object.fromEntries(new URLSearchParams(location.hash.split('?')[1]));
		const rows = [...document.querySelectorAll('[aria-label="Worst periods"] tr')].filter((row) => row.textContent.includes(cause));
		const details = document.querySelector('.range:not(:has(.loading))');
		const isSelected = (row) => row.querySelector('time').textContent === details?.querySelector('h3').textContent;
		if (!(from <= minute && minute < to)) rows[tries %% rows.length]?.querySelector('button').click();
		else if (rows.some(isSelected) && document.querySelector('canvas')) return done(details.innerText);
		if (++tries > 120) return done('no such period: ' + document.body.innerText);
		setTimeout(look, 500);
	};
	look();
})`

// checkHistoryPage opens the page of the shop outside the hosts. It must show each spell beside its cause, and lead to the failed and
// slow requests of those that have any. If the variable PICTURES names a folder, it saves screenshots there.
func (h *host) checkHistoryPage(spells []slowSpell) {
	t := h.t
	page, err := chromium.OpenWith(t.TempDir(), t.Output(), "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 10.0.0.*", "--ignore-certificate-errors", "--window-size=1280,2200")
	if errors.Is(err, exec.ErrNotFound) {
		hosttest.Need(t, "chromium")
	} else if err != nil {
		t.Fatal(err)
	}
	defer page.Close()
	call := func(method string, parameters map[string]any, into any) {
		t.Helper()
		if err := page.Call(method, parameters, into); err != nil {
			t.Fatal(err)
		}
	}
	login := regexp.MustCompile(`(https://[^/]+)/\S+`).FindStringSubmatch(h.do("troupe ui"))
	call("Page.navigate", map[string]any{"url": login[0]}, nil)
	hosttest.Eventually(t, "the browser is logged in", func() error {
		var shown struct{ Result struct{ Value string } }
		err := page.Call("Runtime.evaluate", map[string]any{"expression": "document.body.innerText"}, &shown)
		if !strings.Contains(shown.Result.Value, "Log out") {
			return fmt.Errorf("the page shows %q: %v", shown.Result.Value, err)
		}
		return nil
	})
	call("Page.navigate", map[string]any{"url": login[1] + "/#/apps/shop/web"}, nil)
	for n, spell := range spells {
		var details struct{ Result struct{ Value string } }
		call("Runtime.evaluate", map[string]any{"expression": fmt.Sprintf(awaitSpell, spell.minute.Unix(), spell.cause), "awaitPromise": true}, &details)
		// The neighbor needn't delay any request by a second.
		if text := details.Result.Value; strings.HasPrefix(text, "no such period") || n > 0 && !strings.Contains(text, "GET "+domain) {
			t.Errorf("for %q at %v, the page shows:\n%s", spell.cause, spell.minute, text)
		}
		if folder := os.Getenv("PICTURES"); folder != "" {
			var picture struct{ Data []byte }
			call("Page.captureScreenshot", nil, &picture)
			if err := os.WriteFile(filepath.Join(folder, fmt.Sprintf("spell-%d.png", n+1)), picture.Data, 0o644); err != nil {
				t.Error(err)
			}
		}
	}
}
