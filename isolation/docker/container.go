package docker

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/cgroups"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// unknownStatus is the wait status of containers whose real status is unknown.
const unknownStatus = -1

// dockerContainer is a single container. Some fields are guarded by the containerizer's lock.
type dockerContainer struct {
	containerizer *Containerizer
	id            *mesos.ContainerID
	key           string
	order         *local.LaunchContainer
	directory     directory
	secrets       secret.Container
	// digest is that of the image, once the launch has found it.
	digest string
	// ctx is canceled to abort the launch.
	ctx    context.Context
	cancel context.CancelFunc
	// gone is closed after the container has terminated.
	gone chan struct{}
	// pipedInput is set by attachInput.
	pipedInput atomic.Pointer[container.Input]
	// exceeded receives a value when the container exceeds its memory limit. It is nil if its cgroup can't be watched.
	exceeded <-chan *container.Limitation
	// updateLock is locked while new limits are sent to the engine.
	updateLock sync.Mutex

	// Guarded by containerizer.mu:
	state     state
	running   bool
	steps     container.LaunchSteps
	destroyed bool
	resources []*mesos.Resource
	limits    map[string]float64
	groups    *cgroups.ExternalGroups // nil if the cgroups weren't found
	waiter    func(*local.ContainerTerminated)
	// end is the result of a container that terminated without a waiter. The next call to Wait receives it.
	end *local.ContainerTerminated
	// outcome is the result of a terminated container. It is set before gone is closed.
	outcome *local.ContainerTerminated
	// starting means that the command may be running, but the engine hasn't confirmed it yet.
	starting bool
	// pendingSignals arrived while the container was starting.
	pendingSignals []syscall.Signal
}

func (c *Containerizer) newContainer(order *local.LaunchContainer) *dockerContainer {
	ct := &dockerContainer{
		containerizer: c, id: order.GetContainerId(), key: container.Key(order.GetContainerId()), order: order, gone: make(chan struct{}),
		resources: order.GetResources(), limits: order.GetLimits(),
	}
	ct.directory = c.directoryOf(ct.key)
	ct.ctx, ct.cancel = context.WithCancel(c.life)
	return ct
}

// name returns the container's name in the engine. Tools for Mesos depend on its prefix.
func (ct *dockerContainer) name() string { return namePrefix + ct.id.GetValue() }

const namePrefix = "mesos-"

func (ct *dockerContainer) isRunning() bool {
	ct.containerizer.mu.Lock()
	defer ct.containerizer.mu.Unlock()
	return ct.running
}

// signal sends a signal to the container's first process. SIGTERM is replaced with the stop signal of the image.
func (ct *dockerContainer) signal(signal syscall.Signal) {
	name := strconv.Itoa(int(signal)) // Some signals, such as those of systemd, have no name.
	if signal == syscall.SIGTERM && ct.state.StopSignal != "" {
		name = ct.state.StopSignal
	}
	c := ct.containerizer
	ct.retry("request to Docker failed; retrying", func() error {
		return c.call(c.life, "signal a container", func(ctx context.Context, api *client.Client) error {
			_, err := api.ContainerKill(ctx, ct.name(), client.ContainerKillOptions{Signal: name})
			if errdefs.IsConflict(err) {
				return nil // The container has exited.
			}
			return err
		})
	})
}

// destroy aborts the launch or stops the container.
func (ct *dockerContainer) destroy() {
	c := ct.containerizer
	c.mu.Lock()
	first, running, kept := !ct.destroyed, ct.running, ct.end != nil
	ct.destroyed = true
	if kept {
		delete(c.containers, ct.key)
	}
	c.mu.Unlock()
	switch {
	case kept: // The result is no longer needed.
		ct.removeDirectory()
	case !running:
		ct.cancel()
	case first:
		go ct.stop()
	}
}

// stop stops a running container. The time between SIGTERM and SIGKILL is Options.StopTimeout.
func (ct *dockerContainer) stop() {
	if timeout := ct.containerizer.options.StopTimeout; timeout > 0 {
		go ct.signal(syscall.SIGTERM)
		select {
		case <-time.After(timeout):
		case <-ct.gone:
			return
		}
	}
	ct.signal(syscall.SIGKILL)
}

// retry calls try until it succeeds or the container has terminated. It logs the first error with the message
// complaint.
func (ct *dockerContainer) retry(complaint string, try func() error) {
	c := ct.containerizer
	for warned := false; ; {
		err := try()
		if err == nil || errdefs.IsNotFound(err) || c.life.Err() != nil {
			return
		}
		if !warned {
			c.options.Log.Warn().Err(err).Str("container", ct.key).Msg(complaint)
			warned = true
		}
		select {
		case <-time.After(retryInterval):
		case <-ct.gone:
			return
		case <-c.life.Done():
			return
		}
	}
}

// retryInterval is the time between two attempts to connect to the engine.
const retryInterval = time.Second

// watchGroups finds the cgroups that the engine created for the container. Their statistics are preferred, because the
// engine reports none on hosts with cgroup hierarchies that are not mounted.
func (ct *dockerContainer) watchGroups() (end func()) {
	c, end := ct.containerizer, func() {}
	groups, err := cgroups.FindExternalGroups(c.options.Cgroups, ct.state.PID)
	if err == nil {
		ct.exceeded, end, err = groups.Watch()
	}
	if err != nil {
		// This is normal if the container has already exited.
		c.options.Log.Debug().Err(err).Str("container", ct.key).Msg("cgroups of the container not found; using statistics of Docker")
		return func() {}
	}
	c.mu.Lock()
	ct.groups = groups
	c.mu.Unlock()
	return end
}

// supervise waits until a running container exits, and reports the result.
func (ct *dockerContainer) supervise() {
	defer ct.watchGroups()()
	exited := make(chan struct{})
	written := ct.followOutput(exited)
	how, err := ct.await()
	close(exited)
	if err != nil {
		return // The agent is shutting down.
	}
	select {
	case <-written:
	case <-time.After(requestTimeout): // The engine didn't report the end of the output.
	}
	ct.report(how)
}

// report passes the result to the waiting function, or keeps it for the next Wait.
func (ct *dockerContainer) report(end *local.ContainerTerminated) {
	c := ct.containerizer
	c.mu.Lock()
	end.ContainerId, end.Destroyed = ct.id, ct.destroyed
	waiter := ct.waiter
	ct.outcome, ct.running = end, false
	if waiter == nil && !ct.destroyed {
		ct.end = end
	} else {
		delete(c.containers, ct.key)
	}
	kept := ct.end != nil
	c.mu.Unlock()
	if !kept {
		ct.removeDirectory()
	}
	ct.releaseResources()
	if ct.state.Remove {
		go c.remove(ct.name())
	} else {
		go c.removeLater(ct.name())
	}
	if waiter != nil {
		waiter(end)
	}
	ct.markRemoved()
}

func (ct *dockerContainer) removeDirectory() {
	if err := ct.directory.remove(); err != nil {
		ct.containerizer.options.Log.Error().Err(err).Str("container", ct.key).Msg("failed to remove the runtime directory")
	}
}

// releaseResources releases the container's GPUs and content, and notifies the hooks.
func (ct *dockerContainer) releaseResources() {
	ct.containerizer.returnGPUs(ct.id)
	ct.containerizer.options.Guard.Remove(ct.id)
	ct.containerizer.options.Hooks.Removed(ct.id)
	go ct.containerizer.removeUnusedContent()
}

// markRemoved unblocks all functions that wait for the container.
func (ct *dockerContainer) markRemoved() {
	close(ct.gone)
	ct.cancel() // Otherwise the agent's context would keep a reference to this one.
}

var errClosed = errors.New("the agent is shutting down")
