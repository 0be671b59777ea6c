package e2e

import (
	"os"
	"strings"
	"testing"
)

// The page for secrets sets a value, restarts its users, and lists them without the value.
func TestWebUISecrets(t *testing.T) {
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
	b.fits("secrets", os.Getenv("PICTURES"))
	c.run(0, "", "app delete --force shop/web")
}
