package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// TestWebUIOnBadDay opens the pages of a cluster in which apps fail and wait, and then Marathon is down.
func TestWebUIOnBadDay(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	dir := processtest.TempDir(t)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--service_principals=marathon,chronos")
	start(t, "agent", "--master="+master.address, "--work_dir="+filepath.Join(dir, "agent"), "--resources=cpus:1;mem:256;disk:64", "--registration_backoff_factor=10ms", "--container_logger=rotate")
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(dir, "marathon"), "--mesos_authentication_principal=marathon")
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+filepath.Join(dir, "chronos"), "--mesos_authentication_principal=chronos")
	create := func(id, fields string) {
		marathon.request("POST", "/v2/apps", fmt.Sprintf(`{"id": %q, "mem": 32, %s}`, id, fields), http.StatusCreated, nil)
	}
	for _, n := range []string{"10", "2", "1"} {
		create("/batch/worker-"+n, `"cmd": "true", "cpus": 1000`)
	}
	create("/tools/cache", `"instances": 0, "container": {"type": "MESOS", "docker": {"image": "cache:2.8"}}, "labels": {"HAPROXY_0_VHOST": "cache.example"}`)
	create("/shop/mail", `"cpus": 0.1, "backoffSeconds": 600, "cmd": "echo no SMTP host >&2; exit 3"`)
	create("/shop/web", fmt.Sprintf(`"cpus": 0.1, "env": {"MODE": "<i>live", "API_KEY": "hunter2", "DATABASE": "postgres://shop:hunter2@db/shop"}, "cmd": %q`,
		`logged() { until grep -q $1 $2; do sleep 0.05; done; sleep 1.5; }; echo first; logged first stdout; `+ // The logger records whole seconds.
			`printf '\033[31mERROR\033[0m\033[K second \342\200\256dne\n  at stack\n' >&2; logged dne stderr; echo third; exec sleep 1000`))
	task := settled(t, marathon, "/shop/web", 1).Tasks[0].ID
	open := func(address string, shown ...string) {
		t.Helper()
		b.must("Page.navigate", map[string]any{"url": "about:blank"}, nil)
		b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/" + address}, nil)
		b.awaitText(shown...)
	}
	check := func(name string) {
		t.Helper()
		b.fits(name, os.Getenv("PICTURES"))
		b.accessible(name)
	}
	expect := func(expression, want string) {
		t.Helper()
		eventually(t, expression+" is "+want, func() error {
			got := b.poll(expression)
			return errorUnless(got == want, "got", got)
		})
	}

	// Apps with the same cause share a row, except in the output for programs.
	open("#/problems", "2 more apps have the same problem", "app /batch/worker-10")
	open("#/", "2 more apps have the same problem", "Last deployments", "Last backup")
	expect(`[...document.querySelectorAll('.group li')].map((item) => item.textContent).join()`,
		"mail0/1down,web1/1running,worker-10/1deploying,worker-100/1deploying,worker-20/1deploying,cachesuspended")
	b.resize(1440, 900, 1)
	expect(`document.documentElement.scrollHeight`, "900")
	check("broken-overview")
	env := []string{"MESOS_MASTER=" + master.address}
	if text := troupe(t, env, "trouble").stdout; strings.Count(text, "is waiting:") != 1 || !strings.Contains(text, "app /batch/worker-2") {
		t.Errorf("troupe trouble:\n%s", text)
	}
	if text := troupe(t, env, "trouble", "-o", "json").stdout; len(regexp.MustCompile(`"text": .*is waiting:`).FindAllString(text, -1)) != 3 {
		t.Errorf("troupe trouble -o json:\n%s", text)
	}

	const firstColumn = `[...document.querySelectorAll('tbody tr')].map((row) => row.cells[0].textContent).join()`
	open("#/apps", "1 down", "3 deploying", "1 running", "cache:2.8", "cache.example")
	expect(firstColumn, "Not working,/shop/mail,/batch/worker-1,/batch/worker-2,/batch/worker-10,Group /shop,/shop/web,Group /tools,/tools/cache")
	check("broken-apps")
	b.press("1 down")
	expect(firstColumn, "/shop/mail")

	// The logs of a failing app begin with the instance that failed.
	b.click("mail")
	b.awaitText("Last failure", "First version", "on 127.0.0.1: Command exited with status 3")
	check("broken-app")
	b.click("Logs")
	b.awaitText("no SMTP host")
	expect(`document.querySelector('select[aria-label=Task]')?.selectedOptions[0].textContent.split(', ')[1]`, "failed")

	open("#/apps/shop/web", "Variables 3", "<i>live", "postgres://shop:***@db/shop", "First version")
	b.awaitGone("hunter2")
	expect(`document.querySelector('a.instance')?.title + document.querySelector('a.instance')?.textContent.length`, task+"10")

	// The lines of both files are in the order in which they were written, although they contain no times.
	b.click("Logs")
	const lines = `[...document.querySelectorAll('pre > :not([hidden]) bdi')].map((line) => line.textContent.match(/first|ERROR second|at stack|third/)?.[0]).filter(Boolean).join()`
	expect(lines, "first,ERROR second,at stack,third")
	expect(`document.querySelector('pre .ansi1').textContent`, "ERROR")
	check("broken-logs")
	b.choose("Log level", "2")
	expect(lines, "ERROR second,at stack")
	b.choose("Log level", "")
	b.await("the page follows the output again", `document.querySelector('pre').dataset.key === 'tail'`)
	b.eval(`Date.now = ((time) => () => time)(Number([...document.querySelectorAll('pre > *')].find((line) => line.textContent.includes('third')).dataset.time) + 300_000); 0`)
	b.choose("Time", "5")
	expect(lines, "third")

	// The agents search all tasks of a group, also finished ones.
	open("#/group/%2Fshop", "Group /shop")
	b.click("Logs")
	b.awaitText("no SMTP host", "third")
	check("log-search")
	b.setValue("[name=words]", "FIRST|third", "input")
	b.awaitText("2 matching lines in ")
	expect(lines, "first,third")

	// The form of a job sets and removes its image.
	open("#/jobs", "No jobs yet")
	b.press("New job")
	for name, value := range map[string]string{"name": "dump", "image": "postgres:17", "command": "pg_dump", "schedule": "R1/2999-01-01T00:00:00Z/P1D"} {
		b.fill(name, value)
	}
	b.accessible("the form of a job")
	b.press("Create")
	b.awaitText("Job dump", "Image\npostgres:17")
	b.press("Edit…")
	b.awaitText("Nothing to change.")
	b.fill("image", "")
	b.press("Save")
	b.awaitGone("postgres:17")

	b.clickOn("nav summary", "More")
	b.awaitText("Frameworks", "Offers")
	check("menu")
	b.clickOn("nav a", "Roles")
	b.awaitText("Active roles")
	b.awaitGone("Frameworks\nRoles")

	// The page of an app waits for Marathon, also if the master has never seen it.
	marathon.kill(syscall.SIGKILL)
	chronos.kill(syscall.SIGKILL)
	master.kill(syscall.SIGKILL)
	b.awaitText("The master is not responding.")
	master.restart()
	open("#/apps/shop/web", "Marathon is not connected")
	check("broken-marathon")
	marathon.restart()
	b.awaitText("App /shop/web", "Live")

	b.eval(`document.querySelector('header').append(document.createElement('button')); 0`)
	if !strings.Contains(b.axeFindings(), "button-name") {
		t.Error("axe doesn't report a button without a name")
	}
}
