package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cluster/loopback"
)

const (
	// dockerRegistry is where .ci/setup unpacks Debian's package.
	dockerRegistry = "/usr/local/lib/troupe-registry/usr/bin/docker-registry"
	pushedMB       = 300
	// smallImageMB is about the size of an image with a single program.
	smallImageMB = 20
	pushRounds   = 5
)

func measurePush(ctx context.Context, e *environment) []report.Measurement {
	if _, err := os.Stat(dockerRegistry); err != nil || os.Geteuid() != 0 {
		check(errors.New("requires root and docker-registry; run .ci/setup"))
	}
	return append(e.measureTransfers(ctx), e.measureRebuilds(ctx)...)
}

// measureTransfers alternates between a new master and a new docker-registry.
func (e *environment) measureTransfers(ctx context.Context) []report.Measurement {
	image := v1.Image(empty.Image)
	for _, share := range layerShares {
		content := must(io.ReadAll(must(must(random.Layer(int64(pushedMB<<20/100*share), types.DockerLayer)).Compressed())))
		image = must(mutate.AppendLayers(image, static.NewLayer(content, types.DockerLayer)))
	}
	archive := filepath.Join(e.folder("archive"), "image.tar")
	check(tarball.WriteToFile(archive, must(name.NewTag("web")), image))
	var pushes, pulls [2][]time.Duration
	var commands []time.Duration
	for range pushRounds {
		for i, start := range []func(context.Context) (string, func()){e.startImageMaster, e.startDockerRegistry} {
			address, stop := start(ctx)
			tag := must(name.NewTag(address + "/shop/web:1"))
			syscall.Sync()
			pushes[i] = append(pushes[i], timed(func() { check(remote.Write(tag, image, remote.WithContext(ctx))) }))
			pulls[i] = append(pulls[i], timed(func() { downloadImage(ctx, tag) }))
			stop()
		}
		address, stop := e.startImageMaster(ctx)
		syscall.Sync()
		commands = append(commands, timed(func() {
			check(runSilently(exec.CommandContext(ctx, e.troupe, "image", "push", "shop/web:1", "--from="+archive, "--master="+address)))
		}))
		stop()
	}
	compare := func(what string, own, baseline []time.Duration) report.Measurement {
		m := report.Median(fmt.Sprintf(what, pushedMB), "ms", report.Milliseconds(own)).Over("docker-registry", report.Milliseconds(baseline).Median())
		m.GoalRatio = 1.5
		return m
	}
	return []report.Measurement{
		compare("push of %d MB with crane's library", pushes[0], pushes[1]),
		compare("push of %d MB with `troupe image push`", commands, pushes[1]),
		compare("pull of %d MB", pulls[0], pulls[1]),
	}
}

// downloadImage reads and verifies all layers at the same time.
func downloadImage(ctx context.Context, tag name.Tag) {
	var all errgroup.Group
	for _, layer := range must(must(remote.Image(tag, remote.WithContext(ctx))).Layers()) {
		all.Go(func() error {
			return catch(func() {
				content := must(layer.Compressed())
				defer content.Close()
				must(io.Copy(io.Discard, content))
			})
		})
	}
	check(all.Wait())
}

func (e *environment) startImageMaster(ctx context.Context) (address string, stop func()) {
	folder := e.folder("master")
	master := e.start(ctx, "master", "--work_dir="+folder)
	check(awaitURL(ctx, "http://"+master.address+"/images"))
	return master.address, func() { master.stop(); os.RemoveAll(folder) }
}

func (e *environment) startDockerRegistry(ctx context.Context) (address string, stop func()) {
	folder, address := e.folder("registry"), fmt.Sprintf("127.0.0.1:%d", must(loopback.FreePorts(1)))
	config := filepath.Join(folder, "config.yml")
	check(os.WriteFile(config, fmt.Appendf(nil, "{version: 0.1, log: {level: error}, storage: {filesystem: {rootdirectory: %q}}, http: {addr: %q}}", folder, address), 0o600))
	end := e.startProgram(exec.Command(dockerRegistry, "serve", config))
	check(awaitURL(ctx, "http://"+address+"/v2/"))
	return address, func() { end(); os.RemoveAll(folder) }
}

func (e *environment) startProgram(command *exec.Cmd) (stop func()) {
	check(command.Start())
	stop = func() { command.Process.Signal(syscall.SIGTERM); command.Wait() }
	e.running = append(e.running, stop)
	return stop
}

func awaitURL(ctx context.Context, url string) error {
	return eventually(ctx, 5*time.Millisecond, url, func() error {
		_, err := get(ctx, http.DefaultClient, url, io.Discard)
		return err
	})
}

func runSilently(command *exec.Cmd) error {
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", command, err, output)
	}
	return nil
}

// measureRebuilds changes the last layer of an image, and alternates between `docker build` and `troupe app run --build`.
func (e *environment) measureRebuilds(ctx context.Context) (all []report.Measurement) {
	folder := e.folder("docker")
	socket := "unix://" + folder + "/socket"
	engine := exec.Command("dockerd", "--host="+socket, "--data-root="+folder+"/data", "--exec-root="+folder+"/exec", "--pidfile="+folder+"/pid",
		"--bridge=none", "--iptables=false", "--ip6tables=false", "--ip-forward=false") // It shares the network, as on a laptop.
	engine.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	defer e.startProgram(engine)()
	master, _, stop := e.startCluster(ctx, "--isolation=namespaces/pid,filesystem/linux,docker/runtime", "--image_providers=docker", "--docker_store_dir="+e.folder("images"))
	defer stop()
	defer e.startMarathon(ctx, master, "--work_dir="+e.folder("marathon")).stop()
	source := e.folder("source")
	run := func(program string, args ...string) error {
		command := exec.CommandContext(ctx, program, args...)
		command.Dir, command.Env = source, append(os.Environ(), "DOCKER_HOST="+socket, "MESOS_MASTER="+master.address)
		return runSilently(command)
	}
	check(eventually(ctx, 100*time.Millisecond, "dockerd", func() error { return run("docker", "version") }))
	check(os.WriteFile(source+"/Dockerfile", []byte("FROM base\nCMD [\"/bin/busybox\", \"sh\", \"/start\"]\nCOPY start /\n"), 0o644))
	edit := func() (url string) { // Each version has its own port.
		address := fmt.Sprintf("127.0.0.1:%d", must(loopback.FreePorts(1)))
		check(os.WriteFile(source+"/start", []byte("/bin/busybox httpd -f -p "+address+" -h / & trap exit TERM; wait\n"), 0o644))
		syscall.Sync()
		return "http://" + address + "/start"
	}
	for _, size := range []int{smallImageMB, e.imageSize} {
		findMaterial(ctx).writeLayer(folder+"/base.tar.gz", 0, size<<20)
		check(run("docker", "import", folder+"/base.tar.gz", "base"))
		var added []time.Duration
		for range pushRounds + 1 { // The first round sends the base image.
			edit()
			built := timed(func() { check(run("docker", "build", "--tag=alone", ".")) })
			url := edit()
			command, running := errgroup.WithContext(ctx)
			command.Go(func() error { return run(e.troupe, "app", "run", "shop/web", "--build=.", "--network=host") })
			var err error
			added = append(added, timed(func() { err = awaitURL(running, url) })-built)
			check(errors.Join(command.Wait(), err))
		}
		m := report.Median(fmt.Sprintf("from a changed line to the new version, without the build; image of %d MB", size), "ms", report.Milliseconds(added[1:]))
		all = append(all, m.Within(1000))
	}
	return all
}
