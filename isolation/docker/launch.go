package docker

import (
	"context"
	"errors"
	"fmt"

	"github.com/containerd/errdefs"
	types "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// launch performs all steps of the launch. Afterwards it supervises the container until it terminates.
func (ct *dockerContainer) launch(launched func(pid uint32, err error), ended func(*local.ContainerTerminated)) {
	steps := []struct {
		name, measured string
		run            func() error
	}{
		{"preparing", "", ct.prepare}, {"fetching", container.StepFetch, ct.fetch}, {"pulling", container.StepPull, ct.pull},
		{"creating", "", ct.create}, {"creating", "", ct.ownSecrets}, {"starting", container.StepStart, ct.start}, {"starting", "", ct.guard},
	}
	var took container.LaunchSteps
	for _, step := range steps {
		err := took.Measure(step.measured, step.run)
		if ct.ctx.Err() != nil {
			err = fmt.Errorf("container destroyed during %s", step.name) // This caused the error of the step.
		}
		if err != nil {
			err = hidePasswords(err, ct.order.GetContainer().GetVolumes())
			ct.discard(err)
			launched(0, err)
			return
		}
	}
	c := ct.containerizer
	c.mu.Lock()
	ct.starting, ct.running, ct.steps = false, true, took
	destroyed, signals := ct.destroyed, ct.pendingSignals
	if ct.waiter == nil {
		ct.waiter = ended
	}
	c.mu.Unlock()
	launched(ct.state.PID, nil)
	for _, signal := range signals {
		go ct.signal(signal)
	}
	if destroyed {
		go ct.stop() // The container was destroyed while it was starting.
	}
	ct.supervise()
}

// LaunchSteps returns the steps of a container's launch; nil: the container is unknown or was recovered.
func (c *Containerizer) LaunchSteps(id *mesos.ContainerID) container.LaunchSteps {
	ct := c.find(id)
	if ct == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return ct.steps
}

// discard removes a container after a failed launch. The launching function gets the error separately. Another function
// can wait for the end, for example if the executor terminated during the launch.
func (ct *dockerContainer) discard(why error) {
	c := ct.containerizer
	if c.life.Err() != nil {
		return // The next agent recovers the container.
	}
	c.mu.Lock()
	delete(c.containers, ct.key)
	waiter := ct.waiter
	c.mu.Unlock()
	ct.removeDirectory()
	ct.releaseResources()
	if waiter != nil {
		waiter(&local.ContainerTerminated{ContainerId: ct.id, WaitStatus: unknownStatus, Message: why.Error()})
	}
	ct.markRemoved()
	go c.remove(ct.name())
}

// prepare creates the sandbox and the runtime directory.
func (ct *dockerContainer) prepare() error {
	if ct.order.GetCommand() == nil || ct.id.GetParent() != nil {
		return errors.New("task groups can't run in Docker, because their tasks share a container")
	}
	account, err := host.LookUp(ct.order.GetUser())
	if err != nil {
		return err
	}
	if err := container.MakeSandbox(ct.order.GetSandbox(), account); err != nil {
		return err
	}
	for _, name := range outputs {
		file, err := account.OpenOutput(ct.order.GetSandbox(), name)
		if err != nil {
			return err
		}
		file.Close()
	}
	if restore := ct.containerizer.options.RestoreVolumes; restore != nil {
		if err := restore(ct.order, func(line string) { container.WriteMessage(ct.order, line) }); err != nil {
			return err
		}
	}
	if err := container.WriteOrder(string(ct.directory), ct.order); err != nil {
		return fmt.Errorf("record the container: %w", err)
	}
	filled, err := secret.Fill(ct.secrets.Context(ct.ctx, ct.order), ct.containerizer.options.Secrets, ct.order) // after storing the order without secrets
	if err != nil {
		return err
	}
	ct.containerizer.mu.Lock()
	ct.order = filled
	ct.containerizer.mu.Unlock()
	return ct.writeSecrets()
}

func (ct *dockerContainer) fetch() error {
	return container.Fetch(ct.ctx, ct.containerizer.options.Fetcher, ct.order)
}

// create creates the container in the engine.
func (ct *dockerContainer) create() error {
	options, err := ct.newRequest()
	if err != nil {
		return err
	}
	if err := ct.attachVolumes(options); err != nil {
		return err
	}
	if err := ct.chooseRotation(); err != nil {
		return err
	}
	attempts := 0
	return ct.callWithRetry("create a container", func(ctx context.Context, api *client.Client) error {
		if err := ct.checkParameters(api); err != nil {
			return err
		}
		if err := ct.limitLog(ctx, api, options.HostConfig); err != nil {
			return err
		}
		_, err := api.ContainerCreate(ctx, *options)
		if attempts++; attempts > 1 && errdefs.IsConflict(err) {
			return nil // An earlier attempt has created the container, and its response was lost.
		}
		return err
	})
}

// start starts the container and stores its state. If the agent is killed in between, the next one finds a state without
// an ID and completes it.
func (ct *dockerContainer) start() error {
	if err := ct.attachInput(); err != nil {
		return err
	}
	if err := ct.storeState(); err != nil {
		return err
	}
	ct.containerizer.mu.Lock()
	ct.starting = true
	ct.containerizer.mu.Unlock()
	attempts := 0
	return ct.callWithRetry("start a container", func(ctx context.Context, api *client.Client) error {
		if attempts++; attempts > 1 {
			made, err := api.ContainerInspect(ctx, ct.name(), client.ContainerInspectOptions{})
			if err != nil {
				return err
			}
			if made.Container.State.Status != types.StateCreated { // An earlier attempt has started the container, which must not run twice.
				return ct.completeState(made.Container)
			}
		}
		if _, err := api.ContainerStart(ctx, ct.name(), client.ContainerStartOptions{}); err != nil {
			return err
		}
		made, err := api.ContainerInspect(ctx, ct.name(), client.ContainerInspectOptions{})
		if err != nil {
			return err
		}
		return ct.completeState(made.Container)
	})
}

// completeState adds the engine's information about the started container to the stored state.
func (ct *dockerContainer) completeState(made types.InspectResponse) error {
	former := ct.state
	ct.state = stateOf(made)
	ct.state.Digest = ct.digest
	ct.state.Remove, ct.state.Rotation = former.Remove, former.Rotation
	return ct.storeState()
}

func (ct *dockerContainer) storeState() error {
	return host.WriteJSON(ct.directory.file(stateFile), ct.state)
}
