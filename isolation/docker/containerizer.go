package docker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/moby/moby/client"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/gpu"
	"github.com/troupe-project/troupe/isolation/image"
	"github.com/troupe-project/troupe/isolation/internal/imageaccess"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Options contains the settings of a Containerizer.
type Options struct {
	// Socket is the path of the engine's Unix socket.
	Socket string
	// WorkDir contains persistent volumes. It also distinguishes this agent's containers from those of other agents
	// with the same engine.
	WorkDir string
	// Guard filters the packets of containers; nil: they aren't filtered.
	Guard *network.Guard
	// Volumes provides the persistent volumes to which containers refer. If it is nil, such references are errors.
	Volumes *volume.Mounts
	// RestoreVolumes is called at the start of a launch, before persistent volumes are used. Its reports go to the
	// task's stderr. It is optional.
	RestoreVolumes func(order *local.LaunchContainer, report func(line string)) error
	// RuntimeDir contains the state of running containers.
	RuntimeDir string
	Fetcher    container.Fetcher
	// Secrets resolves references to secrets. If it is nil, such references are errors.
	Secrets secret.Resolver
	// Hooks are called for each container. Logger determines where output is written. The default is the sandbox.
	Hooks  container.Hooks
	Logger container.Logger
	// SandboxDirectory is the path of the sandbox in containers.
	SandboxDirectory string
	// DNS is --default_container_dns.
	DNS network.DockerDNS
	// Credentials for registries: JSON in the format of ~/.docker/config.json, or the path of such a file.
	Credentials string
	// Registries are those in the agent's flags. The pulls of confined containers from other ones follow Egress.
	Registries []string
	Egress     egress.Policy
	// Masters sends the requests for pushed images; nil: they can't be used.
	Masters http.RoundTripper
	// Collector removes images if a pull finds the disk full; nil: none are removed.
	Collector *image.Collector
	// GPUs contains the GPUs of the host. If it is nil, containers can't use GPUs.
	GPUs *gpu.Pool
	// Cgroups is the directory where the host's cgroups are mounted.
	Cgroups string
	// EnableCFS limits containers to their requested CPUs.
	EnableCFS bool
	// StopTimeout is the default time between SIGTERM and SIGKILL. Tasks can override it with a kill policy.
	StopTimeout time.Duration
	// RemoveDelay is the time that terminated containers are kept for debugging.
	RemoveDelay time.Duration
	// KeepOrphans lets unknown containers of this agent continue. Otherwise they are destroyed.
	KeepOrphans bool
	// Pulled is called with the duration of each successful pull; optional.
	Pulled func(took time.Duration)
	Log    zerolog.Logger
}

// Containerizer manages the Docker containers of one agent. Its methods are safe for concurrent use. Methods with a
// context wait for the engine.
type Containerizer struct {
	options Options
	engine  *engine
	// ledger and registries apply to confined containers; see access.go.
	ledger     imageaccess.Ledger
	registries *imageaccess.Registries
	masters    image.Masters
	// loading contains a channel for each repository of the masters, which is full during a load.
	loading sync.Map
	// removing is locked while an image is removed. dataRoot is the engine's directory, once it is known.
	removing sync.RWMutex
	dataRoot atomic.Pointer[string]
	// owner is the value of a label that identifies this agent's containers.
	owner string
	// life is canceled by Close.
	life  context.Context
	close context.CancelFunc
	// writing is locked while an entry of a container's log is copied.
	writing sync.RWMutex

	mu         sync.Mutex
	containers map[string]*dockerContainer
	sessions   map[string]*session
	// recovered means that containers includes those of the previous agent.
	recovered bool
	fromMesos map[string]*mesosContainer
}

// New returns a containerizer without containers. Call Recover to find the containers of a previous agent. The engine
// doesn't have to be running yet.
func New(options Options) (*Containerizer, error) {
	engine, err := newEngine(options.Socket)
	if err != nil {
		return nil, fmt.Errorf("connect to the Docker socket: %w", err)
	}
	if err := image.CheckCredentials(options.Credentials); err != nil {
		return nil, fmt.Errorf("registry credentials (--docker_config): %w", err)
	}
	info, err := os.Stat(options.WorkDir)
	if err != nil {
		return nil, err
	}
	if options.Logger == nil {
		if options.Logger, err = container.NewLogger(""); err != nil {
			return nil, err
		}
	}
	c := &Containerizer{
		options: options, engine: engine,
		containers: map[string]*dockerContainer{}, sessions: map[string]*session{}, fromMesos: map[string]*mesosContainer{},
	}
	c.ledger.Dir = filepath.Join(options.WorkDir, "docker-image-access")
	c.masters = image.NewMasters(options.Masters, options.Log)
	c.registries = &imageaccess.Registries{Policy: options.Egress, Configured: func() []string {
		return append(image.AgentRegistries(c.options.Credentials), c.options.Registries...)
	}}
	// Agents in containers often have the same path for different directories. The inode distinguishes them.
	c.owner = fmt.Sprintf("%s#%d", options.WorkDir, info.Sys().(*syscall.Stat_t).Ino)
	c.life, c.close = context.WithCancel(context.Background())
	return c, nil
}

// Supports reports whether this containerizer runs the container of an order.
func Supports(order *local.LaunchContainer) bool {
	return container.IsDocker(order)
}

// Has reports whether id is a container of this containerizer, or a command inside one. A nil Containerizer has none.
func (c *Containerizer) Has(id *mesos.ContainerID) bool {
	return c.find(id) != nil || c.session(id) != nil
}

// Log implements container.Runner.
func (c *Containerizer) Log() *zerolog.Logger { return &c.options.Log }

func (c *Containerizer) find(id *mesos.ContainerID) *dockerContainer {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.containers[container.Key(id)]
}

// Launch starts a container, like container.Containerizer.
func (c *Containerizer) Launch(order *local.LaunchContainer, launched func(pid uint32, err error), ended func(*local.ContainerTerminated)) {
	ct := c.newContainer(order)
	c.mu.Lock()
	exists := c.containers[ct.key] != nil
	if !exists {
		c.containers[ct.key] = ct
	}
	c.mu.Unlock()
	if exists {
		ct.cancel()
		go launched(0, fmt.Errorf("%w: %s", container.ErrContainerExists, ct.key))
		return
	}
	go ct.launch(launched, ended)
}

// Wait sets the function that receives the container's result. For an unknown container, it is called immediately.
func (c *Containerizer) Wait(id *mesos.ContainerID, ended func(*local.ContainerTerminated)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ct := c.containers[container.Key(id)]
	switch {
	case ct == nil:
		go ended(&local.ContainerTerminated{ContainerId: id, WaitStatus: unknownStatus, Message: container.ErrUnknownContainer.Error()})
	case ct.end != nil:
		delete(c.containers, ct.key)
		go func() {
			ct.removeDirectory()
			ended(ct.end)
		}()
	default:
		ct.waiter = ended
	}
}

// Kill sends a signal to the container's first process. As usual in Docker, this process is responsible for the others.
// A container without a process is destroyed. While the engine starts the container, signals other than SIGKILL are
// postponed until the end of the launch, because the command may already be running.
func (c *Containerizer) Kill(id *mesos.ContainerID, signal syscall.Signal, _ bool) error {
	if s := c.session(id); s != nil {
		go c.signalExec(s.exec, signal)
		return nil
	}
	ct := c.find(id)
	if ct == nil {
		return fmt.Errorf("%w: %s", container.ErrUnknownContainer, container.Key(id))
	}
	c.mu.Lock()
	running, postponed := ct.running, ct.starting && signal != syscall.SIGKILL
	if postponed {
		ct.pendingSignals = append(ct.pendingSignals, signal)
	}
	c.mu.Unlock()
	switch {
	case running:
		go ct.signal(signal)
	case !postponed:
		ct.destroy()
	}
	return nil
}

// Destroy kills a container. Its result is reported as usual.
func (c *Containerizer) Destroy(id *mesos.ContainerID) {
	if s := c.session(id); s != nil {
		go s.destroy()
	}
	if ct := c.find(id); ct != nil {
		ct.destroy()
	}
}

// Close stops managing the containers. They continue to run.
func (c *Containerizer) Close() error {
	c.close()
	c.writing.Lock() // waits for entries that are being written, which the next agent would copy again
	defer c.writing.Unlock()
	return c.engine.api.Load().Close()
}

// requestTimeout is the timeout of requests that a working engine answers immediately.
const requestTimeout = 2 * time.Minute

// call sends a request to the engine with a timeout. Its errors name the engine and the failed operation.
func (c *Containerizer) call(ctx context.Context, what string, request func(context.Context, *client.Client) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, fmt.Errorf("no response within %v", requestTimeout))
	defer cancel()
	err := c.engine.do(ctx, request)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("the Docker engine at %s: %s: %w", c.options.Socket, what, err)
	}
	return nil
}

// reconnectTimeout limits how long a launch waits for an unavailable engine. It is longer than a restart of Docker.
const reconnectTimeout = 10 * time.Second

// callWithRetry is like call, but retries while the engine is unavailable. If the engine doesn't return in time, the
// launch fails, and the framework can start the task elsewhere.
func (ct *dockerContainer) callWithRetry(what string, request func(context.Context, *client.Client) error) error {
	begun := time.Now()
	for warned := false; ; {
		err := ct.containerizer.call(ct.ctx, what, request)
		if !client.IsErrConnectionFailed(err) || time.Since(begun) > reconnectTimeout {
			return err
		}
		if !warned {
			ct.containerizer.options.Log.Warn().Err(err).Str("container", ct.key).Msg("Docker is unavailable; retrying the launch")
			warned = true
		}
		select {
		case <-time.After(retryInterval):
		case <-ct.ctx.Done():
			return err
		}
	}
}

// Ping returns an error if the engine doesn't respond.
func (c *Containerizer) Ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return c.call(ctx, "ping", func(ctx context.Context, api *client.Client) error {
		_, err := api.Ping(ctx, client.PingOptions{})
		return err
	})
}

const pingTimeout = 3 * time.Second

func (c *Containerizer) directoryOf(key string) directory {
	return directory(filepath.Join(c.options.RuntimeDir, "docker", key))
}
