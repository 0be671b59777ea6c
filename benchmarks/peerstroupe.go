package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	// defaultsFolder has the defaults of the troupe-* services.
	defaultsFolder = "cmd/package/files/defaults"
	// refusedByFormer is a flag whose value commit 9d8de443 refuses. It only matters after a failover.
	refusedByFormer = "agent_reregister_timeout"
)

var serviceNames = []string{"master", "agent", "marathon"}

// services are troupe-master, troupe-agent and troupe-marathon on one machine.
type services struct {
	machineSettings
	master, agent *daemon
	marathon      marathon
	deployments   *bufio.Reader // events of completed deployments
	// network is that of new apps with an image.
	network string
}

func startServices(ctx context.Context, settings machineSettings) manager {
	const masterAddress, secret = "127.0.0.1:5050", "benchmark"
	s := &services{machineSettings: settings, network: `{"mode": "container/bridge"}`}
	check(os.MkdirAll(s.Dir+"/etc/troupe", 0o700))
	check(os.WriteFile(s.Dir+"/etc/troupe/credential", []byte("troupe "+secret), 0o600))
	check(os.WriteFile(s.Dir+"/etc/troupe/reader", []byte("reader "+secret), 0o600))
	check(os.Setenv("MESOSPHERE_HTTP_CREDENTIALS", "troupe:"+secret))
	s.master = s.start("master")
	s.master.address = masterAddress
	if bytes.Contains(must(os.ReadFile(s.Dir+"/master.yaml")), []byte("network_range")) {
		s.network = `{"mode": "container", "name": "troupe"}`
	}
	check(s.master.awaitGauge(ctx, "master/elected", 1))
	s.agent = s.start("agent", "--resources=cpus:128;mem:65536", "--docker_registry="+s.Images, "--cgroups_root="+s.Cgroup)
	s.marathon = marathon{s.start("marathon", append(s.clientFlags(), "--work_dir="+s.Dir+"/marathon")...)}
	s.marathon.address = "troupe:" + secret + "@127.0.0.1:8080"
	check(eventually(ctx, 10*time.Millisecond, "Marathon", func() error {
		if _, err := s.marathon.request(ctx, http.MethodGet, "/v2/apps", ""); err != nil {
			return fmt.Errorf("%w; log: %s", err, s.marathon.tail())
		}
		return nil
	}))
	if err := s.master.awaitGauge(ctx, "master/slaves_active", 1); err != nil {
		check(fmt.Errorf("%w; log of the agent: %s", err, s.agent.tail()))
	}
	s.deployments = s.marathon.events(ctx, "deployment_success")
	return s
}

func (s *services) clientFlags() []string {
	return []string{"--master=" + s.master.address, "--credential=" + s.Dir + "/etc/troupe/credential"}
}

// start runs a daemon with the defaults of its service. They are its configuration file, so that it ignores that of the host.
func (s *services) start(name string, flags ...string) *daemon {
	defaults, err := os.ReadFile(filepath.Join(defaultsFolder, name+".yaml"))
	if err != nil {
		check(fmt.Errorf("run this benchmark in the root of the repository: %w", err))
	}
	file := filepath.Join(s.Dir, name+".yaml")
	help := must(exec.Command(s.Troupe, name, "--help").Output())
	check(os.WriteFile(file, []byte(adaptDefaults(string(defaults), string(help), s.Dir)), 0o600))
	return s.startProcess(name, exec.Command(s.Troupe, append([]string{name, "--config=" + file, "--hostname=127.0.0.1"}, flags...)...))
}

// adaptDefaults moves all paths below root, and omits the flags that are not in the help of a former version.
func adaptDefaults(defaults, help, root string) (adapted string) {
	for line := range strings.Lines(defaults) {
		if flag, _, _ := strings.Cut(line, ":"); strings.Contains(help, "  --"+flag+" ") && flag != refusedByFormer {
			adapted += strings.Replace(line, ": /", ": "+root+"/", 1)
		}
	}
	return adapted
}

func (s *services) change(ctx context.Context, web service) {
	checks := ""
	if web.Checked { // as `troupe app run --health=/`, but every second
		checks = `{"protocol": "MESOS_HTTP", "path": "/", "portIndex": 0, "delaySeconds": 0, "intervalSeconds": 1, "timeoutSeconds": 1}`
	}
	must(s.marathon.request(ctx, http.MethodPut, "/v2/apps/web", fmt.Sprintf(`{
		"cmd": %q, "env": {"VERSION": "%d"}, "instances": %d, "cpus": 0.1, "mem": 32, "networks": [%s], "healthChecks": [%s],
		"container": {"type": "MESOS", "docker": {"image": "busybox"}, "portMappings": [{"containerPort": 80, "hostPort": %d, "servicePort": 10000}]},
		"upgradeStrategy": {"minimumHealthCapacity": 1, "maximumOverCapacity": 0.25}}`,
		serverScript, web.Version, web.Instances, s.network, checks, web.Port)))
}

// awaitDeployment uses an event, because polling would take CPU time from the containers.
func (s *services) awaitDeployment() {
	done := make(chan error, 1)
	go func() { done <- awaitEvent(s.deployments) }()
	select {
	case err := <-done:
		check(err)
	case <-time.After(patience):
		check(fmt.Errorf("the deployment doesn't end; log of the agent: %s", s.agent.tail()))
	}
}

func (s *services) await(ctx context.Context, _ service) (ports []int) {
	s.awaitDeployment()
	var list struct{ Tasks []struct{ Ports []int } }
	check(json.Unmarshal(must(s.marathon.request(ctx, http.MethodGet, "/v2/apps/web/tasks", "")), &list))
	for _, task := range list.Tasks {
		ports = append(ports, task.Ports...)
	}
	return ports
}

func (s *services) remove(ctx context.Context) {
	must(s.marathon.request(ctx, http.MethodDelete, "/v2/apps/web", ""))
	s.awaitDeployment()
}

func (s *services) runTasks(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	run(exec.CommandContext(ctx, s.Troupe, append(s.clientFlags(), "execute", "--name=short", fmt.Sprint("--instances=", n), "--command=/bin/true",
		"--shell=false", "--docker_image=busybox", "--networks=mesos-bridge", "--resources=cpus:0.1;mem:32", "--checkpoint")...))
}

func (s *services) stop() {
	s.marathon.stop()
	s.agent.leave()
	s.master.stop()
}
