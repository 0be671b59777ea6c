package main

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// containers is the number of concurrent containers on one agent.
const containers = 200

// measureContainers measures an agent that isolates its tasks.
func measureContainers(ctx context.Context, e *environment) []report.Measurement {
	if os.Geteuid() != 0 {
		check(errors.New("isolated containers require root"))
	}
	group := fmt.Sprintf("troupe-benchmark-%d", os.Getpid())
	defer removeGroup(group)
	master, agent, stop := e.startCluster(ctx, "--isolation=cgroups/all,namespaces/pid,namespaces/ipc,filesystem/linux,docker/runtime",
		"--image_providers=docker", "--docker_registry="+e.makeImage(), "--cgroups_root="+group)
	defer stop()
	return append(e.compareIsolation(ctx, master), e.measureMany(ctx, master, agent)...)
}

// compareIsolation runs the same command on this agent, with and without an image, and on an agent without isolation.
func (e *environment) compareIsolation(ctx context.Context, isolating *daemon) []report.Measurement {
	plain, _, stop := e.startCluster(ctx)
	defer stop()
	var times [3][]time.Duration
	for i := range executions + 1 {
		for j, args := range [3][]string{
			{"--master=" + plain.address}, {"--master=" + isolating.address},
			{"--master=" + isolating.address, "--containerizer=mesos", "--docker_image=busybox"},
		} {
			args = append([]string{"execute", fmt.Sprintf("--name=t-%d", i), "--command=true"}, args...)
			took := timed(func() { run(exec.CommandContext(ctx, e.troupe, args...)) })
			if i > 0 { // The first execution is a warm-up and pulls the image.
				times[j] = append(times[j], took)
			}
		}
	}
	baseline := report.Milliseconds(times[0]).Median()
	isolated := report.Median("`troupe execute --command=true` with isolation", "ms", report.Milliseconds(times[1])).Over("without isolation", baseline)
	isolated.GoalRatio = 1.5
	image := report.Median("the same in a container image", "ms", report.Milliseconds(times[2])).Over("without isolation", baseline)
	return []report.Measurement{isolated, image.Within(baseline*isolated.GoalRatio + 30)}
}

// measureMany runs many containers on one agent, which is then killed and restarted.
func (e *environment) measureMany(ctx context.Context, master, agent *daemon) []report.Measurement {
	s := subscribe(ctx, master.address, true)
	defer s.close()
	accepted := s.launchMany(ctx, "exec sleep 1000", containers, mesos.TaskState_TASK_RUNNING)
	start := report.Measurement{Name: fmt.Sprintf("%d containers, `ACCEPT` to the last `TASK_RUNNING`", containers), Unit: "s", Value: time.Since(accepted).Seconds()}
	check(pause(ctx, time.Second))
	var usage []time.Duration
	for range executions {
		usage = append(usage, timed(func() {
			must(get(ctx, http.DefaultClient, "http://"+agent.address+"/monitor/statistics", io.Discard))
		}))
	}
	memory := e.shimMemory(containers, master, agent)
	agent.kill()
	check(master.awaitGauge(ctx, "master/slaves_active", 0))
	recovery := timed(func() {
		check(agent.restart(ctx))
		check(master.awaitGauge(ctx, "master/slaves_active", 1))
	})
	s.teardown(ctx)
	check(eventually(ctx, 10*time.Millisecond, "the end of all tasks", func() error {
		if n := len(e.shims(master, agent)); n > spareShims {
			return fmt.Errorf("%d shims are running", n)
		}
		return nil
	}))
	return []report.Measurement{
		start.Within(5), report.Median("their resource usage, `/monitor/statistics`", "ms", report.Milliseconds(usage)).Within(50), memory,
		report.Measurement{Name: "start of the agent after `kill -9`, until they are recovered and it is registered", Unit: "s", Value: recovery.Seconds()}.Within(1),
	}
}

// makeImage creates a folder with an image that contains only busybox, in the format of `docker save`.
func (e *environment) makeImage() (folder string) {
	path, err := exec.LookPath("busybox")
	if err != nil {
		check(fmt.Errorf("install the package busybox-static: %w", err))
	}
	program := must(os.ReadFile(path))
	var layer bytes.Buffer
	files := tar.NewWriter(&layer)
	check(files.WriteHeader(&tar.Header{Name: "bin/busybox", Typeflag: tar.TypeReg, Mode: 0o755, Size: int64(len(program))}))
	must(files.Write(program))
	for _, applet := range []string{"sh", "true"} {
		check(files.WriteHeader(&tar.Header{Name: "bin/" + applet, Typeflag: tar.TypeSymlink, Linkname: "busybox"}))
	}
	check(files.Close())
	opened := must(tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer.Bytes())), nil }))
	folder = e.folder("registry")
	check(tarball.WriteToFile(filepath.Join(folder, "busybox.tar"), must(name.NewTag("busybox")), must(mutate.AppendLayers(empty.Image, opened))))
	return folder
}

// removeGroup removes the empty cgroups of an agent.
func removeGroup(name string) {
	for _, pattern := range []string{"/sys/fs/cgroup/*/", "/sys/fs/cgroup/"} {
		groups, _ := filepath.Glob(pattern + name)
		for _, group := range groups {
			os.Remove(group)
		}
	}
}
