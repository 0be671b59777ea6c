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
	// builtInDefaultsFolder has the defaults that former versions don't have by themselves.
	builtInDefaultsFolder = "cmd/troupe/internal/commands/daemon/defaults"

	servicePrincipal, serviceSecret = "troupe", "benchmark"
	// marathonCredential is the environment variable that makes Marathon and the batch queue require a credential.
	marathonCredential = "MESOSPHERE_HTTP_CREDENTIALS=" + servicePrincipal + ":" + serviceSecret
)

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
	const masterAddress = "127.0.0.1:5050"
	s := &services{machineSettings: settings, network: `{"mode": "container/bridge"}`}
	writeCredentials(s.Dir)
	s.master = s.start("master")
	s.master.address = masterAddress
	if bytes.Contains(must(os.ReadFile(s.Dir+"/master.yaml")), []byte("network_range")) {
		s.network = `{"mode": "container", "name": "troupe"}`
	}
	check(s.master.awaitGauge(ctx, "master/elected", 1))
	s.agent = s.start("agent", "--resources=cpus:128;mem:65536", "--docker_registry="+s.Images, "--cgroups_root="+s.Cgroup)
	s.marathon = marathon{s.start("marathon", append(s.clientFlags(), "--work_dir="+s.Dir+"/marathon")...)}
	s.marathon.address = servicePrincipal + ":" + serviceSecret + "@127.0.0.1:8080"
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

// start runs a daemon with the defaults of its service.
func (s *services) start(name string, flags ...string) *daemon {
	command := exec.Command(s.Troupe, append([]string{name, "--config=" + writeDefaults(s.Troupe, name, s.Dir), "--hostname=127.0.0.1"}, flags...)...)
	command.Env = append(os.Environ(), marathonCredential)
	return s.startProcess(name, command)
}

// writeCredentials creates the credentials of the services below root, and returns the file with the one that may change the cluster.
func writeCredentials(root string) string {
	check(os.MkdirAll(root+"/etc/troupe", 0o700))
	check(os.WriteFile(root+"/etc/troupe/credential", []byte(servicePrincipal+" "+serviceSecret), 0o600))
	check(os.WriteFile(root+"/etc/troupe/reader", []byte("reader "+serviceSecret), 0o600))
	return root + "/etc/troupe/credential"
}

// writeDefaults returns a file with the defaults of a service. It is for --config, so that the daemon ignores the file of the host.
func writeDefaults(troupe, name, root string) string {
	var defaults []byte
	for _, folder := range []string{defaultsFolder, builtInDefaultsFolder} {
		content, err := os.ReadFile(filepath.Join(folder, name+".yaml"))
		if err != nil {
			check(fmt.Errorf("run this benchmark in the root of the repository: %w", err))
		}
		defaults = append(defaults, content...)
	}
	file := filepath.Join(root, name+".yaml")
	help := must(exec.Command(troupe, name, "--help").Output())
	check(os.WriteFile(file, []byte(adaptDefaults(string(defaults), string(help), root)), 0o600))
	return file
}

// adaptDefaults moves all paths below root, and omits the flags that are not in the help of a former version.
func adaptDefaults(defaults, help, root string) (adapted string) {
	for line := range strings.Lines(defaults) {
		flag, _, _ := strings.Cut(line, ":")
		if strings.Contains(help, "  --"+flag+" ") && flag != "reconfiguration_policy" { // 0.4.0 doesn't know its default value.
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
