package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The pages show who is logged in, only this user's groups, and only the buttons that work.
func (c *shared) testPages(t *testing.T) {
	b := openBrowser(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/"}, nil)
	logIn := func(name, secret string) {
		b.logIn(name, secret)
		b.awaitText("Live", name)
		b.clickOn("nav summary", "More")
		b.awaitText("Access")
		b.awaitGone("Maintenance")
		b.key("Escape", 27)
	}
	visit := func(address, shown string, buttons ...string) {
		t.Helper()
		b.visit(address)
		b.awaitText(shown)
		eventually(t, "the page has the right buttons", func() error {
			got := b.eval(`[...new Set([...document.querySelectorAll('button')].filter((b) => b.checkVisibility() && /…$|^New |^Run a/.test(b.textContent)).map((b) => b.textContent))].join()`)
			return errorUnless(got == strings.Join(buttons, ","), address, got)
		})
		if text := b.text(); leaks(text) || strings.Contains(text, "permission") {
			t.Errorf("%s: %s", address, text)
		}
		b.accessible(address)
		if folder := os.Getenv("PICTURES"); folder != "" {
			b.photograph(filepath.Join(folder, strings.NewReplacer("#", "access", "/", "-").Replace(address)+".webp"))
		}
	}

	logIn("token:viewer", c.secrets["token:viewer"])
	visit("#/", "shop-report")
	b.awaitText("/shop/api", "by token:ci", "not set up")
	visit("#/", "Last deployments") // All parts have arrived.
	visit("#/tasks", "web.shop")
	visit("#/apps", "waiting")
	visit("#/apps/shop/api", "token:ci")
	visit("#/jobs", "shop-report")
	visit("#/agents/"+c.tasks["shop"].agent, "web.shop")
	visit("#/frameworks", "marathon")
	visit("#/roles", "shop")
	visit("#/secrets", "shop/db")
	visit("#/access", "ann")
	visit("#/alerts", "Receivers")
	visit("#/images", "Pushed images")
	visit("#/volumes", "Named volumes")
	b.visit("#/flags")
	b.await("only the refusal is shown", "document.querySelector('[role=alert]') && !document.body.innerText.includes('Loading')")
	b.visit("#/")
	b.press("Log out")

	logIn("ann", "secret")
	visit("#/apps/shop/web", "Instances", "New app", "Scale…", "Restart…", "Edit…", "Stop…", "Delete…", "Kill…")
	if terminals := b.eval(`document.querySelectorAll('a[href*=terminal]').length + ''`); terminals != "0" {
		t.Errorf("an unconfined app has %s terminals", terminals)
	}
	visit("#/jobs", "shop-report", "New job", "Run…")
	visit("#/secrets", "shop/db", "New secret…", "Set value…", "Delete…")
	visit("#/alerts", "Receivers", "Add receiver…", "Silence…")
	b.visit("#/access")
	b.press("Grant access…")
	b.fill("principal", "group:<b>support")
	b.press("Grant")
	b.awaitText("group:<b>support")
	b.press("Create token…")
	b.fill("name", "nightly")
	b.press("Create")
	visit("#/access", "token:nightly troupe_", "Grant access…", "Create token…", "Change…", "Revoke…", "Revoke token…")
	b.fits("access", os.Getenv("PICTURES"))
	b.pressIn("group:<b>support", "Revoke…")
	b.press("Revoke")
	b.awaitGone("group:<b>support")
	if list := c.must(t, "ops", "access", "list"); strings.Contains(list, "support") || !strings.Contains(list, "token:nightly") {
		t.Errorf("after the changes: %s", list)
	}
	b.press("Log out")

	b.logIn("ops", "secret")
	b.awaitText("Live", "ops")
	b.visit("#/access")
	b.press("Grant access…")
	b.fill("principal", "anne")
	b.fill("group", "shop")
	b.press("Grant")
	b.awaitText("anne is now viewer of /shop.", "no credential for anne; check the spelling")
	b.pressIn("annadmin", "Revoke…")
	b.press("Revoke")
	b.awaitText("The tokens that ann has created stay valid: ci, ")
	b.fits("access-remarks", os.Getenv("PICTURES"))
	c.must(t, "ops", "access", "grant", "ann", "admin", "/shop")
	c.must(t, "ops", "access", "revoke", "anne", "/shop")
}

// The forms choose a group and a network with which a deployer's definitions are valid.
func TestWebUIFormsOfDeployer(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	c := startShared(t)
	c.must(t, "ops", "access", "grant", "ann", "deployer", "/shop")
	b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/"}, nil)
	b.logIn("ann", "secret")
	b.awaitText("Live", "ann")

	b.visit("#/jobs")
	b.press("New job")
	b.fill("name", "dump")
	b.fill("image", "troupe.internal/shop/tool:1")
	b.fill("command", "true")
	b.fill("schedule", "0 0 1 1 *")
	b.fits("job-form", os.Getenv("PICTURES"))
	b.press("Create")
	b.awaitText("Job dump")
	b.press("Edit…")
	b.awaitText("Nothing to change.")
	b.key("Escape", 27)

	b.visit("#/apps")
	b.press("New app")
	b.fill("id", "/shop/worker")
	b.fill("image", "troupe.internal/shop/tool:1")
	b.fill("instances", "0")
	b.press("Deploy")
	b.awaitText("App /shop/worker")
}

// The page of a batch job without an image links to its output only for those who may read it.
func TestWebUILinksToOutputOfBatchJob(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	c := startShared(t)
	c.startQueue(t)
	c.must(t, "ops", "access", "grant", "ann", "viewer", "/shop")
	c.fails(t, "ops", 6, "1 failed", "batch", "submit", "--group=/shop", "--cpus=0.1", "--mem=32", "--wait", "--credential="+c.dir+"/ops", "--", "false")
	for name, shown := range map[string]string{"ann": "only for the submitter", "ops": "stdout stderr"} {
		b.must("Page.navigate", map[string]any{"url": "http://" + c.master.address + "/#/batch/1"}, nil)
		b.logIn(name, "secret")
		b.awaitText("Batch job 1", shown)
		b.await("only ops can retry the job", fmt.Sprintf("document.body.innerText.includes('Retry…') === %t", name == "ops"))
		b.fits("batch-job-of-"+name, os.Getenv("PICTURES"))
		b.press("Log out")
		b.awaitText("User name")
	}
}
