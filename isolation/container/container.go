package container

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// container is a single container. Some fields are guarded by the containerizer's lock.
type container struct {
	// volumeGroups are the groups of volumes that the container shares with other users.
	volumeGroups  []uint32
	containerizer *Containerizer
	id            *mesos.ContainerID
	key           string
	order         *local.LaunchContainer
	directory     directory
	secrets       secret.Container
	// inDocker marks an executor of mesos-agent with a Docker container; see TakeOverDocker.
	inDocker bool
	// fromMesos is set if mesos-agent started the container.
	fromMesos *mesosProcesses
	// spec contains the settings for the start of the container. It is set by prepare.
	spec *shim.Spec
	// fileSystems are the mounts that the shim moves into the container; see filesystemvolume.go.
	fileSystems []*os.File
	// ctx is canceled when the container is destroyed, which also aborts a launch in progress.
	ctx    context.Context
	cancel context.CancelFunc
	// gone is closed after all processes and files of the container were removed.
	gone chan struct{}
	// reportedEarly is closed if the container's end was reported before its cleanup; see limitWait.
	reportedEarly chan struct{}
	waitLimited   sync.Once
	// pipedInput is a session without outputs; see openInput.
	pipedInput atomic.Pointer[session]

	// pauseLock guards pause, the process that holds the shared PID namespace of a pod (pause.go).
	pauseLock sync.Mutex
	pause     *running
	pauseGone chan struct{}

	// updateLock is held while isolators apply new resources.
	updateLock sync.Mutex

	// Guarded by containerizer.mu:
	state   State
	running *running
	// pendingSignals arrived while the first process was being started.
	pendingSignals []pendingSignal
	// networks contains the networks of the container, if it doesn't use the host network. It is set by prepare.
	networks   []*mesos.NetworkInfo
	destroyed  bool
	limitation *Limitation
	// abandoned means that the container was destroyed on request. Its result is discarded unless a waiter exists.
	abandoned bool
	resources []*mesos.Resource
	limits    map[string]float64
	waiter    func(*local.ContainerTerminated)
	// launched receives the result of the launch. It is nil afterwards.
	launched func(pid uint32, err error)
	// earlyEnd is the result that reportEarly has reported.
	earlyEnd *local.ContainerTerminated
	steps    LaunchSteps
	// end is the result of a container that terminated without a waiter. The next call to Wait receives it.
	end *local.ContainerTerminated
	// startedByAPI means that a client of the agent's API started the container, not an executor.
	startedByAPI bool
	// session is set if a client is connected to the command's standard streams.
	session *session
	// ownIsolators contains the isolators of a recovered container that differ from the agent's; see
	// isolator.go.
	ownIsolators []Isolator
	// outcome is the result of a terminated container. It is set before gone is closed.
	outcome *local.ContainerTerminated
}

// pendingSignal contains the arguments of a postponed Kill.
type pendingSignal struct {
	signal syscall.Signal
	tree   bool
}

func (c *Containerizer) newContainer(order *local.LaunchContainer) *container {
	ctx, cancel := context.WithCancel(context.Background())
	return &container{
		containerizer: c, id: order.GetContainerId(), key: Key(order.GetContainerId()), order: order,
		directory: c.directoryOf(order.GetContainerId()), ctx: ctx, cancel: cancel, gone: make(chan struct{}), reportedEarly: make(chan struct{}),
		resources: order.GetResources(), limits: order.GetLimits(),
	}
}

// findNetworks stores the networks that the isolators report for the container.
func (ct *container) findNetworks() {
	for _, isolator := range ct.isolators() {
		if networked, ok := isolator.(Networked); ok {
			networks := networked.Networks(ct.id, ct.order.GetContainer())
			ct.containerizer.mu.Lock()
			ct.networks = networks
			ct.containerizer.mu.Unlock()
		}
	}
}

// isPod reports whether the container has no process of its own.
func (ct *container) isPod() bool { return ct.order.GetCommand() == nil }

// enter changes the state of the container. It returns an error if the container is being destroyed.
func (ct *container) enter(state State) error {
	ct.containerizer.mu.Lock()
	defer ct.containerizer.mu.Unlock()
	if ct.destroyed {
		return fmt.Errorf("container destroyed during %s", ct.state)
	}
	ct.state = state
	return nil
}

// destroy aborts a launch in progress and kills all processes.
func (ct *container) destroy(why *Limitation) {
	ct.containerizer.mu.Lock()
	if !ct.destroyed { // A killed process can already have been found to have exceeded a limit.
		ct.destroyed, ct.limitation = true, cmp.Or(ct.limitation, why)
	}
	ct.abandoned = ct.abandoned || why == nil
	target, over := ct.running, ct.end != nil
	ct.containerizer.mu.Unlock()
	ct.cancel()
	if over {
		ct.unregister()
		return
	}
	ct.limitWait()
	switch {
	case target == nil:
	case target.adopted && !ct.order.GetCheckpoint():
		ct.killAfterGrace() // The container was started without checkpointing. Its shim has sent SIGTERM when the previous agent exited.
	default:
		ct.kill()
	}
}

// supervise waits until a running container terminates, and cleans up.
func (ct *container) supervise() {
	c := ct.containerizer
	if ct.running != nil && ct.running.FirstPID != 0 {
		ct.attachShim(ct.running)
	}
	var channels []<-chan *Limitation
	for _, isolator := range ct.isolators() {
		channels = append(channels, isolator.Watch(ct.id))
	}
	watchLimitations(ct.ctx, channels, ct.destroy)

	status := int32(unknownStatus)
	if ct.isPod() {
		<-ct.ctx.Done()
	} else {
		status = ct.running.wait()
		c.sessionOf(ct).commandEnded()
		if wasKilled(status) {
			why := ct.findSharedLimitation()
			c.mu.Lock()
			if !ct.destroyed { // Otherwise the reason is already known.
				ct.limitation = cmp.Or(why, ct.limitation)
			}
			c.mu.Unlock()
		}
	}
	c.mu.Lock()
	ct.state = Destroying
	nested, limited := c.nested(ct.key), ct.limitation != nil
	c.mu.Unlock()
	for _, child := range nested {
		if !limited {
			break
		}
		if why := child.findSharedLimitation(); why != nil { // Report the responsible container first, as the reason for all others.
			child.destroy(why)
			<-child.gone
		}
	}
	for _, child := range nested {
		child.destroy(nil)
	}
	for _, child := range nested {
		<-child.gone
	}
	ct.endPause()
	ct.cleanUp()
	ct.storeLimitation()
	ct.report(status)
}

// storeLimitation stores the limit that the container exceeded, because its shim only stores the exit status.
func (ct *container) storeLimitation() {
	ct.containerizer.mu.Lock()
	why := ct.limitation
	ct.containerizer.mu.Unlock()
	if why == nil {
		return
	}
	if err := host.WriteJSON(ct.directory.file(limitationFile), why); err != nil {
		ct.containerizer.options.Log.Warn().Err(err).Str("container", ct.key).Msg("failed to store why the container was destroyed")
	}
}

// findSharedLimitation returns the reason if the isolators report that this container exceeded a limit, its own or that
// of its pod.
func (ct *container) findSharedLimitation() *Limitation {
	for _, isolator := range ct.isolators() {
		if limiter, ok := isolator.(SharedLimiter); ok {
			if why := limiter.SharedLimitation(ct.id); why != nil {
				return why
			}
		}
	}
	return nil
}

// wasKilled reports whether a process, or the last command of a shell, was terminated by SIGKILL.
func wasKilled(status int32) bool {
	const killed = int32(syscall.SIGKILL)
	return status == killed || status == (128+killed)<<8
}

// cleanUp releases the resources of the container. It only logs errors, because the container has terminated.
func (ct *container) cleanUp() {
	ct.cancel()
	if ct.fromMesos != nil {
		ct.containerizer.killMesosProcesses(ct.fromMesos)
	}
	for _, isolator := range slices.Backward(ct.isolators()) {
		if err := isolator.Cleanup(context.Background(), ct.id); err != nil {
			ct.containerizer.cleanupErrors.Add(1)
			ct.containerizer.options.Log.Error().Err(err).Str("container", ct.key).Str("isolator", isolator.Name()).
				Msg("failed to clean up after the container")
		}
	}
	if ct.inDocker {
		ct.removeFromDocker()
	}
	if err := ct.containerizer.options.VolumeGroups.Release(ct.order.GetSandbox()); err != nil {
		ct.containerizer.options.Log.Error().Err(err).Str("container", ct.key).Msg("failed to free the groups of the container's volumes")
	}
	ct.sandboxEnded()
}

// unregister unregisters the container, and returns the function that waits for its end. No other function can be added
// later.
func (ct *container) unregister() (waiter func(*local.ContainerTerminated)) {
	c := ct.containerizer
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.containers[ct.key] == ct {
		delete(c.containers, ct.key)
	}
	return ct.waiter
}

// result describes the end of the container. The caller holds the containerizer's lock.
func (ct *container) result(status int32) *local.ContainerTerminated {
	end := &local.ContainerTerminated{ContainerId: ct.id, WaitStatus: status, Destroyed: ct.destroyed}
	if ct.limitation != nil {
		end.Message, end.Cause = ct.limitation.Message, ct.limitation.Cause
		if end.Cause != termination.HostMemory { // Mesos has no reason for it.
			end.Reasons = []mesos.TaskStatus_Reason{ct.limitation.Reason}
		}
		if len(ct.limitation.Resources) > 0 {
			end.Limitation = &mesos.TaskResourceLimitation{Resources: ct.limitation.Resources}
		}
	}
	return end
}

// report passes the result to the waiting function. Without one, the result is kept in memory and on disk for the next
// Wait, unless the container is abandoned.
func (ct *container) report(status int32) {
	c := ct.containerizer
	c.mu.Lock()
	end := ct.result(status)
	awaited := ct.waiter != nil
	ct.outcome = end
	if !awaited && !ct.abandoned {
		ct.end = end
	}
	kept := ct.end != nil
	c.mu.Unlock()
	if !kept {
		// Remove the directory first. After drop, a new container can use the same ID.
		if awaited && !ct.isPod() { // A pod has no exit status to keep.
			ct.removeLater()
		} else {
			ct.removeDirectory()
		}
		if waiter := ct.unregister(); waiter != nil {
			waiter(end)
		}
	}
	close(ct.gone) // Last, so that the parent container reports its end after this one.
}

// discard removes a container after a failed launch. The launching function gets the error separately. Another function
// can wait for the end, for example if the executor terminated during the launch.
func (ct *container) discard(why error) {
	ct.cleanUp()
	ct.removeDirectory()
	if waiter := ct.unregister(); waiter != nil {
		waiter(&local.ContainerTerminated{ContainerId: ct.id, WaitStatus: unknownStatus, Message: why.Error()})
	}
	close(ct.gone)
}

// status returns the container's status as the agent adds it to status updates.
func (ct *container) status() *mesos.ContainerStatus {
	status := &mesos.ContainerStatus{ContainerId: ct.id, NetworkInfos: ct.networks}
	if ct.running != nil && ct.running.FirstPID != 0 {
		status.ExecutorPid = proto.Uint32(uint32(ct.running.FirstPID))
	}
	return status
}

// State is the state of a container.
type State int

const (
	// Provisioning checks that the agent supports the requested features.
	Provisioning State = iota
	// Preparing creates the sandbox and prepares the isolators.
	Preparing
	// Fetching downloads the URIs of the command.
	Fetching
	// Running lasts until the first process exits, or the container is destroyed.
	Running
	// Destroying stops the remaining processes and cleans up.
	Destroying
)

var stateNames = [...]string{"provisioning", "preparing", "fetching", "running", "destroying"}

// String returns the name of the state as in Mesos.
func (s State) String() string { return stateNames[s] }
