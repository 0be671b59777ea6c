package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// stack is a folder in testdata/compose, with the answers that its published port gives to requests.
type stack struct {
	name    string
	port    int
	answers [][2]string // the path, and the words of the response
}

// allStacks are shaped like well-known ones.
var allStacks = []stack{
	{"proxy", 80, [][2]string{{"/", "the front page"}, {"/cgi-bin/api", "hello from api"}}},
	{"shared", 8004, [][2]string{{"/pages/", "seeded added"}, {"/mode", "read-only"}}},
	{"monitoring", 8005, [][2]string{{"/", "groups 0 4242 processes files gateway"}, {"/anonymous", "401 Unauthorized"}}},
	{"blog", 8001, [][2]string{{"/first", "Eve's blog: first"}, {"/second", "Eve's blog: first second"}}},
	{"jobs", 8002, [][2]string{{"/resize", "RESIZE by 1000:1000"}}},
	{"tunnel", 8006, [][2]string{{"/cgi-bin/report", "gateway search tunnel.test lo0 172.29.7.9"}}},
	{"keys", 8007, [][2]string{{"/cgi-bin/process", "console.example.test example.test 300"}, {"/cgi-bin/release", "released"}, {"/cgi-bin/runs", "3"}}},
}

// stackFiles is an absolute path, because tests that build packages change the directory.
var stackFiles, _ = filepath.Abs("testdata/compose")

func busyboxImage(t *testing.T) v1.Image {
	var applets []*imagetest.Entry
	for _, name := range []string{"hostname", "httpd", "ping", "wget"} {
		applets = append(applets, imagetest.Link("bin/"+name, "busybox"))
	}
	return imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t), imagetest.Layer(t, applets...))
}

func stackImages(t *testing.T) map[string]v1.Image {
	all := applicationImages(t)
	return map[string]v1.Image{"busybox": busyboxImage(t), "postgres": all["postgres"], "redis": all["redis"], "python": all["shop:1"]}
}

type dialer = func(ctx context.Context, protocol, address string) (net.Conn, error)

// fetch returns the words of a page.
func fetch(dial dialer, url string) (string, error) {
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return strings.Join(strings.Fields(string(body)), " "), err
}

func awaitPage(t *testing.T, dial dialer, url, want string) {
	t.Helper()
	hosttest.Eventually(t, url, func() error {
		if got, err := fetch(dial, url); err != nil || got != want {
			return fmt.Errorf("got %q, %v; want %q", got, err, want)
		}
		return nil
	})
}

// The expected answers are those under Docker Compose.
func TestStacksUnderDockerCompose(t *testing.T) {
	hosttest.Slow(t, "compose")
	if _, err := exec.LookPath("docker-compose"); err != nil {
		hosttest.Need(t, "docker-compose (.ci/setup)")
	}
	t.Parallel()
	engine := dockertest.Start(t)
	for name, image := range stackImages(t) {
		engine.Load(name+":latest", image)
	}
	for _, s := range allStacks {
		folder := filepath.Join(t.TempDir(), s.name) // Services write to it.
		if err := os.CopyFS(folder, os.DirFS(filepath.Join(stackFiles, s.name))); err != nil {
			t.Fatal(err)
		}
		compose := "COMPOSE_HTTP_TIMEOUT=600 DOCKER_HOST=unix://" + engine.Socket + " docker-compose "
		shell(t, folder, compose+"up --detach")
		for _, answer := range s.answers {
			awaitPage(t, engine.Dial, fmt.Sprint("http://127.0.0.1:", s.port, answer[0]), answer[1])
		}
		shell(t, folder, compose+"kill")
	}
}

// The stacks run unchanged on two hosts. Before the second one joins, the first one is a fresh installation whose ports
// are in demand.
func TestStacksUnderTroupe(t *testing.T) {
	hosttest.Slow(t, "compose")
	s := newSite(t)
	s.serveImages(stackImages(t))
	first, second := s.addHost(), s.addHost()
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
	first.await(installation, "troupe app list", "^")
	first.await(installation, "troupe agents", " active ")
	for _, mode := range []string{"", "bridge"} {
		publishPorts(s, first, mode)
	}
	waiting := refusePorts(first)

	second.MustRun(asUser(first.MustRun("troupe invite")))
	for app, port := range waiting {
		awaitPage(t, s.Dial, fmt.Sprint("http://", second.address, ":", port), app)
		first.MustRun("troupe app delete " + app)
	}
	first.MustRun("systemctl disable troupe-lb")

	for _, one := range allStacks {
		first.putFolder(filepath.Join(stackFiles, one.name), "/home/eve/"+one.name)
		output := first.MustRun(asUser("cd " + one.name + " && " + shown(t, "compose", "troupe apply compose.yaml") + " --timeout=3mins || ! troupe app list"))
		t.Log(output, first.MustRun("troupe tasks"))
		address := regexp.MustCompile(fmt.Sprintf(`(?m)^app /%s/\w+: (http://\S*:%d)\b`, one.name, one.port)).FindStringSubmatch(output)
		if address == nil {
			t.Fatalf("%s: apply doesn't print the address of port %d", one.name, one.port)
		}
		for _, answer := range one.answers {
			awaitPage(t, s.Dial, address[1]+answer[0], answer[1])
		}
		if plan := first.MustRun(asUser("cd " + one.name + " && troupe plan compose.yaml")); !strings.Contains(plan, "nothing to change") {
			t.Errorf("%s: the plan after apply is %s", one.name, plan)
		}
		output = first.MustRun(asUser("troupe app delete --group " + one.name))
		if volume := map[string]string{"blog": "/blog/data", "shared": "/shared/pages"}[one.name]; !strings.Contains(output, volume) {
			t.Errorf("the deletion doesn't list the volume %s: %s", volume, output)
		}
		first.Await("! troupe app list | grep ^/" + one.name)
	}
	applyAsDeployer(s, first)
}

// applyAsDeployer applies a stack with a token. It gets port 80 only after an admin has given that to the group.
func applyAsDeployer(s *site, h *host) {
	h.MustRun(asUser(`cd proxy && (umask 077; troupe token create team --deployer=/team > credential) && echo key > key.txt && cat > more.yaml <<END
services:
  backend: {volumes: ["data:/data"], secrets: [key], configs: [motd], healthcheck: {test: [CMD, cat, /run/secrets/key, /motd], interval: 1s}, init: true}
volumes: {data: {}}
secrets: {key: {file: key.txt}}
configs: {motd: {content: hello}}
END`))
	const files = " compose.yaml more.yaml --group=team --credential=credential 2>&1"
	h.MustRun(asUser("cd proxy && ! troupe apply" + files + " > refusal 2>&1 && grep 'port 80/tcp doesn.t belong to /team' refusal"))
	h.MustRun(asUser("cd proxy && troupe apply --timeout=3mins compose.yaml --group=team"))
	output := h.MustRun(asUser("cd proxy && troupe apply --timeout=3mins" + files))
	address := regexp.MustCompile(`(?m)^app /team/proxy: (http://.*)$`).FindStringSubmatch(output)
	if address == nil {
		s.t.Fatalf("apply as a deployer: %s", output)
	}
	awaitPage(s.t, s.Dial, address[1]+"/cgi-bin/api", "hello from api")
	if plan := h.MustRun(asUser("cd proxy && troupe plan" + files)); !strings.Contains(plan, "nothing to change") {
		s.t.Errorf("the deployer's plan after apply is %s", plan)
	}
}

// Without root, a local cluster can't run images. With root, it publishes any port.
func TestStackInLocalCluster(t *testing.T) {
	s := newSite(t)
	s.serveImages(map[string]v1.Image{"busybox": busyboxImage(t)})
	h := s.addHost()
	h.putFolder(filepath.Join(stackFiles, "proxy"), "/home/eve/proxy")
	const apply = "cd proxy && troupe apply compose.yaml --timeout=2mins"
	h.MustRun("systemd-run --unit=without-root --uid=eve troupe local --all")
	h.Await(asUser("troupe agents | grep ' active ' && troupe app list"))
	h.MustRun(asUser("! (" + apply + ") 2> error && grep 'no agent can run container images.*sudo troupe local' error && ! troupe app list | grep proxy"))

	h.MustRun("systemctl stop without-root; systemd-run --uid=root --property=Delegate=yes --setenv=MESOS_DOCKER_REGISTRY=http://10.0.0.254:5000 troupe local --all")
	h.Await(asUser("troupe agents | grep ' active ' && troupe app list"))
	h.MustRun(asUser(apply))
	awaitPage(t, s.Dial, "http://"+h.address+"/cgi-bin/api", "hello from api")
}

// putFolder copies a folder to the host.
func (h *host) putFolder(from, to string) {
	archive := filepath.Join(h.t.TempDir(), "folder.tar")
	shell(h.t, from, "tar --create --file="+archive+" .")
	h.Put(archive, "/root/folder.tar")
	h.MustRun("mkdir " + to + " && tar --extract --file=/root/folder.tar --directory=" + to + " && chown -R eve " + to)
}

// webService returns a service for a Compose file that responds with its name.
func webService(name, more string) string {
	return fmt.Sprintf(`%s: {image: busybox, command: [sh, -c, "echo %[1]s > /tmp/index.html; exec httpd -f -h /tmp"], init: true, %s}`, name, more)
}

// applyServices returns a script that applies a Compose file with these services.
func applyServices(flags string, services ...string) string {
	return "cat > compose.yaml <<'END'\nservices: {" + strings.Join(services, ", ") + "}\nEND\ntroupe apply compose.yaml " + flags
}

// publishPorts checks on which addresses ports are published, in a network mode of Compose.
func publishPorts(s *site, h *host, mode string) {
	more := `ports: ["80:80", "8080:80", "127.0.0.1:9000:80", "` + h.address + `:9001:80"]`
	if mode != "" {
		more += ", network_mode: " + mode
	}
	if output := h.MustRun(applyServices("--group=ports --timeout=2mins", webService("web", more))); !strings.Contains(output, "http://"+h.address+":8080\n") {
		s.t.Errorf("apply doesn't print the address on which port 8080 is published: %s", output)
	}
	check := func() {
		for port, isOpen := range map[int]bool{80: true, 8080: true, 9001: true, 9000: false} {
			if url := fmt.Sprint("http://", h.address, ":", port); isOpen {
				awaitPage(s.t, s.Dial, url, "web")
			} else if page, err := fetch(s.Dial, url); err == nil {
				s.t.Errorf("another host gets %q from %s", page, url)
			}
		}
		h.Await("curl -sf 127.0.0.1:80 | grep -x web && curl -sf 127.0.0.1:9000 | grep -x web && curl -sf " + h.address + ":9001 | grep -x web")
		h.MustRun("curl -sf localhost:8080/ping | grep pong && ! curl -sf 127.0.0.1:9001 && ! curl -sf " + h.address + ":9000")
	}
	check()
	h.MustRun("systemctl restart troupe-agent")
	h.Await("troupe app restart ports/web") // The next instance gets the same ports.
	check()
	h.MustRun("troupe app delete --group ports")
}

// refusePorts creates apps whose ports the host needs, and returns the ports by the apps.
func refusePorts(h *host) map[string]int {
	h.MustRun("systemctl enable troupe-lb; systemd-run systemd-socket-activate --listen=7000 true")
	h.Await("grep -i ':1b58 ' /proc/net/tcp /proc/net/tcp6")
	ports := map[string]int{"secure": 443, "taken": 7000}
	for app, reason := range map[string]string{"secure": "belongs to the service troupe-lb", "taken": "a program of the host listens on it"} {
		apply := applyServices("--group=/ --detach", webService(app, fmt.Sprintf(`ports: ["%d:80"]`, ports[app])))
		if app == "secure" { // Only with --compose does the app wait for another host.
			apply += ` 2> error && exit 1
				grep 'systemctl disable --now troupe-lb' error && ! troupe app show secure && troupe apply --compose=compose.yaml --group=/ --detach`
		}
		h.MustRun(apply)
		h.Await("troupe why /" + app + " > why; cat why; grep -q '" + reason + "' why && grep -q -e --domain why")
	}
	return ports
}
