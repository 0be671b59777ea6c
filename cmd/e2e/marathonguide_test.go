package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/docker/dockertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// nginxApp is a typical app in guides for Marathon, with one port.
const nginxApp = `{
	"id": "/nginx-app", "instances": 2, "cpus": 0.5, "mem": 512,
	"container": {"type": "DOCKER", "docker": {"image": "nginx:latest", "network": "BRIDGE", "portMappings": [
		{"containerPort": 80, "hostPort": 0, "protocol": "tcp"}, {"containerPort": 8080, "hostPort": 0, "protocol": "tcp"}]}},
	"healthChecks": [{"protocol": "HTTP", "path": "/", "portIndex": 0, "timeoutSeconds": 10, "gracePeriodSeconds": 10,
		"intervalSeconds": 2, "maxConsecutiveFailures": 10}]}`

// The typical first apps in guides: a web server in Docker and a shell loop. They are scaled, and survive the loss of
// an agent, of the leading master and of the leading Marathon.
func TestAppsOfGuides(t *testing.T) {
	hosttest.Slow(t, "mesos")
	t.Parallel()
	engine := dockertest.Start(t)
	const serve = `for port in 80 8080; do mkdir $port; echo "nginx at $port" > $port/index.html; httpd -p $port -h $port; done; exec sleep 1000`
	engine.Load("nginx:latest", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Cmd: []string{"sh", "-c", serve}}, imagetest.Busybox(t)))

	// A running agent answers within 5 s even on a busy machine.
	e := elect(t, zktest.Start(t, 1), 3, 0, "--agent_ping_timeout=5secs", "--max_agent_ping_timeouts=2")
	for i := range 2 {
		var ports []string
		for range 10 {
			port := freePort(t)
			engine.Publish("127.0.0.1:" + port)
			ports = append(ports, port+"-"+port)
		}
		e.agents = append(e.agents, start(t, "agent", "--master="+e.zk, "--containerizers=docker,mesos", "--docker_socket="+engine.Socket,
			"--work_dir="+filepath.Join(processtest.TempDir(t), fmt.Sprintf("agent-%d", i)), "--registration_backoff_factor=10ms",
			"--resources=cpus:4;mem:4096;disk:1024;ports:["+strings.Join(ports, ",")+"]"))
	}
	e.awaitAgents(2)
	marathons := startMarathons(t, 2, &daemon{address: e.zk})

	any := marathons.standby(t)
	any.request("POST", "/v2/apps", nginxApp, http.StatusCreated, nil)
	any.request("POST", "/v2/apps", `{"id": "/loop", "cmd": "hostname; while :; do date; sleep 1; done", "cpus": 0.1, "mem": 32}`, http.StatusCreated, nil)
	settled(t, any, "/nginx-app", 2)
	settled(t, any, "/loop", 1)
	any.request("PUT", "/v2/apps/nginx-app", `{"instances": 3}`, http.StatusOK, nil)
	any.request("PUT", "/v2/apps/loop", `{"instances": 2}`, http.StatusOK, nil)
	before, loops := settled(t, any, "/nginx-app", 3), settled(t, any, "/loop", 2)
	for i, want := range []string{"nginx at 80\n", "nginx at 8080\n"} {
		response, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/", before.Tasks[0].Ports[i]))
		if err != nil {
			t.Fatal(err)
		}
		page, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if string(page) != want {
			t.Errorf("port %d serves %q, want %q", i, page, want)
		}
	}

	printed := 0
	goesOn := func() error { // The loop prints the hostname, followed by dates.
		got := troupe(t, nil, "app", "logs", "--marathon="+any.address, "--master="+e.zk, "loop", loops.taskIDs()[0])
		host, dates, _ := strings.Cut(got.stdout, "\n")
		if name, err := os.Hostname(); got.status != 0 || err != nil || host != name || strings.Count(dates, "\n") <= printed {
			return fmt.Errorf("on %s, %v, it had printed %d dates: %v", name, err, printed, got)
		}
		printed = strings.Count(dates, "\n")
		return nil
	}
	eventually(t, "the loop is running", goesOn)

	e.leader().kill(syscall.SIGKILL)
	marathons.leader(t).kill(syscall.SIGKILL)
	any = marathons.leader(t)
	e.awaitAgents(2)
	if after := settled(t, any, "/nginx-app", 3); !slices.Equal(after.taskIDs(), before.taskIDs()) {
		t.Errorf("the tasks are %v under the next leaders, and were %v", after.taskIDs(), before.taskIDs())
	}
	if after := settled(t, any, "/loop", 2); !slices.Equal(after.taskIDs(), loops.taskIDs()) {
		t.Errorf("the loops are %v under the next leaders, and were %v", after.taskIDs(), loops.taskIDs())
	}
	eventually(t, "the loop continues", goesOn)

	ids := make([]string, len(e.agents))
	for i, agent := range e.agents {
		var state struct{ ID string }
		if err := agent.get("/state", &state); err != nil {
			t.Fatal(err)
		}
		ids[i] = state.ID
	}
	busy := slices.Index(ids, before.Tasks[0].SlaveID)
	e.agents[busy].kill(syscall.SIGKILL) // permanently
	eventually(t, "all tasks are running on the other agent", func() error {
		var found struct{ Apps []marathonApp }
		if err := any.get("/v2/apps?embed=apps.tasks", &found); err != nil {
			return err
		}
		for _, app := range found.Apps {
			if app.TasksRunning != app.Instances || len(app.Tasks) != app.Instances {
				return fmt.Errorf("%d of %d instances of %s run", app.TasksRunning, app.Instances, app.ID)
			}
			for _, task := range app.Tasks {
				if task.SlaveID != ids[1-busy] {
					return fmt.Errorf("%s still includes the removed agent", app.ID)
				}
			}
		}
		return nil
	})
	any.request("PUT", "/v2/apps/nginx-app", `{"instances": 1}`, http.StatusOK, nil)
	settled(t, any, "/nginx-app", 1)
}
