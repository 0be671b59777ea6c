package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/loopback"
)

const (
	// wakeProgram is a web server that needs 0.7 s to start, and listens on $PORT0. Any file is a page of it.
	wakeProgram = "busybox sleep 0.7; exec busybox httpd -f -p $PORT0 -h /bin"
	wakePath    = "/true"
	wakeRounds  = 5
	wakeGoal    = 150 // ms
)

var wakeVariants = []struct{ name, check string }{
	{"without a health check", ""},
	{"with an HTTP check by Marathon", `{"protocol": "HTTP", "path": "` + wakePath + `"}`},
	{"with a command as its check", `{"protocol": "COMMAND", "command": {"value": "busybox nc 127.0.0.1 $PORT0 -e true"}}`},
}

// measureWake measures how much longer the first response of a sleeping container takes than that of the same program without Troupe.
func measureWake(ctx context.Context, e *environment) (all []report.Measurement) {
	if os.Geteuid() != 0 {
		check(errors.New("isolated containers require root"))
	}
	group := fmt.Sprintf("troupe-benchmark-%d", os.Getpid())
	defer removeGroup(group)
	master, _, stop := e.startCluster(ctx, "--isolation=cgroups/all,namespaces/pid,namespaces/ipc,filesystem/linux,docker/runtime",
		"--image_providers=docker", "--docker_registry="+e.makeImage(), "--cgroups_root="+group)
	defer stop()
	m := e.startMarathon(ctx, master, "--work_dir="+e.folder("marathon"))
	defer m.stop()
	port := must(loopback.FreePorts(2))
	balancer := exec.CommandContext(ctx, e.troupe, "lb", "--proxy=builtin", "--config=", "--marathon="+m.address, "--work_dir="+e.folder("lb"),
		"--listener=127.0.0.1", fmt.Sprint("--http_port=", port), fmt.Sprint("--https_port=", port+1), "--stats_port=0")
	check(balancer.Start())
	defer balancer.Wait()
	defer balancer.Process.Signal(syscall.SIGTERM)

	for n, variant := range wakeVariants {
		m.deploy(ctx, fmt.Sprintf(`{"id": "wake%d", "cmd": %q, "cpus": 1, "mem": 32, "container": {"type": "MESOS", "docker": {"image": "busybox"}},
			"healthChecks": [%s], "labels": {"TROUPE_DOMAIN": "wake%[1]d.localhost"}, "autoscale": {"min": 0, "idleSeconds": 1}}`,
			n, wakeProgram, variant.check))
	}
	var alone []time.Duration
	woken := make([][]time.Duration, len(wakeVariants))
	for range wakeRounds { // The apps fall asleep together, which takes several reports of the balancer.
		for n := range wakeVariants {
			check(eventually(ctx, 100*time.Millisecond, "the app sleeps", func() error { return m.hasNoTasks(ctx, fmt.Sprint("wake", n)) }))
		}
		alone = append(alone, startAlone(ctx))
		for n := range wakeVariants {
			woken[n] = append(woken[n], timed(func() { check(visit(ctx, port, fmt.Sprintf("wake%d.localhost", n))) }))
		}
	}
	baseline := report.Milliseconds(alone).Median()
	for n, variant := range wakeVariants {
		delay := report.Median(variant.name, "ms", report.Milliseconds(woken[n]))
		delay.Value, delay.Note = delay.Value-baseline, fmt.Sprintf("in all, %s; the program alone %.0f", delay.Note, baseline)
		all = append(all, delay.Within(wakeGoal))
	}
	return all
}

func (m marathon) hasNoTasks(ctx context.Context, id string) error {
	tasks, err := m.request(ctx, http.MethodGet, "/v2/apps/"+id+"/tasks", "")
	if strings.Contains(string(tasks), "appId") {
		return errors.New("it has a task")
	}
	return err
}

// startAlone returns the time from the start of wakeProgram until its first response.
func startAlone(ctx context.Context) time.Duration {
	port := must(loopback.FreePorts(1))
	program := exec.CommandContext(ctx, "busybox", "sh", "-c", wakeProgram)
	program.Env = append(os.Environ(), fmt.Sprint("PORT0=", port))
	began := time.Now()
	check(program.Start())
	defer program.Wait()
	defer program.Process.Kill()
	check(eventually(ctx, time.Millisecond, "the program", func() error { return visit(ctx, port, "localhost") }))
	return time.Since(began)
}

// visit returns when the header of a successful response has arrived.
func visit(ctx context.Context, port int, domain string) error {
	request := must(http.NewRequestWithContext(ctx, http.MethodHead, fmt.Sprint("http://127.0.0.1:", port, wakePath), nil))
	request.Host = domain
	response, err := accepted(http.DefaultClient.Do(request))
	if err != nil {
		return err
	}
	return response.Body.Close()
}
