package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// All steps for a job in the browser: it is created in a form that explains the schedule, run manually, changed,
// disabled and deleted. Its output is available with one click, even after failures.
func TestChronosWebUI(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	b.must("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Tokyo"}, nil)
	master, _ := cluster(t, 1)
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "chronos"), "--failure_retry=1")
	b.must("Page.navigate", map[string]any{"url": "http://" + chronos.address + "/"}, nil)
	b.awaitText("All jobs", "No jobs yet", "Live")

	b.press("New job")
	b.fill("name", "backup")
	b.fill("command", "echo '<i>saved'; echo '<b>lost' >&2; exit")
	b.fill("mem", "32")
	b.fill("schedule", "30 2 * * * soon")
	b.awaitText("Cannot parse schedule '30 2 * * * soon'")
	b.press("Create")
	b.awaitText("New job") // It is still open, with the entered text.
	b.fill("schedule", "30 2 * * *")
	b.fill("zone", "Europe/London")
	b.awaitText("Every day at 02:30. First", "in Europe/London")
	b.fill("parents", "backup")
	b.awaitText("Set a schedule or dependencies, not both.")
	b.fill("parents", "")
	b.press("Create")
	b.awaitText("Job backup", "idle", "No runs yet.", "every day at 02:30, Europe/London", "02:30 in Europe/London")

	b.press("Run…")
	b.press("Run")
	b.awaitText("History 1", "succeeded")
	b.click("stdout")
	b.awaitText("<i>saved\n")
	b.eval("history.back()")
	b.awaitText("History 1")
	b.press("Run…")
	b.fill("arguments", "3")
	b.press("Run")
	b.awaitText("Last run failed", "exited with status 3")
	b.click("stderr")
	b.awaitText("<b>lost\n")
	b.eval("history.back()")

	b.press("New job")
	b.fill("name", "report")
	b.fill("command", "true")
	b.fill("zone", "")
	b.fill("parents", "nothing")
	b.awaitText("Job “nothing” doesn’t exist.")
	b.fill("parents", "backup")
	b.awaitText("Runs when all these jobs have succeeded.")
	b.press("Edit as JSON")
	b.eval(`document.querySelector('dialog [name=json]').value = document.querySelector('dialog [name=json]').value.replace('"cpus": 0.1', '"cpus": 1000')`)
	b.press("Create")
	b.awaitText("Job report", "after backup", "Waiting for", "Related jobs")
	b.press("Run…")
	b.press("Run")
	b.awaitText("The job is waiting.", "Not enough CPUs. Request less, or add larger agents.")

	b.visit("#/graph")
	b.awaitText("Dependencies", "✗", "report")
	b.visit("#/calendar")
	b.awaitText("in the time zone Asia/Tokyo", "backup", "02:30 in Europe/London")

	// Entered text is preserved while the page is updated.
	b.visit("#/jobs/backup")
	b.press("Edit…")
	b.awaitText("Nothing to change.")
	b.fill("description", "nightly <u>")
	b.fill("mem", "48")
	b.awaitText("→ nightly <u>", "mem 32 → 48")
	b.fill("schedule", "soon")
	b.awaitText("Cannot parse schedule 'soon'")
	b.fill("schedule", "30 2 * * *")
	b.awaitText("mem 32 → 48")
	chronos.request("PUT", "/v1/scheduler/job/success/backup", "", http.StatusOK, nil)
	b.awaitText("Succeeded\n2") // The page behind the dialog was updated.
	b.press("Save")
	b.awaitText("nightly <u>")
	b.press("Disable…")
	b.press("Disable")
	b.awaitText("disabled")
	b.press("Enable…")
	b.press("Enable")
	b.awaitText("idle", "Disable…")
	if n := b.eval("document.querySelectorAll('main i, main b, main u').length"); n != "0" {
		t.Errorf("%s texts of users were interpreted as HTML", n)
	}

	chronos.kill(syscall.SIGKILL)
	b.awaitText("No response.", "Reconnecting", "Job backup")
	chronos.restart()
	b.awaitText("Live")
	b.press("Delete…")
	b.press("Delete")
	b.awaitText("All jobs 1", "report")
}

// Each page of Chronos fits into its window, wide and narrow, and each control has a name. Like TestWebUIPictures, it
// can save screenshots.
func TestWebUIPicturesOfChronos(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 2)
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "chronos"))
	for _, job := range []struct{ path, definition string }{
		{"iso8601", `"name": "backup", "command": "echo saving /srv", "schedule": "30 2 * * *", "scheduleTimeZone": "Europe/Berlin", "owner": "ops@example.com"`},
		{"iso8601", `"name": "rotate-logs", "command": "true", "schedule": "0 */6 * * *"`},
		{"iso8601", `"name": "heartbeat", "command": "date", "schedule": "*/5 * * * *"`},
		{"iso8601", `"name": "train-model", "command": "true", "schedule": "0 1 * * 1-5", "mem": 9999999`},
		{"dependency", `"name": "check-backup", "command": "true", "parents": ["backup"]`},
		{"dependency", `"name": "report", "command": "echo no printer >&2; exit 3", "retries": 0, "parents": ["check-backup"]`},
		{"dependency", `"name": "bills", "command": "true", "parents": ["check-backup"]`},
		{"dependency", `"name": "archive", "command": "true", "parents": ["bills", "report"]`},
	} {
		chronos.request("POST", "/v1/scheduler/"+job.path, "{"+job.definition+`, "cpus": 0.1, "disk": 1}`, http.StatusNoContent, nil)
	}
	for _, name := range []string{"backup", "train-model"} {
		chronos.request("PUT", "/v1/scheduler/job/"+name, "", http.StatusNoContent, nil)
	}
	for _, page := range []struct{ name, address, shown string }{
		{"chronos", "#/", "failed"}, {"chronos-job", "#/jobs/report", "Last run failed"}, {"chronos-graph", "#/graph", "archive"}, {"chronos-calendar", "#/calendar", "rotate-logs"},
	} {
		b.must("Page.navigate", map[string]any{"url": "about:blank"}, nil)
		b.must("Page.navigate", map[string]any{"url": "http://" + chronos.address + "/" + page.address}, nil)
		b.awaitText(page.shown)
		if found := b.unnamed(); len(found) > 0 {
			t.Errorf("%s has %v without a name", page.name, found)
		}
		b.fits(page.name, os.Getenv("PICTURES"))
		b.accessible(page.name)
	}
}

// With three hundred jobs, all due at midnight and many of them dependent, every page is readable and has a limited
// number of elements.
func TestWebUIWithManyJobs(t *testing.T) {
	hosttest.Slow(t, "webui")
	// Not parallel, since it loads the machine.
	b := openBrowser(t)
	master, _ := cluster(t, 0)
	chronos := start(t, "chronos", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "chronos"))
	for i := range 300 {
		path, when := "iso8601", `"schedule": "0 0 * * *", "scheduleTimeZone": "Europe/Berlin"`
		if i%3 != 0 {
			path, when = "dependency", fmt.Sprintf(`"parents": ["job-%d", "job-%d"]`, i-1, i/6*3)
		}
		chronos.request("POST", "/v1/scheduler/"+path, fmt.Sprintf(`{"name": "job-%d", "command": "true", %s}`, i, when), http.StatusNoContent, nil)
	}
	chronos.request("POST", "/v1/scheduler/iso8601", `{"name": "often", "command": "true", "schedule": "* * * * *"}`, http.StatusNoContent, nil)
	tomorrow := time.Now().AddDate(0, 0, 1).Format(time.DateOnly) // Today may be nearly over.
	for _, page := range []struct {
		name, address string
		shown         []string
	}{
		{"jobs", "#/", []string{"All jobs 301", "\njob-99\t", "Show more (201 remaining)"}},
		{"graph", "#/graph", []string{"Dependencies", "job-299"}},
		{"around", "#/graph?for=job-299", []string{"Dependencies", "job-299"}},
		{"week", "#/calendar", []string{"job-0", "every minute", "61 more jobs"}},
		{"day", "#/calendar?show=day&from=" + tomorrow, []string{"often", "every minute"}},
		{"job", "#/jobs/job-299", []string{"Job job-299", "Related jobs"}},
	} {
		b.must("Page.navigate", map[string]any{"url": "about:blank"}, nil)
		b.must("Page.navigate", map[string]any{"url": "http://" + chronos.address + "/" + page.address}, nil)
		b.awaitText(page.shown...)
		if n, err := strconv.Atoi(b.eval("document.querySelectorAll('main *').length")); err != nil || n > 5000 {
			t.Errorf("%s has %d elements, %v", page.address, n, err)
		}
		b.fits("many-"+page.name, os.Getenv("PICTURES"))
	}
}
