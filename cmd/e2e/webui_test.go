package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/reverseproxy"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// The web UI shows changes of the cluster, escapes all names, and updates the output of tasks. URLs of Mesos' web UI
// redirect to the corresponding pages.
func TestWebUI(t *testing.T) {
	t.Parallel()
	b := openBrowser(t)
	master, agents := cluster(t, 1)
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/"}, nil)
	b.awaitText("Overview", "All is well", "1 host active", "No frameworks are registered.", "not set up", "Live")
	b.visit("#/?active-tasks=running") // The overview had the tables of tasks.
	b.awaitText("No running tasks.")
	b.visit("#/tasks")

	// Changes appear without reloading the page.
	const id = `<img src=x onerror=alert(1)>`
	release := filepath.Join(t.TempDir(), "release")
	s := subscribe(t, master, inProtobuf, devInfo("<b>framework"))
	s.launch(s.offer(), shellTask(t, id, "echo '<i>first'; until [ -e "+release+" ]; do sleep 0.05; done; echo second; sleep 600"))
	s.expect(id, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_RUNNING)
	b.awaitText(id, "running", "<b>framework")

	b.click(id)
	b.awaitText("Task "+id, "History", "starting", "running", "echo '<i>first'; until", " of memory")
	b.click("stdout")
	b.awaitText("<i>first\n")
	write(t, release, "")
	b.awaitText("<i>first\nsecond\n")
	b.click("All files")
	b.awaitText("Contents", "stderr", "stdout")

	agent := agentIDs(t, master)[0]
	for address, shown := range map[string]string{
		"#/agents":                        agents[0].address,
		"#/slaves/" + agent:               "Host 127.0.0.1",
		"#/frameworks":                    "Registered frameworks",
		"#/frameworks/" + s.id.GetValue(): "Framework <b>framework",
		"#/agents/" + agent + "/frameworks/" + s.id.GetValue(): "Framework <b>framework",
		"#/agents/" + agent + "/browse?path=/slave/log":        "This agent doesn’t write a log file.",
		"#/hosts":                "Registered agents 1",
		"#/problems":             "No problems.",
		"#/":                     "<b>framework\tactive\t1 task",
		"#/tasks":                "Finished tasks",
		"#/offers":               "Outstanding offers",
		"#/alerts":               "No receivers",
		"#/images":               "No images",
		"#/roles":                "Active roles",
		"#/maintenance":          "No scheduled or current maintenance",
		"#/flags":                "--allocation_interval",
		"#/log":                  "This master doesn’t write a log file.",
		"#/frameworks/forgotten": "Framework not found",
		"#/agents/forgotten":     "not registered",
		"#/nowhere":              "Page not found",
	} {
		b.visit(address)
		b.awaitText(shown)
	}
	if n := b.eval("document.querySelectorAll('main img, main b, main i').length"); n != "0" {
		t.Errorf("%s names were interpreted as HTML", n)
	}

	b.visit("#/tasks")
	b.click(id)
	b.press("Kill…")
	b.awaitText("Kill " + id + "?")
	b.press("Kill")
	s.expect(id, mesos.TaskState_TASK_KILLED)
	b.awaitText("Task "+id, "killed")

	b.visit("#/frameworks/" + s.id.GetValue())
	b.press("Tear down…")
	b.press("Tear down")
	b.awaitText("completed")

	// A user runs a command, reads its output and kills it, all in the browser.
	b.press("Run a command")
	b.fill("command", "echo from a browser; sleep 600")
	b.press("Run")
	b.awaitText("Task echo from a browser", "running")
	b.click("stdout")
	b.awaitText("from a browser\n")
	b.eval("history.back()")
	b.press("Kill…")
	b.press("Kill")
	b.awaitText("killed")
	b.visit("#/frameworks")
	b.awaitText("Completed frameworks 2") // The framework ended with its task.

	troupe(t, []string{"MESOS_MASTER=" + master.address}, "execute", "--name=broken", "--command=exit 3")
	b.visit("#/tasks")
	b.awaitText("Failed in the last hour 1", "broken", "Command exited with status 3")
	b.visit("#/search?for=broken")
	b.awaitText("Task broken\nIt failed: Command exited with status 3. Show its output")

	b.visit("#/agents/" + agent)
	b.press("Deactivate…")
	b.press("Deactivate")
	b.awaitText("deactivated")
	b.press("Reactivate…")
	b.press("Reactivate")
	b.awaitText("active", "Drain…")

	b.visit("#/agents/" + agent)
	b.press("Reserve…")
	b.fill("role", "shop")
	b.fill("cpus", "0.5")
	b.press("Reserve")
	b.awaitText("Reservations 1", "shop")
	b.press("Unreserve…")
	b.press("Unreserve")
	b.awaitGone("Reservations 1")
	b.visit("#/roles")
	b.press("Set quota…")
	b.fill("role", "shop")
	b.fill("limit.cpus", "2")
	b.press("Set")
	b.awaitText("shop", "CPUs 2")
	b.press("Set quota…") // The empty fields keep their values.
	b.fill("role", "shop")
	b.fill("limit.disk", "2048")
	b.press("Set")
	b.awaitText("CPUs 2", "Disk 2 GB")

	b.visit("#/maintenance")
	b.press("Schedule maintenance…")
	b.fill("hosts", "nowhere")
	b.press("Schedule")
	b.awaitText("No agent is registered on “nowhere”.")
	b.fill("hosts", "127.0.0.1")
	b.press("Schedule")
	b.awaitText("scheduled", "1 h")
	b.press("Cancel…")
	b.press("Cancel maintenance")
	b.awaitText("No scheduled or current maintenance")

	// The page shows errors, and continues automatically after restarts of agent and master.
	b.visit("#/agents/" + agent + "/browse?path=/slave/log")
	agents[0].kill(syscall.SIGKILL)
	b.awaitText("The agent at " + agents[0].address + " doesn't respond")
	agents[0].restart()
	b.awaitText("This agent doesn’t write a log file.")
	master.kill(syscall.SIGKILL)
	b.awaitText("The master is not responding.", "Reconnecting")
	master.restart()
	b.awaitText("Live")
}

// The log is shown as readable text and can be searched.
func TestLogPage(t *testing.T) {
	t.Parallel()
	b := openBrowser(t)
	log := filepath.Join(processtest.TempDir(t), "log")
	write(t, log, `{"level":"info","actor":"master","time":"2030-01-01T00:00:00Z","message":"leading"}
{"level":"error","actor":"registrar","path":"<i>x","time":"2030-01-01T00:00:01Z","message":"the disk is full"}
goroutine 1 [running]:
`)
	master := start(t, "master", "--work_dir="+processtest.TempDir(t), "--external_log_file="+log, "--cluster=attic")
	b.must("Page.navigate", map[string]any{"url": "http://" + master.address + "/#/log"}, nil)
	b.awaitText("attic", "2030-01-01T00:00:00Z info  master: leading\n",
		"2030-01-01T00:00:01Z error registrar: the disk is full path=<i>x\n", "goroutine 1 [running]:\n")
	b.awaitTitle("Log – attic at 127.0.0.1")
	b.fits("log", os.Getenv("PICTURES"))
	b.choose("Log level", "2")
	b.awaitGone("leading")
	b.awaitText("the disk is full")
	b.setValue("main input", "memory", "input")
	b.awaitGone("the disk is full")
}

// The titles of pages contain the cluster's name, to distinguish several clusters.
func TestTitlesContainClusterName(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master := start(t, "master", "--work_dir="+processtest.TempDir(t), "--cluster=<b>attic")
	for title, d := range map[string]*daemon{
		"Agent – Agent of <b>attic at 127.0.0.1":   start(t, "agent", "--master="+master.address, "--work_dir="+processtest.TempDir(t)),
		"Apps – Marathon of <b>attic at 127.0.0.1": start(t, "marathon", "--master="+master.address, "--work_dir="+processtest.TempDir(t)),
		"Jobs – Chronos of <b>attic at 127.0.0.1":  start(t, "chronos", "--master="+master.address, "--work_dir="+processtest.TempDir(t)),
	} {
		b.must("Page.navigate", map[string]any{"url": "http://" + d.address + "/"}, nil)
		b.awaitTitle(title)
	}
}

// TestWebUIBehindProxy opens the pages of a master and a Marathon below paths of a reverse proxy.
func TestWebUIBehindProxy(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master, _ := cluster(t, 1)
	marathon := start(t, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(processtest.TempDir(t), "marathon"))
	marathon.request("POST", "/v2/apps", `{"id":"/web","cmd":"exec sleep 1000","cpus":0.1,"mem":32}`, http.StatusCreated, nil)
	mux := http.NewServeMux()
	for path, address := range map[string]string{"/tools/mesos/": master.address, "/tools/marathon/": marathon.address} {
		proxy := reverseproxy.To(&url.URL{Scheme: "http", Host: address})
		proxy.FlushInterval = -1
		mux.Handle(path, http.StripPrefix(path[:len(path)-1], proxy))
	}
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	t.Cleanup(server.CloseClientConnections) // The pages keep streams open.

	b.must("Page.navigate", map[string]any{"url": server.URL + "/tools/marathon/ui/"}, nil)
	b.awaitText("All apps", "/web", "Live")
	b.must("Page.navigate", map[string]any{"url": server.URL + "/tools/mesos/#/tasks"}, nil)
	b.awaitText("web", "Live")
}

// Browsers open six connections to a server, also for the pages that they keep for the back button. If these pages kept
// their streams, the seventh page would not be loaded. They subscribe again when the user returns.
func TestWebUIReleasesConnections(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	master := start(t, "master", "--work_dir="+processtest.TempDir(t))
	proxy := reverseproxy.To(&url.URL{Scheme: "http", Host: master.address})
	streams := make(chan struct{}, 5)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Troupe-Next-Event") != "" {
			select {
			case streams <- struct{}{}:
				defer func() { <-streams }()
			default:
				t.Error("the pages that the user has left keep their streams")
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	t.Cleanup(server.CloseClientConnections)

	for range 7 {
		b.must("Page.navigate", map[string]any{"url": "about:blank"}, nil)
		b.must("Page.navigate", map[string]any{"url": server.URL + "/#/frameworks"}, nil)
		b.awaitText("Registered frameworks 0", "Live")
	}
	b.eval("history.go(-2)")
	start(t, "marathon", "--master="+master.address, "--work_dir="+processtest.TempDir(t))
	b.awaitText("Registered frameworks 1", "marathon", "Live")
}
