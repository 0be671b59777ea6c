package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// In a local cluster with two agents, apps, a pod and a job reach an app by its name, without a failed request during its
// update. Nothing remains on the host after Ctrl-C.
func TestServicesReachEachOther(t *testing.T) {
	t.Parallel()
	if !networktest.Alone(t) {
		return
	}
	registry := imagetest.Serve(t, nil)
	image := registry.Push("shell", imagetest.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, imagetest.Busybox(t)))
	first, err := strconv.Atoi(freePorts(t, 5))
	if err != nil {
		t.Fatal(err)
	}
	d := asDaemon(t, "local", []string{"local", "--work_dir=" + processtest.TempDir(t), "--agents=2", fmt.Sprintf("--port=%d", first),
		"--marathon", fmt.Sprintf("--marathon_port=%d", first+3), "--chronos", fmt.Sprintf("--chronos_port=%d", first+4)})
	d.address, d.env = fmt.Sprintf("127.0.0.1:%d", first), []string{"MESOS_DOCKER_REGISTRY=" + registry.URL}
	d.restart()
	command := func(args ...string) result { return troupe(t, []string{"MESOS_MASTER=" + d.address}, args...) }
	apply := func(definitions string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "stack.yaml")
		write(t, file, strings.NewReplacer("IMAGE", image, "SMALL", "cpus: 0.1, mem: 64", "NETWORK", "networks: [{mode: container, name: troupe}]").Replace(definitions))
		if got := command("apply", file); got.status != 0 {
			t.Fatal(got)
		}
	}
	await := func(want string, args ...string) (output string) {
		t.Helper()
		eventually(t, fmt.Sprint(args, " shows ", want), func() error {
			got := command(args...)
			if output = got.stdout; !strings.Contains(output, want) {
				return fmt.Errorf("%v", got)
			}
			return nil
		})
		return output
	}
	eventually(t, "Marathon and Chronos answer", func() error {
		if apps, jobs := command("app", "list"), command("job", "list"); apps.status != 0 || jobs.status != 0 {
			return fmt.Errorf("%v; %v", apps, jobs)
		}
		return nil
	})

	// The server listens on its own name. One of its two instances is on the client's agent. After SIGTERM, it finishes the
	// requests that it already has, which httpd alone would cut off. It then refuses new ones for a second before it exits.
	const db = `{id: /shop/db, SMALL, instances: 2, networks: [{mode: container, name: troupe, labels: {aliases: postgres}}],
  cmd: "mkdir /www; echo VERSION > /www/index.html; address=$(busybox nslookup -type=a db | busybox sed -n 's/^Address: //p');
    trap '' TERM; busybox httpd -f -p $address:5432 -h /www & trap : TERM; wait;
    while busybox netstat -tn | busybox grep -q -e ESTABLISHED -e SYN_RECV; do sleep 0.05; done; kill -KILL $!; sleep 1",
  taskKillGracePeriodSeconds: 30,
  container: {type: DOCKER, docker: {image: IMAGE}},
  healthChecks: [{protocol: COMMAND, command: {value: "busybox wget -qO- http://db:5432"}, intervalSeconds: 1}]}`
	apply(strings.Replace(db, "VERSION", "first", 1))
	apply(`{id: /shop/web, SMALL, NETWORK, container: {type: DOCKER, docker: {image: IMAGE}},
  cmd: "trap exit TERM; while true; do busybox wget -qO- http://postgres:5432 2>&1 || echo wget: status $?; sleep 0.1; done"}`)
	await("first", "app", "logs", "/shop/web")
	apply(strings.Replace(db, "VERSION", "second", 1))
	for line := range strings.Lines(await("second", "app", "logs", "/shop/web")) {
		if strings.Contains(line, "wget:") {
			t.Errorf("a request failed during the update: %s", line)
		}
	}
	if got := command("why", "/shop/web", "--to=db:5432"); got.status != 0 {
		t.Error(got)
	}
	await("5433", "why", "/shop/web", "--to=db:5433")

	apply(`{id: /shop/pod, NETWORK, containers: [{name: client, resources: {SMALL}, image: {kind: DOCKER, id: IMAGE},
  exec: {command: {shell: "until busybox wget -qO /tmp/index.html http://db:5432; do sleep 0.2; done; exec busybox httpd -f -p 80 -h /tmp"}}}]}`)
	// The job has no image, and uses the programs of the host.
	apply(`{name: report, SMALL, schedule: "R1//PT1H", container: {type: MESOS, networkInfos: [{name: troupe, labels: [{key: groups, value: /shop}]}]},
  command: "until busybox wget -qO- http://pod; do sleep 0.2; done"}`)
	await("second", "job", "logs", "report")

	d.kill(syscall.SIGINT)
	if left, err := exec.Command("sh", "-c", "(ip -o link; nft list tables; ss -uln) | grep -e troupe -e UNCONN || true").Output(); err != nil || len(left) > 0 {
		t.Errorf("left on the host: %s, %v", left, err)
	}
}
