package e2e

import (
	"os"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The page for secrets sets a value, restarts its users, and lists them without the value.
func TestWebUISecrets(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startAgent()
	c.marathon = c.startService("marathon")
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/secrets"}, nil)
	b.awaitText("No secrets.")
	b.press("New secret…")
	b.fill("name", "shop/<b>")
	b.fill("value", "first value")
	b.press("Set")
	b.awaitText(`invalid name of a secret "shop/<b>"`)
	b.fill("name", "shop/db")
	b.press("Set")
	b.awaitText("Stored secrets 1", "shop/db")
	c.run(0, "", "app run --detach --file="+c.lengthApp("/shop/web"))
	c.await("app logs shop/web", "length 11")
	b.awaitText("/shop/web")
	c.await("app list -o json", `"deployments": []`)

	b.pressIn("shop/db", "Set value…")
	b.fill("value", "an unused value")
	b.eval("document.querySelector('dialog [name=restart]').click()")
	b.press("Set")
	b.awaitText("1 outdated")

	b.pressIn("shop/db", "Set value…")
	b.fill("value", "the second value")
	b.press("Set")
	c.await("app logs shop/web", "length 16")
	if text := b.text(); strings.Contains(text, "second value") {
		t.Errorf("the page shows the value: %s", text)
	}
	c.await("app list -o json", `"deployments": []`)
	b.pressIn("shop/db", "Former value…")
	b.press("Restore")
	c.await("app logs shop/web", "length 15")
	c.await("app list -o json", `"deployments": []`)
	c.run(0, "", "app stop shop/web")
	b.awaitText("/shop/web not running")
	b.fits("secrets", os.Getenv("PICTURES"))
	c.run(0, "", "app delete --force shop/web")
}

// A wrong value blocks the restart of its app. The page restores the former one, once, and replaces that deployment.
func TestWebUIRestoresSecretDuringDeployment(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startAgent()
	c.marathon = c.startService("marathon")
	c.run(0, "right", "secret set shop/db")
	c.write("checked.json", `{"id": "/shop/web", "cmd": "test $P = right && touch ready; echo value $P; exec sleep 1000", "cpus": 0.1, "mem": 32,
		"secrets": {"db": {"source": "shop/db"}}, "env": {"P": {"secret": "db"}},
		"healthChecks": [{"protocol": "COMMAND", "command": {"value": "test -e ready"}, "intervalSeconds": 1, "timeoutSeconds": 20, "gracePeriodSeconds": 600}]}`)
	c.run(0, "", "app run --file=checked.json")
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/secrets"}, nil)
	b.pressIn("shop/db", "Set value…")
	b.fill("value", "wrong")
	b.press("Set")
	c.await("app logs shop/web", "value wrong")

	b.visit("#/apps/shop/web")
	b.awaitText("The secret shop/db has changed", "restore the former one")
	b.fits("app-secret-changed", os.Getenv("PICTURES"))
	b.visit("#/deployments")
	b.press("Undo…")
	b.awaitText("To restore that, use “Former value…”")
	b.press("Cancel")

	b.visit("#/secrets")
	b.pressIn("shop/db", "Former value…")
	b.press("Restore")
	b.awaitText("no app was restarted: a deployment is in progress", "Replace the deployment in progress")
	b.eval("document.querySelector('dialog [name=force]').click()")
	b.press("Restore")
	c.await("app list -o json", `"deployments": []`) // Only the right value completes it.
	b.awaitGone("outdated")
}

// The form of an app gives it a domain, a secret and a volume, and shows them again. The app then stops with a message.
func TestWebUIFormWithSecretAndVolume(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	c := newSecretCluster(t)
	c.startSingleMaster()
	c.startAgent()
	c.marathon = c.startService("marathon")
	c.run(0, "sesame", "secret set shop/db")
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/apps"}, nil)
	b.press("New app")
	b.fill("id", "/shop/web")
	b.fill("cmd", `echo "length ${#PASSWORD}" >> files/log; cat files/log; export `+asWebApp+"=one; "+strings.TrimPrefix(webApp(t, "one")[0], "--command="))
	b.fill("domain", "shop.localhost")
	b.fill("image", "nginx")
	b.awaitText("Domain: shop.localhost needs a TCP port", "add one with “Port”")
	b.fill("image", "")
	b.fill("secrets", "PASSWORD=shop/none")
	b.press("Deploy")
	b.awaitText("Secrets: the secret shop/none doesn't exist")
	b.fits("app-form-refused", os.Getenv("PICTURES"))
	b.fill("secrets", "PASSWORD=shop/db")
	b.fill("volumes", "data:files:8MB")
	b.awaitText("Creates the app with 1 instance.")
	b.fits("app-form", os.Getenv("PICTURES"))
	b.press("Deploy")
	b.awaitText("App /shop/web", "shop.localhost")
	c.await("app logs shop/web", "length 6")
	c.await("volume list", "/shop/data")
	c.await("app list -o json", `"deployments": []`)

	b.press("Edit…")
	b.awaitText("Nothing to change.")
	shown := b.eval(`['domain', 'secrets', 'volumes', 'env', 'labels'].map((name) => document.querySelector('dialog form').elements[name].value).join()`)
	if want := "shop.localhost,PASSWORD=shop/db,data:files:8MB,,"; shown != want {
		t.Errorf("the form shows %q, want %q", shown, want)
	}

	b.key("Escape", 27)
	b.press("Stop…")
	b.fill("message", "Back at 9")
	b.press("Stop")
	c.await("why shop/web", `visitors get the message "Back at 9"`)
}
