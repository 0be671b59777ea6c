package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// On a local cluster, one command runs two instances of an image that listens on port 80, without a Docker engine and
// CNI plugins. Afterwards no interface and no rule remains. Errors with an image are reported at once.
func TestAppFromImage(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	registry := imagetest.Serve(t, nil)
	image := registry.Push("web", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Cmd: []string{"busybox", "httpd", "-f", "-p", "80", "-h", "/www"}},
		imagetest.Busybox(t), imagetest.Layer(t, imagetest.Folder("www"), imagetest.File("www/index.html", "hello"))))
	first, err := strconv.Atoi(freePorts(t, 3))
	if err != nil {
		t.Fatal(err)
	}
	d := asDaemon(t, "local", []string{"local", "--work_dir=" + processtest.TempDir(t), fmt.Sprintf("--port=%d", first), "--marathon", fmt.Sprintf("--marathon_port=%d", first+2)})
	d.address, d.env = fmt.Sprintf("127.0.0.1:%d", first), []string{"MESOS_DOCKER_REGISTRY=" + registry.URL}
	d.restart()
	marathon := &daemon{t: t, address: fmt.Sprintf("127.0.0.1:%d", first+2), scheme: "http", client: d.client}
	eventually(t, "Marathon answers", func() error { return marathon.get("/v2/info", &struct{}{}) })
	app := func(args ...string) result {
		return troupe(t, []string{"MARATHON_URL=" + marathon.address, "MESOS_MASTER=" + d.address}, append([]string{"app"}, args...)...)
	}
	if got := app("run", "web", "--image="+image, "--port=80", "--instances=2", "--cpus=0.1"); got.status != 0 {
		t.Fatal(got)
	}
	var web struct {
		App struct{ Tasks []struct{ Ports []int } }
	}
	if err := marathon.get("/v2/apps/web", &web); err != nil || len(web.App.Tasks) != 2 {
		t.Fatalf("%v, %v", web, err)
	}
	shown := app("show", "web").stdout
	for _, task := range web.App.Tasks {
		address := fmt.Sprintf("127.0.0.1:%d", task.Ports[0])
		eventually(t, "the instance answers", func() error {
			answer, err := http.Get("http://" + address)
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			if text, err := io.ReadAll(answer.Body); err != nil || string(text) != "hello" {
				return fmt.Errorf("%q, %w", text, err)
			}
			return nil
		})
		if port := strconv.Itoa(task.Ports[0]); !strings.Contains(shown, port) {
			t.Errorf("app show doesn't contain the port %s: %s", port, shown)
		}
	}
	reachImage(t, d)
	composed := filepath.Join(t.TempDir(), "compose.yaml")
	write(t, composed, "services: {page: {image: '"+image+"', command: busybox httpd -f -p 8000 -h /www, ports: ['31999:8000']}}")
	if got := troupe(t, []string{"MESOS_MASTER=" + d.address}, "apply", "--compose="+composed, "--group=/"); got.status != 0 || !strings.Contains(got.stdout, "app /page: running") {
		t.Errorf("apply a Compose file: %v", got)
	}
	eventually(t, "the service of a Compose file answers", func() error {
		text, err := pageAt("127.0.0.1:31999")
		if err == nil && text != "hello" {
			err = fmt.Errorf("it returns %q", text)
		}
		return err
	})
	// Without --port, the app has its own network, too. The command waits for the check of the image.
	checked := registry.Push("checked", imagetest.Image(t, v1.Config{
		Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", "trap exit TERM; sleep 1; ls -d /sys/class/net/eth0 >/tmp/ready; sleep 1000 & wait"},
		Healthcheck: &v1.HealthConfig{Test: []string{"CMD-SHELL", "test -s /tmp/ready"}},
	}, imagetest.Busybox(t)))
	if got := app("run", "checked", "--image="+checked, "--cpus=0.1"); got.status != 0 || !regexp.MustCompile(`/checked +1/1 +1 `).MatchString(app("list").stdout) {
		t.Errorf("an image with a check: %v\n%s", got, app("list").stdout)
	}
	missing := strings.Replace(image, "/web:", "/missing:", 1)
	if got := app("run", "bad", "--image="+missing, "--cpus=0.1"); got.status != 6 || !strings.Contains(got.stderr, "failed to pull image '"+missing) || !strings.Contains(got.stderr, "troupe app delete --force /bad") {
		t.Errorf("a missing image: %v", got)
	}
	// Marathon keeps starting the app, and a task that is still pulling its image has not failed yet.
	eventually(t, "the output of an instance that never started is explained", func() error {
		got := app("logs", "bad")
		return errorUnless(got.status == 3 && strings.Contains(got.stderr, "has no output: Failed to launch container: "), got)
	})
	eventually(t, "the output of a task that never started is explained", func() error {
		got := troupe(t, []string{"MESOS_MASTER=" + d.address}, "logs", "bad")
		return errorUnless(got.status == 3 && strings.Contains(got.stderr, "has no output; `troupe why bad."), got)
	})
	eventually(t, "a missing image gets advice", func() error {
		got := troupe(t, []string{"MESOS_MASTER=" + d.address}, "why", "/bad")
		return errorUnless(strings.Contains(got.stdout, "Check the name of the image"), got)
	})
	for _, id := range []string{"web", "bad", "page", "checked"} {
		if got := app("delete", id, "--force"); got.status != 0 {
			t.Error(got)
		}
	}
	eventually(t, "nothing remains on the host", func() error {
		left, err := exec.Command("sh", "-c", "(ip -o link; nft list tables) | grep troupe || true").Output()
		if err == nil && len(left) > 0 {
			err = fmt.Errorf("%s", left)
		}
		return err
	})
}

// If no agent runs images, the command fails at once and names the flag.
func TestAppFromImageWithoutIsolation(t *testing.T) {
	t.Parallel()
	master, _ := cluster(t, 1)
	marathon := startMarathon(t, master)
	got := troupe(t, []string{"MARATHON_URL=" + marathon.address}, "app", "run", "web", "--image=web")
	if got.status != 6 || !strings.Contains(got.stderr, "this agent can't run container images: start it as root with --isolation=auto") {
		t.Error(got)
	}
}
