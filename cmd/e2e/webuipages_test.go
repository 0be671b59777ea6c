package e2e

import (
	"os"
	"strings"
	"testing"
)

// Receivers are added, tested and deleted, silences begin and end, and unused images are deleted.
func TestWebUIAlertsAndImages(t *testing.T) {
	t.Parallel()
	b, c, in := openBrowser(t), newSecretCluster(t), newInbox(t)
	c.startSingleMaster()
	c.startService("marathon")
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/alerts"}, nil)
	b.awaitText("No receivers")

	add := func(fields ...string) {
		t.Helper()
		for i := 0; i < len(fields); i += 2 {
			b.fill(fields[i], fields[i+1])
		}
		b.press("Add")
	}
	b.press("Add receiver…")
	b.eval(`document.querySelector('dialog [value=jobs]').click()`)
	add("name", "team", "url", "chat.example", "severity", "CRITICAL", "group", "shop")
	b.awaitText("invalid URL")
	b.accessible("the form of a receiver")
	add("url", in.URL+"/team")
	b.awaitText("Added the receiver team.", "The group /shop has no recent tasks", "critical problems, jobs")
	b.press("Add receiver…")
	add("name", "team", "url", in.URL+"/other")
	b.awaitText("The receiver team already exists. Use “Change…”")
	add("name", "alive", "type", "heartbeat", "url", in.URL+"/alive")
	b.awaitText("heartbeats")
	b.press("Add receiver…")
	add("name", "oncall", "type", "email", "url", "smtp://127.0.0.1:"+freePort(t), "email", "a@example.com, b@example.com")
	b.awaitText("email: a@example.com, b@example.com")

	b.pressIn("team", "Change…")
	b.fill("severity", "WARNING")
	b.fits("receiver", os.Getenv("PICTURES"))
	b.press("Change")
	b.awaitText("Changed the receiver team.", "all problems, jobs")
	b.pressIn("team", "Test…") // It has kept its URL.
	b.press("Send")
	b.awaitText("The receiver team has accepted the test.")
	in.await(t, "/team", "TEST")
	b.pressIn("oncall", "Test…")
	b.press("Send")
	b.awaitText("the test of oncall failed")
	b.press("Cancel")
	b.pressIn("oncall", "Delete…")
	b.press("Delete")
	b.awaitText("Receivers 2")

	b.press("Silence…")
	b.fill("target", "<b>host")
	b.press("Silence")
	b.awaitText("Silenced <b>host.", "has this name; check it", "Silences 1")
	b.pressIn("<b>host", "End…")
	b.press("End silence")
	b.awaitGone("<b>host")
	if listed := c.run(0, "", "alert list"); strings.Contains(listed, "oncall") || strings.Contains(listed, "silenced") {
		t.Errorf("after the changes: %s", listed)
	}

	for _, tag := range []string{"old", "live"} {
		c.saveRandomImage(tag+".tar", 1<<10)
		c.run(0, "", "image push shop/web:"+tag+" --from="+tag+".tar")
	}
	c.run(0, "", "app run shop/web --image=troupe.internal/shop/web:live --instances=0 --detach")
	b.clickOn("nav a", "Images")
	b.awaitText("Pushed images 2", "unused", "/shop/web")
	b.await("only the unused image can be deleted", `document.querySelectorAll('td button').length === 1`)
	b.fits("images", os.Getenv("PICTURES"))
	b.pressIn("old", "Delete…")
	b.press("Delete")
	b.awaitText("Pushed images 1", "live")
	b.click("/shop/web")
	b.awaitText("App /shop/web")

	// A deleted app has no rollback that would need its image.
	b.press("Delete…")
	b.press("Delete")
	b.awaitText("No apps yet")
	b.clickOn("nav a", "Images")
	b.awaitText("live", "unused")
	b.pressIn("live", "Delete…")
	b.press("Delete")
	b.awaitText("No images")
}
