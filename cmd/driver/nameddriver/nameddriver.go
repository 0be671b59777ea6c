// Package nameddriver runs the named actors of a program, and connects other programs to them.
//
//	func main() {
//		nameddriver.Main(named.App{Name: "shop", Kinds: map[string]named.Kind{"cart": named.Durable(cart)}}, nameddriver.Options{})
//	}
//
// The program is the scheduler, and starts itself again as each worker. It runs on a machine with an agent, or as a Compose service with
// `x-troupe: {framework: true}` and a volume at /state.
package nameddriver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/moby/sys/mountinfo"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

const (
	// buildVariable is set for workers. Its value is the digest of the program, so that a new build replaces them.
	buildVariable = "TROUPE_NAMED_BUILD"
	imageVariable = "TROUPE_FRAMEWORK_IMAGE"
	// traceVariable has the absolute path of --trace for workers on the host, whose working directory is their sandbox.
	traceVariable = "TROUPE_NAMED_TRACE"
	// Workers in containers have the name of the app with this suffix on the network, and listen on this port.
	nameSuffix, workerPort = "-actors", ":7000"
	// failoverTimeout is how long the workers keep running without their scheduler.
	failoverTimeout = 7 * 24 * time.Hour
	shutdownTimeout = 3 * time.Second
)

// Options are the settings of Main. All are optional.
type Options struct {
	// Store keeps the states. The default is the scheduler's own state, for up to 32 MB.
	Store named.Store
	// Task contains the resources, variables and files of a worker, which doesn't inherit those of the scheduler. The default for Resources
	// is "cpus:0.1;mem:256". Main sets ID, Executor, Image, Command and NetworkName.
	Task framework.Task
	// Handler is served on the address of the flag --http: by the scheduler, and by each worker that has its own container.
	Handler func(client *named.Client) http.Handler
}

// process is the scheduler or a worker.
type process struct {
	Options
	app                             named.App
	image                           string
	workers                         int
	stateDir, httpAddress, traceDir string
}

// Main parses the command line, and runs the app until the process is terminated. It exits with status 1 after an error. The workers keep
// running without the scheduler for a week, unless its service is deleted or a user runs `troupe teardown`.
func Main(app named.App, options Options) {
	p := &process{Options: options, app: app, image: os.Getenv(imageVariable), stateDir: app.Name + "-state", httpAddress: "127.0.0.1:8080"}
	if p.image != "" {
		p.stateDir, p.httpAddress = "/state", ":8080"
	}
	flag.IntVar(&p.workers, "workers", 3, "maximum number of workers, each on its own agent")
	flag.StringVar(&p.stateDir, "state_dir", p.stateDir, "folder for the scheduler's state")
	flag.StringVar(&p.httpAddress, "http", p.httpAddress, "address of the HTTP handler")
	flag.StringVar(&p.traceDir, "trace", "", "folder for recordings, with a subfolder for each process")
	flag.Parse()
	run := p.runScheduler
	if os.Getenv(buildVariable) != "" {
		run = p.runWorker
	}
	err := app.Validate()
	if err == nil {
		err = run()
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", app.Name, err)
		os.Exit(1)
	}
}

func (p *process) runWorker() (err error) {
	p.traceDir = cmp.Or(os.Getenv(traceVariable), p.traceDir)
	deployment, options := named.Deployment{Store: p.Store}, driver.ExecutorOptions{Recording: p.recording(os.Getenv("MESOS_EXECUTOR_ID"))}
	if p.image != "" {
		options.Listen = workerPort
		if deployment.Serve, _, err = p.listen(); err != nil {
			return err
		}
	}
	return driver.RunProgramExecutor(context.Background(), options, p.app.Program(deployment))
}

func (p *process) runScheduler() error {
	if p.workers < 1 {
		return fmt.Errorf("invalid --workers=%d: expected at least 1", p.workers)
	}
	if p.image != "" && !isOnVolume(p.stateDir) {
		return fmt.Errorf("the state in %s would be lost with the container; mount a volume there", p.stateDir)
	}
	task, err := p.task()
	if err != nil {
		return err
	}
	serve, shutdown, err := p.listen()
	if err != nil {
		return err
	}
	terminated, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	context.AfterFunc(terminated, func() { // The open requests still need the scheduler.
		shutdown()
		cancel()
	})
	info := &mesos.FrameworkInfo{Name: &p.app.Name, FailoverTimeout: new(failoverTimeout.Seconds()), Checkpoint: new(true)}
	program := p.app.Program(named.Deployment{Task: task, Workers: p.workers, Store: p.Store, Serve: serve})
	_, err = driver.RunProgram(ctx, driver.Options{Info: info, StateDir: p.stateDir, Recording: p.recording("scheduler")}, program)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// isOnVolume reports whether a folder of a container is in a mount other than the root.
func isOnVolume(dir string) bool {
	for dir, _ = filepath.Abs(dir); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if mounted, _ := mountinfo.Mounted(dir); mounted {
			return true
		}
	}
	return false
}

func (p *process) recording(name string) driver.Recording {
	if p.traceDir == "" {
		return driver.Recording{}
	}
	return driver.Recording{Dir: filepath.Join(p.traceDir, name)}
}

// task returns the template of a worker, which is this program with its arguments.
func (p *process) task() (*mesos.TaskInfo, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	build, err := digest(self)
	if err != nil {
		return nil, err
	}
	task := p.Task
	task.ID, task.Executor, task.Image, task.Command, task.NetworkName = p.app.Name, "worker", p.image, "", ""
	task.Resources, task.Env = cmp.Or(task.Resources, "cpus:0.1;mem:256"), map[string]string{buildVariable: build, imageVariable: p.image}
	maps.Copy(task.Env, p.Task.Env)
	if p.image == "" {
		if p.traceDir != "" {
			if task.Env[traceVariable], err = filepath.Abs(p.traceDir); err != nil {
				return nil, err
			}
		}
		info := task.Info()
		info.Executor.Command.Value, info.Executor.Command.Arguments = &self, append([]string{self}, os.Args[1:]...)
		return info, nil
	}
	task.NetworkName = p.app.Name + nameSuffix
	info := task.Info()
	if key := os.Getenv("MARATHON_APP_LABEL_" + marathon.SecretsLabel); key != "" {
		// Workers get the same values of secrets as the service, whose revision is committed only after they are ready.
		label := &mesos.Label{Key: new(marathon.SecretsLabel), Value: &key}
		info.Labels = &mesos.Labels{Labels: append(info.GetLabels().GetLabels(), label)}
	}
	info.Executor.Command.Arguments = os.Args[1:]
	info.Executor.Container.Docker.Parameters = []*mesos.Parameter{{Key: new("entrypoint"), Value: &self}}
	return info, nil
}

func digest(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return fmt.Sprintf("%.8x", sum.Sum(nil)), err
}

// listen opens the port of the handler, if there is one. shutdown closes it, and waits for the open requests.
func (p *process) listen() (serve func(context.Context, *named.Client), shutdown func(), err error) {
	if p.Handler == nil {
		return nil, func() {}, nil
	}
	listener, err := net.Listen("tcp", p.httpAddress)
	if err != nil {
		return nil, nil, fmt.Errorf("%w; choose another address with --http", err)
	}
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second}
	shutdown = func() {
		ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		_ = server.Shutdown(ctx) // The process exits in any case.
	}
	return func(ctx context.Context, client *named.Client) {
		server.Handler = p.Handler(client)
		go server.Serve(listener)
		<-ctx.Done()
		shutdown()
	}, shutdown, nil
}

// Connect returns a client for the actors of an app. The caller must be a task in the app's group, on the network troupe.
func Connect(app string) (client *named.Client, disconnect func(), err error) {
	messenger, closeNode, err := driver.Connect(zerolog.Logger{})
	if err != nil {
		return nil, nil, err
	}
	if client, err = named.NewClient(messenger, actors.PID{Name: "executor", Address: app + nameSuffix + workerPort}); err != nil {
		closeNode()
		return nil, nil, err
	}
	return client, func() { client.Close(); closeNode() }, nil
}
