package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/loopback"
)

// pullRounds is the number of counted rounds.
const pullRounds = 5

// measurePull compares the first start of a large image with tools that only download, unpack and sync its layers.
func measurePull(ctx context.Context, e *environment) []report.Measurement {
	if os.Geteuid() != 0 {
		check(errors.New("unpacking images requires root"))
	}
	if _, err := exec.LookPath("igzip"); err != nil {
		check(fmt.Errorf("install the package isal: %w", err))
	}
	image := e.serveLargeImage(ctx)
	defer image.server.Close()
	var started, startedCPU, unpacked, unpackedCPU []time.Duration
	for range pullRounds + 1 {
		took, cpu := e.startFromRegistry(ctx, image)
		started, startedCPU = append(started, took), append(startedCPU, cpu)
		took, cpu = e.unpackWithTools(ctx, image)
		unpacked, unpackedCPU = append(unpacked, took), append(unpackedCPU, cpu)
	}
	counted := func(times []time.Duration) report.Sample { return report.Milliseconds(times[1:]) }
	const tools = "the tools"
	name := fmt.Sprintf("first pull of %d MB until the service responds", e.imageSize)
	first := report.Median(name, "ms", counted(started)).Over(tools, counted(unpacked).Median())
	first.GoalRatio = 1.2
	first.Note += fmt.Sprintf("; %d files, %d MB compressed", image.files, image.compressed>>20)
	return []report.Measurement{
		first,
		report.Median("CPU time of the agent", "ms", counted(startedCPU)).Over(tools, counted(unpackedCPU).Median()),
	}
}

// startFromRegistry submits an app to a new cluster, and waits for its first response.
func (e *environment) startFromRegistry(ctx context.Context, image *largeImage) (took, cpu time.Duration) {
	store := e.folder("images")
	defer os.RemoveAll(store)
	master, agent, stop := e.startCluster(ctx, "--isolation=namespaces/pid,filesystem/linux,docker/runtime", "--image_providers=docker",
		"--docker_registry="+image.server.URL, "--docker_store_dir="+store)
	defer stop()
	m := e.startMarathon(ctx, master, "--work_dir="+e.folder("marathon"))
	defer m.stop()
	m.deploy(ctx, `{"id": "/without-image", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`) // Marathon has subscribed.
	address := fmt.Sprintf("127.0.0.1:%d", must(loopback.FreePorts(1)))
	app := fmt.Sprintf(`{"id": "/web", "args": ["/bin/busybox", "httpd", "-f", "-p", %q, "-h", "/bin"], "cpus": 1, "mem": 128, "taskKillGracePeriodSeconds": 0.01,
		"container": {"type": "DOCKER", "docker": {"image": "large:1"}}}`, address)
	syscall.Sync() // The changes of the previous round don't count.
	before := cpuTime(agent.pid())
	took = timed(func() {
		must(m.request(ctx, http.MethodPost, "/v2/apps", app))
		check(eventually(ctx, 5*time.Millisecond, "the service", func() error {
			_, err := send(ctx, http.DefaultClient, http.MethodHead, "http://"+address+"/busybox", "", io.Discard)
			return err
		}))
	})
	return took, cpuTime(agent.pid()) - before
}

// unpackWithTools downloads and unpacks all layers at the same time, and syncs the files. It doesn't verify digests.
func (e *environment) unpackWithTools(ctx context.Context, image *largeImage) (took, cpu time.Duration) {
	var commands []*exec.Cmd
	for _, url := range image.layers {
		command := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", `curl --silent --show-error --fail --noproxy '*' "$0" | igzip -d -c | tar -x -b 256`, url)
		command.Dir, command.Stderr = e.folder("layer"), os.Stderr
		defer os.RemoveAll(command.Dir)
		commands = append(commands, command)
	}
	syscall.Sync()
	took = timed(func() {
		var all errgroup.Group
		for _, command := range commands {
			all.Go(command.Run)
		}
		check(all.Wait())
		syscall.Sync()
	})
	for _, command := range commands {
		cpu += command.ProcessState.UserTime() + command.ProcessState.SystemTime()
	}
	return took, cpu
}
