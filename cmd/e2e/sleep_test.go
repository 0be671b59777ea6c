package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// visitAt returns the status and the body of the response of a balancer, for a domain without a certificate.
func (e *entrance) visitAt(host, domain string) string {
	request, _ := http.NewRequestWithContext(e.t.Context(), http.MethodPost, "http://"+host+":"+e.httpPort, strings.NewReader("never repeated"))
	request.Host = domain
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

// applySleepers deploys web apps that sleep after a second, and waits until they do.
func (e *entrance) applySleepers(count int) {
	e.t.Helper()
	program, err := os.Executable()
	if err != nil {
		e.t.Fatal(err)
	}
	file := "id: /\napps:\n"
	for n := range count {
		file += fmt.Sprintf("- {id: web%d, cmd: exec %s, env: {%s: web%[1]d}, cpus: 0.01, mem: 16, healthChecks: [{protocol: MESOS_HTTP}],\n"+
			"   labels: {TROUPE_DOMAIN: web%[1]d.localhost}, autoscale: {min: 0, idleSeconds: 1}}\n", n, program, asWebApp)
	}
	write(e.t, e.path("apps.yaml"), file)
	e.must("apply", e.path("apps.yaml"))
	e.awaitSleep(count)
}

func (e *entrance) awaitSleep(count int) {
	e.t.Helper()
	e.await(fmt.Sprintf(`(?s)(/web\d+ [^\n]*sleeping.*){%d}`, count), "app", "list")
	eventually(e.t, "no task runs", func() error {
		if got := e.must("tasks").stdout; strings.Contains(got, "web") {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
}

// Requests at two balancers wake an app, also after a failover of Marathon. A stopped app shows its message.
func TestSleepAndMaintenance(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	e := startEntrance(t, 1, 1)
	e.startBalancer(entryHosts[0], "--proxy=builtin")
	e.startBalancer(entryHosts[1], "--proxy=builtin")
	e.applySleepers(1)
	if got := e.must("why", "web0").stdout; !strings.Contains(got, "it is sleeping") || strings.Contains(got, "from this computer") {
		t.Errorf("why must not visit a sleeping app: %s", got)
	}
	if got := e.troupe("exec", "web0", "--", "true").stderr; !strings.Contains(got, "web0 is sleeping") {
		t.Errorf("exec must name the state: %s", got)
	}
	e.await("nothing to change", "plan", e.path("apps.yaml"))

	e.marathons[0].kill(syscall.SIGKILL)
	var visitors sync.WaitGroup
	for n := range 20 {
		visitors.Go(func() {
			if got := e.visitAt(entryHosts[n%2], "web0.localhost"); !strings.HasPrefix(got, "200 web0") {
				t.Errorf("a first request got %s", got)
			}
		})
	}
	e.marathons[0].restart()
	visitors.Wait()

	e.must(append([]string{"app", "run", "shop", "--domain=shop.localhost"}, webApp(t, "shop")...)...)
	e.must("app", "stop", "shop", "--message=Back at 8")
	e.must("app", "stop", "shop", "--message=Back at 9")
	for _, host := range entryHosts[:2] {
		eventually(t, "the balancer shows the message", func() error {
			if got := e.visitAt(host, "shop.localhost"); got != "503 Back at 9\n" {
				return fmt.Errorf("got %s", got)
			}
			return nil
		})
	}
	e.awaitSleep(1)

	// A stopped app isn't woken by a request or by an update.
	e.must("app", "stop", "web0")
	e.must("app", "update", "web0", "--mem=24")
	e.await(`/web0 +0/0 [^\n]*suspended`, "app", "list")
	eventually(t, "the balancer doesn't hold requests", func() error {
		if got := e.visitAt(entryHosts[0], "web0.localhost"); got != "503 the app has no ready instance\n" {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
	e.must("app", "start", "web0")
	e.awaitSleep(1)
	if got := e.visitAt(entryHosts[0], "web0.localhost"); !strings.HasPrefix(got, "200 web0") {
		t.Errorf("after the start, a request got %s", got)
	}
}

// Fifty sleeping apps on one host use no task, and each of them responds.
func TestFiftySleepingApps(t *testing.T) {
	hosttest.Slow(t, "apps")
	t.Parallel()
	const count = 50
	e := startEntrance(t, 1, 1)
	e.startBalancer(entryHosts[0], "--proxy=builtin")
	e.applySleepers(count)
	for n := range count {
		if got := e.visitAt(entryHosts[0], fmt.Sprintf("web%d.localhost", n)); !strings.HasPrefix(got, fmt.Sprintf("200 web%d for", n)) {
			t.Errorf("app %d: got %s", n, got)
		}
	}
	e.awaitSleep(count)
}

// The web app of the guide's preview sleeps. Another container keeps it awake through its service name; health checks and crawlers don't.
func TestPreviewSleeps(t *testing.T) {
	hosttest.Slow(t, "apps")
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	image := imagetest.Serve(t, nil).Push("web", imagetest.Image(t, v1.Config{
		Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", "trap exit TERM; busybox httpd -p 80 -h /www; sleep 1000 & wait"},
	}, imagetest.Busybox(t), imagetest.Layer(t, imagetest.Folder("www"), imagetest.File("www/index.html", "hello"))))
	d := startLocal(t, "--marathon", "--work_dir="+processtest.TempDir(t)) // The default ports are free in this network.
	defer d.kill(syscall.SIGINT)
	d.awaitAgents(1)
	c, dir := networkCommands{t, d.address}, t.TempDir()
	c.await("APP", "app list")
	base, preview, users := filepath.Join(dir, "compose.yaml"), filepath.Join(dir, "preview.yaml"), filepath.Join(dir, "users")
	write(t, base, fmt.Sprintf(`{services: {
		web: {image: %q, expose: [80], deploy: {replicas: 2}, x-troupe: {domain: shop.localhost, healthChecks: [{protocol: HTTP, intervalSeconds: 1}]}},
		client: {image: %[1]q, command: [sh, -c, "trap exit TERM; while :; do busybox wget -qO- http://web && echo; sleep 1; done"]}}}`, image))
	write(t, users, "ann:$apr1$salt$VEpBc9VHGUKwI9.yg13Iu0")
	c.await("", "secret set preview/users --file="+users)
	apply := func(idleSeconds string) {
		t.Helper()
		write(t, preview, strings.Replace(inDocs(t, "guide/ci.md", "# preview.yaml"), "900", idleSeconds, 1))
		c.expect(0, "", "apply --group=preview/pr-42 "+base+" "+preview)
	}
	apply("900")
	c.await("hello", "app logs preview/pr-42/client")
	apply("1")
	c.await("other containers connect to it", "app show preview/pr-42/web")
	c.expect(0, "", "app stop preview/pr-42/client")
	c.await("sleeping", "app show preview/pr-42/web")

	request, _ := http.NewRequest(http.MethodGet, "http://127.0.0.1:8000", nil)
	request.Host = "shop.localhost"
	if got, err := bodyOrError(http.DefaultClient.Do(request)); !strings.Contains(fmt.Sprint(got, err), "401") {
		t.Errorf("a crawler got %q, %v", got, err)
	}
	c.expect(0, "sleeping", "app show preview/pr-42/web")
	request.SetBasicAuth("ann", "secret")
	if got, err := bodyOrError(http.DefaultClient.Do(request)); got != "hello" {
		t.Errorf("a visitor got %q, %v", got, err)
	}
}
