package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/process"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

var (
	// ErrUnknownContainer means that there is no container with the given ID.
	ErrUnknownContainer = errors.New("unknown container")
	// ErrContainerExists means that the ID of a new container is already in use.
	ErrContainerExists = errors.New("container exists already")
)

// Fetcher downloads the URIs of a command to a sandbox. It is implemented by isolation/fetch.
type Fetcher interface {
	// Fetch downloads all URIs of the order's command, and makes the container's user their owner. It stops when ctx is
	// done.
	Fetch(ctx context.Context, order *local.LaunchContainer) error
}

// Options contains the settings of a Containerizer.
type Options struct {
	// CreateHostPaths contains directories of the host below which volumes create missing directories
	// (--host_path_volume_force_creation).
	CreateHostPaths []string
	// VolumeGroups lets containers of different users share volumes (--volume_gid_range); optional.
	VolumeGroups *volume.Groups
	// RuntimeDir contains the state of running containers. It may be lost after a reboot. Each agent needs its own.
	RuntimeDir string
	// WorkDir contains persistent volumes (package volume).
	WorkDir string
	// Volumes provides the persistent volumes to which containers refer. If it is nil, such references are errors.
	Volumes *volume.Mounts
	// RestoreVolumes is called at the start of a launch, before persistent volumes are used. Its reports go to the
	// task's stderr. It is optional.
	RestoreVolumes func(order *local.LaunchContainer, report func(line string)) error
	Fetcher        Fetcher
	// CloseTaskFiles closes sandboxes and volumes to the users of the host. Recover calls it. It is optional.
	CloseTaskFiles func() error
	// Secrets resolves references to secrets. If it is nil, such references are errors.
	Secrets secret.Resolver
	// RecoveryTimeout is the time that checkpointed containers continue to run without an agent. The default is 15
	// minutes.
	RecoveryTimeout time.Duration
	// Completed returns the file that marks the run of an executor as completed. The argument is the sandbox of a container. It is optional.
	Completed func(sandbox string) string
	// Sandboxes is called for the sandboxes of terminated nested containers. If it is nil, they are kept as long as the
	// sandbox of their executor.
	Sandboxes func(*local.NestedSandboxes)
	// Unwritten reports whether the agent may currently be unable to store the results of containers. As long as it
	// returns true, results are kept. It is optional.
	Unwritten func() bool
	// Place moves a shim to another location, such as a cgroup, before it starts other processes. If this fails, the
	// container runs in the same place as the agent. Place is optional.
	Place func(shim int) error
	// RemoveFromDocker removes the Docker container of an executor that mesos-agent started, if it still exists; see
	// TakeOverDocker. It is optional.
	RemoveFromDocker func(*mesos.ContainerID)
	// Isolators prepare containers in this order, and clean up in reverse order. The default is posix/cpu and
	// posix/mem.
	Isolators []Isolator
	// Former creates an isolator that is not in Isolators, for containers that were started with it. It returns nil if
	// the isolator needs no cleanup. The place is the Location of a Located isolator, otherwise empty.
	Former func(name, place string) (Isolator, error)
	// Logger determines where the output of containers is written. The default is the sandbox.
	Logger Logger
	Log    zerolog.Logger
}

// Containerizer manages the containers of one agent. Its methods are safe for concurrent use. They don't block unless
// their documentation says so.
type Containerizer struct {
	options Options
	bootID  string
	lock    *host.LockedDirectory
	spare   shimPool
	// former contains isolators that only recovered containers use.
	former []Isolator
	// cleanupErrors counts failed cleanups of isolators.
	cleanupErrors atomic.Int64
	queries       *serverQueries

	mu         sync.Mutex
	containers map[string]*container
	leftovers  map[string]*leftover
	closed     bool
}

// Gauges calls add for each metric.
func (c *Containerizer) Gauges(add func(name string, value float64)) {
	add("containerizer/mesos/container_destroy_errors", float64(c.cleanupErrors.Load()))
	if c.options.VolumeGroups != nil {
		c.options.VolumeGroups.Gauges(add)
	}
}

// New returns a containerizer without containers. Call Recover to find the containers of a previous agent.
func New(options Options) (*Containerizer, error) {
	if err := checkKernel(); err != nil {
		return nil, err
	}
	bootID, err := process.BootID()
	if err != nil {
		return nil, fmt.Errorf("read the boot id: %w", err)
	}
	if options.RuntimeDir, err = filepath.Abs(options.RuntimeDir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(options.RuntimeDir, 0o700); err != nil {
		return nil, fmt.Errorf("create runtime directory: %w", err)
	}
	if options.RuntimeDir, err = filepath.EvalSymlinks(options.RuntimeDir); err != nil {
		return nil, fmt.Errorf("runtime directory: %w", err)
	}
	lock, err := host.Lock(options.RuntimeDir)
	if err != nil {
		return nil, fmt.Errorf("runtime directory: %w", err)
	}
	if options.Isolators == nil {
		options.Isolators = []Isolator{NewPosixCPU(), NewPosixMem()}
	}
	if options.RecoveryTimeout <= 0 {
		options.RecoveryTimeout = defaultRecoveryTimeout
	}
	if options.Logger == nil {
		options.Logger = sandboxLogger{}
	}
	return &Containerizer{options: options, bootID: bootID, lock: lock, spare: shimPool{place: options.place},
		containers: map[string]*container{}, leftovers: map[string]*leftover{}, queries: newServerQueries()}, nil
}

// Launch starts a container. It calls launched once, with the ID of the first process (0 for a pod) or with an error.
// After a successful launch, it calls ended when all processes of the container have exited. Both functions are called
// from other goroutines.
func (c *Containerizer) Launch(order *local.LaunchContainer,
	launched func(pid uint32, err error), ended func(*local.ContainerTerminated)) {
	ct, err := c.register(order)
	if err != nil {
		go launched(0, err)
		return
	}
	go ct.launch(launched, ended)
}

// register reserves the ID, so that later requests find the container.
func (c *Containerizer) register(order *local.LaunchContainer) (*container, error) {
	return c.registerAt(c.directoryOf(order.GetContainerId()), order)
}

// registerAt is register with a runtime directory.
func (c *Containerizer) registerAt(at directory, order *local.LaunchContainer) (*container, error) {
	if err := checkID(order.GetContainerId()); err != nil {
		return nil, err
	}
	order, err := withoutDocker(order)
	if err != nil {
		return nil, err
	}
	key := Key(order.GetContainerId())
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.containers[key] != nil {
		return nil, fmt.Errorf("%w: %s", ErrContainerExists, key)
	}
	if parent := c.containers[Key(order.GetContainerId().GetParent())]; parent != nil && parent.state == Destroying {
		return nil, fmt.Errorf("the parent of container %s is being destroyed", key)
	}
	ct := c.newContainer(order)
	ct.directory = at
	if parent := c.containers[Key(order.GetContainerId().GetParent())]; parent != nil {
		ct.ownIsolators = parent.ownIsolators
	}
	c.containers[key] = ct
	return ct, nil
}

// Wait sets the function that receives the container's result. It replaces the function of Launch or of an earlier
// Wait. For an unknown container, ended is called immediately with the status -1.
func (c *Containerizer) Wait(id *mesos.ContainerID, ended func(*local.ContainerTerminated)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ct := c.containers[Key(id)]
	switch {
	case ct == nil:
		go ended(&local.ContainerTerminated{ContainerId: id, WaitStatus: unknownStatus, Message: ErrUnknownContainer.Error()})
	case ct.earlyEnd != nil:
		go ended(ct.earlyEnd)
	case ct.end != nil:
		go func() {
			ct.removeLater()
			ct.unregister()
			ended(ct.end)
		}()
	default:
		ct.waiter = ended
	}
}

// Kill sends a signal to the first process, or to all processes if tree is true. As in Mesos, a container without a
// process is destroyed, regardless of the signal. In the last step of a launch, the command may already be running
// before its process ID is known. Signals other than SIGKILL are then sent at the end of the launch.
func (c *Containerizer) Kill(id *mesos.ContainerID, signal syscall.Signal, tree bool) error {
	ct, err := c.find(id)
	if err != nil {
		return err
	}
	return ct.signal(signal, tree)
}

func (ct *container) signal(signal syscall.Signal, tree bool) error {
	c := ct.containerizer
	c.mu.Lock()
	target, startedByAPI := ct.running, ct.startedByAPI
	starting := target == nil && ct.state == Running && !ct.isPod()
	if starting && signal != syscall.SIGKILL {
		ct.pendingSignals = append(ct.pendingSignals, pendingSignal{signal, tree})
		c.mu.Unlock()
		return nil
	}
	c.mu.Unlock()
	if signal == syscall.SIGKILL {
		ct.limitWait()
	}
	switch {
	case target == nil:
		c.Destroy(ct.id)
		return nil
	case startedByAPI && signal == syscall.SIGTERM:
		// No executor sends SIGKILL later. Without new orders, the shim terminates the remaining processes.
		return signalProcess(target.FirstPID, target.FirstStart, signal)
	case tree && signal == syscall.SIGTERM && target.docker != nil:
		return target.stop()
	case tree:
		return target.signalTree(signal)
	default:
		return target.signalFirst(signal)
	}
}

// Destroy kills a container and all its nested containers. Their results are reported as usual. Unknown IDs are
// ignored. The parent of nested containers may be unknown itself.
func (c *Containerizer) Destroy(id *mesos.ContainerID) {
	c.mu.Lock()
	ct, nested := c.containers[Key(id)], c.nested(Key(id))
	c.mu.Unlock()
	for _, child := range nested {
		child.destroy(nil)
	}
	if ct != nil {
		ct.destroy(nil)
	}
}

// Shutdown destroys all containers. It blocks until all of them have terminated, or ctx is done. Afterwards, another
// containerizer can use the runtime directory, and this one can't launch containers.
func (c *Containerizer) Shutdown(ctx context.Context) error {
	c.mu.Lock()
	all := slices.Collect(maps.Values(c.containers))
	c.mu.Unlock()
	for _, ct := range all {
		ct.destroy(nil)
	}
	for _, ct := range all {
		select {
		case <-ct.gone:
		case <-ct.reportedEarly:
		case <-ctx.Done():
			return fmt.Errorf("container %s is still running: %w", ct.key, ctx.Err())
		}
	}
	c.removeLeftovers()
	return c.Close()
}

// Close releases the runtime directory. Containers continue to run, and the next containerizer can recover them. This
// one can't be used afterwards.
func (c *Containerizer) Close() error {
	c.keepLeftovers()
	c.spare.close()
	return c.lock.Close()
}

// nested returns all containers nested in a container, innermost first. The caller holds c.mu.
func (c *Containerizer) nested(key string) []*container {
	var found []*container
	below := key + "/"
	for other, ct := range c.containers {
		if strings.HasPrefix(other, below) {
			found = append(found, ct)
		}
	}
	slices.SortFunc(found, func(a, b *container) int { return cmp.Compare(b.key, a.key) })
	return found
}

// Update changes the resources of a container. It blocks until all isolators have applied them.
func (c *Containerizer) Update(ctx context.Context, update *local.UpdateContainer) error {
	finish, err := c.BeginUpdate(update)
	if err != nil {
		return err
	}
	return finish(ctx)
}

// Log returns the logger.
func (c *Containerizer) Log() *zerolog.Logger { return &c.options.Log }

// BeginUpdate implements Runner. It links the volumes of new resources immediately, because a nested container that is
// launched next can depend on them. The returned function updates the isolators.
func (c *Containerizer) BeginUpdate(update *local.UpdateContainer) (finish func(context.Context) error, err error) {
	ct, err := c.find(update.GetContainerId())
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	former := ct.resources
	ct.resources, ct.limits = update.GetResources(), update.GetLimits()
	c.mu.Unlock()
	if err := ct.relinkPersistent(former, update.GetResources()); err != nil {
		return nil, ct.failUpdate(err)
	}
	if slices.ContainsFunc(ct.isolators(), func(i Isolator) bool { _, restores := i.(Restorer); return restores }) {
		order := proto.CloneOf(ct.order)
		order.Resources, order.Limits = update.GetResources(), update.GetLimits()
		if err := ct.directory.create(order); err != nil { // The next agent applies the former resources until it updates them.
			c.options.Log.Warn().Err(err).Str("container", ct.key).Msg("failed to record the resources of the container")
		}
	}
	return ct.updateIsolators, nil
}

// updateIsolators passes the latest accepted resources to the isolators. Concurrent updates can arrive here in any
// order, and an earlier one must not overwrite a later one.
func (ct *container) updateIsolators(ctx context.Context) error {
	c := ct.containerizer
	ct.updateLock.Lock()
	defer ct.updateLock.Unlock()
	c.mu.Lock()
	requests, limits := ct.resources, ct.limits
	c.mu.Unlock()
	for _, isolator := range ct.isolators() {
		if err := isolator.Update(ctx, ct.id, requests, limits); err != nil {
			return fmt.Errorf("isolator %s: update %s: %w", isolator.Name(), ct.key, ct.failUpdate(err))
		}
	}
	return nil
}

// failUpdate destroys a container after its resources couldn't be applied.
func (ct *container) failUpdate(err error) error {
	ct.destroy(&Limitation{
		Message: "Failed to update the resources of the container: " + err.Error(),
		Reason:  mesos.TaskStatus_REASON_CONTAINER_UPDATE_FAILED,
	})
	return err
}
