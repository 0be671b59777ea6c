package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Users log in on a page. One with read-only access sees no buttons for forbidden actions, and an operator sees all.
func TestWebUIHidesForbiddenActions(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	dir := t.TempDir()
	known, rules := filepath.Join(dir, "credentials"), filepath.Join(dir, "acls")
	write(t, known, "reader secret\nops secret\n")
	write(t, rules, acls("reader"))
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--allocation_interval=10ms", "--acls="+rules, "--credentials="+known,
		"--admins=reader,ops", "--authenticate_http_readonly", "--authenticate_http_readwrite")
	master.client = &http.Client{Transport: user{"ops", "secret"}}
	start(t, "agent", "--master="+master.address, "--work_dir="+filepath.Join(dir, "agent"), "--resources=cpus:1;mem:128;disk:64", "--registration_backoff_factor=10ms")
	master.awaitAgents(1)
	id := agentID(t, master)

	b := openBrowser(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/"}, nil)
	b.logIn("reader", "wrong")
	b.awaitText("Unknown user name or wrong password")
	for _, who := range []struct{ name, finds string }{{"reader", "false"}, {"ops", "true"}} {
		b.logIn(who.name, "secret")
		b.awaitText("Live", "1 host active")
		b.await("the rights are known", "performance.getEntriesByType('resource').some(({name}) => name.includes('/rights'))")
		for _, page := range []struct {
			address, shown string
			buttons        []string
		}{
			{"#/agents/" + id, "Host 127.0.0.1", []string{"Run a command", "Deactivate…", "Reserve…"}},
			{"#/roles", "Active roles", []string{"Set quota…"}},
			{"#/maintenance", "No scheduled or current maintenance", []string{"Schedule maintenance…"}},
			{"#/log", "Log of this master", []string{"Log level…"}},
		} {
			b.visit(page.address)
			b.awaitText(page.shown)
			for _, button := range page.buttons {
				b.await(fmt.Sprintf("%s finds “%s”: %s", who.name, button, who.finds),
					fmt.Sprintf("[...document.querySelectorAll('button')].some((e) => e.textContent === %q && e.checkVisibility()) === %s", button, who.finds))
			}
		}
		b.visit("#/")
		b.press("Log out")
	}
}
