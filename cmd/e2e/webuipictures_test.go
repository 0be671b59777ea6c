package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// TestWebUIPictures opens every page with realistic data, wide and narrow, light and dark: everything fits into the
// window, each page has a heading, each control has a name, and axe finds nothing. With PICTURES=FOLDER, it saves
// screenshots there.
func TestWebUIPictures(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		hosttest.Need(t, "python3")
	}
	folder := os.Getenv("PICTURES")
	b := openBrowser(t)
	b.must("Emulation.setScrollbarsHidden", map[string]any{"hidden": folder != ""}, nil)
	first, err := strconv.Atoi(freePorts(t, 6))
	if err != nil {
		t.Fatal(err)
	}
	address := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", first+i) }
	master := asDaemon(t, "local", []string{"local", "--work_dir=" + processtest.TempDir(t), fmt.Sprintf("--port=%d", first), "--agents=3",
		"--resources=cpus:4;mem:1024;disk:1024", "--marathon", fmt.Sprintf("--marathon_port=%d", first+4), "--chronos", fmt.Sprintf("--chronos_port=%d", first+5)})
	master.address = address(0)
	master.restart()
	marathon := &daemon{t: t, address: address(4), scheme: "http", client: master.client}
	eventually(t, "Marathon answers", func() error { return marathon.get("/v2/info", &struct{}{}) })
	for _, app := range []string{
		`{"id": "/shop/web", "cmd": "python3 -m http.server -b 127.0.0.1 $PORT0 2>&1", "instances": 4, "cpus": 0.1, "mem": 48,
			"healthChecks": [{"protocol": "HTTP", "path": "/", "intervalSeconds": 2, "timeoutSeconds": 1, "maxConsecutiveFailures": 0}],
			"labels": {"team": "shop", "TROUPE_DOMAIN": "shop.localhost"}, "env": {"DB_PASSWORD": "old", "MODE": "production"}}`,
		`{"id": "/shop/cart", "cmd": "exec sleep 1000", "instances": 2, "cpus": 0.25, "mem": 64, "labels": {"team": "shop"}}`,
		`{"id": "/reports/nightly", "cmd": "exec sleep 1000", "instances": 2, "cpus": 16, "mem": 64}`,
	} {
		marathon.request("POST", "/v2/apps", app, 201, nil)
	}
	settled(t, marathon, "/shop/web", 4)
	settled(t, marathon, "/shop/cart", 2)
	marathon.request("PUT", "/v2/apps/shop/web", `{"env": {"DB_PASSWORD": "new", "MODE": "production"}}`, 200, nil)
	web := settled(t, marathon, "/shop/web", 4)
	chronos := &daemon{t: t, address: address(5), scheme: "http", client: master.client}
	for name, schedule := range map[string]string{"backup": "30 2 * * *", "cleanup": "0 * * * *", "report": "0 6 * * 1"} {
		job := fmt.Sprintf(`{"name": %q, "command": "echo %s done", "schedule": %q, "cpus": 0.1, "mem": 32, "disk": 1}`, name, name, schedule)
		chronos.request("POST", "/v1/scheduler/iso8601", job, 204, nil)
		chronos.request("PUT", "/v1/scheduler/job/"+name, "", 204, nil)
	}
	var state struct {
		Frameworks []struct {
			ID    string
			Tasks []struct {
				ID      string
				SlaveID string `json:"slave_id"`
			}
		}
	}
	if err := master.get("/state", &state); err != nil {
		t.Fatal(err)
	}
	framework, task, agent := "", web.Tasks[0].ID, ""
	for _, one := range state.Frameworks {
		for _, running := range one.Tasks {
			if running.ID == task {
				framework, agent = one.ID, running.SlaveID
			}
		}
	}
	type page struct{ name, address, shown string }
	pages := []page{
		{"logs", master.address + "/#/logs/" + framework + "/web.shop", "GET / HTTP"},
		{"jobs", master.address + "/#/jobs", "succeeded"},
		{"tasks", master.address + "/#/tasks", "Active tasks 6"},
		{"task", master.address + "/#/tasks/" + framework + "/" + task, "starting"},
		{"output", master.address + "/#/agents/" + agent + "/frameworks/" + framework + "/executors/" + task + "/browse?file=stdout", "GET / HTTP"},
		{"files", master.address + "/#/agents/" + agent + "/frameworks/" + framework + "/executors/" + task + "/browse", "Files of /shop/web"},
		{"agents", master.address + "/#/agents", "Registered agents 3"},
		{"agent", master.address + "/#/agents/" + agent, "Active tasks"},
		{"frameworks", master.address + "/#/frameworks", "marathon"},
		{"framework", master.address + "/#/frameworks/" + framework, "Active tasks 6"},
		{"roles", master.address + "/#/roles", "Active roles"},
		{"offers", master.address + "/#/offers", "Outstanding offers"},
		{"alerts", master.address + "/#/alerts", "Problems of the last week"},
		{"maintenance", master.address + "/#/maintenance", "Machines"},
		{"flags", master.address + "/#/flags", "--allocation_interval"},
		{"masters", master.address + "/#/masters", "leading"},
		{"secrets", master.address + "/#/secrets", "Stored secrets"},
		{"volumes", master.address + "/#/volumes", "Named volumes"},
		{"images-empty", master.address + "/#/images", "No images"},
		{"log-missing", master.address + "/#/log", "Log of this master"},
		{"search", master.address + "/#/search?for=cart", "Tasks 2"},
		{"agent-own", address(1) + "/", "Active tasks"},
		{"marathon", marathon.address + "/", "All apps 3"},
		{"marathon-app", marathon.address + "/#/apps/shop/web", "Instances 4"},
		{"marathon-waiting", marathon.address + "/#/apps/reports/nightly", " to be launched"},
		{"webui", master.address + "/#/", "no agent has enough free CPUs"},
		{"problems", master.address + "/#/problems", "no agent has enough free CPUs"},
		{"marathon-deployments", marathon.address + "/#/deployments", "Running deployments 1"},
		// These show usage, which is first measured after some seconds.
		{"apps", master.address + "/#/apps", " MB used"},
		{"app", master.address + "/#/apps/shop/web", "requested"},
	}
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address}, nil)
	b.awaitText("Apps", "Jobs", "Run a command")
	for _, link := range strings.Fields(b.eval("[...document.querySelectorAll('nav a')].map((link) => link.hash).join(' ')")) {
		if !slices.ContainsFunc(pages, func(page page) bool { return page.address == master.address+"/"+link }) {
			t.Errorf("the menu contains %s, which is not tested: add it to `pages`", link)
		}
	}
	for _, page := range pages {
		b.must("Page.navigate", map[string]any{"url": "about:blank"}, nil) // so that no content of the previous page remains
		b.must("Page.navigate", map[string]any{"url": "http://" + page.address}, nil)
		b.awaitText(page.shown)
		if page.name == "webui" {
			b.await("the charts are drawn", "document.querySelectorAll('.meter canvas').length === 2")
			b.await("each host has three figures", `document.querySelectorAll('[aria-label=Hosts] .share').length === 9`)
		}
		if found := b.unnamed(); len(found) > 0 {
			t.Errorf("%s has %v without a name", page.name, found)
		}
		b.fits(page.name, folder)
		b.accessible(page.name)
	}
}

// fits checks the page wide and narrow, light and dark. If folder is set, it saves screenshots there.
func (b *browser) fits(name, folder string) {
	b.t.Helper()
	for _, view := range []struct {
		suffix, colors string
		width          int
	}{{"-dark", "dark", 1280}, {"-narrow", "light", 400}, {"", "light", 1024}, {"", "light", 1280}} {
		b.resize(view.width, 800, 1)
		b.must("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": view.colors}}}, nil)
		eventually(b.t, name+" fits its window", func() error {
			wrong, err := b.value(misfits) // It fails while the page reloads, as after a revocation.
			if wrong != "" {
				return fmt.Errorf("with %d pixels: %s", view.width, wrong)
			}
			return err
		})
		if folder != "" {
			b.photograph(filepath.Join(folder, name+view.suffix+".webp"))
		}
	}
}

// misfits returns parts of a page that require scrolling, except long pages, and reports a missing heading.
const misfits = `[
	document.documentElement.scrollWidth > innerWidth && 'the page is wider',
	!document.querySelector('main h1') && 'there is no heading',
	document.querySelector('main > pre') && document.documentElement.scrollHeight > innerHeight && 'the end of the log is below the window',
	...[...document.querySelectorAll('.scroll')].map((table) => table.scrollWidth > table.clientWidth && table.getAttribute('aria-label') + ' is wider'),
	...[...document.querySelectorAll('nav :is(a, summary)')].map((entry) => entry.checkVisibility() && entry.getBoundingClientRect().right > innerWidth && 'the menu hides ' + entry.textContent),
].filter(Boolean).join(', ')`

func (b *browser) photograph(file string) {
	b.t.Helper()
	var picture struct{ Data []byte } // base64, which Go decodes automatically
	b.must("Page.captureScreenshot", map[string]any{"format": "webp", "quality": 80}, &picture)
	if err := os.WriteFile(file, picture.Data, 0o644); err != nil {
		b.t.Fatal(err)
	}
}

// On narrow screens, the whole menu remains visible when entries for services are added.
func TestWebUIMenuGrows(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	master := start(t, "master", "--work_dir="+processtest.TempDir(t), "--service_principals=batch")
	b := openBrowser(t)
	b.must("Emulation.setDeviceMetricsOverride", map[string]any{"width": 400, "height": 800, "deviceScaleFactor": 1, "mobile": false}, nil)
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/log"}, nil)
	b.awaitText("Log of this master", "Apps", "Jobs") // Their services need not run.
	start(t, "batch-queue", "--master="+master.address, "--work_dir="+processtest.TempDir(t), "--mesos_authentication_principal=batch")
	b.awaitText("Batch")
	eventually(t, "the menu is visible", func() error {
		if wrong := b.eval(misfits); wrong != "" {
			return errors.New(wrong)
		}
		return nil
	})

	// The menu moves to a second line before the other parts of the header do.
	b.resize(840, 800, 1)
	b.awaitText("Run a command")
	b.await("the button is next to the search", "document.getElementById('launch').getBoundingClientRect().top < document.getElementById('search').getBoundingClientRect().bottom")
}
