package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// swarmInterval is the time between two queries of Swarm's tasks. Swarm has no events for them.
const swarmInterval = 100 * time.Millisecond

// swarm is a Docker engine that is the only node of a swarm.
type swarm struct {
	engine *daemon
	client *http.Client
	// image is an ID, since Swarm would ask a registry about a name before each task.
	image  string
	exists bool // the service
	jobs   int
}

func startSwarm(ctx context.Context, settings machineSettings) manager {
	for _, daemon := range []string{"dockerd", "containerd"} {
		path, err := exec.LookPath(daemon)
		if err != nil {
			check(fmt.Errorf("install the package docker.io, or use --swarm=false: %w", err))
		}
		check(evict(path))
	}
	socket, config := filepath.Join(settings.Dir, "socket"), filepath.Join(settings.Dir, "daemon.json")
	check(os.WriteFile(config, []byte(`{"userland-proxy": false}`), 0o600)) // Otherwise, each port has a process.
	s := &swarm{client: &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}}
	s.engine = settings.startProcess("dockerd", exec.Command("dockerd", "--config-file="+config, "--host=unix://"+socket,
		"--data-root="+settings.Dir+"/data", "--exec-opt=native.cgroupdriver=cgroupfs", "--cgroup-parent=/"+settings.Cgroup))
	check(eventually(ctx, swarmInterval, "dockerd", func() error {
		if err := s.request(ctx, http.MethodGet, "/_ping", "", nil); err != nil {
			return fmt.Errorf("%w; log: %s", err, s.engine.tail())
		}
		return nil
	}))
	check(s.request(ctx, http.MethodPost, "/images/load", string(must(os.ReadFile(settings.Images+"/busybox.tar"))), nil))
	var image struct{ ID string }
	check(s.request(ctx, http.MethodGet, "/images/busybox/json", "", &image))
	s.image = image.ID
	check(s.request(ctx, http.MethodPost, "/swarm/init", `{"ListenAddr": "`+machineAddress+`:2377"}`, nil))
	return s
}

// request calls the engine's API, and decodes the response unless into is nil.
func (s *swarm) request(ctx context.Context, method, path, body string, into any) error {
	var response bytes.Buffer
	if _, err := send(ctx, s.client, method, "http://docker"+path, body, &response); err != nil || into == nil {
		return err
	}
	return json.Unmarshal(response.Bytes(), into)
}

// change publishes ports in host mode, as Troupe does. This also works on kernels without IPVS. Like Troupe, Swarm then
// replaces an instance without a delay, and since Docker 25 repeats the check of a starting one after 10 ms.
func (s *swarm) change(ctx context.Context, web service) {
	health := "null"
	if web.Checked {
		health = fmt.Sprintf(`{"Test": ["CMD", "/bin/busybox", "wget", "-q", "-O", "-", "http://127.0.0.1/"],
			"Interval": %d, "StartPeriod": %d, "StartInterval": %d}`, time.Second, time.Minute, 10*time.Millisecond)
	}
	path := "/services/create"
	if s.exists {
		var current struct{ Version struct{ Index int } }
		check(s.request(ctx, http.MethodGet, "/services/web", "", &current))
		path = fmt.Sprint("/services/web/update?version=", current.Version.Index)
	}
	s.exists = true
	check(s.request(ctx, http.MethodPost, path, fmt.Sprintf(`{
		"Name": "web", "Mode": {"Replicated": {"Replicas": %d}}, "UpdateConfig": {"Parallelism": %d, "Order": "start-first"},
		"TaskTemplate": {"RestartPolicy": {"Delay": 0},
			"ContainerSpec": {"Image": %q, "Command": ["/bin/sh", "-c", %q], "Env": ["VERSION=%d"], "Healthcheck": %s}},
		"EndpointSpec": {"Ports": [{"TargetPort": 80, "PublishedPort": %d, "PublishMode": "host"}]}}`,
		web.Instances, web.surge(), s.image, serverScript, web.Version, health, web.Port), nil))
}

type swarmTask struct {
	Spec   struct{ ContainerSpec struct{ Env []string } }
	Status struct {
		State, Err string
		PortStatus struct{ Ports []struct{ PublishedPort int } }
	}
}

func (s *swarm) tasks(ctx context.Context, service string) (tasks []swarmTask) {
	check(s.request(ctx, http.MethodGet, "/tasks?filters="+url.QueryEscape(`{"service": ["`+service+`"]}`), "", &tasks))
	return tasks
}

// await doesn't wait for the five seconds in which Swarm watches the last instances of an update.
func (s *swarm) await(ctx context.Context, web service) (ports []int) {
	check(eventually(ctx, swarmInterval, "Swarm's tasks", func() error {
		ports = nil
		for _, task := range s.tasks(ctx, "web") {
			if task.Status.State != "running" {
				continue
			}
			published := task.Status.PortStatus.Ports
			if len(published) == 0 || !slices.Contains(task.Spec.ContainerSpec.Env, fmt.Sprint("VERSION=", web.Version)) {
				return fmt.Errorf("unexpected task %+v", task)
			}
			ports = append(ports, published[0].PublishedPort)
		}
		if len(ports) != web.Instances {
			return fmt.Errorf("%d of %d are running; log: %s", len(ports), web.Instances, s.engine.tail())
		}
		return nil
	}))
	return ports
}

func (s *swarm) remove(ctx context.Context) {
	check(s.request(ctx, http.MethodDelete, "/services/web", "", nil))
	s.exists = false
	check(eventually(ctx, swarmInterval, "the end of Swarm's containers", func() error {
		var running []struct{}
		if check(s.request(ctx, http.MethodGet, "/containers/json", "", &running)); len(running) > 0 {
			return fmt.Errorf("%d are running", len(running))
		}
		return nil
	}))
}

// runTasks leaves the job and its stopped containers, because their removal is slow.
func (s *swarm) runTasks(ctx context.Context, n int) {
	s.jobs++
	name := fmt.Sprint("short-", s.jobs)
	check(s.request(ctx, http.MethodPost, "/services/create", fmt.Sprintf(`{
		"Name": %q, "Mode": {"ReplicatedJob": {"MaxConcurrent": %d, "TotalCompletions": %[2]d}},
		"TaskTemplate": {"ContainerSpec": {"Image": %q, "Command": ["/bin/true"]}}}`, name, n, s.image), nil))
	// A list of many tasks is expensive, and the job takes long.
	check(eventually(ctx, 5*swarmInterval, "Swarm's job", func() error {
		complete := slices.DeleteFunc(s.tasks(ctx, name), func(task swarmTask) bool { return task.Status.State != "complete" })
		if len(complete) < n {
			return fmt.Errorf("%d of %d tasks are complete; log: %s", len(complete), n, s.engine.tail())
		}
		return nil
	}))
}

// stop doesn't wait for an orderly shutdown: the containers end with the machine.
func (s *swarm) stop() { s.engine.kill() }
